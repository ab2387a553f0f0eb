//! Servers with something to show.

use std::time::Duration;

use axum::http::Method;
use cassmail_faulty_store::{At, InjectedFault, Verb};
use cassmail_mail::{
    AccountId, Address, Clock as _, IdMinter, MessageId, NodeId, ReversePath, UnixTime,
};
use cassmail_store::directory::AddressEntry;
use cassmail_store::sets::{HeldSender, SendingStops, SuppressedRecipient, put_sending_stops};
use cassmail_store::traces::{
    AcceptedMessage, EventId, EventKind, RefusedCommand, RejectReason, ResolvedRecipient,
    SmtpDetails, TraceEvent,
};
use cassmail_store::{ErrorKind, Reason};
use serde_json::{Value, json};

use crate::inbound::{BOB, HERE, SERVER};
use crate::mailboxes::deliver;
use crate::queue::enqueue;
use crate::test_api::TestApi;

pub(crate) const PASSWORD: &str = "correct horse battery";

/// The ticked box of a form for what cannot be undone.
pub(super) const CONFIRMED: (&str, &str) = ("confirmed", "yes");

/// All names of another customer contain this word.
pub(super) const RIVAL: &str = "rival";

/// `here.example` with bob and carol, and the administrator alice with all permissions.
pub(crate) async fn with_accounts() -> TestApi {
    let api = TestApi::with_accounts().await;
    api.administrator("alice", json!({})).await;
    api
}

impl TestApi {
    pub(crate) async fn administrator(&self, name: &str, mut rights: Value) {
        (rights["name"], rights["password"]) = (json!(name), json!(PASSWORD));
        self.create("/v1/administrators", rights).await;
    }

    pub(super) async fn create(&self, path: &str, body: Value) {
        let made = self.post(path, &body).await;
        assert!(made.status.is_success(), "{path}: {made:?}");
    }

    pub(super) async fn set(&self, path: &str, body: Value) {
        let changed = self.put(path, &body).await;
        assert!(changed.status.is_success(), "{path}: {changed:?}");
    }

    pub(super) async fn shown(&self, path: &str) -> Value {
        let shown = self.get(path).await;
        assert_eq!(shown.status, 200, "{path}: {shown:?}");
        shown.json()
    }

    pub(super) async fn has(&self, path: &str) -> bool {
        let shown = self.get(path).await;
        assert!(
            [200, 404].contains(&shown.status.as_u16()),
            "{path}: {shown:?}"
        );
        shown.status == 200
    }

    /// Puts a message into a new folder of bob, whose name needs no escapes in a URL.
    pub(super) async fn file_mail(&self, folder: &str, text: &str) {
        const IMPORT: &str = "/v1/mailboxes/bob%40here.example/import";
        let folders = json!({ "source": "old", "folders": [{ "name": folder }], "is_last": true });
        self.create(&format!("{IMPORT}/folders"), folders).await;

        let path = format!("{IMPORT}/messages/1?received_at=1600000000000000&folder={folder}");
        assert!(
            self.send(Method::PUT, &path, text)
                .await
                .status
                .is_success()
        );
    }

    pub(super) async fn add_alias(&self, address: &str, targets: &[&str]) {
        self.create(
            "/v1/aliases",
            json!({ "address": address, "targets": targets }),
        )
        .await;
    }

    /// Lets the second change from now on fail: each one writes its audit record twice.
    pub(super) fn fail_second_change(&self) {
        self.script.restart();
        let gone = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
        self.script.fail(At::Nth(Verb::PutAudit, 3), gone);
    }

    /// Accounts that may not send, and addresses to which nobody may write.
    pub(super) async fn stop_sending(&self, from: &[&str], to: &[&str], reply: &str) {
        let held = from.iter().map(|text| {
            let address: Address = text.parse().unwrap();
            let (account, since) = (AccountId::of(&address, 1), self.clock.wall());
            HeldSender {
                account,
                address,
                since,
                reason: reply.to_owned(),
            }
        });
        let suppressed = to.iter().map(|address| SuppressedRecipient {
            address: address.parse().unwrap(),
            until: UnixTime::from_micros(1_800_000_000_000_000),
            reply: reply.to_owned(),
        });
        let stops = SendingStops {
            held_senders: held.collect(),
            suppressed_recipients: suppressed.collect(),
            ..SendingStops::default()
        };
        put_sending_stops(&*self.store, &stops).await.unwrap();
    }

    /// Each event is a second after the one before.
    pub(super) async fn trace(&self, kind: EventKind) {
        let event = TraceEvent {
            id: EventId(self.new_message_id()),
            node: "mx.here.example".to_owned(),
            session: Some(0x2a),
            source: Some("198.51.100.7".parse().unwrap()),
            kind,
        };
        self.store
            .record([event].into(), Duration::from_hours(240))
            .await
            .unwrap();
        self.clock.advance(Duration::from_secs(1));
    }

    pub(super) fn new_message_id(&self) -> MessageId {
        IdMinter::new(NodeId::from_random(3)).mint(self.clock.wall())
    }

