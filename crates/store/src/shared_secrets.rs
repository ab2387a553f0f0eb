//! Fingerprints of the secret files that all nodes of a cluster need, so that a new node can
//! compare its own. The node that has started last decides.

use aws_lc_rs::hmac;

use crate::{RecordKind, Store, StoreResult};

fn name(setting: &str) -> String {
    format!("fingerprint/{setting}")
}

fn fingerprint(secret: &str) -> Vec<u8> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, b"cassmail fingerprint");
    hmac::sign(&key, secret.as_bytes()).as_ref()[..8].to_vec()
}

/// Whether the nodes use this secret for a setting; none if they have not said.
pub async fn is_shared_secret(
    store: &dyn Store,
    setting: &str,
    secret: &str,
) -> StoreResult<Option<bool>> {
    let found = store.get_row(RecordKind::Keyed, name(setting)).await?;
    Ok(found.map(|found| found == fingerprint(secret)))
}

/// Notes that this node uses this secret for a setting.
pub async fn note_shared_secret(store: &dyn Store, setting: &str, secret: &str) -> StoreResult<()> {
    if is_shared_secret(store, setting, secret).await? == Some(true) {
        return Ok(());
    }
    store
        .put_row(RecordKind::Keyed, name(setting), fingerprint(secret))
        .await
}
