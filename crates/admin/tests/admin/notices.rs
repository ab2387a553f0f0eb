//! When administrators get a notice, and what it says.

mod subjects;
mod turns;

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, InjectedFault, Verb};
use cassmail_mail::{Clock as _, Random};
use cassmail_store::directory::AddressEntry;
use cassmail_store::{ErrorKind, Health, MemoryStore, Reason};
use cassmail_telemetry::{FlowFailure, TraceFate};
use serde_json::json;

use crate::status::{fill_mailbox_of_bob, item};
use crate::test_api::{FakeStoreControl, TestApi};

const POSTMASTER: &str = "postmaster@here.example";
const MINUTES_PER_DAY: u64 = 24 * 60;

/// Nodes on one store, with the accounts postmaster and bob.
struct Site {
    store: Arc<MemoryStore>,
    addresses: &'static [&'static str],
    nodes: Vec<TestApi>,
    minutes: u64,
    starts: u64,
}

impl Site {
    async fn new() -> Self {
        Self::with_addresses(&[POSTMASTER]).await
    }

    async fn with_addresses(addresses: &'static [&'static str]) -> Self {
        let mut site = Self {
            store: Arc::default(),
            addresses,
            nodes: Vec::new(),
            minutes: 0,
            starts: 0,
        };
        site.start("mx1");
        site.api().domain("here.example").await;
        site.api().account(POSTMASTER).await;
        site.api().account("bob@here.example").await;
        site
    }

    fn api(&self) -> &TestApi {
        &self.nodes[0]
    }

    fn start(&mut self, name: &'static str) {
        self.start_with(name, FakeStoreControl::default());
    }

    fn start_with(&mut self, name: &'static str, control: FakeStoreControl) {
        self.starts += 1;
        let api = TestApi::with_store_control(FakeStoreControl {
            node: Some((name, Arc::clone(&self.store))),
            notice_addresses: self.addresses,
            process_number: self.starts,
            ..control
        });
        // Each check falls on the beginning of a minute.
        api.clock
            .advance(Duration::from_secs(60 * self.minutes + 40));
        self.nodes.push(api);
    }

    async fn restart(&mut self) {
        self.nodes.remove(0).worker.finish().await;
        self.start("mx1");
        self.nodes.rotate_right(1);
    }

    fn fill_disks(&self, percent: u64) {
        for node in &self.nodes {
            *node.store_control.used_disk_percent.lock() = Some(percent);
        }
    }

    /// Lets time pass without a check.
    fn skip(&mut self, minutes: u64) {
        self.minutes += minutes;
        for node in &self.nodes {
            node.clock.advance(Duration::from_mins(minutes));
        }
    }

    /// Lets all nodes check once a minute. Returns the notices of that time.
    async fn pass(&mut self, minutes: u64) -> Vec<String> {
        for _ in 0..minutes {
            self.skip(1);
            for node in &self.nodes {
                node.worker.check_notices().await;
                node.worker.exchange().await;
            }
        }
        self.fetch().await
    }

    /// Fetches and removes the mail of the postmaster.
    async fn fetch(&self) -> Vec<String> {
        let store: &dyn cassmail_store::Store = &*self.store;
        let entry = store.resolve(POSTMASTER.parse().unwrap()).await.unwrap();
        let Some(AddressEntry::Account { id: account, .. }) = entry else {
            panic!("the postmaster is an account");
        };

        let mut texts = Vec::new();
        for message in store.list(account.inbox()).await.unwrap() {
            let mut body = store.open(account.inbox(), message.id).await.unwrap();
            let mut text = Vec::new();
            while let Some(piece) = body.next().await.unwrap() {
                text.extend_from_slice(&piece);
            }
            texts.push(String::from_utf8(text).unwrap());

            let timeout = cassmail_store::Timeout(Duration::from_secs(1));
            let _ = store
                .remove(account.inbox(), vec![message.id], timeout)
                .await
                .unwrap();
        }
        texts
    }
}

