//! The private keys that sign the mail of a domain (DKIM).
//!
//! Each key is an item of the set of its domain, so a new key never replaces another. If two nodes
//! create one at once, both stay, perhaps with the same selector; the DNS shows which one counts.

use cassmail_mail::Domain;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::directory::record::encode;
use crate::sets::ItemSet;
use crate::{ItemSets, Items, ReadScope, StoreResult};

/// The private key of a domain. It never changes. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredKey {
    /// The selector: what tells the keys of a domain apart, in the DNS, too.
    pub selector: String,
    /// When it was created, in microseconds since 1970.
    pub created_at: u64,
    /// When its record was first seen in the DNS; none if it never was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub published_at: Option<u64>,
    /// The key as text, encrypted or not. Stores do not read it.
    pub key: String,
}

/// The packed form.
#[derive(Default, Serialize, Deserialize)]
struct SigningKeys {
    #[serde(default)]
    keys: Vec<StoredKey>,
}

/// The keys of a domain, in the order of their creation.
pub async fn signing_keys(
    store: &(impl ItemSets + ?Sized),
    domain: &Domain,
) -> StoreResult<Vec<StoredKey>> {
    set(domain).read(store, ReadScope::Local, keys_in).await
}

/// As [`signing_keys`], with the keys that this data center has missed. Fails while another one is
/// away. Only this read shows that a domain needs a new key.
pub async fn signing_keys_everywhere(
    store: &(impl ItemSets + ?Sized),
    domain: &Domain,
) -> StoreResult<Vec<StoredKey>> {
    let scope = ReadScope::Everywhere;
    set(domain).read(store, scope, keys_in).await
}

/// Adds keys to those of a domain, or updates them. Durable with the answer, and harmless to
/// repeat.
pub async fn put_signing_keys(
    store: &(impl ItemSets + ?Sized),
    domain: &Domain,
    keys: Vec<StoredKey>,
) -> StoreResult<()> {
    set(domain).write(store, items(&keys)).await
}

/// Removes these keys of a domain. Durable with the answer, and harmless to repeat.
pub async fn remove_signing_keys(
    store: &(impl ItemSets + ?Sized),
    domain: &Domain,
    keys: &[StoredKey],
) -> StoreResult<()> {
    let removals = keys.iter().map(|key| (item_key(key), Vec::new()));
    set(domain).write(store, removals.collect()).await
}

/// All spellings of a domain have the same keys.
fn set(domain: &Domain) -> ItemSet {
    ItemSet::SigningKeys(domain.canonical())
}

fn item_key(key: &StoredKey) -> String {
    format!("{}/{:016x}", key.selector, xxh3_64(key.key.as_bytes()))
}

fn items(keys: &[StoredKey]) -> Items {
    keys.iter()
        .map(|key| (item_key(key), encode(key)))
        .collect()
}

fn keys_in(items: &Items) -> Option<Vec<StoredKey>> {
    let keys = items.values().map(|key| serde_json::from_slice(key).ok());
    let mut keys: Vec<StoredKey> = keys.collect::<Option<_>>()?;
    keys.sort_by_key(|key| key.created_at);
    Some(keys)
}

pub(crate) fn pack(items: &Items) -> Option<Vec<u8>> {
    keys_in(items).map(|keys| encode(&SigningKeys { keys }))
}

pub(crate) fn unpack(record: &[u8]) -> Option<Items> {
    let packed: SigningKeys = serde_json::from_slice(record).ok()?;
    Some(items(&packed.keys))
}

impl StoredKey {
    /// Whether both are the same key, perhaps at different times.
    pub fn is_same(&self, other: &Self) -> bool {
        (&self.selector, &self.key) == (&other.selector, &other.key)
    }
}

impl std::fmt::Debug for StoredKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StoredKey")
            .field("selector", &self.selector)
            .field("created_at", &self.created_at)
            .field("published_at", &self.published_at)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;

    fn key(selector: &str, published_at: Option<u64>) -> StoredKey {
        StoredKey {
            selector: selector.to_owned(),
            created_at: 7,
            published_at,
            key: "secret".to_owned(),
        }
    }

    #[tokio::test]
    async fn records_of_signing_keys_keep_their_format() {
        let store = MemoryStore::new();
        let [one, other]: [Domain; 2] =
            ["b\u{fc}cher.example", "xn--bcher-kva.example"].map(|name| name.parse().unwrap());
        assert_eq!(signing_keys(&store, &one).await.unwrap(), []);
        let keys = vec![key("a", Some(8)), key("b", None)];
        let put = put_signing_keys(&store, &one, keys.clone()).await;
        put.unwrap();
        assert_eq!(signing_keys(&store, &other).await.unwrap(), keys);

        let row = pack(&items(&keys)).unwrap();
        assert_eq!(unpack(&row), Some(items(&keys)));
        let row = String::from_utf8(row).unwrap();
        let first = r#"{"selector":"a","created_at":7,"published_at":8,"key":"secret"}"#;
        let second = r#"{"selector":"b","created_at":7,"key":"secret"}"#;
        assert_eq!(row, format!(r#"{{"keys":[{first},{second}]}}"#));

        remove_signing_keys(&store, &one, &keys[..1]).await.unwrap();
        assert_eq!(signing_keys(&store, &one).await.unwrap(), keys[1..]);
    }

    #[test]
    fn debug_output_does_not_show_signing_keys() {
        let shown = format!("{:?}", key("a", None));
        assert!(!shown.contains("secret"), "{shown}");
    }
}
