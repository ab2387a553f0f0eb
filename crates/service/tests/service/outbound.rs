//! Sends mail to other servers, with servers in memory and a clock that the tests move.

mod customers;
mod faults;
mod flow;
mod forwards;
mod full_queue;
mod held_senders;
mod hosts;
mod local_users;
mod nodes;
mod notices;
mod queue;
pub(crate) mod remote_servers;
mod reports;
mod tls;
mod tls_reports;
pub(crate) mod world;

use std::time::Duration;

use cassmail_faulty_store::{At, InjectedFault, Side, Verb};
use cassmail_mail::{Clock as _, EntryId};
use cassmail_outbound::{DestinationState, DomainRoute, Smarthost, SmarthostTls};
use cassmail_service::administration::search::TraceCriteria;
use cassmail_store::queue::{EntryState, Notify};
use cassmail_store::traces::EventKind;
use cassmail_store::{ErrorKind, Reason};

use self::remote_servers::Behaviour;
use self::world::World;
use crate::node::address;

const MINUTE: Duration = Duration::from_mins(1);
const HOUR: Duration = Duration::from_hours(1);

const BOB: &str = "bob@here.example";
const ANN: &str = "ann@far.example";

fn status_of(report: &str) -> &str {
    let (_, rest) = report.split_once("\r\nStatus: ").unwrap();
    rest.split("\r\n").next().unwrap()
}

#[tokio::test]
async fn a_message_is_sent_at_once_without_its_return_path() {
    let mut world = World::new().await;
    world.settle();
    world.send(&[ANN]).await;
    world.settle();
    assert_eq!(world.servers.copies(ANN), 1);
    assert_eq!(world.servers.last_text(), "Subject: hello\r\n\r\n..dot");
    assert_eq!(world.waiting().await, 0);
    assert_eq!(world.mailbox(BOB).await.len(), 0);
}

#[tokio::test]
async fn a_server_that_does_not_finish_its_greeting_is_left_after_the_configured_timeout() {
    let mut world = World::adjusted(|options| options.smtp_timeout = 2 * MINUTE).await;
    let endless = Behaviour::Replies("220-one moment");
    world.servers.set("11.0.1.1", Some(endless));
    world.send(&["ann@two.example"]).await;
    world.pass(MINUTE, MINUTE);
    assert_eq!(world.servers.copies("ann@two.example"), 0);
    world.pass(MINUTE, MINUTE);
    assert_eq!(world.servers.copies("ann@two.example"), 1);
}

#[tokio::test]
async fn a_message_that_a_user_submits_is_sent_with_the_250() {
    let mut world = World::new().await;
    world.node.add_account("dave@here.example").await;
    let submission = "EHLO pc.example\r\nAUTH PLAIN AGRhdmUAb3BlbiBzZXNhbWU=\r\n\
                      MAIL FROM:<dave@here.example>\r\nRCPT TO:<ann@far.example>\r\n\
                      DATA\r\nSubject: hello\r\n\r\n.\r\nQUIT\r\n";
    let answers = world.node.submission(submission.as_bytes()).await;
    assert!(
        answers.contains("\r\n250 2.0.0 OK: stored as "),
        "{answers}"
    );
    // The message is small, so nothing has to be read from the store.
    for verb in [Verb::Entry, Verb::OpenQueued] {
        let fault = InjectedFault::Before(ErrorKind::Corrupt);
        world.script.fail(At::Every(verb), fault);
    }
    world.settle();
    assert_eq!(world.servers.copies(ANN), 1);
    let text = world.servers.last_text();
    assert!(text.starts_with("Received: from "), "{text}");
    assert!(text.contains("\r\nSubject: hello"), "{text}");
}

