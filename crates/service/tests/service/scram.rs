//! Logins by SCRAM, with a client for tests.

use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Verb};
use cassmail_mail::Secret;
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::{LoginFailure, MaildropLock, NameLookup, Pop3Handler, SmtpHandler};
use cassmail_store::directory::{DomainAccess, LoginService};
use cassmail_store::{ErrorKind, MemoryStore, Reason};
use cassmail_wire::Source;
use cassmail_wire::sasl::{
    Channel, Exchange, LoginAttempt, LoginSuccess, Mechanism, Offer, SaslStep,
};

use crate::node::{PASSWORD, TestDialogue, TestNode, address};
use crate::poll_cost::counting_node;
use crate::scram_client::client_final;

const BOB: &str = "bob@here.example";

fn source() -> Source {
    Source::of([192, 0, 2, 7].into())
}

/// The challenge for a name, without the nonce.
async fn challenge(node: &TestNode, user: &str) -> (Vec<u8>, u32) {
    let (start, _) = node.logins.start_scram(user).await.unwrap();
    (start.salt, start.iterations)
}

/// Makes an exchange up to the proof of the client.
async fn prove(node: &TestNode, user: &str, password: &str) -> (LoginAttempt, Box<NameLookup>) {
    let (exchange, _) = Exchange::begin(Mechanism::ScramSha256, &Offer::default(), Channel::Clear);
    let first = format!("n={user},r=client");
    let SaslStep::Start(starting) = exchange.respond(format!("n,,{first}").as_bytes()) else {
        panic!("the first message is one");
    };
    let (start, lookup) = node.logins.start_scram(starting.user()).await.unwrap();
    let (exchange, server_first) = starting.start(&start);
    let server_first = String::from_utf8(server_first).unwrap();
    let last = client_final(&first, &server_first, password, &start);
    let SaslStep::Verify(attempt, _) = exchange.respond(last.as_bytes()) else {
        panic!("the last message is one");
    };
    (attempt, lookup)
}

async fn try_scram(
    node: &TestNode,
    user: &str,
    password: &str,
    service: LoginService,
) -> Result<LoginSuccess, &'static str> {
    let (attempt, lookup) = prove(node, user, password).await;
    match node
        .logins
        .check_with(Some(lookup), attempt, service, source())
        .await
    {
        Ok((_, success)) => Ok(success),
        Err(LoginFailure::Wrong(reason)) => Err(reason),
        Err(LoginFailure::NoScramKeys) => Err("no keys"),
        Err(fault) => panic!("{fault:?}"),
    }
}

async fn scram(node: &TestNode, user: &str, password: &str) -> &'static str {
    match try_scram(node, user, password, LoginService::Pop3).await {
        Ok(success) => {
            assert!(success.server_signature.is_some());
            "in"
        }
        Err(reason) => reason,
    }
}

async fn plain(node: &TestNode, user: &str, password: &str) -> bool {
    let attempt = LoginAttempt::of_password(user, password);
    let checked = node
        .logins
        .check(attempt, LoginService::Pop3, source())
        .await;
    node.logins.finish_upgrades().await;
    checked.is_ok()
}

#[tokio::test]
async fn users_log_in_by_scram_with_and_without_their_domain() {
    let node = TestNode::build().await;
    for user in ["bob", BOB, "BOB@here.example"] {
        assert_eq!(scram(&node, user, PASSWORD).await, "in", "{user}");
    }
    assert!(node.clock.slept.lock().is_empty());
}

#[tokio::test]
async fn an_alias_logs_in_by_scram_to_its_only_account() {
    let node = TestNode::build().await;
    let alias = address("old@here.example");
    let added = node.administration.add_alias(&alias, vec![address(BOB)]);
    added.await.unwrap();
    assert_eq!(scram(&node, "old", PASSWORD).await, "in");
    assert_eq!(scram(&node, "old", "guess").await, "wrong password");
}

