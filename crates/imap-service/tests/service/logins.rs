//! Logins, their limits, and the end of sessions whose login is withdrawn.

use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use cassmail_faulty_store::{At, Side, Verb};
use cassmail_service::{OAuthOptions, OAuthTokens};
use cassmail_store::MemoryStore;
use cassmail_store::directory::{DomainAccess, LoginService};
use cassmail_store::sets::last_imap_login;
use cassmail_wire::{CloseReason, Rate};
use futures_util::FutureExt as _;

use crate::connection::{Imap, append};
use crate::node::{
    PASSWORD, SESSIONS_PER_ACCOUNT, START, TestNode, address, create_account, message,
};
use crate::reply::{Reply, between};
use crate::scram_client::{base64, client_final, decoded};

const BYE: &str = "* BYE the login is no longer valid";

async fn log_in(node: &TestNode, password: &str) -> Reply {
    let command = format!("LOGIN bob \"{password}\"");
    node.connect().await.run(&command).await
}

async fn end_sessions(node: &TestNode) {
    let ended = node
        .services
        .administration
        .end_sessions(&address("bob"))
        .await;
    ended.unwrap();
}

#[tokio::test]
async fn wrong_passwords_in_imap_and_pop3_count_against_one_limit() {
    let node = TestNode::adjusted(Arc::new(MemoryStore::new()), |options| {
        options.logins.throttle.per_source = Rate::per_hour(4);
    });
    let node = node.await;

    for guess in 0..2 {
        let reply = log_in(&node, &format!("imap-{guess}")).await;
        reply.assert_no("AUTHENTICATIONFAILED");
        let input = format!("USER bob\r\nPASS pop3-{guess}\r\n");
        node.connect_pop3().await.send(&input).await;
    }

    log_in(&node, PASSWORD).await.assert_no("UNAVAILABLE");
    let input = format!("USER bob\r\nPASS {PASSWORD}\r\n");
    assert!(
        node.connect_pop3()
            .await
            .send(&input)
            .await
            .contains("-ERR")
    );
}

#[tokio::test]
async fn scram_opens_the_mailbox_only_with_the_right_password() {
    let node = TestNode::with_mail(&["one"]).await;
    let logins = &node.services.live_status.logins;
    let (start, _) = logins.start_scram("bob").await.unwrap();
    let prove = async |imap: &mut Imap, password| {
        let first = "n=bob,r=client";
        let command = format!(
            "AUTHENTICATE SCRAM-SHA-256 {}",
            base64(&format!("n,,{first}"))
        );
        let server_first = decoded(&imap.run(&command).await.lines()[0][2..]);

        let last = client_final(first, &server_first, password, &start);
        Reply::parse(&imap.send(&format!("{}\r\n", base64(&last))).await)
    };
    let mut imap = node.connect().await;

    prove(&mut imap, "wrong")
        .await
        .assert_no("AUTHENTICATIONFAILED");

    let server_final = prove(&mut imap, PASSWORD).await;
    assert!(decoded(&server_final.lines()[0][2..]).starts_with("v="));
    assert!(Reply::parse(&imap.send("\r\n").await).is_ok());
    assert_eq!(
        imap.ok("SELECT INBOX").await.count_lines_with("1 EXISTS"),
        1
    );
}

