//! `/v1/accounts`.

use std::collections::HashSet;

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, Domain, Secret};
use cassmail_service::administration::accounts::{
    AccountRequest, AccountSummary, NewPassword, StoredPassword,
};
use cassmail_service::administration::aliases::ForwardingChange;
use cassmail_store::directory::{AccountState, DomainAccess, Quota};
use futures_util::StreamExt as _;

use super::addresses::{sources_of, sources_of_each};
use super::aliases::read_targets;
use super::{Api, ApiResult, Call, Routes, quota};
use crate::api::accounts::{
    ADD, AccountInfo, DUPLICATE, END_SESSIONS, ForwardChange, IMPORT, ImportResult, LIST,
    LIST_PASSWORDS, LoginsChange, NewAccount, NewState, PasswordChange, REMOVE, RENAME, Renaming,
    SET_FORWARD, SET_LOGINS, SET_PASSWORD, SET_STATE, SHOW, StoredPasswordInfo,
};
use crate::api::addresses::SourcesInfo;
use crate::api::quota::{QuotaInfo, QuotaUsageInfo};
use crate::api::retention::{Mode, RetentionInfo};
use crate::api::sending_limits::SendingLimitsInfo;
use crate::api::{DomainPage, List, ListRange, Maybe, field, optional, page_size};
use crate::problem::Problem;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(LIST, list)
        .serve(SHOW, show)
        .serve(LIST_PASSWORDS, list_passwords)
        .serve(ADD, add)
        .serve(IMPORT, import)
        .serve(REMOVE, remove)
        .serve(RENAME, rename)
        .serve(SET_PASSWORD, set_password)
        .serve(SET_STATE, set_state)
        .serve(SET_LOGINS, set_logins)
        .serve(SET_FORWARD, set_forward)
        .serve(END_SESSIONS, end_sessions)
}

impl AccountInfo {
    pub(super) fn of(summary: &AccountSummary, mode: Mode) -> Self {
        let (limits, used, fullness) = match summary.quota_usage.and_then(QuotaUsageInfo::of) {
            Some(usage) => (Some(usage.limits), usage.used, Some(usage.fullness)),
            None => (None, None, None),
        };
        let forwarding = summary.forwarding.as_ref();
        let forward_to = forwarding.into_iter().flat_map(|one| &one.targets);
        Self {
            address: summary.address.to_string(),
            state: summary.state,
            retention: RetentionInfo::of(summary.retention),
            retention_mode: mode,
            quota: QuotaInfo::of(summary.quota),
            limits,
            used,
            fullness,
            awaits_import: summary.awaits_import,
            old_login: summary.old_login.as_ref().map(ToString::to_string),
            old_hash: summary.old_hash.map(str::to_owned),
            ldap: summary.uses_ldap,
            logins_disabled: summary.logins_disabled,
            forward_to: forward_to.map(ToString::to_string).collect(),
            keep_copy: forwarding.is_some_and(|one| one.keeps_copy),
            sending_limits: SendingLimitsInfo::of(summary.sending_limits),
        }
    }
}

async fn list(api: Api, call: Call<(), Query<DomainPage>>) -> ApiResult<List<AccountInfo>> {
    let (domain, after) = call.input.place()?;
    let limit = page_size(call.input.limit);
    let summaries = api.administration.accounts(&domain, after, limit).await?;
    let mode = api.retention_mode();
    Ok(List(
        summaries
            .iter()
            .map(|summary| AccountInfo::of(summary, mode))
            .collect(),
    ))
}

async fn show(api: Api, call: Call<Address, ()>) -> ApiResult<Json<AccountInfo>> {
    let summary = api.administration.account_summary(&call.at).await?;
    Ok(Json(AccountInfo::of(&summary, api.retention_mode())))
}

impl From<StoredPassword> for StoredPasswordInfo {
    fn from(stored: StoredPassword) -> Self {
        Self {
            address: stored.address.to_string(),
            state: stored.state,
            logins_disabled: stored.logins_disabled,
            password_hash: stored.hash.map(|hash| hash.expose().to_owned()),
        }
    }
}

async fn list_passwords(
    api: Api,
    call: Call<Domain, Query<ListRange>>,
) -> ApiResult<List<StoredPasswordInfo>> {
    let after: Option<Address> = optional("after", call.input.after.as_deref())?;
    let after = after.map(|address| address.local().clone());
    let limit = page_size(call.input.limit);
    let stored = api.administration.stored_passwords(&call.at, after, limit);
    let stored = stored.await?.into_iter();
    Ok(List(stored.map(StoredPasswordInfo::from).collect()))
}

async fn add(api: Api, call: Call<(), Json<NewAccount>>) -> ApiResult<Maybe<SourcesInfo>> {
    let rights = &call.by.rights;
    let address = field("address", &call.input.address)?;
    create(
        &api,
        &rights.domain_access,
        call.input.0,
        ImportMode::Create,
    )
    .await?;
    Ok(Maybe(Some(sources_of(&api, rights, address).await)))
}

/// Whether an import changes the store.
#[derive(Debug, Clone, Copy)]
pub(super) enum ImportMode {
    Create,
    /// The import changes nothing and only gives the results.
    Check,
}

