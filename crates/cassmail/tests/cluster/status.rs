//! `status` and `cluster` on Cassandra.

use cassmail_testbed::{Configuration, Server};
use serde_json::Value;

use crate::daily_jobs::WAIT;

#[test]
fn a_node_shows_the_other_one_and_the_size_of_the_keyspace() {
    let configuration = Configuration::default();
    let first = Server::configured_with(&configuration, "");
    let _second = first
        .next_to(&configuration, "")
        .expect("the store is on a cluster");
    let shown = |command| -> Value {
        let output = first.command(&[command, "--json"], "").assert_success();
        serde_json::from_slice(&output.stdout).expect("JSON")
    };
    WAIT.until("the keyspace is measured", || {
        shown("status")["status"]["keyspace_bytes"].is_u64()
    });
    let status = &shown("status")["status"];
    assert!(status["fullest_disk"]["used_bytes"].as_u64() >= status["keyspace_bytes"].as_u64());
    assert_eq!(status["fullest_disk"]["limit_percent"], 80);
    WAIT.until("both nodes have reported", || {
        let cluster = shown("cluster");
        let centers = cluster["data_centers"].as_array().expect("a list").iter();
        let nodes = centers.flat_map(|center| center["nodes"].as_array().expect("a list"));
        nodes.filter(|node| node["version"].is_string()).count() == 2
    });
}
