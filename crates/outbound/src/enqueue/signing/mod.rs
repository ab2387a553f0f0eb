//! Signs mail to other servers in the name of its domain (DKIM).
//!
//! The DNS decides which key signs: the latest one whose record is there. So there are no settings,
//! and all nodes agree without asking each other. Until the record of its first key is published,
//! the mail of a domain goes out unsigned, and the log says what to publish.
//!
//! Nothing here delays a delivery for long: key creation and DNS lookups run in the background.
//! Only mail of a domain without a published key waits for a lookup.
//!
//! Read first: [`MailSigner::sign`].

mod domain_keys;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_dkim::{HashedMessage, KeyError, KeyName, SignError, Signer, SigningKey};
use cassmail_dns::{LookupError, Resolver};
use cassmail_mail::{Clock, Domain, LruMap, Moment};
use cassmail_store::sets::{
    StoredKey, put_signing_keys, remove_signing_keys, signing_keys, signing_keys_everywhere,
};
use cassmail_store::{Store, StoreError, StoreResult, StoreSecret};
use cassmail_telemetry::{Metrics, chain, event};
use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt as _};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinError;

use crate::CpuWork;
pub(crate) use domain_keys::{DomainKey, DomainKeys, UnreadableKey, UnusableKey};

/// How often the DNS is asked which keys of a domain are published.
const CHECK_INTERVAL: Duration = Duration::from_hours(1);

/// How often the DNS is asked for a domain that sends mail without a published key: its
/// administrator may just have published the record, and be testing it.
const UNPUBLISHED_CHECK_INTERVAL: Duration = Duration::from_mins(1);

/// How long a message waits for the lookup of its keys.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// How often the log says which record is missing in the DNS, for each domain.
const ADVICE_INTERVAL: Duration = Duration::from_hours(24);

/// Maximum number of domains whose key is cached. Each needs about 5 KiB.
const CACHE_CAPACITY: usize = 2000;

/// Maximum number of domains that are checked at the same time.
const MAX_CONCURRENT_CHECKS: usize = 8;

/// How messages are signed.
#[derive(Clone)]
pub struct SigningOptions {
    resolver: Arc<dyn Resolver>,
    secret: Option<StoreSecret>,
    new_key: fn() -> Result<SigningKey, KeyError>,
    cpu_work: CpuWork,
}

impl SigningOptions {
    /// Finds the records of keys with `resolver`. New keys are encrypted in the store if there is a
    /// secret.
    pub fn new(resolver: Arc<dyn Resolver>, secret: Option<StoreSecret>) -> Self {
        Self {
            resolver,
            secret,
            new_key: SigningKey::create_rsa,
            cpu_work: CpuWork::OffThread,
        }
    }

    /// Creates keys with another function, which may take long.
    #[must_use]
    pub fn with_keys_from(self, new_key: fn() -> Result<SigningKey, KeyError>) -> Self {
        Self { new_key, ..self }
    }

    /// Chooses where keys are created and messages are signed.
    #[must_use]
    pub fn with_cpu_work(self, cpu_work: CpuWork) -> Self {
        Self { cpu_work, ..self }
    }
}

/// Signs messages, and creates and rotates the keys of their domains.
pub struct MailSigner {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    options: SigningOptions,
    domains: Mutex<LruMap<Domain, CachedDomain>>,
    /// Wakes the background loop: a domain has to be checked now.
    has_work: Notify,
    /// Locked while a key is created, which keeps a processor busy.
    creation: tokio::sync::Mutex<()>,
}

/// The cached state of a domain that has sent mail.
#[derive(Debug, Clone, Default)]
struct CachedDomain {
    signing: Option<DomainKey>,
    /// When the keys were last looked up; none if they have to be checked now.
    checked_at: Option<Moment>,
    advised_at: Option<Moment>,
    /// Whether mail of the domain is unsigned since its key cannot be read.
    is_unreadable: bool,
}

/// A complete message whose hashing is finished only when there is a key to sign it.
#[derive(Debug)]
pub struct TextToSign {
    /// The signer, which may already have been fed the beginning of the message.
    pub signer: Box<Signer>,
    /// The rest of the message, which is not hashed yet.
    pub rest: Bytes,
}

