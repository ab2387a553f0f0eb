//! Checks the password hashes of other servers before they are stored.

use cassmail_store::directory::{Credentials, ldap_entry_id};

use crate::administration::older_nodes::NewerSetting;
use crate::administration::{AdminResult, Administration};
use crate::login::password::{BCRYPT_SHA256, JAMES, old_scheme};

/// Why logins with an accepted hash may fail on this node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HashWarnings {
    /// SCRAM is announced, and the hash gives no keys for it.
    pub lacks_scram_keys: bool,
    /// The bytes of memory that each check needs, if that is much for this machine.
    pub large_memory_need: Option<u64>,
}

impl Administration {
    /// The warnings for a hash of another server; there are none for a text that is no hash.
    pub fn hash_warnings(&self, hash: &str) -> HashWarnings {
        let Ok(credentials) = self.passwords.import(hash) else {
            return HashWarnings::default();
        };
        HashWarnings {
            lacks_scram_keys: self.passwords.lacks_scram_keys(&credentials),
            large_memory_need: self.passwords.large_memory_need(&credentials.password_hash),
        }
    }

    /// The credentials for a hash of another server, or for what stands in its place.
    pub(super) async fn checked_hash(&self, hash: &str) -> AdminResult<Credentials> {
        if hash == "*" {
            return Ok(Credentials::without_password());
        }

        if let Some(entry) = ldap_entry_id(hash) {
            self.check_all_nodes_know(NewerSetting::LdapPassword)
                .await?;
            return Ok(Credentials {
                ldap_entry: (!entry.is_empty()).then(|| entry.to_owned()),
                ..Credentials::of_hash(hash)
            });
        }

        let imported = self.passwords.import(hash)?;
        let setting = match old_scheme(&imported) {
            None => return Ok(imported),
            Some(BCRYPT_SHA256) => NewerSetting::BcryptSha256Hash,
            Some(JAMES) => NewerSetting::JamesHash,
            Some(_) => NewerSetting::ForeignHash,
        };
        self.check_all_nodes_know(setting).await?;
        Ok(imported)
    }
}
