//! Which account a folder belongs to. The key of an INBOX says that; any other has two rows.
//!
//! A folder exists while its account has a profile. After the removal of that account, the cleaner
//! finds its folders by these rows, and deletes them last.

use cassmail_mail::{AccountId, FolderKey};

use crate::index::{IndexError, RowKey, Snapshot, Space, go_on_while};
use crate::rows::{account_key, account_of, meta, meta_key};
use crate::writer::WriteBatch;

/// Looks up rows of the index: in a published state, or in one that is being prepared.
pub(crate) trait RowLookup {
    fn row(&self, key: &RowKey) -> Result<Option<Vec<u8>>, IndexError>;
}

impl RowLookup for dyn Snapshot + '_ {
    fn row(&self, (space, key): &RowKey) -> Result<Option<Vec<u8>>, IndexError> {
        self.get(*space, key)
    }
}

impl RowLookup for WriteBatch {
    fn row(&self, key: &RowKey) -> Result<Option<Vec<u8>>, IndexError> {
        self.get(key)
    }
}

/// The rows that say that a folder belongs to an account, with their values.
pub(crate) fn ownership_rows(account: AccountId, folder: FolderKey) -> [(RowKey, Vec<u8>); 2] {
    let of_account = meta_key(&[folders_prefix(account), folder.to_key().to_vec()].concat());
    [
        (account_row_key(folder), account.to_key().to_vec()),
        (of_account, Vec::new()),
    ]
}

/// The account that a folder belongs to, even if that was removed; none for an unknown folder.
pub(crate) fn account_of_folder(
    index: &(impl RowLookup + ?Sized),
    folder: FolderKey,
) -> Result<Option<AccountId>, IndexError> {
    if let Some(account) = folder.account_of_inbox() {
        return Ok(Some(account));
    }
    let row = index.row(&account_row_key(folder))?;
    Ok(row.as_deref().and_then(account_of))
}

pub(crate) fn folder_exists(
    index: &(impl RowLookup + ?Sized),
    folder: FolderKey,
) -> Result<bool, IndexError> {
    let Some(account) = account_of_folder(index, folder)? else {
        return Ok(false);
    };
    Ok(index.row(&account_key(Space::Profile, account))?.is_some())
}

/// The first `limit` folders of an account besides its INBOX.
pub(crate) fn folders_of(
    snapshot: &dyn Snapshot,
    account: AccountId,
    limit: usize,
) -> Result<Vec<FolderKey>, IndexError> {
    let mut folders = Vec::new();
    snapshot.scan(
        Space::Meta,
        &folders_prefix(account),
        None,
        &mut |key, _| {
            folders.extend(key.last_chunk().copied().map(FolderKey::from_key));
            go_on_while(folders.len() < limit)
        },
    )?;
    Ok(folders)
}

fn account_row_key(folder: FolderKey) -> RowKey {
    meta_key(&[meta::FOLDER_ACCOUNT, &folder.to_key()].concat())
}

fn folders_prefix(account: AccountId) -> Vec<u8> {
    [meta::ACCOUNT_FOLDER, &account.to_key()].concat()
}
