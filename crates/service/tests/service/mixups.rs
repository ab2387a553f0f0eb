//! Names and passwords that must not be mistaken for those of another account.

use cassmail_directory::Resolution;
use cassmail_mail::Secret;
use cassmail_service::administration::accounts::NewPassword;

use crate::node::{PASSWORD, TestNode, address};

/// The reply of the POP3 port to a name and a password; none if they are refused.
async fn logged_in(node: &TestNode, user: &str, password: &str) -> Option<String> {
    let lines = format!("USER {user}\r\nPASS {password}\r\nQUIT\r\n");
    let answers = node.pop3(lines.as_bytes()).await;
    let mut lines = answers.lines();
    lines
        .find(|line| line.starts_with("+OK maildrop has "))
        .map(str::to_owned)
}

/// A cache of logins that compared only passwords would find the first account.
#[tokio::test]
async fn two_accounts_with_one_password_are_not_confused() {
    let node = TestNode::build().await;
    node.deliver(&["carol@here.example"], "text\r\n").await;
    for _ in 0..2 {
        let bob = logged_in(&node, "bob@here.example", PASSWORD)
            .await
            .unwrap();
        assert!(bob.starts_with("+OK maildrop has 0 messages"), "{bob}");
        let carol = logged_in(&node, "carol@here.example", PASSWORD)
            .await
            .unwrap();
        assert!(carol.starts_with("+OK maildrop has 1 message "), "{carol}");
    }
}

/// DES used only 8 characters of a password, bcrypt only 72 octets.
#[tokio::test]
async fn a_long_password_counts_to_its_end() {
    let node = TestNode::build().await;
    let bob = address("bob@here.example");
    let password = "x".repeat(100);
    let new = NewPassword::Clear(Secret::new(password.clone()));
    node.administration.set_password(&bob, new).await.unwrap();
    for wrong in [&password[..99], &password[..72], &password[..8]] {
        assert_eq!(logged_in(&node, "bob", wrong).await, None);
    }
    assert_eq!(
        logged_in(&node, "bob", &format!("{}y", &password[..99])).await,
        None
    );
    assert!(logged_in(&node, "bob", &password).await.is_some());
}

#[tokio::test]
async fn an_empty_password_is_always_refused() {
    let node = TestNode::build().await;
    for user in [
        "bob",
        "carol@here.example",
        "dave",
        "unknown",
        "postmaster",
        "",
    ] {
        assert_eq!(logged_in(&node, user, "").await, None, "{user}");
    }
}

/// Cyrillic letters, full-width letters and a zero-width joiner make other addresses. A name that
/// differs only by the keyboard (RFC 4013) logs in to the usual account, until an account has
/// exactly that name. Names that differ only in case, in all of Unicode (the Kelvin sign is a K),
/// are one mailbox for mail, logins and administration, so no second account can get a part of its
/// mail.
#[tokio::test]
async fn names_that_look_alike_are_different_accounts() {
    let node = TestNode::build().await;
    node.add_account("kate@here.example").await;
    let resolve = async |name: &str| node.directory.resolve(&address(name)).await.unwrap();
    for other in ["b\u{43e}b", "\u{ff42}ob", "bo\u{200d}b", "bob\u{2028}"] {
        let there = resolve(&format!("{other}@here.example")).await;
        assert_eq!(there, Resolution::Unknown, "{other:?}");
        let keyboard = ["\u{ff42}ob", "bo\u{200d}b"].contains(&other);
        let is_in = logged_in(&node, other, PASSWORD).await.is_some();
        assert_eq!(is_in, keyboard, "{other:?}");
    }
    node.deliver(&["bob@here.example"], "for bob\r\n").await;
    node.add_account("\u{ff42}ob@here.example").await;
    let wide = logged_in(&node, "\u{ff42}ob", PASSWORD).await.unwrap();
    assert!(wide.starts_with("+OK maildrop has 0 messages"), "{wide}");
    let kelvin = address("\u{212a}ATE@here.example");
    assert_eq!(
        node.directory.canonical(&kelvin),
        address("kate@here.example")
    );
    assert_eq!(
        resolve("\u{212a}ATE@here.example").await,
        resolve("kate@here.example").await
    );
    let new = NewPassword::Clear(Secret::new("another user's".to_owned()));
    assert!(node.administration.add_account(&kelvin, new).await.is_err());
}
