//! The DKIM keys of a domain: which one signs, and when they are rotated.

use std::sync::Arc;
use std::time::Duration;

use cassmail_dkim::{KeyError, KeyName, KeyNameError, SigningKey};
use cassmail_dns::LookupError;
use cassmail_mail::{Domain, UnixTime};
use cassmail_store::sets::StoredKey;
use cassmail_store::{SealingError, StoreSecret, seal, unseal};
use cassmail_telemetry::{chain, event};

/// The next key is due when the record of the latest one has been in the DNS for this time.
const ROTATION_INTERVAL: Duration = Duration::from_hours(180 * 24);

/// A key that can be used.
#[derive(Debug, Clone)]
pub(crate) struct DomainKey {
    pub(crate) name: KeyName,
    pub(crate) key: Arc<SigningKey>,
    pub(super) stored: StoredKey,
    /// The TXT records at the name of the key; none before they are looked up.
    pub(crate) found: Option<Result<Vec<String>, LookupError>>,
}

/// All keys of a domain.
#[derive(Debug, Default)]
pub(crate) struct DomainKeys {
    stored: Vec<StoredKey>,
    /// The keys that can be used, the latest first.
    pub(crate) usable: Vec<DomainKey>,
    /// The latest key, if it cannot be read on this node.
    pub(crate) unreadable: Option<UnreadableKey>,
}

/// A key in the store that cannot be read, mostly because of a wrong `store.secret_file`.
#[derive(Debug)]
pub(crate) struct UnreadableKey {
    pub(crate) name: KeyName,
    pub(crate) reason: UnusableKey,
    was_published: bool,
    /// The TXT records at the name of the key; none before they are looked up.
    pub(super) found: Option<Result<Vec<String>, LookupError>>,
}

impl UnreadableKey {
    /// Whether an administrator has revoked the key: its record was removed from the DNS, or has an
    /// empty key (RFC 6376 3.6.1).
    fn is_revoked(&self) -> bool {
        let is_empty_key = |tag: &str| tag.split_whitespace().collect::<String>() == "p=";
        match &self.found {
            Some(Ok(texts)) => texts.iter().any(|text| text.split(';').any(is_empty_key)),
            Some(Err(LookupError::Failed(_))) | None => false,
            Some(Err(_)) => self.was_published,
        }
    }
}

/// Why a key cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UnusableKey {
    #[error(transparent)]
    Sealed(#[from] SealingError),
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error(transparent)]
    Name(#[from] KeyNameError),
}

impl DomainKey {
    pub(crate) fn created_at(&self) -> UnixTime {
        UnixTime::from_micros(self.stored.created_at)
    }

    /// When the record of the key was first seen in the DNS.
    pub(crate) fn published_at(&self) -> Option<UnixTime> {
        self.stored.published_at.map(UnixTime::from_micros)
    }

    /// Whether the record of the key is in the DNS. If the lookup has failed, a record that was
    /// seen before is assumed to be still there.
    pub(crate) fn is_published(&self) -> bool {
        match &self.found {
            Some(Ok(texts)) => self.is_in(texts),
            Some(Err(LookupError::Failed(_))) | None => self.stored.published_at.is_some(),
            Some(Err(_)) => false,
        }
    }

    /// Orders keys of the same name: one that is published now, then one that was, then others.
    fn rank(&self) -> (bool, bool) {
        (self.is_published(), self.stored.published_at.is_some())
    }

    fn is_in(&self, texts: &[String]) -> bool {
        texts
            .iter()
            .any(|text| self.key.is_published_by(text.as_bytes()))
    }

    /// Whether the DNS has no record at the name of the key.
    pub(crate) fn is_absent(&self) -> bool {
        let error = self.found.as_ref().and_then(|found| found.as_ref().err());
        error.is_some_and(|error| !matches!(error, LookupError::Failed(_)))
    }

    /// Whether the record of the key has appeared in the DNS, and the store does not know that yet.
    pub(super) fn has_appeared(&self) -> bool {
        let found = self.found.as_ref().and_then(|found| found.as_ref().ok());
        self.stored.published_at.is_none() && found.is_some_and(|texts| self.is_in(texts))
    }

    fn read(
        domain: &Domain,
        stored: &StoredKey,
        secret: Option<&StoreSecret>,
    ) -> Result<Self, UnusableKey> {
        let name = KeyName::new(domain, &stored.selector)?;
        let key = unseal(secret, &name.to_string(), &stored.key)?;
        Ok(Self {
            name,
            key: Arc::new(SigningKey::from_pkcs8(&key)?),
            stored: stored.clone(),
            found: None,
        })
    }
}