#[tokio::test]
async fn wrong_proofs_take_the_same_time_for_every_reason() {
    let node = TestNode::build().await;
    assert_eq!(scram(&node, "bob", "guess").await, "wrong password");
    assert_eq!(scram(&node, "unknown", PASSWORD).await, "no such account");
    assert_eq!(scram(&node, "dave", PASSWORD).await, "account is disabled");
    let slept = node.clock.slept.lock().clone();
    assert_eq!(slept.len(), 3);
    assert!(slept.iter().all(|slept| *slept >= Duration::from_secs(1)));
}

#[tokio::test]
async fn the_scram_challenge_does_not_reveal_which_accounts_exist() {
    let node = TestNode::build().await;
    let beside = TestNode::beside(&node);
    let unknown = challenge(&node, "erin").await;
    assert_eq!(challenge(&beside, "ERIN@here.example").await, unknown);
    node.add_account("erin@here.example").await;
    assert_eq!(challenge(&node, "erin").await, unknown, "as before");
    let bob = challenge(&node, "bob").await;
    assert_ne!(bob.0, unknown.0);
    assert_eq!((bob.0.len(), bob.1), (unknown.0.len(), unknown.1));
    node.administration
        .remove_account(&address(BOB))
        .await
        .unwrap();
    assert_eq!(challenge(&node, "bob").await, bob);
    let odd = challenge(&node, "no address at all").await;
    assert_eq!(odd, challenge(&beside, "no address at all").await);
}

/// A phone with an old password is no attack, whatever its mechanism is.
#[tokio::test]
async fn a_device_with_an_old_password_does_not_block_the_account() {
    const LOGIN_COUNT: usize = 150;
    let node = TestNode::build().await;
    let bob = address(BOB);
    let both = vec![LoginService::Pop3, LoginService::Submission];
    let made = node
        .administration
        .add_app_password(&bob, "phone", both)
        .await;
    let phone = made.unwrap().expose().to_owned();
    node.administration
        .remove_app_password(&bob, "phone")
        .await
        .unwrap();
    let new = NewPassword::Clear(Secret::new("a new one".to_owned()));
    node.administration.set_password(&bob, new).await.unwrap();
    for old in [PASSWORD, &phone] {
        for _ in 0..LOGIN_COUNT {
            assert_eq!(scram(&node, "bob", old).await, "wrong password");
        }
    }
    assert_eq!(scram(&node, "bob", "a new one").await, "in");
}

#[tokio::test]
async fn nonces_differ() {
    let node = TestNode::build().await;
    let nonce = async || node.logins.start_scram("bob").await.unwrap().0.nonce;
    assert_ne!(nonce().await, nonce().await);
}

/// The common password as imported from another system: a hash without SCRAM keys.
async fn hash(node: &TestNode) -> NewPassword {
    let bob = node.directory.account(&address(BOB)).await.unwrap();
    let (_, credentials) = node.store.account(bob.unwrap()).await.unwrap().unwrap();
    NewPassword::Hash(credentials.password_hash)
}

async fn import(node: &TestNode, user: &str) {
    let hash = hash(node).await;
    let administration = &node.administration;
    administration
        .add_account(&address(user), hash)
        .await
        .unwrap();
}

#[tokio::test]
async fn an_imported_hash_gets_its_keys_at_the_next_login_with_the_password() {
    let node = TestNode::build().await;
    import(&node, "erin@here.example").await;
    let before = challenge(&node, "erin").await;
    assert_eq!(scram(&node, "erin", PASSWORD).await, "no keys");
    assert!(!plain(&node, "erin", "guess").await);
    assert_eq!(scram(&node, "erin", PASSWORD).await, "no keys");
    assert!(plain(&node, "erin", PASSWORD).await);
    assert_eq!(scram(&node, "erin", PASSWORD).await, "in");
    assert_eq!(challenge(&node, "erin").await, before);
}

#[tokio::test]
async fn proofs_for_an_account_without_keys_are_delayed_and_block_nobody() {
    const LOGIN_COUNT: usize = 110;
    let node = TestNode::build().await;
    import(&node, "erin@here.example").await;

    for _ in 0..LOGIN_COUNT {
        assert_eq!(scram(&node, "erin", PASSWORD).await, "no keys");
    }

    assert_eq!(
        *node.clock.slept.lock(),
        [Duration::from_secs(1); LOGIN_COUNT]
    );
    assert!(plain(&node, "bob", PASSWORD).await);
    assert!(plain(&node, "erin", PASSWORD).await);
}

