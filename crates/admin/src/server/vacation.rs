//! `/v1/accounts/{address}/vacation`.

use axum::Json;
use cassmail_mail::Address;
use cassmail_service::administration::mail::VacationPeriod;

use super::days::{first_day, last_day, read_from, read_until};
use super::{Api, ApiResult, Call, Routes};
use crate::api::vacation::{REMOVE, SET, SHOW, VacationInfo, VacationRequest};

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SHOW, show)
        .serve(SET, set)
        .serve(REMOVE, remove)
}

async fn show(api: Api, call: Call<Address, ()>) -> ApiResult<Json<VacationInfo>> {
    let vacation = api.administration.vacation(&call.at).await?;
    Ok(Json(VacationInfo {
        from: vacation.as_ref().and_then(|one| one.from).map(first_day),
        until: vacation.as_ref().and_then(|one| one.until).map(last_day),
        text: vacation.map(|one| one.text),
    }))
}

async fn set(api: Api, call: Call<Address, Json<VacationRequest>>) -> ApiResult<()> {
    let period = VacationPeriod {
        from: read_from(call.input.from.as_deref())?,
        until: read_until(call.input.until.as_deref())?,
    };
    Ok(api
        .administration
        .set_vacation(&call.at, &call.input.text, period)
        .await?)
}

async fn remove(api: Api, call: Call<Address, ()>) -> ApiResult<()> {
    Ok(api.administration.end_vacation(&call.at).await?)
}
