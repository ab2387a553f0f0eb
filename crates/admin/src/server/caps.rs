//! `/v1/domains/{name}/caps`.

use axum::Json;
use cassmail_mail::Domain;
use cassmail_service::administration::domains::CapsChange;
use cassmail_store::directory::{Bound, Caps};

use super::{Api, ApiResult, Call, Routes};
use crate::api::bound;
use crate::api::caps::{CapsInfo, DomainCapsInfo, InUseInfo, RequestedCaps, SET, SHOW};

pub(super) fn serve(routes: Routes) -> Routes {
    routes.serve(SHOW, show).serve(SET, set)
}

impl From<Caps> for CapsInfo {
    fn from(caps: Caps) -> Self {
        Self {
            accounts: caps.accounts,
            aliases: caps.aliases,
            octets: caps.octets,
        }
    }
}

async fn show(api: Api, call: Call<Domain, ()>) -> ApiResult<Json<DomainCapsInfo>> {
    let report = api.administration.caps(&call.at).await?;
    Ok(Json(DomainCapsInfo {
        caps: report.caps.into(),
        in_use: InUseInfo {
            accounts: report.counts.accounts,
            aliases: report.counts.aliases,
            octets: report.octets,
        },
    }))
}

async fn set(api: Api, call: Call<Domain, Json<RequestedCaps>>) -> ApiResult<()> {
    let cap = |bound: Option<Bound>| bound.map(u64::from).filter(|&cap| cap > 0);
    let change = CapsChange {
        accounts: bound::read("accounts", call.input.accounts.as_ref())?.map(cap),
        aliases: bound::read("aliases", call.input.aliases.as_ref())?.map(cap),
        octets: bound::read_size("octets", call.input.octets.as_ref())?.map(cap),
    };
    Ok(api.administration.set_caps(&call.at, change).await?)
}
