//! Sends the cases of `tools/sending-cases` to their servers in memory, and compares the results
//! with the recorded verdicts of Postfix.

mod network;

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};
use cassmail_mail::{Clock as _, Secret};
use cassmail_outbound::{
    DomainRoute, Outbound, OutboundOptions, OutboundSetup, QueueAction, RecipientCheck,
    SigningOptions, Smarthost, SmarthostLogin, SmarthostTls,
};
use cassmail_sending_cases::{
    Case, Comparison, DOMAIN, Observer, Origin, POSTMASTER, Record, SMARTHOST_PASSWORD,
    SMARTHOST_USER, SenderState, Servers, cases, zone,
};
use cassmail_service::administration::mail::{
    MailQueue, QueueEntrySummary, QueueFilter, QueueRange,
};
use cassmail_store::MemoryStore;
use cassmail_store::directory::DomainAccess;
use cassmail_wire::sasl::Credentials;

use crate::node::{PASSWORD, StillClock, TestNode, address, let_others_work, read_bytes};

/// How long a silent server is waited for.
const SMTP_TIMEOUT: Duration = Duration::from_secs(5);

/// An entry that is due later than this has had its attempt.
const DUE_SOON_INTERVAL: Duration = Duration::from_secs(30);

/// The whole queue on one page.
const ALL: QueueRange = QueueRange {
    after: None,
    limit: 10_000,
};

#[tokio::test]
async fn each_difference_to_the_verdicts_of_postfix_has_a_reason() {
    let sender = Sender::new().await;
    let mut refused = Vec::new();
    for case in cases() {
        if !sender.submit(case).await {
            refused.push(case);
        }
    }
    sender.start();
    let mut observer = Observer::new(sender.servers.clone());
    sender.observe_attempt(&refused, &mut observer).await;
    sender.retry_all().await;
    sender.observe_attempt(&refused, &mut observer).await;
    Comparison::of(&observer.verdicts()).assert_explained();
}

/// A node that sends to the scripted servers.
struct Sender {
    node: TestNode,
    outbound: Arc<Outbound>,
    queue: MailQueue,
    servers: Arc<Servers>,
}

impl Sender {
    async fn new() -> Self {
        let mut options = OutboundOptions::new(DOMAIN.parse().unwrap());
        options.connections = 1_000;
        options.smtp_timeout = SMTP_TIMEOUT;
        options.routes = cases().iter().filter_map(route).collect();
        let everywhere = AllowedNetworks::only(|_| true);
        let resolver = DnsResolver::from_table(&dns_table(), everywhere, DnsLimits::default());
        let resolver = Arc::new(resolver.unwrap());
        let routes = options.clone();
        let check = RecipientCheck::new(resolver.clone(), move |to| routes.is_direct(to));
        let signing = SigningOptions::new(resolver.clone(), None);
        let (clock, store) = (StillClock::patient(), MemoryStore::new());
        let node = TestNode::sending(Arc::new(clock), Arc::new(store), check, signing);
        let added = node
            .administration
            .add_domain(DOMAIN.parse().unwrap(), Some(address(POSTMASTER)));
        added.await.unwrap();
        node.add_account(POSTMASTER).await;
        let setup = OutboundSetup {
            resolver,
            web: None,
            options,
        };
        let outbound = node.smtp_service.create_outbound(setup, 7);
        Self {
            queue: MailQueue::new(outbound.clone()),
            servers: Arc::default(),
            outbound,
            node,
        }
    }

    /// Creates the account or the alias of a case, and hands its message over. Returns whether the
    /// message was accepted.
    async fn submit(&self, case: &Case) -> bool {
        let mut commands = "EHLO client.example\r\n".to_owned();
        let dialogue = if let Some(alias) = case.alias() {
            let targets = case
                .recipients()
                .iter()
                .map(|to| address(to))
                .collect::<Vec<_>>();
            let (administration, alias) = (&self.node.administration, address(&alias));
            administration.add_alias(&alias, targets).await.unwrap();
            self.node.mx_dialogue()
        } else {
            self.node.add_account(&case.sender()).await;
            let login = STANDARD.encode(format!("\0{}\0{PASSWORD}", case.sender()));
            commands.extend(["AUTH PLAIN ", &login, "\r\n"]);
            self.node.submission_dialogue()
        };
        commands.extend(["MAIL FROM:", &case.mail_argument(), "\r\n"]);
        for recipient in case.rcpt_arguments() {
            commands.extend(["RCPT TO:", &recipient, "\r\n"]);
        }
        let text = case.text();
        commands.extend(["BDAT ", &text.len().to_string(), " LAST\r\n"]);
        let replies = dialogue
            .whole(&[commands.into_bytes(), text].concat())
            .await;
        replies.contains(" OK: stored as ")
    }

