//! Knows the MTA-STS policies of other domains (RFC 8461): which mail servers are theirs, and that
//! these have TLS. So no one on the way can redirect or read their mail by forging the DNS.
//!
//! A policy counts from when it was fetched until its time is over, whatever the DNS says
//! meanwhile. It is renewed each day, and the store has it for the next start.

mod policy;

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cassmail_dns::{LookupError, Resolver};
use cassmail_mail::{Domain, Moment, UnixTime};
use cassmail_store::{Store, StoreResult, StoredStsPolicy, change_sts_policies, sts_policies};
use cassmail_wire::{HttpsClient, HttpsError, HttpsRequest};
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use self::policy::{StsMode, policy_id};
pub use self::policy::{StsPolicy, StsPolicyError};
use cassmail_mail::{Clock, LruMap};

use super::tls_rule::ServerTrust;
use super::web_server::web_addresses;
use crate::events::{queue_failed, sts_policy_failed};

/// The DNS is asked this often whether a domain has another policy.
const CHECK_INTERVAL: Duration = Duration::from_hours(1);

/// After a failure, the domain is asked again after this time (RFC 8461 3.3: five minutes or more).
const RETRY_DELAY: Duration = Duration::from_mins(15);

/// After this time, a policy is fetched again although the DNS names no new one, so that it does
/// not expire (RFC 8461 3.3).
const RENEWAL_INTERVAL: Duration = Duration::from_hours(24);

/// A policy holds at least for this time, whatever its `max_age` says: it has to outlive the
/// attempt that has fetched it, and must not be fetched for each message.
const MIN_POLICY_TTL: Duration = Duration::from_mins(1);

/// Policies of domains that got no mail for this time are not renewed.
const MAX_UNUSED_TIME: Duration = Duration::from_hours(30 * 24);

/// The time between two visits of the renewal, and between two of the store.
const SYNC_INTERVAL: Duration = Duration::from_mins(10);

/// The limits for fetching a policy (RFC 8461 3.3).
const FETCH_TIMEOUT: Duration = Duration::from_mins(1);
const MAX_POLICY_SIZE: usize = 64 * 1024;

/// Domains that are remembered with a policy, and as many others.
const CACHE_CAPACITY: usize = 10_000;

/// The octets of all policies in the store, at most. The latest ones are kept.
const MAX_STORED_SIZE: usize = 256 * 1024;

/// The policies of other domains.
pub(crate) struct StsPolicies {
    store: Arc<dyn Store>,
    resolver: Arc<dyn Resolver>,
    /// Without it, only what the store has is known.
    web: Option<Arc<dyn HttpsClient>>,
    clock: Arc<dyn Clock>,
    domains: Mutex<DomainCache>,
    /// Whether the policies of the store were read.
    loaded: OnceCell<()>,
    /// Whether a policy was fetched that the store does not have.
    is_changed: AtomicBool,
}

/// The domains that are remembered.
struct DomainCache {
    /// Separate from the others, so that mail to many domains displaces no policy.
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
    /// Whether it had a valid policy after the last check. If that expires, the next check is due.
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

/// What is wrong with a policy, in the words of reports (RFC 8460 4.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PolicyFault {
    /// Its web server does not have it.
    NotFetched,
    /// Its web server has another certificate.
    BadCertificate,
    /// It is malformed.
    Invalid,
}

/// Why a domain that has a policy does not show it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FetchError {
    #[error("its web server was not found")]
    Lookup(#[from] LookupError),
    #[error(transparent)]
    Https(#[from] HttpsError),
    #[error("the file is not a plain text")]
    NotText,
    #[error("the policy is malformed")]
    Malformed(#[from] StsPolicyError),
}

impl From<&FetchError> for PolicyFault {
    fn from(error: &FetchError) -> Self {
        match error {
            FetchError::Https(HttpsError::Certificate(_)) => Self::BadCertificate,
            FetchError::Lookup(_) | FetchError::Https(_) => Self::NotFetched,
            FetchError::NotText | FetchError::Malformed(_) => Self::Invalid,
        }
    }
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

    /// Policies with a short life are renewed in the middle of it.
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

    /// None if the text is no policy; then it is fetched again.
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
    /// Fetches policies with `web`. Without it, only those are known that the store has.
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

    /// Remembers a domain among those that have a policy.
    fn cache_policy(&self, domain: &Domain, known: &SharedDomain) {
        *self.domains.lock().with_policy.entry(domain) = Arc::clone(known);
    }

    /// Asks the domain for its policy if that may have changed, or has expired (RFC 8461 5.1).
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

    /// The number of the policy that the domain has now; none if it has none.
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
        // Others may be able to publish files there, but no plain texts.
        let media_type = file.media_type.split(';').next().unwrap_or_default();
        if !media_type.trim().eq_ignore_ascii_case("text/plain") {
            return Err(FetchError::NotText);
        }
        let text = std::str::from_utf8(&file.content).map_err(|_| FetchError::NotText)?;
        Ok(text.parse()?)
    }
}

/// What stays after a restart.
impl StsPolicies {
    /// Reads the policies of the store before the first message. While the store does not answer,
    /// they are missing.
    async fn load(&self) {
        if let Err(error) = self.loaded.get_or_try_init(|| self.read_store()).await {
            queue_failed(&error);
        }
    }

    /// Learns the policies that other nodes have fetched since.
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

    /// Renews policies and shares them through the store, until it is dropped.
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

    /// Saves new policies, beside those of other nodes.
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

/// The latest policy of each domain that is still valid, as many as the store takes.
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
