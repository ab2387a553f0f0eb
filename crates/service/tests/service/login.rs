//! Logins with a name and a password.

use std::time::Duration;

use cassmail_mail::Secret;
use cassmail_service::LoginFailure;
use cassmail_service::administration::accounts::NewPassword;
use cassmail_store::directory::LoginService;
use cassmail_telemetry::Label as _;
use cassmail_wire::Source;
use cassmail_wire::sasl::LoginAttempt;

use crate::node::{PASSWORD, TestNode, address};
use crate::scram_client::base64;

async fn reason(node: &TestNode, user: &str, password: &str) -> &'static str {
    reason_from(node, 7, user, password).await
}

async fn check(
    node: &TestNode,
    user: &str,
    password: &str,
    source: Source,
) -> Result<(), LoginFailure> {
    let attempt = LoginAttempt::of_password(user, password);
    let checked = node.logins.check(attempt, LoginService::Pop3, source).await;
    checked.map(drop)
}

/// The result of a login from `192.0.2.last`.
async fn reason_from(node: &TestNode, last: u8, user: &str, password: &str) -> &'static str {
    let source = Source::of([192, 0, 2, last].into());
    match check(node, user, password, source).await {
        Ok(()) => "in",
        Err(LoginFailure::Wrong(reason)) => reason,
        Err(LoginFailure::TooMany(limit)) => limit.text(),
        Err(_) => "fault",
    }
}

#[tokio::test]
async fn users_log_in_with_and_without_their_domain() {
    let node = TestNode::build().await;
    for user in ["bob", "bob@here.example", "BOB@HERE.example", "Bob"] {
        assert_eq!(reason(&node, user, PASSWORD).await, "in", "{user}");
    }
}

/// RFC 6856 2.2: names are prepared (RFC 4013), here from letters of full width and a soft hyphen.
#[tokio::test]
async fn a_name_is_the_same_from_every_keyboard() {
    let node = TestNode::build().await;
    for user in ["\u{ff42}\u{ff4f}\u{ff42}", "bo\u{ad}b@here.example"] {
        assert_eq!(reason(&node, user, PASSWORD).await, "in", "{user}");
    }
}

async fn add_alias(node: &TestNode, name: &str, targets: &[&str]) {
    let targets: Vec<_> = targets.iter().map(|target| address(target)).collect();
    let added = node.administration.add_alias(&address(name), targets).await;
    added.unwrap();
}

#[tokio::test]
async fn an_alias_logs_in_to_its_only_account() {
    let node = TestNode::build().await;
    let (bob, carol) = ("bob@here.example", "carol@here.example");
    add_alias(&node, "old@here.example", &[bob]).await;
    add_alias(&node, "older@here.example", &["old@here.example"]).await;
    add_alias(&node, "both@here.example", &[bob, carol]).await;
    add_alias(&node, "gone@here.example", &["dave@here.example"]).await;
    for (user, expected) in [
        ("old", "in"),
        ("OLDER@here.example", "in"),
        ("both", "no such account"),
        ("gone", "account is disabled"),
    ] {
        assert_eq!(reason(&node, user, PASSWORD).await, expected, "{user}");
    }
    assert_eq!(reason(&node, "old", "guess").await, "wrong password");
    // Now it means two accounts, and so none.
    let both = [bob, carol].map(address).to_vec();
    let old = address("old@here.example");
    node.administration.put_alias(&old, both).await.unwrap();
    assert_eq!(reason(&node, "old", PASSWORD).await, "no such account");
}

#[tokio::test]
async fn sessions_of_an_alias_are_those_of_its_account() {
    let node = TestNode::build().await;
    add_alias(&node, "old@here.example", &["bob@here.example"]).await;
    node.deliver(&["bob@here.example"], "Subject: x\r\n\r\nbody\r\n")
        .await;
    let fetched = node.pop3(b"USER old\r\nPASS open sesame\r\nQUIT\r\n").await;
    assert!(fetched.contains("+OK maildrop has 1 message"), "{fetched}");
    let login = base64("\0old\0open sesame");
    for (from, expected) in [
        ("old@here.example", "250 2.1.0"),
        ("bob@here.example", "250 2.1.0"),
        ("carol@here.example", "553 5.7.1"),
    ] {
        let input = format!("EHLO pc\r\nAUTH PLAIN {login}\r\nMAIL FROM:<{from}>\r\nQUIT\r\n");
        let answers = node.submission(input.as_bytes()).await;
        assert!(answers.contains(expected), "{from}: {answers}");
    }
}

#[tokio::test]
async fn guesses_at_an_alias_count_for_its_account() {
    let node = TestNode::build().await;
    add_alias(&node, "old@here.example", &["bob@here.example"]).await;
    for number in 0..100 {
        let guess = number.to_string();
        assert_eq!(reason_from(&node, 2, "old", &guess).await, "wrong password");
    }
    let refused = reason_from(&node, 3, "bob", PASSWORD).await;
    assert_eq!(refused, "guesses_per_account");
}

