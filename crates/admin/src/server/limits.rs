//! `/v1/limits` and `/v1/sessions`: throttled logins on all nodes, and open sessions on this node.

use std::net::IpAddr;

use axum::extract::Query;
use axum::http::StatusCode;
use cassmail_mail::{Address, UnixTime};
use cassmail_service::administration::mail::{
    LiveStatus, LoginKind, SessionSummary, ThrottleSummary, ThrottleTarget,
};
use cassmail_store::directory::AdminName;

use super::{Api, ApiResult, Call, Routes};
use crate::api::limits::{
    LIST, LIST_SESSIONS, SessionInfo, ThrottledInfo, UNBLOCK_ACCOUNT, UNBLOCK_ADMINISTRATOR,
    UNBLOCK_SOURCE,
};
use crate::api::{List, ListRange};
use crate::problem::Problem;
use crate::status::blocked_logins::{self, Target};
use crate::status::node_reports;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(LIST, list)
        .serve(UNBLOCK_SOURCE, unblock_source)
        .serve(UNBLOCK_ACCOUNT, unblock_account)
        .serve(UNBLOCK_ADMINISTRATOR, unblock_administrator)
        .serve(LIST_SESSIONS, list_sessions)
}

impl ThrottledInfo {
    pub(crate) fn of(summary: ThrottleSummary, now: UnixTime) -> Self {
        let blocked = summary.used >= summary.limit;
        let (kind, name, of) = match summary.target {
            ThrottleTarget::Source(network) => ("source", network.to_string(), None),
            ThrottleTarget::Account(address) => ("account", address.to_string(), None),
            ThrottleTarget::Administrator(name) => ("administrator", name.to_string(), None),
            ThrottleTarget::KnownSourceOf(network, address) => {
                ("friend", network.to_string(), Some(address.to_string()))
            }
            ThrottleTarget::KnownSourceOfAdministrator(network, name) => {
                ("friend", network.to_string(), Some(name.to_string()))
            }
        };
        let at = match summary.at {
            LoginKind::Mail => "mail",
            LoginKind::Administration => "administration",
        };
        Self {
            kind: kind.to_owned(),
            name,
            of,
            at: at.to_owned(),
            used: summary.used,
            most: summary.limit,
            blocked,
            until: blocked.then(|| now.after(summary.blocked_for).as_secs()),
            ldap_paused_until: summary.ldap_pause.map(|pause| now.after(pause).as_secs()),
            node: None,
        }
    }
}

impl From<SessionSummary> for SessionInfo {
    fn from(summary: SessionSummary) -> Self {
        Self {
            address: summary.address.to_string(),
            service: summary.service,
            open: summary.open,
        }
    }
}

/// Fails without a running service, which alone knows these.
fn live_status(api: &Api) -> ApiResult<&LiveStatus> {
    api.live_status.as_ref().ok_or_else(|| {
        let text = "the server is not running; this works only on a running server";
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, text)
    })
}

async fn list(api: Api, call: Call<(), Query<ListRange>>) -> ApiResult<List<ThrottledInfo>> {
    let visible = &call.by.rights.domain_access;
    live_status(&api)?;
    let mut shown = blocked_logins::of_this_node(&api, visible).await?;
    let reports = node_reports::of_other_nodes(&api).await?;
    shown.extend(blocked_logins::reported(&api, &reports, visible).await?);
    shown.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(List(call.input.page(shown, |one| &one.name)))
}

async fn unblock_source(api: Api, call: Call<IpAddr, ()>) -> ApiResult<()> {
    unblock(&api, Target::Source(call.at)).await
}

async fn unblock_account(api: Api, call: Call<Address, ()>) -> ApiResult<()> {
    // Reports have the stored spelling. A name without an account has nothing to unblock.
    let account = api.administration.account_summary(&call.at).await;
    let address = account.map_or(call.at, |account| account.address);
    unblock(&api, Target::Account(address)).await
}

async fn unblock_administrator(api: Api, call: Call<AdminName, ()>) -> ApiResult<()> {
    unblock(&api, Target::Administrator(call.at)).await
}

async fn unblock(api: &Api, target: Target) -> ApiResult<()> {
    if blocked_logins::unblock(api, live_status(api)?, target).await? {
        return Ok(());
    }
    let text = "no failed logins are counted for it";
    Err(Problem::new(StatusCode::NOT_FOUND, text))
}

async fn list_sessions(api: Api, call: Call<(), Query<ListRange>>) -> ApiResult<List<SessionInfo>> {
    let visible = &call.by.rights.domain_access;
    let summaries = live_status(&api)?.sessions(visible).await?;
    let shown = summaries.into_iter().map(SessionInfo::from).collect();
    Ok(List(call.input.page(shown, |one| &one.address)))
}
