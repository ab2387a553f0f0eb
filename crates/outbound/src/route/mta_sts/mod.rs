//! Fetches and caches the MTA-STS policies of other domains (RFC 8461). A policy names the MX hosts
//! of its domain and requires TLS, so that forged DNS answers cannot redirect or expose mail.
//!
//! A policy is valid from when it was fetched until it expires, whatever the DNS says meanwhile. It
//! is renewed each day, and stored for the next start.
//!
//! Read first: [`StsPolicies::of`].

pub(crate) mod error;
pub(crate) mod policy;

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cassmail_dns::{LookupError, Resolver};
use cassmail_mail::{Domain, Moment, UnixTime};
use cassmail_store::sets::{StoredStsPolicy, change_sts_policies, sts_policies};
use cassmail_store::{Store, StoreResult};
use cassmail_wire::{HttpsClient, HttpsRequest};
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use self::error::FetchError;
use self::policy::{StsMode, policy_id};
pub use self::policy::{StsPolicy, StsPolicyError};
use super::tls_rule::PolicyFault;
use cassmail_mail::{Clock, LruMap};

use super::tls_rule::ServerTrust;
use super::web_server::web_addresses;
use crate::events::{queue_failed, sts_policy_failed};

/// How often the DNS is asked whether a domain has a new policy.
const CHECK_INTERVAL: Duration = Duration::from_hours(1);

/// After a failure, the domain is asked again after this time (RFC 8461 3.3: five minutes or more).
const RETRY_DELAY: Duration = Duration::from_mins(15);

/// After this time, a policy is fetched again although the DNS names no new one, so that it does
/// not expire (RFC 8461 3.3).
const RENEWAL_INTERVAL: Duration = Duration::from_hours(24);

/// A policy is valid at least for this time, whatever its `max_age` says: it has to outlive the
/// attempt that has fetched it, and must not be fetched for each message.
const MIN_POLICY_TTL: Duration = Duration::from_mins(1);

/// Policies of domains that got no mail for this time are not renewed.
const MAX_UNUSED_TIME: Duration = Duration::from_hours(30 * 24);

/// How often policies are renewed, and exchanged with the store.
const SYNC_INTERVAL: Duration = Duration::from_mins(10);

/// The timeout and the maximum bytes for fetching a policy (RFC 8461 3.3).
const FETCH_TIMEOUT: Duration = Duration::from_mins(1);
const MAX_POLICY_SIZE: usize = 64 * 1024;

/// Maximum number of cached domains with a policy, and of those without one.
const CACHE_CAPACITY: usize = 10_000;

/// Maximum bytes of all policies in the store. The most recently used ones are kept.
const MAX_STORED_SIZE: usize = 256 * 1024;

/// The policies of other domains.
pub(crate) struct StsPolicies {
    store: Arc<dyn Store>,
    resolver: Arc<dyn Resolver>,
    /// Fetches policies. Without a client, only the policies in the store are known.
    web: Option<Arc<dyn HttpsClient>>,
    clock: Arc<dyn Clock>,
    domains: Mutex<DomainCache>,
    /// Whether the policies of the store were read.
    loaded: OnceCell<()>,
    /// Whether a policy was fetched that the store does not have.
    is_changed: AtomicBool,
}

/// The cached domains.
struct DomainCache {
    /// Separate from `recent`, so that mail to many domains displaces no policy.
    with_policy: LruMap<Domain, SharedDomain>,
    recent: LruMap<Domain, SharedDomain>,
}

/// Each domain has a lock, so that its policy is fetched once.
type SharedDomain = Arc<tokio::sync::Mutex<CachedDomain>>;

#[derive(Debug, Default)]
struct CachedDomain {
    fetched: Option<FetchedPolicy>,
    /// What is wrong with the policy that the domain has now.
    fault: Option<PolicyFault>,
    /// When the DNS is asked again.
    check_at: Moment,
    /// Whether the domain had a valid policy after the last check. If that expires, the next check
    /// is due.
    was_valid: bool,
}

impl CachedDomain {
    fn is_valid(&self, now: UnixTime) -> bool {
        self.fetched.as_ref().is_some_and(|one| one.is_valid(now))
    }
}

#[derive(Debug, Clone)]
struct FetchedPolicy {
    id: String,
    policy: Arc<StsPolicy>,
    fetched_at: UnixTime,
    used_at: UnixTime,
}

impl StsPolicy {
    /// What the policy says about a mail server of its domain.
    pub(crate) fn trust(&self, host: &Domain) -> ServerTrust {
        let is_enforced = match self.mode {
            StsMode::Enforce => true,
            StsMode::Testing => false,
            StsMode::None => return ServerTrust::Unknown,
        };
        ServerTrust::MtaSts {
            is_enforced,
            is_listed: self.lists(host),
        }
    }
}

impl FetchedPolicy {
    fn is_valid(&self, now: UnixTime) -> bool {
        now < self
            .fetched_at
            .after(self.policy.max_age.max(MIN_POLICY_TTL))
    }

