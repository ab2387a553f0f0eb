//! Reports that senders ask for about mail to other servers.

use cassmail_service::administration::aliases::{AliasChange, ForwardingChange};
use cassmail_store::directory::AliasSenders;

use super::remote_servers::Behaviour;
use super::world::World;
use super::{ANN, HOUR, MINUTE, status_of};
use crate::node::address;

const DAVE: &str = "dave@here.example";

/// A world in which dave can log in.
async fn with_dave() -> World {
    let mut world = World::new().await;
    world.node.add_account(DAVE).await;
    world.settle();
    world
}

/// Sends a message of dave with these parameters of MAIL, and to these recipients with theirs.
async fn submit(world: &mut World, mail: &str, recipients: &[&str]) {
    let recipients = recipients.iter().map(|to| format!("RCPT TO:{to}\r\n"));
    let recipients: String = recipients.collect();
    let input = format!(
        "EHLO pc.example\r\nAUTH PLAIN AGRhdmUAb3BlbiBzZXNhbWU=\r\n\
         MAIL FROM:<{DAVE}> {mail}\r\n{recipients}\
         DATA\r\nSubject: hello\r\n\r\nIt works.\r\n.\r\nQUIT\r\n"
    );
    let answers = world.node.submission(input.as_bytes()).await;
    assert!(
        answers.contains("\r\n250 2.0.0 OK: stored as "),
        "{answers}"
    );
    world.settle();
}

/// RFC 3461 5.2.2.
#[tokio::test]
async fn a_message_for_a_server_without_dsn_is_reported_as_relayed() {
    let mut world = with_dave().await;
    let asking = "<ann@far.example> NOTIFY=SUCCESS ORCPT=rfc822;Ann@old.example";
    submit(&mut world, "ENVID=7", &[asking, "<ben@far.example>"]).await;
    assert_eq!(world.servers.copies(ANN), 1);
    let reports = world.mailbox(DAVE).await;
    assert_eq!(reports.len(), 1);
    for line in [
        "Subject: Mail passed on",
        "Original-Envelope-Id: 7",
        "Original-Recipient: rfc822; Ann@old.example",
        "Action: relayed",
        "Diagnostic-Code: smtp; 250 2.0.0 queued as 7",
    ] {
        assert!(
            reports[0].contains(&format!("\r\n{line}\r\n")),
            "{line}: {}",
            reports[0]
        );
    }
    assert!(!reports[0].contains("ben@far.example"));
    assert_eq!(status_of(&reports[0]), "2.0.0");
    assert_eq!(world.waiting().await, 0);
}

/// RFC 3461 5.2.1.
#[tokio::test]
async fn a_server_with_dsn_gets_the_parameters_and_sends_the_reports() {
    let mut world = with_dave().await;
    let offers = Behaviour::Replies("250-there\r\n250 DSN");
    world.servers.set("EHLO", Some(offers));
    let no = Behaviour::Replies("550 5.1.1 It has the parameters");
    let ghost = "RCPT TO:<ghost@far.example> NOTIFY=SUCCESS,FAILURE";
    world.servers.set(ghost, Some(no));
    let recipients = [
        "<ann@far.example> NOTIFY=SUCCESS",
        "<ghost@far.example> NOTIFY=SUCCESS,FAILURE",
    ];
    submit(&mut world, "", &recipients).await;
    assert_eq!(world.servers.copies(ANN), 1);
    let reports = world.mailbox(DAVE).await;
    assert_eq!(reports.len(), 1);
    assert!(reports[0].contains("It has the parameters"));
}

/// RFC 3461 4.1, 4.3.
#[tokio::test]
async fn failures_are_reported_as_the_sender_wants() {
    let mut world = with_dave().await;
    let no = Behaviour::Replies("550 5.1.1 User unknown");
    world.servers.set("RCPT TO:<ghost@far.example>", Some(no));
    for silent in ["NEVER", "SUCCESS", "DELAY"] {
        let ghost = format!("<ghost@far.example> NOTIFY={silent}");
        submit(&mut world, "RET=FULL", &[&ghost]).await;
        assert_eq!(world.mailbox(DAVE).await.len(), 0, "{silent}");
        assert_eq!(world.waiting().await, 0);
    }
    for (mail, returned, has_text) in [
        ("", "text/rfc822-headers", false),
        ("RET=HDRS", "text/rfc822-headers", false),
        ("RET=FULL", "message/rfc822", true),
    ] {
        // Reports are listed by their times.
        world.pass(MINUTE, MINUTE);
        submit(&mut world, mail, &["<ghost@far.example> NOTIFY=FAILURE"]).await;
        let report = world.mailbox(DAVE).await.pop().unwrap();
        assert!(
            report.contains(&format!("\r\nContent-Type: {returned}\r\n")),
            "{report}"
        );
        assert_eq!(report.contains("\r\nIt works.\r\n"), has_text, "{report}");
    }
}

