//! [`Outbound`]: the state of sending, and the loops that work on it. Its other methods are in the
//! folder of their step.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use cassmail_mail::{Clock, Domain, EntryId, Moment, Random, UnixTime};
use cassmail_smtp::client::Session;
use cassmail_smtp::server;
use cassmail_store::queue::Queue;
use cassmail_store::sets::SendingStops;
use cassmail_store::{ErrorKind, Reason, Store, StoreError, StoreResult};
use cassmail_wire::{
    ConnectionEnd, ConnectionRequest, ConnectionRequests, Handler, HttpsClient, Peer,
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, mpsc, oneshot, watch};

use crate::abuse::sender_watch::SenderWatch;
use crate::abuse::unknown_recipients::UnknownRecipients;
use crate::context::{MailboxQuotas, OutboundContext, OutboundSetup};
use crate::control::activity::Activity;
use crate::control::counts::QueueCounts;
use crate::control::node_status::OtherNodes;
use crate::control::viewing::NextEntries;
use crate::deliver::handler::OutboundHandler;
use crate::deliver::notices::NoticeResults;
use crate::enqueue::forwarding::Forwarder;
use crate::enqueue::signing::MailSigner;
use crate::events::OutboundEvents;
use crate::options::{OutboundMode, OutboundOptions, SmarthostTls};
use crate::queue::connections::ConnectionId;
use crate::queue::defer::Deferral;
use crate::queue::new_messages::NewMessages;
use crate::queue::scheduler::{Scheduler, SchedulerLimits};
use crate::queue::task::Task;
use crate::route::host_status::HostStatusCache;
use crate::route::router::Router;
use crate::tls_reports::TlsReports;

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
    pub(crate) store: Arc<dyn Store>,
    pub(crate) clock: Arc<dyn Clock>,
    trusted_time: Box<dyn Fn() -> UnixTime + Send + Sync>,
    pub(crate) router: Router,
    pub(crate) forwarder: Arc<Forwarder>,
    pub(crate) quotas: Arc<dyn MailboxQuotas>,
    pub(crate) options: OutboundOptions,
    pub(crate) events: OutboundEvents,
    pub(crate) state: Mutex<State>,
    /// Wakes the loop that runs `State::tasks`.
    pub(crate) has_tasks: Notify,
    /// Wakes the loop that writes `State::deferrals`.
    pub(crate) has_deferrals: Notify,
    /// Wakes the queue reader: the store has entries that have to be loaded now.
    pub(crate) has_not_loaded: Notify,
    /// Whether the next scan has to begin at the front of the queue.
    pub(crate) is_rescan_due: AtomicBool,
    /// How often an administrator has changed the queue.
    actions: AtomicU64,
    pub(crate) counts: Mutex<QueueCounts>,
    /// When the first entry was due at the last full scan.
    pub(crate) front: Mutex<Option<UnixTime>>,
    /// Held senders, paused providers and suppressed addresses, cached from the store.
    pub(crate) stops: Mutex<SendingStops>,
    /// Locked while `stops` is changed.
    pub(crate) changing_stops: tokio::sync::Mutex<()>,
    /// The latest statuses of the other nodes.
    pub(crate) other_nodes: Mutex<OtherNodes>,
    pub(crate) notice_results: Mutex<NoticeResults>,
    pub(crate) tls_reports: TlsReports,
    /// Signs DSNs and TLS reports; none if nothing is signed.
    pub(crate) signer: Option<Arc<MailSigner>>,
    /// Posts TLS reports.
    pub(crate) web: Option<Arc<dyn HttpsClient>>,
    pub(crate) requests: mpsc::Sender<OutboundRequest>,
    requested: tokio::sync::Mutex<mpsc::Receiver<OutboundRequest>>,
    is_stopping: watch::Sender<bool>,
}

/// A connection to open.
pub(crate) type OutboundRequest = ConnectionRequest<Session, OutboundHandler>;

/// The mutable state of sending. One lock guards all of it, so that no entry is sent twice.
pub(crate) struct State {
    pub(crate) scheduler: Scheduler,
    pub(crate) hosts: HostStatusCache,
    pub(crate) senders: SenderWatch,
    pub(crate) unknown: UnknownRecipients,
    pub(crate) new_messages: NewMessages,
    pub(crate) next_entries: NextEntries,
    /// Adds jitter to retries, and chooses between MX hosts of equal preference.
    random: Random,
    pub(crate) tasks: VecDeque<Task>,
    pub(crate) deferrals: VecDeque<Deferral>,
    /// What each connection waits for until it is ready for a transaction.
    pub(crate) activities: HashMap<ConnectionId, Activity>,
    /// Idle connections that wait for entries.
    pub(crate) idle: HashMap<ConnectionId, oneshot::Sender<Vec<EntryId>>>,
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
            notice_results: Mutex::default(),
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

    /// Whether mail for a domain goes to a smarthost.
    pub fn uses_smarthost(&self, domain: &Domain) -> bool {
        !self.options.is_direct(domain)
    }

    /// The number of changes by administrators so far. An entry that was read at a lower number may
    /// be stale.
    pub(crate) fn seen_actions(&self) -> u64 {
        self.actions.load(Ordering::SeqCst)
    }

    /// Whether mail may be sent now.
    pub(crate) fn may_send(&self) -> bool {
        let is_fenced = self.store.queue().is_none_or(Queue::is_fenced);
        self.options.mode == OutboundMode::On && !self.is_stopping() && !is_fenced
    }

    pub(crate) fn is_stopping(&self) -> bool {
        *self.is_stopping.borrow()
    }

    /// Resolves after [`Outbound::stop`].
    pub(crate) async fn stopped(&self) {
        let mut is_stopping = self.is_stopping.subscribe();
        // Cannot fail: `self` owns the sending half of the channel.
        let _ = is_stopping.wait_for(|is_stopping| *is_stopping).await;
    }

    /// Makes the next scan begin with the oldest entry.
    pub(crate) fn rescan(&self) {
        self.is_rescan_due.store(true, Ordering::SeqCst);
    }

    pub(crate) fn queue(&self) -> StoreResult<&dyn Queue> {
        let engine = ErrorKind::Unavailable(Reason::Engine);
        let queue = self.store.queue();
        queue.ok_or_else(|| StoreError::new(engine, "open the queue"))
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn random(&self) -> u64 {
        self.state().random.next_u64()
    }

    pub(crate) fn now(&self) -> Moment {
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