    /// Whether the policy has to be renewed. One with a short lifetime is renewed after half of it.
    fn is_old(&self, now: UnixTime) -> bool {
        now.since(self.fetched_at) >= RENEWAL_INTERVAL.min(self.policy.max_age / 2)
    }

    fn stored(&self, domain: &Domain) -> StoredStsPolicy {
        StoredStsPolicy {
            domain: domain.clone(),
            id: self.id.clone(),
            text: self.policy.to_string(),
            fetched_at: self.fetched_at,
            used_at: self.used_at,
        }
    }

    /// Parses a stored policy; none if the text is malformed, and then it is fetched again.
    fn of_stored(stored: StoredStsPolicy) -> Option<Self> {
        Some(Self {
            policy: Arc::new(stored.text.parse().ok()?),
            id: stored.id,
            fetched_at: stored.fetched_at,
            used_at: stored.used_at,
        })
    }
}

impl StsPolicies {
    /// Fetches policies with `web`. Without it, only the policies in the store are known.
    pub(crate) fn new(
        store: Arc<dyn Store>,
        resolver: Arc<dyn Resolver>,
        web: Option<Arc<dyn HttpsClient>>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self {
            store,
            resolver,
            web,
            clock,
            domains: Mutex::new(DomainCache {
                with_policy: LruMap::with_capacity(CACHE_CAPACITY),
                recent: LruMap::with_capacity(CACHE_CAPACITY),
            }),
            loaded: OnceCell::new(),
            is_changed: AtomicBool::new(false),
        }
    }

    /// The policy of a domain for mail that is sent now; none if it has none. If a policy has to be
    /// fetched first, this takes a minute at most.
    pub(crate) async fn of(&self, domain: &Domain) -> Option<Arc<StsPolicy>> {
        self.load().await;
        let domain = domain.canonical();
        let shared = self.known(&domain);
        let mut known = shared.lock().await;
        self.check(&domain, &mut known).await;
        let now = self.clock.wall();
        let fetched = known.fetched.as_mut().filter(|one| one.is_valid(now))?;
        fetched.used_at = now;
        self.cache_policy(&domain, &shared);
        Some(Arc::clone(&fetched.policy))
    }

    /// What is wrong with the policy of a domain for which [`StsPolicies::of`] has found none; none
    /// if the domain has published none.
    pub(crate) async fn fault(&self, domain: &Domain) -> Option<PolicyFault> {
        let known = self.known(&domain.canonical());
        let known = known.lock().await;
        known.fault
    }

    fn known(&self, domain: &Domain) -> SharedDomain {
        let mut domains = self.domains.lock();
        let with_policy = domains.with_policy.peek(domain).cloned();
        with_policy.unwrap_or_else(|| Arc::clone(domains.recent.entry(domain)))
    }

    /// Caches a domain among those that have a policy.
    fn cache_policy(&self, domain: &Domain, known: &SharedDomain) {
        *self.domains.lock().with_policy.entry(domain) = Arc::clone(known);
    }

    /// Fetches the policy of a domain if it may have changed, or has expired (RFC 8461 5.1).
    async fn check(&self, domain: &Domain, known: &mut CachedDomain) {
        let Some(web) = self.web.as_deref() else {
            return;
        };
        let has_expired = known.was_valid && !known.is_valid(self.clock.wall());
        if self.clock.now() < known.check_at && !has_expired {
            return;
        }
        let published = self.published(domain).await;
        let now = self.clock.wall();
        let valid = known.fetched.as_ref().filter(|one| one.is_valid(now));
        let is_old = valid.is_some_and(|one| one.is_old(now));
        let new_id = match &published {
            Ok(Some(id)) if valid.is_none_or(|one| one.id != *id) => Some(id.clone()),
            _ => None,
        };
        let mut pause = if published.is_ok() {
            CHECK_INTERVAL
        } else {
            RETRY_DELAY
        };
        if published.is_ok() {
            known.fault = None;
        }
        if is_old || new_id.is_some() {
            match self.fetch(domain, web).await {
                Ok(policy) => {
                    let id = new_id.or_else(|| valid.map(|one| one.id.clone()));
                    let used_at = known.fetched.as_ref().map_or(now, |one| one.used_at);
                    known.fetched = Some(FetchedPolicy {
                        id: id.unwrap_or_default(),
                        policy: Arc::new(policy),
                        fetched_at: self.clock.wall(),
                        used_at,
                    });
                    self.is_changed.store(true, Ordering::SeqCst);
                }
                Err(error) => {
                    sts_policy_failed(domain, &error, valid.is_some());
                    known.fault = Some(PolicyFault::from(&error));
                    pause = RETRY_DELAY;
                }
            }
        }
        known.check_at = self.clock.now().after(pause);
        known.was_valid = known.is_valid(self.clock.wall());
    }

    /// The ID of the current policy of a domain, from the DNS; none if it has no policy.
    async fn published(&self, domain: &Domain) -> Result<Option<String>, LookupError> {
        let Ok(name) = format!("_mta-sts.{domain}").parse() else {
            return Ok(None);
        };
        match self.resolver.texts(&name).await.result {
            Ok(texts) => Ok(policy_id(&texts).map(str::to_owned)),
            Err(error @ LookupError::Failed(_)) => Err(error),
            Err(_) => Ok(None),
        }
    }