/// RFC 3461 5.2.7.
#[tokio::test]
async fn an_alias_with_targets_here_and_elsewhere_is_reported_once() {
    let mut world = with_dave().await;
    let targets = ["carol@here.example", ANN].map(address).to_vec();
    let team = address("team@here.example");
    let administration = &world.node.administration;
    administration.add_alias(&team, targets).await.unwrap();
    submit(&mut world, "", &["<team@here.example> NOTIFY=SUCCESS"]).await;
    assert_eq!(world.servers.copies(ANN), 1);
    let reports = world.mailbox(DAVE).await;
    assert_eq!(reports.len(), 1);
    assert!(reports[0].contains("\r\nAction: expanded\r\n"));
    assert!(reports[0].contains("\r\nFinal-Recipient: rfc822; team@here.example\r\n"));
}

/// RFC 2852.
#[tokio::test]
async fn a_message_that_would_be_late_is_returned() {
    let mut world = with_dave().await;
    let no = Behaviour::Replies("450 4.2.0 Greylisted");
    world.servers.set("RCPT TO:<ann@far.example>", Some(no));
    let offers = Behaviour::Replies("250-there\r\n250 DELIVERBY");
    world.servers.set("EHLO", Some(offers));
    submit(&mut world, "BY=240;R", &["<ann@far.example>"]).await;
    assert_eq!(world.mailbox(DAVE).await.len(), 0);
    world.servers.set("RCPT TO:<ann@far.example>", None);
    world.pass(5 * MINUTE, MINUTE);
    assert_eq!(world.servers.copies(ANN), 0);
    let reports = world.mailbox(DAVE).await;
    assert_eq!(reports.len(), 1);
    assert_eq!(status_of(&reports[0]), "5.4.7");
    assert_eq!(world.waiting().await, 0);
}

/// RFC 4865.
#[tokio::test]
async fn a_message_that_is_held_back_arrives_at_its_time_here_and_elsewhere() {
    let mut world = with_dave().await;
    let recipients = ["<ann@far.example>", "<carol@here.example>"];
    submit(&mut world, "HOLDFOR=36000", &recipients).await;
    world.pass(9 * HOUR, 10 * MINUTE);
    assert_eq!(world.servers.copies(ANN), 0);
    assert_eq!(world.mailbox("carol@here.example").await.len(), 0);
    assert_eq!(world.waiting().await, 2);
    world.pass(HOUR + 10 * MINUTE, 10 * MINUTE);
    assert_eq!(world.servers.copies(ANN), 1);
    assert_eq!(world.mailbox("carol@here.example").await.len(), 1);
    assert_eq!(world.waiting().await, 0);
    assert_eq!(world.mailbox(DAVE).await.len(), 0);
}

#[tokio::test]
async fn a_message_that_is_held_back_passes_a_restricted_alias_and_is_forwarded_once() {
    let mut world = with_dave().await;
    let admin = &world.node.administration;
    let [carol, staff] = ["carol@here.example", "staff@here.example"].map(address);
    let forward = ForwardingChange {
        targets: Some(vec![address(ANN)]),
        keeps_copy: Some(true),
    };
    admin.set_forwarding(&carol, forward).await.unwrap();
    let alias = AliasChange {
        targets: vec![carol],
        senders: Some(AliasSenders::LoggedIn),
    };
    admin.add_alias(&staff, alias).await.unwrap();
    submit(&mut world, "HOLDFOR=600", &["<staff@here.example>"]).await;
    world.pass(HOUR, 10 * MINUTE);
    assert_eq!(world.servers.copies(ANN), 1);
    assert_eq!(world.mailbox("carol@here.example").await.len(), 1);
    assert_eq!(world.mailbox(DAVE).await.len(), 0);
}
