//! What opens a mailbox, for how long, and what happens while servers fail.

use cassmail_service::LdapError;
use cassmail_store::directory::LoginService;
use futures_util::future::join_all;

use super::{ANN, BOB, Clinic, MINUTE};
use crate::node::{PASSWORD, TestNode, address};
use crate::scram_client::base64;

#[tokio::test]
async fn the_password_of_one_user_opens_no_other_mailbox() {
    let clinic = Clinic::build().await;
    assert_eq!(clinic.log_in(ANN, "of ann").await, "in");

    for wrong in ["of ann", PASSWORD, "{LDAP}"] {
        assert_eq!(clinic.log_in(BOB, wrong).await, "wrong", "{wrong}");
    }

    assert_eq!(clinic.log_in("Bob", "of bob").await, "in");
    assert_eq!(clinic.servers[1].checks(), 0, "no refusal is repeated");
}

#[tokio::test]
async fn a_login_stores_nothing_of_the_password() {
    let clinic = Clinic::build().await;
    let node = &clinic.node;
    let id = node
        .directory
        .account(&address(BOB))
        .await
        .unwrap()
        .unwrap();
    let before = node.store.account(id).await.unwrap().unwrap();

    assert_eq!(clinic.log_in(BOB, "of bob").await, "in");
    node.logins.finish_upgrades().await;

    assert!(before.1.uses_ldap() && before.1.scram_sha_256.is_none());
    assert_eq!(node.store.account(id).await.unwrap(), Some(before));
}

#[tokio::test]
async fn polls_each_minute_cause_one_check_in_five_minutes() {
    let clinic = Clinic::build().await;
    for _ in 0..60 {
        let devices = (0..3).map(|_| clinic.log_in(BOB, "of bob"));
        assert_eq!(join_all(devices).await, ["in"; 3]);
        clinic.node.advance(MINUTE);
    }
    assert_eq!(clinic.servers[0].checks(), 12);
}

#[tokio::test]
async fn a_user_who_has_left_is_refused_after_five_minutes_also_with_an_app_password() {
    let clinic = Clinic::build().await;
    let app_password = clinic.app_password(LoginService::Pop3).await;

    for expected in ["in", "in", "in", "in", "in", "wrong", "wrong"] {
        assert_eq!(clinic.log_in(BOB, "of bob").await, expected);
        assert_eq!(clinic.log_in(BOB, &app_password).await, expected);
        clinic.users.lock().remove(BOB);
        clinic.node.advance(MINUTE);
    }

    clinic.put_user(BOB, "of bob");
    clinic.node.advance(5 * MINUTE);
    assert_eq!(clinic.log_in(BOB, &app_password).await, "in");
}

#[tokio::test]
async fn ending_the_sessions_on_another_node_ends_the_cache() {
    let clinic = Clinic::build().await;
    assert_eq!(clinic.log_in(BOB, "of bob").await, "in");
    clinic.users.lock().remove(BOB);

    let other_node = TestNode::beside(&clinic.node);
    other_node
        .administration
        .end_sessions(&address(BOB))
        .await
        .unwrap();

    assert_eq!(clinic.log_in(BOB, "of bob").await, "wrong");
}

#[tokio::test]
async fn ldap_gets_no_empty_password_and_none_that_is_not_meant_for_it() {
    let clinic = Clinic::build().await;
    let pop3_password = clinic.app_password(LoginService::Pop3).await;
    let submission_password = clinic.app_password(LoginService::Submission).await;
    clinic
        .node
        .administration
        .set_logins(&address(ANN), false)
        .await
        .unwrap();

    for (user, password) in [
        (BOB, ""),
        (BOB, &submission_password),
        (ANN, "of ann"),
        ("carol", "x"),
        ("*", "of bob"),
    ] {
        assert_eq!(clinic.log_in(user, password).await, "wrong", "{user}");
    }
    assert_eq!(clinic.log_in(BOB, &pop3_password).await, "in");

    assert_eq!(*clinic.servers[0].received_passwords.lock(), [None]);
}

#[tokio::test]
async fn a_server_that_has_failed_is_named_and_tried_last() {
    let clinic = Clinic::build().await;
    let [first, second] = &clinic.servers;
    first.set_down(true);

    assert_eq!(clinic.log_in(ANN, "of ann").await, "in");
    assert_eq!(clinic.log_in(BOB, "of bob").await, "in");

    assert_eq!((first.checks(), second.checks()), (1, 2));
    let failures = clinic.node.metrics.failing_parts.reasons();
    let names: Vec<_> = failures.into_keys().collect();
    assert_eq!(names, ["The LDAP server ldaps://dc1 of here.example"]);
}

#[tokio::test]
async fn a_fault_of_one_entry_is_temporary_and_none_of_the_server() {
    let clinic = Clinic::build().await;
    *clinic.servers[0].error.lock() = Some(LdapError::Entry("two entries".to_owned()));
    assert_eq!(clinic.log_in(BOB, "of bob").await, "later");
    assert!(clinic.node.metrics.failing_parts.reasons().is_empty());
}

#[tokio::test]
async fn an_outage_gives_temporary_errors_and_blocks_nobody_afterwards() {
    let clinic = Clinic::build().await;
    let node = &clinic.node;
    let home = [192, 0, 2, 7];
    clinic.set_down(true);

    let replies = node.pop3(b"USER bob\r\nPASS of bob\r\n").await;
    assert!(replies.contains("-ERR [SYS/TEMP]"), "{replies}");

    let login = format!(
        "EHLO a.example\r\nAUTH PLAIN {}\r\n",
        base64("\0bob\0of bob")
    );
    let replies = node.submission(login.as_bytes()).await;
    assert!(replies.contains("\r\n454 "), "{replies}");

    for number in 0..150 {
        for user in [BOB, "nobody"] {
            assert_eq!(
                clinic.log_in_from(home, user, &number.to_string()).await,
                "later"
            );
        }
    }

    node.deliver(&[BOB], "Subject: results\r\n\r\n").await;
    assert_eq!(node.maildrop(BOB).await.len(), 1);
    assert_eq!(clinic.log_in("carol", PASSWORD).await, "in");

    clinic.set_down(false);
    assert_eq!(clinic.log_in_from(home, BOB, "of bob").await, "in");
}

#[tokio::test]
async fn a_node_without_the_settings_accepts_no_password_and_says_so() {
    let mut clinic = Clinic::build().await;
    let app_password = clinic.app_password(LoginService::Pop3).await;
    clinic.node = TestNode::beside(&clinic.node);

    for password in ["of bob", &app_password, "{LDAP}"] {
        assert_eq!(clinic.log_in(BOB, password).await, "later");
    }

    let failures = clinic.node.metrics.failing_parts.reasons();
    assert!(failures["The login of some accounts of here.example"].contains("[[login.ldap]]"));
}
