//! Quotas: which mail is refused, with which reply, and until when.

use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::{Receiver, Resolution};
use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Verb};
use cassmail_mail::{Address, Random};
use cassmail_service::administration::accounts::QuotaChange;
use cassmail_service::{Fullness, MaildropLock};
use cassmail_store::directory::Bound;
use cassmail_store::{ErrorKind, MemoryStore, Reason, Store, Usage};

use crate::node::{PASSWORD, TestNode, address};

const BOB: &str = "bob@here.example";
const CAROL: &str = "carol@here.example";
const MESSAGE: &str = "Subject: hello\r\n\r\nIt works.\r\n";

pub(crate) fn messages(max: u64) -> QuotaChange {
    QuotaChange {
        messages: Some(Some(Bound::from(max))),
        octets: None,
    }
}

pub(crate) fn octets(max: u64) -> QuotaChange {
    QuotaChange {
        messages: None,
        octets: Some(Some(Bound::from(max))),
    }
}

pub(crate) async fn limit(node: &TestNode, who: &str, change: QuotaChange) {
    let who = address(who);
    node.administration.set_quota(&who, change).await.unwrap();
}

async fn receiver(node: &TestNode, who: &str) -> Receiver {
    match node.directory.resolve(&address(who)).await.unwrap() {
        Resolution::Found(to) => to.accounts[0],
        other => panic!("{other:?}"),
    }
}

/// The replies to the recipients and to the message, as their first nine characters.
fn codes(answers: &str) -> Vec<&str> {
    let lines: Vec<_> = answers
        .lines()
        .map(|line| &line[..9.min(line.len())])
        .collect();
    let mail = lines.iter().position(|line| line.starts_with("250 2.1.0"));
    let ends = lines.iter().rposition(|line| line.starts_with("221"));
    let (mail, ends) = (mail.unwrap() + 1, ends.unwrap());
    let told = lines[mail..ends]
        .iter()
        .filter(|line| !line.starts_with("354"));
    told.copied().collect()
}

const TAKEN: [&str; 2] = ["250 2.1.5", "250 2.0.0"];

async fn count(node: &TestNode, who: &str) -> usize {
    node.maildrop(who).await.len()
}

/// Removes all mail of an account by POP3.
async fn empty(node: &TestNode, who: &str) {
    let local = who.split('@').next().unwrap();
    let mut input = format!("USER {local}\r\nPASS {PASSWORD}\r\n");
    for number in 1..=count(node, who).await {
        input += &["DELE ", &number.to_string(), "\r\n"].concat();
    }
    let answers = node.pop3((input + "QUIT\r\n").as_bytes()).await;
    assert!(!answers.contains("-ERR"), "{answers}");
}

/// A store that knows the exact usage, and one where it is estimated.
pub(crate) fn stores() -> [MemoryStore; 2] {
    [MemoryStore::new(), MemoryStore::shared()]
}

/// A node over each of these stores.
async fn both() -> [TestNode; 2] {
    [TestNode::build().await, estimating().await]
}

async fn estimating() -> TestNode {
    TestNode::over(Arc::new(MemoryStore::shared()), MaildropLock::Shared).await
}

/// RFC 3463 3.3: X.2.2.
#[tokio::test]
async fn mail_for_a_full_mailbox_is_deferred_and_others_get_it() {
    for node in both().await {
        limit(&node, BOB, messages(2)).await;
        for _ in 0..2 {
            assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await), TAKEN);
        }
        let answers = node.deliver(&[BOB, CAROL], MESSAGE).await;
        assert_eq!(codes(&answers), ["452 4.2.2", "250 2.1.5", "250 2.0.0"]);
        assert_eq!((count(&node, BOB).await, count(&node, CAROL).await), (2, 1));
        let text = node.metrics.encode();
        assert!(text.contains("cassmail_quota_refusals_total 1\n"), "{text}");
    }
}

