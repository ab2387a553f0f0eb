//! Remembers passwords that were checked.

use std::collections::HashSet;

use parking_lot::Mutex;
use sha2::{Digest, Sha256};

/// Remembers passwords that were checked, so that each login of a polling client costs
/// microseconds.
///
/// It keeps a digest of the password, the stored hash, and a key that is random for each process.
/// So a digest proves nothing elsewhere, and another hash has another digest.
pub(crate) struct PasswordCache {
    key: [u8; 32],
    digests: Mutex<HashSet<[u8; 32]>>,
    limit: usize,
}

impl PasswordCache {
    pub(crate) fn new(limit: usize) -> Result<Self, getrandom::Error> {
        let mut key = [0; 32];
        getrandom::fill(&mut key)?;
        Ok(Self {
            key,
            digests: Mutex::default(),
            limit,
        })
    }

    pub(crate) fn digest(&self, password: &str, hash: &str) -> [u8; 32] {
        let mut keyed = Sha256::new();
        keyed.update(self.key);
        for part in [password, hash] {
            keyed.update(part.len().to_le_bytes());
            keyed.update(part.as_bytes());
        }
        keyed.finalize().into()
    }

    /// The comparison may take any time, since the digests include a secret key.
    pub(crate) fn contains(&self, digest: &[u8; 32]) -> bool {
        self.digests.lock().contains(digest)
    }

    /// When the cache is full it is cleared. Then each password is verified once more; no login is
    /// refused.
    pub(crate) fn remember(&self, digest: [u8; 32]) {
        let mut digests = self.digests.lock();
        if digests.len() >= self.limit {
            digests.clear();
        }
        digests.insert(digest);
    }
}
