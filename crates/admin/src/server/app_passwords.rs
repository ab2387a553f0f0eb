//! `/v1/accounts/{address}/app-passwords`.

use axum::Json;
use cassmail_mail::Address;
use cassmail_service::administration::accounts::AppPasswordSummary;
use cassmail_store::directory::ServiceSet;

use super::{Api, ApiResult, Call, Routes};
use crate::api::List;
use crate::api::app_passwords::{
    ADD, AppPasswordInfo, CreatedAppPassword, LIST, NewAppPassword, REMOVE,
};

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(LIST, list)
        .serve(ADD, add)
        .serve(REMOVE, remove)
}

impl From<AppPasswordSummary> for AppPasswordInfo {
    fn from(summary: AppPasswordSummary) -> Self {
        Self {
            name: summary.name,
            services: summary.services.listed,
            imap: summary.services.imap,
            created_at: summary.created_at.as_secs(),
        }
    }
}

async fn list(api: Api, call: Call<Address, ()>) -> ApiResult<List<AppPasswordInfo>> {
    let summaries = api.administration.app_passwords(&call.at).await?;
    Ok(List(
        summaries.into_iter().map(AppPasswordInfo::from).collect(),
    ))
}

async fn add(
    api: Api,
    call: Call<Address, Json<NewAppPassword>>,
) -> ApiResult<Json<CreatedAppPassword>> {
    let NewAppPassword {
        name,
        services,
        imap,
    } = call.input.0;
    let services = ServiceSet {
        listed: services,
        imap,
    };

    let created = api
        .administration
        .add_app_password(&call.at, &name, services.iter().collect());
    let password = created.await?.expose().to_owned();
    Ok(Json(CreatedAppPassword { password }))
}

async fn remove(api: Api, call: Call<(Address, String), ()>) -> ApiResult<()> {
    let (address, name) = &call.at;
    Ok(api
        .administration
        .remove_app_password(address, name)
        .await?)
}
