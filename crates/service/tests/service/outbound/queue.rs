//! Administrators see and change the mail that waits.

use cassmail_mail::{Clock as _, EntryId, MessageId};
use cassmail_outbound::{DestinationState, OutboundMode, QueueAction};
use cassmail_service::AdministrationError;
use cassmail_service::administration::mail::{MailQueue, QueueFilter, QueueRange};
use cassmail_store::directory::DomainAccess;
use cassmail_store::queue::{EntryState, Notify};

use super::remote_servers::Behaviour;
use super::world::World;
use super::{ANN, BOB, HOUR, MINUTE};

const CAROL: &str = "carol@here.example";

/// All entries on one page.
const ALL: QueueRange = QueueRange {
    after: None,
    limit: 1000,
};

/// Other servers that do not answer.
async fn silent_world() -> (World, MailQueue) {
    let world = World::new().await;
    for address in ["11.0.0.1", "11.0.2.1"] {
        world.servers.set_down(address, true);
    }
    let queue = MailQueue::new(world.outbound.clone());
    (world, queue)
}

fn first_of(message: MessageId) -> EntryId {
    EntryId { message, part: 0 }
}

fn only(domain: &str) -> DomainAccess {
    DomainAccess::Domains([domain.parse().unwrap()].into())
}

/// The recipients of the entries that match.
async fn found(queue: &MailQueue, filter: &QueueFilter, visible: &DomainAccess) -> Vec<String> {
    let page = queue.list(filter, ALL, visible).await.unwrap();
    assert_eq!(page.more, None);
    let recipients = page.entries.iter().flat_map(|line| line.entry.waiting());
    let mut recipients: Vec<_> = recipients.map(ToString::to_string).collect();
    recipients.sort();
    recipients
}

#[tokio::test]
async fn entries_are_found_by_recipient_sender_age_and_message() {
    let (mut world, queue) = silent_world().await;
    world.send(&[ANN]).await;
    world.pass(2 * HOUR, MINUTE);
    let message = world.send_as(CAROL, &[ANN, "a@other.example"]).await;
    world.settle();
    let pattern = |text: &str| Some(text.parse().unwrap());
    let anything = QueueFilter::default;
    for (filter, expected) in [
        (anything(), vec!["a@other.example", ANN, ANN]),
        (
            QueueFilter {
                to: pattern("FAR.example"),
                ..anything()
            },
            vec![ANN, ANN],
        ),
        (
            QueueFilter {
                to: pattern("b@far.example"),
                ..anything()
            },
            vec![],
        ),
        (
            QueueFilter {
                from: pattern(BOB),
                ..anything()
            },
            vec![ANN],
        ),
        (
            QueueFilter {
                older_than: Some(HOUR),
                ..anything()
            },
            vec![ANN],
        ),
        (
            QueueFilter {
                message: Some(message),
                to: pattern("a@other.example"),
                ..anything()
            },
            vec!["a@other.example"],
        ),
        (
            QueueFilter {
                is_held: true,
                ..anything()
            },
            vec![],
        ),
    ] {
        let found = found(&queue, &filter, &DomainAccess::All).await;
        assert_eq!(found, expected, "{filter:?}");
    }
}

#[tokio::test]
async fn pages_of_the_queue_have_every_entry_once() {
    let (mut world, queue) = silent_world().await;
    for _ in 0..5 {
        world.send(&[ANN]).await;
    }
    world.settle();
    let (mut seen, mut after) = (Vec::new(), None);
    loop {
        let range = QueueRange { after, limit: 2 };
        let filter = QueueFilter::default();
        let page = queue.list(&filter, range, &DomainAccess::All).await;
        let page = page.unwrap();
        assert!(page.entries.len() <= 2);
        seen.extend(page.entries.iter().map(|line| line.entry.id));
        after = page.more;
        if after.is_none() {
            break;
        }
    }
    seen.sort();
    seen.dedup();
    assert_eq!(seen.len(), 5);
}

