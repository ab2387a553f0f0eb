//! Sends mail to other servers: when, where, on which connection, and what the sender is told.
//!
//! ```text
//!  accepted() --+                                                +--> settle: report, record
//!               v                                                |
//!  queue --> Scheduler --> tasks: entry, route --> OutboundHandler <--> smtp::client::Session
//! ```
//!
//! A message is in the store's queue from its acceptance on. So all that is in memory here can be
//! lost: the queue is read again. These rules keep the promise of a 250:
//!
//! 1. An entry is with at most one connection at a time ([`Scheduler`](scheduler::Scheduler)).
//! 2. The final dot needs a permission, which a process that may have been replaced does not get.
//! 3. A result is recorded before the next transaction. Until the store has confirmed it, the entry
//!    is not tried again: that would be a duplicate.
//! 4. A report is in the sender's mailbox before the failure is recorded. Its ID follows from entry
//!    and attempt, so a repetition adds nothing.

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

/// Entries in memory, at most. Each needs about half a KiB.
const MAX_LOADED_ENTRIES: usize = 20_000;

/// The same of one provider.
const MAX_LOADED_PER_PROVIDER: usize = 1000;

/// How often it is checked whether the DNS proves its answers.
const DNSSEC_CHECK_INTERVAL: Duration = Duration::from_hours(1);

/// Providers, destinations and servers that are remembered, each.
const CACHE_CAPACITY: usize = 10_000;

/// Sends the mail in the queue of a store.
///
/// [`Outbound::run`] decides, and the driver of these [`ConnectionRequests`] opens the connections.
/// Both have to run.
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
    /// There are tasks.
    has_tasks: Notify,
    /// There are entries to put off.
    has_deferrals: Notify,
    /// The queue has to be read now.
    has_not_loaded: Notify,
    /// The queue has to be read from its beginning.
    is_rescan_due: AtomicBool,
    /// How often an administrator has changed the queue.
    actions: AtomicU64,
    counts: Mutex<QueueCounts>,
    /// When the first entry was due at the last reading from the beginning.
    front: Mutex<Option<UnixTime>>,
    /// What may not be sent, as the store had it lately.
    stops: Mutex<SendingStops>,
    /// Held while it is changed.
    changing_stops: tokio::sync::Mutex<()>,
    /// What the other nodes have said lately.
    other_nodes: Mutex<OtherNodes>,
    tls_reports: TlsReports,
    /// Signs the reports; none if nothing is signed.
    signer: Option<Arc<MailSigner>>,
    /// Sends them to web servers.
    web: Option<Arc<dyn HttpsClient>>,
    requests: mpsc::Sender<OutboundRequest>,
    requested: tokio::sync::Mutex<mpsc::Receiver<OutboundRequest>>,
    is_stopping: watch::Sender<bool>,
}

/// A connection to open.
type OutboundRequest = ConnectionRequest<Session, OutboundHandler>;

/// What changes with each decision.
struct State {
    scheduler: Scheduler,
    hosts: HostStatusCache,
    senders: SenderWatch,
    unknown: UnknownRecipients,
    new_messages: NewMessages,
    next_entries: NextEntries,
    /// Spreads retries, and chooses between equal servers.
    random: Random,
    tasks: VecDeque<Task>,
    deferrals: VecDeque<Deferral>,
    /// What the connections wait for that are not ready for a transaction.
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

    /// Reads the queue and decides about its entries. Mail for domains that have been added to this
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

    /// Keeps the policies of other domains up to date, until this process stops.
    async fn run_policies(&self) {
        let policies = &self.router.policies;
        tokio::select! {
            () = policies.run() => {}
            () = self.watch_dane() => {}
            () = self.stopped() => policies.save().await,
        }
    }

    /// Tells administrators whether DANE works, until it is dropped.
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

    /// Begins no further transaction. Those that have begun are finished.
    pub fn stop(&self) {
        self.is_stopping.send_replace(true);
        let mut state = self.state();
        // The connections say goodbye.
        state.idle.clear();
    }

    /// Call it after an administrator has changed entries of the queue: it takes effect at once,
    /// also for a message that is being sent.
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

    /// The number of actions of administrators so far.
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
        // The sender lives as long as this value.
        let _ = is_stopping.wait_for(|is_stopping| *is_stopping).await;
    }

    /// Lets the next scan begin with the oldest entry.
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

    /// The time by which entries age. It goes on steadily while the clock contradicts the store.
    pub fn time(&self) -> UnixTime {
        (self.trusted_time)()
    }
}

impl ConnectionRequests for Outbound {
    type Session = Session;
    type Handler = OutboundHandler;

    async fn next(&self) -> Option<OutboundRequest> {
        let mut requested = self.requested.lock().await;
        // A request that is left is for an entry that stays in the queue.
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