impl DomainKeys {
    /// Decrypts and parses the keys of a domain, which takes milliseconds of processor time. Keys
    /// that are not usable here stay in the store: other nodes may have the right secret.
    pub(super) fn read(
        domain: &Domain,
        stored: Vec<StoredKey>,
        secret: Option<&StoreSecret>,
    ) -> Self {
        let mut keys = Self::default();
        for (age, key) in stored.iter().rev().enumerate() {
            match DomainKey::read(domain, key, secret) {
                Ok(key) => keys.usable.push(key),
                Err(reason) => {
                    tracing::error!(
                        event = event::OUTBOUND_SIGNING_FAILED, %domain, selector = key.selector,
                        error = %chain(&reason), "signing key not usable"
                    );
                    if let (0, Ok(name)) = (age, KeyName::new(domain, &key.selector)) {
                        keys.unreadable = Some(UnreadableKey {
                            name,
                            reason,
                            was_published: key.published_at.is_some(),
                            found: None,
                        });
                    }
                }
            }
        }
        Self { stored, ..keys }
    }

    /// The key that signs: the latest one whose record is in the DNS. So no key signs before its
    /// record can be found, and all nodes choose the same one.
    pub(crate) fn signing(&self) -> Option<&DomainKey> {
        self.usable.iter().find(|key| key.is_published())
    }

    /// Whether the domain needs a new key: the latest one is old, or its record was removed, as
    /// after a theft. No other key is created while one waits for its record.
    ///
    /// A key that cannot be read is replaced only when it is revoked. Otherwise a node with a wrong
    /// secret would create a key that no other node can read, or one without encryption.
    pub(super) fn is_new_key_due(&self, now: UnixTime) -> bool {
        if let Some(unreadable) = &self.unreadable {
            return unreadable.is_revoked();
        }
        self.usable.first().is_none_or(|latest| {
            let published_at = latest.published_at();
            published_at.is_some_and(|at| latest.is_absent() || now.since(at) >= ROTATION_INTERVAL)
        })
    }

    /// Nodes that create a key at the same moment give it the same name, which can have only one
    /// record. Keeps the key that is published, or else the first, so that all nodes agree.
    pub(super) fn keep_one_for_each_name(&mut self) {
        let mut kept: Vec<DomainKey> = Vec::new();
        for key in self.usable.drain(..) {
            let selector = key.name.selector();
            match kept.iter_mut().find(|one| one.name.selector() == selector) {
                Some(later) if later.rank() <= key.rank() => *later = key,
                Some(_) => {}
                None => kept.push(key),
            }
        }
        self.usable = kept;
    }

    /// Whether the latest keys of `self` and `other` have the same selector.
    pub(super) fn has_latest_of(&self, other: &Self) -> bool {
        let [one, other] = [self, other].map(|keys| keys.stored.last());
        one.map(|key| &key.selector) == other.map(|key| &key.selector)
    }

    /// The creation time of the oldest key that is still needed, in microseconds since 1970. When a
    /// new key is created, keys older than the signing one have long been out of use.
    pub(super) fn needed_since(&self) -> u64 {
        let oldest = self.signing().or(self.usable.first());
        oldest.map_or(0, |key| key.stored.created_at)
    }

    /// The stored keys from before this time, in microseconds since 1970.
    pub(super) fn created_before(mut self, time: u64) -> Vec<StoredKey> {
        self.stored.retain(|key| key.created_at < time);
        self.stored
    }

    /// A new key in the form for the store.
    pub(super) fn new_key(
        &self,
        domain: &Domain,
        (key, now): (&SigningKey, UnixTime),
        secret: Option<&StoreSecret>,
    ) -> Result<StoredKey, UnusableKey> {
        let name = self.new_name(domain, now)?;
        Ok(StoredKey {
            selector: name.selector().to_owned(),
            created_at: now.as_micros(),
            published_at: None,
            key: seal(secret, &name.to_string(), key.as_pkcs8())?,
        })
    }