#[track_caller]
fn assert_one(notices: &[String], parts: &[&str]) {
    assert_eq!(notices.len(), 1, "{notices:#?}");
    for part in parts {
        assert!(notices[0].contains(part), "{part}: {}", notices[0]);
    }
}

#[track_caller]
fn assert_none(notices: &[String]) {
    assert!(notices.is_empty(), "{notices:#?}");
}

#[tokio::test]
async fn a_problem_is_told_when_it_has_lasted_has_become_urgent_and_is_over() {
    let mut site = Site::new().await;

    site.fill_disks(71);
    assert_none(&site.pass(5).await);
    let parts = [
        "\r\nSubject: mx1: The disk of the data folder is 71 % full\r\n",
        "\r\nAuto-Submitted: auto-generated\r\n",
        "Free some space",
    ];
    assert_one(&site.pass(1).await, &parts);

    site.fill_disks(80);
    assert_none(&site.pass(20).await);
    site.fill_disks(86);
    assert_one(&site.pass(20).await, &["Now: The disk"]);
    site.fill_disks(10);
    assert_one(&site.pass(20).await, &["Subject: mx1: Over: The disk"]);
}

#[tokio::test]
async fn reminders_come_daily_while_a_problem_is_urgent_and_otherwise_weekly() {
    for (percent, days) in [(70, 7), (90, 1)] {
        let mut site = Site::new().await;
        site.fill_disks(percent);
        assert_one(&site.pass(6).await, &[]);

        site.restart().await;
        site.fill_disks(percent);
        site.skip(days * MINUTES_PER_DAY - 20);
        assert_none(&site.pass(19).await);
        assert_one(&site.pass(20).await, &["The disk"]);
    }
}

#[tokio::test]
async fn a_problem_that_flaps_for_a_day_with_restarts_causes_at_most_twelve_notices() {
    // The longest time in minutes for which the state stays, and the least number of notices.
    for (max_period, min_notices) in [(1, 0), (8, 4), (30, 8)] {
        let mut random = Random::new(max_period);
        let mut site = Site::new().await;
        let mut notices = 0;

        for percent in [90, 10, 75, 90, 10].into_iter().cycle() {
            if random.once_in(40) {
                site.restart().await;
            }
            site.fill_disks(percent);
            let period = 1 + random.below_u64(max_period);
            if site.minutes + period > MINUTES_PER_DAY {
                break;
            }
            notices += site.pass(period).await.len();
        }

        assert!(
            (min_notices..=12).contains(&notices),
            "{max_period}: {notices}"
        );
    }
}

#[tokio::test]
async fn a_problem_that_flaps_leaves_a_notice_for_an_outage() {
    let mut site = Site::new().await;
    for percent in [90, 10].repeat(10) {
        site.fill_disks(percent);
        site.pass(7).await;
    }

    site.api().metrics.outbound_unreachable.set(1);

    assert_one(&site.pass(7).await, &["Ask your provider to open port 25"]);
}

#[tokio::test]
async fn problems_of_accounts_cause_no_notice_and_are_named_in_one() {
    let mut site = Site::new().await;
    fill_mailbox_of_bob(site.api()).await;
    site.api()
        .metrics
        .failing_parts
        .set_for_account("The login of Bob", Some("another entry".to_owned()));
    assert_none(&site.pass(10).await);

    site.fill_disks(70);
    assert_one(
        &site.pass(10).await,
        &["Subject: mx1: The disk", "bob@here.example"],
    );
}

#[tokio::test]
async fn failed_sending_is_over_after_a_sent_message_and_not_after_a_restart() {
    let mut site = Site::new().await;
    let now = site.api().clock.wall().as_secs();
    site.start("mx2");
    site.nodes[1].metrics.sending.succeed(1, now);
    let failure = FlowFailure {
        reason: "535 Wrong password".to_owned(),
        is_general: true,
    };
    site.api().metrics.sending.fail(1, now, failure);
    assert_one(&site.pass(10).await, &["535 Wrong password", "Fix what"]);

    site.restart().await;
    assert_none(&site.pass(20).await);
    assert_eq!(item(site.api(), "not_checked").await["urgency"], "soon");

    site.api().metrics.sending.succeed(2, now);
    assert!(item(site.api(), "not_checked").await.is_null());
    assert_one(
        &site.pass(10).await,
        &["Over: Mail to other servers fails."],
    );
}

