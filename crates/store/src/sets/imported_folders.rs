//! What imports have learned of the folders of an old server: where the mail of each goes, and the
//! UIDs by which clients know it.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use cassmail_mail::{AccountId, FolderKey, FolderName, Uid, UidValidity};

use crate::sets::{ImportDigest, ItemSet};
use crate::{ItemSets, Items, ReadScope, StoreResult};

/// A folder of an old server. Its record stays, so that a later import still finds the folder after
/// its owner has renamed it here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ImportedFolder {
    /// The folder that gets its mail.
    pub key: FolderKey,
    /// Its UIDVALIDITY on the old server, if that is known.
    pub validity: Option<UidValidity>,
    /// The name of its source; none if several sources have had a folder with its name.
    pub source: Option<ImportDigest>,
}

/// The UIDVALIDITY and the UIDNEXT of a folder on an old server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OldNumbering {
    /// The UIDVALIDITY.
    pub validity: UidValidity,
    /// Higher than each UID that the import has seen.
    pub uid_next: Uid,
}

/// The UIDs of a folder on an old server, as the last import has seen them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedUids {
    /// The name of their source.
    pub source: ImportDigest,
    /// The UIDVALIDITY and the UIDNEXT.
    pub numbering: OldNumbering,
    /// The unique ID of each message here, with its UID there.
    pub uids: Vec<(ImportDigest, Uid)>,
}

impl ImportedFolder {
    fn encode(self) -> Vec<u8> {
        let mut value = self.key.to_key().to_vec();
        let validity = self.validity.map_or(0, |validity| validity.0.get());
        value.extend(validity.to_be_bytes());
        value.extend(self.source.iter().flat_map(|source| source.0.to_be_bytes()));
        value
    }

    fn decode(value: &[u8]) -> Option<Self> {
        let (&key, rest) = value.split_first_chunk()?;
        let (&validity, source) = rest.split_first_chunk()?;
        let source = source.first_chunk().copied().map(u64::from_be_bytes);
        Some(Self {
            key: FolderKey::from_key(key),
            validity: NonZeroU32::new(u32::from_be_bytes(validity)).map(UidValidity),
            source: source.map(ImportDigest),
        })
    }
}

impl ImportedUids {
    fn encode(&self) -> Vec<u8> {
        let OldNumbering { validity, uid_next } = self.numbering;
        let mut value = [validity.0.get(), uid_next.get()]
            .map(u32::to_be_bytes)
            .concat();
        value.extend(self.source.0.to_be_bytes());
        for (message, uid) in &self.uids {
            value.extend(message.0.to_be_bytes());
            value.extend(uid.get().to_be_bytes());
        }
        value
    }

    fn decode(value: &[u8]) -> Option<Self> {
        let (&validity, rest) = value.split_first_chunk()?;
        let (&uid_next, rest) = rest.split_first_chunk()?;
        let (&source, mut rest) = rest.split_first_chunk()?;
        let numbering = OldNumbering {
            validity: UidValidity(NonZeroU32::new(u32::from_be_bytes(validity))?),
            uid_next: Uid::new(u32::from_be_bytes(uid_next))?,
        };

        let mut uids = Vec::new();
        while !rest.is_empty() {
            let (&message, after_message) = rest.split_first_chunk()?;
            let (&uid, after_uid) = after_message.split_first_chunk()?;
            let message = ImportDigest(u64::from_be_bytes(message));
            uids.push((message, Uid::new(u32::from_be_bytes(uid))?));
            rest = after_uid;
        }
        Some(Self {
            source: ImportDigest(u64::from_be_bytes(source)),
            numbering,
            uids,
        })
    }
}

/// The imported folders of an account, by their names on the old server.
pub async fn imported_folders(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<BTreeMap<FolderName, ImportedFolder>> {
    let set = ItemSet::ImportedFolders(account);
    let decode = |items: &Items| decode_all(items, ImportedFolder::decode);
    set.read(store, ReadScope::Complete, decode).await
}

/// One of the [`imported_folders`], at a cost that does not depend on their number.
pub async fn imported_folder(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    name: &FolderName,
) -> StoreResult<Option<ImportedFolder>> {
    let set = ItemSet::ImportedFolders(account);
    let keys = [name.to_string()].into();
    let found = store.find_items(set.clone(), keys).await?;

    let decode = |value: &Vec<u8>| ImportedFolder::decode(value).ok_or_else(|| set.corrupt());
    found.values().next().map(decode).transpose()
}

/// Replaces [`imported_folders`]; none removes one. Durable with the answer, and harmless to
/// repeat.
pub async fn put_imported_folders(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    changes: Vec<(&FolderName, Option<ImportedFolder>)>,
) -> StoreResult<()> {
    let encode = |(name, folder): (&FolderName, Option<ImportedFolder>)| {
        (
            name.to_string(),
            folder.map_or_default(ImportedFolder::encode),
        )
    };
    let items = changes.into_iter().map(encode).collect();
    ItemSet::ImportedFolders(account).write(store, items).await
}

/// The UIDs that the folders of an account are to get when its mailbox is opened.
pub async fn imported_uids(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<BTreeMap<FolderKey, ImportedUids>> {
    let set = ItemSet::ImportedUids(account);
    let decode = |items: &Items| decode_all(items, ImportedUids::decode);
    set.read(store, ReadScope::Local, decode).await
}

/// Replaces the [`imported_uids`] of a folder as a whole; none removes them. Durable with the
/// answer, and harmless to repeat.
pub async fn put_imported_uids(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    folder: FolderKey,
    uids: Option<&ImportedUids>,
) -> StoreResult<()> {
    let item = (
        folder.to_string(),
        uids.map_or_default(ImportedUids::encode),
    );
    let set = ItemSet::ImportedUids(account);
    set.write(store, [item].into()).await
}

fn decode_all<K: std::str::FromStr + Ord, V>(
    items: &Items,
    decode: fn(&[u8]) -> Option<V>,
) -> Option<BTreeMap<K, V>> {
    let decode = |(key, value): (&String, &Vec<u8>)| Some((key.parse().ok()?, decode(value)?));
    items.iter().map(decode).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn imported_folders_keep_their_format() {
        for (source, rest) in [
            (None, vec![]),
            (Some(ImportDigest(7)), vec![0, 0, 0, 0, 0, 0, 0, 7]),
        ] {
            let folder = ImportedFolder {
                key: FolderKey::from_key([1; 16]),
                validity: Some(UidValidity(NonZeroU32::MIN)),
                source,
            };
            let value = [vec![1; 16], vec![0, 0, 0, 1], rest].concat();
            assert_eq!(folder.encode(), value);
            assert_eq!(ImportedFolder::decode(&value), Some(folder));
        }
    }

    #[test]
    fn imported_uids_keep_their_format() {
        let uids = ImportedUids {
            source: ImportDigest(9),
            numbering: OldNumbering {
                validity: UidValidity(NonZeroU32::MAX),
                uid_next: Uid::new(3).unwrap(),
            },
            uids: vec![(ImportDigest(7), Uid::FIRST)],
        };
        let value = b"\xff\xff\xff\xff\0\0\0\x03\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x07\0\0\0\x01";
        assert_eq!(uids.encode(), value);
        assert_eq!(ImportedUids::decode(value), Some(uids));
        assert_eq!(ImportedUids::decode(&value[..27]), None);
    }
}
