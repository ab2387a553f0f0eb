//! Checks mail from other servers. A message is accepted, marked where users see it, or refused in
//! the session. It is never discarded, and every deferral ends.
//!
//! A checked message is written to the store only when its results are known:
//!
//! 1. `held_message.rs` buffers it, and hashes its body for DKIM.
//! 2. At its end, `judge.rs` asks the DNS, `rspamd.rs`, `block_lists.rs` and `entries.rs`.
//! 3. `decision.rs` has the rules, as one pure function; `seen.rs` ends deferrals.
//! 4. `smtp/checked.rs` passes the message, with results and marks, to the steps of all other mail.

mod alerts;
mod block_lists;
mod counts;
mod decision;
mod entries;
mod filter_answer;
mod held_message;
mod judge;
mod own_names;
mod rspamd;
mod seen;
mod vacation_reply;
mod verdict;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cassmail_directory::Directory;
use cassmail_dns::{RecordCache, RecordSource, is_private};
use cassmail_mail::{Clock, Domain, Moment};
use cassmail_store::directory::Author;
use cassmail_store::sets::{RuleChange, SetOwner, change_inbound_rules};
use cassmail_store::{Store, StoreResult};
use cassmail_telemetry::{InboundPart, Metrics};
use cassmail_wire::{BufferFiles, Peer};

use self::alerts::Alerts;
use self::block_lists::BlockLists;
use self::counts::Counts;
use self::rspamd::Rspamd;
use self::seen::SeenSenders;

pub use counts::COUNTED_DAYS;
pub(crate) use counts::recent_counts;
pub use filter_answer::FilterAnswer;
pub(crate) use held_message::{CompleteMessage, HeldMessage};
pub(crate) use judge::{Arrival, ArrivalRecipient};
pub(crate) use own_names::EntryOwner;
pub use rspamd::RspamdOptions;
pub use vacation_reply::VacationReply;
pub(crate) use verdict::Verdict;

/// Time between two probes of what has failed.
const PROBE_INTERVAL: Duration = Duration::from_secs(10);

/// Time between two saves of the counts.
const SAVE_INTERVAL: Duration = Duration::from_mins(1);

/// A resolver without an uplink answers each question, but with a failure.
const UNANSWERED_FOR_ALERT: u64 = 3;

/// What is done with the results of the checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InboundMode {
    /// They are only written into the header.
    Observe,
    /// Doubtful mail is marked. Only block entries and the content filter refuse mail.
    Mark,
    /// The most doubtful mail is also deferred or refused.
    Enforce,
}

/// Options of the checks.
#[derive(Clone)]
pub struct InboundOptions {
    /// What is done with the results.
    pub mode: InboundMode,
    /// The DNS, without a cache.
    pub dns: Arc<dyn RecordSource>,
    /// Where large messages wait.
    pub buffer_files: Arc<dyn BufferFiles>,
    /// The zones of DNS block lists.
    pub block_lists: Vec<Domain>,
    /// The content filter, if there is one.
    pub rspamd: Option<RspamdOptions>,
}

impl std::fmt::Debug for InboundOptions {
    /// The name of a block list may contain a key.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("InboundOptions")
            .field("mode", &self.mode)
            .finish_non_exhaustive()
    }
}

/// What is checked of the mail of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// A user's mail: only whether the content filter rejects it, and who blocks the user.
    Content,
    /// Also signatures and entries. The address of the client is private, so it says nothing about
    /// the sender: it may be a printer, or a proxy.
    Signatures,
    /// Also the client.
    Everything,
}

/// What the checks of all sessions share.
pub(crate) struct Inbound {
    store: Arc<dyn Store>,
    directory: Directory,
    clock: Arc<dyn Clock>,
    /// The name in `Authentication-Results`, in lower case.
    hostname: String,
    pub(crate) mode: InboundMode,
    dns: RecordCache,
    unanswered: AtomicU64,
    buffer_files: Arc<dyn BufferFiles>,
    pub(crate) block_lists: BlockLists,
    rspamd: Option<Rspamd>,
    seen: SeenSenders,
    pub(crate) counts: Counts,
    pub(crate) alerts: Alerts,
}

