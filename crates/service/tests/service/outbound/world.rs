//! A node that sends mail to other servers, with all tasks in one thread and a clock that tests
//! move.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use bytes::Bytes;
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};
use cassmail_faulty_store::{FaultyStore, Script};
use cassmail_mail::{
    AccountId, Address, Clock, Delivery, IdMinter, MessageId, Needs, NodeId, QueueHint, QueuePart,
    RemoteDelivery, ReversePath, SenderOptions, TlsNeed,
};
use cassmail_outbound::{
    Outbound, OutboundHandler, OutboundOptions, OutboundSetup, RecipientCheck, SigningOptions,
};
use cassmail_smtp::client::Session;
use cassmail_store::directory::{AddressEntry, Credentials, DomainEntry};
use cassmail_store::queue::NodeStatuses as _;
use cassmail_store::{MemoryStore, NewAccount, Records as _, Store, StoreResult, Timeout};
use cassmail_wire::{
    ConnectionRequest, ConnectionRequests, HttpsClient, HttpsError, HttpsExchange, HttpsFile,
    HttpsRequest,
};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::remote_servers::RemoteServers;
use crate::node::{NODES, StillClock, TestNode, address, hostname, read_all};

/// The records of the tests.
const TABLE: &str = "
    far.example        MX   10 mx.far.example
    mx.far.example     A    11.0.0.1
    two.example        MX   10 a.two.example
    two.example        MX   20 b.two.example
    a.two.example      A    11.0.1.1
    b.two.example      A    11.0.1.2
    twin.example       MX   10 mx.far.example
    dual.example       A    11.0.3.1
    dual.example       AAAA 2a00::1
    evil.example       MX   10 mx.far.example
    evil.example       MX   20 other.example
    other.example      A    11.0.2.1
    broken.example     FAIL servfail
    nomail.example     MX   0 .
    loop.example       MX   10 mx.here.example
    mx.here.example    A    11.0.9.9
    partner.example    TXT  v=spf1 ip4:11.0.9.9 -all
    hosted.example     TXT  v=spf1 ip4:11.0.8.0/24 -all
    smart.example      A    10.0.0.7
    strict.example           MX   10 mx.strict.example
    mx.strict.example        A    11.0.5.1
    _mta-sts.strict.example  TXT  v=STSv1; id=1;
    mta-sts.strict.example   A    11.0.5.2
    signed.example                SIGNED yes
    signed.example                MX   10 mx.signed.example
    mx.signed.example             A    11.0.6.1
    _25._tcp.mx.signed.example    TLSA 3 1 0 0a0b
    forged.signed.example         MX   10 mx.forged.signed.example
    mx.forged.signed.example      A    11.0.6.2
    _25._tcp.mx.forged.signed.example  FAIL servfail
    polite.example                MX   10 mx.polite.example
    mx.polite.example             A    11.0.7.1
    _smtp._tls.polite.example     TXT  v=TLSRPTv1; rua=mailto:tls@polite.example
    modern.example                MX   10 mx.modern.example
    mx.modern.example             A    11.0.7.2
    _mta-sts.modern.example       TXT  v=STSv1; id=1;
    mta-sts.modern.example        A    11.0.7.3
    _smtp._tls.modern.example     TXT  v=TLSRPTv1; rua=https://mta-sts.modern.example/tls?v=1
";

pub(crate) const MESSAGE: &str =
    "Return-Path: <bob@here.example>\r\nSubject: hello\r\n\r\n.dot\r\n";

/// In a real server, this task can run on any thread.
type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Records that a task can continue.
#[derive(Default)]
struct Flag {
    is_set: AtomicBool,
    changed: Notify,
}

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.is_set.store(true, Ordering::SeqCst);
        self.changed.notify_one();
    }
}

/// A web server with one file; none if it does not answer.
#[derive(Default)]
pub(crate) struct TestWeb {
    pub(crate) file: Mutex<Option<&'static str>>,
    /// What was asked for.
    pub(crate) requests: Mutex<Vec<HttpsRequest>>,
    /// What was sent to it, also if it did not answer.
    pub(crate) posts: Mutex<Vec<(HttpsRequest, HttpsFile)>>,
}

