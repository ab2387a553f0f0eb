//! Cassandra is upgraded from 4.1 to 5.0, node by node, while cassmail runs.

use super::site::{SETUP_PAGE, Site};

const CHECK: &str = "cassmail store check --connect";
const LIST_MAIL: &str = "mail-users show ann";

#[test]
fn a_keyspace_of_4_1_serves_during_and_after_the_upgrade_to_5_0() {
    let Some(site) = Site::start("1x3 --version 4.1") else {
        return;
    };
    site.follow(SETUP_PAGE, "The first server");
    site.wait_until_mail_flows();
    site.typed("mail-users send ann@clinic.example 2 500000");
    repair_after_an_incremental_repair(&site);

    let report = site.typed(CHECK);
    assert!(report.contains("have the expected options"), "{report}");
    assert_eq!(report.matches("simplestrategy_enabled").count(), 1);

    upgrade(&site, 1);
    let refusal = site.run("cassmail store init").stderr;
    assert!(refusal.contains("finish the upgrade"), "{refusal}");

    // A server also starts on nodes of both versions.
    site.typed("systemctl restart cassmail");
    site.wait_until_mail_flows();
    upgrade(&site, 2);
    upgrade(&site, 3);

    let report = site.typed(CHECK);
    assert!(report.contains("have the expected options"), "{report}");
    assert!(!report.contains("Cassandra 4.1"), "{report}");

    site.typed("cassmail store init; cassmail scrub; mail-users remove ann 1000");
    assert!(site.run_timer("cassmail-reclaim", 1).contains("is free"));
    assert_eq!(site.typed(LIST_MAIL), "");
}

/// The timer repairs on 4.1, although it cannot undo an incremental repair there.
fn repair_after_an_incremental_repair(site: &Site) {
    site.typed("nodetool repair cassmail mbox_dir");
    site.wait_for(
        "nodetool tablestats cassmail | grep -c 'Bytes repaired: .*[1-9]'",
        "1",
    );

    let output = site.run_timer("cassmail-repair", 1);
    assert!(output.contains("on Cassandra 4.1, stop"), "{output}");
    site.wait_for(
        &format!("{CHECK} | grep ' item '"),
        "% of the ring repaired",
    );
}

/// Upgrades one node as the manual says. Mail arrives meanwhile, and earlier mail stays.
fn upgrade(site: &Site, node: u32) {
    let earlier_mail = site.typed(LIST_MAIL);

    site.typed(&format!("lab nodetool {node} drain; lab kill {node}"));
    site.wait_until_mail_flows();
    site.typed(&format!("lab up {node} --version 5.0"));
    site.wait_for(&format!("{CHECK} && echo check passed"), "check passed");
    site.wait_until_mail_flows();

    assert!(site.typed(LIST_MAIL).starts_with(&earlier_mail));
}
