//! Keeps track of the key that encrypts new mail, which any node may change.
//!
//! A node never writes in clear because of old knowledge: it may have been paused while encryption
//! was turned on. So the cached key expires, after a time that depends on its [`Evidence`].
//!
//! A cluster without keys must neither pay for that with requests, nor depend on the one partition
//! that names the key. Its evidence is the heartbeats, which nodes read anyway: a process announces
//! its keys there before it makes one current.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, MessageId, Moment, UnixTime};
use cassmail_store::encryption::{
    BodyEncryptor, CurrentKey, KeyId, Keyring, MailEncryption, NodeKeys,
};
use cassmail_store::{ReadScope, StoreFuture, StoreResult};
use parking_lot::Mutex;

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::heartbeats::Heartbeat;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::Verb;

/// Time between two reads of the current key: short enough that mail does not wait for one.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum age of a cached state that heartbeats can confirm: the heartbeats of a node that has
/// ended expire after a day.
const MAX_CONFIRMED_AGE: Duration = Duration::from_hours(12);

/// Why a node believes that its cached key is the current one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Evidence {
    /// The node has read the ID of the current key from the store.
    Read,
    /// Encryption was off, and no heartbeat names a key.
    NoNodeHasKeys,
    /// Encryption was on, and the last read has failed.
    LastKnownKey,
}

impl Evidence {
    fn ttl(self) -> Duration {
        match self {
            // The delay that `MailEncryption` promises.
            Self::Read => Duration::from_secs(10),
            // A heartbeat without the key keeps others from using it for twice as long.
            Self::NoNodeHasKeys => Duration::from_secs(45),
            // A former key stays required for twice as long.
            Self::LastKnownKey => Duration::from_hours(12),
        }
    }
}

/// Both clocks at one moment. The monotonic one stands still while a machine is suspended.
#[derive(Clone, Copy)]
pub(crate) struct ClockReading {
    pub(crate) monotonic: Moment,
    wall: UnixTime,
}

impl ClockReading {
    pub(crate) fn of(clock: &dyn Clock) -> Self {
        Self {
            monotonic: clock.now(),
            wall: clock.wall(),
        }
    }

    fn age(self, clock: &dyn Clock) -> Duration {
        let monotonic_age = clock.now().since(self.monotonic);
        monotonic_age.max(clock.wall().since(self.wall))
    }
}

/// The current key as this process knows it.
#[derive(Default)]
pub(crate) struct CurrentKeyCache(Mutex<Option<CachedKey>>);

#[derive(Clone, Copy)]
struct CachedKey {
    current: CurrentKey,
    evidence: Evidence,
    /// The beginning of the last request that has confirmed the key.
    confirmed_at: ClockReading,
}

impl Core {
    /// Fails if the message may need a key that this process does not have.
    pub(super) async fn encryptor(&self, id: MessageId) -> StoreResult<BodyEncryptor> {
        let current = match self.cached_key() {
            Some(cached) => cached.current,
            None => match Box::pin(self.read_current_key()).await {
                Ok(current) => current,
                Err(error) => self.cached_key().ok_or(error)?.current,
            },
        };
        BodyEncryptor::new(&self.keyring, current, id)
    }

    /// The ID of the current key, if this process does not have that key.
    pub(crate) fn missing_current_key(&self) -> Option<KeyId> {
        let id = (*self.current_key.0.lock())?.current.id()?;
        (!self.keyring.contains(id)).then_some(id)
    }

    /// Reads the current key now, and in the background while any node has keys.
    pub(crate) async fn watch_current_key(self: &Arc<Self>) {
        self.refresh_current_key().await;
        self.repeat(|core| async move {
            let evidence = core.cached_key().map(|cached| cached.evidence);
            if evidence != Some(Evidence::NoNodeHasKeys) {
                core.refresh_current_key().await;
            }
            Ok(REFRESH_INTERVAL)
        });
    }

    pub(crate) async fn refresh_current_key(&self) {
        if let Err(error) = self.read_current_key().await {
            tracing::debug!(?error, "could not read the current key, will try again");
        }
    }

    /// Learns from the heartbeats of all nodes whether encryption is still off.
    pub(crate) fn note_announced_keys(&self, beats: &[Heartbeat], began: ClockReading) {
        let mut cache = self.current_key.0.lock();
        let Some(cached) = cache
            .as_mut()
            .filter(|cached| cached.current == CurrentKey::None)
        else {
            return;
        };

        if beats.iter().any(|beat| !beat.keys.is_empty()) || !self.keyring.is_empty() {
            cached.evidence = Evidence::Read;
        } else if cached.confirmed_at.age(self.clock()) < MAX_CONFIRMED_AGE {
            cached.evidence = Evidence::NoNodeHasKeys;
            cached.confirmed_at = began;
        }
    }

    /// Returns `None` if the cached key has expired.
    fn cached_key(&self) -> Option<CachedKey> {
        let mut cached = (*self.current_key.0.lock())?;
        // Only a recent heartbeat without keys keeps other nodes from using one.
        if cached.evidence == Evidence::NoNodeHasKeys
            && (!self.keyring.is_empty() || self.membership.is_fenced(self.clock().now()))
        {
            cached.evidence = Evidence::Read;
        }
        (cached.confirmed_at.age(self.clock()) < cached.evidence.ttl()).then_some(cached)
    }

    async fn read_current_key(&self) -> StoreResult<CurrentKey> {
        let began = ClockReading::of(self.clock());
        let state = self.read_key_state().await;

        let mut cache = self.current_key.0.lock();
        let had_key = cache.is_some_and(|cached| cached.current != CurrentKey::None);
        let result = state.map(|state| {
            // A key that was used stays in the state, so only empty replicas answer without any.
            if had_key && state.used.is_empty() && state.current == CurrentKey::None {
                CurrentKey::Unknown
            } else {
                state.current
            }
        });

        match (&result, cache.as_mut()) {
            // A later request has answered first.
            (_, Some(cached)) if cached.confirmed_at.monotonic > began.monotonic => {}
            (&Ok(current), _) => {
                *cache = Some(CachedKey {
                    current,
                    evidence: Evidence::Read,
                    confirmed_at: began,
                });
            }
            (Err(_), Some(cached)) if cached.current.id().is_some() => {
                cached.evidence = Evidence::LastKnownKey;
            }
            (Err(_), _) => {}
        }
        result
    }
}

impl MailEncryption for Cassandra {
    fn keyring(&self) -> &Keyring {
        &self.core.keyring
    }

    fn announce_keys(&self) -> StoreFuture<'_, ()> {
        self.core.carry_out("announce the keys", |core| async move {
            core.beat(core.session.deadline(CHANGE_TIMEOUT)).await
        })
    }

    fn other_nodes(&self, scope: ReadScope) -> StoreFuture<'_, Vec<NodeKeys>> {
        const VERB: Verb = "read which keys the nodes have";
        Box::pin(async move {
            let _guard = self.core.session.enter(VERB)?;
            let nodes = match scope {
                ReadScope::Local | ReadScope::Complete => self.core.known_nodes(VERB).await?,
                ReadScope::Everywhere => self.core.known_nodes_everywhere(VERB).await?,
            };

            let others = nodes
                .into_iter()
                .filter(|node| !node.is_this && self.core.is_running(node))
                .map(|node| NodeKeys {
                    node: node.id.to_string(),
                    data_center: node.data_center,
                    keys: node.keys,
                });
            Ok(others.collect())
        })
    }
}
