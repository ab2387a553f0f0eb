//! Notices to administrators cause no other mail, and do not count as mail that flows.

use cassmail_mail::Clock as _;
use cassmail_outbound::ResultKind;
use cassmail_service::administration::mail::{MailQueue, VacationPeriod};
use cassmail_service::{Letter, NoticeMailer};
use cassmail_telemetry::FlowVerdict;

use super::remote_servers::Behaviour::Replies;
use super::world::{MESSAGE, World};
use super::{ANN, BOB, HOUR, smarthost};
use crate::node::address;

const ALIAS: &str = "admins@here.example";

async fn notify(world: &mut World, addresses: &[&str]) -> NoticeMailer {
    let addresses: Vec<_> = addresses.iter().map(|to| address(to)).collect();
    let mailer = NoticeMailer::new(world.node.smtp_service.clone(), &addresses);
    let letter = Letter {
        subject: "A problem".to_owned(),
        body: "Its remedy.\n".to_owned(),
    };

    let routes = mailer.routes().await.unwrap();
    for route in &routes.usable {
        mailer.send(&routes, route, &letter).await.unwrap();
    }
    world.settle();
    mailer
}

async fn add_alias(world: &World, targets: &[&str]) {
    let targets: Vec<_> = targets.iter().map(|to| address(to)).collect();
    world
        .node
        .administration
        .add_alias(&address(ALIAS), targets)
        .await
        .unwrap();
}

#[tokio::test]
async fn no_answer_to_a_notice_causes_a_report_or_changes_the_flow() {
    let rcpt = format!("RCPT TO:<{ANN}>");
    for has_smarthost in [false, true] {
        for (command, reply, kind) in [
            (".", None, ResultKind::Sent),
            (".", Some("550 5.7.1 Spam"), ResultKind::Failed),
            (&rcpt, Some("550 5.1.1 No such user"), ResultKind::Failed),
            (&rcpt, Some("450 4.2.0 Later"), ResultKind::Deferred),
        ] {
            let mut world =
                World::adjusted(|options| options.smarthost = has_smarthost.then(smarthost)).await;
            world.servers.set(command, reply.map(Replies));

            let mailer = notify(&mut world, &[BOB, ANN, "nobody@here.example"]).await;
            assert_eq!(mailer.last_result(&address(ANN)).unwrap().kind, kind);
            let now = world.node.clock.wall().as_secs();
            assert_eq!(
                world.node.metrics.sending.verdict(now),
                FlowVerdict::Unknown
            );
            assert!(!world.node.metrics.intake.has_accepted(now));

            world.pass(7 * 24 * HOUR, 3 * HOUR);
            assert_eq!(world.waiting().await, 0);
            assert_eq!(world.mailbox(BOB).await.len(), 1, "{reply:?}");
        }
    }
}

#[tokio::test]
async fn a_notice_that_is_forwarded_back_gets_no_vacation_reply() {
    let mut world = World::adjusted(|options| options.smarthost = Some(smarthost())).await;
    world
        .node
        .administration
        .set_vacation(&address(BOB), "Away.", VacationPeriod::default())
        .await
        .unwrap();

    notify(&mut world, &[BOB, ANN]).await;
    assert!(world.servers.last_mail().contains(BOB));
    let forwarded = format!("Resent-To: <{BOB}>\r\n{}\r\n", world.servers.last_text());
    world.node.deliver(&[BOB], &forwarded).await;
    world.settle();

    assert_eq!(world.mailbox(BOB).await.len(), 2);
    assert_eq!(world.servers.messages(), 1);
}

#[tokio::test]
async fn a_notice_that_comes_back_to_its_alias_is_not_forwarded_again() {
    let mut world = World::new().await;
    add_alias(&world, &[ANN]).await;

    notify(&mut world, &[ALIAS]).await;
    let forwarded = world.servers.last_text() + "\r\n";
    let replies = world.node.deliver(&[ALIAS], &forwarded).await;
    world.settle();

    assert!(replies.contains("5.4.6"), "{replies}");
    assert_eq!(world.servers.messages(), 1);
}

#[tokio::test]
async fn addresses_that_lead_to_the_same_person_give_one_copy() {
    let mut world = World::new().await;
    add_alias(&world, &[BOB, ANN]).await;

    notify(&mut world, &[BOB, ALIAS, ANN]).await;

    assert_eq!(world.mailbox(BOB).await.len(), 1);
    assert_eq!(world.servers.copies(ANN), 1);
}

#[tokio::test]
async fn delayed_notices_are_told_from_forwards_and_the_mail_of_users() {
    let mut world = World::new().await;
    add_alias(&world, &[ANN]).await;
    world.servers.set(
        &format!("RCPT TO:<{ANN}>"),
        Some(Replies("450 4.2.0 Later")),
    );

    world.send(&[ANN]).await;
    world.node.deliver(&[ALIAS], MESSAGE).await;
    notify(&mut world, &[ANN]).await;
    world.pass(5 * HOUR, HOUR);

    let queue = MailQueue::new(world.outbound.clone());
    assert_eq!(world.waiting().await, 3);
    assert_eq!(queue.delayed_notices().await.unwrap(), 1);
}

#[tokio::test]
async fn without_a_local_address_the_sender_is_in_the_domain_of_the_hostname() {
    let mut world = World::adjusted(|options| options.smarthost = Some(smarthost())).await;

    notify(&mut world, &[ANN]).await;

    assert!(
        world
            .servers
            .last_mail()
            .contains("<postmaster@here.example>")
    );
}
