//! Requests that are lost, late or refused: each request of a scenario, with each failure, once or
//! permanently in turn. Whatever an operation returns, its repetition succeeds and has one effect.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{
    AccountId, Address, Delivery, EntryId, MessageId, Needs, QueueHint, QueuePart, RecipientResult,
    RemoteDelivery, RemoteReply, SenderOptions, UnixTime,
};
use cassmail_simulation::cassandra::{Failure, Fault, Layout};
use cassmail_store::directory::{Change, Credentials, DomainEntry};
use cassmail_store::queue::{Attempt, Queue};
use cassmail_store::{Accounts, ErrorKind, Maildrops, Records as _, StoreResult};

use crate::support::{STORE_TIMEOUT, TestCluster, TestServer, delivery, new_account};

/// Longer than any time limit of a request, and than the peer waits.
const LATE_REQUEST_DELAY: Duration = Duration::from_secs(30);

const FAILURES: [Failure; 6] = [
    Failure::Lost,
    Failure::Late(LATE_REQUEST_DELAY),
    Failure::Unavailable,
    Failure::Overloaded,
    Failure::TimedOut,
    Failure::ServerError,
];

/// Bodies next to their row, in chunks, and shared.
const BODY_SIZES: [usize; 3] = [1_000, 140_000, 2_000];

/// What a sweep has to finish is looked for this many times, with a pause in between.
const MAX_POLLS: usize = 30;
const POLL_INTERVAL: Duration = Duration::from_secs(5);

const ANN: &str = "ann@far.example";

/// One run of a scenario (mail, queue or accounts) on a new cluster, with at most one fault.
struct FaultScenario {
    cluster: TestCluster,
    server: TestServer,
    /// A server whose requests do not fail.
    witness: TestServer,
    fault: Option<(Failure, Fault)>,
    /// The number of requests of `server` when the fault began, and when it ended.
    requests: Cell<(u64, u64)>,
    /// The error with which an operation failed.
    felt: Cell<Option<ErrorKind>>,
}

impl FaultScenario {
    async fn new(fault: Option<(Failure, Fault)>) -> Self {
        let cluster = TestCluster::new(1, Layout::SINGLE);
        Self {
            server: cluster.sender(0).await,
            witness: cluster.server(0).await,
            cluster,
            fault,
            requests: Cell::default(),
            felt: Cell::default(),
        }
    }

    fn begin_fault(&self) {
        self.requests.set((self.server.store.requests_sent(), 0));
        if let Some((_, fault)) = &self.fault {
            self.server.client.inject(fault.clone());
        }
    }

    /// Ends the fault, and waits until all that was late has arrived.
    async fn end_fault(&self) {
        let (before, _) = self.requests.get();
        self.requests
            .set((before, self.server.store.requests_sent()));
        self.server.client.calm();
        self.cluster.pass(LATE_REQUEST_DELAY).await;
        self.server.store.settled().await;
    }

    /// Does an operation, and after a failure repeats it without the fault.
    #[track_caller]
    fn insist<T>(&self, operation: impl AsyncFn() -> StoreResult<T>) -> impl Future<Output = T> {
        let context = format!("{} with {:?}", std::panic::Location::caller(), self.fault);
        async move {
            let rows = self.cluster.count("mbox", "id");
            let kind = match operation().await {
                Ok(value) => return value,
                Err(error) => error.kind(),
            };
            let is_honest = match (kind, self.fault.as_ref().expect(&context).0) {
                // A node that refuses has done nothing, and the operation has to say so, unless it
                // has listed a message for some of its owners.
                (ErrorKind::Indeterminate, Failure::Unavailable | Failure::Overloaded) => {
                    self.cluster.count("mbox", "id") > rows
                }
                (kind, _) => matches!(kind, ErrorKind::Unavailable(_) | ErrorKind::Indeterminate),
            };
            assert!(is_honest, "{kind:?} at {context}");
            self.felt.set(Some(kind));
            self.server.client.calm();
            operation().await.expect(&context)
        }
    }

