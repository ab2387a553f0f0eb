//! SCRAM salts, also for accounts that do not exist.
//!
//! A salt is a keyed hash of the account name. So an unknown name has a salt, too, and it stays the
//! same when an account of that name is created. If all nodes have the same secret, nothing before
//! the client's proof reveals which accounts exist. SCRAM keys are stored with their salt, so
//! logins still work if the secret is lost; only this protection suffers.

use std::fmt;

use cassmail_store::directory::Credentials;
use cassmail_wire::sasl::scram::ScramKeys;
use sha2::{Digest, Sha256};

use crate::login::password::ScramOptions;

/// The secret from which salts are derived. Its `Debug` output does not show it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SaltSecret([u8; 32]);

impl SaltSecret {
    /// Derives the secret from these octets, which must be private.
    pub fn of(octets: &[u8]) -> Self {
        Self(Sha256::digest(octets).into())
    }
}

impl fmt::Debug for SaltSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SaltSecret(...)")
    }
}

/// Salt and iterations at the start of a SCRAM exchange.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ScramParameters {
    pub(crate) salt: Vec<u8>,
    pub(crate) iterations: u32,
}

/// Derives salts.
pub(crate) struct Salts {
    secret: SaltSecret,
    iterations: u32,
}

const SALT_SIZE: usize = 16;

impl Salts {
    pub(crate) fn new(options: Option<&ScramOptions>) -> Self {
        // Without SCRAM these values are not used.
        let (secret, iterations) = options.map_or((SaltSecret([0; 32]), 4096), |options| {
            (options.salt_secret, options.iterations)
        });
        Self { secret, iterations }
    }

    /// Salt and iterations of the existing keys, which are the same for all passwords of an
    /// account; without keys, derived ones.
    pub(crate) fn begin(&self, name: &str, credentials: Option<&Credentials>) -> ScramParameters {
        credentials
            .and_then(kept)
            .unwrap_or_else(|| ScramParameters {
                salt: self.salt(name),
                iterations: self.iterations,
            })
    }

    fn salt(&self, name: &str) -> Vec<u8> {
        let mut hash = Sha256::new();
        hash.update(self.secret.0);
        hash.update(b"salt of ");
        hash.update(name.as_bytes());
        let digest: [u8; 32] = hash.finalize().into();
        digest.iter().copied().take(SALT_SIZE).collect()
    }
}

fn kept(credentials: &Credentials) -> Option<ScramParameters> {
    let of_apps = credentials.app_passwords.iter();
    let of_apps = of_apps.filter_map(|app| app.scram_sha_256.as_ref());
    let mut all = credentials.scram_sha_256.iter().chain(of_apps);
    let keys: Option<ScramKeys> = all.find_map(|keys| keys.parse().ok());
    keys.map(|keys| ScramParameters {
        salt: keys.salt().to_owned(),
        iterations: keys.iterations(),
    })
}

#[cfg(test)]
mod tests {
    use cassmail_mail::Secret;

    use super::*;

    fn salts(secret: &[u8]) -> Salts {
        Salts::new(Some(&ScramOptions {
            is_announced: true,
            iterations: 5000,
            salt_secret: SaltSecret::of(secret),
        }))
    }

    #[test]
    fn each_name_has_its_own_constant_salt() {
        let own = salts(b"a");
        let other = salts(b"b");
        let begin = own.begin("bob@here.example", None);
        assert_eq!(begin, salts(b"a").begin("bob@here.example", None));
        assert_eq!((begin.salt.len(), begin.iterations), (SALT_SIZE, 5000));
        assert_ne!(begin.salt, own.begin("rob@here.example", None).salt);
        assert_ne!(begin.salt, other.begin("bob@here.example", None).salt);
    }

    #[test]
    fn stored_keys_decide_salt_and_iterations() {
        let password = Secret::new("x".to_owned());
        let keys = ScramKeys::derive(&password, b"kept", 7).to_string();
        let credentials = Credentials {
            scram_sha_256: Some(keys),
            ..Credentials::of_hash("*")
        };
        let begin = salts(b"a").begin("bob@here.example", Some(&credentials));
        assert_eq!((begin.salt, begin.iterations), (b"kept".to_vec(), 7));
        let without = Credentials::of_hash("*");
        let begin = salts(b"a").begin("bob@here.example", Some(&without));
        assert_eq!(begin.iterations, 5000);
    }
}