#[tokio::test]
async fn a_token_opens_the_mailbox_until_it_expires() {
    let key = Ed25519KeyPair::generate().unwrap();
    let public_key = URL_SAFE_NO_PAD.encode(key.public_key());
    let jwks = format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","x":"{public_key}"}}]}}"#);
    let oauth = OAuthOptions {
        issuer: "login".to_owned(),
        audience: "mail".to_owned(),
        account_claim: "sub".to_owned(),
        scope: String::new(),
        leeway: Duration::ZERO,
    };
    let tokens = Arc::new(OAuthTokens::new(oauth, jwks.as_bytes()).unwrap());
    let store = Arc::new(MemoryStore::new());
    let node = TestNode::adjusted(store, |options| options.logins.tokens = Some(tokens)).await;

    let expiry = START.as_secs() + 60;
    let claims = format!(r#"{{"iss":"login","aud":"mail","exp":{expiry},"sub":"bob"}}"#);
    let signed = [r#"{"alg":"EdDSA"}"#, &claims].map(|part| URL_SAFE_NO_PAD.encode(part));
    let signed = signed.join(".");
    let signature = URL_SAFE_NO_PAD.encode(key.sign(signed.as_bytes()));
    let response = format!("n,,\x01auth=Bearer {signed}.{signature}\x01\x01");
    let command = format!("AUTHENTICATE OAUTHBEARER {}", STANDARD.encode(response));

    let mut imap = node.connect().await;
    imap.ok(&command).await;
    imap.ok("SELECT INBOX").await;

    node.clock.advance(Duration::from_secs(61));
    let mut imap = node.connect().await;
    assert!(decoded(&imap.run(&command).await.lines()[0][2..]).contains("invalid_token"));
    Reply::parse(&imap.send("AQ==\r\n").await).assert_no("AUTHENTICATIONFAILED");
}

#[tokio::test]
async fn an_app_password_opens_imap_only_if_it_is_made_for_it() {
    let node = TestNode::new().await;
    let administration = &node.services.administration;
    let bob = address("bob");

    for (name, services, is_accepted) in [
        (
            "fetcher",
            vec![LoginService::Pop3, LoginService::Submission],
            false,
        ),
        ("phone", vec![LoginService::Imap], true),
    ] {
        let password = administration.add_app_password(&bob, name, services).await;
        let reply = log_in(&node, password.unwrap().expose()).await;
        assert_eq!(reply.is_ok(), is_accepted, "{name}");
    }
}

#[tokio::test]
async fn the_limit_of_sessions_counts_the_open_imap_sessions_of_one_account() {
    let node = TestNode::new().await;
    create_account(&node.services, "carol").await;
    let mut sessions = Vec::new();
    for _ in 0..SESSIONS_PER_ACCOUNT {
        sessions.push(node.select().await);
    }

    log_in(&node, PASSWORD).await.assert_no("UNAVAILABLE");
    let listed = node.services.live_status.sessions(&DomainAccess::All).await;
    let listed = listed.unwrap().remove(0);
    assert_eq!(
        (listed.service, listed.open),
        (LoginService::Imap, SESSIONS_PER_ACCOUNT)
    );
    node.select_as("carol").await;
    node.pop3().await;

    sessions.pop();
    assert!(log_in(&node, PASSWORD).await.is_ok());
}

#[tokio::test]
async fn the_first_login_waits_until_the_epoch_of_its_uids_has_begun() {
    let node = TestNode::new().await;
    node.clock.advance(Duration::from_millis(300));
    let mut first = Box::pin(log_in(&node, PASSWORD));

    assert!(first.as_mut().now_or_never().is_none());
    node.clock.advance(Duration::from_millis(699));
    assert!(first.as_mut().now_or_never().is_none());
    node.clock.advance(Duration::from_millis(1));
    assert!(first.await.is_ok());

    node.clock.advance(Duration::from_millis(300));
    assert!(log_in(&node, PASSWORD).await.is_ok());
}

#[tokio::test]
async fn a_revoked_login_ends_an_idling_session() {
    let node = TestNode::new().await;
    let mut imap = node.select().await;
    imap.run("IDLE").await;

    end_sessions(&node).await;

    assert_eq!(imap.listen().await.lines(), [BYE]);
    assert_eq!(imap.close_reason, Some(CloseReason::Revoked));
}

#[tokio::test]
async fn a_revoked_login_ends_a_long_fetch_after_the_current_message() {
    let node = TestNode::with_mail(&["one", "two", "three"]).await;
    let mut imap = node.select().await;
    let slow_read = node.script.hold(At::Nth(Verb::Open, 2), Side::After);
    let revoke = async {
        slow_read.reached().await;
        end_sessions(&node).await;
        slow_read.open();
    };

    let (reply, ()) = tokio::join!(imap.run("FETCH 1:* BODY.PEEK[]"), revoke);

    assert_eq!(reply.literals(), [message("one"), message("two")]);
    assert_eq!(reply.lines().last(), Some(&BYE));
}

#[tokio::test]
async fn a_revoked_login_cannot_finish_its_upload() {
    let node = TestNode::new().await;
    let mut imap = node.select().await;
    imap.send("a APPEND INBOX {4+}\r\nte").await;

    end_sessions(&node).await;

    assert_eq!(Reply::parse(&imap.send("xt\r\n").await).lines(), [BYE]);
    assert_eq!(node.count().await, 0);
}

#[tokio::test]
async fn a_removed_account_gets_bye_and_never_an_empty_listing() {
    for command in [
        "NOOP",
        "SELECT INBOX",
        "STATUS INBOX (MESSAGES)",
        "UID FETCH 1:* FLAGS",
        "UID SEARCH ALL",
        "STORE 1 +FLAGS \\Seen",
        "EXPUNGE",
        "CLOSE",
        "MOVE 1 INBOX",
        "GETQUOTAROOT INBOX",
        &append("", "text"),
        "IDLE",
    ] {
        let node = TestNode::with_mail(&["one"]).await;
        let mut imap = node.select().await;

        // As on another node: this one has not revoked the login yet.
        node.store.remove_account(address("bob")).await.unwrap();

        let reply = imap.run(command).await;
        let mut lines = reply.lines();
        lines.retain(|line| !line.starts_with('+'));
        assert_eq!(
            (lines, reply.completion.as_str()),
            (vec![BYE], ""),
            "{command}"
        );
    }
}

#[tokio::test]
async fn a_new_account_at_the_same_address_has_another_uidvalidity() {
    let node = TestNode::new().await;
    let mut validities = Vec::new();
    for _ in 0..2 {
        create_account(&node.services, "carol").await;
        let mut imap = node.select_as("carol").await;
        let status = imap.ok("STATUS INBOX (UIDVALIDITY)").await;
        validities.push(between(status.lines()[0], "(", ")").unwrap().to_owned());

        let administration = &node.services.administration;
        administration
            .remove_account(&address("carol"))
            .await
            .unwrap();
        assert_eq!(imap.listen().await.lines(), [BYE]);
    }

    assert_ne!(validities[0], validities[1]);
}

#[tokio::test]
async fn only_a_login_by_imap_is_recorded_as_a_use_of_imap() {
    let node = TestNode::new().await;
    let is_recorded = async || {
        node.services.live_status.logins.last_logins().save().await;
        last_imap_login(&*node.store, node.bob)
            .await
            .unwrap()
            .is_some()
    };

    node.pop3().await;
    assert!(!is_recorded().await);

    node.select().await;
    assert!(is_recorded().await);
}