#[tokio::test]
async fn an_entry_shows_its_attempts_and_what_comes_next() {
    let (mut world, queue) = silent_world().await;
    let id = first_of(world.send(&[ANN]).await);
    world.settle();
    let line = queue.entry(id, &DomainAccess::All).await.unwrap();
    let last = line.entry.history.last().unwrap();
    assert!(last.reply.text().ends_with("connection timed out"));
    let now = world.node.clock.wall();
    let wait = line.next_attempt.unwrap().since(now);
    assert!(wait > 4 * MINUTE && wait < 6 * MINUTE, "{wait:?}");
    assert_eq!(line.expires_at.since(now), 120 * HOUR);
    let mut world = world.crash(|options| options.mode = OutboundMode::Hold);
    world.settle();
    let queue = MailQueue::new(world.outbound.clone());
    let line = queue.entry(id, &DomainAccess::All).await.unwrap();
    assert_eq!(line.next_attempt, None, "nothing is sent");
    let view = queue.view().await.unwrap();
    let DestinationState::Waiting { reason, .. } = &view.destinations[0].state else {
        panic!("{view:?}");
    };
    assert!(reason.as_ref().unwrap().text().contains("outbound.mode"));
}

#[tokio::test]
async fn a_retry_tries_servers_again_that_have_failed_just_now() {
    let (mut world, queue) = silent_world().await;
    let id = first_of(world.send(&[ANN]).await);
    world.settle();
    world.servers.set_down("11.0.0.1", false);
    let all = &DomainAccess::All;
    let change = queue.change(QueueAction::Retry, &[id, id], all).await;
    let change = change.unwrap();
    assert_eq!((change.changed, change.unchanged), (1, 0));
    world.settle();
    assert_eq!(world.servers.copies(ANN), 1);
    let gone = queue.change(QueueAction::Retry, &[id], all).await.unwrap();
    assert_eq!((gone.changed, gone.missing), (0, vec![id]));
    let missing = queue.entry(id, all).await.unwrap_err();
    assert!(matches!(missing, AdministrationError::NoSuchEntry(_)));
}

#[tokio::test]
async fn a_retry_ends_the_pause_of_a_provider() {
    let mut world = World::new().await;
    let queue = MailQueue::new(world.outbound.clone());
    let busy = Behaviour::Replies("421 4.7.0 too much mail");
    world.servers.set("MAIL", Some(busy));
    for _ in 0..10 {
        world.send(&[ANN]).await;
        world.settle();
    }
    world.servers.set("MAIL", None);
    let everything = QueueFilter::default();
    let retry = QueueAction::Retry;
    let change = queue.change_matching(retry, &everything, ALL, &DomainAccess::All);
    assert_eq!(change.await.unwrap().changed, 10);
    world.settle();
    assert_eq!(world.servers.copies(ANN), 10);
}

#[tokio::test]
async fn a_provider_that_an_administrator_has_paused_gets_no_mail() {
    let mut world = World::new().await;
    let queue = MailQueue::new(world.outbound.clone());
    world.settle();
    let paused = queue.set_paused("far.example", true).await.unwrap();
    assert_eq!(paused, "mx.far.example", "the provider of the domain");
    world.send(&[ANN, "a@other.example"]).await;
    world.pass(2 * HOUR, MINUTE);
    assert_eq!(world.servers.copies(ANN), 0);
    assert_eq!(world.servers.copies("a@other.example"), 1);
    // Also after a restart, and whatever is done with its entries.
    let mut world = world.crash(|_| {});
    world.settle();
    let queue = MailQueue::new(world.outbound.clone());
    let everything = QueueFilter::default();
    let retry = queue.change_matching(QueueAction::Retry, &everything, ALL, &DomainAccess::All);
    assert_eq!(retry.await.unwrap().changed, 1);
    world.settle();
    let view = queue.view().await.unwrap();
    let line = &view.destinations[0];
    assert_eq!(line.to, "mx.far.example");
    let is_by_hand = matches!(line.state, DestinationState::Paused { until: None, .. });
    assert!(is_by_hand, "{line:?}");
    assert_eq!(world.servers.copies(ANN), 0);
    queue.set_paused("MX.far.example", false).await.unwrap();
    world.settle();
    assert_eq!(world.servers.copies(ANN), 1, "at once, not in four hours");
}

