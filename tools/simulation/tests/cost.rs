//! Measures the cost of sessions in small clusters, as `cargo lab simulate --cost` does.

use std::process::Command;

use cassmail_simulation::cost::Cost;

/// Maximum share of one partition in all requests: only its replicas can serve it.
const MAX_PARTITION_PERCENT: f64 = 1.0;

/// Maximum requests per session without the trace: two, and a part of the background work.
const MAX_REQUESTS: f64 = 2.25;

fn measure(scenario: &str) -> Cost {
    let mut program = Command::new(env!("CARGO_BIN_EXE_cassmail-simulation"));
    let output = program.arg("--cost").args(scenario.split(' ')).output();
    let printed = String::from_utf8(output.unwrap().stdout).unwrap();
    serde_json::from_str(&printed).unwrap_or_else(|_| panic!("{scenario}: {printed}"))
}

#[test]
fn each_mail_of_each_node_is_counted_once_and_finds_its_mailbox_cold() {
    let cost = measure("2 mails 2");
    for statement in ["ReadNewestBuckets", "PutRow"] {
        let requests = cost.statements[statement].requests;
        assert!((requests - 1.0).abs() < 0.01, "{statement}: {cost:#?}");
    }
    assert!(cost.total.requests > cost.without_trace.requests);
    assert_eq!(cost, measure("2 mails 2"), "a second run differs");
}

/// Compares one node with ten. Ten sessions a second keep the test short; the share of the
/// heartbeats is then ten times as large as at the rate of `cargo lab simulate --cost`.
fn assert_cost_is_flat(sessions: &str) {
    let [one, ten] = [1, 10].map(|nodes| measure(&format!("{nodes} {sessions} 10 quota")));
    let growth = ten.total.requests / one.total.requests;
    assert!((0.9..1.1).contains(&growth), "{one:#?} {ten:#?}");
    for cost in [one, ten] {
        assert!(cost.busiest.percent <= MAX_PARTITION_PERCENT, "{cost:#?}");
        assert!(cost.without_trace.requests <= MAX_REQUESTS, "{cost:#?}");
    }
}

#[test]
fn a_cold_mail_costs_two_requests_on_one_node_and_on_ten_and_no_partition_is_hot() {
    assert_cost_is_flat("mails");
}

#[test]
fn an_empty_poll_costs_two_requests_on_one_node_and_on_ten_and_no_partition_is_hot() {
    assert_cost_is_flat("polls");
}