/// RFC 5321 4.5.3.1.6.
#[tokio::test]
async fn long_lines_are_broken_for_other_servers_and_kept_for_mailboxes() {
    let mut world = World::new().await;
    world.node.add_account("dave@here.example").await;
    let line = "word ".repeat(600);
    let submission = format!(
        "EHLO pc.example\r\nAUTH PLAIN AGRhdmUAb3BlbiBzZXNhbWU=\r\n\
         MAIL FROM:<dave@here.example>\r\nRCPT TO:<{ANN}>\r\nRCPT TO:<{BOB}>\r\n\
         DATA\r\nSubject: {line}\r\n\r\n{line}\r\n.\r\nQUIT\r\n"
    );
    world.node.submission(submission.as_bytes()).await;
    world.settle();
    let sent = world.servers.last_text();
    assert!(sent.lines().all(|line| line.len() <= 998));
    assert_eq!(sent.matches("word").count(), 1200);
    assert_eq!(world.mailbox(BOB).await[0].matches(&line).count(), 2);
}

#[tokio::test]
async fn messages_for_the_same_servers_share_a_connection_for_a_while() {
    let mut world = World::new().await;
    for _ in 0..3 {
        world.send(&[ANN]).await;
        world.settle();
    }
    assert_eq!(world.servers.connections(), ["11.0.0.1:25"]);
    world.pass(MINUTE, Duration::from_secs(1));
    world.send(&[ANN]).await;
    world.settle();
    assert_eq!(world.servers.copies(ANN), 4);
    assert_eq!(
        world.servers.connections().len(),
        2,
        "the first one was idle"
    );
}

#[tokio::test]
async fn a_rejected_recipient_is_reported_and_the_others_get_the_message() {
    let mut world = World::new().await;
    let no = Behaviour::Replies("550 5.1.1 User unknown");
    world.servers.set("RCPT TO:<ghost@far.example>", Some(no));
    world.send(&["ghost@far.example", ANN]).await;
    world.settle();
    assert_eq!(world.servers.copies(ANN), 1);
    let reports = world.mailbox(BOB).await;
    assert_eq!(reports.len(), 1);
    let report = &reports[0];
    assert!(report.starts_with("Return-Path: <>\r\nDelivered-To: bob@here.example\r\n"));
    assert!(report.contains("mx.far.example [11.0.0.1] replied: 550 5.1.1 User unknown"));
    assert!(report.contains("\r\nFinal-Recipient: rfc822; ghost@far.example\r\n"));
    assert!(report.contains("\r\nSubject: hello\r\n") && !report.contains("dot"));
    assert_eq!(world.waiting().await, 0);
}

#[tokio::test]
async fn greylisted_mail_is_sent_again_after_five_minutes() {
    let mut world = World::new().await;
    let later = Behaviour::Replies("450 4.7.1 Greylisted");
    world.servers.set(&format!("RCPT TO:<{ANN}>"), Some(later));
    world.send(&[ANN]).await;
    world.settle();
    world.servers.set(&format!("RCPT TO:<{ANN}>"), None);
    world.pass(4 * MINUTE, MINUTE);
    assert_eq!(world.servers.copies(ANN), 0);
    world.pass(2 * MINUTE, MINUTE);
    assert_eq!(world.servers.copies(ANN), 1);
    assert_eq!(world.mailbox(BOB).await.len(), 0);
}

#[tokio::test]
async fn the_next_mail_host_is_tried_if_the_first_is_down_or_busy() {
    let mut world = World::new().await;
    world.servers.set_down("11.0.1.1", true);
    world.send(&["a@two.example"]).await;
    world.settle();
    assert_eq!(world.servers.connections(), ["11.0.1.1:25", "11.0.1.2:25"]);
    world.pass(MINUTE, Duration::from_secs(1));
    world.servers.set_down("11.0.1.1", false);
    let busy = Behaviour::Replies("421 too many connections");
    world.servers.set("11.0.1.1", Some(busy));
    world.send(&["b@two.example"]).await;
    world.settle();
    assert_eq!(world.servers.copies("a@two.example"), 1);
    assert_eq!(world.servers.copies("b@two.example"), 1);
}