    /// The name for a new key. It has the date, so that administrators see how old a key is.
    pub(super) fn new_name(&self, domain: &Domain, now: UnixTime) -> Result<KeyName, UnusableKey> {
        let seconds = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        let time = jiff::Timestamp::from_second(seconds).unwrap_or_default();
        let today = time.to_zoned_datetime(jiff::tz::TimeZone::UTC).date();
        let mut selector = format!("cassmail-{today}");
        while self.stored.iter().any(|key| key.selector == selector) {
            selector.push_str("-b");
        }
        Ok(KeyName::new(domain, &selector)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 24 * 3600 * 1_000_000;

    /// 2026-12-24.
    const NOW: UnixTime = UnixTime::from_micros(1_798_070_400_000_000);

    fn domain() -> Domain {
        "here.example".parse().unwrap()
    }

    /// The time this many days ago, in microseconds.
    fn ago(days: u64) -> u64 {
        NOW.as_micros() - days * DAY
    }

    fn new_key() -> SigningKey {
        SigningKey::create_ed25519().unwrap()
    }

    fn with_new(keys: DomainKeys, now: UnixTime, secret: Option<&StoreSecret>) -> Vec<StoredKey> {
        let (key, needed_since) = (new_key(), keys.needed_since());
        let mut all = keys.stored.clone();
        all.push(keys.new_key(&domain(), (&key, now), secret).unwrap());
        let replaced = keys.created_before(needed_since);
        all.retain(|key| !replaced.contains(key));
        all
    }

    /// Keys that were created and first seen this many days ago, the oldest first.
    fn keys(ages: &[(u64, Option<u64>)]) -> DomainKeys {
        let mut stored: Vec<StoredKey> = Vec::new();
        for (created, published) in ages {
            let before = DomainKeys::read(&domain(), stored, None);
            stored = with_new(before, UnixTime::from_micros(ago(*created)), None);
            stored.last_mut().unwrap().published_at = published.map(ago);
        }
        DomainKeys::read(&domain(), stored, None)
    }

    fn selectors(keys: &[StoredKey]) -> Vec<&str> {
        keys.iter().map(|key| &*key.selector).collect()
    }

    #[test]
    fn the_latest_published_key_signs() {
        let mut keys = keys(&[(200, Some(199)), (1, None)]);
        let signing = |keys: &DomainKeys| {
            let key = keys.signing();
            key.map_or("none".to_owned(), |key| key.name.selector().to_owned())
        };
        assert_eq!(signing(&keys), "cassmail-2026-06-07");

        // What the DNS says now counts more than what was there before.
        let record = keys.usable[0].key.record();
        keys.usable[0].found = Some(Ok(vec!["other".to_owned(), record]));
        assert!(keys.usable[0].has_appeared());
        assert_eq!(signing(&keys), "cassmail-2026-12-23");
        keys.usable[0].found = Some(Ok(vec!["other".to_owned()]));
        assert!(!keys.usable[0].has_appeared());
        assert_eq!(signing(&keys), "cassmail-2026-06-07");
        keys.usable[1].found = Some(Err(LookupError::NoSuchDomain));
        assert_eq!(signing(&keys), "none");
        let failure = cassmail_dns::DnsFailure::Timeout;
        keys.usable[1].found = Some(Err(LookupError::Failed(failure)));
        assert_eq!(signing(&keys), "cassmail-2026-06-07");
    }

    #[test]
    fn a_new_key_is_due_half_a_year_after_the_latest_was_published() {
        for (ages, is_due) in [
            (&[][..], true),
            (&[(400, None)], false),
            (&[(400, Some(179))], false),
            (&[(400, Some(180))], true),
            (&[(400, Some(399)), (200, None)], false),
        ] {
            assert_eq!(keys(ages).is_new_key_due(NOW), is_due, "{ages:?}");
        }
    }

    #[test]
    fn a_new_key_takes_the_place_of_those_that_were_replaced() {
        let both = &[(400, Some(399)), (200, Some(199))];
        let stored = with_new(keys(both), NOW, None);
        let expected = ["cassmail-2026-06-07", "cassmail-2026-12-24"];
        assert_eq!(selectors(&stored), expected);
        let again = with_new(DomainKeys::read(&domain(), stored, None), NOW, None);
        assert_eq!(selectors(&again)[2], "cassmail-2026-12-24-b");

        // The record of the latest one was removed, so the older one signs again.
        let mut keys = keys(both);
        keys.usable[0].found = Some(Err(LookupError::NoSuchDomain));
        assert!(keys.is_new_key_due(NOW));
        assert_eq!(with_new(keys, NOW, None).len(), 3);
    }

    #[test]
    fn of_keys_with_the_same_name_the_published_one_counts_or_else_the_first() {
        let twins = [(); 2]
            .map(|()| with_new(DomainKeys::default(), NOW, None))
            .concat();
        for (published, kept) in [(None, 0), (Some(0), 0), (Some(1), 1)] {
            let mut stored = twins.clone();
            if let Some(place) = published {
                stored[place].published_at = Some(ago(0));
            }
            let mut keys = DomainKeys::read(&domain(), stored, None);
            keys.keep_one_for_each_name();
            assert_eq!(keys.usable.len(), 1);
            assert!(keys.usable[0].stored.is_same(&twins[kept]), "{published:?}");
        }
    }

    #[test]
    fn a_key_that_cannot_be_read_stays_in_the_store() {
        let [one, other] = [b"one", b"two"].map(|octets| StoreSecret::of(octets));
        let stored = with_new(DomainKeys::default(), NOW, Some(&one));
        let read = DomainKeys::read(&domain(), stored.clone(), Some(&one));
        assert_eq!(read.usable.len(), 1);
        let unread = DomainKeys::read(&domain(), stored.clone(), Some(&other));
        assert!(unread.usable.is_empty() && !unread.is_new_key_due(NOW));
        assert_eq!(with_new(unread, NOW, Some(&other))[0], stored[0]);
    }
}
