//! IMAP sessions with the real service of a node.

use std::sync::Arc;
use std::time::Duration;

use cassmail_imap::Session;
use cassmail_imap_service::{ImapHandler, ImapOptions, ImapService};
use cassmail_mail::{AccountId, Secret};
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::{BackgroundTasks, Services};
use cassmail_simulation::{Dialogue, tls_peer};

use crate::support::{TestCluster, TestServer, address};

const PASSWORD: &str = "sesame";

pub(super) type Client = Dialogue<Session, ImapHandler>;

/// A server with its services and their background tasks.
pub(super) struct ImapNode {
    pub(super) server: TestServer,
    pub(super) services: Services,
    imap: Arc<ImapService>,
    _tasks: BackgroundTasks,
}

impl ImapNode {
    pub(super) async fn start(cluster: &TestCluster, data_center: usize) -> Self {
        let server = cluster.server(data_center).await;
        let services = server.services();
        let options = ImapOptions {
            sessions_per_account: 10,
            reply_timeout: Duration::from_mins(1),
            spare_space: None,
        };
        Self {
            imap: ImapService::new(&services, options),
            _tasks: services.start_tasks(),
            server,
            services,
        }
    }

    /// Adds the domain, and accounts with these names.
    pub(super) async fn add_accounts(&self, names: &[String]) -> Vec<AccountId> {
        let administration = &self.services.administration;
        let domain = address("postmaster").domain().clone();
        administration.add_domain(domain, None).await.unwrap();

        let mut accounts = Vec::new();
        for address in names.iter().map(|name| address(name)) {
            let password = NewPassword::Clear(Secret::new(PASSWORD.to_owned()));
            let added = administration.add_account(&address, password);
            added.await.unwrap();
            accounts.push(AccountId::of(&address, 1));
        }
        accounts
    }

    /// Returns the connection, and the reply to LOGIN.
    pub(super) async fn log_in(&self, name: &str) -> (Client, String) {
        let peer = tls_peer(&*self.server.clock);
        let session = Session::new(Arc::default(), &peer);
        let mut client = Dialogue::open(&peer, session, self.imap.handler(peer.clone())).await;

        let login = format!("a LOGIN {} {PASSWORD}", address(name));
        let reply = client.say(&login).await;
        (client, reply)
    }

    /// A session that has selected the INBOX.
    pub(super) async fn select(&self, name: &str) -> Client {
        let (mut client, _) = self.log_in(name).await;
        let selected = client.say("a SELECT INBOX").await;
        assert!(selected.contains("a OK"), "{selected}");
        client
    }

    /// A session that has selected the INBOX, and idles.
    pub(super) async fn idle(&self, name: &str) -> Client {
        let mut client = self.select(name).await;
        client.expect("a IDLE", "+").await.unwrap();
        client
    }
}