#[tokio::test]
async fn without_a_quota_no_usage_is_read_or_written() {
    for memory in stores() {
        let script = Script::new();
        let store = Arc::new(FaultyStore::new(Arc::new(memory), &script));
        let node = TestNode::over(store, MaildropLock::Shared).await;
        assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await), TAKEN);
        empty(&node, BOB).await;
        node.quotas.flush().await;
        for verb in [Verb::ExactUsage, Verb::Usage, Verb::PutCounted] {
            assert_eq!(script.operations_of(verb), 0, "{verb:?}");
        }
    }
}

#[tokio::test]
async fn the_quota_of_an_account_replaces_that_of_its_domain() {
    let node = TestNode::build().await;
    let domain = "here.example".parse().unwrap();
    let set = node.administration.set_quota_of(domain, messages(1));
    set.await.unwrap();
    let none = QuotaChange {
        messages: Some(Some(Bound::None)),
        octets: None,
    };
    limit(&node, CAROL, none).await;
    for _ in 0..3 {
        node.deliver(&[BOB, CAROL], MESSAGE).await;
    }
    assert_eq!((count(&node, BOB).await, count(&node, CAROL).await), (1, 3));
    let as_above = QuotaChange {
        messages: Some(None),
        octets: None,
    };
    limit(&node, CAROL, as_above).await;
    let answers = node.deliver(&[CAROL], MESSAGE).await;
    assert!(answers.contains("452 4.2.2 "), "{answers}");
}

#[tokio::test]
async fn a_declared_size_that_does_not_fit_is_refused_before_the_message_comes() {
    for node in both().await {
        limit(&node, BOB, octets(10_000)).await;
        let ask = async |size: u64| {
            let input = format!(
                "EHLO c.example\r\nMAIL FROM:<a@far.example> SIZE={size}\r\nRCPT TO:<{BOB}>\r\n\
                 QUIT\r\n"
            );
            let answers = node.mx(input.as_bytes()).await;
            codes(&answers)[0].to_owned()
        };
        assert_eq!(ask(10_000).await, "250 2.1.5");
        assert_eq!(ask(10_001).await, "552 5.2.3");
        node.deliver(&[BOB], MESSAGE).await;
        assert_eq!(ask(10_000).await, "452 4.2.2");
        assert_eq!(ask(9_000).await, "250 2.1.5");
    }
}

#[tokio::test]
async fn a_message_that_turns_out_not_to_fit_is_refused_at_its_end() {
    for node in both().await {
        limit(&node, BOB, octets(2_000)).await;
        node.deliver(&[BOB], MESSAGE).await;
        let large = format!("Subject: large\r\n\r\n{}", "0123456789\r\n".repeat(130));
        let answers = node.deliver(&[BOB], &large).await;
        assert_eq!(codes(&answers), ["250 2.1.5", "452 4.2.2"]);
        let larger = format!("Subject: larger\r\n\r\n{}", "0123456789\r\n".repeat(200));
        let answers = node.deliver(&[BOB], &larger).await;
        assert_eq!(codes(&answers), ["250 2.1.5", "552 5.2.3"]);
        // If one recipient has room, all get the message, since there is one answer for them.
        let answers = node.deliver(&[BOB, CAROL], &large).await;
        assert_eq!(codes(&answers), ["250 2.1.5", "250 2.1.5", "250 2.0.0"]);
        assert_eq!((count(&node, BOB).await, count(&node, CAROL).await), (2, 1));
        assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await)[0], "452 4.2.2");
    }
}

/// RFC 2033 4.2.
#[tokio::test]
async fn over_lmtp_each_recipient_without_room_is_refused_alone() {
    let node = TestNode::build().await;
    limit(&node, BOB, octets(1_000)).await;
    let mut dialogue = node.lmtp_dialogue();
    dialogue.say(b"").await;
    let open = format!(
        "LHLO r.example\r\nMAIL FROM:<a@far.example>\r\nRCPT TO:<{BOB}>\r\nRCPT TO:<{CAROL}>\r\n\
         DATA\r\n"
    );
    dialogue.say(open.as_bytes()).await;
    let text = format!("\r\n{}.\r\n", "0123456789\r\n".repeat(100));
    let answers = dialogue.say(text.as_bytes()).await;
    let told: Vec<_> = answers.lines().map(|line| &line[..9]).collect();
    assert_eq!(told, ["552 5.2.3", "250 2.0.0"], "{answers}");
    assert_eq!((count(&node, BOB).await, count(&node, CAROL).await), (0, 1));
}

