//! `/v1/accounts/{address}/senders`.

use axum::Json;
use cassmail_mail::Address;
use cassmail_store::directory::Extra;

use super::{Api, ApiResult, Call, Routes};
use crate::api::field;
use crate::api::senders::{CHANGE, SHOW, SendersChange, SendersInfo};
use crate::problem::Problem;

pub(super) fn serve(routes: Routes) -> Routes {
    routes.serve(SHOW, show).serve(CHANGE, change)
}

impl SendersInfo {
    fn of(senders: &[Address]) -> Self {
        Self {
            senders: senders.iter().map(ToString::to_string).collect(),
        }
    }
}

async fn show(api: Api, call: Call<Address, ()>) -> ApiResult<Json<SendersInfo>> {
    let senders = api.administration.further_senders(&call.at).await?;
    Ok(Json(SendersInfo::of(&senders)))
}

async fn change(
    api: Api,
    call: Call<Address, Json<SendersChange>>,
) -> ApiResult<Json<SendersInfo>> {
    let addresses = |name: &str, texts: &[String]| -> ApiResult<Vec<Address>> {
        texts.iter().map(|text| field(name, text)).collect()
    };
    let change = cassmail_service::administration::accounts::SendersChange {
        add: addresses("add", &call.input.add)?,
        remove: addresses("remove", &call.input.remove)?,
    };
    // No customer can prove an address elsewhere, and its abuse falls back on all customers.
    if !call.by.rights.has_extra(Extra::Senders) {
        let allowed = api.administration.further_senders(&call.at).await?;
        if let Some(new) = change.add.iter().find(|one| !allowed.contains(one)) {
            let reason = "only an administrator of all domains may allow another sender, or one \
                with the extra permission senders";
            let text = format!("add: permission denied for {new}: {reason}");
            return Err(Problem::forbidden(text).about("add"));
        }
    }
    let changed = api.administration.change_further_senders(&call.at, change);
    Ok(Json(SendersInfo::of(&changed.await?)))
}