    /// Waits until something is true that a sweep may have to bring about.
    async fn eventually(&self, is_true: impl AsyncFn() -> StoreResult<bool>) {
        for _ in 0..MAX_POLLS {
            if self.insist(&is_true).await {
                return;
            }
            self.cluster.pass(POLL_INTERVAL).await;
        }
        panic!("it does not happen with {:?}", self.fault);
    }

    async fn await_listing(&self, account: AccountId, wanted: &[MessageId]) {
        let is_listed = async || Ok(self.server.list(account).await? == wanted);
        self.eventually(is_listed).await;
    }

    /// Mail of three kinds is delivered, listed and read, and two of three are removed.
    async fn mail(&self) {
        let Self {
            server,
            witness,
            fault,
            ..
        } = self;
        let (a, b) = (witness.account("a").await, witness.account("b").await);
        self.begin_fault();
        let ids = [(); 3].map(|()| server.mint());
        let owners = [&[a][..], &[a], &[a, b]];
        for ((id, owners), size) in ids.into_iter().zip(owners).zip(BODY_SIZES) {
            self.insist(async || server.try_deliver(id, owners, size).await)
                .await;
        }
        self.await_listing(a, &ids).await;
        self.await_listing(b, &ids[2..]).await;
        for (id, size) in ids.into_iter().zip(BODY_SIZES) {
            assert_eq!(self.insist(async || server.read(a, id).await).await, size);
        }
        let remove = async || {
            server
                .store
                .remove(a.inbox(), vec![ids[0], ids[2]], STORE_TIMEOUT)
                .await
        };
        assert_eq!(self.insist(remove).await.count(), 2, "{fault:?}");
        self.end_fault().await;
        for (account, kept) in [(a, 1), (b, 2)] {
            let listed = witness.list(account).await;
            assert_eq!(listed.expect("a listing"), [ids[kept]], "{fault:?}");
            let read = witness.read(account, ids[kept]).await;
            assert_eq!(read.expect("a body"), BODY_SIZES[kept], "{fault:?}");
        }
    }

    /// Messages for another server are accepted, one of them also for a mailbox here. Each is read,
    /// tried without success, and given up.
    async fn queue(&self) {
        let Self {
            server,
            witness,
            fault,
            ..
        } = self;
        let (store, account) = (&server.store, witness.account("a").await);
        self.begin_fault();
        let ids = [(); 3].map(|()| server.mint());
        let owners = [&[][..], &[], &[account]];
        for ((id, owners), size) in ids.into_iter().zip(owners).zip(BODY_SIZES) {
            self.insist(async || server.commit(id, for_ann(id, owners), size).await)
                .await;
        }
        for (id, size) in ids.into_iter().zip(BODY_SIZES) {
            self.eventually(async || Ok(store.entry(entry_of(id)).await?.is_some()))
                .await;
            assert_eq!(
                self.insist(async || read_queued(server, id).await).await,
                size
            );
            for attempt in [attempt(1, 450), attempt(2, 550)] {
                self.insist(async || store.record(entry_of(id), Arc::clone(&attempt)).await)
                    .await;
            }
        }
        self.end_fault().await;
        // An entry whose last change got no answer may be listed until it is read again.
        let due = || store.due(None, UnixTime::from_micros(u64::MAX), 9);
        for left in due().await.expect("a page") {
            let entry = store.entry(left.position.id).await;
            assert_eq!(entry.expect("a read"), None, "{fault:?}");
        }
        assert_eq!(due().await.expect("a page"), [], "{fault:?}");
        for id in ids {
            let entry = witness.store.entry(entry_of(id)).await;
            assert_eq!(entry.expect("a read"), None, "{fault:?}");
            let body = read_queued(witness, id).await.map_err(|error| error.kind());
            assert_eq!(body, Err(ErrorKind::Missing), "{fault:?}");
        }
        self.await_listing(account, &ids[2..]).await;
    }