#[tokio::test]
async fn an_alias_is_refused_only_when_all_of_its_accounts_are_full() {
    for node in both().await {
        let team: Address = address("team@here.example");
        let targets = vec![address(BOB), address(CAROL)];
        node.administration.add_alias(&team, targets).await.unwrap();
        limit(&node, BOB, messages(1)).await;
        limit(&node, CAROL, messages(2)).await;
        for _ in 0..2 {
            let answers = node.deliver(&["team@here.example"], MESSAGE).await;
            assert_eq!(codes(&answers), TAKEN);
        }
        // The promise of 250 is the same for all of them.
        assert_eq!((count(&node, BOB).await, count(&node, CAROL).await), (2, 2));
        let answers = node.deliver(&["team@here.example"], MESSAGE).await;
        assert_eq!(codes(&answers)[0], "452 4.2.2");
    }
}

#[tokio::test]
async fn removing_mail_makes_room_at_once() {
    for node in both().await {
        limit(&node, BOB, messages(2)).await;
        for _round in 0..3 {
            for expected in ["250 2.1.5", "250 2.1.5", "452 4.2.2"] {
                assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await)[0], expected);
            }
            empty(&node, BOB).await;
        }
    }
}

#[tokio::test]
async fn removals_on_another_node_make_room_within_half_a_minute() {
    let node = estimating().await;
    let other = TestNode::beside(&node);
    limit(&node, BOB, messages(2)).await;
    for _ in 0..2 {
        node.deliver(&[BOB], MESSAGE).await;
    }
    assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await)[0], "452 4.2.2");
    empty(&other, BOB).await;
    other.quotas.flush().await;
    node.advance(Duration::from_secs(30));
    assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await), TAKEN);
}

/// A node is killed before it saves the removal: the others count the mailbox before they refuse.
#[tokio::test]
async fn removals_that_are_not_saved_make_room_within_half_a_minute() {
    let node = estimating().await;
    let other = TestNode::beside(&node);
    limit(&node, BOB, messages(2)).await;
    for _ in 0..2 {
        node.deliver(&[BOB], MESSAGE).await;
    }
    assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await)[0], "452 4.2.2");
    empty(&other, BOB).await;
    node.advance(Duration::from_secs(30));
    assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await), TAKEN);
}

#[tokio::test]
async fn a_mailbox_that_has_been_full_for_long_is_refused_for_good() {
    for node in both().await {
        limit(&node, BOB, messages(1)).await;
        node.deliver(&[BOB], MESSAGE).await;
        for (hours, expected) in [(0, "452 4.2.2"), (23, "452 4.2.2"), (2, "552 5.2.2")] {
            node.advance(Duration::from_hours(hours));
            let answers = node.deliver(&[BOB], MESSAGE).await;
            assert_eq!(codes(&answers)[0], expected, "after {hours} more hours");
        }
        // Another node knows it from the records.
        node.quotas.flush().await;
        let other = TestNode::beside(&node);
        other.advance(Duration::from_hours(25));
        assert_eq!(codes(&other.deliver(&[BOB], MESSAGE).await)[0], "552 5.2.2");
        empty(&node, BOB).await;
        assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await), TAKEN);
        assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await)[0], "452 4.2.2");
    }
}

