//! Accounts with password hashes of other servers.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Side, Verb};
use cassmail_mail::{Secret, UnixTime};
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::{LoginFailure, MaildropLock, imported_scheme};
use cassmail_store::directory::{Change, Credentials, LoginService};
use cassmail_store::{ErrorKind, MemoryStore, Reason};
use cassmail_wire::Source;
use cassmail_wire::sasl::LoginAttempt;

use crate::node::{TestNode, address};

/// Lines of `NAME<tab>HASH`, from other programs.
const HASHES: &str = include_str!("../password-hashes.txt");

const ERIN: &str = "erin@here.example";

/// The SHA-1 digest of "open sesame", as LDAP has it.
const SHA: &str = "{SHA}W8r/fyL/UzygmbNAjq2HbA67qac=";

fn passwords(name: &str) -> &'static str {
    match name {
        "umlauts" => "Gr\u{fc}\u{df}e aus K\u{f6}ln",
        _ => "Twelve green boats sail to the harbour of the old town, and 4 come back at dusk.",
    }
}

async fn import(node: &TestNode, person: &str, hash: &str) {
    let (person, hash) = (address(person), NewPassword::Hash(hash.to_owned()));
    let added = node.administration.add_account(&person, hash);
    added.await.unwrap();
}

async fn log_in(node: &TestNode, person: &str, password: &str) -> Result<(), LoginFailure> {
    let attempt = LoginAttempt::of_password(person, password);
    let source = Source::of([192, 0, 2, 7].into());
    let checked = node.logins.check(attempt, LoginService::Pop3, source);
    checked.await.map(drop)
}

async fn credentials(node: &TestNode, person: &str) -> Credentials {
    let account = node.directory.account(&address(person)).await.unwrap();
    let found = node.store.account(account.unwrap()).await.unwrap();
    found.unwrap().1
}

async fn is_upgraded(node: &TestNode, person: &str) -> bool {
    let found = credentials(node, person).await;
    found.password_hash.starts_with("$argon2id$v=19$m=8,t=1,") && found.scram_sha_256.is_some()
}

#[tokio::test]
async fn the_first_login_replaces_a_hash_of_every_scheme() {
    let node = TestNode::build().await;
    let lines = HASHES.lines().filter_map(|line| line.split_once('\t'));
    let mut seen = HashSet::new();
    for (number, (name, hash)) in lines.enumerate() {
        let scheme = imported_scheme(hash).expect(hash);
        if !seen.insert(scheme) {
            continue;
        }
        let person = format!("user{number}@here.example");
        import(&node, &person, hash).await;
        let wrong = log_in(&node, &person, "guess").await;
        assert!(matches!(wrong, Err(LoginFailure::Wrong(_))), "{hash}");
        node.logins.finish_upgrades().await;
        let stored = credentials(&node, &person).await.password_hash;
        assert_eq!(stored, hash.trim_start_matches("{ARGON2ID}"));
        for _ in 0..2 {
            log_in(&node, &person, passwords(name)).await.expect(hash);
            node.logins.finish_upgrades().await;
            assert!(is_upgraded(&node, &person).await, "{hash}");
        }
    }
    assert_eq!(seen.len(), 19, "{seen:?}");
}

fn scripted(script: &Script) -> Arc<FaultyStore> {
    Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), script))
}

#[tokio::test]
async fn a_login_does_not_wait_for_the_new_hash() {
    let script = Script::new();
    let node = TestNode::over(scripted(&script), MaildropLock::Shared).await;
    import(&node, ERIN, SHA).await;
    let barrier = script.hold(At::Nth(Verb::PutCredentials, 1), Side::Before);
    log_in(&node, ERIN, "open sesame").await.unwrap();
    barrier.reached().await;
    // A second one does not replace it either, and a new password that was set meanwhile stays.
    log_in(&node, ERIN, "open sesame").await.unwrap();
    let new = NewPassword::Clear(Secret::new("another".to_owned()));
    let erin = address(ERIN);
    let set = node.administration.set_password(&erin, new);
    set.await.unwrap();
    let changed = credentials(&node, ERIN).await;
    barrier.open();
    node.logins.finish_upgrades().await;
    assert!(credentials(&node, ERIN).await == changed);
}

