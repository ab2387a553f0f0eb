//! What sessions tell the status about accepted, refused and fetched mail.

use cassmail_mail::{Clock as _, Random};
use cassmail_telemetry::FlowVerdict;

use crate::node::{PASSWORD, TestNode};
use crate::quota::{limit, octets};

const MESSAGE: &str = "Subject: hello\r\n\r\nIt works.\r\n";

#[tokio::test]
async fn fifty_refusals_for_existing_addresses_are_reported_until_a_message_is_accepted() {
    let node = TestNode::build().await;
    let now = node.clock.wall().as_secs();
    limit(&node, "carol@here.example", octets(5)).await;
    let mut random = Random::new(81);
    let mut refusals = 0;
    let mut longest_run = 0;

    for step in 0..600 {
        // Dave is refused at RCPT, Carol after the data.
        let (recipient, expected_refusals) = match random.below(100) {
            0 => ("bob@here.example", 0),
            1..15 => ("nobody@here.example", refusals),
            15..30 => ("ann@far.example", refusals),
            30..60 => ("dave@here.example", refusals + 1),
            _ => ("carol@here.example", refusals + 1),
        };
        node.deliver(&[recipient], MESSAGE).await;
        refusals = expected_refusals;
        longest_run = longest_run.max(refusals);

        let reply = node.metrics.intake.repeated_refusal(now);
        assert_eq!(reply.is_some(), refusals >= 50, "step {step}");
    }

    assert!(longest_run > 50 && node.metrics.intake.has_accepted(now));
}

#[tokio::test]
async fn only_a_retrieved_message_proves_that_fetching_works() {
    let node = TestNode::build().await;
    node.deliver(&["bob@here.example"], MESSAGE).await;

    for (command, verdict) in [
        ("UIDL", FlowVerdict::Unknown),
        ("RETR 1", FlowVerdict::Working),
    ] {
        let input = format!("USER bob\r\nPASS {PASSWORD}\r\n{command}\r\nQUIT\r\n");
        node.pop3(input.as_bytes()).await;

        let now = node.clock.wall().as_secs();
        assert_eq!(node.metrics.fetching.verdict(now), verdict);
    }
}
