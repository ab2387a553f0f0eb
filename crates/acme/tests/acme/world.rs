//! A store, an authority, a DNS and nodes. Time passes only when a test says so.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use bytes::Bytes;
use cassmail_acme::{Acme, CertificateFacts, Internet, Listeners, NameStatus, Options, Parts};
use cassmail_faulty_store::{FaultyStore, Script};
use cassmail_mail::{Clock, Domain, ManualClock, Moment, Sleep, UnixTime};
use cassmail_store::directory::DomainEntry;
use cassmail_store::{MemoryStore, Records as _, StoreSecret};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http::{Request, Response};
use parking_lot::{Mutex, MutexGuard};
use tempfile::TempDir;

use crate::authority::{Authority, DIRECTORY, Order, State};

pub(crate) const HOSTNAME: &str = "mail.clinic.example";

pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) const MINUTE: Duration = Duration::from_mins(1);
pub(crate) const HOUR: Duration = Duration::from_hours(1);
pub(crate) const DAY: Duration = Duration::from_hours(24);

pub(crate) const HERE: [u8; 4] = [192, 0, 2, 1];
pub(crate) const START: UnixTime = UnixTime::from_secs(1_800_000_000);

pub(crate) fn name(text: &str) -> Domain {
    text.parse().expect("a name")
}

/// What nodes reach by the network.
pub(crate) struct Network {
    clock: ManualClock,
    authority: Authority,
    pub(crate) addresses: Mutex<BTreeMap<Domain, Vec<IpAddr>>>,
    pub(crate) aliases: Mutex<BTreeMap<Domain, Domain>>,
}

impl Internet for Network {
    fn request(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Bytes>, String>> {
        Box::pin(self.authority.answer(request, &self.clock))
    }

    fn addresses<'a>(&'a self, name: &'a Domain) -> BoxFuture<'a, Option<Vec<IpAddr>>> {
        let found = self.addresses.lock().get(name).cloned();
        Box::pin(async { Some(found.unwrap_or_default()) })
    }

    fn alias_target<'a>(&'a self, name: &'a Domain) -> BoxFuture<'a, Option<Domain>> {
        Box::pin(async { self.aliases.lock().get(name).cloned() })
    }
}

/// The certificates of a node's listeners.
#[derive(Default)]
pub(crate) struct Served {
    issued: Mutex<BTreeMap<Domain, CertificateFacts>>,
    /// The end of the configured certificate, which has the hostname.
    pub(crate) configured_until: Mutex<UnixTime>,
}

impl Listeners for Served {
    fn has_configured(&self, name: &Domain, at: UnixTime) -> bool {
        name.as_str() == HOSTNAME && at < *self.configured_until.lock()
    }

    fn is_trusted(&self, _name: &Domain, chain: &str, _key: &[u8]) -> bool {
        !chain.ends_with(" staging")
    }

    fn install(&self, name: &Domain, chain: &str, key: &[u8]) -> Result<CertificateFacts, String> {
        assert!(key.starts_with(b"-----BEGIN PRIVATE KEY-----"));
        let [own, serial, start, end, ..] = chain.split(' ').collect::<Vec<_>>()[..] else {
            return Err("it is not in PEM form".to_owned());
        };
        assert_eq!(own, name.as_str());
        let time = |text: &str| UnixTime::from_secs(text.parse().expect("a number"));
        let facts = CertificateFacts {
            not_before: time(start),
            not_after: time(end),
            is_trusted: self.is_trusted(name, chain, key),
            serial: serial.into(),
            issuer_key_id: Some(vec![1]),
        };
        self.issued.lock().insert(name.clone(), facts.clone());
        Ok(facts)
    }

    fn remove(&self, name: &Domain) {
        self.issued.lock().remove(name);
    }
}

/// The clock of a node, whose time of day may be wrong.
struct NodeClock {
    clock: ManualClock,
    start: UnixTime,
    /// When the sleeps of all nodes end.
    alarms: Arc<Mutex<Vec<Moment>>>,
}

impl Clock for NodeClock {
    fn now(&self) -> Moment {
        self.clock.now()
    }

    fn wall(&self) -> UnixTime {
        self.start.after(self.now().0)
    }

    fn sleep(&self, duration: Duration) -> Sleep<'_> {
        self.alarms.lock().push(self.now().after(duration));
        self.clock.sleep(duration)
    }
}

/// What a node starts with.
pub(crate) struct NodeSetup {
    pub(crate) options: Options,
    /// Its time of day when that of the world is [`START`].
    pub(crate) start: UnixTime,
    pub(crate) served: Arc<Served>,
}

pub(crate) struct Node {
    pub(crate) acme: Arc<Acme>,
    served: Arc<Served>,
}

impl Node {
    pub(crate) fn certificate(&self, text: &str) -> Option<CertificateFacts> {
        self.served.issued.lock().get(&name(text)).cloned()
    }

