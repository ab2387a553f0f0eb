//! What a store knows about keys: which were used, which is current, and how much mail each has.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::UnixTime;
use serde::{Deserialize, Serialize};

use super::rotation::RETIREMENT_DELAY;
use super::{KeyId, Keyring, MissingKeys};
use crate::directory::record::encode;
use crate::sets::ItemSet;
use crate::{ItemSets, Items, ReadScope, StoreResult};

/// How new mail is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CurrentKey {
    /// New mail is stored in clear.
    #[default]
    None,
    /// New mail is encrypted with this key.
    Key(KeyId),
    /// New mail is deferred: the store has used keys, and has lost which one is current.
    Unknown,
}

impl CurrentKey {
    /// The name of its item in [`ItemSet::MailKeys`]. The other items are named after key IDs.
    pub const ITEM: &str = "current";

    /// Decodes the value of the item. Damage never turns encryption off.
    pub fn decode(value: &[u8]) -> Self {
        serde_json::from_slice(value).unwrap_or(Self::Unknown)
    }

    /// The ID of the current key, if there is one.
    pub fn id(self) -> Option<KeyId> {
        match self {
            Self::Key(id) => Some(id),
            Self::None | Self::Unknown => None,
        }
    }

    /// The item in [`ItemSet::MailKeys`].
    pub fn item(self) -> (String, Vec<u8>) {
        (Self::ITEM.to_owned(), encode(&self))
    }
}

/// A key that is or was current.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct UsedKey {
    /// When the key last became or ceased to be current, in microseconds since 1970.
    pub changed_at: u64,
    /// Whether the service may run without the key.
    pub is_retired: bool,
}

impl UsedKey {
    /// The item of this key in [`ItemSet::MailKeys`].
    pub fn item(self, id: KeyId) -> (String, Vec<u8>) {
        (id.to_string(), encode(&self))
    }
}

/// The content of [`ItemSet::MailKeys`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct KeyState {
    /// How new mail is stored.
    pub current: CurrentKey,
    /// All keys that were ever current; empty if encryption was never on.
    pub used: BTreeMap<KeyId, UsedKey>,
}

impl KeyState {
    /// Reads the state of a store.
    pub async fn read(store: &(impl ItemSets + ?Sized), scope: ReadScope) -> StoreResult<Self> {
        Ok(Self::decode(&store.items(ItemSet::MailKeys, scope).await?))
    }

    /// Decodes the items of the set. A key with a damaged item stays required.
    pub fn decode(items: &Items) -> Self {
        let mut used = BTreeMap::<KeyId, UsedKey>::new();
        for (name, value) in items {
            if let Ok(id) = name.parse() {
                used.insert(id, serde_json::from_slice(value).unwrap_or_default());
            }
        }

        let current = match items.get(CurrentKey::ITEM) {
            Some(value) => CurrentKey::decode(value),
            None if used.is_empty() => CurrentKey::None,
            None => CurrentKey::Unknown,
        };
        // One node may have retired the key while another one made it current.
        if let Some(id) = current.id() {
            used.entry(id).or_default().is_retired = false;
        }
        Self { current, used }
    }

    /// The keys that every node must have: those that were used, and are not retired.
    pub fn required(&self) -> BTreeSet<KeyId> {
        let required = self.used.iter().filter(|(_, key)| !key.is_retired);
        required.map(|(&id, _)| id).collect()
    }

    /// Fails unless the keyring has all required keys.
    pub fn check(&self, keyring: &Keyring) -> Result<(), MissingKeys> {
        let missing = &self.required() - &keyring.ids();
        if missing.is_empty() {
            return Ok(());
        }
        Err(MissingKeys(missing))
    }
}

/// The encrypted messages in mailboxes, the trash and the queue, as a check or scrub has counted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyCounts {
    /// When the count began, in microseconds since 1970.
    pub began_at: u64,
    /// The number of messages of each key that has any.
    pub messages: BTreeMap<KeyId, u64>,
}

impl KeyCounts {
    const ITEM: &str = "last";

    /// Begins a count.
    pub fn new(now: UnixTime) -> Self {
        Self {
            began_at: now.as_micros(),
            messages: BTreeMap::new(),
        }
    }

    /// Reads the last complete count of a store.
    pub async fn read(store: &(impl ItemSets + ?Sized)) -> StoreResult<Option<Self>> {
        ItemSet::MailKeyCounts.get(store, Self::ITEM).await
    }

    /// Stores a complete count.
    pub async fn save(&self, store: &(impl ItemSets + ?Sized)) -> StoreResult<()> {
        ItemSet::MailKeyCounts.put(store, Self::ITEM, self).await
    }

    /// The messages of a key; `None` if the count began too early to tell. Zero is certain only
    /// once no node can write with the key any more.
    pub fn of(&self, id: KeyId, key: UsedKey) -> Option<u64> {
        let messages = self.messages.get(&id).copied().unwrap_or_default();
        let changed_at = UnixTime::from_micros(key.changed_at);
        let earliest = match messages {
            0 => changed_at.after(RETIREMENT_DELAY),
            _ => changed_at,
        };
        (self.began_at >= earliest.as_micros()).then_some(messages)
    }
}
