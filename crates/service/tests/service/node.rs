//! The service for tests: a store in memory, accounts, a clock that stands still, and sessions
//! without sockets.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Waker};
use std::time::Duration;

use cassmail_directory::Directory;
use cassmail_mail::{
    AccountId, Address, Clock, Domain, IdMinter, ManualClock, Moment, NodeId, Secret, Sleep,
    UnixTime,
};
use cassmail_outbound::{DnsCheck, MailSigner, RecipientCheck, SigningOptions};
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::administration::mail::LiveStatus;
use cassmail_service::administration::search::TraceSearch;
use cassmail_service::{
    Administration, Logins, MaildropLock, OAuthTokens, OldMailboxes, Pop3Handler, Pop3Service,
    Quotas, RetentionWorker, ServiceOptions, Services, SmtpHandler, SmtpService, TraceRecorder,
};
use cassmail_smtp::server::{Options, Role, Session as SmtpSession};
use cassmail_store::sets::{LoginDay, put_last_imap_logins};
use cassmail_store::{MemoryStore, Store};
use cassmail_telemetry::Metrics;
use cassmail_wire::{
    ChannelBindings, CloseReason, Handler, Peer, ProtocolSession, SessionId, Source, Step,
    TlsParameters, TlsVersion,
};
use jiff::SignedDuration;
use parking_lot::Mutex;

/// The password of all accounts.
pub(crate) const PASSWORD: &str = "open sesame";

/// A manual clock that can be wrong, and that records each sleep. Sleeps end as soon as other tasks
/// had time, unless the test lets them wait.
pub(crate) struct StillClock {
    manual: ManualClock,
    /// How far the wall clock is ahead of the right time, or behind.
    pub(crate) wrong_by: Mutex<SignedDuration>,
    /// How far each reading of the clock moves it forward, as if work took time.
    pub(crate) pace: Mutex<Duration>,
    pub(crate) slept: Mutex<Vec<Duration>>,
    /// Whether sleeps wait until the clock has been moved to their end.
    is_patient: bool,
}

impl Default for StillClock {
    fn default() -> Self {
        Self {
            manual: ManualClock::starting_at(UnixTime::from_micros(1_700_000_000_000_000)),
            wrong_by: Mutex::default(),
            pace: Mutex::default(),
            slept: Mutex::default(),
            is_patient: false,
        }
    }
}

impl StillClock {
    /// A clock whose sleeps last until a test has moved it forward.
    pub(crate) fn patient() -> Self {
        Self {
            is_patient: true,
            ..Self::default()
        }
    }

    /// Moves the clock forward.
    pub(crate) fn advance(&self, by: Duration) {
        self.manual.advance(by);
    }

    /// How far the clock has moved. Reading this takes no time.
    pub(crate) fn elapsed(&self) -> Duration {
        self.manual.now().0
    }
}

impl Clock for StillClock {
    fn now(&self) -> Moment {
        let pace = *self.pace.lock();
        if !pace.is_zero() {
            self.advance(pace);
        }
        self.manual.now()
    }

    fn wall(&self) -> UnixTime {
        let wrong_by = i64::try_from(self.wrong_by.lock().as_micros()).unwrap();
        UnixTime::from_micros(self.manual.wall().as_micros().strict_add_signed(wrong_by))
    }

    fn sleep(&self, duration: Duration) -> Sleep<'_> {
        if self.is_patient {
            return self.manual.sleep(duration);
        }
        self.slept.lock().push(duration);
        Box::pin(let_others_work())
    }
}

/// Lets the tasks of a test go on as far as they can.
pub(crate) async fn let_others_work() {
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
}

/// The number of the next node: each one creates other message IDs.
pub(crate) static NODES: AtomicU64 = AtomicU64::new(1);

fn options() -> ServiceOptions {
    ServiceOptions::for_tests(NODES.fetch_add(1, Ordering::Relaxed))
}