    async fn fetch(&self, domain: &Domain, web: &dyn HttpsClient) -> Result<StsPolicy, FetchError> {
        let host = format!("mta-sts.{domain}");
        let name = host.parse().map_err(|_| LookupError::NoSuchDomain)?;
        let file = web.get(HttpsRequest {
            to: web_addresses(&*self.resolver, &name).await?,
            host,
            path: "/.well-known/mta-sts.txt".to_owned(),
            max_size: MAX_POLICY_SIZE,
            timeout: FETCH_TIMEOUT,
        });
        let file = file.await?;
        // Untrusted users may be able to publish other files on that server, but no plain text.
        let media_type = file.media_type.split(';').next().unwrap_or_default();
        if !media_type.trim().eq_ignore_ascii_case("text/plain") {
            return Err(FetchError::NotText);
        }
        let text = std::str::from_utf8(&file.content).map_err(|_| FetchError::NotText)?;
        Ok(text.parse()?)
    }
}

/// Sharing policies through the store.
impl StsPolicies {
    /// Reads the stored policies before the first message. They are missing while the store does
    /// not answer.
    async fn load(&self) {
        if let Err(error) = self.loaded.get_or_try_init(|| self.read_store()).await {
            queue_failed(&error);
        }
    }

    /// Reads the policies that other nodes have fetched meanwhile.
    async fn reload(&self) {
        if self.loaded.initialized()
            && let Err(error) = self.read_store().await
        {
            queue_failed(&error);
        }
    }

    /// Adopts the policies of the store that are newer than those known here.
    async fn read_store(&self) -> StoreResult<()> {
        for stored in sts_policies(&*self.store).await? {
            let domain = stored.domain.clone();
            let shared = self.known(&domain);
            // A domain that is locked is being checked.
            if let Ok(mut known) = shared.try_lock()
                && known.fetched.as_ref().map(|own| own.fetched_at) < Some(stored.fetched_at)
                && let Some(newer) = FetchedPolicy::of_stored(stored)
            {
                known.fetched = Some(newer);
                self.cache_policy(&domain, &shared);
            }
        }
        Ok(())
    }

    /// Renews policies and shares them through the store. Runs until it is dropped.
    pub(crate) async fn run(&self) {
        loop {
            self.clock.sleep(SYNC_INTERVAL).await;
            self.reload().await;
            self.renew().await;
            self.save().await;
        }
    }

    /// Fetches policies again that would expire, although no mail needs them now.
    async fn renew(&self) {
        let all = self.all();
        for (domain, known) in all {
            let mut known = known.lock().await;
            let now = self.clock.wall();
            let is_due = known.fetched.as_ref().is_some_and(|one| {
                one.is_valid(now) && one.is_old(now) && now.since(one.used_at) < MAX_UNUSED_TIME
            });
            if is_due {
                self.check(&domain, &mut known).await;
            }
        }
    }

    fn all(&self) -> Vec<(Domain, SharedDomain)> {
        let domains = self.domains.lock();
        let all = domains.with_policy.iter();
        all.map(|(domain, known)| (domain.clone(), Arc::clone(known)))
            .collect()
    }

    /// Stores new policies, in addition to those of other nodes.
    pub(crate) async fn save(&self) {
        if !self.is_changed.swap(false, Ordering::SeqCst) {
            return;
        }
        if let Err(error) = self.try_to_save().await {
            self.is_changed.store(true, Ordering::SeqCst);
            queue_failed(&error);
        }
    }

    async fn try_to_save(&self) -> StoreResult<()> {
        let mut own = Vec::new();
        for (domain, known) in self.all() {
            if let Some(fetched) = &known.lock().await.fetched {
                own.push(fetched.stored(&domain));
            }
        }
        let add = |stored| latest([stored, own].concat(), self.clock.wall());
        change_sts_policies(&*self.store, add).await
    }
}

/// The latest valid policy of each domain, up to [`MAX_STORED_SIZE`].
fn latest(mut all: Vec<StoredStsPolicy>, now: UnixTime) -> Vec<StoredStsPolicy> {
    all.sort_unstable_by_key(|one| (one.domain.clone(), Reverse((one.fetched_at, one.used_at))));
    all.dedup_by(|other, first| other.domain == first.domain);
    let is_valid = |one: &StoredStsPolicy| {
        FetchedPolicy::of_stored(one.clone()).is_some_and(|one| one.is_valid(now))
    };
    all.retain(is_valid);
    all.sort_unstable_by_key(|one| Reverse(one.used_at));
    let mut size = 0;
    let fits = |one: &&StoredStsPolicy| {
        size += one.domain.as_str().len() + one.id.len() + one.text.len();
        size <= MAX_STORED_SIZE
    };
    let kept = all.iter().take_while(fits).count();
    all.truncate(kept);
    all
}

#[cfg(test)]
mod tests;
