//! Passwords and certificates change, repairs fall due, and a data center is removed.

use super::site::{CHANGING_RING, OPERATION_PAGE, SETUP_PAGE, Site, procedure};

#[test]
fn new_passwords_and_certificates_are_used_without_a_restart() {
    let Some(site) = Site::start("1x1 --tls") else {
        return;
    };

    let folder = std::path::absolute("../../target/cassandra/net-237/encryption").unwrap();
    let folder = folder.display();
    let install = |from: &str, to: &str| {
        site.typed(&format!(
            "install -D -m 640 -g cassmail {folder}/{from} /etc/cassmail/cassandra-{to}.pem"
        ));
    };
    let install_certificates = || {
        install("authority.pem", "ca");
        install("client.pem", "certificate");
        install("client.key", "key");
    };
    install_certificates();
    site.follow(SETUP_PAGE, "The first server");

    // Cassandra restarts with a new password and a new CA.
    site.typed(&format!(
        "lab cql 1 \"ALTER ROLE cassmail WITH PASSWORD = 'NEW'\"
        nodetool drain; lab stop; rm -r {folder}; lab start 1x1 --tls"
    ));
    site.wait_for(
        "cassmail status",
        "the certificate of Cassandra is not valid",
    );

    install_certificates();
    site.wait_for("cassmail status", "Cassandra refuses the login");
    // The node must not look dead: in a larger cluster, its item is the only one.
    site.wait_for("cassmail status", "Check the credentials");

    site.follow(OPERATION_PAGE, "Change passwords and certificates");
    site.wait_until_mail_flows();
}

#[test]
fn the_timers_repair_the_whole_ring_and_a_data_center_can_be_removed() {
    let Some(site) = Site::start(&format!("2x1 {CHANGING_RING}")) else {
        return;
    };

    site.follow(SETUP_PAGE, "The first server");
    site.wait_until_mail_flows();

    // An incremental repair marks a table's data as repaired; the timers have to undo that.
    let count_repaired_tables =
        "nodetool tablestats cassmail | grep -c 'Bytes repaired: .*[1-9]' || true";
    site.typed("nodetool repair cassmail mbox_dir");
    site.wait_for(count_repaired_tables, "1");
    for (node, progress) in [(1, "% of the ring repaired"), (2, "whole ring repaired")] {
        site.run_timer("cassmail-repair", node);
        site.wait_for("cassmail store check --connect | grep ' item '", progress);
    }
    assert_eq!(site.typed(count_repaired_tables), "0\n");

    remove_second_data_center(&site);
    site.wait_for("cassmail cluster", "on the disks of a quorum of replicas.");
    site.wait_until_mail_flows();
    assert_eq!(site.typed("mail-users show ann").lines().count(), 2);
}

/// Runs the statements and commands of the manual, with one replica instead of three.
fn remove_second_data_center(site: &Site) {
    for line in procedure("Remove a data center") {
        if line.starts_with("ALTER") {
            site.typed(&format!("lab cql 1 \"{}\"", line.replace(": 3", ": 1")));
        } else if line.contains("decommission") {
            site.typed(&format!("{line}; lab kill 2"));
        } else {
            site.typed(&line);
        }
    }
}
