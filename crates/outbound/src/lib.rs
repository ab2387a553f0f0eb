//! Sends the mail in the queue to other servers: schedules, routes, delivers, defers and bounces.
//!
//! # From the 250 to the result
//!
//! 1. **Enqueue** (`enqueue/`). While the SMTP service receives a message, [`queue_parts`] groups
//!    its remote recipients into queue entries, and [`MailSigner::sign`] adds DKIM. The service
//!    commits message and entries, calls [`Outbound::accepted`], and answers 250.
//! 2. **Schedule** (`queue/`). `Outbound::accepted` gives new entries to the scheduler;
//!    `Outbound::read_queue` loads those that become due later. `Scheduler::next` chooses entries
//!    and a connection, and `Outbound::dispatch` hands them to an idle connection or to a task.
//! 3. **Route** (`route/`). The task, `Outbound::open` in `deliver/`, reads the entries.
//!    `Router::find` returns the MX hosts or the smarthost, each with its `TlsRule`.
//! 4. **Deliver** (`deliver/`). `OutboundHandler::connect_next` requests a connection, and the
//!    [`OutboundHandler`] gives the SMTP client session its envelope and text. `Refusal::judge`
//! says
//!    what a refusal means, and `OpenAttempt::next_host` chooses the next MX.
//! 5. **Decide** (`deliver/`). `Outbound::finish_attempt` ends the attempt. `AttemptOutcome::new`
//!    says for each recipient whether it is sent, deferred or bounced.
//! 6. **Bounce** (`dsn/`). `Outbound::bounce_failed` handles what was rejected or has expired.
//!    `Outbound::send_dsn` stores the DSN for the sender, also one about a delay or a success.
//! 7. **Record or defer** (`deliver/`, `queue/`). `Outbound::record_outcome` writes the results. A
//!    deferred entry returns to step 2 at the time that `RetryRule::next` gives. Mail for paused or
//!    dead servers is deferred without an attempt, by `Outbound::run_deferrals`.
//!
//! # What keeps the promise of the 250
//!
//! A message is in the store's queue from its acceptance on. So all that is in memory here can be
//! lost: the queue is read again.
//!
//! 1. An entry is with at most one connection at a time (`Scheduler`).
//! 2. The final dot needs a permission, which a process that may have been replaced does not get
//!    (`Outbound::may_send_final_dot`).
//! 3. A result is recorded before the next transaction. Until the store has confirmed it, the entry
//!    is not tried again: that would be a duplicate.
//! 4. A DSN is in the sender's mailbox before the failure is recorded. Its ID follows from entry
//!    and attempt, so a repetition adds nothing (`dsn_id`).
//!
//! Next to this path, `abuse/` holds senders and suppresses dead addresses, `control/` and
//! `dns_check/` serve administrators, and `tls_reports/` sends TLS reports.
//!
//! Not here, on purpose: the SMTP dialogue (`cassmail-smtp`), sockets and TLS (`cassmail-net`), who
//! may send (`cassmail-service`), and how the queue is stored and taken over from a dead node
//! (`cassmail-store` and its engines).
//!
//! Read first: [`Outbound::run`] in `outbound.rs`, then `queue/scheduler.rs` and
//! `deliver/verdict.rs`.

mod abuse;
mod context;
mod control;
mod cpu_work;
mod deliver;
mod dns_check;
mod dsn;
mod enqueue;
mod events;
mod options;
mod queue;
mod route;
#[cfg(test)]
mod testing;
mod tls_reports;

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use cassmail_mail::{Clock, Domain, EntryId, Moment, Random, UnixTime};
use cassmail_smtp::client::Session;
use cassmail_smtp::server;
use cassmail_store::{ErrorKind, Queue, Reason, SendingStops, Store, StoreError, StoreResult};
use cassmail_wire::{
    ConnectionEnd, ConnectionRequest, ConnectionRequests, Handler, HttpsClient, Peer,
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, mpsc, oneshot, watch};