/// An administrator of one domain must not reach an account of another one through an alias.
#[tokio::test]
async fn an_alias_does_not_stand_for_its_account_in_a_change() {
    let node = TestNode::build().await;
    add_alias(&node, "old@here.example", &["bob@here.example"]).await;
    let new = NewPassword::Clear(Secret::new("another".to_owned()));
    let old = address("old@here.example");
    let changed = node.administration.set_password(&old, new).await;
    assert!(changed.is_err());
    assert_eq!(reason(&node, "bob", PASSWORD).await, "in");
}

#[tokio::test]
async fn a_refusal_takes_the_same_time_for_every_reason() {
    for (user, password, why) in [
        ("bob", "open Sesame", "wrong password"),
        ("unknown", PASSWORD, "no such account"),
        ("not an address", PASSWORD, "no such account"),
        ("dave", PASSWORD, "account is disabled"),
        ("dave", "wrong", "wrong password"),
    ] {
        let node = TestNode::build().await;
        assert_eq!(reason(&node, user, password).await, why);
        assert_eq!(reason(&node, user, password).await, why);
        assert_eq!(reason(&node, user, &[password, "x"].concat()).await, {
            if why == "account is disabled" {
                "wrong password"
            } else {
                why
            }
        });
        // Repeating a wrong password is no new guess; another password is one, and has a longer
        // delay.
        let slept = node.clock.slept.lock().clone();
        let second = Duration::from_secs(1);
        assert_eq!(slept[..2], [second; 2], "{user}");
        let later = second + Duration::from_secs(9).mul_f64(1.0 / 99.0);
        assert_eq!(slept[2..], [later], "{user}");
    }
}

#[tokio::test]
async fn a_throttled_source_is_refused_while_the_owner_can_log_in() {
    let node = TestNode::build().await;
    assert_eq!(reason_from(&node, 1, "bob", PASSWORD).await, "in");
    for number in 0..100 {
        let guess = number.to_string();
        assert_eq!(reason_from(&node, 2, "bob", &guess).await, "wrong password");
    }
    let refused = reason_from(&node, 2, "carol", PASSWORD).await;
    assert_eq!(refused, "guesses_per_source");
    let refused = reason_from(&node, 3, "bob", PASSWORD).await;
    assert_eq!(refused, "guesses_per_account");
    assert_eq!(reason_from(&node, 1, "bob", PASSWORD).await, "in");
    assert_eq!(reason_from(&node, 3, "carol", PASSWORD).await, "in");
    node.advance(Duration::from_mins(2));
    assert_eq!(reason_from(&node, 3, "bob", PASSWORD).await, "in");
}

#[tokio::test]
async fn both_protocols_tell_a_source_over_its_limit_to_try_later() {
    let node = TestNode::build().await;
    for number in 0..100 {
        reason(&node, "bob", &number.to_string()).await;
    }
    let told = node.pop3(b"USER bob\r\nPASS open sesame\r\nQUIT\r\n").await;
    assert!(
        told.contains("-ERR [SYS/TEMP] too many failed logins"),
        "{told}"
    );
    let told = node
        .submission(b"EHLO c\r\nAUTH PLAIN AGJvYgBvcGVuIHNlc2FtZQ==\r\nQUIT\r\n")
        .await;
    assert!(told.contains("454 4.7.0 Too many failed logins"), "{told}");
}

#[tokio::test]
async fn a_changed_password_counts_at_once_although_the_old_one_was_remembered() {
    let node = TestNode::build().await;
    assert_eq!(reason(&node, "bob", PASSWORD).await, "in");
    let new = NewPassword::Clear(Secret::new("another".to_owned()));
    node.administration
        .set_password(&address("bob@here.example"), new)
        .await
        .unwrap();
    assert_eq!(reason(&node, "bob", PASSWORD).await, "wrong password");
    assert_eq!(reason(&node, "bob", "another").await, "in");
}

#[tokio::test]
async fn a_full_cache_of_passwords_refuses_no_login() {
    let node = TestNode::build().await;
    for person in ["erin", "frank", "grace"] {
        node.add_account(&format!("{person}@here.example")).await;
    }
    for _ in 0..3 {
        for user in ["bob", "carol", "erin", "frank", "grace"] {
            assert_eq!(reason(&node, user, PASSWORD).await, "in");
        }
    }
}

#[tokio::test]
async fn an_address_that_is_created_again_has_its_own_password() {
    let node = TestNode::build().await;
    let bob = address("bob@here.example");
    assert_eq!(reason(&node, "bob", PASSWORD).await, "in");
    node.administration.remove_account(&bob).await.unwrap();
    assert_eq!(reason(&node, "bob", PASSWORD).await, "no such account");
    let new = NewPassword::Clear(Secret::new("another".to_owned()));
    node.administration.add_account(&bob, new).await.unwrap();
    assert_eq!(reason(&node, "bob", PASSWORD).await, "wrong password");
}

#[tokio::test]
async fn passwords_that_no_client_could_send_are_refused() {
    let node = TestNode::build().await;
    for bad in ["", "a\0b", "a\r\nb", &"x".repeat(1025)] {
        let password = NewPassword::Clear(Secret::new(bad.to_owned()));
        let made = node
            .administration
            .add_account(&address("new@here.example"), password)
            .await;
        assert!(made.is_err(), "{bad:?}");
    }
}