#[tokio::test]
async fn a_login_does_not_fail_because_keys_cannot_be_kept() {
    let script = Script::new();
    let store = FaultyStore::new(std::sync::Arc::new(MemoryStore::new()), &script);
    let node = TestNode::over(std::sync::Arc::new(store), MaildropLock::Shared).await;
    import(&node, "erin@here.example").await;
    let fault = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
    script.fail(At::Every(Verb::PutCredentials), fault);
    assert!(plain(&node, "erin", PASSWORD).await);
    assert_eq!(scram(&node, "erin", PASSWORD).await, "no keys");
}

#[tokio::test]
async fn a_changed_password_counts_at_once() {
    let node = TestNode::build().await;
    let new = NewPassword::Clear(Secret::new("another".to_owned()));
    let administration = &node.administration;
    administration
        .set_password(&address(BOB), new)
        .await
        .unwrap();
    assert_eq!(scram(&node, "bob", PASSWORD).await, "wrong password");
    assert_eq!(scram(&node, "bob", "another").await, "in");
}

#[tokio::test]
async fn a_node_without_scram_creates_no_keys() {
    let node = TestNode::without_scram(&TestNode::build().await);
    node.add_account("erin@here.example").await;
    assert!(plain(&node, "erin", PASSWORD).await);
    assert_eq!(scram(&node, "erin", PASSWORD).await, "no keys");
}

#[tokio::test]
async fn an_app_password_logs_in_only_to_its_services() {
    let node = TestNode::build().await;
    let administration = &node.administration;
    let services = vec![LoginService::Submission];
    let bob = address(BOB);
    let made = administration.add_app_password(&bob, "phone", services);
    let made = made.await.unwrap();
    let by_scram = async |service| {
        try_scram(&node, "bob", made.expose(), service)
            .await
            .is_ok()
    };
    assert!(by_scram(LoginService::Submission).await);
    assert!(!by_scram(LoginService::Pop3).await);
    let by_password = async |service| {
        let attempt = LoginAttempt::of_password("bob", made.expose());
        node.logins.check(attempt, service, source()).await
    };
    let (logged_in, _) = by_password(LoginService::Submission).await.unwrap();
    assert_eq!(logged_in.app_password.as_deref(), Some("phone"));
    assert!(by_password(LoginService::Pop3).await.is_err());
    assert_eq!(scram(&node, "bob", PASSWORD).await, "in", "the own one too");
}

#[tokio::test]
async fn an_app_password_without_imap_is_refused_with_advice_and_counts_once_for_each_mechanism() {
    let node = TestNode::build().await;
    let bob = address(BOB);
    let services = vec![LoginService::Pop3, LoginService::Submission];
    let made = node
        .administration
        .add_app_password(&bob, "phone", services);
    let made = made.await.unwrap();

    for _ in 0..3 {
        let by_scram = try_scram(&node, "bob", made.expose(), LoginService::Imap).await;
        let reason = by_scram.unwrap_err();
        assert!(reason.ends_with("create a new one that opens IMAP"));

        let attempt = LoginAttempt::of_password("bob", made.expose());
        let by_password = node
            .logins
            .check(attempt, LoginService::Imap, source())
            .await;
        assert!(matches!(by_password, Err(LoginFailure::Wrong(same)) if same == reason));
    }

    let throttled = node
        .live_status
        .throttled(&DomainAccess::All)
        .await
        .unwrap();
    assert_eq!(throttled.iter().map(|summary| summary.used).max(), Some(2));
}

