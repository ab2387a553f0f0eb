//! One of three Cassandra nodes loses its peers, and another one dies.

use super::judge::{Judge, Server};
use super::site::{SETUP_PAGE, Site};

/// Drops what other nodes send to the third one. Its clients still reach it.
const BLACK_HOLE: &str = "pref 1 to 127.0.237.3 ipproto tcp dport 7000 blackhole";

#[test]
fn a_node_without_peers_fails_no_session_and_is_named_like_a_dead_one() {
    let Some(site) = Site::start("1x3") else {
        return;
    };
    site.follow(SETUP_PAGE, "The first server");
    let mut judge = Judge::start(&site, 9);

    // The table of local addresses comes first, unless it is moved.
    site.typed(&format!(
        "ip rule add pref 9 lookup local; ip rule del pref 0; ip rule add {BLACK_HOLE}"
    ));
    for _ in 0..4 {
        assert_eq!(judge.visit(Server::First), "");
    }
    wait_until_named(&site, 3);
    for _ in 0..4 {
        assert_eq!(judge.visit(Server::First), "");
    }

    site.typed(&format!("ip rule del {BLACK_HOLE}"));
    site.wait_for(
        "cassmail status | grep -q 'cut off' || echo all back",
        "all back",
    );
    site.wait_for("nodetool status | grep -c ^UN", "3");

    site.typed("lab kill 2");
    wait_until_named(&site, 2);
    assert_eq!(judge.visit(Server::First), "");

    let log = judge.stop_load();
    assert!(!log.contains("deferred"), "{log}");
}

fn wait_until_named(site: &Site, node: u32) {
    let item = "cassmail status | grep -A 4 '1 Cassandra node is down or cut off'";
    let status = site.wait_for(item, &format!("127.0.237.{node}"));
    assert!(status.contains("ten days"), "{status}");
}