async fn create(api: &Api, of: &DomainAccess, new: NewAccount, mode: ImportMode) -> ApiResult<()> {
    let address: Address = field("address", &new.address)?;
    let password = new_password(new.password, new.password_hash)?;
    let mut quota = Quota::default();
    quota::read(&new.quota.unwrap_or_default())?.apply(&mut quota);
    if let DomainAccess::Domains(_) = of {
        let checked = api.administration.check_new_quota(address.domain(), quota);
        checked.await?;
    }
    let request = AccountRequest {
        address,
        password,
        state: new.state.unwrap_or(AccountState::Enabled),
        quota,
        awaits_import: new.awaits_import,
        logins_disabled: new.logins_disabled,
    };
    Ok(match mode {
        ImportMode::Create => api.administration.create_account(request).await,
        ImportMode::Check => api.administration.check_account(&request).await,
    }?)
}

async fn import(api: Api, call: Call<(), List<NewAccount>>) -> ApiResult<List<ImportResult>> {
    Ok(import_all(&api, call, ImportMode::Create).await)
}

/// Creates many accounts; each has its own outcome, in the order of the request. Of those with one
/// address the first is created, however the hashes of their passwords race.
pub(super) async fn import_all(
    api: &Api,
    call: Call<(), List<NewAccount>>,
    mode: ImportMode,
) -> List<ImportResult> {
    // Enough to share syncs of the store, without delaying logins by password hashes for long.
    const MAX_CONCURRENT_IMPORTS: usize = 16;
    let mut seen = HashSet::new();
    let of = &call.by.rights.domain_access;
    let imported = futures_util::stream::iter(call.input.0).map(|new| {
        let address = new.address.clone();
        let canonical_address = api.administration.comparable(&address);
        let is_first = seen.insert(canonical_address.clone());
        let warnings = api
            .administration
            .hash_warnings(new.password_hash.as_deref().unwrap_or_default());
        async move {
            let problem = if is_first {
                let created = create(api, of, new, mode).await;
                created.err().map(|problem| problem.detail)
            } else {
                Some(DUPLICATE.to_owned())
            };
            ImportResult {
                address,
                canonical_address,
                problem,
                lacks_scram_keys: warnings.lacks_scram_keys,
                large_hash_bytes: warnings.large_memory_need,
                sources: SourcesInfo::default(),
            }
        }
    });
    let mut results: Vec<_> = imported.buffered(MAX_CONCURRENT_IMPORTS).collect().await;

    let (addresses, created): (Vec<_>, Vec<_>) = results
        .iter_mut()
        .filter(|result| result.problem.is_none())
        .filter_map(|result| Some((result.address.parse::<Address>().ok()?, result)))
        .unzip();
    let sources = sources_of_each(api, &call.by.rights, &addresses).await;
    for (result, sources) in created.into_iter().zip(sources) {
        result.sources = sources;
    }
    List(results)
}

async fn remove(api: Api, call: Call<Address, ()>) -> ApiResult<()> {
    Ok(api.administration.remove_account(&call.at).await?)
}

async fn rename(api: Api, call: Call<Address, Json<Renaming>>) -> ApiResult<Json<AccountInfo>> {
    let to: Address = field("to", &call.input.to)?;
    if let DomainAccess::Domains(_) = call.by.rights.domain_access {
        let account = api.administration.account_summary(&call.at).await?;
        // Within its domain it keeps a higher quota that it was given.
        if to.domain() != account.address.domain() {
            let checked = api
                .administration
                .check_new_quota(to.domain(), account.quota);
            checked.await?;
        }
    }
    api.administration.rename_account(&call.at, &to).await?;
    let renamed = api.administration.account_summary(&to).await?;
    Ok(Json(AccountInfo::of(&renamed, api.retention_mode())))
}

async fn set_password(api: Api, call: Call<Address, Json<PasswordChange>>) -> ApiResult<()> {
    let new = call.input.0;
    let password = new_password(new.password, new.password_hash)?;
    Ok(api.administration.set_password(&call.at, password).await?)
}

async fn set_state(api: Api, call: Call<Address, Json<NewState>>) -> ApiResult<()> {
    let state = call.input.state;
    Ok(api.administration.set_state(&call.at, state).await?)
}

async fn set_logins(api: Api, call: Call<Address, Json<LoginsChange>>) -> ApiResult<()> {
    let are_allowed = call.input.enabled;
    Ok(api.administration.set_logins(&call.at, are_allowed).await?)
}

async fn set_forward(api: Api, call: Call<Address, Json<ForwardChange>>) -> ApiResult<()> {
    let change = ForwardingChange {
        targets: call
            .input
            .targets
            .as_deref()
            .map(read_targets)
            .transpose()?,
        keeps_copy: call.input.keep_copy,
    };
    Ok(api.administration.set_forwarding(&call.at, change).await?)
}

async fn end_sessions(api: Api, call: Call<Address, ()>) -> ApiResult<()> {
    Ok(api.administration.end_sessions(&call.at).await?)
}

fn new_password(clear: Option<String>, hash: Option<String>) -> ApiResult<NewPassword> {
    match (clear, hash) {
        (Some(clear), None) => Ok(NewPassword::Clear(Secret::new(clear))),
        (None, Some(hash)) => Ok(NewPassword::Hash(hash)),
        _ => Err(Problem::invalid(
            "password",
            "expected either password or password_hash",
        )),
    }
}
