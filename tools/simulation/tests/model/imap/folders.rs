//! Other folders than the INBOX: in a cut, in a scrub, and after the removal of their account.

use std::time::Duration;

use cassmail_mail::{AccountId, FolderKey};
use cassmail_simulation::cassandra::{Cql, Failure, Fault, Layout};
use cassmail_store::folders::{FolderList, put_folder_entries};
use cassmail_store::{MailboxView, Maildrops as _, ReadScope, Store as _, count_usage};
use cassmail_store_cassandra::scrub::Count;

use super::SETTLING_TIME;
use super::session::{Client, ImapNode};
use crate::support::{TWO_BY_FOUR, TestCluster, address, scrub};

/// After this time without a cut, all rows are healed.
const HEALING_TIME: Duration = Duration::from_mins(3);

/// The tables that have anything of a folder's mail.
const MAIL_TABLES: [&str; 6] = [
    "mbox",
    "mbox_body",
    "mbox_head",
    "mbox_summary",
    "mbox_trash",
    "blob",
];

/// A node in each data center, and bob with a small and a large message.
struct Office {
    cluster: TestCluster,
    nodes: Vec<ImapNode>,
    bob: AccountId,
}

impl Office {
    /// Cassandra keeps no hints, so cassmail has to heal by itself.
    async fn new(layout: Layout) -> Self {
        let cluster = TestCluster::new(1, layout);
        cluster.model.set_hints(false);
        let mut nodes = Vec::new();
        for data_center in 0..layout.data_centers {
            nodes.push(ImapNode::start(&cluster, data_center).await);
        }

        let bob = nodes[0].add_accounts(&["bob".to_owned()]).await[0];
        for size in [100, 300_000] {
            nodes[0].server.deliver(&[bob], size).await;
        }
        for node in &nodes {
            node.select("bob").await;
        }
        cluster.pass(SETTLING_TIME).await;
        Self {
            cluster,
            nodes,
            bob,
        }
    }

    /// Runs commands in a new session of a data center.
    async fn run(&self, data_center: usize, commands: &[&str]) -> Client {
        let mut client = self.nodes[data_center].select("bob").await;
        for command in commands {
            let reply = client.say(&format!("a {command}")).await;
            assert!(reply.contains("a OK"), "{command}: {reply}");
        }
        client
    }

    async fn list(&self, data_center: usize) -> FolderList {
        let store = &self.nodes[data_center].server.store;
        let list = FolderList::read(store, self.bob, ReadScope::Local).await;
        list.unwrap()
    }

    /// The name of each folder that has mail in a data center, once for each message.
    async fn filed(&self, data_center: usize) -> Vec<String> {
        let store = &self.nodes[data_center].server.store;
        let mut names = Vec::new();
        for (name, &folder) in self.list(data_center).await.shown() {
            let entries = store.list(folder).await.unwrap();
            names.extend(entries.iter().map(|_| name.to_string()));
        }
        names
    }

    /// Takes the entry of bob's newest folder away.
    async fn lose_entry(&self) -> FolderKey {
        let folder = self.list(0).await.keys().last().unwrap();
        let store = &self.nodes[0].server.store;
        let removed = put_folder_entries(store, self.bob, [(folder, None)].into());
        removed.await.unwrap();
        folder
    }

    fn tables_with_mail(&self) -> Vec<&str> {
        let key = |table: &str| if table == "blob" { "id" } else { "uid" };
        let has_rows = |table: &&str| self.cluster.count(table, key(table)) > 0;
        MAIL_TABLES.into_iter().filter(has_rows).collect()
    }
}

#[tokio::test]
async fn both_sides_of_a_cut_file_mail_and_each_has_all_of_it_after_healing() {
    let office = Office::new(TWO_BY_FOUR).await;
    let small = office.nodes[0].server.list(office.bob).await.unwrap()[0];
    office.cluster.model.cut(1);
    office.cluster.pass(SETTLING_TIME).await;

    let mut near = office.run(0, &["CREATE Work", "MOVE 1 Work"]).await;
    for command in ["a RENAME Work Job", "a DELETE Work"] {
        near.expect(command, "a NO [UNAVAILABLE]").await.unwrap();
    }
    office.cluster.pass(Duration::from_secs(2)).await;
    office.run(1, &["CREATE Work", "MOVE 2 Work"]).await;

    office.cluster.model.calm();
    office.cluster.pass(HEALING_TIME).await;
    office.cluster.model.cut(1);
    for (data_center, node) in office.nodes.iter().enumerate() {
        assert_eq!(office.filed(data_center).await, ["Work", "Work (2)"]);

        let store = &node.server.store;
        let usage = count_usage(store, office.bob, MailboxView::default()).await;
        assert_eq!(usage.unwrap().messages, 2);

        let older = office.list(data_center).await.keys().nth(1).unwrap();
        let id = store.list(older).await.unwrap()[0].id;
        let attributes = node.server.folders().attributes(older, id).await;
        assert_eq!(attributes.unwrap().origin, Some(small));
    }
}