#[tokio::test]
async fn a_hash_that_could_not_be_replaced_is_replaced_at_the_next_login() {
    let script = Script::new();
    let node = TestNode::over(scripted(&script), MaildropLock::Shared).await;
    import(&node, ERIN, SHA).await;
    let fault = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
    script.fail(At::Nth(Verb::PutCredentials, 1), fault);
    for is_replaced in [false, true] {
        log_in(&node, ERIN, "open sesame").await.unwrap();
        node.logins.finish_upgrades().await;
        assert_eq!(is_upgraded(&node, ERIN).await, is_replaced);
    }
}

#[tokio::test]
async fn an_unreadable_hash_refuses_the_login_and_names_the_account() {
    let node = TestNode::build().await;
    import(&node, ERIN, SHA).await;
    let account = node.directory.account(&address(ERIN)).await.unwrap();
    let damaged = Credentials::of_hash("{SHA}sesame");
    let put = node.store.change_credentials(
        account.unwrap(),
        Change::set_password(damaged, 0, UnixTime::from_micros(0)),
    );
    put.await.unwrap();
    let Err(LoginFailure::Fault(error)) = log_in(&node, ERIN, "sesame").await else {
        panic!("a login with an unreadable hash");
    };
    let text = cassmail_telemetry::chain(&*error).to_string();
    assert!(
        text.contains(ERIN) && text.contains("malformed SHA hash"),
        "{text}"
    );
    assert!(!text.contains("sesame"), "{text}");
}

/// An old hash is faster or slower than argon2id. A client must not see which accounts have one.
#[tokio::test]
async fn a_refusal_comes_at_the_same_time_whatever_the_check_took() {
    let node = TestNode::build().await;
    import(&node, ERIN, SHA).await;
    let step = Duration::from_millis(30);
    *node.clock.pace.lock() = step;
    for person in [ERIN, "bob@here.example", "unknown@here.example"] {
        let begun_at = node.clock.elapsed() + step;
        assert!(log_in(&node, person, "guess").await.is_err());
        let worked = node.clock.elapsed().saturating_sub(begun_at);
        let slept = node.clock.slept.lock().pop().unwrap();
        assert!(worked > step, "{person}");
        assert_eq!((worked + slept).as_secs(), 1, "{person}");
        assert!(
            (worked + slept).subsec_millis() < 300,
            "the delay grows a little"
        );
    }
}

#[tokio::test]
async fn an_account_without_a_password_exists_and_refuses_logins() {
    let node = TestNode::build().await;
    import(&node, ERIN, "*").await;
    for guess in ["*", "", "guess"] {
        let refused = log_in(&node, ERIN, guess).await;
        assert!(matches!(
            refused,
            Err(LoginFailure::Wrong("wrong password"))
        ));
    }
    let mail = "Subject: hello\r\n\r\n";
    assert!(
        node.deliver(&[ERIN], mail)
            .await
            .contains("250 2.0.0 OK: stored")
    );
}

#[tokio::test]
async fn a_hash_that_needs_more_memory_than_is_free_gives_a_warning_and_a_temporary_error() {
    let argon2 = "$argon2id$v=19$m=1048576,t=1,p=1$c2FsdHNhbHQ$aGFzaGhhc2hoYXNo".to_owned();
    let yescrypt = format!("$y$jDT$salt${}", ".".repeat(43));

    for (hash, needed) in [(argon2, 1 << 30), (yescrypt, 256 << 20)] {
        let node =
            TestNode::adjusted(|options| options.passwords.free_memory = || Some(200 << 20)).await;
        let warnings = node.administration.hash_warnings(&hash);
        assert_eq!(warnings.large_memory_need, Some(needed));

        import(&node, ERIN, &hash).await;
        let refused = log_in(&node, ERIN, "guess").await;
        assert!(matches!(refused, Err(LoginFailure::Fault(_))), "{hash}");
    }
}

#[tokio::test]
async fn a_typo_that_the_hash_of_james_cannot_see_does_not_replace_the_password() {
    let node = TestNode::build().await;
    import(
        &node,
        ERIN,
        "{JAMES}SHA-1/plain$YW5u$5R03V0w7qObk7aV9TrPjYux9rOU=",
    )
    .await;

    for password in ["5 ? a day", "5 \u{20bd} a day", "5 \u{20ac} a day"] {
        log_in(&node, ERIN, password).await.expect(password);
        node.logins.finish_upgrades().await;
    }
}
