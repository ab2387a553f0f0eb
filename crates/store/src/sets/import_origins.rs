//! From which sources the imported messages of a mailbox came, and how they are recognized there.
//!
//! Messages that older versions have imported have no origin.

use cassmail_mail::AccountId;

use crate::sets::{ImportDigest, ItemSet};
use crate::{ItemSets, Items, ReadScope, StoreResult};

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
    fn item_key(&self) -> String {
        let parts = [self.message.0, self.source.0, self.key.0];
        parts.map(|part| format!("{part:016x}")).concat()
    }

    fn item(&self) -> (String, Vec<u8>) {
        let mut value = vec![u8::from(self.is_inbox)];
        value.extend(self.header.into_iter().flat_map(u32::to_be_bytes));
        (self.item_key(), value)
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

/// The origins of the imported messages of an account, also of those that were removed or are not
/// stored yet, in the order of [`ImportOrigin::message`].
pub async fn import_origins(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<Vec<ImportOrigin>> {
    let decode = |items: &Items| {
        let origins = items.iter().filter(|(key, _)| *key != WITHDRAWALS);
        let origins = origins.map(|(key, value)| ImportOrigin::of_item(key, value));
        origins.collect()
    };
    let set = ItemSet::ImportOrigins(account);
    set.read(store, ReadScope::Local, decode).await
}

/// Adds to the [`import_origins`]. Durable with the answer, and harmless to repeat.
pub async fn put_import_origins(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    origins: &[ImportOrigin],
) -> StoreResult<()> {
    for origins in origins.chunks(MAX_CHANGE_SIZE) {
        let changes = origins.iter().map(ImportOrigin::item).collect();
        ItemSet::ImportOrigins(account)
            .write(store, changes)
            .await?;
    }
    Ok(())
}

/// Removes from the [`import_origins`]. Durable with the answer, and harmless to repeat.
pub async fn remove_import_origins(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    origins: &[ImportOrigin],
) -> StoreResult<()> {
    let changes = origins.iter().map(|origin| (origin.item_key(), Vec::new()));
    let changes = changes.collect();
    ItemSet::ImportOrigins(account).write(store, changes).await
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
    let item = (WITHDRAWALS.to_owned(), number.to_be_bytes().to_vec());
    let set = ItemSet::ImportOrigins(account);
    set.write(store, [item].into()).await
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