impl Inbound {
    /// `process` is a random number, which tells the counts of processes apart.
    pub(crate) fn new(
        (store, directory): (Arc<dyn Store>, Directory),
        clock: Arc<dyn Clock>,
        metrics: &Arc<Metrics>,
        (hostname, process): (&str, u64),
        options: InboundOptions,
    ) -> Self {
        Self {
            hostname: hostname.to_lowercase(),
            mode: options.mode,
            dns: RecordCache::new(options.dns, clock.clone()),
            unanswered: AtomicU64::new(0),
            buffer_files: options.buffer_files,
            block_lists: BlockLists::new(&options.block_lists),
            rspamd: options
                .rspamd
                .map(|options| Rspamd::new(options, clock.clone())),
            seen: SeenSenders::new(store.clone(), clock.clone()),
            counts: Counts::new(store.clone(), clock.clone(), metrics.clone(), process),
            alerts: Alerts::new(metrics.clone()),
            store,
            directory,
            clock,
        }
    }

    pub(crate) fn has_filter(&self) -> bool {
        self.rspamd.is_some()
    }

    /// What is checked of a stranger's mail; none if the client is trusted.
    pub(crate) fn scope_of(peer: &Peer) -> Option<Scope> {
        let address = peer.address.ip();
        if address.is_loopback() || peer.source.is_exempt() {
            return None;
        }
        Some(if is_private(address) {
            Scope::Signatures
        } else {
            Scope::Everything
        })
    }

    /// Probes what has failed, tests the block lists, and saves the counts. Never returns.
    pub(crate) async fn run(&self) {
        // Only nodes that share a store need each other's names.
        let mut is_announced = self.store.address_ttl().is_none();
        let mut save_at = self.clock.now().after(SAVE_INTERVAL);
        let mut test_at = Moment::default();
        loop {
            is_announced = is_announced || self.announce_name().await.is_ok();
            if self.dns.is_down() {
                self.dns.responds().await;
            }
            self.check_dns();
            if self.clock.now() >= test_at || self.block_lists.has_failed() {
                let pause = self.block_lists.test(&self.dns, &self.alerts).await;
                test_at = self.clock.now().after(pause);
            }
            if let Some(rspamd) = &self.rspamd {
                rspamd.probe(&self.alerts).await;
            }
            if self.clock.now() >= save_at {
                self.counts.save().await;
                save_at = self.clock.now().after(SAVE_INTERVAL);
            }
            self.clock.sleep(PROBE_INTERVAL).await;
        }
    }

    /// Lets the other nodes remove results that are forged in the name of this one.
    async fn announce_name(&self) -> StoreResult<()> {
        let rules = self.directory.inbound_rules(&SetOwner::Server).await?;
        if rules.nodes.contains(&self.hostname) {
            return Ok(());
        }
        let change = vec![RuleChange::Node(self.hostname.clone())];
        change_inbound_rules(&*self.store, SetOwner::Server, change, Author::Server).await
    }

    /// Counts the messages in a row for which each look-up has failed.
    fn note_lookups(&self, have_all_failed: bool) {
        if have_all_failed {
            self.unanswered.fetch_add(1, Ordering::Relaxed);
        } else {
            self.unanswered.store(0, Ordering::Relaxed);
        }
    }

    fn check_dns(&self) {
        let failure = if self.dns.is_down() {
            Some("no name server answers")
        } else {
            let is_useless = self.unanswered.load(Ordering::Relaxed) >= UNANSWERED_FOR_ALERT;
            is_useless.then_some("all look-ups for the last messages have failed")
        };
        let text = failure.map(|why| format!("{why}, so senders are not checked"));
        self.alerts.set(InboundPart::Dns, text);
    }
}
