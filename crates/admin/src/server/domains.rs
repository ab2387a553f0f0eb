//! `/v1/domains`.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, Domain};
use cassmail_service::administration::aliases::DeadEnd;
use cassmail_service::administration::domains::DomainUsage;
use cassmail_store::directory::{DomainEntry, Scope, SelfService};

use super::addresses::dead_ends;
use super::{Api, ApiResult, Call, Routes};
use crate::api::accounts::NewState;
use crate::api::caps::CapsInfo;
use crate::api::domains::{
    ADD, AddressCountsInfo, CatchAll, DomainInfo, DomainUsageInfo, LIST, NewDomain, NewSelfService,
    OldServer, PURGE, Postmaster, REMOVE, RENAME, RenamedDomain, Renaming, SET_CATCH_ALL,
    SET_OLD_SERVER, SET_POSTMASTER, SET_SELF_SERVICE, SET_STATE, SHOW, SHOW_USAGE,
};
use crate::api::mta_sts::MtaStsInfo;
use crate::api::quota::QuotaInfo;
use crate::api::retention::RetentionInfo;
use crate::api::sending_limits::SendingLimitsInfo;
use crate::api::{List, ListRange, field, optional, page_size};
use crate::problem::Problem;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(LIST, list)
        .serve(SHOW, show)
        .serve(ADD, add)
        .serve(SET_POSTMASTER, set_postmaster)
        .serve(SET_CATCH_ALL, set_catch_all)
        .serve(RENAME, rename)
        .serve(SET_OLD_SERVER, set_old_server)
        .serve(SET_SELF_SERVICE, set_self_service)
        .serve(REMOVE, remove)
        .serve(PURGE, purge)
        .serve(SET_STATE, set_state)
        .serve(SHOW_USAGE, show_usage)
}

impl DomainInfo {
    fn of(entry: DomainEntry, api: &Api) -> Self {
        let now = api.clock.wall();
        Self {
            name: entry.name.to_string(),
            alias_of: entry.alias_of.map(|domain| domain.to_string()),
            postmaster: entry.postmaster.map(|address| address.to_string()),
            catch_all: entry.catch_all.map(|address| address.to_string()),
            retention: RetentionInfo::of(entry.retention),
            retention_mode: api.retention_mode(),
            quota: QuotaInfo::of(entry.quota),
            old_server: entry.old_server,
            missing: Vec::new(),
            disabled: Vec::new(),
            is_disabled: entry.is_disabled,
            caps: (!entry.caps.are_none()).then(|| CapsInfo::from(entry.caps)),
            sending_limits: SendingLimitsInfo::of(entry.sending_limits),
            trash_days: entry.trash_days,
            self_service: entry.self_service,
            mta_sts: entry
                .mta_sts
                .and_then(|setting| MtaStsInfo::of(&setting, now)),
        }
    }
}

/// The postmaster and the catch-all of a domain.
fn fallback_recipients(entry: &DomainEntry) -> impl Iterator<Item = &Address> {
    entry.postmaster.iter().chain(&entry.catch_all)
}

/// Lists the domains of the caller.
async fn list(api: Api, call: Call<(), Query<ListRange>>) -> ApiResult<List<DomainInfo>> {
    let after: Option<Domain> = optional("after", call.input.after.as_deref())?;
    let domains = api.administration.domains().await?;
    let is_asked = |entry: &DomainEntry| {
        let is_behind = after.as_ref().is_none_or(|after| entry.name > *after);
        is_behind && call.by.rights.domain_access.has(&entry.name)
    };
    let page = domains.into_iter().filter(is_asked);
    let page: Vec<_> = page.take(page_size(call.input.limit)).collect();
    Ok(List(listed(&api, page).await?))
}

/// Domains as lists show them: with the postmasters and catch-alls that get no mail.
pub(super) async fn listed(api: &Api, page: Vec<DomainEntry>) -> ApiResult<Vec<DomainInfo>> {
    let named = page.iter().flat_map(fallback_recipients).cloned().collect();
    let dead = api.administration.local_dead_ends(named).await?;
    let shown = page.into_iter().map(|entry| DomainInfo {
        missing: dead_ends(fallback_recipients(&entry), &dead, DeadEnd::Missing),
        disabled: dead_ends(fallback_recipients(&entry), &dead, DeadEnd::Disabled),
        ..DomainInfo::of(entry, api)
    });
    Ok(shown.collect())
}