#[tokio::test]
async fn a_dead_destination_leads_to_one_notice_and_then_to_one_report() {
    let mut world = World::new().await;
    world.servers.set_down("11.0.0.1", true);
    world.send(&[ANN]).await;
    world.pass(3 * HOUR, 2 * MINUTE);
    assert_eq!(world.mailbox(BOB).await.len(), 0);
    world.pass(20 * HOUR, 10 * MINUTE);
    let notices = world.mailbox(BOB).await;
    assert_eq!(notices.len(), 1);
    assert!(notices[0].contains("\r\nAction: delayed\r\n"));
    world.pass(110 * HOUR, 10 * MINUTE);
    let reports = world.mailbox(BOB).await;
    assert_eq!(reports.len(), 2);
    assert!(reports[1].contains("\r\nAction: failed\r\n"));
    assert!(reports[1].contains("This server has tried for 5 days."));
    assert_eq!(world.waiting().await, 0);
    let attempts = world.servers.connections().len();
    assert!((25..45).contains(&attempts), "{attempts}");
}

/// Most of them are deferred together and without being read.
#[tokio::test]
async fn each_message_for_a_dead_destination_leads_to_one_notice_and_one_report() {
    const MESSAGE_COUNT: usize = 30;
    let mut world = World::new().await;
    world.servers.set_down("11.0.0.1", true);
    for _ in 0..MESSAGE_COUNT {
        world.send(&[ANN]).await;
    }
    world.pass(24 * HOUR, 10 * MINUTE);
    let about = |reports: &[String], action: &str| {
        let field = format!("\r\nAction: {action}\r\n");
        reports.iter().filter(|one| one.contains(&field)).count()
    };
    let reports = world.mailbox(BOB).await;
    assert_eq!(about(&reports, "delayed"), MESSAGE_COUNT);
    world.pass(100 * HOUR, HOUR);
    let reports = world.mailbox(BOB).await;
    assert_eq!(about(&reports, "delayed"), MESSAGE_COUNT);
    assert_eq!(about(&reports, "failed"), MESSAGE_COUNT);
    assert_eq!(world.waiting().await, 0);
}

#[tokio::test]
async fn all_mail_of_a_dead_destination_is_sent_soon_after_it_answers() {
    let mut world = World::new().await;
    world.servers.set_down("11.0.0.1", true);
    for _ in 0..20 {
        world.send(&[ANN]).await;
    }
    world.pass(9 * HOUR, 5 * MINUTE);
    let attempts = world.servers.connections().len();
    assert!(attempts < 40, "{attempts} connections to a dead server");
    world.servers.set_down("11.0.0.1", false);
    world.send(&[ANN]).await;
    world.pass(HOUR, MINUTE);
    assert_eq!(world.servers.copies(ANN), 21);
}

#[tokio::test]
async fn what_can_never_be_delivered_is_reported_at_once() {
    for (recipient, status) in [
        ("a@nowhere.example", "5.1.2"),
        ("a@nomail.example", "5.1.10"),
        ("a@loop.example", "5.4.6"),
    ] {
        let mut world = World::new().await;
        world.send(&[recipient]).await;
        world.settle();
        let reports = world.mailbox(BOB).await;
        assert_eq!(reports.len(), 1, "{recipient}");
        assert_eq!(status_of(&reports[0]), status, "{recipient}");
        assert_eq!(world.waiting().await, 0);
        assert!(world.servers.connections().is_empty());
    }
}

#[tokio::test]
async fn a_server_that_greets_with_the_own_name_is_a_loop() {
    let mut world = World::new().await;
    let own = Behaviour::Replies("250 mx.here.example");
    world.servers.set("EHLO", Some(own));
    world.send(&[ANN]).await;
    world.settle();
    let reports = world.mailbox(BOB).await;
    assert_eq!(status_of(&reports[0]), "5.4.6");
    assert!(reports[0].contains("see cassmail domain add"));
}