#[tokio::test]
async fn held_entries_stay_until_they_are_released() {
    let (mut world, queue) = silent_world().await;
    let all = &DomainAccess::All;
    let id = first_of(world.send(&[ANN]).await);
    world.send(&["a@other.example"]).await;
    world.settle();
    let to_ann = QueueFilter {
        to: Some(ANN.parse().unwrap()),
        ..QueueFilter::default()
    };
    let held = queue.change_matching(QueueAction::Hold, &to_ann, ALL, all);
    assert_eq!(held.await.unwrap().changed, 1);
    let view = queue.view().await.unwrap();
    assert_eq!((view.held, view.destinations.len()), ([1, 0, 0, 0], 1));
    world.servers.set_down("11.0.0.1", false);
    let retried = queue.change(QueueAction::Retry, &[id], all).await.unwrap();
    assert_eq!((retried.changed, retried.unchanged), (0, 1));
    world.pass(10 * HOUR, 10 * MINUTE);
    assert_eq!(world.servers.copies(ANN), 0);
    let is_held = QueueFilter {
        is_held: true,
        ..QueueFilter::default()
    };
    assert_eq!(found(&queue, &is_held, all).await, [ANN]);
    let release = queue.change_matching(QueueAction::Release, &is_held, ALL, all);
    assert_eq!(release.await.unwrap().changed, 1);
    world.settle();
    assert_eq!(world.servers.copies(ANN), 1);
}

/// A restored backup does not know what was sent after it, so the report must not claim a failure.
#[tokio::test]
async fn the_sender_of_a_message_that_was_held_for_too_long_gets_a_report() {
    let (mut world, queue) = silent_world().await;
    let id = first_of(world.send(&[ANN]).await);
    world.settle();
    let all = &DomainAccess::All;
    let held = queue.change(QueueAction::Hold, &[id], all).await.unwrap();
    assert_eq!(held.changed, 1);
    world.servers.set_down("11.0.0.1", false);
    world.pass(119 * HOUR, HOUR);
    assert_eq!(world.mailbox(BOB).await.len(), 0);
    world.pass(2 * HOUR, HOUR);
    assert_eq!(world.servers.copies(ANN), 0);
    assert_eq!(world.waiting().await, 0);
    let reports = world.mailbox(BOB).await;
    let [report] = reports.as_slice() else {
        panic!("{reports:?}");
    };
    assert!(report.contains("\r\nFinal-Recipient: rfc822; ann@far.example\r\n"));
    let words: Vec<_> = report.split_whitespace().collect();
    let text = words.join(" ");
    assert!(text.contains("held until it was too old"), "{report}");
    assert!(text.contains("may have been delivered before"), "{report}");
}

#[tokio::test]
async fn a_queue_waits_while_the_mode_is_hold() {
    let (mut world, _) = silent_world().await;
    world.send(&[ANN]).await;
    world.settle();
    let attempts = world.servers.connections().len();
    world.servers.set_down("11.0.0.1", false);
    let mut world = world.crash(|options| options.mode = OutboundMode::Hold);
    world.send(&[ANN]).await;
    world.pass(10 * HOUR, 10 * MINUTE);
    assert_eq!(world.servers.connections().len(), attempts);
    assert_eq!((world.waiting().await, world.servers.copies(ANN)), (2, 0));
    let mut world = world.crash(|_| {});
    world.settle();
    assert_eq!((world.waiting().await, world.servers.copies(ANN)), (0, 2));
}

