//! The services for tests: a store that follows a script, the account bob, and a manual clock.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cassmail_faulty_store::{FaultyStore, InjectedFault, Script};
use cassmail_imap_service::{ImapOptions, ImapService, SpareSpace};
use cassmail_mail::{
    AccountId, Address, Attributes, Clock as _, Delivery, FolderKey, IdMinter, ManualClock, NodeId,
    Owner, ReversePath, Secret, UnixTime,
};
use cassmail_outbound::CpuWork;
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::{ServiceOptions, Services};
use cassmail_store::{ErrorKind, MemoryStore, Reason, Store, StoreResult, Timeout};
use cassmail_store_embedded::{Embedded, Options};
use cassmail_telemetry::Metrics;
use cassmail_wire::sasl::BearerOffer;
use cassmail_wire::{ChannelBindings, Peer, SessionId, Source, TlsParameters, TlsVersion};

use crate::connection::{Imap, Pop3};
use crate::log;

/// The password of all accounts.
pub(crate) const PASSWORD: &str = "sesame";

pub(crate) const SESSIONS_PER_ACCOUNT: usize = 10;

/// The time at which the clock starts, 15 January 2027 08:00:00 UTC. It is a full second, so the
/// first login does not wait.
pub(crate) const START: UnixTime = UnixTime::from_micros(1_800_000_000_000_000);

pub(crate) const OUTAGE: InjectedFault =
    InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));

const TIMEOUT: Duration = Duration::from_mins(1);

/// The services of the domain `here.example`.
pub(crate) struct TestNode {
    pub(crate) services: Services,
    /// The store without the faults of the script.
    pub(crate) store: Arc<dyn Store>,
    pub(crate) script: Script,
    pub(crate) clock: ManualClock,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) bob: AccountId,
    pub(crate) disk: Arc<TestDisk>,
    imap: Arc<ImapService>,
}

/// A disk whose spare space is unknown until a test sets it.
#[derive(Debug, Default)]
pub(crate) struct TestDisk(Mutex<Option<u64>>);

impl TestDisk {
    pub(crate) fn set_spare(&self, bytes: u64) {
        *self.0.lock().unwrap() = Some(bytes);
    }
}

impl SpareSpace for TestDisk {
    fn try_reserve(&self, bytes: u64) -> bool {
        self.0.lock().unwrap().is_none_or(|spare| bytes <= spare)
    }
}

/// A message as the store has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoredMessage {
    pub(crate) text: String,
    pub(crate) flags: String,
}

impl TestNode {
    pub(crate) async fn new() -> Self {
        Self::over(Arc::new(MemoryStore::new())).await
    }

    /// A node on which bob has a [`message`] for each subject.
    pub(crate) async fn with_mail(subjects: &[&str]) -> Self {
        let node = Self::new().await;
        for subject in subjects {
            node.deliver(&message(subject)).await;
        }
        node
    }

    /// A node in memory, and one on an embedded store in this folder.
    pub(crate) async fn on_each_store(folder: &Path) -> [Self; 2] {
        let embedded = Embedded::open(&Options::small(folder)).unwrap();
        [Self::new().await, Self::over(Arc::new(embedded)).await]
    }

    pub(crate) async fn over(store: Arc<dyn Store>) -> Self {
        Self::adjusted(store, |_| ()).await
    }

    pub(crate) async fn adjusted(
        store: Arc<dyn Store>,
        adjust: impl FnOnce(&mut ServiceOptions),
    ) -> Self {
        let node = Self::start(store, START, adjust);

        let domain = "here.example".parse().unwrap();
        let administration = &node.services.administration;
        let added = administration.add_domain(domain, Some(address("bob")));
        Box::pin(added).await.unwrap();
        assert_eq!(
            Box::pin(create_account(&node.services, "bob")).await,
            node.bob
        );
        node
    }

    /// Stops a node on an embedded store in this folder, and starts another one an hour later, as
    /// after a restore.
    pub(crate) async fn restored(self, folder: &Path) -> Self {
        self.store.close().await.unwrap();
        let store = Embedded::open(&Options::small(folder)).unwrap();
        assert!(store.reset_uids().await.unwrap());

        let now = self.clock.wall().after(Duration::from_hours(1));
        Self::start(Arc::new(store), now, |_| ())
    }

    fn start(
        store: Arc<dyn Store>,
        now: UnixTime,
        adjust: impl FnOnce(&mut ServiceOptions),
    ) -> Self {
        log::begin();
        let mut options = ServiceOptions::for_tests(1);
        options.passwords.cpu_work = CpuWork::InPlace;
        options.logins.throttle.first_delay = Duration::ZERO;
        options.logins.throttle.max_delay = Duration::ZERO;
        adjust(&mut options);

        let script = Script::new();
        let clock = ManualClock::starting_at(now);
        let metrics = Arc::new(Metrics::new());
        let faulty = Arc::new(FaultyStore::new(Arc::clone(&store), &script));
        let ids = Arc::new(IdMinter::new(NodeId::from_random(1)));
        let services = Services::new(faulty, ids, Arc::new(clock.clone()), &metrics, options);
        let services = services.unwrap();

        let disk = Arc::new(TestDisk::default());
        let imap_options = ImapOptions {
            sessions_per_account: SESSIONS_PER_ACCOUNT,
            reply_timeout: TIMEOUT,
            spare_space: Some(disk.clone()),
        };
        Self {
            bob: AccountId::of(&address("bob"), 1),
            imap: ImapService::new(&services, imap_options),
            services,
            store,
            script,
            clock,
            metrics,
            disk,
        }
    }