#[tokio::test]
async fn mail_for_a_domain_that_was_added_here_goes_to_its_mailbox() {
    let mut world = World::new().await;
    world.servers.set_down("11.0.0.1", true);
    world.send(&[ANN, "ghost@far.example"]).await;
    world.settle();
    let domain = "far.example".parse().unwrap();
    let postmaster = Some(address(BOB));
    let administration = &world.node.administration;
    administration.add_domain(domain, postmaster).await.unwrap();
    world.node.add_account(ANN).await;
    world.pass(10 * MINUTE, MINUTE);
    let mailbox = world.mailbox(ANN).await;
    assert_eq!(mailbox.len(), 1);
    assert!(mailbox[0].ends_with("\r\nSubject: hello\r\n\r\n.dot\r\n"));
    assert_eq!(mailbox[0].matches("Return-Path:").count(), 1);
    let reports = world.mailbox(BOB).await;
    assert_eq!(
        status_of(&reports[0]),
        "5.1.1",
        "the other one does not exist"
    );
    assert_eq!(world.waiting().await, 0);
}

#[tokio::test]
async fn of_a_message_for_the_smarthost_only_the_part_for_a_new_domain_stays_here() {
    let mut world = World::adjusted(|options| options.smarthost = Some(smarthost())).await;
    world.servers.set_down("10.0.0.7", true);
    world.send(&[ANN, "a@other.example"]).await;
    world.settle();
    world.servers.set_down("10.0.0.7", false);
    let domain = "far.example".parse().unwrap();
    let postmaster = Some(address(BOB));
    let administration = &world.node.administration;
    administration.add_domain(domain, postmaster).await.unwrap();
    world.node.add_account(ANN).await;
    world.pass(10 * MINUTE, MINUTE);
    assert_eq!(world.mailbox(ANN).await.len(), 1);
    assert_eq!(world.servers.copies("a@other.example"), 1);
    assert_eq!(
        (world.waiting().await, world.mailbox(BOB).await.len()),
        (0, 0)
    );
}

/// RFC 5321 4.5.3.2.6.
#[tokio::test]
async fn a_lost_reply_to_the_final_dot_leads_to_a_second_copy() {
    let mut world = World::new().await;
    world.servers.set(".", Some(Behaviour::HangsUp));
    world.send(&[ANN]).await;
    world.settle();
    world.servers.set(".", None);
    world.pass(10 * MINUTE, MINUTE);
    assert_eq!(world.servers.copies(ANN), 2);
    assert_eq!(world.node.metrics.outbound_unanswered_total.get(), 1);
    assert_eq!(world.waiting().await, 0);
}

#[tokio::test]
async fn a_full_disk_delays_reports_and_nothing_else() {
    let mut world = World::new().await;
    let full = ErrorKind::Unavailable(Reason::Full);
    let fault = InjectedFault::Before(full);
    world.script.fail(At::Every(Verb::Begin), fault);
    let no = Behaviour::Replies("550 5.1.1 User unknown");
    world.servers.set("RCPT TO:<ghost@far.example>", Some(no));
    world.send(&["ghost@far.example", ANN]).await;
    world.send(&[ANN]).await;
    world.pass(HOUR, MINUTE);
    assert_eq!(world.servers.copies(ANN), 2);
    assert_eq!(
        (world.waiting().await, world.mailbox(BOB).await.len()),
        (1, 0)
    );
    world.script.restart();
    world.pass(4 * HOUR, MINUTE);
    assert_eq!(
        (world.waiting().await, world.mailbox(BOB).await.len()),
        (0, 1)
    );
}

pub(crate) fn smarthost() -> Smarthost {
    Smarthost {
        host: "smart.example".to_owned(),
        port: Some(25),
        tls: SmarthostTls::Off,
        login: None,
        client_certificate: None,
        dkim: true,
    }
}

#[tokio::test]
async fn a_smarthost_gets_one_message_for_all_domains() {
    let mut world = World::adjusted(|options| options.smarthost = Some(smarthost())).await;
    let recipients = [ANN, "a@other.example", "a@nowhere.example"];
    world.send(&recipients).await;
    world.settle();
    assert_eq!(world.servers.connections(), ["10.0.0.7:25"]);
    assert_eq!(world.servers.messages(), 1);
    for recipient in recipients {
        assert_eq!(world.servers.copies(recipient), 1, "{recipient}");
    }
    assert_eq!(world.waiting().await, 0);
}

