//! What an account records together with the epoch of UIDs. A restore of the store brings old
//! records back, and their epoch shows that.

use cassmail_mail::{AccountId, FolderKey, Uid};

use crate::folders::UidEpoch;
use crate::sets::ItemSet;
use crate::{ItemSets, StoreResult};

/// The key of the item with the [`first_import_epoch`]. All other keys are those of folders.
const FIRST_IMPORT: &str = "import";

/// The epoch in which folders were first imported for an account.
pub async fn first_import_epoch(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<Option<UidEpoch>> {
    let found = read(store, account, FIRST_IMPORT.to_owned()).await?;
    Ok(found.map(|[epoch]| UidEpoch(epoch)))
}

/// Sets the [`first_import_epoch`]. Durable with the answer, and harmless to repeat.
pub async fn put_first_import_epoch(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    epoch: UidEpoch,
) -> StoreResult<()> {
    let items = [first_import_item(epoch)].into();
    ItemSet::UidEpochs(account).write(store, items).await
}

/// The item of [`ItemSet::UidEpochs`] that sets the [`first_import_epoch`].
pub fn first_import_item(epoch: UidEpoch) -> (String, Vec<u8>) {
    (FIRST_IMPORT.to_owned(), epoch.0.to_be_bytes().to_vec())
}

/// The UIDNEXT of a folder at its first opening after a restore; lower UIDs have to be replaced.
/// None if the folder was not opened in this epoch.
pub async fn first_new_uid(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    folder: FolderKey,
    epoch: UidEpoch,
) -> StoreResult<Option<Uid>> {
    let found = read(store, account, folder.to_string()).await?;
    let current = found.filter(|&[recorded, _]| recorded == epoch.0);
    Ok(current.and_then(|[_, uid]| Uid::new(uid)))
}

/// Sets the [`first_new_uid`]. Durable with the answer, and harmless to repeat.
pub async fn put_first_new_uid(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    folder: FolderKey,
    epoch: UidEpoch,
    uid: Uid,
) -> StoreResult<()> {
    let value = [epoch.0, uid.get()].map(u32::to_be_bytes).concat();
    let items = [(folder.to_string(), value)].into();
    ItemSet::UidEpochs(account).write(store, items).await
}

/// The numbers in an item.
async fn read<const COUNT: usize>(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    key: String,
) -> StoreResult<Option<[u32; COUNT]>> {
    let set = ItemSet::UidEpochs(account);
    let found = store.find_items(set.clone(), [key].into()).await?;

    let decode = |value: &Vec<u8>| {
        let (numbers, _) = value.as_chunks();
        let numbers = numbers.first_chunk().ok_or_else(|| set.corrupt())?;
        Ok(numbers.map(u32::from_be_bytes))
    };
    found.values().next().map(decode).transpose()
}