/// A service for `here.example` and `also.example`.
pub(crate) struct TestNode {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) directory: Directory,
    pub(crate) administration: Administration,
    pub(crate) logins: Arc<Logins>,
    pub(crate) live_status: Box<LiveStatus>,
    pub(crate) quotas: Arc<Quotas>,
    pub(crate) smtp_service: Arc<SmtpService>,
    pub(crate) signer: Option<Arc<MailSigner>>,
    pub(crate) dns_check: Option<Arc<DnsCheck>>,
    pub(crate) pop3_service: Arc<Pop3Service>,
    pub(crate) old_mailboxes: Arc<OldMailboxes>,
    pub(crate) clock: Arc<StillClock>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) retention_worker: Arc<RetentionWorker>,
    pub(crate) recorder: Arc<TraceRecorder>,
    pub(crate) trace_search: TraceSearch,
    pub(crate) options: ServiceOptions,
}

impl TestNode {
    /// A node over a store in memory.
    pub(crate) async fn build() -> Self {
        Self::over(Arc::new(MemoryStore::default()), MaildropLock::Shared).await
    }

    /// A node over this store, with the accounts bob, carol and dave (who is disabled).
    pub(crate) async fn over(store: Arc<dyn Store>, lock: MaildropLock) -> Self {
        Self::adjusted_over(store, |options| options.pop3.lock = lock).await
    }

    /// A node with other options.
    pub(crate) async fn adjusted(adjust: impl FnOnce(&mut ServiceOptions)) -> Self {
        Self::adjusted_over(Arc::new(MemoryStore::default()), adjust).await
    }

    /// A node with other options, over this store.
    pub(crate) async fn adjusted_over(
        store: Arc<dyn Store>,
        adjust: impl FnOnce(&mut ServiceOptions),
    ) -> Self {
        let mut options = options();
        adjust(&mut options);
        Box::pin(Self::at(Arc::default(), store, options).with_accounts()).await
    }

    /// A node over this store, without further accounts, with this clock. Its users may write to
    /// other servers.
    pub(crate) fn sending(
        clock: Arc<StillClock>,
        store: Arc<dyn Store>,
        check: RecipientCheck,
        signing: SigningOptions,
    ) -> Self {
        let mut options = options();
        options.smtp.remote_recipients = Some(check);
        options.signing = Some(signing);
        Self::at(clock, store, options)
    }

    async fn with_accounts(self) -> Self {
        for domain in ["here.example", "also.example"] {
            let postmaster = Some(address("bob@here.example"));
            self.administration
                .add_domain(domain.parse().unwrap(), postmaster)
                .await
                .unwrap();
        }
        for person in [
            "bob@here.example",
            "carol@here.example",
            "dave@here.example",
        ] {
            self.add_account(person).await;
        }
        let dave = address("dave@here.example");
        let disabled = cassmail_store::directory::AccountState::Disabled;
        self.administration
            .set_state(&dave, disabled)
            .await
            .unwrap();
        self
    }

    /// Another node over the same store.
    pub(crate) fn beside(other: &Self) -> Self {
        Self::at(Arc::default(), other.store.clone(), options())
    }

    /// Another node over the same store with other options.
    pub(crate) fn adjusted_beside(other: &Self, adjust: impl FnOnce(&mut ServiceOptions)) -> Self {
        let mut options = options();
        adjust(&mut options);
        Self::at(Arc::default(), other.store.clone(), options)
    }

    /// Another node over the same store, without SCRAM.
    pub(crate) fn without_scram(other: &Self) -> Self {
        let mut options = options();
        options.passwords.scram = None;
        Self::at(Arc::default(), other.store.clone(), options)
    }

    /// Another node over the same store that accepts these tokens.
    pub(crate) fn with_tokens(other: &Self, tokens: OAuthTokens) -> Self {
        let mut options = options();
        options.logins.tokens = Some(Arc::new(tokens));
        Self::at(Arc::default(), other.store.clone(), options)
    }

    /// Lets time pass.
    pub(crate) fn advance(&self, by: Duration) {
        self.clock.advance(by);
    }

    /// This service after its machine was off for this time, with a clock that is wrong by
    /// `wrong_by`.
    pub(crate) async fn restarted(&self, off: Duration, wrong_by: SignedDuration) -> Self {
        let clock = StillClock {
            wrong_by: Mutex::new(wrong_by),
            ..StillClock::default()
        };
        clock.advance(self.clock.elapsed() + off);
        let options = ServiceOptions {
            pop3: self.options.pop3.clone(),
            ..options()
        };
        let node = Self::at(Arc::new(clock), self.store.clone(), options);
        node.retention_worker.trusted_clock().check().await.unwrap();
        node
    }