use abuse::sender_watch::SenderWatch;
use abuse::suppression::UnknownRecipients;
use control::activity::Activity;
use control::counts::QueueCounts;
use control::other_nodes::OtherNodes;
use control::queue_view::NextEntries;
use deliver::tasks::Task;
use events::OutboundEvents;
use queue::connections::ConnectionId;
use queue::defer::Deferral;
use queue::new_messages::NewMessages;
use queue::scheduler::{Scheduler, SchedulerLimits};
use route::host_status::HostStatusCache;
use route::router::Router;
use tls_reports::TlsReports;

pub use context::{EndReservation, MailboxQuotas, OutboundContext, OutboundSetup, TraceSink};
pub use control::counts::WaitingByAge;
pub use control::queue_control::QueueAction;
pub use control::queue_control::hint_may_match_domain;
pub use control::queue_view::{DestinationState, DestinationSummary, QueueView};
pub use cpu_work::CpuWork;
pub use deliver::handler::OutboundHandler;
pub use dns_check::{DnsCheck, DnsRecord, RecipientRoute, RecordState, RouteHost};
pub use dsn::report::{Dsn, DsnKind, HeaderCopy, ReturnedContent};
pub use dsn::reporting::{dsn_for_accounts, store_generated_message};
pub use enqueue::forwarding::{ForwardedMessage, Forwarder, forwarded_by_value};
pub use enqueue::line_folder::LineFolder;
pub use enqueue::recipient_check::{RECIPIENT_CHECK_TIMEOUT, RecipientCheck};
pub use enqueue::remote_recipients::queue_parts;
pub use enqueue::return_address::is_return_address;
pub use enqueue::signing::{MailSigner, SigningOptions, TextToSign, remove_domain_keys};
pub use enqueue::text_scan::{OutgoingText, TextScan};
pub use options::{DomainRoute, OutboundMode, OutboundOptions, Smarthost, SmarthostTls};
pub use route::mta_sts::{StsPolicy, StsPolicyError};
pub use route::smarthost_login::{SmarthostLogin, TokenSource, scram_nonce};
pub use tls_reports::{TlsReportRecord, TlsReportRecordError};

/// Maximum number of queue entries in memory. Each needs about half a KiB.
const MAX_LOADED_ENTRIES: usize = 20_000;

/// Maximum number of queue entries in memory for one provider.
const MAX_LOADED_PER_PROVIDER: usize = 1000;

/// How often it is checked whether the name server validates DNSSEC.
const DNSSEC_CHECK_INTERVAL: Duration = Duration::from_hours(1);

/// Maximum number of entries in each cache of providers, destinations, hosts, senders and unknown
/// recipients.
const CACHE_CAPACITY: usize = 10_000;

/// Sends the mail in the queue of a store.
///
/// [`Outbound::run`] schedules the deliveries, and the driver of these [`ConnectionRequests`] opens
/// the connections. Both have to run.
pub struct Outbound {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    trusted_time: Box<dyn Fn() -> UnixTime + Send + Sync>,
    router: Router,
    forwarder: Arc<Forwarder>,
    quotas: Arc<dyn MailboxQuotas>,
    options: OutboundOptions,
    events: OutboundEvents,
    state: Mutex<State>,
    /// Wakes the loop that runs `State::tasks`.
    has_tasks: Notify,
    /// Wakes the loop that writes `State::deferrals`.
    has_deferrals: Notify,
    /// Wakes the queue reader: the store has entries that have to be loaded now.
    has_not_loaded: Notify,
    /// Whether the next scan has to begin at the front of the queue.
    is_rescan_due: AtomicBool,
    /// How often an administrator has changed the queue.
    actions: AtomicU64,
    counts: Mutex<QueueCounts>,
    /// When the first entry was due at the last full scan.
    front: Mutex<Option<UnixTime>>,
    /// Held senders, paused providers and suppressed addresses, cached from the store.
    stops: Mutex<SendingStops>,
    /// Locked while `stops` is changed.
    changing_stops: tokio::sync::Mutex<()>,
    /// The latest statuses of the other nodes.
    other_nodes: Mutex<OtherNodes>,
    tls_reports: TlsReports,
    /// Signs DSNs and TLS reports; none if nothing is signed.
    signer: Option<Arc<MailSigner>>,
    /// Posts TLS reports.
    web: Option<Arc<dyn HttpsClient>>,
    requests: mpsc::Sender<OutboundRequest>,
    requested: tokio::sync::Mutex<mpsc::Receiver<OutboundRequest>>,
    is_stopping: watch::Sender<bool>,
}