#[tokio::test]
async fn the_last_free_room_is_reserved_only_once() {
    for memory in stores() {
        let script = Script::new();
        let store = Arc::new(FaultyStore::new(Arc::new(memory), &script));
        let node = TestNode::over(store, MaildropLock::Shared).await;
        limit(&node, BOB, messages(1)).await;
        let mut first = node.mx_dialogue();
        let mut second = node.mx_dialogue();
        let open =
            format!("EHLO c.example\r\nMAIL FROM:<a@far.example>\r\nRCPT TO:<{BOB}>\r\nDATA\r\n");
        for dialogue in [&mut first, &mut second] {
            dialogue.say(b"").await;
            let answers = dialogue.say(open.as_bytes()).await;
            assert!(answers.contains("\r\n354 "), "{answers}");
        }
        let barrier = script.hold(At::Every(Verb::Commit), cassmail_faulty_store::Side::Before);
        let (told_first, told_second) = tokio::join!(first.say(b"one\r\n.\r\n"), async {
            barrier.reached().await;
            let told = second.say(b"two\r\n.\r\n").await;
            barrier.open();
            told
        });
        assert!(told_first.starts_with("250 2.0.0"), "{told_first}");
        assert!(told_second.starts_with("452 4.2.2"), "{told_second}");
        assert_eq!(count(&node, BOB).await, 1);
    }
}

#[tokio::test]
async fn a_message_that_was_not_stored_gives_its_room_back() {
    let failed = ErrorKind::Unavailable(Reason::Engine);
    for (memory, kind, expected) in [
        (MemoryStore::new(), failed, "250 2.1.5"),
        (MemoryStore::shared(), failed, "250 2.1.5"),
        // The store knows that it was not stored, or else it may have been.
        (MemoryStore::new(), ErrorKind::Indeterminate, "250 2.1.5"),
        (MemoryStore::shared(), ErrorKind::Indeterminate, "452 4.2.2"),
    ] {
        let script = Script::new();
        let store = Arc::new(FaultyStore::new(Arc::new(memory), &script));
        let node = TestNode::over(store, MaildropLock::Shared).await;
        limit(&node, BOB, messages(2)).await;
        node.deliver(&[BOB], MESSAGE).await;
        // The mailbox was counted a moment ago, so it is not listed again.
        receiver_is_counted(&node).await;
        script.restart();
        script.fail(At::Every(Verb::Commit), InjectedFault::Before(kind));
        let answers = node.deliver(&[BOB], MESSAGE).await;
        assert_eq!(codes(&answers), ["250 2.1.5", "451 4.3.0"]);
        script.restart();
        let answers = node.deliver(&[BOB], MESSAGE).await;
        assert_eq!(codes(&answers)[0], expected, "{kind:?}");
    }
}

async fn receiver_is_counted(node: &TestNode) {
    let receiver = receiver(node, BOB).await;
    node.quotas.counted(receiver).await.unwrap();
}

#[tokio::test]
async fn a_list_of_accounts_shows_what_all_nodes_have_delivered() {
    let node = estimating().await;
    limit(&node, BOB, messages(1000)).await;
    let nodes = [&node, &TestNode::beside(&node), &TestNode::beside(&node)];
    for (node, times) in nodes.into_iter().zip([3, 4, 5]) {
        for _ in 0..times {
            assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await), TAKEN);
        }
    }
    let bob = receiver(&node, BOB).await;
    let there = Usage::of(&node.store.list(bob.account.inbox()).await.unwrap());
    assert_eq!(there.messages, 12);
    assert_eq!(
        node.quotas.quota_usage(bob).await.unwrap().used,
        Some(there)
    );
}

