//! Which results of attempts make the status say that sending fails.

use cassmail_mail::Clock as _;
use cassmail_telemetry::FlowVerdict;

use super::remote_servers::Behaviour::Replies;
use super::world::{MESSAGE, World};
use super::{ANN, MINUTE, smarthost};
use crate::node::address;
use crate::remote::{is_stored, outbound_node, submit};

const ALIAS: &str = "out@here.example";

/// Why the status says that sending fails, once all due attempts are made.
fn failure(world: &mut World) -> Option<String> {
    world.settle();

    let now = world.node.clock.wall().as_secs();
    match world.node.metrics.sending.verdict(now) {
        FlowVerdict::Failing(reason) => Some(reason),
        FlowVerdict::Unknown | FlowVerdict::Working => None,
    }
}

#[tokio::test]
async fn rejections_count_unless_they_are_about_the_recipient_or_the_mail_of_strangers() {
    for (reply, is_forwarded, is_failing) in [
        ("550 5.7.1 Your address is listed", false, true),
        ("550 5.7.1 Your address is listed", true, false),
        ("554 5.2.252 SendAsDenied", false, true),
        ("550 5.1.1 No such user", false, false),
        ("450 4.7.1 Greylisted", false, false),
    ] {
        let mut world = World::new().await;
        world
            .node
            .administration
            .add_alias(&address(ALIAS), vec![address(ANN)])
            .await
            .unwrap();
        world
            .servers
            .set(&format!("RCPT TO:<{ANN}>"), Some(Replies(reply)));

        for _ in 0..5 {
            if is_forwarded {
                world.node.deliver(&[ALIAS], MESSAGE).await;
            } else {
                world.send(&[ANN]).await;
            }
        }

        assert_eq!(
            failure(&mut world).map(|reason| reason.ends_with(reply)),
            is_failing.then_some(true),
            "{reply}"
        );
    }
}

#[tokio::test]
async fn a_smarthost_that_cannot_be_used_fails_with_the_first_message_until_one_is_sent() {
    let mut world = World::adjusted(|options| options.smarthost = Some(smarthost())).await;
    world.servers.set(
        &format!("RCPT TO:<{ANN}>"),
        Some(Replies("530 5.7.0 Authentication required")),
    );

    world.send(&[ANN]).await;
    assert!(failure(&mut world).unwrap().contains("530 5.7.0"));

    world.send(&["other@far.example"]).await;
    assert_eq!(failure(&mut world), None);

    world.pass(10 * MINUTE, MINUTE);
    let host = "10.0.0.7";
    world.servers.set_down(host, true);
    world.send(&["other@far.example"]).await;
    assert!(failure(&mut world).is_some());

    world.servers.set_down(host, false);
    world.pass(30 * MINUTE, MINUTE);
    assert_eq!(failure(&mut world), None);
}

#[tokio::test]
async fn mail_of_users_does_not_show_that_receiving_works() {
    let node = outbound_node().await;
    let verdict = || node.metrics.receiving.verdict(node.clock.wall().as_secs());

    assert!(is_stored(&submit(&node, &[ANN], MESSAGE).await));
    assert_eq!(verdict(), FlowVerdict::Unknown);

    node.deliver(&["bob@here.example"], MESSAGE).await;
    assert_eq!(verdict(), FlowVerdict::Working);
}

#[tokio::test]
async fn a_smarthost_that_takes_no_forwards_fails() {
    for (reply, is_failing) in [
        ("553 5.7.1 Sender not owned", true),
        ("552 5.3.4 Too big", false),
    ] {
        let mut world = World::adjusted(|options| options.smarthost = Some(smarthost())).await;
        world
            .node
            .administration
            .add_alias(&address(ALIAS), vec![address(ANN)])
            .await
            .unwrap();
        world
            .servers
            .set(&format!("RCPT TO:<{ANN}>"), Some(Replies(reply)));

        for _ in 0..5 {
            world
                .node
                .deliver(&[ALIAS], "From: a@far.example\r\n\r\n")
                .await;
        }

        assert_eq!(failure(&mut world).is_some(), is_failing, "{reply}");
    }
}
