//! `.../inbound`.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, Domain};
use cassmail_service::administration::administrators::{AdminIdentity, Principal};
use cassmail_service::administration::mail::{InboundEntry, Marked, RuleAuthor, RulesScope};
use cassmail_service::{COUNTED_DAYS, InboundMode};
use cassmail_store::sets::{Access, SenderPattern};

use super::{Api, ApiResult, Call, Routes};
use crate::api::List;
use crate::api::inbound::{
    self as calls, EntriesQuery, EntryAccess, EntryInfo, EntryRequest, InboundCountsInfo,
    InboundStatusInfo, MarkedInfo, MarkedRequest,
};
use crate::problem::Problem;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(calls::STATUS, status)
        .serve(calls::LIST_OF_SERVER, list)
        .serve(calls::SET_OF_SERVER, set)
        .serve(calls::REMOVE_OF_SERVER, remove)
        .serve(calls::SHOW_MARKED_OF_SERVER, show_marked)
        .serve(calls::SET_MARKED_OF_SERVER, set_marked)
        .serve(calls::LIST_OF_DOMAIN, list)
        .serve(calls::SET_OF_DOMAIN, set)
        .serve(calls::REMOVE_OF_DOMAIN, remove)
        .serve(calls::SHOW_MARKED_OF_DOMAIN, show_marked)
        .serve(calls::SET_MARKED_OF_DOMAIN, set_marked)
        .serve(calls::LIST_OF_ACCOUNT, list)
        .serve(calls::SET_OF_ACCOUNT, set)
        .serve(calls::REMOVE_OF_ACCOUNT, remove)
        .serve(calls::SHOW_MARKED_OF_ACCOUNT, show_marked)
        .serve(calls::SET_MARKED_OF_ACCOUNT, set_marked)
}

/// A path that names the server, a domain or an account.
trait ScopePath {
    fn scope(self) -> RulesScope;
}

impl ScopePath for () {
    fn scope(self) -> RulesScope {
        RulesScope::Server
    }
}

impl ScopePath for Domain {
    fn scope(self) -> RulesScope {
        RulesScope::Domain(self)
    }
}

impl ScopePath for Address {
    fn scope(self) -> RulesScope {
        RulesScope::Account(self)
    }
}

/// A path that names an entry.
trait EntryPath {
    fn split(self) -> (RulesScope, SenderPattern);
}

impl EntryPath for SenderPattern {
    fn split(self) -> (RulesScope, SenderPattern) {
        (RulesScope::Server, self)
    }
}

impl<At: ScopePath> EntryPath for (At, SenderPattern) {
    fn split(self) -> (RulesScope, SenderPattern) {
        (self.0.scope(), self.1)
    }
}

impl EntryInfo {
    fn new(entry: &InboundEntry, blocks_local_senders: bool) -> Self {
        Self {
            sender: entry.sender.to_string(),
            access: match entry.access {
                Access::Allow => EntryAccess::Allow,
                Access::Block => EntryAccess::Block,
            },
            scope: (entry.scope != RulesScope::Server).then(|| entry.scope.to_string()),
            by_user: entry.author == RuleAuthor::User,
            blocks_local_senders,
        }
    }
}

fn author(login: &Principal) -> RuleAuthor {
    match login.identity {
        AdminIdentity::User(_) => RuleAuthor::User,
        _ => RuleAuthor::Administrator,
    }
}

async fn status(api: Api, _: Call<(), ()>) -> ApiResult<Json<InboundStatusInfo>> {
    let status = api.administration.inbound_status().await?;
    let mode = match status.mode {
        None => "off",
        Some(InboundMode::Observe) => "observe",
        Some(InboundMode::Mark) => "mark",
        Some(InboundMode::Enforce) => "enforce",
    };
    let counts = status.counts;
    Ok(Json(InboundStatusInfo {
        mode: mode.to_owned(),
        block_lists: status.block_lists,
        has_rspamd: status.has_filter,
        marked: name_of(status.marked),
        counts: InboundCountsInfo {
            days: COUNTED_DAYS,
            accepted: counts.accepted,
            marked: counts.marked,
            deferred: counts.deferred,
            refused: counts.refused,
            would_refuse: counts.would_refuse,
            would_greylist: counts.would_greylist,
        },
        warnings: status.warnings,
    }))
}

async fn list<At: ScopePath>(
    api: Api,
    call: Call<At, Query<EntriesQuery>>,
) -> ApiResult<List<EntryInfo>> {
    let entries = match (call.at.scope(), call.input.own) {
        (scope, Some(true)) => api.administration.own_inbound_entries(&scope).await?,
        (scope, _) => api.administration.inbound_entries(&scope).await?,
    };

    let local_blocks = match author(&call.by) {
        RuleAuthor::Administrator => api.administration.blocks_local_senders(&entries).await?,
        // The users' page has no such warning, which costs a read of all domains.
        RuleAuthor::User => vec![false; entries.len()],
    };
    let infos = entries
        .iter()
        .zip(local_blocks)
        .map(|(entry, is_local)| EntryInfo::new(entry, is_local));
    Ok(List(infos.collect()))
}

async fn set<At: EntryPath>(api: Api, call: Call<At, Json<EntryRequest>>) -> ApiResult<()> {
    let (scope, sender) = call.at.split();
    let access = match call.input.access {
        EntryAccess::Allow => Access::Allow,
        EntryAccess::Block => Access::Block,
    };
    let entry = InboundEntry {
        scope,
        sender,
        access,
        author: author(&call.by),
    };
    Ok(api.administration.set_inbound_entry(entry).await?)
}

async fn remove<At: EntryPath>(api: Api, call: Call<At, ()>) -> ApiResult<()> {
    let (scope, sender) = call.at.split();
    Ok(api
        .administration
        .remove_inbound_entry(&scope, sender, author(&call.by))
        .await?)
}

async fn show_marked<At: ScopePath>(api: Api, call: Call<At, ()>) -> ApiResult<Json<MarkedInfo>> {
    let setting = api.administration.marked(&call.at.scope()).await?;
    Ok(Json(MarkedInfo {
        marked: name_of(setting.effective),
        is_inherited: setting.own.is_none(),
    }))
}

async fn set_marked<At: ScopePath>(api: Api, call: Call<At, Json<MarkedRequest>>) -> ApiResult<()> {
    let scope = call.at.scope();
    let expected = "expected subject, header, junk, default, or the address of an account";
    let marked = match call.input.marked.as_str() {
        "default" if scope != RulesScope::Server => None,
        "subject" | "default" => Some(Marked::Subject),
        "header" => Some(Marked::Header),
        "junk" => Some(Marked::Junk),
        other => {
            let account = other
                .parse()
                .map_err(|_| Problem::invalid("marked", expected))?;
            Some(Marked::Account(account))
        }
    };
    if author(&call.by) == RuleAuthor::User {
        let checked = api
            .administration
            .check_user_may_mark(&scope, marked.as_ref());
        checked.await?;
    }
    Ok(api.administration.set_marked(&scope, marked).await?)
}

fn name_of(marked: Marked) -> String {
    match marked {
        Marked::Subject => "subject".to_owned(),
        Marked::Header => "header".to_owned(),
        Marked::Junk => "junk".to_owned(),
        Marked::Account(address) => address.to_string(),
    }
}