#[tokio::test]
async fn a_mailbox_that_refuses_mail_just_below_its_limit_is_full_on_every_node() {
    for store in stores() {
        let node = TestNode::over(Arc::new(store), MaildropLock::Shared).await;
        node.deliver(&[BOB], MESSAGE).await;
        let bob = address(BOB);
        let usage = async || node.administration.quota(&bob).await.unwrap().quota_usage;
        let size = usage().await.used.unwrap().octets;
        for (max, before, after) in [
            (size * 3 / 2, Fullness::Ample, Fullness::Ample),
            (size + 1, Fullness::Nearly, Fullness::Full),
        ] {
            limit(&node, BOB, octets(max)).await;
            assert_eq!(usage().await.fullness(), before);
            assert!(node.deliver(&[BOB], MESSAGE).await.contains("452 4.2.2"));
            assert_eq!(usage().await.fullness(), after);
        }
        node.quotas.flush().await;
        let other = TestNode::beside(&node);
        let is_full = async || {
            let found = other.administration.survey_account(&bob).await;
            found.unwrap().is_full
        };
        assert!(is_full().await);
        limit(&node, BOB, octets(size * 2)).await;
        assert!(!is_full().await);
    }
}

#[tokio::test]
async fn a_survey_lists_no_mailbox_that_has_ample_room() {
    let script = Script::new();
    let store = FaultyStore::new(Arc::new(MemoryStore::shared()), &script);
    let node = TestNode::over(Arc::new(store), MaildropLock::Shared).await;
    limit(&node, BOB, messages(10)).await;
    node.deliver(&[BOB], MESSAGE).await;
    node.quotas.flush().await;
    let listings = script.operations_of(Verb::List);
    let found = node.administration.survey_account(&address(BOB)).await;
    assert!(!found.unwrap().is_full);
    assert_eq!(script.operations_of(Verb::List), listings);
}

#[tokio::test]
async fn nearly_full_mailboxes_are_shown() {
    for node in both().await {
        limit(&node, BOB, messages(10)).await;
        limit(&node, CAROL, messages(9)).await;
        for _ in 0..9 {
            node.deliver(&[BOB, CAROL], MESSAGE).await;
        }
        node.quotas.flush().await;
        let text = node.metrics.encode();
        assert!(text.contains("cassmail_quota_nearly_full 1\n"), "{text}");
        assert!(text.contains("cassmail_quota_full 1\n"), "{text}");
        let domain = "here.example".parse().unwrap();
        let lines = node
            .administration
            .accounts(&domain, None, 10)
            .await
            .unwrap();
        let shown: Vec<_> = lines
            .iter()
            .map(|line| {
                let quota_usage = line.quota_usage.unwrap();
                let used = quota_usage.used.map(|used| used.messages);
                (used, quota_usage.limits.messages, quota_usage.fullness())
            })
            .collect();
        assert_eq!(
            shown,
            [
                (Some(9), Some(10), Fullness::Nearly),
                (Some(9), Some(9), Fullness::Full),
                (None, None, Fullness::Ample),
            ]
        );
    }
}

/// With n nodes, at most n/20 of the limit too much, and one message for each session.
#[tokio::test]
async fn four_nodes_that_deliver_at_once_exceed_the_limit_by_a_bounded_number() {
    for max in [1, 3, 20, 100, 400] {
        for seed in 0..8 {
            let node = estimating().await;
            limit(&node, BOB, messages(max)).await;
            let others = [(); 3].map(|()| TestNode::beside(&node));
            let nodes: Vec<_> = std::iter::once(&node).chain(&others).collect();
            let taken = race(&nodes, seed, max).await;
            assert_eq!(count(&node, BOB).await as u64, taken, "none is lost");
            let bound = max + 4 * (max / 20 + 1);
            assert!(
                (max..=bound).contains(&taken),
                "{taken} of {max}, seed {seed}"
            );
        }
    }
}

/// Delivers through random nodes until all of them refuse. Some nodes get far more mail than
/// others, and all begin without figures.
async fn race(nodes: &[&TestNode], seed: u64, max: u64) -> u64 {
    let mut random = Random::new(seed);
    let mut taken = 0;
    let mut refused = vec![false; nodes.len()];
    for _ in 0..max * 40 + 200 {
        let bias = random.below(16);
        let node = if bias < nodes.len() {
            bias
        } else {
            usize::try_from(seed % 4).unwrap()
        };
        // Slowly enough to stay below the rate limit of a source.
        nodes[node].advance(Duration::from_millis(500));
        let answers = nodes[node].deliver(&[BOB], MESSAGE).await;
        match codes(&answers)[..] {
            ["250 2.1.5", "250 2.0.0"] => taken += 1,
            ["452 4.2.2", ..] | ["250 2.1.5", "452 4.2.2"] => refused[node] = true,
            _ => panic!("{answers}"),
        }
        if refused.iter().all(|refused| *refused) {
            return taken;
        }
    }
    panic!("no node ever refuses: {taken} of {max}");
}

