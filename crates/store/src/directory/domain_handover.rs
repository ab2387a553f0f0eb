//! When a domain was last added or removed. What happened before may concern another customer.
//!
//! The time is a record of its own: it outlasts the domain and its renaming, older nodes cannot
//! drop it, and mail does not read it. A copy of the store needs none, since it has neither trace
//! nor audit log.

use cassmail_mail::{Domain, UnixTime};

use crate::{ErrorKind, RecordKind, RecordRows, StoreError, StoreResult};

const KIND: RecordKind = RecordKind::Keyed;

fn name(domain: &Domain) -> String {
    format!("domain-handover/{}", domain.canonical())
}

/// When a domain was last added or removed; none if only earlier versions have done that.
pub async fn domain_handover(
    store: &(impl RecordRows + ?Sized),
    domain: &Domain,
) -> StoreResult<Option<UnixTime>> {
    let row = store.get_row(KIND, name(domain)).await?;
    let micros = row.map(|row| serde_json::from_slice(&row)).transpose();
    let corrupt = |error| StoreError::caused(ErrorKind::Corrupt, KIND.read_verb(), error);
    Ok(micros.map_err(corrupt)?.map(UnixTime::from_micros))
}

/// Records that a domain is added or removed.
pub async fn put_domain_handover(
    store: &(impl RecordRows + ?Sized),
    domain: &Domain,
    at: UnixTime,
) -> StoreResult<()> {
    let row = at.as_micros().to_string().into_bytes();
    store.put_row(KIND, name(domain), row).await
}

fn cut_name(domain: &Domain) -> String {
    format!("domain-removed-in-cut/{}", domain.canonical())
}

/// Whether a domain was removed while another data center could still give it to administrators.
pub async fn was_removed_in_cut(
    store: &(impl RecordRows + ?Sized),
    domain: &Domain,
) -> StoreResult<bool> {
    Ok(store.get_row(KIND, cut_name(domain)).await?.is_some())
}

/// Sets what [`was_removed_in_cut`] returns.
pub async fn put_removed_in_cut(
    store: &(impl RecordRows + ?Sized),
    domain: &Domain,
    is_so: bool,
) -> StoreResult<()> {
    let row = if is_so { "true" } else { "" };
    store.put_row(KIND, cut_name(domain), row.into()).await
}
