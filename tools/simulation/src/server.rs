//! What `cassmail serve` does, without sockets, files and signals: the real store and services.

use std::future::Future;
use std::num::NonZeroU32;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cassmail_dkim::SigningKey;
use cassmail_imap_service::{ImapOptions, ImapService};
use cassmail_mail::{IdMinter, NodeId};
use cassmail_outbound::{
    CpuWork, Outbound, OutboundMode, OutboundOptions, OutboundSetup, RecipientCheck, SigningOptions,
};
use cassmail_service::administration::mail::MailQueue;
use cassmail_service::{Days, RetentionMode, ServiceOptions, Services};
use cassmail_store::{Health, Store as _};
use cassmail_store_cassandra::{Cassandra, QueueDuty, QueueRole};
use cassmail_telemetry::Metrics;
use tokio::sync::{Notify, RwLock};

use crate::cassandra::Client;
use crate::checker::{Acknowledgement, Excuse};
use crate::peers::{self, OldServerConnections};
use crate::plan::Settings;
use crate::process::ProcessId;
use crate::run::Run;
use crate::time::SimulatedClock;
use crate::work::encryption::KEYRING;

/// The name of all servers.
pub(crate) const HOSTNAME: &str = "mx.here.example";

/// The default of `shutdown.deadline`.
const SHUTDOWN_DEADLINE: Duration = Duration::from_secs(30);

/// How long `cassmail serve` waits for its store to close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(20);

/// The time after which a service manager starts a server again whose store did not open.
const RESTART_DELAY: Duration = Duration::from_secs(5);

/// The time after which a server tries again to prepare its store for IMAP.
const IMAP_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Entries of the caches of addresses and of quota usage, as a server has them by default.
const CACHE_CAPACITY: usize = 100_000;

/// What a process is started with, and how it is told to stop.
pub(crate) struct Launch {
    pub(crate) run: Arc<Run>,
    pub(crate) id: ProcessId,
    pub(crate) data_center: usize,
    pub(crate) mode: OutboundMode,
    pub(crate) settings: Settings,
    pub(crate) clock: Arc<SimulatedClock>,
    pub(crate) client: Client,
    /// SIGTERM.
    pub(crate) stop: Notify,
}

/// How far a process has come.
#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) server: OnceLock<Arc<Server>>,
    pub(crate) has_exited: OnceLock<()>,
}

/// A process that serves clients.
pub(crate) struct Server {
    pub(crate) launch: Arc<Launch>,
    pub(crate) store: Cassandra,
    pub(crate) services: Services,
    pub(crate) outbound: Arc<Outbound>,
    /// None in a run without IMAP.
    pub(crate) imap: Option<Arc<ImapService>>,
    /// Each connection holds a read lock, so that a shutdown can wait for all of them.
    pub(crate) connections: RwLock<()>,
    /// Ends the connections of clients that are still open at the deadline of a shutdown.
    cut_off: Notify,
}

/// The main task of a process.
pub(crate) async fn serve(launch: Arc<Launch>, progress: Arc<Progress>) {
    let opened = tokio::select! {
        server = Server::open(&launch) => Some(Arc::new(server)),
        () = launch.stop.notified() => None,
    };
    if let Some(server) = opened {
        let tasks = server.services.start_tasks();
        server.join_queue_service();
        tokio::spawn(peers::connect_to_remote_servers(Arc::clone(&server)));
        tokio::spawn(Arc::clone(&server).prepare_imap());
        launch.run.history.note("is ready");
        let _ = progress.server.set(Arc::clone(&server));

        launch.stop.notified().await;
        tasks.stop_sending();
        server
            .wait(SHUTDOWN_DEADLINE, server.connections.write())
            .await;
        server.cut_off.notify_waiters();
        tasks.finish(async {}).await;
        server.wait(CLOSE_TIMEOUT, server.store.close()).await;
    }
    let _ = progress.has_exited.set(());
}

impl Server {
    async fn open(launch: &Arc<Launch>) -> Self {
        let ids = Arc::new(IdMinter::new(NodeId::from_random(random())));
        let mut options = launch.client.options();
        options.minted_by = Some(Arc::clone(&ids));
        if launch.settings.has_keys {
            options.keyring = KEYRING.clone();
        }
        let store = loop {
            match Cassandra::open_on(launch.client.connection(), &options).await {
                Ok(store) => break store,
                Err(error) => launch
                    .run
                    .history
                    .note(format_args!("cannot start: {error}")),
            }
            launch.clock.after(RESTART_DELAY).await;
        };
        let (clock, metrics) = (Arc::clone(&launch.clock), Arc::new(Metrics::new()));
        let options = service_options(launch);
        let services = Services::new(Arc::new(store.clone()), ids, clock, &metrics, options);
        let services = services.expect("the options are valid");
        let old_servers = OldServerConnections(Arc::clone(launch));
        services.old_mailboxes.connect_with(Arc::new(old_servers));
        services.prepare().await;
        Self {
            launch: Arc::clone(launch),
            store,
            outbound: services.outbound.clone().expect("the store has a queue"),
            imap: launch.settings.imap.map(|_| imap_service(&services)),
            services,
            connections: RwLock::default(),
            cut_off: Notify::new(),
        }
    }

