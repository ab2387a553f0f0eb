//! `/v1/administrators` and `/v1/self`: administrators and their permissions.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::Secret;
use cassmail_service::AdminIdentity;
use cassmail_store::{AdminName, Administrator, DomainAccess, Rights, Scope};

use super::{Api, ApiResult, Call, Routes};
use crate::api::administrators::{
    ADD, AdministratorInfo, CallerInfo, LIST, NewAdminPassword, NewAdministrator, REMOVE,
    RequestedRights, RightsChange, SET_OWN_PASSWORD, SET_PASSWORD, SET_RIGHTS, SHOW, SHOW_SELF,
    ScopeInfo,
};
use crate::api::{List, ListRange, field};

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

impl RequestedRights {
    /// Reads permissions. If a field is left out, all that `by` has are granted.
    pub(super) fn read(&self, by: &Rights) -> ApiResult<Rights> {
        let scopes = match &self.scopes {
            None => by.scopes.clone(),
            Some(names) => {
                let scopes = names.iter().map(|name| field("scopes", name));
                scopes.collect::<ApiResult<_>>()?
            }
        };
        let domain_access = match &self.domains {
            None => by.domain_access.clone(),
            Some(names) => {
                let domains = names.iter().map(|name| field("domains", name));
                DomainAccess::Domains(domains.collect::<ApiResult<_>>()?)
            }
        };
        Ok(Rights {
            scopes,
            domain_access,
        })
    }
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

impl From<Administrator> for AdministratorInfo {
    fn from(one: Administrator) -> Self {
        Self {
            name: one.name.to_string(),
            scopes: scopes_of(&one.rights),
            domains: domains_of(&one.rights),
            created_at: one.created_at.as_secs(),
        }
    }
}

async fn list(api: Api, call: Call<(), Query<ListRange>>) -> ApiResult<List<AdministratorInfo>> {
    let all = api.admins.administrators(&call.by).await?;
    let page = call.input.page(all, |one| one.name.as_str());
    Ok(List(
        page.into_iter().map(AdministratorInfo::from).collect(),
    ))
}

async fn show(api: Api, call: Call<AdminName, ()>) -> ApiResult<Json<AdministratorInfo>> {
    let one = api.admins.administrator(&call.by, &call.at).await?;
    Ok(Json(one.into()))
}

async fn add(api: Api, call: Call<(), Json<NewAdministrator>>) -> ApiResult<()> {
    let new = call.input.0;
    let rights = RequestedRights {
        scopes: new.scopes,
        domains: new.domains,
    };
    let rights = rights.read(&call.by.rights)?;
    let (name, password) = (field("name", &new.name)?, Secret::new(new.password));
    Ok(api.admins.add(&call.by, name, password, rights).await?)
}

async fn set_rights(api: Api, call: Call<AdminName, Json<RightsChange>>) -> ApiResult<()> {
    let present = api.admins.administrator(&call.by, &call.at).await?.rights;
    let RightsChange { scopes, domains } = call.input.0;
    let rights = RequestedRights {
        scopes: scopes.unwrap_or_else(|| Some(scopes_of(&present))),
        domains: domains.unwrap_or_else(|| domains_of(&present)),
    };
    let rights = rights.read(&call.by.rights)?;
    let changed = api.admins.set_rights(&call.by, &call.at, rights);
    Ok(changed.await?)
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
        AdminIdentity::Owner | AdminIdentity::Anonymous | AdminIdentity::Token { .. } => None,
    };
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
    }))
}

async fn set_own_password(api: Api, call: Call<(), Json<NewAdminPassword>>) -> ApiResult<()> {
    let password = Secret::new(call.input.0.password);
    Ok(api.admins.set_own_password(&call.by, password).await?)
}