    fn at(clock: Arc<StillClock>, store: Arc<dyn Store>, options: ServiceOptions) -> Self {
        let metrics = Arc::new(Metrics::new());
        let ids = Arc::new(IdMinter::new(NodeId::from_random(options.quotas.seed)));
        let services = Services::new(store.clone(), ids, clock.clone(), &metrics, options.clone());
        let services = services.unwrap();
        Self {
            live_status: Box::new(services.live_status.clone()),
            directory: services.live_status.directory,
            administration: services.administration,
            logins: services.live_status.logins,
            quotas: services.quotas,
            smtp_service: services.smtp,
            signer: services.signer,
            dns_check: services.dns_check,
            pop3_service: services.pop3,
            old_mailboxes: services.old_mailboxes,
            retention_worker: services.retention_worker,
            recorder: services.recorder.unwrap(),
            trace_search: services.trace_search,
            store,
            clock,
            metrics,
            options,
        }
    }

    /// Records that an account has used IMAP today, and returns its ID.
    pub(crate) async fn record_imap_login(&self, user: &str) -> AccountId {
        let found = self.directory.account(&address(user)).await;
        let account = found.unwrap().unwrap();

        let logins = vec![(account, LoginDay::of(self.clock.wall()))];
        put_last_imap_logins(&*self.store, logins).await.unwrap();
        account
    }

    /// Creates an account with the common password.
    pub(crate) async fn add_account(&self, person: &str) {
        let password = NewPassword::Clear(Secret::new(PASSWORD.to_owned()));
        self.administration
            .add_account(&address(person), password)
            .await
            .unwrap();
    }

    /// A conversation with an SMTP listener.
    pub(crate) fn smtp_dialogue(
        &self,
        options: Options,
        tls: Option<TlsParameters>,
    ) -> TestDialogue<SmtpSession, SmtpHandler> {
        let users = options.role == Role::Submission;
        let future_release = self.smtp_service.future_release().filter(|_| users);
        let mut session = SmtpSession::new(Arc::new(options), &peer(tls.clone()));
        if let Some(offer) = future_release {
            session.offer_future_release(offer);
        }
        TestDialogue::begin(session, self.smtp_service.handler(peer(tls)))
    }

    /// A conversation with the MX port.
    pub(crate) fn mx_dialogue(&self) -> TestDialogue<SmtpSession, SmtpHandler> {
        self.smtp_dialogue(Options::mx(hostname()), None)
    }

    /// A conversation with the LMTP socket.
    pub(crate) fn lmtp_dialogue(&self) -> TestDialogue<SmtpSession, SmtpHandler> {
        self.smtp_dialogue(Options::lmtp(hostname()), None)
    }

    /// A conversation with the submission port, under TLS.
    pub(crate) fn submission_dialogue(&self) -> TestDialogue<SmtpSession, SmtpHandler> {
        self.smtp_dialogue(Options::submission(hostname()), Some(tls()))
    }

    /// A conversation with the POP3 port, under TLS.
    pub(crate) fn pop3_dialogue(&self) -> TestDialogue<cassmail_pop3::Session, Pop3Handler> {
        let session = cassmail_pop3::Session::new(Arc::default(), &peer(Some(tls())));
        TestDialogue::begin(session, self.pop3_service.handler(peer(Some(tls()))))
    }

    /// The replies of an MX session to this input, sent in one piece.
    pub(crate) async fn mx(&self, input: &[u8]) -> String {
        self.mx_dialogue().whole(input).await
    }

    /// The replies of a submission session under TLS.
    pub(crate) async fn submission(&self, input: &[u8]) -> String {
        self.submission_dialogue().whole(input).await
    }

    /// The replies of a POP3 session under TLS.
    pub(crate) async fn pop3(&self, input: &[u8]) -> String {
        self.pop3_dialogue().whole(input).await
    }

    /// Delivers a message to recipients over the MX port.
    pub(crate) async fn deliver(&self, recipients: &[&str], message: &str) -> String {
        let mut input = "EHLO client.example\r\nMAIL FROM:<a@far.example>\r\n".to_owned();
        for recipient in recipients {
            input += &["RCPT TO:<", recipient, ">\r\n"].concat();
        }
        input += &["DATA\r\n", message, ".\r\nQUIT\r\n"].concat();
        self.mx(input.as_bytes()).await
    }

