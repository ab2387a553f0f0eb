//! The rule of the headline, over generated traffic on two nodes.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock as _, Random};
use cassmail_telemetry::FlowFailure;
use serde_json::json;

use crate::status::{fill_mailbox_of_bob, item};
use crate::status_of_cluster::node;
use crate::test_api::TestApi;

const DAY: u64 = 24 * 3600;

/// Lets something happen on a node. Returns whether a message was accepted.
fn play_event(api: &TestApi, random: &mut Random) -> bool {
    let metrics = &api.metrics;
    let now = api.clock.wall().as_secs();
    let case = random.next_u64();

    match random.below(9) {
        0 => {
            metrics.intake.accept(now);
            metrics.receiving.clear(case, now);
            return true;
        }
        1 => {
            let failure = FlowFailure {
                reason: "451 No".to_owned(),
                is_general: random.once_in(2),
            };
            let directions = [&metrics.receiving, &metrics.sending, &metrics.fetching];
            random.choose(&directions).unwrap().fail(case, now, failure);
        }
        2 => metrics.sending.succeed(case, now),
        3 => metrics.fetching.succeed(case, now),
        4 => (0..30).for_each(|_| metrics.intake.refuse(now, "550 No".to_owned())),
        5 => drop(metrics.outbound_unreachable.set(random.once_in(4).into())),
        _ => metrics.fetching.clear(case, now),
    }
    false
}

#[tokio::test]
async fn mail_is_flowing_after_a_recent_acceptance_unless_the_server_has_an_urgent_item() {
    let mut flowing_steps = 0;

    for seed in 0..10 {
        let mut random = Random::new(seed);
        let store = Arc::default();
        let nodes = ["mx1", "mx2"].map(|name| node(name, &store));
        let api = &nodes[0];
        api.domain("here.example").await;
        api.account("bob@here.example").await;
        fill_mailbox_of_bob(api).await;
        let mut accepted_at = 0;

        for step in 0..40 {
            if play_event(random.choose(&nodes).unwrap(), &mut random) {
                accepted_at = api.clock.wall().as_secs();
            }
            let pause = Duration::from_secs(random.below_u64(DAY / 4));
            for node in &nodes {
                node.clock.advance(pause);
                node.worker.exchange().await;
            }

            let status = api.get("/v1/status").await.json();
            let is_broken = status["flow"].to_string().contains("failing")
                || api.metrics.outbound_unreachable.get() == 1;
            let is_flowing = api.clock.wall().as_secs() - accepted_at < DAY && !is_broken;
            assert_eq!(
                (
                    status["sentence"] == "Mail is flowing.",
                    status["urgency"] == "now"
                ),
                (is_flowing, is_broken),
                "seed {seed}, step {step}: {status}"
            );
            flowing_steps += u32::from(is_flowing);
        }
    }

    assert!((50..350).contains(&flowing_steps), "{flowing_steps}");
}

#[tokio::test]
async fn an_expired_certificate_is_the_headline() {
    let api = TestApi::empty();
    api.clock.advance(Duration::from_secs(1158 * DAY));
    api.metrics.intake.accept(api.clock.wall().as_secs());

    let expired = item(&api, "expiring_certificates").await;
    assert_eq!(expired["urgency"], "now");
    assert_eq!(
        api.get("/v1/status").await.json()["sentence"],
        expired["sentence"]
    );
}

#[tokio::test]
async fn a_node_that_only_refuses_mail_is_named_on_the_others() {
    let store = Arc::default();
    let [first, second] = ["mx1", "mx2"].map(|name| node(name, &store));
    let now = first.clock.wall().as_secs();
    for _ in 0..50 {
        first.metrics.intake.refuse(now, "550 No".to_owned());
    }
    first.worker.exchange().await;

    let refused = item(&second, "refused_mail").await;
    assert_eq!(refused["names"], json!(["mx1"]));
    assert_eq!(refused["urgency"], "soon");
}
