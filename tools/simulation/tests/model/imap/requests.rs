//! IMAP costs deliveries and POP3 nothing, and a refresh does not grow with its folder.

use std::time::Duration;

use cassmail_mail::AccountId;
use cassmail_simulation::cassandra::{Cql, Layout};
use cassmail_store::{Accounts as _, Maildrops as _};

use super::session::ImapNode;
use super::{Inbox, SETTLING_TIME};
use crate::support::{TestCluster, TestServer};

/// The tables that a node uses periodically, however many sessions it has.
const PERIODIC_TABLES: [&str; 3] = ["change_hint", "meta", "node"];

/// One node of Cassandra, on which no read has to be repeated, and an account whose INBOX is open.
struct Mailbox {
    cluster: TestCluster,
    server: TestServer,
    account: AccountId,
    inbox: Inbox,
}

impl Mailbox {
    async fn new() -> Self {
        let cluster = TestCluster::new(1, Layout::SINGLE);
        let server = cluster.server(0).await;
        let account = server.account("alice").await;
        let inbox = server.open(account).await;
        cluster.pass(SETTLING_TIME).await;
        Self {
            cluster,
            server,
            account,
            inbox,
        }
    }

    /// The statements of a step, including its background work.
    async fn statements_of(&self, step: impl Future<Output = ()>) -> Vec<Cql> {
        self.server.store.settled().await;
        let whole_step = async {
            step.await;
            self.server.store.settled().await;
        };

        let mut requests = self.cluster.requests_during(whole_step).await;
        requests.retain(|request| !PERIODIC_TABLES.contains(&request.table));
        requests.iter().map(|request| request.statement).collect()
    }
}

#[tokio::test]
async fn a_small_mail_costs_two_requests_also_if_its_account_uses_imap() {
    let mailbox = Mailbox::new().await;
    let Mailbox {
        server, account, ..
    } = &mailbox;
    server.deliver(&[*account], 100).await;
    mailbox.inbox.view().await;
    mailbox.cluster.pass(SETTLING_TIME).await;

    let deliver = async {
        server.store.look_up_for_delivery(*account).await.unwrap();
        server.deliver(&[*account], 10_000).await;
    };
    let statements = mailbox.statements_of(deliver).await;
    assert_eq!(statements.len(), 2, "{statements:?}");
}

#[tokio::test]
async fn a_node_writes_at_most_one_hint_a_second() {
    let mailbox = Mailbox::new().await;
    let deliver = async {
        for _ in 0..50 {
            mailbox.server.deliver(&[mailbox.account], 100).await;
            mailbox.cluster.pass(Duration::from_millis(90)).await;
        }
    };

    let requests = mailbox.cluster.requests_during(deliver).await;
    let hints = requests.iter().filter(|it| it.statement == Cql::PutHint);
    assert!((4..=6).contains(&hints.count()));
}

#[tokio::test]
async fn an_empty_poll_costs_two_requests_also_if_its_account_uses_imap() {
    let mailbox = Mailbox::new().await;
    let Mailbox {
        server, account, ..
    } = &mailbox;
    let id = server.deliver(&[*account], 100).await;
    mailbox.inbox.view().await;
    server.remove(*account, vec![id]).await;

    let poll = async {
        let found = server.store.look_up(*account).await.unwrap().unwrap();
        let listed = server.store.list_inbox(*account, found.view);
        assert_eq!(listed.await.unwrap().entries, []);
    };
    let statements = mailbox.statements_of(poll).await;
    assert_eq!(statements.len(), 2, "{statements:?}");
}

#[tokio::test]
async fn a_refresh_of_an_unchanged_folder_costs_three_requests_however_large_it_is() {
    for (buckets, messages_per_bucket) in [(1, 3), (200, 10)] {
        let mailbox = Mailbox::new().await;
        let Mailbox {
            cluster,
            server,
            account,
            inbox,
        } = &mailbox;
        for _ in 0..buckets {
            cluster.model.open_bucket(account.inbox());
            cluster.pass(Duration::from_secs(2)).await;
            for _ in 0..messages_per_bucket {
                server.deliver(&[*account], 100).await;
            }
        }

        // The look for late mail, every ten minutes, has just been made.
        cluster.close_buckets(*account, &[inbox]).await;
        cluster.pass(Duration::from_mins(10)).await;
        assert_eq!(inbox.ids().await.len(), buckets * messages_per_bucket);

        let refresh = async { drop(inbox.view().await) };
        let statements = mailbox.statements_of(refresh).await;
        assert_eq!(statements.len(), 3, "{buckets} buckets: {statements:?}");
    }
}

/// Commands in this order, each with its requests in a folder of 200 messages in one bucket.
const REQUESTS_OF_COMMANDS: [(&str, usize); 14] = [
    ("NOOP", 3),
    ("STATUS INBOX (MESSAGES UNSEEN)", 3),
    ("UID FETCH 1:* (FLAGS)", 3),
    ("STORE 100 +FLAGS (\\Flagged)", 13),
    ("FETCH 1:* (ENVELOPE BODYSTRUCTURE)", 207),
    ("FETCH 1:* (ENVELOPE BODYSTRUCTURE)", 5),
    ("FETCH 1:* (BODY.PEEK[HEADER.FIELDS (Subject)])", 5),
    ("SORT (DATE) UTF-8 ALL", 5),
    ("SEARCH SUBJECT trams", 5),
    ("SEARCH BODY trams", 203),
    ("FETCH 1:* (BODY.PEEK[])", 203),
    ("APPEND INBOX {3+}\r\nabc", 15),
    ("MOVE 1 Archive", 50),
    ("MOVE 1 Archive", 32),
];

#[tokio::test]
async fn each_command_costs_its_known_number_of_requests() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let node = ImapNode::start(&cluster, 0).await;
    let bob = node.add_accounts(&["bob".to_owned()]).await[0];
    for _ in 0..200 {
        node.server.deliver(&[bob], 100).await;
    }
    drop(node.select("bob").await);
    cluster.pass(SETTLING_TIME).await;
    let mut client = node.select("bob").await;

    let mut counted = Vec::new();
    for (command, _) in REQUESTS_OF_COMMANDS {
        let run = async {
            let reply = client.say(&format!("a {command}")).await;
            assert!(reply.contains("a OK"), "{reply}");
            // Summaries are written after the answer.
            cluster.pass(Duration::from_millis(10)).await;
        };
        let mut requests = cluster.requests_during(run).await;
        requests.retain(|request| !PERIODIC_TABLES.contains(&request.table));
        counted.push((command, requests.len()));
    }
    assert_eq!(counted, REQUESTS_OF_COMMANDS);
}
