//! The key under which a store keeps the messages of one mail folder, and its trash.

use std::fmt;
use std::str::FromStr;

use sha2::{Digest, Sha256};
use uuid::{Builder, Uuid, Variant, Version};

use crate::{AccountId, FolderName};

/// The bits of an account's ID that go into the UIDVALIDITY of its folders.
const ACCOUNT_HASH_MASK: u32 = (1 << 30) - 1;

/// The key of a mail folder. It never changes, so renaming a folder or an account moves no message.
///
/// The key of an INBOX has the bytes of its account's ID. There is no implicit conversion between
/// the two types, so that each caller of a store says which folder it means. Other keys are UUIDs
/// of version 4, which no account has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FolderKey(Uuid);

/// The text is no key of a folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected the UUID of a folder")]
pub struct FolderKeyError;

impl FolderKey {
    /// The key of a folder that is created with this name and serial number.
    ///
    /// Each new folder of an account gets a higher serial number, by which its UIDVALIDITY is above
    /// that of the INBOX. The keys of one account sort by that number.
    pub fn new(account: AccountId, serial: u32, first_name: &FolderName) -> Self {
        let digest = Sha256::new()
            .chain_update(account.to_key())
            .chain_update(serial.to_be_bytes())
            .chain_update(first_name.as_str())
            .finalize();
        let offset = account.inbox().validity_offset().saturating_add(serial);

        let mut bytes = [0; 16];
        let source = offset.to_be_bytes().into_iter().chain(digest);
        for (to, from) in bytes.iter_mut().zip(source) {
            *to = from;
        }
        Self(Builder::from_random_bytes(bytes).into_uuid())
    }

    /// The account whose INBOX has this key; none for any other folder.
    pub fn account_of_inbox(self) -> Option<AccountId> {
        let is_other = self.0.get_version() == Some(Version::Random)
            && self.0.get_variant() == Variant::RFC4122;
        (!is_other).then(|| AccountId::from_key(self.to_key()))
    }

    /// Whether this is the key of an INBOX.
    pub fn is_inbox(self) -> bool {
        self.account_of_inbox().is_some()
    }

    /// What the folder adds to the epoch of its store for its UIDVALIDITY: a hash of its account,
    /// and its serial number.
    pub fn validity_offset(self) -> u32 {
        let (first, ..) = self.0.as_fields();
        if self.is_inbox() {
            first & ACCOUNT_HASH_MASK
        } else {
            first
        }
    }

    /// The serial number of a folder of this account; zero for the INBOX.
    pub fn serial_in(self, account: AccountId) -> u32 {
        self.validity_offset()
            .saturating_sub(account.inbox().validity_offset())
    }

    /// Sixteen bytes, for the keys of rows.
    pub fn to_key(self) -> [u8; 16] {
        *self.0.as_bytes()
    }

    /// Reads the bytes of [`FolderKey::to_key`].
    pub fn from_key(key: [u8; 16]) -> Self {
        Self(Uuid::from_bytes(key))
    }
}

impl fmt::Display for FolderKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for FolderKey {
    type Err = FolderKeyError;

    fn from_str(text: &str) -> Result<Self, FolderKeyError> {
        text.parse().map(Self).map_err(|_| FolderKeyError)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(generation: u64) -> AccountId {
        AccountId::of(&"bob@example.org".parse().unwrap(), generation)
    }

    fn key(account: AccountId, serial: u32, name: &str) -> FolderKey {
        FolderKey::new(account, serial, &name.parse().unwrap())
    }

    #[test]
    fn only_the_key_of_an_inbox_names_an_account() {
        for account in (1..100).map(account) {
            assert_eq!(account.inbox().to_key(), account.to_key());
            assert_eq!(account.inbox().account_of_inbox(), Some(account));
            assert_eq!(key(account, 7, "Work").account_of_inbox(), None);
        }
    }

    #[test]
    fn keys_sort_by_their_serial_numbers() {
        for account in (1..100).map(account) {
            let serials = [1, 2, 255, 256, 1 << 30];
            let keys = serials.map(|serial| key(account, serial, "Work"));
            assert!(keys.is_sorted());
            assert_eq!(keys.map(|key| key.serial_in(account)), serials);
        }
    }

    /// Stores have these keys.
    #[test]
    fn a_key_depends_on_account_serial_number_and_name_only() {
        let work = key(account(1), 7, "Work");
        assert_eq!(work.to_string(), "3c50f694-651c-47e4-98ad-cd6fde998758");
        assert_eq!(work.to_string().parse(), Ok(work));
        assert_ne!(key(account(2), 7, "Work"), work);
        assert_ne!(key(account(1), 7, "work"), work);
    }
}
