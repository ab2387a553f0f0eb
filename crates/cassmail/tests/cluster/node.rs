//! A cassmail node with its own store on the shared keyspace, and SMTP without sockets.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cassmail_mail::{Address, Clock, IdMinter, Moment, NodeId};
use cassmail_net::ProcessClock;
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::{Administration, Quotas, ServiceOptions, Services, SmtpService};
use cassmail_smtp::server::{Options, Session};
use cassmail_store::directory::AddressEntry;
use cassmail_store::{Accounts as _, Maildrops as _, Store, Usage};
use cassmail_store_cassandra::Cassandra;
use cassmail_wire::{Handler as _, Peer, ProtocolSession as _, SessionId, Source, Step};

use crate::keyspace::Keyspace;

pub(crate) const BOB: &str = "bob@here.example";

pub(crate) fn bob() -> Address {
    BOB.parse().expect("an address")
}

/// The services of one node, over its own store.
pub(crate) struct Node {
    pub(crate) store: Cassandra,
    pub(crate) administration: Administration,
    pub(crate) quotas: Arc<Quotas>,
    smtp: Arc<SmtpService>,
}

impl Node {
    /// The first node, which creates the domain and bob.
    pub(crate) async fn first(keyspace: &Keyspace) -> Self {
        let node = Self::further(keyspace).await;
        node.add_domain().await;
        node.add_account(&bob()).await;
        node
    }

    pub(crate) async fn add_domain(&self) {
        let added = self.administration.add_domain(bob().domain().clone(), None);
        added.await.expect("a domain");
    }

    pub(crate) async fn add_account(&self, address: &Address) {
        let hash = "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$aGFzaGhhc2hoYXNo".to_owned();
        let added = self
            .administration
            .add_account(address, NewPassword::Hash(hash));
        added.await.expect("an account");
    }

    /// The usage of bob, by the listing.
    pub(crate) async fn usage(&self) -> Usage {
        let entry = self.store.resolve(bob()).await.expect("an answer");
        let Some(AddressEntry::Account { id, .. }) = entry else {
            panic!("bob is an account");
        };
        Usage::of(&self.store.list(id.inbox()).await.expect("a listing"))
    }

    /// A further node on the same keyspace.
    pub(crate) async fn further(keyspace: &Keyspace) -> Self {
        static NEXT_NODE_NUMBER: AtomicU64 = AtomicU64::new(1);
        let number = NEXT_NODE_NUMBER.fetch_add(1, Ordering::Relaxed);
        let minter = Arc::new(IdMinter::new(NodeId::from_random(number)));
        let cassandra = keyspace.store(&minter).await;
        let store: Arc<dyn Store> = Arc::new(cassandra.clone());
        let clock: Arc<dyn Clock> = Arc::new(ProcessClock::system());
        let options = ServiceOptions::for_tests(number);
        let services = Services::new(store, minter, clock, &Arc::default(), options);
        let services = services.expect("services");
        Self {
            store: cassandra,
            administration: services.administration,
            smtp: services.smtp,
            quotas: services.quotas,
        }
    }

    /// Delivers a small message; returns the first reply that refuses it.
    pub(crate) async fn deliver(&self, recipients: &[&str]) -> Result<(), String> {
        let hostname = "mx.here.example".parse().expect("a name");
        let options = Arc::new(Options::mx(hostname));
        let mut session = Session::new(options, &peer());
        let mut handler = self.smtp.handler(peer());
        let mut input = "EHLO c.example\r\nMAIL FROM:<a@far.example>\r\n".to_owned();
        for recipient in recipients {
            input += &["RCPT TO:<", recipient, ">\r\n"].concat();
        }
        input += "DATA\r\nSubject: hello\r\n\r\nIt works.\r\n.\r\nQUIT\r\n";
        session.tick(Moment::default());
        session.receive(input.as_bytes());
        let mut output = Vec::new();
        loop {
            match session.next(&mut output) {
                Step::Ask(question) => session.answer(handler.answer(question).await),
                Step::Body(piece) => handler.body(piece).await,
                Step::Note(note) => handler.note(note),
                Step::Flush => {}
                Step::StartTls | Step::Idle { .. } | Step::Close(_) => break,
            }
        }
        let output = String::from_utf8(output).expect("text");
        let refusal = output.lines().find(|line| line.starts_with(['4', '5']));
        refusal.map_or(Ok(()), |refusal| Err(refusal.to_owned()))
    }

    /// Closes the store.
    pub(crate) async fn end(&self) {
        self.store.close().await.expect("closing");
    }
}

fn peer() -> Peer {
    Peer {
        session: SessionId(1),
        address: "192.0.2.7:4000".parse().expect("an address"),
        source: Source::of([192, 0, 2, 7].into()),
        local: "192.0.2.1:25".parse().expect("an address"),
        tls: None,
        accepted_at: Moment::default(),
    }
}
