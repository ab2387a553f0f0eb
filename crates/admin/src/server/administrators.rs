//! `/v1/administrators` and `/v1/self`: administrators and their permissions.

use std::net::Ipv4Addr;

use axum::Json;
use axum::extract::Query;
use axum::http::StatusCode;
use cassmail_mail::Secret;
use cassmail_service::Source;
use cassmail_service::administration::administrators::{
    AdminAccountsError, AdminIdentity, AdminLoginAttempt, AdminLoginFailure, Principal,
};
use cassmail_store::directory::{
    AdminName, Administrator, DomainAccess, LoginRecord, Rights, Scope,
};
use futures_util::{StreamExt as _, stream};

use super::roles::{all_extras, all_roles, extras_of, role_of};
use super::second_factor::own_name;
use super::{Api, ApiResult, Call, Routes};
use crate::api::administrators::{
    ADD, AdministratorInfo, CallerInfo, LIST, NewAdminPassword, NewAdministrator,
    OwnPasswordChange, REMOVE, RequestedRights, RightsChange, SET_OWN_PASSWORD, SET_PASSWORD,
    SET_RIGHTS, SHOW, SHOW_SELF, ScopeInfo, SecondFactorInfo,
};
use crate::api::{List, ListRange, field};
use crate::problem::Problem;

/// At most this many last logins are read at once: in a cluster each read is a request.
pub(super) const MAX_CONCURRENT_READS: usize = 16;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(LIST, list)
        .serve(SHOW, show)
        .serve(ADD, add)
        .serve(SET_RIGHTS, set_rights)
        .serve(SET_PASSWORD, set_password)
        .serve(REMOVE, remove)
        .serve(SHOW_SELF, show_self)
        .serve(SET_OWN_PASSWORD, set_own_password)
}

/// The names of scopes, as they are shown.
pub(super) fn scopes_of(rights: &Rights) -> Vec<String> {
    let scopes = rights.scopes.iter();
    scopes.map(|scope| scope.name().to_owned()).collect()
}

/// The domains, as they are shown: none is all, and the service itself.
pub(super) fn domains_of(rights: &Rights) -> Option<Vec<String>> {
    match &rights.domain_access {
        DomainAccess::All => None,
        DomainAccess::Domains(domains) => Some(domains.iter().map(ToString::to_string).collect()),
    }
}

async fn info_of(api: &Api, one: Administrator) -> AdministratorInfo {
    AdministratorInfo {
        name: one.name.to_string(),
        scopes: scopes_of(&one.rights),
        domains: domains_of(&one.rights),
        created_at: one.created_at.as_secs(),
        role: role_of(&one.rights),
        extras: extras_of(&one.rights),
        has_second_factor: one.second_factor.is_some(),
        last_login: api.admins.last_day(&LoginRecord::LastLogin(one.name)).await,
    }
}

async fn list(api: Api, call: Call<(), Query<ListRange>>) -> ApiResult<List<AdministratorInfo>> {
    let all = api.admins.administrators(&call.by).await?;
    let page = call.input.page(all, |one| one.name.as_str());
    let infos = stream::iter(page).map(|one| info_of(&api, one));
    Ok(List(infos.buffered(MAX_CONCURRENT_READS).collect().await))
}

async fn show(api: Api, call: Call<AdminName, ()>) -> ApiResult<Json<AdministratorInfo>> {
    let one = api.admins.administrator(&call.by, &call.at).await?;
    Ok(Json(info_of(&api, one).await))
}

async fn add(api: Api, call: Call<(), Json<NewAdministrator>>) -> ApiResult<()> {
    let new = call.input.0;
    let rights = RequestedRights {
        scopes: new.scopes,
        domains: new.domains,
        role: new.role,
        extras: new.extras,
    };
    let rights = rights.read(&call.by.rights)?;
    let (name, password) = (field("name", &new.name)?, Secret::new(new.password));
    Ok(api.admins.add(&call.by, name, password, rights).await?)
}