#[tokio::test]
async fn a_domain_with_a_route_has_its_own_server() {
    let route = DomainRoute {
        domains: vec!["other.example".to_owned()],
        server: smarthost(),
    };
    let mut world = World::adjusted(|options| options.routes = vec![route]).await;
    world.send(&[ANN, "a@other.example"]).await;
    world.settle();
    let mut connections = world.servers.connections();
    connections.sort();
    assert_eq!(connections, ["10.0.0.7:25", "11.0.0.1:25"]);
}

#[tokio::test]
async fn only_a_server_that_is_configured_without_dkim_gets_no_signature() {
    let route = DomainRoute {
        domains: vec!["other.example".to_owned()],
        server: Smarthost {
            dkim: false,
            ..smarthost()
        },
    };
    let mut world = World::adjusted(|options| {
        options.routes = vec![route];
        options.smarthost = Some(smarthost());
    })
    .await;
    for (recipient, start) in [(ANN, "DKIM-Signature: "), ("a@other.example", "Subject: ")] {
        let signature = "DKIM-Signature: v=1;\r\n\tb=x\r\n";
        world.send_signed(signature, &[recipient]).await;
        world.settle();
        let text = world.servers.last_text();
        assert!(text.starts_with(start), "{recipient}: {text}");
    }
}

#[tokio::test]
async fn an_administrator_can_hold_release_and_cancel_entries() {
    let mut world = World::new().await;
    world.servers.set_down("11.0.0.1", true);
    let message = world.send(&[ANN]).await;
    world.settle();
    world.servers.set_down("11.0.0.1", false);
    let id = EntryId { message, part: 0 };
    control(&mut world, id, EntryState::Held).await;
    world.pass(30 * HOUR, 20 * MINUTE);
    assert_eq!(world.servers.copies(ANN), 0);
    let view = world.outbound.view().await.unwrap();
    assert_eq!((view.held, view.destinations.len()), ([0, 0, 0, 1], 0));
    control(&mut world, id, EntryState::Active).await;
    assert_eq!(world.servers.copies(ANN), 1);

    world.pass(MINUTE, MINUTE);
    for (notify, reports) in [(Notify::None, 0), (Notify::Sender, 1)] {
        world.servers.set_down("11.0.0.1", true);
        let message = world.send(&[ANN]).await;
        world.settle();
        let id = EntryId { message, part: 0 };
        control(&mut world, id, EntryState::Cancelled(notify)).await;
        assert_eq!(world.mailbox(BOB).await.len(), reports);
        assert_eq!(world.waiting().await, 0);
    }
}

async fn control(world: &mut World, id: EntryId, state: EntryState) {
    let now = world.node.clock.wall();
    let queue = world.store.queue().unwrap();
    queue.control(id, state, now).await.unwrap();
    world.outbound.wake();
    world.settle();
}

#[tokio::test]
async fn a_message_that_is_cancelled_on_its_way_gets_no_final_dot() {
    let mut world = World::new().await;
    let reading = world.script.hold(At::Every(Verb::Next), Side::After);
    let message = world.send(&[ANN]).await;
    world.settle();
    let id = EntryId { message, part: 0 };
    control(&mut world, id, EntryState::Cancelled(Notify::None)).await;
    reading.open();
    world.settle();
    assert_eq!(world.servers.copies(ANN), 0);
    assert_eq!(world.waiting().await, 0);
}

#[tokio::test]
async fn a_fenced_process_sends_no_final_dot() {
    let mut world = World::new().await;
    let reading = world.script.hold(At::Every(Verb::Next), Side::After);
    world.send(&[ANN]).await;
    world.settle();
    world.script.set_fenced(true);
    reading.open();
    world.pass(HOUR, MINUTE);
    assert_eq!(world.servers.copies(ANN), 0);
    world.script.set_fenced(false);
    world.pass(MINUTE, MINUTE);
    assert_eq!(world.servers.copies(ANN), 1);
}