impl HttpsClient for TestWeb {
    fn get(&self, request: HttpsRequest) -> HttpsExchange<'_, HttpsFile> {
        self.requests.lock().push(request);
        let file = *self.file.lock();
        let file = file.map(|text| HttpsFile {
            media_type: "text/plain; charset=utf-8".to_owned(),
            content: Bytes::from_static(text.as_bytes()),
        });
        Box::pin(std::future::ready(file.ok_or(HttpsError::TimedOut)))
    }

    fn post(&self, request: HttpsRequest, file: HttpsFile) -> HttpsExchange<'_, ()> {
        self.posts.lock().push((request, file));
        let answers = self.file.lock().is_some();
        let answer = answers.then_some(()).ok_or(HttpsError::TimedOut);
        Box::pin(std::future::ready(answer))
    }
}

pub(crate) struct World {
    pub(crate) node: TestNode,
    pub(crate) outbound: Arc<Outbound>,
    pub(crate) servers: Arc<RemoteServers>,
    pub(crate) web: Arc<TestWeb>,
    pub(crate) script: Script,
    /// The store without faults.
    pub(crate) store: Arc<dyn Store>,
    minter: IdMinter,
    tasks: Vec<Task>,
    flag: Arc<Flag>,
}

impl World {
    pub(crate) async fn new() -> Self {
        Self::adjusted(|_| {}).await
    }

    pub(crate) async fn adjusted(adjust: impl FnOnce(&mut OutboundOptions)) -> Self {
        let clock = Arc::new(StillClock::patient());
        Self::over(MemoryStore::new(), clock, Arc::default(), adjust).await
    }

    /// Two nodes of one cluster, with the same other servers and the same clock.
    pub(crate) async fn pair() -> [Self; 2] {
        let clock = Arc::new(StillClock::patient());
        let servers = Arc::<RemoteServers>::default();
        let start = |store| Self::over(store, clock.clone(), servers.clone(), |_| {});
        let [one, other] = MemoryStore::nodes();
        [start(one).await, start(other).await]
    }

    /// One node of a cluster of `N`. The others only have a status.
    pub(crate) async fn one_of<const N: usize>() -> Self {
        let mut stores = Vec::from(MemoryStore::nodes::<N>());
        let own = stores.remove(0);
        for other in stores {
            let status = "{\"counted_at\":7}";
            other.put_status(status.into()).await.unwrap();
        }
        Self::over(own, Arc::new(StillClock::patient()), Arc::default(), |_| {}).await
    }

    async fn over(
        store: MemoryStore,
        clock: Arc<StillClock>,
        servers: Arc<RemoteServers>,
        adjust: impl FnOnce(&mut OutboundOptions),
    ) -> Self {
        let store: Arc<dyn Store> = Arc::new(store);
        let domain = DomainEntry::new("here.example".parse().unwrap());
        store.put_record(&domain).await.unwrap();
        for user in ["bob@here.example", "carol@here.example"] {
            let credentials = Credentials::of_hash("$argon2id$");
            let account = NewAccount::new(address(user), credentials, clock.wall());
            store.create_account(account).await.unwrap();
        }
        Self::start(clock, store, (servers, Arc::default()), adjust)
    }

