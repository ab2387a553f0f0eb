//! `/v1/accounts/{address}/copies`.

use axum::Json;
use cassmail_mail::Address;
use cassmail_store::directory::Deputy;

use super::days::{last_day, read_until};
use super::{Api, ApiResult, Call, Routes};
use crate::api::copies::{ADD, CopyInfo, LIST, NewCopy, REMOVE};
use crate::api::{List, field};

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(LIST, list)
        .serve(ADD, add)
        .serve(REMOVE, remove)
}

impl From<Deputy> for CopyInfo {
    fn from(deputy: Deputy) -> Self {
        Self {
            to: deputy.address.to_string(),
            until: deputy.until.map(last_day),
        }
    }
}

async fn list(api: Api, call: Call<Address, ()>) -> ApiResult<List<CopyInfo>> {
    let deputies = api.administration.deputies(&call.at).await?;
    Ok(List(deputies.into_iter().map(CopyInfo::from).collect()))
}

async fn add(api: Api, call: Call<Address, Json<NewCopy>>) -> ApiResult<()> {
    let deputy = Deputy::new(
        field("to", &call.input.to)?,
        read_until(call.input.until.as_deref())?,
    );
    Ok(api.administration.add_deputy(&call.at, deputy).await?)
}

async fn remove(api: Api, call: Call<(Address, Address), ()>) -> ApiResult<()> {
    let (address, deputy) = &call.at;
    Ok(api.administration.remove_deputy(address, deputy).await?)
}