    /// Starts the tasks that send. They end with the test.
    fn start(&self) {
        let (outbound, local) = (self.outbound.clone(), self.node.smtp_service.clone());
        tokio::spawn(async move { outbound.run(|peer| local.loopback_handler(peer)).await });
        let (servers, clock) = (self.servers.clone(), self.node.clock.clone());
        tokio::spawn(network::connect(self.outbound.clone(), servers, clock));
    }

    /// Lets time pass until no entry is due soon, and notes what has become of the recipients.
    async fn observe_attempt(&self, refused: &[&Case], observer: &mut Observer) {
        let began = self.node.clock.now();
        let entries = loop {
            let_others_work().await;
            let (entries, now) = (self.entries().await, self.node.clock.wall());
            let is_due = |line: &QueueEntrySummary| {
                line.next_attempt
                    .is_some_and(|at| at.since(now) < DUE_SOON_INTERVAL)
            };
            if !entries.iter().any(is_due) {
                break entries;
            }
            let passed = self.node.clock.now().since(began);
            assert!(passed < 20 * SMTP_TIMEOUT, "the attempts do not end");
            self.node.advance(SMTP_TIMEOUT);
        };
        let mut state = SenderState::new(refused, &self.servers);
        for recipient in entries.iter().flat_map(|line| line.entry.waiting()) {
            state.add_waiting(&recipient.to_string());
        }
        let users = cases().iter().filter(|case| case.origin == Origin::User);
        for user in users.map(Case::sender).chain([POSTMASTER.to_owned()]) {
            let account = self.node.directory.account(&address(&user)).await;
            for message in read_bytes(&*self.node.store, account.unwrap().unwrap()).await {
                state.add_mail(&user, &message);
            }
        }
        observer.note_attempt(|case, recipient| state.status(case, recipient));
    }

    async fn entries(&self) -> Vec<QueueEntrySummary> {
        let everything = QueueFilter::default();
        let page = self.queue.list(&everything, ALL, &DomainAccess::All).await;
        page.unwrap().entries
    }

    async fn retry_all(&self) {
        let (retry, everything) = (QueueAction::Retry, QueueFilter::default());
        let queue = &self.queue;
        let change = queue.change_matching(retry, &everything, ALL, &DomainAccess::All);
        change.await.unwrap();
    }
}

/// The configured server of a case, if it has one.
fn route(case: &Case) -> Option<DomainRoute> {
    let (host, port) = case.smarthost()?;
    let credentials = Credentials {
        user: SMARTHOST_USER.to_owned(),
        password: Secret::new(SMARTHOST_PASSWORD.to_owned()),
    };
    Some(DomainRoute {
        domains: vec![case.domain()],
        server: Smarthost {
            host,
            port: Some(port),
            tls: SmarthostTls::Required,
            client_certificate: None,
            dkim: true,
            login: Some(SmarthostLogin::Password(credentials)),
        },
    })
}

/// The records of the cases, in the form that [`DnsResolver::from_table`] reads.
fn dns_table() -> String {
    let line = |(name, record): &(String, Record)| match record {
        Record::Address(address) if address.is_ipv4() => format!("{name} A {address}\n"),
        Record::Address(address) => format!("{name} AAAA {address}\n"),
        Record::MailHost(preference, host) => format!("{name} MX {preference} {host}.\n"),
        Record::Alias(target) => format!("{name} CNAME {target}\n"),
        Record::Text(text) => format!("{name} TXT {text}\n"),
        Record::Failure => format!("{name} FAIL servfail\n"),
    };
    zone().iter().map(line).collect()
}