    /// Starts a process over a store that follows a script.
    fn start(
        clock: Arc<StillClock>,
        store: Arc<dyn Store>,
        (servers, web): (Arc<RemoteServers>, Arc<TestWeb>),
        adjust: impl FnOnce(&mut OutboundOptions),
    ) -> Self {
        let script = Script::new();
        let faulty: Arc<dyn Store> = Arc::new(FaultyStore::new(store.clone(), &script));
        let mut options = OutboundOptions::new(hostname());
        options.own_addresses = vec!["11.0.9.9".parse().unwrap()];
        adjust(&mut options);
        let limits = DnsLimits::default();
        let resolver = DnsResolver::from_table(TABLE, AllowedNetworks::default(), limits);
        let resolver = Arc::new(resolver.unwrap());
        let check = RecipientCheck::new(resolver.clone(), |_| true);
        let signing = SigningOptions::new(resolver.clone(), None);
        let node = TestNode::sending(clock, faulty, check, signing);
        let setup = OutboundSetup {
            resolver,
            web: Some(web.clone()),
            options,
        };
        let outbound = node.smtp_service.create_outbound(setup, 7);
        let mut world = Self {
            outbound,
            servers,
            web,
            script,
            store,
            minter: IdMinter::new(NodeId::from_random(NODES.fetch_add(1, Ordering::Relaxed))),
            tasks: Vec::new(),
            flag: Arc::default(),
            node,
        };
        let (outbound, local) = (world.outbound.clone(), world.node.smtp_service.clone());
        world.spawn(async move { outbound.run(|peer| local.loopback_handler(peer)).await });
        world.spawn(connect(
            world.outbound.clone(),
            world.servers.clone(),
            world.node.clock.clone(),
        ));
        world
    }

    /// Another process over the same store, with the same clock and the same other servers.
    pub(crate) fn beside(&self) -> Self {
        let others = (self.servers.clone(), self.web.clone());
        Self::start(self.node.clock.clone(), self.store.clone(), others, |_| {})
    }

    /// The process is killed, and another one starts with the same store.
    pub(crate) fn crash(self, adjust: impl FnOnce(&mut OutboundOptions)) -> Self {
        let Self {
            node,
            servers,
            web,
            store,
            tasks,
            ..
        } = self;
        drop(tasks);
        Self::start(node.clock.clone(), store, (servers, web), adjust)
    }

    fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        // The tasks are polled here, outside of the runtime's budget.
        self.tasks.push(Box::pin(tokio::task::unconstrained(task)));
    }

    /// Runs all tasks until each of them waits for the clock or a barrier.
    pub(crate) fn settle(&mut self) {
        let waker = Waker::from(self.flag.clone());
        let mut context = Context::from_waker(&waker);
        loop {
            self.flag.is_set.store(false, Ordering::SeqCst);
            self.tasks
                .retain_mut(|task| task.as_mut().poll(&mut context) == Poll::Pending);
            if !self.flag.is_set.load(Ordering::SeqCst) {
                return;
            }
        }
    }

    /// Runs all tasks until something has happened for which other threads have to work, such as a
    /// signature.
    pub(crate) async fn settle_until(&mut self, has_happened: impl Fn(&Self) -> bool) {
        loop {
            self.settle();
            if has_happened(self) {
                return;
            }
            self.flag.changed.notified().await;
        }
    }

    /// Lets time pass, in steps.
    pub(crate) fn pass(&mut self, time: Duration, step: Duration) {
        self.settle();
        let mut passed = Duration::ZERO;
        while passed < time {
            self.node.clock.advance(step);
            self.settle();
            passed += step;
        }
    }

    /// Whether all tasks have ended.
    pub(crate) fn has_ended(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Stores a message of bob for these recipients, one entry for each domain, and releases it.
    pub(crate) async fn send(&self, recipients: &[&str]) -> MessageId {
        self.send_as("bob@here.example", recipients).await
    }

    pub(crate) async fn send_as(&self, sender: &str, recipients: &[&str]) -> MessageId {
        self.send_with(TlsNeed::Usual, sender, recipients).await
    }

    pub(crate) async fn send_with(
        &self,
        need: TlsNeed,
        sender: &str,
        recipients: &[&str],
    ) -> MessageId {
        let sender = address(sender);
        let account = self.account(&sender).await;
        let id = self.minter.mint(self.node.clock.wall());
        let mut delivery = self.delivery(&sender, account, recipients);
        if let Some(remote) = &mut delivery.remote {
            remote.needs.tls = need;
            for part in &mut remote.parts {
                part.hint = part.hint.for_tls(need);
            }
        }
        let remote = delivery.remote.clone().unwrap();
        commit(&*self.store, id, delivery).await.unwrap();
        let received_at = self.node.clock.wall();
        self.outbound.accepted(id, received_at, &remote);
        id
    }

    /// Stores a message of bob that has this signature, and releases it.
    pub(crate) async fn send_signed(&self, signature: &str, recipients: &[&str]) {
        let sender = address("bob@here.example");
        let mut delivery = self.delivery(&sender, self.account(&sender).await, recipients);
        let remote = delivery.remote.as_mut().unwrap();
        remote.prepended = signature.as_bytes().into();
        let (remote, now) = (remote.clone(), self.node.clock.wall());
        let id = self.minter.mint(now);
        commit(&*self.store, id, delivery).await.unwrap();
        self.outbound.accepted(id, now, &remote);
    }

    async fn account(&self, address: &Address) -> AccountId {
        match self.store.resolve(address.clone()).await {
            Ok(Some(AddressEntry::Account { id, .. })) => id,
            other => panic!("{other:?}"),
        }
    }

    fn delivery(&self, sender: &Address, account: AccountId, recipients: &[&str]) -> Delivery {
        let mut parts: Vec<QueuePart> = Vec::new();
        for recipient in recipients {
            let to = address(recipient);
            let hint = QueueHint::new(to.domain(), Some(account));
            match parts.iter_mut().find(|part| part.hint == hint) {
                Some(part) => part.recipients.push(to),
                None => parts.push(QueuePart {
                    recipients: vec![to],
                    hint,
                }),
            }
        }
        Delivery {
            reverse_path: ReversePath::Mailbox(sender.clone()),
            received_at: self.node.clock.wall(),
            surrogate_size: None,
            owners: Vec::new(),
            remote: Some(Box::new(RemoteDelivery {
                account: Some(account),
                skipped: MESSAGE.find('\n').unwrap() as u64 + 1,
                prepended: Box::default(),
                needs: Needs::default(),
                options: SenderOptions::default(),
                parts,
            })),
        }
    }

    /// The messages in the mailbox of an account.
    pub(crate) async fn mailbox(&self, user: &str) -> Vec<String> {
        let account = self.account(&address(user)).await;
        read_all(&*self.store, account).await
    }

    /// The entries that are left in the queue.
    pub(crate) async fn waiting(&self) -> usize {
        let queue = self.store.queue().unwrap();
        let all = cassmail_mail::UnixTime::from_micros(u64::MAX);
        queue.due(None, all, 1000).await.unwrap().len()
    }
}

async fn commit(store: &dyn Store, id: MessageId, delivery: Delivery) -> StoreResult<()> {
    let mut writer = store.begin(id).await?;
    writer.write(Bytes::from_static(MESSAGE.as_bytes())).await?;
    let timeout = Timeout(Duration::from_secs(10));
    writer.commit(delivery, timeout).await.map(drop)
}

/// Opens the connections that are requested.
async fn connect(outbound: Arc<Outbound>, servers: Arc<RemoteServers>, clock: Arc<StillClock>) {
    let mut open = FuturesUnordered::new();
    let mut is_over = false;
    while !is_over || !open.is_empty() {
        tokio::select! {
            request = outbound.next(), if !is_over => match request {
                None => is_over = true,
                Some(request) => open.push(serve(&outbound, &servers, &clock, request)),
            },
            Some(()) = open.next() => {}
        }
    }
}

async fn serve(
    outbound: &Outbound,
    servers: &Arc<RemoteServers>,
    clock: &Arc<StillClock>,
    request: ConnectionRequest<Session, OutboundHandler>,
) {
    let to = (request.to, request.tls.certificate);
    let (session, handler) = (request.session, request.handler);
    let served = servers.clone().serve(to, session, handler, clock.clone());
    let (session, handler, end) = served.await;
    outbound.ended(session, handler, end).await;
}