#[tokio::test]
async fn an_app_password_for_imap_opens_nothing_else() {
    let node = TestNode::build().await;
    let bob = address(BOB);
    let services = vec![LoginService::Imap];
    let made = node
        .administration
        .add_app_password(&bob, "phone", services);
    let made = made.await.unwrap();

    for service in cassmail_service::login_services() {
        let by_scram = try_scram(&node, "bob", made.expose(), service).await;
        assert_eq!(by_scram.is_ok(), service == LoginService::Imap);

        let attempt = LoginAttempt::of_password("bob", made.expose());
        let by_password = node.logins.check(attempt, service, source()).await;
        assert_eq!(by_password.is_ok(), service == LoginService::Imap);
    }
}

#[tokio::test]
async fn app_passwords_survive_a_password_change_until_they_are_removed() {
    let node = TestNode::build().await;
    let administration = &node.administration;
    let both = vec![LoginService::Pop3, LoginService::Submission];
    let bob = address(BOB);
    let made = administration
        .add_app_password(&bob, "phone", both)
        .await
        .unwrap();
    let hash = hash(&node).await;
    let new = NewPassword::Clear(Secret::new("another".to_owned()));
    administration.set_password(&bob, new).await.unwrap();
    assert!(plain(&node, "bob", made.expose()).await);
    assert_eq!(scram(&node, "bob", made.expose()).await, "in");
    assert_eq!(scram(&node, "bob", "another").await, "in");
    administration.set_password(&bob, hash).await.unwrap();
    assert_eq!(scram(&node, "bob", made.expose()).await, "in");
    administration
        .remove_app_password(&bob, "phone")
        .await
        .unwrap();
    assert!(!plain(&node, "bob", made.expose()).await);
    assert_eq!(scram(&node, "bob", made.expose()).await, "no keys");
}

#[tokio::test]
async fn pop3_and_smtp_sessions_log_in_by_scram() {
    let node = TestNode::build().await;
    let first = "n=bob,r=client";
    let initial = crate::scram_client::base64(&format!("n,,{first}"));
    for (mut dialogue, prefix, in_mark) in [
        (
            AnyDialogue::Pop3(Box::new(node.pop3_dialogue())),
            "+ ",
            "+OK maildrop has 0 messages",
        ),
        (
            AnyDialogue::Smtp(Box::new(node.submission_dialogue())),
            "334 ",
            "235 2.7.0",
        ),
    ] {
        dialogue.say("EHLO client.example\r\n").await;
        let answer = dialogue
            .say(&format!("AUTH SCRAM-SHA-256 {initial}\r\n"))
            .await;
        let challenge = answer.trim_end().strip_prefix(prefix).unwrap();
        let server_first = crate::scram_client::decoded(challenge);
        let (start, _) = node.logins.start_scram("bob").await.unwrap();
        let last = client_final(first, &server_first, PASSWORD, &start);
        let answer = dialogue
            .say(&format!("{}\r\n", crate::scram_client::base64(&last)))
            .await;
        let signature = answer.trim_end().strip_prefix(prefix).unwrap();
        assert!(crate::scram_client::decoded(signature).starts_with("v="));
        assert!(dialogue.say("\r\n").await.starts_with(in_mark));
    }
}

enum AnyDialogue {
    Pop3(Box<TestDialogue<cassmail_pop3::Session, Pop3Handler>>),
    Smtp(Box<TestDialogue<cassmail_smtp::server::Session, SmtpHandler>>),
}

impl AnyDialogue {
    async fn say(&mut self, text: &str) -> String {
        match self {
            Self::Pop3(dialogue) => dialogue.say(text.as_bytes()).await,
            Self::Smtp(dialogue) => dialogue.say(text.as_bytes()).await,
        }
    }
}

#[tokio::test]
async fn in_a_cluster_an_exchange_reads_its_account_again_only_after_a_second() {
    let (node, script) = counting_node().await;
    for (millis, reads) in [(900, 0), (1000, 1)] {
        let (attempt, lookup) = prove(&node, "bob", PASSWORD).await;
        node.advance(Duration::from_millis(millis));

        let before = script.operations_of(Verb::Account);
        node.logins
            .check_with(Some(lookup), attempt, LoginService::Pop3, source())
            .await
            .unwrap();
        assert_eq!(script.operations_of(Verb::Account) - before, reads);
    }
}
