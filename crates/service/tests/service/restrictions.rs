//! Logins that are off, disabled domains, aliases for logged-in users, and sending limits.

use cassmail_service::AdministrationError;
use cassmail_service::administration::accounts::SendingLimitsChange;
use cassmail_service::administration::aliases::AliasChange;
use cassmail_service::administration::domains::DomainUsage;
use cassmail_store::directory::{AccountState, AliasSenders, Bound};

use crate::node::{TestNode, address};
use crate::remote::{is_stored, outbound_node, submit};
use crate::renaming::{add_alias, resolved};

const BOB: &str = "bob@here.example";
const CAROL: &str = "carol@here.example";
const STAFF: &str = "staff@here.example";
const MESSAGE: &str = "From: bob@here.example\r\nSubject: x\r\n\r\nbody\r\n";

async fn can_log_in(node: &TestNode) -> bool {
    let answers = node.pop3(b"USER bob\r\nPASS open sesame\r\nQUIT\r\n").await;
    let can_send = is_stored(&submit(node, &[CAROL], MESSAGE).await);
    assert_eq!(!answers.contains("-ERR [AUTH]"), can_send, "{answers}");
    can_send
}

#[tokio::test]
async fn an_account_whose_logins_are_off_still_receives_mail() {
    let node = TestNode::build().await;
    let bob = address(BOB);
    node.administration.set_logins(&bob, false).await.unwrap();
    assert!(!can_log_in(&node).await);
    assert!(is_stored(&node.deliver(&[BOB], MESSAGE).await));
    node.administration.set_logins(&bob, true).await.unwrap();
    assert!(can_log_in(&node).await);
    assert_eq!(node.maildrop(BOB).await.len(), 1);
}

#[tokio::test]
async fn a_disabled_domain_gets_no_mail_by_any_way_and_keeps_the_states_of_its_accounts() {
    let node = outbound_node().await;
    let (admin, bob) = (&node.administration, address(BOB));
    add_alias(&node, "out@here.example", &["ann@far.example"]).await;
    add_alias(&node, "in@also.example", &["out@here.example", BOB]).await;
    admin
        .add_domain_alias("old.example".parse().unwrap(), bob.domain())
        .await
        .unwrap();
    node.deliver(&[BOB], MESSAGE).await;
    admin
        .set_state_of(bob.domain(), AccountState::Disabled)
        .await
        .unwrap();
    for named in [
        BOB,
        "out@here.example",
        "bob@old.example",
        "in@also.example",
        "postmaster@also.example",
    ] {
        assert_eq!(resolved(&node, named).await, ["Disabled"], "{named}");
    }
    assert!(!can_log_in(&node).await);
    let DomainUsage { counts, used, .. } = admin.usage_of(bob.domain()).await.unwrap();
    assert_eq!((counts.accounts, counts.aliases, used.messages), (3, 1, 1));

    admin
        .set_state_of(bob.domain(), AccountState::Enabled)
        .await
        .unwrap();
    assert!(can_log_in(&node).await);
    assert_eq!(resolved(&node, "dave@here.example").await, ["Disabled"]);
}

pub(crate) fn for_users(target: &str) -> AliasChange {
    AliasChange {
        targets: vec![address(target)],
        senders: Some(AliasSenders::LoggedIn),
    }
}

#[tokio::test]
async fn only_users_can_write_to_a_restricted_alias_under_any_of_its_names() {
    let node = TestNode::build().await;
    let (admin, staff) = (&node.administration, address(STAFF));
    admin.add_alias(&staff, for_users(BOB)).await.unwrap();
    admin.put_alias(&staff, vec![address(CAROL)]).await.unwrap();
    assert!(is_stored(&submit(&node, &[STAFF], MESSAGE).await));
    admin
        .rename_domain(staff.domain(), "new.example".parse().unwrap())
        .await
        .unwrap();
    for named in [STAFF, "Staff+x@here.example", "staff@new.example"] {
        let answers = node.deliver(&[named], MESSAGE).await;
        assert!(answers.contains("\r\n550 5.7.2 "), "{named}: {answers}");
    }
    assert_eq!(node.maildrop(CAROL).await.len(), 1);
}

#[tokio::test]
async fn everyone_can_write_to_the_postmaster() {
    let node = TestNode::build().await;
    let (admin, staff) = (&node.administration, address(STAFF));
    let refused = admin
        .add_alias(&address("abuse@here.example"), for_users(BOB))
        .await;
    assert!(matches!(
        refused,
        Err(AdministrationError::RestrictedRole(_))
    ));
    admin.add_alias(&staff, for_users(CAROL)).await.unwrap();
    admin
        .set_postmaster(staff.domain().clone(), Some(staff))
        .await
        .unwrap();
    assert!(is_stored(
        &node.deliver(&["postmaster@here.example"], MESSAGE).await
    ));
}

/// How many of five messages to another server bob can send.
async fn accepted_of_five(node: &TestNode) -> usize {
    let mut accepted = 0;
    for _ in 0..5 {
        accepted += usize::from(is_stored(
            &submit(node, &["ann@far.example"], MESSAGE).await,
        ));
    }
    accepted
}

#[tokio::test]
async fn the_sending_limit_of_the_nearest_level_applies_at_once() {
    for nth in 0..3 {
        let limit = |bound: Option<u64>| {
            let mut change = SendingLimitsChange::default();
            let fields = [
                &mut change.messages,
                &mut change.recipients,
                &mut change.remote_recipients,
            ];
            *fields.into_iter().nth(nth).unwrap() = Some(bound.map(Bound::from));
            change
        };
        let node = outbound_node().await;
        let (admin, bob) = (&node.administration, address(BOB));
        admin
            .set_sending_limits_of(bob.domain(), limit(Some(1)))
            .await
            .unwrap();
        assert_eq!(accepted_of_five(&node).await, 1, "limit {nth}");
        for (own, expected) in [(Some(3), 2), (None, 0), (Some(0), 5)] {
            admin.set_sending_limits(&bob, limit(own)).await.unwrap();
            assert_eq!(
                accepted_of_five(&node).await,
                expected,
                "limit {nth}: {own:?}"
            );
        }
    }
}
