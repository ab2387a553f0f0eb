//! Sends TLS reports (TLSRPT, RFC 8460): tells other domains once a day how TLS with their mail
//! servers has worked, if they ask for it in the DNS. So they learn of an expired certificate or an
//! attack that only this server sees.
//!
//! ```text
//!  connections --> NewSessions --every ten minutes--> store --next day--> report
//! ```
//!
//! Each node stores its own counts, and a few at a time look for reports that are due. The first
//! node sends the report and records that. If two come at the same moment, the domain gets two
//! reports with the same ID.
//!
//! Read first: `Outbound::report_tls` in `sending.rs`.

mod day;
mod error;
mod record;
mod report;
mod sending;
mod sessions;

use std::sync::Arc;

use cassmail_dns::{LookupError, Resolver};
use cassmail_mail::{Clock, Domain, LruMap};
use cassmail_store::sets::{TlsDay, add_tls_sessions, tls_sessions};
use cassmail_store::{ErrorKind, Reason, Store, StoreError, StoreResult};
use futures_util::{StreamExt as _, stream};
use parking_lot::Mutex;

use self::day::{day_of, due_at};
use self::sessions::NewSessions;
use crate::backoff::Backoff;
use crate::events::queue_failed;

pub(crate) use self::error::ReportError;
pub(crate) use self::record::ReportUri;
pub use self::record::{TlsReportRecord, TlsReportRecordError};
pub(crate) use self::sessions::{PolicyKind, ResultType, SessionFailure};

/// Maximum number of domains in each cache: of who wants reports, and of failed reports.
const CACHE_CAPACITY: usize = 20_000;

/// Maximum number of domains whose TLSRPT record is looked up at the same time.
const MAX_CONCURRENT_LOOKUPS: usize = 8;

/// Counts how TLS works, and knows which reports are due.
pub(crate) struct TlsReports {
    store: Arc<dyn Store>,
    resolver: Arc<dyn Resolver>,
    clock: Arc<dyn Clock>,
    /// The name of this server.
    hostname: Domain,
    new: Mutex<NewSessions>,
    /// The random number under which this process stores its counts; locked during a write.
    writer: tokio::sync::Mutex<Option<u64>>,
    /// The day on which the record of a domain was looked up, and whether the domain wants reports.
    asked: Mutex<LruMap<Domain, Option<(u64, bool)>>>,
    /// The domains to which no report could be sent.
    failed: Mutex<LruMap<Domain, Backoff>>,
}

impl TlsReports {
    pub(crate) fn new(
        store: Arc<dyn Store>,
        resolver: Arc<dyn Resolver>,
        clock: Arc<dyn Clock>,
        hostname: Domain,
    ) -> Self {
        Self {
            store,
            resolver,
            clock,
            hostname,
            new: Mutex::default(),
            writer: tokio::sync::Mutex::default(),
            asked: Mutex::new(LruMap::with_capacity(CACHE_CAPACITY)),
            failed: Mutex::new(LruMap::with_capacity(CACHE_CAPACITY)),
        }
    }

    /// Counts a connection to a mail server of a domain, or an attempt.
    pub(crate) fn count(
        &self,
        domain: &Domain,
        policy: PolicyKind,
        failure: Option<SessionFailure>,
    ) {
        let today = self.today();
        let known = self
            .asked
            .lock()
            .peek(&domain.canonical())
            .copied()
            .flatten();
        if known != Some((today, false)) {
            self.new.lock().count(today, domain, policy, failure);
        }
    }

    fn today(&self) -> u64 {
        day_of(self.clock.wall())
    }
}

/// The counts in the store.
impl TlsReports {
    /// Prepares the new counts for saving: drops the unwanted ones, and adds the addresses of this
    /// server.
    async fn complete(&self) {
        self.forget_unwanted().await;
        if self.new.lock().is_empty() {
            return;
        }
        // Other servers know this one by these addresses.
        if let Ok(addresses) = self.resolver.addresses(&self.hostname).await.result {
            self.new.lock().set_sender(&addresses);
        }
    }

    /// Forgets the counts of domains that want no reports, as most do.
    async fn forget_unwanted(&self) {
        let today = self.today();
        let domains = self.new.lock().domains();
        let ask = async |domain: Domain| {
            let known = self.asked.lock().peek(&domain).copied().flatten();
            let wants_reports = match known {
                Some((day, wants_reports)) if day == today => wants_reports,
                _ => match self.record(&domain).await {
                    Ok(record) => record.is_some(),
                    // The record is looked up again before the report is sent.
                    Err(_) => return,
                },
            };
            *self.asked.lock().entry(&domain) = Some((today, wants_reports));
            if !wants_reports {
                self.new.lock().forget(&domain);
            }
        };
        stream::iter(domains)
            .for_each_concurrent(MAX_CONCURRENT_LOOKUPS, ask)
            .await;
    }

    /// The record with which a domain asks for reports; none if it does not.
    async fn record(&self, domain: &Domain) -> Result<Option<TlsReportRecord>, LookupError> {
        let Ok(name) = format!("_smtp._tls.{domain}").parse() else {
            return Ok(None);
        };
        match self.resolver.texts(&name).await.result {
            Ok(texts) => Ok(TlsReportRecord::among(&texts)),
            Err(error @ LookupError::Failed(_)) => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// Adds the new counts to those of the store.
    async fn save(&self) {
        let new = std::mem::take(&mut *self.new.lock());
        if new.is_empty() {
            return;
        }
        let saved = self.add(new.days()).await;
        if let Err(error) = saved {
            queue_failed(&error);
            self.new.lock().put_back(new);
        }
    }

    async fn add(&self, days: Vec<TlsDay>) -> StoreResult<()> {
        let mut known = self.writer.lock().await;
        let writer = known.map_or_else(getrandom::u64, Ok).map_err(|error| {
            let kind = ErrorKind::Unavailable(Reason::Engine);
            StoreError::caused(kind, "get random numbers", error)
        })?;
        add_tls_sessions(&*self.store, *known.insert(writer), days).await
    }

    /// The days of which reports are due now: those of yesterday. Older ones would come too late
    /// (RFC 8460 5.5).
    async fn due(&self) -> StoreResult<Vec<TlsDay>> {
        let (now, wall) = (self.clock.now(), self.clock.wall());
        let yesterday = day_of(wall).saturating_sub(1);
        let mut days = tls_sessions(&*self.store).await?;
        let failed = self.failed.lock();
        days.retain(|one| {
            let pauses = failed.peek(&one.domain);
            let pauses = pauses.is_some_and(|backoff| backoff.is_pausing(now));
            let is_due = due_at(one) <= wall;
            one.day == yesterday && !one.is_reported && is_due && !pauses
        });
        Ok(days)
    }

    /// Records that the report of a day needs no more attempts.
    async fn finish(&self, day: &TlsDay) -> StoreResult<()> {
        *self.failed.lock().entry(&day.domain) = Backoff::default();
        let reported = TlsDay {
            day: day.day,
            domain: day.domain.clone(),
            is_reported: true,
            policies: Vec::new(),
        };
        self.add(vec![reported]).await
    }

    /// Defers a report that could not be sent. Returns whether this is the first failure since the
    /// last success.
    fn schedule_deferral(&self, day: &TlsDay) -> bool {
        let mut failed = self.failed.lock();
        let backoff = failed.entry(&day.domain);
        let is_new = !backoff.has_failed();
        backoff.fail(self.clock.now());
        is_new
    }
}

#[cfg(test)]
mod tests;