    pub(crate) async fn connect(&self) -> Imap {
        let mut options = cassmail_imap::Options::default();
        options.sasl.bearer = Some(BearerOffer::default());
        let session = cassmail_imap::Session::new(Arc::new(options), &self.peer());
        Imap::open(session, self.imap.handler(self.peer())).await
    }

    /// A session in which bob has selected the INBOX.
    pub(crate) async fn select(&self) -> Imap {
        self.select_as("bob").await
    }

    pub(crate) async fn select_as(&self, user: &str) -> Imap {
        let mut imap = self.connect().await;
        imap.ok(&format!("LOGIN {user} {PASSWORD}")).await;
        imap.ok("SELECT INBOX").await;
        imap
    }

    pub(crate) async fn connect_pop3(&self) -> Pop3 {
        let session = cassmail_pop3::Session::new(Arc::default(), &self.peer());
        Pop3::open(session, self.services.pop3.handler(self.peer())).await
    }

    /// A POP3 session in which bob has logged in.
    pub(crate) async fn pop3(&self) -> Pop3 {
        let mut pop3 = self.connect_pop3().await;
        let replies = pop3.send(&format!("USER bob\r\nPASS {PASSWORD}\r\n")).await;
        assert!(!replies.contains("-ERR"), "{replies}");
        pop3
    }

    /// Stores new mail for bob.
    pub(crate) async fn deliver(&self, text: &str) {
        self.deliver_to(self.bob, text).await.unwrap();
    }

    /// Stores new mail exactly as it is given, without the faults of the script.
    pub(crate) async fn deliver_to(&self, account: AccountId, text: &str) -> StoreResult<()> {
        self.store_in(account.inbox(), text).await
    }

    /// Stores mail in any folder, as another node would.
    pub(crate) async fn store_in(&self, folder: FolderKey, text: &str) -> StoreResult<()> {
        let id = self.services.imap.mint_id();
        let mut writer = self.store.begin(id).await?;
        writer.write(text.to_owned().into()).await?;

        let owner = Owner {
            folder,
            recipient: None,
            uidl: None,
            attributes: Attributes::of_new_mail(),
        };
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: id.minted_at(),
            surrogate_size: None,
            owners: vec![owner],
            remote: None,
        };
        writer.commit(delivery, Timeout(TIMEOUT)).await.map(drop)
    }

    /// The messages of bob in the order of their IDs. Reading them gives no UIDs.
    pub(crate) async fn stored(&self) -> Vec<StoredMessage> {
        let inbox = self.bob.inbox();
        let mut messages = Vec::new();
        for entry in self.store.list(inbox).await.unwrap() {
            let mut body = self.store.open(inbox, entry.id).await.unwrap();
            let mut text = Vec::new();
            while let Some(piece) = body.next().await.unwrap() {
                text.extend_from_slice(&piece);
            }

            let attributes = self.store.folders().attributes(inbox, entry.id);
            messages.push(StoredMessage {
                text: String::from_utf8(text).unwrap(),
                flags: attributes.await.unwrap().flags.to_string(),
            });
        }
        messages
    }

    /// The number of bob's messages.
    pub(crate) async fn count(&self) -> usize {
        self.store.list(self.bob.inbox()).await.unwrap().len()
    }

    fn peer(&self) -> Peer {
        let tls = TlsParameters {
            version: TlsVersion::Tls13,
            cipher: "TLS_AES_256_GCM_SHA384",
            server_name: None,
            bindings: ChannelBindings::default(),
            flaw: None,
            is_certificate_requested: false,
        };
        Peer {
            session: SessionId(1),
            address: "192.0.2.7:4000".parse().unwrap(),
            source: Source::of([192, 0, 2, 7].into()),
            local: "192.0.2.1:993".parse().unwrap(),
            tls: Some(tls),
            accepted_at: self.clock.now(),
        }
    }
}

pub(crate) async fn create_account(services: &Services, user: &str) -> AccountId {
    let address = address(user);
    let password = NewPassword::Clear(Secret::new(PASSWORD.to_owned()));
    let created = services.administration.add_account(&address, password);
    created.await.unwrap();

    let found = services.live_status.directory.account(&address).await;
    found.unwrap().unwrap()
}

pub(crate) fn address(user: &str) -> Address {
    format!("{user}@here.example").parse().unwrap()
}

/// A small message.
pub(crate) fn message(subject: &str) -> String {
    format!("Subject: {subject}\r\n\r\nThe text of {subject}.\r\n")
}

/// Numbered lines of 64 bytes, so that no two places of the text are alike.
pub(crate) fn numbered_lines(size: usize) -> String {
    let lines: Vec<_> = (0..size / 64)
        .map(|line| format!("{line:>62}\r\n"))
        .collect();
    lines.concat()
}
