//! Which messages of another server were imported into a mailbox, and which were removed from it.
//!
//! A message that its owner has removed here must not come back when the same mailbox is imported
//! once more. So each account has two sets of unique IDs, as digests of eight bytes. No account
//! ever gets the ID of another one, so what an account leaves is never used again.

use std::collections::BTreeSet;

use cassmail_mail::{AccountId, Uidl};
use xxhash_rust::xxh3::xxh3_64;

use crate::sets::ItemSet;
use crate::{ItemSets, Items, ReadScope, StoreResult};

/// The digest of the unique ID of an imported message, or of another name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ImportDigest(pub u64);

/// Imported messages of one mailbox.
pub type ImportedMessages = BTreeSet<ImportDigest>;

impl ImportDigest {
    /// The digest of this unique ID.
    pub fn of(unique_id: &Uidl) -> Self {
        Self::of_name(unique_id.as_str())
    }

    /// The digest of any name, such as that of a source or of a file.
    pub fn of_name(name: &str) -> Self {
        Self(xxh3_64(name.as_bytes()))
    }

    /// The key says everything; the value only must not be empty.
    fn item(self) -> (String, Vec<u8>) {
        (format!("{:016x}", self.0), vec![1])
    }
}

/// The messages that imports have found in the mailbox of an account.
pub async fn imported_messages(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<ImportedMessages> {
    let set = ItemSet::ImportedMessages(account);
    set.read(store, ReadScope::Local, digests).await
}

/// Adds to the [`imported_messages`]. Durable with the answer, and harmless to repeat.
pub async fn put_imported_messages(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    new: &ImportedMessages,
) -> StoreResult<()> {
    let set = ItemSet::ImportedMessages(account);
    set.write(store, items(new)).await
}

/// Removes from the [`imported_messages`], so that the next import stores these messages again.
pub async fn forget_imported_messages(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    messages: &ImportedMessages,
) -> StoreResult<()> {
    let changes = items(messages).into_keys().map(|key| (key, Vec::new()));
    let set = ItemSet::ImportedMessages(account);
    set.write(store, changes.collect()).await
}

/// The imported messages that were removed from the mailbox of an account.
pub async fn removed_imports(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<ImportedMessages> {
    let set = ItemSet::RemovedImports(account);
    set.read(store, ReadScope::Local, digests).await
}

/// Returns which of the given messages are [`removed_imports`], without reading all others.
pub async fn removed_imports_among(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    messages: &ImportedMessages,
) -> StoreResult<ImportedMessages> {
    let set = ItemSet::RemovedImports(account);
    let keys = items(messages).into_keys().collect();
    let found = store.find_items(set.clone(), keys).await?;
    digests(&found).ok_or_else(|| set.corrupt())
}

/// Adds to the [`removed_imports`]. Durable with the answer, and harmless to repeat.
pub async fn put_removed_imports(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    new: &ImportedMessages,
) -> StoreResult<()> {
    let set = ItemSet::RemovedImports(account);
    set.write(store, items(new)).await
}

/// Takes messages out of the [`removed_imports`] again. Durable with the answer, and harmless to
/// repeat.
pub async fn forget_removed_imports(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    messages: &ImportedMessages,
) -> StoreResult<()> {
    let mut removals = items(messages);
    removals.values_mut().for_each(Vec::clear);
    ItemSet::RemovedImports(account)
        .write(store, removals)
        .await
}

fn items(messages: &ImportedMessages) -> Items {
    messages.iter().map(|digest| digest.item()).collect()
}

fn digests(items: &Items) -> Option<ImportedMessages> {
    let digest = |key: &String| u64::from_str_radix(key, 16).ok().map(ImportDigest);
    items.keys().map(digest).collect()
}

pub(crate) fn pack(items: &Items) -> Option<Vec<u8>> {
    let digests = digests(items)?.into_iter();
    Some(digests.flat_map(|digest| digest.0.to_be_bytes()).collect())
}

pub(crate) fn unpack(record: &[u8]) -> Option<Items> {
    let (digests, []) = record.as_chunks() else {
        return None;
    };
    let item = |&bytes| ImportDigest(u64::from_be_bytes(bytes)).item();
    Some(digests.iter().map(item).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_imported_messages_keep_their_format() {
        let items = items(&[ImportDigest::of(&"one".parse().unwrap())].into());
        let digest = xxh3_64(b"one");
        assert_eq!(items, [(format!("{digest:016x}"), vec![1])].into());
        let record = pack(&items).unwrap();
        assert_eq!(record, digest.to_be_bytes());
        assert_eq!(unpack(&record), Some(items));
        assert_eq!(unpack(b"1234567"), None);
    }
}