    pub(crate) fn status(&self, text: &str) -> NameStatus {
        let mut statuses = self.acme.statuses().into_iter();
        statuses
            .find(|one| one.name == name(text))
            .expect("a name of the node")
    }

    pub(crate) fn problem(&self, text: &str) -> String {
        self.status(text).problem.unwrap_or_default()
    }
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

pub(crate) struct World {
    pub(crate) network: Arc<Network>,
    pub(crate) store: Arc<MemoryStore>,
    pub(crate) script: Script,
    folder: TempDir,
    alarms: Arc<Mutex<Vec<Moment>>>,
    running: Vec<BoxFuture<'static, Infallible>>,
}

impl World {
    /// The DNS has the hostname, and certificates last 90 days.
    pub(crate) fn new() -> Self {
        let world = Self {
            network: Arc::new(Network {
                clock: ManualClock::starting_at(START),
                authority: Authority::default(),
                addresses: Mutex::default(),
                aliases: Mutex::default(),
            }),
            store: Arc::new(MemoryStore::new()),
            script: Script::new(),
            folder: tempfile::tempdir().expect("a temporary folder"),
            alarms: Arc::default(),
            running: Vec::new(),
        };
        world.authority().lifetime = 90 * DAY;
        world.point(HOSTNAME, HERE);
        world
    }

    pub(crate) fn authority(&self) -> MutexGuard<'_, State> {
        self.network.authority.0.lock()
    }

    pub(crate) fn orders(&self) -> Vec<Order> {
        self.authority().orders.clone()
    }

    pub(crate) fn point(&self, text: &str, address: [u8; 4]) {
        let addresses = vec![address.into()];
        self.network.addresses.lock().insert(name(text), addresses);
    }

    pub(crate) fn add_domain(&self, text: &str) {
        let entry = DomainEntry::new(name(text));
        let put = self.store.put_record(&entry).now_or_never();
        put.expect("memory does not wait").expect("a domain");
    }

    pub(crate) fn start(&mut self) -> Node {
        self.start_with(|_| {})
    }

    /// Starts a node, which the authority reaches from now on. The n-th one that runs has the n-th
    /// data folder.
    pub(crate) fn start_with(&mut self, change: impl FnOnce(&mut NodeSetup)) -> Node {
        let number = self.running.len() as u64;
        let mut setup = NodeSetup {
            options: Options {
                directory: DIRECTORY.to_owned(),
                hostname: name(HOSTNAME),
                names: Vec::new(),
                has_names_of_domains: true,
                secret: Some(StoreSecret::of(b"secret")),
                folder: self.folder.path().join(number.to_string()),
                node: number + 1,
            },
            start: START,
            served: Arc::default(),
        };
        change(&mut setup);
        let parts = Parts {
            store: Arc::new(FaultyStore::new(self.store.clone(), &self.script)),
            internet: self.network.clone(),
            listeners: setup.served.clone(),
            clock: Arc::new(NodeClock {
                clock: self.network.clock.clone(),
                start: setup.start,
                alarms: Arc::clone(&self.alarms),
            }),
            metrics: Arc::default(),
        };
        let acme = Arc::new(Acme::new(setup.options, parts));
        self.authority().reached = Some(Arc::clone(&acme));
        let own = Arc::clone(&acme);
        self.running.push(Box::pin(async move { own.run().await }));
        let served = setup.served;
        Node { acme, served }
    }

    /// Kills all nodes.
    pub(crate) fn stop(&mut self) {
        self.running.clear();
    }

    /// Lets the nodes work for this long.
    pub(crate) fn run(&mut self, duration: Duration) {
        let clock = self.network.clock.clone();
        let end = clock.now().after(duration);
        self.settle();
        while clock.now() < end {
            let mut alarms = self.alarms.lock();
            alarms.retain(|alarm| *alarm > clock.now());
            let next = alarms.iter().fold(end, |next, alarm| next.min(*alarm));
            drop(alarms);
            clock.advance(next.since(clock.now()));
            self.settle();
        }
    }

    /// Lets much time pass quickly: the nodes work for a minute at the end of each step.
    pub(crate) fn skip(&mut self, step: Duration, count: u32) {
        for _ in 0..count {
            self.network.clock.advance(step.saturating_sub(MINUTE));
            self.run(MINUTE);
        }
    }

    /// Polls the nodes until all wait for the clock.
    fn settle(&mut self) {
        let woken = Arc::new(Woken::default());
        let waker = Waker::from(Arc::clone(&woken));
        for _ in 0..10_000 {
            for node in &mut self.running {
                assert!(
                    node.poll_unpin(&mut Context::from_waker(&waker))
                        .is_pending()
                );
            }
            if !woken.0.swap(false, Ordering::Relaxed) {
                return;
            }
        }
        panic!("a node does not rest");
    }
}