#[tokio::test]
async fn a_problem_that_could_not_be_checked_is_not_over() {
    let mut site = Site::new().await;
    site.api()
        .put("/v1/nodes/this/drain", &json!({ "drained": true }))
        .await;
    assert_one(&site.pass(10).await, &["1 node is drained"]);

    site.api()
        .script
        .set_health(Some(Health::Unreachable("no answer".to_owned())));

    assert!(!site.pass(20).await.concat().contains("Over:"));
}

#[tokio::test]
async fn three_nodes_tell_a_shared_problem_once_and_name_a_node_with_its_own() {
    let mut site = Site::new().await;
    site.start("mx2");
    site.start("mx3");

    site.fill_disks(70);
    assert_one(&site.pass(20).await, &["Seen on mx1, mx2, mx3\r\n"]);

    *site.nodes[1].server.has_bad_certificate.lock() = true;
    assert_one(&site.pass(20).await, &["Seen on mx2\r\n", "config reload"]);

    site.nodes.remove(1);
    assert_one(
        &site.pass(20).await,
        &["1 node does not respond.\r\n  mx2\r\n"],
    );

    // Neither the node nor its certificate is fine because its report has expired.
    site.skip(MINUTES_PER_DAY);
    assert_none(&site.pass(20).await);
    site.start("mx2");
    assert_one(
        &site.pass(20).await,
        &["Over: 1 node does not", "Over: 1 certificate"],
    );
}

#[tokio::test]
async fn a_problem_that_was_forgotten_is_news_when_it_comes_back() {
    let mut site = Site::new().await;
    for _ in 0..2 {
        site.api().metrics.outbound_unreachable.set(1);
        assert_one(&site.pass(10).await, &["port 25"]);

        site.restart().await;
        assert_none(&site.pass(10).await);
    }

    site.skip(MINUTES_PER_DAY);
    assert!(item(site.api(), "not_checked").await.is_null());
}

#[tokio::test]
async fn a_fault_at_any_step_loses_no_notice() {
    let faults = [
        InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine)),
        InjectedFault::After(ErrorKind::Indeterminate),
    ];
    for fault in faults {
        for step in 0..200 {
            let mut site = Site::new().await;
            site.fill_disks(70);
            site.pass(5).await;
            let script = site.api().script.clone();
            let operation = script.operations() + step;
            script.fail(At::Operation(operation), fault);

            let mut notices = site.pass(1).await;
            if script.operations() <= operation {
                assert!(step > 10);
                break;
            }
            notices.extend(site.pass(8).await);
            assert!(
                matches!(notices.len(), 1 | 2),
                "{fault:?} at {step}: {notices:#?}"
            );
        }
    }
}

#[tokio::test]
async fn attempts_that_the_store_refuses_do_not_count_against_the_limit() {
    let mut site = Site::new().await;
    site.fill_disks(90);
    let full = InjectedFault::Before(ErrorKind::Unavailable(Reason::Full));
    site.api().script.fail(At::Every(Verb::Begin), full);
    assert_none(&site.pass(60).await);

    site.api().script.restart();

    assert_one(&site.pass(3).await, &["The disk"]);
}

#[tokio::test]
async fn an_address_that_does_not_exist_is_listed_and_causes_no_notice() {
    let mut site = Site::with_addresses(&["nobody@here.example", POSTMASTER]).await;

    let undeliverable = item(site.api(), "undeliverable_notices").await;

    assert_eq!(undeliverable["names"], json!(["nobody@here.example"]));
    assert_none(&site.pass(10).await);
}

