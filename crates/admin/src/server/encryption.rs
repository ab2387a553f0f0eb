//! `/v1/encryption`.

use axum::Json;
use axum::http::StatusCode;
use cassmail_store::ReadScope;
use cassmail_store::encryption::{KeyState, RotationError, retire_key, use_key};

use super::{Api, ApiResult, Call, Routes, told};
use crate::api::encryption::{
    EncryptionInfo, NewMailInfo, RETIRE, RetireKeyRequest, SHOW, USE, UseKeyRequest, UseKeyResult,
};
use crate::problem::Problem;
use crate::status::{encryption, node_reports};

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SHOW, show)
        .serve(USE, choose)
        .serve(RETIRE, retire)
}

async fn show(api: Api, _: Call<(), ()>) -> ApiResult<Json<EncryptionInfo>> {
    encryption::info(&api).await.map(Json)
}

async fn choose(api: Api, call: Call<(), Json<UseKeyRequest>>) -> ApiResult<Json<UseKeyResult>> {
    let key = call.input.id;

    // A key that is only in memory would be lost, with its mail, at the next restart.
    if let Some(id) = key
        && !told(api.store_control.saved_keys())?.contains(id)
    {
        return Err(refusal(&api, RotationError::NotInFile(id)).await);
    }

    let former_format = api.store_control.format();
    let state = KeyState::read(&*api.monitoring.store, ReadScope::Local).await;
    let is_first_key = key.is_some() && state.is_ok_and(|state| state.used.is_empty());
    if let Err(error) = use_key(&*api.monitoring.store, key, api.clock.wall()).await {
        return Err(refusal(&api, error).await);
    }

    let mut warnings = Vec::new();
    if api.store_control.format() != former_format {
        warnings.push(
            "earlier mail stays in clear, also in the backup that the data folder keeps for seven \
             days, for a return to an older version"
                .to_owned(),
        );
    } else if is_first_key && former_format.is_some() {
        warnings.push("earlier mail stays in clear".to_owned());
    }
    let new_mail = NewMailInfo {
        key,
        deferred: false,
    };
    Ok(Json(UseKeyResult { new_mail, warnings }))
}

async fn retire(api: Api, call: Call<(), Json<RetireKeyRequest>>) -> ApiResult<()> {
    match retire_key(&*api.monitoring.store, call.input.id, api.clock.wall()).await {
        Ok(()) => Ok(()),
        Err(error) => Err(refusal(&api, error).await),
    }
}

async fn refusal(api: &Api, mut error: RotationError) -> Problem {
    // Heartbeats have only the IDs of nodes, which are new at each start.
    if let RotationError::NotOnNodes(_, nodes) = &mut error {
        let reports = node_reports::of_other_nodes(api).await.unwrap_or_default();
        for node in nodes {
            if let Some(report) = reports.iter().find(|report| report.id == node.node) {
                node.node.clone_from(&report.name);
            }
        }
    }

    match error {
        RotationError::Store(error) => error.into(),
        RotationError::NeverUsed(_) => Problem::new(StatusCode::NOT_FOUND, error.to_string()),
        _ => Problem::new(StatusCode::CONFLICT, error.to_string()),
    }
}
