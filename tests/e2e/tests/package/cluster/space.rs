//! Disks that fill until mail stops.

use super::site::{CHANGING_RING, GROWTH_PAGE, OPERATION_PAGE, SETUP_PAGE, Site};

const SEND_MORE: &str = "mail-users send ann@clinic.example 2 1400000";

#[test]
fn a_full_cluster_accepts_mail_again_after_removals_and_the_timer() {
    fill_and_reclaim("5.0");
}

#[test]
fn a_full_cluster_of_4_1_accepts_mail_again_after_removals_and_the_timer() {
    fill_and_reclaim("4.1");
}

fn fill_and_reclaim(version: &str) {
    let small_disks = "--yaml 'data_disk_usage_max_disk_size: 100MiB'";
    let Some(site) = Site::start(&format!("1x3 --version {version} {small_disks}")) else {
        return;
    };

    site.follow(SETUP_PAGE, "The first server");
    for node in 1..=3 {
        assert!(site.run_timer("cassmail-reclaim", node).contains("is free"));
    }

    site.wait_for(SEND_MORE, "452");
    // Cassandra also counts memtables, so a flush alone could bring a node below the threshold.
    site.typed(
        "for node in 1 2 3; do
            lab nodetool $node setguardrailsconfig data_disk_usage_max_disk_size 60MiB
            lab nodetool $node flush
        done",
    );
    site.wait_for("cassmail status", "the disk is full on");
    let status = site.wait_for(
        "cassmail status",
        "3 Cassandra nodes have little disk space",
    );
    for words in [
        "the disk is full on",
        "fullest disk",
        "cassmail-cassandra reclaim",
    ] {
        assert!(status.contains(words), "{status}");
    }
    site.wait_for("nodetool gossipinfo | grep -c STUFFED", "3");

    site.typed("mail-users remove ann 1000");
    for node in 1..=3 {
        assert!(site.run_timer("cassmail-reclaim", node).contains("is free"));
    }
    site.wait_until_mail_flows();
    site.follow(OPERATION_PAGE, "A disk is full");
}

#[test]
fn mail_flows_again_after_a_full_node_was_taken_out() {
    let Some(site) = Site::start(&format!("1x4 {CHANGING_RING}")) else {
        return;
    };

    site.follow(SETUP_PAGE, "The first server");
    site.go_to(4);
    site.typed(SEND_MORE);
    site.typed("nodetool setguardrailsconfig data_disk_usage_max_disk_size 10MiB");
    site.wait_for(SEND_MORE, "452");
    site.wait_for("cassmail status", "full on the Cassandra node 127.0.237.4.");

    let original_mail = site.typed("mail-users show ann");
    site.follow(GROWTH_PAGE, "Remove a Cassandra node");
    site.typed("lab kill 4");

    site.wait_until_mail_flows();
    assert!(
        site.typed("mail-users show ann")
            .starts_with(&original_mail)
    );
}
