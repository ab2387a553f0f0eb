//! The certificates that nodes order from an authority, and what became of each order.
//!
//! They are two sets, so that the record of a failed order can never replace a certificate, and so
//! that nodes can watch the small records for changes. Damaged items are left out: they can be
//! ordered again.

use std::collections::BTreeMap;

use cassmail_mail::{Domain, UnixTime};
use serde::{Deserialize, Serialize};

use crate::sets::ItemSet;
use crate::{ItemSets, StoreResult};

/// The key of the account's item. No host has this name.
const ACCOUNT: &str = "account key";

/// A certificate with its key: one item, so that they always belong together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredCertificate {
    /// The certificate and its intermediate certificates, in PEM form.
    pub chain: String,
    /// Its private key in PEM form, as [`seal`](crate::seal) writes it.
    pub key: String,
    /// The URL of the authority's directory.
    pub directory: String,
    /// When it becomes valid.
    #[serde(with = "micros")]
    pub not_before: UnixTime,
}

/// The key of the account at the authority.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredAccount {
    /// The private key in PKCS #8, as [`seal`](crate::seal) writes it.
    pub key: String,
    /// The thumbprint of its public key, which is all that the answer to a challenge needs.
    pub thumbprint: String,
}

/// The last order for a name. Times are by the clock of its node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OrderRecord {
    /// The process that placed it.
    pub node: u64,
    /// The URL of the directory of its authority.
    pub directory: String,
    /// When it began.
    #[serde(with = "micros")]
    pub started_at: UnixTime,
    /// The orders up to this one that followed each other within an hour.
    pub recent_orders: u32,
    /// No node orders again before this time.
    #[serde(with = "micros")]
    pub wait_until: UnixTime,
    /// Failed orders since the last certificate.
    pub failures: u32,
    /// Why the last of them failed.
    pub error: Option<String>,
    /// When the last certificate was issued; zero if there was none.
    #[serde(with = "micros")]
    pub issued_at: UnixTime,
    /// When that one expires.
    #[serde(with = "micros")]
    pub expires_at: UnixTime,
}

/// The certificates of those of these names that have one.
pub async fn find(
    store: &(impl ItemSets + ?Sized),
    names: &[Domain],
) -> StoreResult<BTreeMap<Domain, StoredCertificate>> {
    let keys = names.iter().map(Domain::to_string).collect();
    Ok(by_name(ItemSet::Certificates.find(store, keys).await?))
}

/// Adds or replaces the certificate of a name. Durable with the answer, and harmless to repeat, as
/// all changes here.
pub async fn put(
    store: &(impl ItemSets + ?Sized),
    name: &Domain,
    certificate: &StoredCertificate,
) -> StoreResult<()> {
    ItemSet::Certificates
        .put(store, name.as_str(), certificate)
        .await
}

/// Removes the certificates of these names, and then their orders.
pub async fn remove(store: &(impl ItemSets + ?Sized), names: &[Domain]) -> StoreResult<()> {
    let keys: Vec<_> = names.iter().map(Domain::to_string).collect();
    ItemSet::Certificates.remove(store, keys.clone()).await?;
    ItemSet::CertificateOrders.remove(store, keys).await
}

/// The account, if there is one.
pub async fn account(store: &(impl ItemSets + ?Sized)) -> StoreResult<Option<StoredAccount>> {
    ItemSet::Certificates.get(store, ACCOUNT).await
}

/// Adds or replaces the account.
pub async fn put_account(
    store: &(impl ItemSets + ?Sized),
    account: &StoredAccount,
) -> StoreResult<()> {
    ItemSet::Certificates.put(store, ACCOUNT, account).await
}

/// The last order of each name.
pub async fn orders(
    store: &(impl ItemSets + ?Sized),
) -> StoreResult<BTreeMap<Domain, OrderRecord>> {
    Ok(by_name(ItemSet::CertificateOrders.all(store).await?))
}

/// The last order of a name, if there was one.
pub async fn order(
    store: &(impl ItemSets + ?Sized),
    name: &Domain,
) -> StoreResult<Option<OrderRecord>> {
    ItemSet::CertificateOrders.get(store, name.as_str()).await
}

/// Adds or replaces the last order of a name.
pub async fn put_order(
    store: &(impl ItemSets + ?Sized),
    name: &Domain,
    order: &OrderRecord,
) -> StoreResult<()> {
    ItemSet::CertificateOrders
        .put(store, name.as_str(), order)
        .await
}

fn by_name<T>(items: BTreeMap<String, T>) -> BTreeMap<Domain, T> {
    let named = |(key, value): (String, T)| Some((key.parse().ok()?, value));
    items.into_iter().filter_map(named).collect()
}

/// A time as microseconds since 1970.
mod micros {
    use cassmail_mail::UnixTime;
    use serde::{Deserialize as _, Deserializer, Serializer};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
    pub(super) fn serialize<S: Serializer>(time: &UnixTime, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u64(time.as_micros())
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<UnixTime, D::Error> {
        u64::deserialize(from).map(UnixTime::from_micros)
    }
}
