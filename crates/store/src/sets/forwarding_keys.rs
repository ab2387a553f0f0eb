//! The keys that prove that a return address for forwarded mail is from this server.
//!
//! Each key is an item of a set. If two nodes create one at once, both stay valid.

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::directory::record::encode;
use crate::sets::ItemSet;
use crate::{ItemSets, Items, ReadScope, StoreResult};

/// A key.
pub type ForwardingKey = [u8; 32];

/// The packed form.
#[derive(Default, Serialize, Deserialize)]
struct ForwardingKeys {
    #[serde(default)]
    keys: Vec<ForwardingKey>,
}

/// The keys. The first one signs, all of them are valid.
pub async fn forwarding_keys(store: &(impl ItemSets + ?Sized)) -> StoreResult<Vec<ForwardingKey>> {
    let set = ItemSet::ForwardingKeys;
    set.read(store, ReadScope::Local, keys_in).await
}

/// Adds keys. Durable with the answer, and harmless to repeat.
pub async fn put_forwarding_keys(
    store: &(impl ItemSets + ?Sized),
    keys: Vec<ForwardingKey>,
) -> StoreResult<()> {
    ItemSet::ForwardingKeys.write(store, items(&keys)).await
}

/// The key of an item is only a digest: Cassandra shows keys in its log.
fn items(keys: &[ForwardingKey]) -> Items {
    let item = |key: &ForwardingKey| (format!("{:016x}", xxh3_64(key)), key.to_vec());
    keys.iter().map(item).collect()
}

fn keys_in(items: &Items) -> Option<Vec<ForwardingKey>> {
    let keys = items.values().map(|key| key.as_slice().try_into().ok());
    keys.collect()
}

pub(crate) fn pack(items: &Items) -> Option<Vec<u8>> {
    keys_in(items).map(|keys| encode(&ForwardingKeys { keys }))
}

pub(crate) fn unpack(record: &[u8]) -> Option<Items> {
    let packed: ForwardingKeys = serde_json::from_slice(record).ok()?;
    Some(items(&packed.keys))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_of_keys_for_forwarded_mail_keeps_its_format() {
        let record = format!("{{\"keys\":[[{}]]}}", ["7"; 32].join(","));
        let items = unpack(record.as_bytes()).unwrap();
        assert_eq!(keys_in(&items).unwrap(), [[7; 32]]);
        assert_eq!(pack(&items).unwrap(), record.as_bytes());
    }
}
