//! The rules for accounts: the delay between logins, and the retention.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Verb};
use cassmail_service::administration::accounts::{QuotaChange, RetentionChange};
use cassmail_service::{Days, PassReport, RetentionMode, RetentionWorker};
use cassmail_store::directory::{AccountState, Bound};
use cassmail_store::{ErrorKind, ListedKind, Reason, RecordKind};

use crate::node::{PASSWORD, TestNode, address};

const DAY: Duration = Duration::from_hours(24);
const BOB: &str = "bob@here.example";
const CAROL: &str = "carol@here.example";

fn days(count: u32) -> Days {
    Days(NonZeroU32::new(count).unwrap())
}

async fn log_in(node: &TestNode, user: &str) -> String {
    let input = format!("USER {user}\r\nPASS {PASSWORD}\r\nCAPA\r\nQUIT\r\n");
    node.pop3(input.as_bytes()).await
}

#[tokio::test]
async fn a_login_within_the_login_delay_is_refused() {
    let delay = Some(Duration::from_mins(5));
    let node = TestNode::adjusted(|options| options.pop3.login_delay = delay).await;
    let is_refused = async |user| {
        let answers = log_in(&node, user).await;
        let refused = answers.contains("-ERR [LOGIN-DELAY] ");
        assert_ne!(refused, answers.contains("+OK maildrop has"), "{answers}");
        refused
    };
    assert!(!is_refused("bob").await);
    assert!(is_refused("bob").await);
    assert!(is_refused("bob@here.example").await, "by whatever name");
    assert!(!is_refused("carol").await, "others do not wait");
    node.advance(Duration::from_secs(299));
    assert!(is_refused("bob").await);
    node.advance(Duration::from_secs(1));
    assert!(
        !is_refused("bob").await,
        "an old refusal does not count again"
    );
}

#[tokio::test]
async fn a_wrong_password_does_not_reveal_the_login_delay() {
    let delay = Some(Duration::from_mins(5));
    let node = TestNode::adjusted(|options| options.pop3.login_delay = delay).await;
    log_in(&node, "bob").await;
    let answers = node.pop3(b"USER bob\r\nPASS wrong\r\nQUIT\r\n").await;
    assert!(answers.contains("-ERR [AUTH] "), "{answers}");
}

/// A node that removes mail after 30 days, and none before 7 days.
pub(crate) async fn retaining(mode: RetentionMode) -> TestNode {
    TestNode::adjusted(|options| {
        let retention = &mut options.pop3.retention;
        retention.mode = mode;
        retention.min_age = days(7);
        retention.standard.age = Some(days(30));
    })
    .await
}

/// Sets a rule of an account or, for a name without @, of a domain.
async fn set(node: &TestNode, of: &str, change: RetentionChange) {
    let administration = &node.administration;
    let set = match of.parse() {
        Ok(address) => administration.set_retention(&address, change).await,
        Err(_) => {
            administration
                .set_retention_of(of.parse().unwrap(), change)
                .await
        }
    };
    set.unwrap();
}

fn keep_days(bound: u64) -> RetentionChange {
    RetentionChange {
        days: Some(Some(Bound::from(bound))),
        ..RetentionChange::default()
    }
}

/// Runs the worker until there is nothing to do.
pub(crate) async fn pass(retention_worker: &RetentionWorker) -> PassReport {
    let mut total = PassReport::default();
    let mut most = PassReport::default();
    for _ in 0..20 {
        let rest = retention_worker.step(&mut total).await.unwrap();
        if total.accounts > 0 {
            most = total;
        }
        if rest > Duration::ZERO {
            return most;
        }
    }
    panic!("a pass has an end");
}

/// Delivers a message to bob and carol on each of `count` days.
async fn deliver_daily(node: &TestNode, count: u32) {
    for day in 0..count {
        let message = format!("Subject: day {day}\r\n\r\n");
        node.deliver(&[BOB, CAROL], &message).await;
        node.advance(DAY);
    }
}

async fn count(node: &TestNode, user: &str) -> usize {
    node.maildrop(user).await.len()
}

#[tokio::test]
async fn mail_that_is_as_old_as_the_rule_says_is_removed_and_no_other() {
    let node = retaining(RetentionMode::Remove).await;
    deliver_daily(&node, 40).await;
    let passed = pass(&node.retention_worker).await;
    assert_eq!((passed.due, passed.removed, passed.failed), (22, 22, 0));
    for user in [BOB, CAROL] {
        let left = node.maildrop(user).await;
        assert_eq!(left.len(), 29);
        assert!(left[0].contains("Subject: day 11\r\n"), "{}", left[0]);
    }
}

#[tokio::test]
async fn accounts_and_domains_have_rules_of_their_own() {
    let node = retaining(RetentionMode::Remove).await;
    deliver_daily(&node, 40).await;
    set(&node, "here.example", keep_days(10)).await;
    set(&node, CAROL, keep_days(0)).await;
    pass(&node.retention_worker).await;
    assert_eq!(
        (count(&node, BOB).await, count(&node, CAROL).await),
        (9, 40)
    );
    let messages = RetentionChange {
        messages: Some(Some(Bound::from(3))),
        ..RetentionChange::default()
    };
    set(&node, CAROL, messages).await;
    node.advance(Duration::from_hours(2));
    pass(&node.retention_worker).await;
    assert_eq!(count(&node, CAROL).await, 6, "nothing before seven days");
    node.advance(DAY * 10);
    pass(&node.retention_worker).await;
    assert_eq!(count(&node, CAROL).await, 3);
}