#[tokio::test]
async fn without_addresses_the_store_is_not_asked() {
    let mut site = Site::with_addresses(&[]).await;
    site.fill_disks(90);
    assert_none(&site.pass(10).await);

    let operations = site.api().script.operations();
    site.api().worker.check_notices().await;
    assert_eq!(site.api().script.operations(), operations);
}

#[tokio::test]
async fn a_check_costs_the_same_with_many_accounts() {
    let mut site = Site::new().await;
    let mut costs = Vec::new();
    for accounts in [0, 300] {
        for number in 0..accounts {
            site.api()
                .account(&format!("user{number}@here.example"))
                .await;
        }
        site.skip(MINUTES_PER_DAY);
        site.pass(1).await;

        let operations = site.api().script.operations();
        site.api().worker.check_notices().await;
        costs.push(site.api().script.operations() - operations);
    }

    assert_eq!(costs[0], costs[1]);
}

#[tokio::test]
async fn a_test_notice_says_what_became_of_it_for_each_address() {
    let site = Site::with_addresses(&[POSTMASTER, "nobody@here.example"]).await;

    let test = site.api().post("/v1/notices/test", &json!({})).await.json();

    assert_eq!(test["recipients"][0]["outcome"], "delivered");
    assert_eq!(
        test["recipients"][1]["detail"],
        "the address does not exist"
    );
    assert_one(&site.fetch().await, &["Subject: mx1: Test notice"]);
}

#[tokio::test]
async fn notices_do_not_follow_a_removed_domain_to_another_server() {
    let mut site = Site::with_addresses(&["postmaster@there.example"]).await;
    site.api().domain("there.example").await;
    site.pass(1).await;

    assert_eq!(
        site.api().delete("/v1/domains/there.example").await.status,
        204
    );
    site.restart().await;

    let undeliverable = item(site.api(), "undeliverable_notices").await;
    assert!(
        undeliverable["remedy"]
            .as_str()
            .unwrap()
            .contains("its domain was removed")
    );
}

#[tokio::test]
async fn the_end_of_an_outage_is_told_before_what_it_has_left_behind() {
    let mut site = Site::new().await;
    site.fill_disks(100);
    site.api().script.set_health(Some(Health::Full));
    assert_one(&site.pass(10).await, &["Subject: mx1: No mail is accepted"]);

    site.fill_disks(10);
    site.api().script.set_health(None);
    site.api().metrics.trace_events(TraceFate::Dropped, 1);

    let parts = [
        "Subject: mx1: Over: No mail is accepted: the disk is full, and 1 more. Soon: Events",
        "hour.\r\n  Seen on mx1\r\n  See \"CassmailTraceLost\" in /usr/share/doc/cassmail/manual/",
    ];
    assert_one(&site.pass(10).await, &parts);
}

#[tokio::test]
async fn the_next_owner_of_a_domain_gets_no_notices() {
    for is_checked_between_owners in [false, true] {
        let mut site = Site::new().await;
        site.pass(1).await;

        site.skip(1);
        let purge = site
            .api()
            .post("/v1/domains/here.example/purge", &json!({}))
            .await;
        assert_eq!(purge.status, 200);
        if is_checked_between_owners {
            site.api().worker.check_notices().await;
        }
        site.api().domain("here.example").await;
        site.api().account(POSTMASTER).await;

        site.fill_disks(99);
        assert_eq!(site.pass(10).await, Vec::<String>::new());
        let undeliverable = item(site.api(), "undeliverable_notices").await;
        let remedy = undeliverable["remedy"].as_str().unwrap();
        assert!(remedy.contains("may have another owner"), "{remedy}");
    }
}

#[tokio::test]
async fn the_sources_of_a_domain_include_the_notices_that_it_gets() {
    let site = Site::new().await;
    site.api().domain("other.example").await;

    for (domain, source) in [("here", json!("notices.to")), ("other", json!(null))] {
        let path = format!("/v1/domains/{domain}.example/sources");
        let sources = site.api().get(&path).await.json();
        assert_eq!(sources["sources"][0]["address"], source);
    }
}