#[tokio::test]
async fn the_first_folder_of_an_account_counts_on_the_other_side_after_healing() {
    let office = Office::new(TWO_BY_FOUR).await;
    office.cluster.model.cut(1);
    office.cluster.pass(SETTLING_TIME).await;
    office.run(0, &["COPY 1 Archive"]).await;

    office.cluster.model.calm();
    office.cluster.pass(HEALING_TIME).await;
    office.cluster.model.cut(1);

    let far = &office.nodes[1].server.store;
    let usage = count_usage(far, office.bob, MailboxView::default()).await;
    assert_eq!(usage.unwrap().messages, 3);
}

#[tokio::test]
async fn a_folder_of_a_cut_reaches_the_other_side_with_the_first_mail_that_does() {
    let mut office = Office::new(TWO_BY_FOUR).await;
    let lost = ImapNode::start(&office.cluster, 0).await;
    office.nodes.push(lost);
    office.cluster.model.cut(1);
    office.cluster.pass(SETTLING_TIME).await;
    office.run(2, &["CREATE Work"]).await;
    office.nodes[2]
        .server
        .client
        .inject(Fault::new(Failure::Unavailable));
    office.nodes.pop().unwrap().server.store.close().await.ok();

    office.cluster.model.calm();
    office.cluster.pass(HEALING_TIME).await;
    office.run(0, &["MOVE 1:2 Work"]).await;

    office.cluster.model.cut(1);
    assert_eq!(office.filed(1).await, ["Work"; 2]);
}

#[tokio::test]
async fn a_scrub_keeps_filed_mail_and_lists_a_folder_again_that_has_lost_its_entry() {
    let office = Office::new(TWO_BY_FOUR).await;
    office.run(0, &["CREATE Work", "MOVE 1:2 Work"]).await;
    let folder = office.lose_entry().await;
    let server = &office.nodes[0].server;

    assert_eq!(scrub(server).await.get(Count::NamedFolders), 1);

    assert_eq!(office.filed(1).await, ["Recovered"; 2]);
    assert_eq!(scrub(server).await.get(Count::UnnamedFolders), 0);
    for entry in server.store.list(folder).await.unwrap() {
        let mut body = server.store.open(folder, entry.id).await.unwrap();
        while body.next().await.unwrap().is_some() {}
    }
}

#[tokio::test]
async fn nothing_of_a_folder_outlives_its_account_and_a_scrub_whatever_the_removal_has_missed() {
    for (has_entry, failing) in [(true, None), (true, Some(Cql::DropRow)), (false, None)] {
        let office = Office::new(TWO_BY_FOUR).await;
        let node = &office.nodes[0];
        let administration = &node.services.administration;
        administration.set_trash_days(30).await.unwrap();
        let commands = [
            "CREATE Work",
            "SUBSCRIBE Work",
            "COPY 1 Work",
            "MOVE 1:2 Work",
            "SELECT Work",
            "FETCH 1:* ENVELOPE",
            "STORE 1 FLAGS \\Deleted",
            "EXPUNGE",
        ];
        office.run(0, &commands).await;
        office.cluster.pass(SETTLING_TIME).await;
        assert_eq!(office.tables_with_mail(), MAIL_TABLES);

        if !has_entry {
            office.lose_entry().await;
        }
        if let Some(statement) = failing {
            let fault = Fault::new(Failure::Unavailable).statement(statement);
            node.server.client.inject(fault);
        }
        administration
            .remove_account(&address("bob"))
            .await
            .unwrap();
        node.server.store.settled().await;
        office.cluster.model.calm();
        if !has_entry || failing.is_some() {
            assert_ne!(office.tables_with_mail(), [""; 0]);
            scrub(&node.server).await;
        }

        assert_eq!(office.tables_with_mail(), [""; 0], "{failing:?}");
        assert!(office.list(0).await.entries().is_empty());
    }
}

#[tokio::test]
async fn a_move_costs_one_read_and_one_write_for_each_small_message() {
    const MESSAGES: usize = 100;
    let office = Office::new(Layout::SINGLE).await;
    let server = &office.nodes[0].server;
    let mut client = office.run(0, &["MOVE 1:2 Archive"]).await;
    for _ in 0..MESSAGES {
        server.deliver(&[office.bob], 1000).await;
    }
    client.say("a NOOP").await;

    let step = async { assert!(client.say("a MOVE 1:* Archive").await.contains("a OK")) };
    let requests = office.cluster.requests_during(step).await;

    let count = |statement| {
        let statements = requests.iter().map(|request| request.statement);
        statements.filter(|&sent| sent == statement).count()
    };
    assert_eq!([Cql::ReadInline, Cql::PutRow].map(count), [MESSAGES; 2]);
    assert!(requests.len() <= 2 * MESSAGES + 35, "{}", requests.len());
}
