//! `.../sending-limits`.

use axum::Json;
use cassmail_mail::{Address, Domain};
use cassmail_service::administration::accounts::{SendingLimitsChange, SendingLimitsReport};
use cassmail_store::directory::SendingLimits;

use super::{Api, ApiResult, Call, Routes};
use crate::api::bound;
use crate::api::sending_limits::{
    RequestedSendingLimits, SET_OF_ACCOUNT, SET_OF_DOMAIN, SHOW_OF_ACCOUNT, SHOW_OF_DOMAIN,
    SendingLimitsInfo, SendingLimitsReportInfo,
};

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SHOW_OF_DOMAIN, show_of_domain)
        .serve(SET_OF_DOMAIN, set_of_domain)
        .serve(SHOW_OF_ACCOUNT, show_of_account)
        .serve(SET_OF_ACCOUNT, set_of_account)
}

impl SendingLimitsInfo {
    /// None if there is nothing to show.
    pub(super) fn of(limits: SendingLimits) -> Option<Self> {
        (!limits.is_inherited()).then(|| limits.into())
    }
}

impl From<SendingLimits> for SendingLimitsInfo {
    fn from(limits: SendingLimits) -> Self {
        Self {
            messages_per_hour: limits.messages.map(u64::from),
            recipients_per_hour: limits.recipients.map(u64::from),
            remote_recipients_per_day: limits.remote_recipients.map(u64::from),
        }
    }
}

impl From<SendingLimitsReport> for SendingLimitsReportInfo {
    fn from(report: SendingLimitsReport) -> Self {
        Self {
            own: report.own.into(),
            limits: report.effective.into(),
        }
    }
}

async fn show_of_domain(
    api: Api,
    call: Call<Domain, ()>,
) -> ApiResult<Json<SendingLimitsReportInfo>> {
    Ok(Json(
        api.administration.sending_limits_of(&call.at).await?.into(),
    ))
}

async fn set_of_domain(
    api: Api,
    call: Call<Domain, Json<RequestedSendingLimits>>,
) -> ApiResult<()> {
    let change = read(&call.input)?;
    Ok(api
        .administration
        .set_sending_limits_of(&call.at, change)
        .await?)
}

async fn show_of_account(
    api: Api,
    call: Call<Address, ()>,
) -> ApiResult<Json<SendingLimitsReportInfo>> {
    Ok(Json(
        api.administration.sending_limits(&call.at).await?.into(),
    ))
}

async fn set_of_account(
    api: Api,
    call: Call<Address, Json<RequestedSendingLimits>>,
) -> ApiResult<()> {
    let change = read(&call.input)?;
    Ok(api
        .administration
        .set_sending_limits(&call.at, change)
        .await?)
}

fn read(change: &RequestedSendingLimits) -> ApiResult<SendingLimitsChange> {
    Ok(SendingLimitsChange {
        messages: bound::read("messages_per_hour", change.messages_per_hour.as_ref())?,
        recipients: bound::read("recipients_per_hour", change.recipients_per_hour.as_ref())?,
        remote_recipients: bound::read(
            "remote_recipients_per_day",
            change.remote_recipients_per_day.as_ref(),
        )?,
    })
}
