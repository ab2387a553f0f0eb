//! `.../quota`: limits of domains and accounts, and the usage of mailboxes.

use axum::Json;
use cassmail_mail::{Address, Domain};
use cassmail_service::administration::accounts::QuotaChange;
use cassmail_service::{QuotaLimits, QuotaUsage};
use cassmail_store::Usage;
use cassmail_store::directory::{DomainAccess, Quota};

use super::{Api, ApiResult, Call, Routes};
use crate::api::bound;
use crate::api::quota::{
    AccountQuotaInfo, DomainQuotaInfo, LimitsInfo, QuotaInfo, QuotaUsageInfo, RECOUNT,
    RecountResult, RequestedQuota, SET_OF_ACCOUNT, SET_OF_DOMAIN, SHOW_OF_ACCOUNT, SHOW_OF_DOMAIN,
    UsageInfo,
};

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SHOW_OF_DOMAIN, show_of_domain)
        .serve(SET_OF_DOMAIN, set_of_domain)
        .serve(SHOW_OF_ACCOUNT, show_of_account)
        .serve(SET_OF_ACCOUNT, set_of_account)
        .serve(RECOUNT, recount)
}

impl QuotaInfo {
    /// None if there is nothing to show.
    pub(super) fn of(quota: Quota) -> Option<Self> {
        let shown = Self {
            messages: quota.messages.map(u64::from),
            octets: quota.octets.map(u64::from),
        };
        (!quota.is_inherited()).then_some(shown)
    }
}

impl From<QuotaLimits> for LimitsInfo {
    fn from(limits: QuotaLimits) -> Self {
        Self {
            messages: limits.messages,
            octets: limits.octets,
        }
    }
}

impl From<Usage> for UsageInfo {
    fn from(usage: Usage) -> Self {
        Self {
            messages: usage.messages,
            octets: usage.octets,
        }
    }
}

impl QuotaUsageInfo {
    /// None without a limit: then usage is not counted.
    pub(crate) fn of(quota_usage: QuotaUsage) -> Option<Self> {
        (!quota_usage.limits.are_none()).then(|| Self {
            limits: quota_usage.limits.into(),
            used: quota_usage.used.map(UsageInfo::from),
            fullness: quota_usage.fullness().as_str().to_owned(),
        })
    }
}

async fn show_of_domain(api: Api, call: Call<Domain, ()>) -> ApiResult<Json<DomainQuotaInfo>> {
    let (own, limits) = api.administration.quota_of(call.at).await?;
    Ok(Json(DomainQuotaInfo {
        own: QuotaInfo::of(own),
        limits: limits.into(),
    }))
}

async fn set_of_domain(api: Api, call: Call<Domain, Json<RequestedQuota>>) -> ApiResult<()> {
    let change = read(&call.input)?;
    Ok(api.administration.set_quota_of(call.at, change).await?)
}

async fn show_of_account(api: Api, call: Call<Address, ()>) -> ApiResult<Json<AccountQuotaInfo>> {
    let report = api.administration.quota(&call.at).await?;
    Ok(Json(AccountQuotaInfo {
        own: QuotaInfo::of(report.own),
        domain: QuotaInfo::of(report.of_domain),
        limits: report.quota_usage.limits.into(),
        used: report.quota_usage.used.unwrap_or_default().into(),
        fullness: report.quota_usage.fullness().as_str().to_owned(),
    }))
}

async fn set_of_account(api: Api, call: Call<Address, Json<RequestedQuota>>) -> ApiResult<()> {
    let change = read(&call.input)?;
    let (administration, address) = (&api.administration, &call.at);
    match call.by.rights.domain_access {
        DomainAccess::All => administration.set_quota(address, change).await?,
        DomainAccess::Domains(_) => {
            let changed = administration.set_quota_within_domain(address, change);
            changed.await?;
        }
    }
    Ok(())
}

async fn recount(api: Api, _: Call<(), ()>) -> ApiResult<Json<RecountResult>> {
    let found = api.administration.recount().await?;
    Ok(Json(RecountResult {
        counted: found.counted,
        corrected: found.corrected,
        full: found.full,
    }))
}

pub(super) fn read(change: &RequestedQuota) -> ApiResult<QuotaChange> {
    Ok(QuotaChange {
        messages: bound::read("messages", change.messages.as_ref())?,
        octets: bound::read_size("octets", change.octets.as_ref())?,
    })
}