/// A connection to open.
type OutboundRequest = ConnectionRequest<Session, OutboundHandler>;

/// The mutable state of sending. One lock guards all of it, so that no entry is sent twice.
struct State {
    scheduler: Scheduler,
    hosts: HostStatusCache,
    senders: SenderWatch,
    unknown: UnknownRecipients,
    new_messages: NewMessages,
    next_entries: NextEntries,
    /// Adds jitter to retries, and chooses between MX hosts of equal preference.
    random: Random,
    tasks: VecDeque<Task>,
    deferrals: VecDeque<Deferral>,
    /// What each connection waits for until it is ready for a transaction.
    activities: HashMap<ConnectionId, Activity>,
    /// Idle connections that wait for entries.
    idle: HashMap<ConnectionId, oneshot::Sender<Vec<EntryId>>>,
}

impl Outbound {
    /// Creates the sender. `seed` is any random number. Nothing happens before [`Outbound::run`].
    pub fn new(context: OutboundContext, setup: OutboundSetup, seed: u64) -> Self {
        let router = Router::new(&context, &setup);
        let tls_reports = TlsReports::new(
            context.store.clone(),
            setup.resolver,
            context.clock.clone(),
            setup.options.hostname.clone(),
        );
        let options = setup.options;
        let limits = SchedulerLimits {
            connections: options.connections.max(1),
            per_provider: options.per_provider.max(1),
            entries: MAX_LOADED_ENTRIES,
            entries_per_provider: MAX_LOADED_PER_PROVIDER,
            cache_capacity: CACHE_CAPACITY,
        };
        // There are never more requests than connections.
        let (requests, requested) = mpsc::channel(limits.connections);
        Self {
            store: context.store,
            clock: context.clock,
            trusted_time: context.trusted_time,
            router,
            forwarder: context.forwarder,
            quotas: context.quotas,
            events: OutboundEvents {
                metrics: context.metrics,
                trace: context.trace,
            },
            state: Mutex::new(State {
                scheduler: Scheduler::new(limits),
                hosts: HostStatusCache::new(CACHE_CAPACITY),
                senders: SenderWatch::new(CACHE_CAPACITY),
                unknown: UnknownRecipients::new(CACHE_CAPACITY),
                new_messages: NewMessages::default(),
                next_entries: NextEntries::new(),
                random: Random::new(seed),
                tasks: VecDeque::new(),
                deferrals: VecDeque::new(),
                activities: HashMap::new(),
                idle: HashMap::new(),
            }),
            has_tasks: Notify::new(),
            has_deferrals: Notify::new(),
            has_not_loaded: Notify::new(),
            is_rescan_due: AtomicBool::new(false),
            actions: AtomicU64::new(0),
            counts: Mutex::default(),
            front: Mutex::default(),
            stops: Mutex::default(),
            changing_stops: tokio::sync::Mutex::default(),
            other_nodes: Mutex::default(),
            tls_reports,
            signer: context.signer,
            web: setup.web,
            requests,
            requested: tokio::sync::Mutex::new(requested),
            is_stopping: watch::Sender::new(false),
            options,
        }
    }

    /// Reads the queue and delivers its entries. Mail for domains that have been added to this
    /// server goes to a server session whose handler `local` creates. Ends after
    /// [`Outbound::stop`], when nothing is left to record.
    pub async fn run<H>(self: &Arc<Self>, local: impl Fn(Peer) -> H)
    where
        H: Handler<Session = server::Session>,
    {
        self.read_stops().await;
        tokio::join!(
            self.read_queue(),
            self.run_tasks(&local),
            self.run_deferrals(),
            self.count_queue(),
            self.follow_stops(),
            self.run_policies(),
            self.exchange_statuses(),
            self.report_tls(),
        );
    }