    /// A domain, an account and an alias are created, and the account is changed and removed.
    async fn accounts(&self) {
        let (store, witness, fault) = (&self.server.store, &self.witness.store, &self.fault);
        let domain = DomainEntry::new("example.org".parse().expect("a domain"));
        let address = new_account("a").address;
        let alias: Address = "b@example.org".parse().expect("an address");
        let changed = || Credentials::of_hash("$other$");
        self.begin_fault();
        self.insist(async || store.put_record(&domain).await).await;
        let id = self
            .insist(async || store.create_account(new_account("a")).await)
            .await;
        assert_eq!(id, AccountId::of(&address, 1), "one generation: {fault:?}");
        self.insist(async || {
            store
                .change_credentials(
                    id,
                    Change::set_password(changed(), 0, UnixTime::from_micros(0)),
                )
                .await
        })
        .await;
        self.insist(async || {
            store
                .put_alias(alias.clone(), vec![address.clone()].into())
                .await
        })
        .await;
        let found = self.insist(async || store.account(id).await).await;
        assert!(found.expect("the account").1 == changed(), "{fault:?}");
        self.end_fault().await;
        let found = witness.account(id).await.expect("a read");
        assert!(found.expect("the account").1 == changed(), "{fault:?}");
        let found = witness.get_record::<DomainEntry>(&domain.name).await;
        assert_eq!(found.expect("a read"), Some(domain), "{fault:?}");
        assert!(witness.resolve(alias).await.expect("a read").is_some());
        witness.remove_account(address).await.expect("a removal");
        assert_eq!(self.witness.list(id).await.expect("a listing"), []);
    }
}

pub(crate) fn for_ann(id: MessageId, owners: &[AccountId]) -> Delivery {
    let remote = RemoteDelivery {
        account: None,
        skipped: 0,
        prepended: Box::default(),
        needs: Needs::default(),
        options: SenderOptions::default(),
        parts: vec![QueuePart {
            recipients: vec![ANN.parse().expect("an address")],
            hint: QueueHint::default(),
        }],
    };
    Delivery {
        remote: Some(Box::new(remote)),
        ..delivery(id, owners)
    }
}

/// The only entry of a message.
fn entry_of(message: MessageId) -> EntryId {
    EntryId { message, part: 0 }
}

/// An attempt that the other server refuses with this code.
fn attempt(number: u32, code: u16) -> Arc<Attempt> {
    let result = RecipientResult::refused(RemoteReply::new(code, None, ""));
    let due = UnixTime::from_micros(u64::from(number));
    Arc::new(Attempt {
        number,
        at: due,
        server: String::new(),
        results: vec![(ANN.parse().expect("an address"), result)],
        due,
        hint: QueueHint::default(),
    })
}

/// The number of bytes of a queued message.
async fn read_queued(server: &TestServer, id: MessageId) -> StoreResult<usize> {
    let mut body = server.store.open_queued(id).await?;
    let mut bytes = 0;
    while let Some(piece) = body.next().await? {
        bytes += piece.len();
    }
    Ok(bytes)
}

/// Runs a scenario without a fault to count its requests, then with each failure at each of them.
async fn each_failure_at_each_request(run: impl AsyncFn(&FaultScenario)) {
    let scenario = FaultScenario::new(None).await;
    run(&scenario).await;
    let (before, after) = scenario.requests.get();
    let mut felt = Vec::new();
    for (number, failure) in (0..).zip(FAILURES) {
        for spared in 0..after - before {
            let times = if (number + spared) % 2 == 0 {
                1
            } else {
                u64::MAX
            };
            let fault = Fault::new(failure).after(spared).times(times);
            let scenario = FaultScenario::new(Some((failure, fault))).await;
            run(&scenario).await;
            felt.extend(scenario.felt.get());
        }
    }
    let is_unavailable = |kind: &ErrorKind| matches!(kind, ErrorKind::Unavailable(_));
    assert!(felt.iter().any(is_unavailable) && felt.contains(&ErrorKind::Indeterminate));
}

#[tokio::test]
async fn mail_is_listed_once_and_stays_removed_whichever_request_fails() {
    each_failure_at_each_request(FaultScenario::mail).await;
}

#[tokio::test]
async fn mail_for_other_servers_is_queued_and_completed_once_whichever_request_fails() {
    each_failure_at_each_request(FaultScenario::queue).await;
}

#[tokio::test]
async fn accounts_are_created_and_changed_once_whichever_request_fails() {
    each_failure_at_each_request(FaultScenario::accounts).await;
}