async fn show(api: Api, call: Call<Domain, ()>) -> ApiResult<Json<DomainInfo>> {
    let entry = api.administration.domain(&call.at).await?;
    Ok(Json(DomainInfo::of(entry, &api)))
}

async fn add(api: Api, call: Call<(), Json<NewDomain>>) -> ApiResult<()> {
    let name = field("name", &call.input.name)?;
    let postmaster = optional("postmaster", call.input.postmaster.as_deref())?;
    match optional("alias_of", call.input.alias_of.as_deref())? {
        None => Ok(api.administration.add_domain(name, postmaster).await?),
        Some(of) if postmaster.is_none() => {
            Ok(api.administration.add_domain_alias(name, &of).await?)
        }
        Some(_) => {
            let why = "expected none, since an alias has the postmaster of its domain";
            Err(Problem::invalid("postmaster", why))
        }
    }
}

async fn set_postmaster(api: Api, call: Call<Domain, Json<Postmaster>>) -> ApiResult<()> {
    let postmaster = optional("postmaster", call.input.postmaster.as_deref())?;
    let changed = api.administration.set_postmaster(call.at, postmaster);
    Ok(changed.await?)
}

async fn set_catch_all(api: Api, call: Call<Domain, Json<CatchAll>>) -> ApiResult<()> {
    let target = optional("target", call.input.target.as_deref())?;
    Ok(api.administration.set_catch_all(call.at, target).await?)
}

async fn rename(api: Api, call: Call<Domain, Json<Renaming>>) -> ApiResult<Json<RenamedDomain>> {
    let to = field("to", &call.input.to)?;
    let renamed = api.administration.rename_domain(&call.at, to).await?;
    Ok(Json(RenamedDomain {
        accounts: renamed.moved.accounts,
        aliases: renamed.moved.aliases,
        ldap: renamed.has_ldap,
        conflicts: renamed.conflicts.into_iter().map(str::to_owned).collect(),
    }))
}

async fn set_old_server(api: Api, call: Call<Domain, Json<OldServer>>) -> ApiResult<()> {
    let server = optional("url", call.input.url.as_deref())?;
    Ok(api.administration.set_old_server(call.at, server).await?)
}

async fn set_self_service(api: Api, call: Call<Domain, Json<NewSelfService>>) -> ApiResult<()> {
    let (level, scope) = (call.input.self_service, Scope::ForwardsWrite);
    // Who can reset passwords could otherwise forward any mailbox by its user's page.
    if level == SelfService::WithForwarding && !call.by.rights.scopes.contains(&scope) {
        let text = format!("permission denied: letting users forward their mail needs {scope}");
        return Err(Problem::forbidden(text).about("self_service"));
    }
    Ok(api.administration.set_self_service(&call.at, level).await?)
}

async fn remove(api: Api, call: Call<Domain, ()>) -> ApiResult<()> {
    Ok(api.administration.remove_domain(call.at).await?)
}

async fn purge(api: Api, call: Call<Domain, ()>) -> ApiResult<Json<AddressCountsInfo>> {
    let scope = Scope::AccountsWrite;
    if !call.by.rights.scopes.contains(&scope) {
        return Err(Problem::forbidden(format!(
            "permission denied: removing accounts needs {scope}"
        )));
    }
    let removed = api.administration.purge_domain(&call.at).await?;
    Ok(Json(AddressCountsInfo {
        accounts: removed.accounts,
        aliases: removed.aliases,
    }))
}

async fn set_state(api: Api, call: Call<Domain, Json<NewState>>) -> ApiResult<()> {
    let state = call.input.state;
    Ok(api.administration.set_state_of(&call.at, state).await?)
}

async fn show_usage(api: Api, call: Call<Domain, ()>) -> ApiResult<Json<DomainUsageInfo>> {
    let DomainUsage {
        counts,
        used,
        trash,
    } = api.administration.usage_of(&call.at).await?;
    Ok(Json(DomainUsageInfo {
        accounts: counts.accounts,
        aliases: counts.aliases,
        used: used.into(),
        trash: trash.map(Into::into),
    }))
}