    /// All messages of an account, as RETR sends them.
    pub(crate) async fn maildrop(&self, user: &str) -> Vec<String> {
        let account = self.directory.account(&address(user)).await;
        read_all(&*self.store, account.unwrap().unwrap()).await
    }
}

/// All messages of an account, as RETR sends them.
pub(crate) async fn read_all(store: &dyn Store, account: AccountId) -> Vec<String> {
    let messages = read_bytes(store, account).await.into_iter();
    let text = |message| String::from_utf8(message).unwrap();
    messages.map(text).collect()
}

/// The bytes of all messages of an account, which need not be UTF-8.
pub(crate) async fn read_bytes(store: &dyn Store, account: AccountId) -> Vec<Vec<u8>> {
    let mut messages = Vec::new();
    let inbox = account.inbox();
    for entry in store.list(inbox).await.unwrap() {
        let mut body = store.open(inbox, entry.id).await.unwrap();
        let mut octets = Vec::new();
        while let Some(piece) = body.next().await.unwrap() {
            octets.extend_from_slice(&piece);
        }
        assert_eq!(
            octets.len() as u64,
            entry.size,
            "the size that is listed is given out"
        );
        messages.push(octets);
    }
    messages
}

/// An address of a test.
pub(crate) fn address(text: &str) -> Address {
    text.parse().unwrap()
}

/// The name of the server.
pub(crate) fn hostname() -> Domain {
    "mx.here.example".parse().unwrap()
}

pub(crate) fn tls() -> TlsParameters {
    TlsParameters {
        version: TlsVersion::Tls13,
        cipher: "TLS_AES_256_GCM_SHA384",
        server_name: None,
        bindings: ChannelBindings::default(),
        flaw: None,
        is_certificate_requested: false,
    }
}

/// A client that connects.
pub(crate) fn peer(tls: Option<TlsParameters>) -> Peer {
    Peer {
        session: SessionId(1),
        address: "192.0.2.7:4000".parse().unwrap(),
        source: Source::of([192, 0, 2, 7].into()),
        local: "192.0.2.1:25".parse().unwrap(),
        tls,
        accepted_at: Moment::default(),
    }
}

/// A session and its handler, driven without sockets.
pub(crate) struct TestDialogue<M, D> {
    session: M,
    handler: D,
    pub(crate) is_open: bool,
}

impl<M, D> TestDialogue<M, D>
where
    M: ProtocolSession,
    D: Handler<Session = M>,
{
    pub(crate) fn begin(mut session: M, handler: D) -> Self {
        session.tick(Moment::default());
        Self {
            session,
            handler,
            is_open: true,
        }
    }

    /// Sends this input, and returns the replies until the session waits or has ended; an empty
    /// input returns the greeting.
    pub(crate) async fn say(&mut self, input: &[u8]) -> String {
        let mut output = Vec::new();
        self.go_on(&mut output).await;
        if self.is_open && !input.is_empty() {
            self.session.receive(input);
            self.go_on(&mut output).await;
        }
        String::from_utf8(output).unwrap()
    }

    /// Sends everything at once, closes the connection, and returns all replies.
    pub(crate) async fn whole(mut self, input: &[u8]) -> String {
        let output = self.say(input).await;
        self.hang_up().await;
        output
    }

    /// The connection breaks.
    pub(crate) async fn hang_up(mut self) {
        if self.is_open {
            self.session.peer_closed();
            self.go_on(&mut Vec::new()).await;
        }
        if self.is_open {
            self.handler.closed(&self.session, CloseReason::Dropped);
        }
    }

    async fn go_on(&mut self, output: &mut Vec<u8>) {
        if self
            .handler
            .poll_revoked(&mut Context::from_waker(Waker::noop()))
            .is_ready()
        {
            self.session.revoke();
        }
        while self.is_open {
            match self.session.next(output) {
                Step::Flush => {}
                Step::Ask(question) => self
                    .session
                    .answer(Box::pin(self.handler.answer(question)).await),
                Step::Body(piece) => self.handler.body(piece).await,
                Step::Note(note) => self.handler.note(note),
                Step::StartTls => panic!("these sessions have TLS from the start, or never"),
                Step::Idle { .. } => return,
                Step::Close(reason) => {
                    self.handler.closed(&self.session, reason);
                    self.is_open = false;
                }
            }
        }
    }
}