/// Why a message was not signed, or a domain has no keys.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SigningError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("failed to create a key")]
    NoKey(#[from] UnusableKey),
    #[error(transparent)]
    Sign(#[from] SignError),
    /// The work panicked, or the process ends.
    #[error("the work was interrupted")]
    Interrupted(#[from] JoinError),
}

type SigningResult<T> = Result<T, SigningError>;

impl MailSigner {
    /// A signer that reads the keys of domains from `store`.
    pub fn new(
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
        options: SigningOptions,
    ) -> Self {
        Self {
            store,
            clock,
            metrics,
            options,
            domains: Mutex::new(LruMap::with_capacity(CACHE_CAPACITY)),
            has_work: Notify::new(),
            creation: tokio::sync::Mutex::default(),
        }
    }

    /// Signs a message in the name of a domain. Returns the header field, to be sent in front of
    /// the message. None if the domain has no published key, or if something fails: mail without a
    /// signature is better than none.
    pub async fn sign(&self, domain: &Domain, text: TextToSign) -> Option<Vec<u8>> {
        let domain = domain.canonical();
        let signed = self.sign_with_key(&domain, text).await;
        signed.unwrap_or_else(|error| {
            log_failure(&domain, &error);
            None
        })
    }

    async fn sign_with_key(
        &self,
        domain: &Domain,
        text: TextToSign,
    ) -> SigningResult<Option<Vec<u8>>> {
        let Some(key) = self.signing_key(domain).await? else {
            return Ok(None);
        };
        let now = self.clock.wall();
        let signed = self
            .options
            .cpu_work
            .run(move || text.hash().sign(&key.key, &key.name, now));
        Ok(Some(signed.await??))
    }

    /// The key that signs for a domain now.
    async fn signing_key(&self, domain: &Domain) -> SigningResult<Option<DomainKey>> {
        let now = self.clock.now();
        let known = self.domains.lock().entry(domain).clone();
        let was_checked = known
            .checked_at
            .is_some_and(|at| now.since(at) < UNPUBLISHED_CHECK_INTERVAL);
        if known.signing.is_some() || was_checked {
            return Ok(known.signing);
        }
        let keys = self.read(domain).await?;
        let published = keys.signing().cloned();
        if published.is_some() || keys.usable.is_empty() {
            // The background loop checks that the record is still there, or creates a first key.
            let mut domains = self.domains.lock();
            let known = domains.entry(domain);
            (known.signing, known.checked_at) = (published.clone(), None);
            self.has_work.notify_one();
            return Ok(published);
        }
        // Later messages do not wait, even if there is no answer.
        self.domains.lock().entry(domain).checked_at = Some(now);
        let look_up = async {
            let keys = self.look_up(domain, keys).await?;
            self.advise(domain, &keys);
            Ok(keys.signing().cloned())
        };
        tokio::select! {
            biased;
            found = look_up => found,
            () = self.clock.sleep(LOOKUP_TIMEOUT) => Ok(None),
        }
    }

    /// Creates keys, and asks the DNS which ones are published. Runs until it is dropped, which is
    /// safe at any point.
    pub async fn run(&self) {
        loop {
            tokio::select! {
                () = self.has_work.notified() => {}
                () = self.clock.sleep(UNPUBLISHED_CHECK_INTERVAL) => {}
            }
            self.check_due().await;
        }
    }

    /// Checks all domains whose check is due.
    pub async fn check_due(&self) {
        let now = self.clock.now();
        let is_due = |known: &CachedDomain| {
            let checked_at = known.checked_at;
            checked_at.is_none_or(|at| now.since(at) >= CHECK_INTERVAL)
        };
        let due: Vec<Domain> = {
            let domains = self.domains.lock();
            let due = domains.iter().filter(|(_, known)| is_due(known));
            due.map(|(domain, _)| domain.clone()).collect()
        };
        let check = async |domain: Domain| match self.keys(&domain).await {
            Ok(keys) => self.advise(&domain, &keys),
            Err(error) => log_failure(&domain, &error),
        };
        stream::iter(due)
            .for_each_concurrent(MAX_CONCURRENT_CHECKS, check)
            .await;
        let domains = self.domains.lock();
        let unreadable = domains.iter().filter(|(_, known)| known.is_unreadable);
        let count = i64::try_from(unreadable.count()).unwrap_or(i64::MAX);
        self.metrics.outbound_keys_unreadable.set(count);
    }

    /// The keys of a domain, with their current DNS records. If a new key is due, it is created,
    /// which may take seconds.
    pub(crate) async fn keys(&self, domain: &Domain) -> SigningResult<DomainKeys> {
        let domain = &domain.canonical();
        let keys = self.look_up(domain, self.read(domain).await?).await?;
        if !keys.is_new_key_due(self.clock.wall()) {
            return Ok(keys);
        }
        match self.create(domain, &keys).await {
            Ok(()) => {}
            // The next key can wait, for example until a data center is back.
            Err(error @ SigningError::Store(_)) if keys.signing().is_some() => {
                log_failure(domain, &error);
                return Ok(keys);
            }
            Err(error) => return Err(error),
        }
        // Another node may have created one at the same time.
        self.look_up(domain, self.read(domain).await?).await
    }

    /// Creates a key for a domain, unless another node has done so meanwhile. Fails while a data
    /// center is unreachable, since that may have the key whose record is published.
    async fn create(&self, domain: &Domain, keys: &DomainKeys) -> SigningResult<()> {
        let _alone = self.creation.lock().await;
        let stored = self.read_everywhere(domain).await?;
        if !stored.has_latest_of(keys) {
            return Ok(());
        }
        // No key is created for a domain that is too long for the name of a DKIM record.
        stored.new_name(domain, self.clock.wall())?;
        let key = self.options.cpu_work.run(self.options.new_key).await?;
        let key = key.map_err(UnusableKey::from)?;
        // Creating the key took long enough for another node to be faster.
        let stored = self.read_everywhere(domain).await?;
        if stored.has_latest_of(keys) {
            let (new, secret) = ((&key, self.clock.wall()), self.options.secret.as_ref());
            let new = stored.new_key(domain, new, secret)?;
            put_signing_keys(&*self.store, domain, vec![new]).await?;
            let replaced = stored.created_before(keys.needed_since());
            remove_signing_keys(&*self.store, domain, &replaced).await?;
        }
        Ok(())
    }

    /// The keys as they are stored.
    async fn read(&self, domain: &Domain) -> SigningResult<DomainKeys> {
        let stored = signing_keys(&*self.store, domain).await?;
        self.decode(domain, stored).await
    }

    /// The keys that any data center has.
    async fn read_everywhere(&self, domain: &Domain) -> SigningResult<DomainKeys> {
        let stored = signing_keys_everywhere(&*self.store, domain).await?;
        self.decode(domain, stored).await
    }

    async fn decode(&self, domain: &Domain, stored: Vec<StoredKey>) -> SigningResult<DomainKeys> {
        if stored.is_empty() {
            return Ok(DomainKeys::default());
        }
        let (domain, secret) = (domain.clone(), self.options.secret);
        let keys = self
            .options
            .cpu_work
            .run(move || DomainKeys::read(&domain, stored, secret.as_ref()));
        Ok(keys.await?)
    }

    /// Looks up the records of the keys, and caches which key signs.
    async fn look_up(&self, domain: &Domain, mut keys: DomainKeys) -> SigningResult<DomainKeys> {
        let found = join_all(keys.usable.iter().map(|key| self.texts(&key.name))).await;
        for (key, found) in keys.usable.iter_mut().zip(found) {
            key.found = Some(found);
        }
        if let Some(unreadable) = &mut keys.unreadable {
            unreadable.found = Some(self.texts(&unreadable.name).await);
        }
        if keys.usable.iter().any(DomainKey::has_appeared) {
            self.record_publication(domain, &mut keys).await?;
        }
        keys.keep_one_for_each_name();
        if let Some(known) = self.domains.lock().peek_mut(domain) {
            known.signing = keys.signing().cloned();
            known.checked_at = Some(self.clock.now());
            known.is_unreadable = known.signing.is_none() && keys.unreadable.is_some();
        }
        Ok(keys)
    }

    async fn texts(&self, name: &KeyName) -> Result<Vec<String>, LookupError> {
        match name.to_string().parse() {
            Ok(name) => self.resolver().texts(&name).await.result,
            Err(_) => Err(LookupError::NoSuchDomain),
        }
    }

    /// Stores when the records of keys were first seen in the DNS.
    async fn record_publication(&self, domain: &Domain, keys: &mut DomainKeys) -> StoreResult<()> {
        let now = self.clock.wall().as_micros();
        // Read again, since another node may have changed or removed a key during the lookup.
        let stored = signing_keys(&*self.store, domain).await?;
        let mut appeared = Vec::new();
        for key in keys.usable.iter_mut().filter(|key| key.has_appeared()) {
            let same = stored.iter().find(|one| one.is_same(&key.stored));
            if let Some(stored) = same {
                key.stored.published_at = stored.published_at.or(Some(now));
                appeared.push(key.stored.clone());
            }
        }
        put_signing_keys(&*self.store, domain, appeared).await
    }

    /// Logs what to publish, if the DNS has no key of a domain.
    fn advise(&self, domain: &Domain, keys: &DomainKeys) {
        let (None, Some(latest)) = (keys.signing(), keys.usable.first()) else {
            return;
        };
        // Without an answer, nothing is known to be missing.
        if matches!(latest.found, Some(Err(LookupError::Failed(_)))) {
            return;
        }
        let now = self.clock.now();
        let mut domains = self.domains.lock();
        let advised_at = &mut domains.entry(domain).advised_at;
        if advised_at.is_some_and(|at| now.since(at) < ADVICE_INTERVAL) {
            return;
        }
        *advised_at = Some(now);
        let text = "mail to other servers is sent without a DKIM signature; publish the key as a \
                    TXT record in the DNS";
        tracing::warn!(
            event = event::SERVICE_ADVICE, %domain, name = %latest.name,
            value = latest.key.record(), "{text}"
        );
    }

    pub(crate) fn resolver(&self) -> &dyn Resolver {
        &*self.options.resolver
    }
}

fn log_failure(domain: &Domain, error: &SigningError) {
    tracing::warn!(
        event = event::OUTBOUND_SIGNING_FAILED, %domain, error = %chain(error),
        "message not signed, or keys not checked"
    );
}

impl TextToSign {
    /// Hashes the rest of the text.
    pub fn hash(mut self) -> HashedMessage {
        self.signer.feed(&self.rest);
        self.signer.finish()
    }
}

impl fmt::Debug for SigningOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SigningOptions").finish_non_exhaustive()
    }
}