/// If the usage figures cannot be written or read, no mail is lost, neither new nor acknowledged.
#[tokio::test]
async fn errors_of_the_counts_neither_refuse_nor_lose_mail() {
    let kinds = [
        ErrorKind::Unavailable(Reason::Engine),
        ErrorKind::Unavailable(Reason::Full),
        ErrorKind::Indeterminate,
        ErrorKind::Corrupt,
        ErrorKind::Conflict,
        ErrorKind::Missing,
    ];
    let mut met = 0;
    for kind in kinds {
        for fault in [InjectedFault::Before(kind), InjectedFault::After(kind)] {
            for verb in [Verb::Usage, Verb::PutCounted] {
                for nth in 1..8 {
                    met += u32::from(scene(At::Nth(verb, nth), fault).await);
                }
                met += u32::from(scene(At::Every(verb), fault).await);
            }
        }
    }
    assert!(met > 40, "{met}");
}

/// Delivers ten messages to bob, who may have twenty, and removes one in between. Returns whether
/// the fault occurred.
async fn scene(at: At, fault: InjectedFault) -> bool {
    let script = Script::new();
    let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::shared()), &script));
    let node = TestNode::over(store, MaildropLock::Shared).await;
    limit(&node, BOB, messages(20)).await;
    script.restart();
    script.fail(at, fault);
    for n in 0..10 {
        let answers = node.deliver(&[BOB], MESSAGE).await;
        assert_eq!(codes(&answers), TAKEN, "{at:?} {fault:?}");
        if n == 4 {
            let input = format!("USER bob\r\nPASS {PASSWORD}\r\nDELE 1\r\nQUIT\r\n");
            let answers = node.pop3(input.as_bytes()).await;
            assert!(!answers.contains("-ERR"), "{at:?} {fault:?}: {answers}");
        }
        node.quotas.flush().await;
    }
    let unknown = node.metrics.quota_unknown_total.get();
    script.restart();
    assert_eq!(count(&node, BOB).await, 9, "{at:?} {fault:?}");
    // After the fault, the figure is right again, and the limit is kept.
    node.advance(Duration::from_mins(1));
    node.quotas.flush().await;
    for n in 9..22 {
        let answers = node.deliver(&[BOB], MESSAGE).await;
        let is_taken = codes(&answers) == TAKEN;
        assert_eq!(is_taken, n < 20, "{at:?} {fault:?}: {n} were there");
    }
    node.quotas.flush().await;
    let account = receiver(&node, BOB).await.account;
    let stored = node.store.usage(account).await.unwrap().unwrap().usage;
    assert_eq!(stored.messages, 19, "the count before the last delivery");
    unknown > 0
}

/// With every other fault, too, a refusal is temporary, and acknowledged mail is still there.
#[tokio::test]
async fn after_any_store_error_the_quota_holds_and_no_mail_is_lost() {
    for fault in [
        InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine)),
        InjectedFault::Before(ErrorKind::Indeterminate),
        InjectedFault::After(ErrorKind::Indeterminate),
    ] {
        for (k, memory) in (1..60).flat_map(|k| stores().map(|memory| (k, memory))) {
            let script = Script::new();
            let store = Arc::new(FaultyStore::new(Arc::new(memory), &script));
            let node = TestNode::over(store, MaildropLock::Shared).await;
            limit(&node, BOB, messages(5)).await;
            script.restart();
            script.fail(At::Operation(k), fault);
            let mut promised = 0;
            for _ in 0..4 {
                let answers = node.deliver(&[BOB], MESSAGE).await;
                let codes = codes(&answers);
                promised += usize::from(codes == TAKEN);
                assert!(codes[0].starts_with(['2', '4']), "{k}: {answers}");
            }
            script.restart();
            let there = count(&node, BOB).await;
            assert!(there >= promised, "{k}: {there} of {promised}");
            for _ in 0..3 {
                node.advance(Duration::from_mins(1));
                node.deliver(&[BOB], MESSAGE).await;
            }
            assert_eq!(count(&node, BOB).await, 5, "{k} {fault:?}");
        }
    }
}

