//! The operations of the store that a poll must not cause.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{FaultyStore, Script, Verb};
use cassmail_service::MaildropLock;
use cassmail_store::MemoryStore;

use crate::node::{PASSWORD, TestNode};

/// A node whose store behaves like that of a cluster, and counts its operations.
pub(crate) async fn counting_node() -> (TestNode, Script) {
    let script = Script::new();
    script.set_address_ttl(Duration::from_secs(1));
    let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
    (
        TestNode::over(Arc::new(store), MaildropLock::Shared).await,
        script,
    )
}

#[tokio::test]
async fn each_recipient_of_a_mail_pays_the_same_to_list_and_remove_it() {
    let (node, script) = counting_node().await;
    let mut costs = Vec::new();
    // The first round fills the caches.
    for _round in 0..2 {
        costs.clear();
        node.deliver(
            &["bob@here.example", "carol@here.example"],
            "Subject: x\r\n\r\n",
        )
        .await;

        for user in ["bob", "carol"] {
            let before = script.operations();
            let session = format!("USER {user}\r\nPASS {PASSWORD}\r\nDELE 1\r\nQUIT\r\n");
            assert!(!node.pop3(session.as_bytes()).await.contains("-ERR"));
            costs.push(script.operations() - before);
        }
    }
    assert_eq!(costs[0], costs[1]);
}

#[tokio::test]
async fn the_periodic_check_reads_only_the_accounts_of_lasting_sessions() {
    let (node, script) = counting_node().await;
    let mut session = node.pop3_dialogue();
    session
        .say(format!("USER bob\r\nPASS {PASSWORD}\r\n").as_bytes())
        .await;

    for reads in [0, 1] {
        node.advance(Duration::from_millis(600));
        let before = script.operations_of(Verb::Account);
        node.logins.check_open_logins().await;
        assert_eq!(script.operations_of(Verb::Account) - before, reads);
    }
}
