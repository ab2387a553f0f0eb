//! A session ends when its login is withdrawn, in both protocols and on every node.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, Script, Side, Verb};
use cassmail_mail::Secret;
use cassmail_service::administration::accounts::NewPassword;
use cassmail_store::MemoryStore;
use cassmail_store::directory::{AccountState, LoginService};

use crate::node::{PASSWORD, TestNode, address};
use crate::scram_client::base64;

const BOB: &str = "bob@here.example";

/// A change that an administrator makes while bob is logged in.
#[derive(Debug, Clone, Copy)]
enum Change {
    NewPassword,
    EndSessions,
    LoginsOff,
    DisableAccount,
    DisableDomain,
    RemoveAccount,
    ReplaceAppPassword,
    Rename,
    NewPasswordOfCarol,
}

async fn add_app_password(node: &TestNode) -> Secret {
    let (bob, services) = (
        address(BOB),
        vec![LoginService::Pop3, LoginService::Submission],
    );
    node.advance(Duration::from_secs(1));
    node.administration
        .add_app_password(&bob, "phone", services)
        .await
        .unwrap()
}

async fn apply(node: &TestNode, change: Change) {
    let (admin, bob) = (&node.administration, address(BOB));
    let password = NewPassword::Clear(Secret::new("another one".to_owned()));
    let done = match change {
        Change::NewPassword => admin.set_password(&bob, password).await,
        Change::EndSessions => admin.end_sessions(&bob).await,
        Change::LoginsOff => admin.set_logins(&bob, false).await,
        Change::DisableAccount => admin.set_state(&bob, AccountState::Disabled).await,
        Change::DisableDomain => {
            admin
                .set_state_of(bob.domain(), AccountState::Disabled)
                .await
        }
        Change::RemoveAccount => admin.remove_account(&bob).await,
        Change::ReplaceAppPassword => {
            let removed = admin.remove_app_password(&bob, "phone").await;
            add_app_password(node).await;
            removed
        }
        Change::Rename => {
            admin
                .rename_account(&bob, &address("robert@here.example"))
                .await
        }
        Change::NewPasswordOfCarol => {
            admin
                .set_password(&address("carol@here.example"), password)
                .await
        }
    };
    done.unwrap();
}

/// Whether the sessions of bob end with a change. One is in the middle of a message, the other one
/// has marked a message for removal.
async fn sessions_end(change: Change, uses_app_password: bool, is_elsewhere: bool) -> bool {
    let node = TestNode::build().await;
    let other = TestNode::beside(&node);
    let app_password = add_app_password(&node).await;
    let password = if uses_app_password {
        app_password.expose()
    } else {
        PASSWORD
    };
    node.deliver(&[BOB], "Subject: x\r\n\r\nbody\r\n").await;
    let (mut smtp, mut pop3) = (node.submission_dialogue(), node.pop3_dialogue());
    let login = base64(&format!("\0bob\0{password}"));
    let begin = format!(
        "EHLO pc\r\nAUTH PLAIN {login}\r\nMAIL FROM:<{BOB}>\r\nRCPT TO:<carol@here.example>\r\n\
         DATA\r\nSubject: spam\r\n\r\n"
    );
    assert!(smtp.say(begin.as_bytes()).await.contains("\r\n354 "));
    let begin = format!("USER bob\r\nPASS {password}\r\nDELE 1\r\n");
    assert!(!pop3.say(begin.as_bytes()).await.contains("-ERR"));

    if is_elsewhere {
        other.advance(node.options.directory.cache_ttl.unknown);
        apply(&other, change).await;
        node.advance(node.options.directory.cache_ttl.unknown);
        node.logins.check_open_logins().await;
    } else {
        apply(&node, change).await;
    }
    let (sent, quit) = (smtp.say(b".\r\n").await, pop3.say(b"QUIT\r\n").await);
    let has_ended = sent == "421 4.7.0 Login no longer valid, closing connection\r\n";
    assert_eq!(sent.starts_with("250 "), !has_ended, "{change:?}: {sent}");
    assert_eq!(quit.starts_with("+OK"), !has_ended, "{change:?}: {quit}");
    assert_eq!(smtp.is_open, !has_ended, "{change:?}");
    assert_eq!(
        node.maildrop("carol@here.example").await.is_empty(),
        has_ended
    );
    has_ended
}

#[tokio::test]
async fn each_way_to_withdraw_a_login_ends_its_sessions_and_no_others() {
    // Whether sessions end that have used the account's password, and the app password.
    for (change, expected) in [
        (Change::NewPassword, [true, true]),
        (Change::EndSessions, [true, true]),
        (Change::LoginsOff, [true, true]),
        (Change::DisableAccount, [true, true]),
        (Change::DisableDomain, [true, true]),
        (Change::RemoveAccount, [true, true]),
        (Change::ReplaceAppPassword, [false, true]),
        (Change::Rename, [false, false]),
        (Change::NewPasswordOfCarol, [false, false]),
    ] {
        for is_elsewhere in [false, true] {
            let ended = [
                Box::pin(sessions_end(change, false, is_elsewhere)).await,
                Box::pin(sessions_end(change, true, is_elsewhere)).await,
            ];
            assert_eq!(
                ended, expected,
                "{change:?}, on another node: {is_elsewhere}"
            );
        }
    }
}

#[tokio::test]
async fn a_login_that_is_withdrawn_while_it_waits_is_refused() {
    for (change, expected) in [
        (Change::NewPassword, "-ERR [AUTH] "),
        (Change::DisableAccount, "-ERR [AUTH] "),
        (Change::RemoveAccount, "-ERR [AUTH] "),
        (Change::NewPasswordOfCarol, "+OK"),
    ] {
        let script = Script::new();
        let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
        let node = TestNode::adjusted_over(Arc::new(store), |_| ()).await;
        script.restart();
        let barrier = script.hold(At::Nth(Verb::Account, 1), Side::After);
        let login = format!("USER bob\r\nPASS {PASSWORD}\r\n");
        let (answers, ()) = tokio::join!(node.pop3(login.as_bytes()), async {
            barrier.reached().await;
            apply(&node, change).await;
            node.advance(Duration::from_secs(20));
            barrier.open();
        });
        let answer = answers.lines().nth(2).unwrap();
        assert!(answer.starts_with(expected), "{change:?}: {answer}");
    }
}

#[tokio::test]
async fn a_better_hash_after_the_login_ends_no_session() {
    let node = TestNode::build().await;
    let bob = address(BOB);
    // The SHA-1 of "password".
    let hash = NewPassword::Hash("{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=".to_owned());
    node.administration.set_password(&bob, hash).await.unwrap();
    let mut pop3 = node.pop3_dialogue();
    pop3.say(b"USER bob\r\nPASS password\r\n").await;
    node.logins.finish_upgrades().await;
    assert_eq!(
        node.administration
            .account_summary(&bob)
            .await
            .unwrap()
            .old_hash,
        None
    );
    node.advance(Duration::from_secs(3));
    node.logins.check_open_logins().await;
    assert!(pop3.say(b"STAT\r\n").await.starts_with("+OK 0 0"));
}
