//! The MTA-STS policies of other domains, as they were fetched (RFC 8461 5.1): they stay valid
//! after a restart, also if someone keeps this server from fetching them again.
//!
//! All nodes share them in one set, with an item for each domain.

use cassmail_mail::{Domain, UnixTime};
use serde::{Deserialize, Serialize};

use crate::directory::record::encode;
use crate::sets::ItemSet;
use crate::{ItemSets, Items, ReadScope, StoreResult, item_changes};

/// A policy that was fetched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredStsPolicy {
    /// The domain whose mail servers it is about.
    pub domain: Domain,
    /// The ID of the policy in the DNS.
    pub id: String,
    /// The policy itself, as the domain publishes it.
    pub text: String,
    /// When it was fetched.
    pub fetched_at: UnixTime,
    /// When mail was last sent to the domain.
    pub used_at: UnixTime,
}

/// The packed form.
#[derive(Default, Serialize, Deserialize)]
struct PoliciesJson {
    #[serde(default)]
    policies: Vec<PolicyJson>,
}

/// The value of an item.
#[derive(Serialize, Deserialize)]
struct PolicyJson {
    domain: String,
    id: String,
    text: String,
    /// In microseconds since 1970.
    fetched_at: u64,
    /// In microseconds since 1970.
    used_at: u64,
}

/// The policies that were stored, in the order of their domains.
pub async fn sts_policies(store: &(impl ItemSets + ?Sized)) -> StoreResult<Vec<StoredStsPolicy>> {
    let decode = |items: &Items| policies_in(items)?.into_iter().map(of_json).collect();
    let set = ItemSet::StsPolicies;
    set.read(store, ReadScope::Local, decode).await
}

/// Adds policies, or replaces those of their domains. Durable with the answer, and harmless to
/// repeat.
pub async fn put_sts_policies(
    store: &(impl ItemSets + ?Sized),
    policies: &[StoredStsPolicy],
) -> StoreResult<()> {
    ItemSet::StsPolicies.write(store, items(policies)).await
}

/// Reads the policies, lets `change` choose new ones, and writes only those that differ.
pub async fn change_sts_policies(
    store: &(impl ItemSets + ?Sized),
    change: impl FnOnce(Vec<StoredStsPolicy>) -> Vec<StoredStsPolicy>,
) -> StoreResult<()> {
    let stored = sts_policies(store).await?;
    let before = items(&stored);
    let changes = item_changes(&before, items(&change(stored)));
    ItemSet::StsPolicies.write(store, changes).await
}

fn items(policies: &[StoredStsPolicy]) -> Items {
    policies.iter().map(to_json).map(item).collect()
}

fn item(policy: PolicyJson) -> (String, Vec<u8>) {
    let value = encode(&policy);
    (policy.domain, value)
}

fn to_json(policy: &StoredStsPolicy) -> PolicyJson {
    PolicyJson {
        domain: policy.domain.to_string(),
        id: policy.id.clone(),
        text: policy.text.clone(),
        fetched_at: policy.fetched_at.as_micros(),
        used_at: policy.used_at.as_micros(),
    }
}

fn of_json(policy: PolicyJson) -> Option<StoredStsPolicy> {
    Some(StoredStsPolicy {
        domain: policy.domain.parse().ok()?,
        id: policy.id,
        text: policy.text,
        fetched_at: UnixTime::from_micros(policy.fetched_at),
        used_at: UnixTime::from_micros(policy.used_at),
    })
}

fn policies_in(items: &Items) -> Option<Vec<PolicyJson>> {
    let policies = items.values().map(|one| serde_json::from_slice(one).ok());
    policies.collect()
}

pub(crate) fn pack(items: &Items) -> Option<Vec<u8>> {
    policies_in(items).map(|policies| encode(&PoliciesJson { policies }))
}

pub(crate) fn unpack(record: &[u8]) -> Option<Items> {
    let packed: PoliciesJson = serde_json::from_slice(record).ok()?;
    Some(packed.policies.into_iter().map(item).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;

    #[tokio::test]
    async fn the_packed_form_of_policies_keeps_its_format() {
        let store = MemoryStore::new();
        assert_eq!(sts_policies(&store).await.unwrap(), []);
        let policy = StoredStsPolicy {
            domain: "far.example".parse().unwrap(),
            id: "7".to_owned(),
            text: "version: STSv1\n".to_owned(),
            fetched_at: UnixTime::from_micros(5),
            used_at: UnixTime::from_micros(6),
        };
        let policies = [policy];
        put_sts_policies(&store, &policies).await.unwrap();
        assert_eq!(sts_policies(&store).await.unwrap(), policies);
        let packed = pack(&items(&policies)).unwrap();
        assert_eq!(unpack(&packed), Some(items(&policies)));
        let expected = "{\"policies\":[{\"domain\":\"far.example\",\"id\":\"7\",\
             \"text\":\"version: STSv1\\n\",\"fetched_at\":5,\"used_at\":6}]}";
        assert_eq!(String::from_utf8(packed).unwrap(), expected);
    }
}
