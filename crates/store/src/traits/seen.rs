//! Remembers when something was seen: the first attempt of a sender, a message to a correspondent,
//! an automatic reply.

use std::time::Duration;

use aws_lc_rs::digest::{Context, SHA256};
use cassmail_mail::UnixTime;

use crate::StoreFuture;

/// The hash of what was seen. It is cryptographic, since strangers choose a part of the input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SeenKey(pub [u8; 16]);

impl SeenKey {
    /// The key of these parts; the first one names the purpose.
    pub fn of<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut hash = Context::new(&SHA256);
        for part in parts {
            hash.update(&(part.len() as u64).to_be_bytes());
            hash.update(part);
        }
        let mut key = [0; 16];
        key.copy_from_slice(&hash.finish().as_ref()[..16]);
        Self(key)
    }
}

/// Stores times by their keys. Nothing of it is mail, so copies and backups leave it out.
pub trait Seen: Send + Sync {
    /// The time that was last put for a key, in whole seconds.
    ///
    /// *Promise*: a time that was acknowledged in this data center is found while it is kept, also
    /// after a restart, unless half a million other keys were put since. It may be found later,
    /// too. *Cancel*: harmless.
    fn seen_at(&self, key: SeenKey) -> StoreFuture<'_, Option<UnixTime>>;

    /// Replaces the time of a key with the present one, `now`, and keeps it for at least `keep`.
    ///
    /// *Promise*: of two that are put at once, one stays. *Retry*: harmless. *Crash*: after one of
    /// the machine, the last ones may be lost. *Cancel*: it is put or not.
    fn put_seen(&self, key: SeenKey, now: UnixTime, keep: Duration) -> StoreFuture<'_, ()>;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_do_not_run_into_each_other() {
        let key = |parts: &[&str]| SeenKey::of(parts.iter().map(|part| part.as_bytes()));
        assert_eq!(key(&["ab", "c"]), key(&["ab", "c"]));
        assert_ne!(key(&["ab", "c"]), key(&["a", "bc"]));
        assert_ne!(key(&["ab"]), key(&["ab", ""]));
    }
}
