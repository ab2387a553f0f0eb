//! `/v1/relays`.

use axum::Json;
use cassmail_service::administration::accounts::RelaySummary;
use cassmail_service::{LocalUser, RelayClient, RelayNetwork};

use super::{Api, ApiResult, Call, Routes};
use crate::api::relays::{
    LIST, REMOVE_NETWORK, REMOVE_USER, RelayInfo, RelayRequest, SET_NETWORK, SET_USER,
};
use crate::api::{List, field};

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(LIST, list)
        .serve(SET_NETWORK, set_network)
        .serve(REMOVE_NETWORK, remove_network)
        .serve(SET_USER, set_user)
        .serve(REMOVE_USER, remove_user)
}

impl From<RelaySummary> for RelayInfo {
    fn from(summary: RelaySummary) -> Self {
        let (network, user) = match summary.client {
            RelayClient::Network(network) => (Some(network.to_string()), None),
            RelayClient::User(user) => (None, Some(user.to_string())),
        };
        Self {
            network,
            user,
            account: summary.account.to_string(),
            may_send: summary.may_send,
        }
    }
}

async fn list(api: Api, _: Call<(), ()>) -> ApiResult<List<RelayInfo>> {
    let summaries = api.administration.relays().await?;
    Ok(List(summaries.into_iter().map(RelayInfo::from).collect()))
}

async fn set_network(api: Api, call: Call<RelayNetwork, Json<RelayRequest>>) -> ApiResult<()> {
    set(&api, &RelayClient::Network(call.at), &call.input).await
}

async fn set_user(api: Api, call: Call<LocalUser, Json<RelayRequest>>) -> ApiResult<()> {
    set(&api, &RelayClient::User(call.at), &call.input).await
}

async fn set(api: &Api, client: &RelayClient, request: &RelayRequest) -> ApiResult<()> {
    let account = field("account", &request.account)?;
    Ok(api.administration.set_relay(client, &account).await?)
}

async fn remove_network(api: Api, call: Call<RelayNetwork, ()>) -> ApiResult<()> {
    let client = RelayClient::Network(call.at);
    Ok(api.administration.remove_relay(&client).await?)
}

async fn remove_user(api: Api, call: Call<LocalUser, ()>) -> ApiResult<()> {
    let client = RelayClient::User(call.at);
    Ok(api.administration.remove_relay(&client).await?)
}