#[tokio::test]
async fn a_recount_corrects_the_stored_usage() {
    use cassmail_service::{QuotaLimits, RecountMode, recount};
    use std::ops::ControlFlow;
    let node = estimating().await;
    limit(&node, BOB, messages(10)).await;
    node.deliver(&[BOB], MESSAGE).await;
    node.quotas.flush().await;
    let account = receiver(&node, BOB).await.account;
    let mut wrong = node.store.usage(account).await.unwrap().unwrap();
    wrong.usage.messages = 7;
    node.store.put_counted(account, wrong).await.unwrap();
    let now = cassmail_mail::UnixTime::from_micros(5);
    let limits = QuotaLimits::default();
    let run = async |how| {
        let store: &dyn Store = &*node.store;
        let go_on = |_| ControlFlow::Continue(());
        let done = recount(store, (limits, how), now, go_on).await.unwrap();
        (done.counted, done.corrected, done.full)
    };
    assert_eq!(run(RecountMode::Report).await, (1, 1, 0));
    assert_eq!(run(RecountMode::Correct).await, (1, 1, 0));
    assert_eq!(run(RecountMode::Report).await, (1, 0, 0));
    let there = Usage::of(&node.store.list(account.inbox()).await.unwrap());
    assert_eq!(
        node.store.usage(account).await.unwrap().unwrap().usage,
        there
    );
}

/// With the exact usage, nothing is listed or recorded, but since when a mailbox has been full.
#[tokio::test]
async fn a_store_that_knows_the_exact_usage_costs_no_counts() {
    let script = Script::new();
    let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), &script));
    let node = TestNode::over(store, MaildropLock::Shared).await;
    limit(&node, BOB, messages(20)).await;
    script.restart();
    for _ in 0..19 {
        assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await), TAKEN);
        node.advance(Duration::from_mins(1));
        node.quotas.flush().await;
    }
    // A node that starts now knows it, too.
    let restarted = TestNode::beside(&node);
    assert_eq!(codes(&restarted.deliver(&[BOB], MESSAGE).await), TAKEN);
    for verb in [Verb::List, Verb::PutCounted] {
        assert_eq!(script.operations_of(verb), 0, "{verb:?}");
    }
    assert_eq!(script.operations_of(Verb::Usage), 2, "one for each node");
    for _ in 0..3 {
        assert_eq!(codes(&node.deliver(&[BOB], MESSAGE).await)[0], "452 4.2.2");
        node.quotas.flush().await;
    }
    assert_eq!(script.operations_of(Verb::PutCounted), 1);
    assert_eq!(script.operations_of(Verb::List), 0);
}

#[tokio::test]
async fn a_recount_changes_nothing_in_a_store_that_knows_the_exact_usage() {
    use cassmail_service::{QuotaLimits, RecountMode, recount};
    use std::ops::ControlFlow;
    let node = TestNode::build().await;
    limit(&node, BOB, messages(1)).await;
    node.deliver(&[BOB], MESSAGE).await;
    let now = cassmail_mail::UnixTime::from_micros(5);
    let how = (QuotaLimits::default(), RecountMode::Correct);
    let go_on = |_| ControlFlow::Continue(());
    let done = recount(&*node.store, how, now, go_on).await.unwrap();
    assert_eq!((done.counted, done.corrected, done.full), (1, 0, 1));
}
