//! `.../retention`: limits of domains and accounts, and the messages that would be removed.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, Domain};
use cassmail_service::administration::accounts::RetentionChange;
use cassmail_service::{ClockCheck, DueMessages, RetentionMode};
use cassmail_store::directory::{Bound, Retention};

use super::{Api, ApiResult, Call, Routes};
use crate::api::retention::{
    CONFIRM_CLOCK, ClockInfo, DueInfo, LIST_DUE, Mode, RequestedRetention, RetentionInfo,
    SET_OF_ACCOUNT, SET_OF_DOMAIN, SHOW_CLOCK,
};
use crate::api::{DomainPage, List, bound, page_size};
use crate::problem::Problem;

/// Accounts on one page: each of them costs a listing of its mailbox.
const MAX_PAGE_SIZE: usize = 100;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SET_OF_DOMAIN, set_of_domain)
        .serve(SET_OF_ACCOUNT, set_of_account)
        .serve(LIST_DUE, list_due)
        .serve(SHOW_CLOCK, show_clock)
        .serve(CONFIRM_CLOCK, confirm_clock)
}

impl RetentionInfo {
    /// None if there is nothing to show.
    pub(super) fn of(retention: Retention) -> Option<Self> {
        let shown = Self {
            days: retention.days.map(u64::from),
            messages: retention.messages.map(u64::from),
            octets: retention.octets.map(u64::from),
        };
        (!retention.is_inherited()).then_some(shown)
    }
}

impl From<RetentionMode> for Mode {
    fn from(mode: RetentionMode) -> Self {
        match mode {
            RetentionMode::Off => Self::Off,
            RetentionMode::Observe => Self::Observe,
            RetentionMode::Remove => Self::Remove,
        }
    }
}

impl DueInfo {
    fn of(due: &DueMessages, mode: Mode) -> Self {
        Self {
            address: due.address.to_string(),
            messages: due.messages,
            due: due.ids.len(),
            days: due.limits.age.map(|days| days.0.get()),
            most_messages: due.limits.messages,
            most_octets: due.limits.octets,
            retention_mode: mode,
        }
    }
}

impl From<ClockCheck> for ClockInfo {
    fn from(checked: ClockCheck) -> Self {
        Self {
            clock: checked.clock.as_secs(),
            known: checked.known.as_secs(),
            is_believed: checked.doubt.is_none(),
        }
    }
}

async fn set_of_domain(api: Api, call: Call<Domain, Json<RequestedRetention>>) -> ApiResult<()> {
    let change = read(&api, &call.input)?;
    let changed = api.administration.set_retention_of(call.at, change);
    Ok(changed.await?)
}

async fn set_of_account(api: Api, call: Call<Address, Json<RequestedRetention>>) -> ApiResult<()> {
    let change = read(&api, &call.input)?;
    Ok(api.administration.set_retention(&call.at, change).await?)
}

async fn list_due(api: Api, call: Call<(), Query<DomainPage>>) -> ApiResult<List<DueInfo>> {
    let (domain, after) = call.input.place()?;
    // Its accounts are listed under the name that it was added with.
    let domain = api.administration.domain(&domain).await?.name;
    let limit = page_size(call.input.limit).min(MAX_PAGE_SIZE);
    let summaries = api.administration.accounts(&domain, after, limit).await?;
    let addresses = summaries
        .into_iter()
        .map(|summary| summary.address)
        .collect();
    let due = api.retention_worker.due(addresses).await?;
    let shown = due.iter().map(|due| DueInfo::of(due, api.retention_mode()));
    Ok(List(shown.collect()))
}

async fn show_clock(api: Api, _: Call<(), ()>) -> ApiResult<Json<ClockInfo>> {
    let checked = api.retention_worker.trusted_clock().check().await?;
    Ok(Json(checked.into()))
}

async fn confirm_clock(api: Api, _: Call<(), ()>) -> ApiResult<Json<ClockInfo>> {
    let checked = api.retention_worker.trusted_clock().confirm().await?;
    Ok(Json(checked.into()))
}

pub(super) fn read(api: &Api, change: &RequestedRetention) -> ApiResult<RetentionChange> {
    let change = RetentionChange {
        days: bound::read("days", change.days.as_ref())?,
        messages: bound::read("messages", change.messages.as_ref())?,
        octets: bound::read_size("octets", change.octets.as_ref())?,
    };
    let min_days = api.retention_worker.min_age_days();
    match change.days {
        Some(Some(Bound::At(days))) if days.get() < u64::from(min_days.get()) => {
            let text = format!("expected at least retention.shortest_days, {min_days}, got {days}");
            Err(Problem::invalid("days", text))
        }
        _ => Ok(change),
    }
}
