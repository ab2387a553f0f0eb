//! `/v1/store/restore`: restores messages of a backup into a mailbox.

use axum::Json;
use cassmail_service::administration::administrators::AdminIdentity;
use cassmail_service::{AdministrationError, BackupMessage, RestoreOutcome, RestoreRequest};

use super::{Api, ApiResult, Call, Routes};
use crate::api::restores::{BackupMessageInfo, RESTORE, RestoreOutcomeInfo, RestoreRequestInfo};
use crate::api::{List, field};
use crate::problem::Problem;

pub(super) fn serve(routes: Routes) -> Routes {
    routes.serve(RESTORE, restore)
}

impl From<BackupMessage> for BackupMessageInfo {
    fn from(saved: BackupMessage) -> Self {
        Self {
            message: saved.summary.into(),
            folder: saved.folder.map(|name| name.to_string()),
            outcome: match saved.outcome {
                RestoreOutcome::Restored => RestoreOutcomeInfo::Restored,
                RestoreOutcome::Present | RestoreOutcome::Repeated => RestoreOutcomeInfo::Present,
                RestoreOutcome::RemovedAgain => RestoreOutcomeInfo::RemovedAgain,
                // Older clients know no other outcome as a failure.
                RestoreOutcome::Damaged | RestoreOutcome::Gone | RestoreOutcome::MissingKey(_) => {
                    RestoreOutcomeInfo::Damaged
                }
            },
            missing_key: match saved.outcome {
                RestoreOutcome::MissingKey(id) => Some(id),
                _ => None,
            },
        }
    }
}

async fn restore(
    api: Api,
    call: Call<(), Json<RestoreRequestInfo>>,
) -> ApiResult<List<BackupMessageInfo>> {
    let Json(sent) = call.input;
    if !sent.folder.is_absolute() {
        return Err(Problem::invalid("folder", "expected an absolute path"));
    }
    let address = field("address", &sent.address)?;
    let ids = sent.ids.iter().map(|text| field("ids", text));
    let request = RestoreRequest {
        ids: ids.collect::<ApiResult<_>>()?,
        again: sent.again,
        from_removed_account: sent.from_removed_account,
        with_trash: sent.with_trash,
        is_dry_run: sent.dry_run,
    };
    let opening = if !sent.is_keyspace {
        api.store_control.open_backup(&sent.folder)
    } else if call.by.identity == AdminIdentity::Owner {
        api.store_control.open_keyspace(&sent.folder)
    } else {
        // Errors quote the file, which could be any secret of the server.
        let why = "allowed only on the socket of the server; use cassmail mailbox restore";
        return Err(Problem::invalid("is_keyspace", why));
    };
    let backup = super::told(opening.await)?;
    let restored = api.importer.restore(&address, &*backup, &request).await;
    let closed = backup.close().await;
    let restored = restored?;
    closed.map_err(AdministrationError::from)?;
    Ok(List(restored.into_iter().map(Into::into).collect()))
}
