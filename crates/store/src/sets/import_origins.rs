//! From which sources the imported messages of a mailbox came, and how they are recognized there.
//!
//! Messages that older versions have imported have no origin.
//!
//! The key of an archive's origin is a digest of the body, which would confirm a guessed text. So
//! it is encrypted like mail.

use std::collections::HashSet;

use cassmail_mail::{AccountId, MessageId};

use crate::encryption::{
    BodyEncryptor, CurrentKey, KeyState, Keyring, PieceError, decrypt_value, split_encrypted_value,
};
use crate::sets::{ImportDigest, ItemSet};
use crate::{ItemSets, Items, ReadScope, Store, StoreResult};

/// Says that a source has a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ImportOrigin {
    /// The unique ID of the message here.
    pub message: ImportDigest,
    /// The name of the source.
    pub source: ImportDigest,
    /// What tells the message from the others of this source.
    pub key: ImportDigest,
    /// Whether the source is the inbox of a server. Otherwise it is an archive, such as an mbox.
    pub is_inbox: bool,
    /// The digest of the header of the message, if it is known.
    pub header: Option<u32>,
}

/// The key of the item with the number of [`import_withdrawals`].
const WITHDRAWALS: &str = "withdrawals";

/// Maximum number of items in one change, which limits the memory for a large mailbox.
const MAX_CHANGE_SIZE: usize = 4096;

impl ImportOrigin {
    /// Stands for a key that cannot be decrypted any more: origins outlive their messages, and so
    /// the mail keys of those.
    pub const UNKNOWN_KEY: ImportDigest = ImportDigest(0);

    fn item_key(&self) -> String {
        let parts = [self.message.0, self.source.0, self.key.0];
        parts.map(|part| format!("{part:016x}")).concat()
    }

    fn item(&self) -> (String, Vec<u8>) {
        let mut value = vec![u8::from(self.is_inbox)];
        value.extend(self.header.into_iter().flat_map(u32::to_be_bytes));
        (self.item_key(), value)
    }

    /// Puts the encrypted key before the value, and a keyed hash in its place.
    fn encrypted_item(&self, encryptor: &BodyEncryptor) -> StoreResult<(String, Vec<u8>)> {
        let hash = encryptor.stored_hash(u128::from(self.message.0) << 64 | u128::from(self.key.0));
        let hidden = Self {
            key: ImportDigest((hash >> 64) as u64),
            ..*self
        };

        let (key, value) = hidden.item();
        let encrypted = encryptor.encrypt_value(&self.key.0.to_be_bytes())?;
        Ok((key, [encrypted, value].concat()))
    }

    fn of_item(key: &str, value: &[u8]) -> Option<Self> {
        let part = |start: usize| {
            let digits = key.get(start..start + 16)?;
            u64::from_str_radix(digits, 16).ok().map(ImportDigest)
        };
        let (&kind, header) = value.split_first()?;
        Some(Self {
            message: part(0)?,
            source: part(16)?,
            key: part(32)?,
            is_inbox: kind == 1,
            header: header.first_chunk().copied().map(u32::from_be_bytes),
        })
    }
}

/// The origins of one account in one store.
struct OriginSet<'s> {
    store: &'s dyn Store,
    account: AccountId,
    keyring: Keyring,
}

impl<'s> OriginSet<'s> {
    fn new(store: &'s dyn Store, account: AccountId) -> Self {
        Self {
            store,
            account,
            keyring: Keyring::of(store),
        }
    }

    fn name(&self) -> ItemSet {
        ItemSet::ImportOrigins(self.account)
    }

    /// Encrypted origins are bound to their account, as pieces are to their message.
    fn binding(&self) -> MessageId {
        MessageId::from_key(self.account.to_key())
    }

    /// Calls `found` with the key of each item and its origin.
    fn decode(&self, items: &Items, mut found: impl FnMut(&str, ImportOrigin)) -> StoreResult<()> {
        for (key, value) in items.iter().filter(|(key, _)| *key != WITHDRAWALS) {
            let origin = self.decode_item(key, value);
            found(key, origin.ok_or_else(|| self.name().corrupt())?);
        }
        Ok(())
    }

    /// Returns `None` for a damaged item.
    fn decode_item(&self, item_key: &str, value: &[u8]) -> Option<ImportOrigin> {
        let Some((encrypted, rest)) = split_encrypted_value(value, size_of::<u64>()) else {
            return ImportOrigin::of_item(item_key, value);
        };

        let key = match decrypt_value(&self.keyring, self.binding(), encrypted) {
            Ok(plain) => ImportDigest(u64::from_be_bytes(plain.try_into().ok()?)),
            Err(PieceError::MissingKey(_)) => ImportOrigin::UNKNOWN_KEY,
            Err(PieceError::Damaged) => return None,
        };
        Some(ImportOrigin {
            key,
            ..ImportOrigin::of_item(item_key, rest)?
        })
    }