    fn join_queue_service(&self) {
        let role = match self.launch.mode {
            OutboundMode::On => QueueRole::Send,
            OutboundMode::Hold => QueueRole::Hold,
            OutboundMode::Off => QueueRole::Off,
        };
        let outbound = Arc::clone(&self.outbound);
        self.store.join_queue_service(QueueDuty {
            finds_stranded: self.launch.settings.finds_stranded,
            on_change: Box::new(move || outbound.wake()),
            ..QueueDuty::new(role, self.launch.settings.take_over_after)
        });
    }

    async fn wait(&self, timeout: Duration, work: impl Future) {
        tokio::select! {
            biased;
            _ = work => {}
            () = self.launch.clock.after(timeout) => {}
        }
    }

    /// Runs the sessions of a client. As in `cassmail-net`, none outlasts the deadline of a
    /// shutdown, so none meets the closed store.
    pub(crate) async fn serve_client(&self, sessions: impl Future<Output = ()>) {
        let cut_off = self.cut_off.notified();
        let _open = self.connections.read().await;
        tokio::select! {
            biased;
            () = cut_off => self.run().history.note("cuts off a client"),
            () = sessions => {}
        }
    }

    pub(crate) fn run(&self) -> &Run {
        &self.launch.run
    }

    pub(crate) fn queue(&self) -> MailQueue {
        MailQueue::new(Arc::clone(&self.outbound))
    }

    /// Whether the server says that another data center has missed some of its writes.
    pub(crate) fn is_degraded(&self) -> bool {
        self.store.figures().waiting_for_healing > 0
            || matches!(self.store.health(), Health::Degraded(_))
    }

    /// Tries until it succeeds: the first preparation in a keyspace needs all data centers.
    async fn prepare_imap(self: Arc<Self>) {
        while let Some(imap) = &self.imap
            && imap.prepare_store().await.is_err()
        {
            self.launch.clock.after(IMAP_RETRY_INTERVAL).await;
        }
    }

    pub(crate) fn gives_provisional_uids(&self) -> bool {
        self.imap.is_some() && self.store.figures().gives_provisional_uids
    }

    /// Runs a change, and says what a positive reply to it promises.
    pub(crate) async fn acknowledged<T>(
        &self,
        change: impl Future<Output = T>,
    ) -> (T, Acknowledgement) {
        let (was_degraded, fallbacks) = (self.is_degraded(), self.store.acknowledged_without_all());
        let began_at = self.run().now();
        let reply = change.await;
        let has_fallen_back = self.store.acknowledged_without_all() > fallbacks;
        let says_degraded = was_degraded || has_fallen_back || self.is_degraded();
        let period = began_at..=self.run().now();
        let is_disturbed = self
            .run()
            .checker()
            .disturbances
            .has_any(self.launch.id, period);
        let acknowledgement = Acknowledgement {
            is_disturbed,
            data_center: self.launch.data_center,
            began_at,
            at: self.run().now(),
            is_everywhere: !(says_degraded && self.run().is_excused(Excuse::Delay, began_at)),
        };
        (reply, acknowledgement)
    }
}

/// The defaults of a server, but with cheap hashes and keys, and all in one thread.
fn service_options(launch: &Launch) -> ServiceOptions {
    let resolver = peers::resolver();
    let mut options = ServiceOptions::for_tests(random());
    options.passwords.cpu_work = CpuWork::InPlace;
    options.passwords.scram = None;
    options.logins.password_cache_capacity = 100;
    options.directory.cache_ttl.capacity = CACHE_CAPACITY;
    options.quotas.capacity = CACHE_CAPACITY;
    options.trace = options.trace.filter(|_| launch.settings.has_trace);
    if launch.settings.has_retention {
        // No run lasts a month, so any removal is an error.
        let month = Days(NonZeroU32::MIN.saturating_add(29));
        options.pop3.retention.mode = RetentionMode::Remove;
        options.pop3.retention.min_age = month;
        options.pop3.retention.standard.age = Some(month);
    }
    if launch.mode != OutboundMode::Off {
        options.smtp.remote_recipients = Some(RecipientCheck::new(resolver.clone(), |_| true));
        let signing = SigningOptions::new(resolver.clone(), None)
            .with_keys_from(SigningKey::create_ed25519)
            .with_cpu_work(CpuWork::InPlace);
        options.signing = Some(signing);
    }
    options.outbound = Some(OutboundSetup {
        resolver,
        web: None,
        options: OutboundOptions {
            mode: launch.mode,
            dane: false,
            ..OutboundOptions::new(HOSTNAME.parse().expect("a valid name"))
        },
    });
    options
}

fn imap_service(services: &Services) -> Arc<ImapService> {
    let options = ImapOptions {
        sessions_per_account: 100,
        reply_timeout: Duration::from_mins(1),
        spare_space: None,
    };
    ImapService::new(services, options)
}

fn random() -> u64 {
    getrandom::u64().expect("the seed supplies random numbers")
}
