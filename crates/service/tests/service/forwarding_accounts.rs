//! Accounts that forward their new mail, with or without a copy.

use std::collections::BTreeSet;

use cassmail_service::administration::accounts::AccountChange;
use cassmail_service::administration::aliases::ForwardingChange;
use cassmail_store::directory::{Deputy, Profile};

use crate::node::{TestNode, address};
use crate::remote::{BOB as BOB_LOGS_IN, is_stored, outbound_node, queued, submit};
use crate::renaming::resolved;

const BOB: &str = "bob@here.example";
const CAROL: &str = "carol@here.example";
const MESSAGE: &str = "From: a@far.example\r\nSubject: x\r\n\r\nbody\r\n";

pub(crate) async fn forward(node: &TestNode, of: &str, targets: &[&str], keeps_copy: Option<bool>) {
    let change = ForwardingChange {
        targets: Some(targets.iter().map(|target| address(target)).collect()),
        keeps_copy,
    };
    node.administration
        .set_forwarding(&address(of), change)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_forward_reaches_accounts_and_other_servers_until_it_is_removed() {
    let node = outbound_node().await;
    forward(&node, BOB, &[CAROL, "bob@other.example"], None).await;
    assert!(is_stored(&node.deliver(&[BOB], MESSAGE).await));
    assert_eq!(
        (
            node.maildrop(BOB).await.len(),
            node.maildrop(CAROL).await.len()
        ),
        (0, 1)
    );
    assert_eq!(queued(&node).await.len(), 1);
    forward(&node, BOB, &[CAROL], Some(true)).await;
    forward(&node, BOB, &[CAROL, "dave@here.example"], None).await;
    assert_eq!(resolved(&node, BOB).await, [CAROL, BOB], "the copy stays");
    forward(&node, BOB, &[], None).await;
    assert_eq!(resolved(&node, BOB).await, [BOB]);
}

#[tokio::test]
async fn a_forward_changes_neither_who_logs_in_nor_who_sends_as_an_address() {
    let node = TestNode::build().await;
    forward(&node, BOB, &[CAROL], None).await;
    assert!(is_stored(&submit(&node, &[CAROL], MESSAGE).await));
    forward(&node, BOB, &[], None).await;
    forward(&node, CAROL, &[BOB], None).await;
    let as_carol = format!("{BOB_LOGS_IN}MAIL FROM:<{CAROL}>\r\n");
    let answers = node.submission(as_carol.as_bytes()).await;
    assert!(answers.contains("\r\n553 5.7.1 "), "{answers}");
}

/// All forwards among three accounts, a disabled one and a missing one: loops and dead ends too.
#[tokio::test]
async fn no_set_of_forwards_loses_or_doubles_a_message() {
    let node = TestNode::build().await;
    node.add_account("erin@here.example").await;
    let accounts = [BOB, CAROL, "erin@here.example"];
    for choice in 0..8 * 8 * 8 {
        let mut keeps_mail = BTreeSet::new();
        for (nth, account) in accounts.into_iter().enumerate() {
            let dead_end = ["dave@here.example", "missing@here.example"][nth % 2];
            let possible = [accounts[(nth + 1) % 3], accounts[(nth + 2) % 3], dead_end];
            let is_chosen = |bit: &usize| (choice >> (3 * nth + bit)) & 1 == 1;
            let targets: Vec<_> = (0..3).filter(is_chosen).map(|bit| possible[bit]).collect();
            forward(&node, account, &targets, None).await;
            keeps_mail.extend(targets.iter().all(|to| *to == dead_end).then_some(account));
        }
        for account in accounts {
            let reached = resolved(&node, account).await;
            let distinct: BTreeSet<_> = reached.iter().map(String::as_str).collect();
            assert_eq!(distinct.len(), reached.len(), "{choice}: {reached:?}");
            assert!(
                distinct.iter().all(|one| accounts.contains(one)),
                "{choice}: {reached:?}"
            );
            assert_eq!(
                distinct.contains(account),
                keeps_mail.contains(account),
                "{choice}"
            );
        }
    }
}

#[tokio::test]
async fn a_forward_to_a_free_address_ends_with_its_next_account() {
    let node = TestNode::build().await;
    let [bob, carol] = ["bob@here.example", "carol@here.example"];
    node.administration
        .remove_account(&address(carol))
        .await
        .unwrap();
    let change = ForwardingChange {
        targets: Some(vec![address(carol)]),
        keeps_copy: None,
    };
    node.administration
        .set_forwarding(&address(bob), change)
        .await
        .unwrap();

    for expected in [1, 0] {
        node.add_account(carol).await;
        node.deliver(&[bob], "Subject: results\r\n\r\n").await;
        assert_eq!(node.maildrop(carol).await.len(), expected);
        node.administration
            .remove_account(&address(carol))
            .await
            .unwrap();
    }
}

#[tokio::test]
async fn what_an_older_version_gave_to_a_leaver_does_not_return_with_a_change_of_the_domain() {
    let [bob, leaver] = ["bob@here.example", "carol@also.example"].map(address);
    for is_renamed in [false, true] {
        let node = TestNode::build().await;
        let admin = &node.administration;
        node.add_account("carol@also.example").await;
        let id = node.directory.account_at(&bob).await.unwrap().unwrap();
        let copies = Profile::DEPUTIES.add([&Deputy::new(leaver.clone(), None)]);
        node.store.change_profile(id, copies).await.unwrap();
        node.store.remove_account(leaver.clone()).await.unwrap();

        if is_renamed {
            admin
                .rename_domain(leaver.domain(), bob.domain().clone())
                .await
                .unwrap();
        } else {
            admin.remove_domain(leaver.domain().clone()).await.unwrap();
            admin
                .add_domain_alias(leaver.domain().clone(), bob.domain())
                .await
                .unwrap();
        }
        assert_eq!(admin.deputies(&bob).await.unwrap(), []);
    }
}

#[tokio::test]
async fn a_forward_to_a_free_address_ends_with_its_next_account_also_under_a_new_name() {
    let node = TestNode::build().await;
    let admin = &node.administration;
    let [bob, carol, renamed] =
        ["bob@here.example", "carol@here.example", "c@here.example"].map(address);
    admin.remove_account(&carol).await.unwrap();
    let change = ForwardingChange {
        targets: Some(vec![carol.clone()]),
        keeps_copy: None,
    };
    admin.set_forwarding(&bob, change).await.unwrap();

    node.add_account("carol@here.example").await;
    admin.rename_account(&carol, &renamed).await.unwrap();
    admin.remove_account(&renamed).await.unwrap();
    node.add_account("c@here.example").await;

    node.deliver(&["bob@here.example"], "Subject: results\r\n\r\n")
        .await;
    assert_eq!(node.maildrop("c@here.example").await.len(), 0);
    assert_eq!(node.maildrop("bob@here.example").await.len(), 1);
}

#[tokio::test]
async fn a_removal_of_several_accounts_leaves_no_copies_for_older_nodes() {
    let node = TestNode::build().await;
    let [bob, leaver] = ["bob@here.example", "carol@here.example"].map(address);
    let id = node.directory.account_at(&bob).await.unwrap().unwrap();
    let copies = Profile::DEPUTIES.add([&Deputy::new(leaver.clone(), None)]);
    node.store.change_profile(id, copies).await.unwrap();

    node.administration
        .change_accounts(&[leaver], AccountChange::Remove)
        .await;
    let (stored, _) = node.store.account(id).await.unwrap().unwrap();
    assert_eq!(stored.deputies, []);
}