#[tokio::test]
async fn a_cancelled_message_is_reported_only_if_that_is_wanted() {
    let (mut world, queue) = silent_world().await;
    for (notify, reports) in [(Notify::None, 0), (Notify::Sender, 1)] {
        let id = first_of(world.send(&[ANN]).await);
        world.settle();
        let cancel = QueueAction::Cancel(notify);
        let change = queue.change(cancel, &[id], &DomainAccess::All).await;
        assert_eq!(change.unwrap().changed, 1);
        world.settle();
        assert_eq!(world.waiting().await, 0);
        assert_eq!(world.mailbox(BOB).await.len(), reports);
    }
}

/// The next running service does what was requested while none was running.
#[tokio::test]
async fn changes_of_a_stopped_service_take_effect_at_its_start() {
    let (mut world, queue) = silent_world().await;
    let id = first_of(world.send(&[ANN]).await);
    world.settle();
    world.outbound.stop();
    world.settle();
    assert!(world.has_ended());
    let all = &DomainAccess::All;
    let held = queue.change(QueueAction::Hold, &[id], all).await.unwrap();
    assert_eq!(held.changed, 1);
    assert_eq!(queue.view().await.unwrap().held, [1, 0, 0, 0]);
    world.servers.set_down("11.0.0.1", false);
    let mut world = world.crash(|_| {});
    world.pass(HOUR, MINUTE);
    assert_eq!(world.servers.copies(ANN), 0);
    let queue = MailQueue::new(world.outbound.clone());
    let line = queue.entry(id, all).await.unwrap();
    assert_eq!(line.entry.state, EntryState::Held);
}

#[tokio::test]
async fn administrators_of_a_domain_see_and_change_what_it_sends() {
    let (mut world, queue) = silent_world().await;
    let id = first_of(world.send(&[ANN]).await);
    world.settle();
    let everything = QueueFilter::default();
    let (own, other) = (only("here.example"), only("far.example"));
    assert_eq!(found(&queue, &everything, &own).await, [ANN]);
    assert_eq!(found(&queue, &everything, &other).await, [""; 0]);
    assert!(queue.entry(id, &other).await.is_err());
    let hold = QueueAction::Hold;
    let refused = queue.change(hold, &[id], &other).await.unwrap();
    assert_eq!((refused.changed, refused.missing), (0, vec![id]));
    let none = queue.change_matching(hold, &everything, ALL, &other).await;
    assert_eq!(none.unwrap().changed, 0);
    assert_eq!(queue.change(hold, &[id], &own).await.unwrap().changed, 1);
}

#[tokio::test]
async fn the_queue_shows_the_reply_for_a_recipient_that_waits() {
    let mut world = World::new().await;
    for (to, reply) in [("gone", "550 5.1.1 Unknown"), ("full", "452 4.2.2 Full")] {
        let command = format!("RCPT TO:<{to}@far.example>");
        world.servers.set(&command, Some(Behaviour::Replies(reply)));
    }
    world.send(&["gone@far.example", "full@far.example"]).await;
    world.settle();
    let view = world.outbound.view().await.unwrap();
    let DestinationState::Waiting { reason, .. } = &view.destinations[0].state else {
        panic!("an idle connection is no reason: {view:?}");
    };
    assert_eq!(reason.as_ref().unwrap().text(), "Full");
}

#[tokio::test]
async fn an_entry_says_that_it_waits_for_a_greeting() {
    let mut world = World::new().await;
    world
        .servers
        .set("11.0.0.1", Some(Behaviour::Replies("220-wait")));
    let id = first_of(world.send(&[ANN]).await);
    world.settle();
    let queue = MailQueue::new(world.outbound.clone());
    let line = queue.entry(id, &DomainAccess::All).await.unwrap();
    assert_eq!(
        line.waits_for.unwrap(),
        "waiting for an answer of mx.far.example [11.0.0.1]"
    );
}
