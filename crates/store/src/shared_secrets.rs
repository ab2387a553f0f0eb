//! Fingerprints of the secret files that all nodes of a cluster need, so that a new node can
//! compare its own files. The store has the fingerprints of the node that started last.

use aws_lc_rs::hmac;

use crate::{RecordKind, Store, StoreResult};

fn record_name(setting: &str) -> String {
    format!("fingerprint/{setting}")
}

fn fingerprint(secret: &str) -> Vec<u8> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, b"cassmail fingerprint");
    hmac::sign(&key, secret.as_bytes()).as_ref()[..8].to_vec()
}

/// Whether the nodes use this secret for a setting; `None` if no fingerprint is stored.
pub async fn is_shared_secret(
    store: &dyn Store,
    setting: &str,
    secret: &str,
) -> StoreResult<Option<bool>> {
    let row = store
        .get_row(RecordKind::Keyed, record_name(setting))
        .await?;
    Ok(row.map(|row| row == fingerprint(secret)))
}

/// Stores the fingerprint of the secret that this node uses for a setting.
pub async fn note_shared_secret(store: &dyn Store, setting: &str, secret: &str) -> StoreResult<()> {
    if is_shared_secret(store, setting, secret).await? == Some(true) {
        return Ok(());
    }
    store
        .put_row(RecordKind::Keyed, record_name(setting), fingerprint(secret))
        .await
}
