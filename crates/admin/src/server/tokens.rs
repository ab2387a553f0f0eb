//! `/v1/tokens`: API tokens.

use std::time::Duration;

use axum::Json;
use axum::extract::Query;
use cassmail_mail::UnixTime;
use cassmail_store::directory::{LoginRecord, Token, TokenId};
use futures_util::{StreamExt as _, stream};

use super::administrators::{MAX_CONCURRENT_READS, domains_of, scopes_of};
use super::roles::{extras_of, role_of};
use super::{Api, ApiResult, Call, Routes};
use crate::api::administrators::RequestedRights;
use crate::api::tokens::{ADD, CreatedToken, LIST, NewToken, REVOKE, SHOW, TokenInfo};
use crate::api::{List, ListRange};
use crate::problem::Problem;

/// A token is valid for at most ten years, so that forgotten ones end.
const MAX_VALIDITY_DAYS: u32 = 3650;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(LIST, list)
        .serve(SHOW, show)
        .serve(ADD, add)
        .serve(REVOKE, revoke)
}

async fn info_of(api: &Api, token: Token) -> TokenInfo {
    TokenInfo {
        id: token.id.to_string(),
        label: token.label,
        scopes: scopes_of(&token.rights),
        domains: domains_of(&token.rights),
        owner: token.owner.map(|owner| owner.to_string()),
        created_by: token.created_by.iter().map(ToString::to_string).collect(),
        created_at: token.created_at.as_secs(),
        expires_at: token.expires_at.map(UnixTime::as_secs),
        role: role_of(&token.rights),
        extras: extras_of(&token.rights),
        last_used: api.admins.last_day(&LoginRecord::LastUse(token.id)).await,
    }
}

async fn list(api: Api, call: Call<(), Query<ListRange>>) -> ApiResult<List<TokenInfo>> {
    let all = api.admins.tokens(&call.by).await?;
    let page = call.input.page(all, |token| token.id.as_str());
    let infos = stream::iter(page).map(|token| info_of(&api, token));
    Ok(List(infos.buffered(MAX_CONCURRENT_READS).collect().await))
}

async fn show(api: Api, call: Call<TokenId, ()>) -> ApiResult<Json<TokenInfo>> {
    let token = api.admins.token(&call.by, &call.at).await?;
    Ok(Json(info_of(&api, token).await))
}

async fn add(api: Api, call: Call<(), Json<NewToken>>) -> ApiResult<Json<CreatedToken>> {
    let new = call.input.0;
    if !(1..=MAX_VALIDITY_DAYS).contains(&new.days) {
        let text = format!("expected 1 to {MAX_VALIDITY_DAYS} days, got {}", new.days);
        return Err(Problem::invalid("days", text));
    }
    let rights = RequestedRights {
        scopes: new.scopes,
        domains: new.domains,
        role: new.role,
        extras: new.extras,
    };
    let rights = rights.read(&call.by.rights)?;
    let lasts = Duration::from_hours(24 * u64::from(new.days));
    let (scopes, domains) = (scopes_of(&rights), domains_of(&rights));
    let created = api.admins.add_token(&call.by, &new.label, rights, lasts);
    let created = created.await?;
    Ok(Json(CreatedToken {
        id: created.id.to_string(),
        token: created.text.expose().to_owned(),
        scopes,
        domains,
        expires_at: created.expires_at.as_secs(),
    }))
}

async fn revoke(api: Api, call: Call<TokenId, ()>) -> ApiResult<()> {
    Ok(api.admins.revoke(&call.by, &call.at).await?)
}