    /// Keeps the MTA-STS policies and the state of DANE up to date, until this process stops.
    async fn run_policies(&self) {
        let policies = &self.router.policies;
        tokio::select! {
            () = policies.run() => {}
            () = self.watch_dane() => {}
            () = self.stopped() => policies.save().await,
        }
    }

    /// Checks regularly whether DANE can be used, and logs each change. Runs until it is dropped.
    async fn watch_dane(&self) {
        if !self.options.dane {
            return std::future::pending().await;
        }
        let mut last = None;
        loop {
            let dnssec = self.router.resolver.check_dnssec().await;
            if last.replace(dnssec) != Some(dnssec) {
                self.events.dane_changed(dnssec);
            }
            self.clock.sleep(DNSSEC_CHECK_INTERVAL).await;
        }
    }

    /// Stops sending: no new transaction begins, and those in progress are finished.
    pub fn stop(&self) {
        self.is_stopping.send_replace(true);
        let mut state = self.state();
        // Dropping its channel makes an idle connection send QUIT.
        state.idle.clear();
    }

    /// Call this after an administrator has changed queue entries. The change then takes effect
    /// immediately, also for a message that is being sent.
    pub fn wake(&self) {
        self.actions.fetch_add(1, Ordering::SeqCst);
        self.state().cancel_deferrals();
        self.rescan();
        self.has_not_loaded.notify_one();
    }

    /// Whether mail for a domain goes to a server that is configured without TLS.
    pub fn is_sent_in_clear(&self, domain: &Domain) -> bool {
        let server = self.options.server_for(domain);
        server.is_some_and(|server| server.tls == SmarthostTls::Off)
    }

    /// Whether any mail leaves with a DKIM signature.
    pub fn uses_dkim(&self) -> bool {
        self.options.uses_dkim()
    }

    /// The number of changes by administrators so far. An entry that was read at a lower number may
    /// be stale.
    fn seen_actions(&self) -> u64 {
        self.actions.load(Ordering::SeqCst)
    }

    /// Whether mail may be sent now.
    fn may_send(&self) -> bool {
        let is_fenced = self.store.queue().is_none_or(Queue::is_fenced);
        self.options.mode == OutboundMode::On && !self.is_stopping() && !is_fenced
    }

    fn is_stopping(&self) -> bool {
        *self.is_stopping.borrow()
    }

    /// Resolves after [`Outbound::stop`].
    async fn stopped(&self) {
        let mut is_stopping = self.is_stopping.subscribe();
        // Cannot fail: `self` owns the sending half of the channel.
        let _ = is_stopping.wait_for(|is_stopping| *is_stopping).await;
    }

    /// Makes the next scan begin with the oldest entry.
    fn rescan(&self) {
        self.is_rescan_due.store(true, Ordering::SeqCst);
    }

    fn queue(&self) -> StoreResult<&dyn Queue> {
        let engine = ErrorKind::Unavailable(Reason::Engine);
        let queue = self.store.queue();
        queue.ok_or_else(|| StoreError::new(engine, "open the queue"))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn random(&self) -> u64 {
        self.state().random.next_u64()
    }

    fn now(&self) -> Moment {
        self.clock.now()
    }

    /// The time by which entries age. It continues steadily while the clock contradicts the store.
    pub fn time(&self) -> UnixTime {
        (self.trusted_time)()
    }
}

impl ConnectionRequests for Outbound {
    type Session = Session;
    type Handler = OutboundHandler;

    async fn next(&self) -> Option<OutboundRequest> {
        let mut requested = self.requested.lock().await;
        // Remaining requests can be dropped: their entries stay in the queue.
        tokio::select! {
            biased;
            () = self.stopped() => None,
            request = requested.recv() => request,
        }
    }

    async fn ended(&self, session: Session, handler: OutboundHandler, end: ConnectionEnd) {
        handler.ended(&session, end).await;
    }
}