    /// Traces a message whose recipients all lead to one account.
    pub(super) async fn trace_accepted(
        &self,
        message: MessageId,
        from: &str,
        to: &[&str],
        account: &str,
    ) {
        let entry = self.store.resolve(account.parse().unwrap()).await.unwrap();
        let Some(AddressEntry::Account { id, .. }) = entry else {
            panic!("{account} is no account");
        };
        let recipients = to.iter().map(|named| ResolvedRecipient {
            named: Some(named.parse().unwrap()),
            accounts: vec![id],
            copies: Vec::new(),
            forwarders: Vec::new(),
        });
        let accepted = AcceptedMessage {
            message,
            smtp_details: SmtpDetails {
                helo: "<b>client".to_owned(),
                with: "ESMTP".to_owned(),
                tls: None,
            },
            user: None,
            reverse_path: ReversePath::Mailbox(from.parse().unwrap()),
            size: 1234,
            header_id: Some("m1@far.example".to_owned()),
            recipients: recipients.collect(),
            checks: Vec::new(),
            details: None,
        };
        self.trace(EventKind::Accepted(Box::new(accepted))).await;
    }

    pub(super) async fn trace_refused(&self, from: &str, to: &str, reply: &str) {
        let refused = RefusedCommand {
            command: "RCPT".to_owned(),
            message: None,
            user: None,
            reverse_path: Some(ReversePath::Mailbox(from.parse().unwrap())),
            recipients: Vec::new(),
            about: Some(format!("<{to}>")),
            recipient: Some(to.parse().unwrap()),
            reply: reply.to_owned(),
            reason: RejectReason::UnknownRecipient,
            checks: Vec::new(),
            details: None,
        };
        self.trace(EventKind::Refused(Box::new(refused))).await;
    }
}

/// A server with something of everything. One customer has `here.example`, its alias
/// `old.example`, and `second.example`; another one has `rival.example`.
pub(super) async fn with_everything() -> TestApi {
    let api = with_accounts().await;
    let (bob, rival) = ("bob@here.example", "rival@rival.example");
    api.domain("second.example").await;
    api.domain("rival.example").await;
    api.account(rival).await;
    api.create(
        "/v1/domains",
        json!({ "name": "old.example", "alias_of": "here.example" }),
    )
    .await;
    let moving =
        json!({ "address": "new@second.example", "password": PASSWORD, "awaits_import": true });
    api.create("/v1/accounts", moving).await;
    api.set(
        "/v1/domains/second.example/old-server",
        json!({ "url": "pop3s://pop.far.example" }),
    )
    .await;
    api.add_alias("team@here.example", &[bob, "gone@here.example"])
        .await;
    api.add_alias("rivals@rival.example", &[rival, bob]).await;
    api.set(HERE, json!({ "postmaster": bob })).await;
    api.set(&format!("{HERE}/quota"), json!({ "octets": "1GiB" }))
        .await;
    api.set(
        &format!("{HERE}/caps"),
        json!({ "accounts": 20, "octets": "20GiB" }),
    )
    .await;
    api.create(
        &format!("{BOB}/app-passwords"),
        json!({ "name": "phone", "services": ["pop3"] }),
    )
    .await;
    api.create(
        &format!("{BOB}/copies"),
        json!({ "to": "carol@here.example" }),
    )
    .await;
    api.create(
        &format!("{BOB}/senders"),
        json!({ "add": ["bob@far.example"] }),
    )
    .await;
    api.set(&format!("{BOB}/vacation"), json!({ "text": "Away." }))
        .await;
    for (owner, sender) in [
        (SERVER, "all.example"),
        (HERE, "shop.example"),
        (BOB, "news.example"),
        ("/v1/domains/rival.example", "foe-of-rival.example"),
    ] {
        api.set_entry(owner, sender, "block").await;
    }
    for (name, domain) in [("dora", "here.example"), ("rival", "rival.example")] {
        api.administrator(name, json!({ "role": "domain-admin", "domains": [domain] }))
            .await;
        api.create(
            "/v1/tokens",
            json!({ "label": name, "days": 9, "domains": [domain] }),
        )
        .await;
    }
    add_mail(&api, bob, rival).await;
    api.worker.survey().await;
    api
}

async fn add_mail(api: &TestApi, bob: &str, rival: &str) {
    let message = deliver(api, 1, "From: ann@far.example\r\nSubject: Hello\r\n\r\n").await;
    deliver(api, 0, "Subject: Older than the trace\r\n\r\n").await;
    api.file_mail("Bills", "Subject: Filed\r\n\r\n").await;
    api.set(&format!("{BOB}/quota"), json!({ "messages": "1" }))
        .await;
    api.shown(&format!("{BOB}/quota")).await;
    enqueue(api, 2, bob, "ann@far.example").await;
    enqueue(api, 3, rival, "friend@of-rival.example").await;
    let held = enqueue(api, 4, "carol@here.example", "x@other.example").await;
    api.create(
        "/v1/queue/actions",
        json!({ "action": "hold", "ids": [held] }),
    )
    .await;
    api.stop_sending(&[bob, rival], &["ghost@of-rival.example"], "550 no")
        .await;
    api.clock.advance(Duration::from_hours(5));
    api.trace_accepted(message, "ann@far.example", &["team@here.example"], bob)
        .await;
    api.trace_accepted(api.new_message_id(), "ann@far.example", &[rival], rival)
        .await;
    for to in ["nobody@here.example", "nobody@rival.example"] {
        api.trace_refused("ann@far.example", to, "550 5.1.1 User unknown")
            .await;
    }
    for address in [bob, rival] {
        for guess in 0..5 {
            assert!(!api.log_in_to_mail(address, &format!("guess {guess}")).await);
        }
    }
    api.traffic.sample(&api.metrics);
    api.traffic.sample(&api.metrics);
}