    async fn encode(&self, origins: &[ImportOrigin]) -> StoreResult<Items> {
        let current = if origins.iter().all(|origin| origin.is_inbox) {
            CurrentKey::None
        } else {
            KeyState::read(self.store, ReadScope::Local).await?.current
        };

        let encryptor = BodyEncryptor::new(&self.keyring, current, self.binding())?;
        let encode = |origin: &ImportOrigin| match current {
            CurrentKey::Key(_) if !origin.is_inbox => origin.encrypted_item(&encryptor),
            _ => Ok(origin.item()),
        };
        origins.iter().map(encode).collect()
    }
}

/// The origins of the imported messages of an account, also of those that were removed or are not
/// stored yet, in the order of [`ImportOrigin::message`].
pub async fn import_origins(
    store: &dyn Store,
    account: AccountId,
) -> StoreResult<Vec<ImportOrigin>> {
    let set = OriginSet::new(store, account);
    let items = store.items(set.name(), ReadScope::Local).await?;

    let mut origins = Vec::new();
    set.decode(&items, |_, origin| origins.push(origin))?;
    Ok(origins)
}

/// Adds to the [`import_origins`]. Durable with the answer, and harmless to repeat.
pub async fn put_import_origins(
    store: &dyn Store,
    account: AccountId,
    origins: &[ImportOrigin],
) -> StoreResult<()> {
    let set = OriginSet::new(store, account);
    for origins in origins.chunks(MAX_CHANGE_SIZE) {
        set.name().write(store, set.encode(origins).await?).await?;
    }
    Ok(())
}

/// Removes from the [`import_origins`]. Durable with the answer, and harmless to repeat.
pub async fn remove_import_origins(
    store: &dyn Store,
    account: AccountId,
    origins: &[ImportOrigin],
) -> StoreResult<()> {
    let set = OriginSet::new(store, account);
    let mut keys: HashSet<_> = origins.iter().map(ImportOrigin::item_key).collect();

    // The key of an encrypted item depends on the mail key of its time.
    if !keys.is_empty() && !set.keyring.is_empty() {
        let items = store.items(set.name(), ReadScope::Local).await?;
        set.decode(&items, |key, origin| {
            if keys.contains(&origin.item_key()) {
                keys.insert(key.to_owned());
            }
        })?;
    }
    set.name().remove(store, Vec::from_iter(keys)).await
}

/// Turns the items of an account's origins in one store into those for another one, which may have
/// another mail key.
pub(crate) async fn convert_import_origins(
    mut items: Items,
    account: AccountId,
    source: &dyn Store,
    target: &dyn Store,
) -> StoreResult<Items> {
    let source = OriginSet::new(source, account);
    let target = OriginSet::new(target, account);
    if source.keyring.is_empty() && target.keyring.is_empty() {
        return Ok(items);
    }

    let mut origins = Vec::new();
    source.decode(&items, |_, origin| origins.push(origin))?;

    let mut converted = target.encode(&origins).await?;
    converted.extend(items.remove_entry(WITHDRAWALS));
    Ok(converted)
}

/// How often imports have removed messages from the mailbox of an account.
pub async fn import_withdrawals(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<u64> {
    let (set, keys) = (ItemSet::ImportOrigins(account), [WITHDRAWALS.to_owned()]);
    let found = store.find_items(set.clone(), keys.into()).await?;
    let Some(value) = found.get(WITHDRAWALS) else {
        return Ok(0);
    };
    let number = value.first_chunk().copied().map(u64::from_be_bytes);
    number.ok_or_else(|| set.corrupt())
}

/// Adds one to the [`import_withdrawals`]. Durable with the answer.
pub async fn count_import_withdrawal(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<()> {
    let number = import_withdrawals(store, account).await?.wrapping_add(1);
    let set = ItemSet::ImportOrigins(account);
    set.write(store, [import_withdrawals_item(number)].into())
        .await
}

/// The item of [`ItemSet::ImportOrigins`] that sets the [`import_withdrawals`].
pub fn import_withdrawals_item(number: u64) -> (String, Vec<u8>) {
    (WITHDRAWALS.to_owned(), number.to_be_bytes().to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins_keep_their_format() {
        for (is_inbox, header, value) in
            [(true, None, vec![1]), (false, Some(7), vec![0, 0, 0, 0, 7])]
        {
            let origin = ImportOrigin {
                message: ImportDigest(1),
                source: ImportDigest(2),
                key: ImportDigest(0xab),
                is_inbox,
                header,
            };
            let key = "0000000000000001000000000000000200000000000000ab";
            assert_eq!(ImportOrigin::of_item(key, &value), Some(origin));
            assert_eq!(origin.item(), (key.to_owned(), value));
        }
        assert_eq!(ImportOrigin::of_item("01", &[1]), None);
    }
}