async fn set_rights(api: Api, call: Call<AdminName, Json<RightsChange>>) -> ApiResult<()> {
    let present = api.admins.administrator(&call.by, &call.at).await?.rights;
    let Json(change) = call.input;
    let names_role = change.role.is_some() || change.scopes.is_some() || change.extras.is_some();
    let rights = change.apply(&present, &call.by.rights)?;
    if names_role {
        Ok(api.admins.set_rights(&call.by, &call.at, rights).await?)
    } else {
        Ok(api.admins.set_domains(&call.by, &call.at, rights).await?)
    }
}

async fn set_password(api: Api, call: Call<AdminName, Json<NewAdminPassword>>) -> ApiResult<()> {
    let password = Secret::new(call.input.0.password);
    let changed = api.admins.set_password(&call.by, &call.at, password);
    Ok(changed.await?)
}

async fn remove(api: Api, call: Call<AdminName, ()>) -> ApiResult<()> {
    Ok(api.admins.remove(&call.by, &call.at).await?)
}

async fn show_self(api: Api, call: Call<(), ()>) -> ApiResult<Json<CallerInfo>> {
    let by = call.by;
    let name = match &by.identity {
        AdminIdentity::Administrator(name) => Some(name.to_string()),
        AdminIdentity::Owner
        | AdminIdentity::Anonymous
        | AdminIdentity::User(_)
        | AdminIdentity::Token { .. } => None,
    };
    let mut second_factor = None;
    if let AdminIdentity::Administrator(name) = &by.identity {
        // An administrator whose last domain was removed is within nobody's domains.
        let own = api.admins.administrator(&Principal::owner(), name).await?;
        let factors = api.admin_logins.second_factors();
        second_factor = Some(SecondFactorInfo {
            is_set_up: own.second_factor.is_some(),
            is_required: factors.is_required(),
            recovery_codes_left: factors.recovery_codes_left(&own).await?,
        });
    }
    let scope = |scope: &Scope| ScopeInfo {
        scope: scope.name().to_owned(),
        meaning: scope.meaning().trim().to_owned(),
    };
    Ok(Json(CallerInfo {
        who: by.identity.to_string(),
        name,
        scopes: scopes_of(&by.rights),
        domains: domains_of(&by.rights),
        all_scopes: Scope::ALL.iter().map(scope).collect(),
        min_password_length: api.administration.min_password_length(),
        role: role_of(&by.rights),
        extras: extras_of(&by.rights),
        roles: all_roles(&by.rights),
        all_extras: all_extras(&by.rights),
        second_factor,
    }))
}

async fn set_own_password(api: Api, call: Call<(), Json<OwnPasswordChange>>) -> ApiResult<()> {
    let change = call.input.0;
    if let Some(current) = change.current_password {
        let login = AdminLoginAttempt::FirstFactor {
            name: own_name(&call.by)?.to_string(),
            password: Secret::new(current),
        };
        let source = Source::of(call.client.unwrap_or(Ipv4Addr::LOCALHOST.into()));
        let checked = api.admin_logins.check(&login, source).await;
        checked.map_err(|failure| match failure {
            AdminLoginFailure::Wrong(_) => Problem::invalid("current_password", "wrong password"),
            AdminLoginFailure::TooMany(_) | AdminLoginFailure::CodeTooEarly(_) => {
                let text = "too many wrong passwords; try again in a few minutes";
                Problem::new(StatusCode::TOO_MANY_REQUESTS, text)
            }
            AdminLoginFailure::Store(error) => error.into(),
            AdminLoginFailure::Password(error) => AdminAccountsError::from(error).into(),
            AdminLoginFailure::SecondFactor(error) => error.into(),
        })?;
    }
    let password = Secret::new(change.password);
    Ok(api.admins.set_own_password(&call.by, password).await?)
}