#[tokio::test]
async fn expire_tells_each_account_its_own_days() {
    let node = retaining(RetentionMode::Remove).await;
    let expire = async |user| {
        let answers = log_in(&node, user).await;
        let told: Vec<_> = answers
            .lines()
            .filter(|line| line.starts_with("EXPIRE"))
            .collect();
        told.join("|")
    };
    assert_eq!(expire("bob").await, "EXPIRE 30");
    set(&node, "here.example", keep_days(60)).await;
    set(&node, CAROL, keep_days(0)).await;
    // The rule of a domain is cached for a while, that of an account is read at each login.
    assert_eq!(expire("carol").await, "EXPIRE NEVER");
    node.advance(Duration::from_secs(30));
    assert_eq!(expire("bob").await, "EXPIRE 60");
    let octets = RetentionChange {
        octets: Some(Some(Bound::from(1))),
        ..RetentionChange::default()
    };
    set(&node, CAROL, octets).await;
    assert_eq!(expire("carol").await, "EXPIRE 7");
}

#[tokio::test]
async fn without_retention_nothing_is_removed_and_expire_is_never() {
    for mode in [RetentionMode::Off, RetentionMode::Observe] {
        let node = retaining(mode).await;
        deliver_daily(&node, 32).await;
        if mode == RetentionMode::Observe {
            let passed = pass(&node.retention_worker).await;
            assert_eq!((passed.due, passed.removed), (6, 0));
        }
        assert_eq!(count(&node, BOB).await, 32);
        let answers = log_in(&node, "bob").await;
        assert!(answers.contains("EXPIRE NEVER\r\n"), "{answers}");
    }
}

#[tokio::test]
async fn another_node_continues_an_interrupted_pass() {
    let node = retaining(RetentionMode::Remove).await;
    for person in 0..250 {
        node.add_account(&format!("p{person}@here.example")).await;
    }
    let mut total = PassReport::default();
    node.retention_worker.step(&mut total).await.unwrap();
    let first = total.accounts;
    assert!((90..=100).contains(&first), "{first}");
    // Another process on the same store, after the first one has ended.
    let heir = RetentionWorker::new(
        node.store.clone(),
        node.quotas.clone(),
        node.clock.clone(),
        Arc::default(),
        None,
        node.options.pop3.retention.clone(),
        2,
    );
    let mut rest = PassReport::default();
    assert!(
        heir.step(&mut rest).await.unwrap() > Duration::ZERO,
        "it is held"
    );
    node.advance(Duration::from_mins(10));
    assert_eq!(heir.step(&mut rest).await.unwrap(), Duration::ZERO);
    assert_eq!(heir.step(&mut rest).await.unwrap(), Duration::ZERO);
    assert_eq!(first + rest.accounts, 253, "each account once");
    assert_eq!(heir.step(&mut rest).await.unwrap(), Duration::ZERO);
    assert!(
        heir.step(&mut rest).await.unwrap() > Duration::ZERO,
        "the pass is over"
    );
}

#[tokio::test]
async fn a_page_reads_only_the_domains_of_its_accounts_and_removes_nothing_without_them() {
    const READ_DOMAIN: Verb = Verb::GetRecord(RecordKind::Listed(ListedKind::Domain));
    let node = retaining(RetentionMode::Remove).await;
    deliver_daily(&node, 32).await;
    let script = Script::new();
    let worker = RetentionWorker::new(
        Arc::new(FaultyStore::new(node.store.clone(), &script)),
        node.quotas.clone(),
        node.clock.clone(),
        Arc::default(),
        None,
        node.options.pop3.retention.clone(),
        2,
    );
    let fault = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
    script.fail(At::Every(READ_DOMAIN), fault);
    let failed = pass(&worker).await;
    assert_eq!((failed.failed, failed.removed), (failed.accounts, 0));
    script.restart();
    node.advance(DAY);
    let lists = || script.operations_of(Verb::ListRecords(ListedKind::Domain));
    let (reads, listed) = (script.operations_of(READ_DOMAIN), lists());
    assert_eq!(pass(&worker).await.removed, 8);
    assert_eq!(script.operations_of(READ_DOMAIN), reads + 1);
    assert_eq!(lists(), listed);
}

#[tokio::test]
async fn a_disabled_account_keeps_its_mail() {
    let node = retaining(RetentionMode::Remove).await;
    deliver_daily(&node, 32).await;
    let carol = address(CAROL);
    let administration = &node.administration;
    administration
        .set_state(&carol, AccountState::Disabled)
        .await
        .unwrap();
    pass(&node.retention_worker).await;
    assert_eq!(
        (count(&node, BOB).await, count(&node, CAROL).await),
        (29, 32)
    );
}

/// The quota of an account whose mail is removed only by retention.
#[tokio::test]
async fn what_retention_removes_makes_room() {
    let node = retaining(RetentionMode::Remove).await;
    let change = QuotaChange {
        messages: Some(Some(Bound::from(32))),
        octets: None,
    };
    let bob = address(BOB);
    node.administration.set_quota(&bob, change).await.unwrap();
    deliver_daily(&node, 32).await;
    let answers = node.deliver(&[BOB], "text\r\n").await;
    assert!(answers.contains("\r\n452 4.2.2 Mailbox full"), "{answers}");
    let passed = pass(&node.retention_worker).await;
    assert!(passed.removed > 0, "{passed:?}");
    let answers = node.deliver(&[BOB], "text\r\n").await;
    assert!(
        answers.contains("\r\n250 2.0.0 OK: stored as "),
        "{answers}"
    );
}