#[tokio::test]
async fn a_newsletter_that_does_not_fit_into_memory_is_sent_and_delays_no_one() {
    const SUBSCRIBER_COUNT: usize = 600;
    let mut world = World::new().await;
    for _ in 0..SUBSCRIBER_COUNT {
        world.send(&[ANN]).await;
    }
    world
        .send_as("carol@here.example", &["b@far.example"])
        .await;
    let later = world
        .script
        .hold(At::Nth(Verb::RecordAttempt, 10), Side::Before);
    world.settle();
    assert_eq!(world.servers.copies("b@far.example"), 1);
    later.open();
    world.pass(MINUTE, MINUTE);
    assert_eq!(world.servers.copies(ANN), SUBSCRIBER_COUNT);
    assert_eq!(world.waiting().await, 0);
}

#[tokio::test]
async fn the_queue_is_shown_by_destination() {
    let mut world = World::new().await;
    world.servers.set_down("11.0.0.1", true);
    world.send(&[ANN]).await;
    world.pass(2 * HOUR, MINUTE);
    world.send(&[ANN]).await;
    world.settle();
    let view = world.outbound.view().await.unwrap();
    let [line] = view.destinations.as_slice() else {
        panic!("{view:?}");
    };
    assert_eq!(
        (line.to.as_str(), line.waiting),
        ("mx.far.example", [1, 1, 0, 0])
    );
    let DestinationState::Waiting { reason, .. } = &line.state else {
        panic!("{line:?}");
    };
    let reason = reason.as_ref().unwrap().text();
    assert_eq!(reason, "mx.far.example [11.0.0.1]: connection timed out");
    world.pass(MINUTE, MINUTE);
    let metrics = world.node.metrics.encode();
    assert!(metrics.contains("cassmail_queue_entries{state=\"waiting\"} 2\n"));
}

#[tokio::test]
async fn every_attempt_is_in_the_message_trace() {
    let mut world = World::new().await;
    let rcpt = format!("RCPT TO:<{ANN}>");
    let later = Behaviour::Replies("450 4.2.0 Greylisted");
    world.servers.set(&rcpt, Some(later));
    let no = Behaviour::Replies("550 5.1.1 User unknown");
    world.servers.set("RCPT TO:<ghost@far.example>", Some(no));
    let message = world.send(&[ANN, "ghost@far.example"]).await;
    world.settle();
    world.servers.set(&rcpt, None);
    world.pass(10 * MINUTE, MINUTE);
    assert!(world.node.recorder.flush().await);
    let criteria = TraceCriteria {
        address: Some(address(BOB)),
        limit: 100,
        ..TraceCriteria::default()
    };
    let found = world.node.trace_search.find(&criteria).await.unwrap();
    let words = found.events.iter().rev().map(|event| match &event.kind {
        EventKind::Sent(of) => {
            assert_eq!(of.message, message);
            assert_eq!(of.server, "mx.far.example [11.0.0.1]");
            "sent"
        }
        EventKind::Deferred(of) => {
            assert!(of.next_at.is_some());
            "deferred"
        }
        EventKind::Failed(_) => "failed",
        EventKind::Notified(_) => "notified",
        other => panic!("{other:?}"),
    });
    let words: Vec<_> = words.collect();
    assert_eq!(words, ["notified", "deferred", "failed", "sent"]);
}

#[tokio::test]
async fn stopping_finishes_what_was_begun_and_leaves_the_rest() {
    let mut world = World::new().await;
    let sending = world.script.hold(At::Every(Verb::Next), Side::Before);
    world.send(&[ANN]).await;
    world.settle();
    world.outbound.stop();
    world.send(&["a@other.example"]).await;
    world.settle();
    assert!(!world.has_ended());
    sending.open();
    world.settle();
    assert!(world.has_ended());
    assert_eq!(world.servers.copies(ANN), 1);
    assert_eq!(world.waiting().await, 1);
    let mut world = world.crash(|_| {});
    world.settle();
    assert_eq!(world.servers.copies("a@other.example"), 1);
}
