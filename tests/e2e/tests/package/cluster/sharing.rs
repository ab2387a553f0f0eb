//! A cluster of Cassandra 4.1 that also has a keyspace like that of Apache James.

use super::site::{HOST, Site};
use crate::setup::SETUP;

const STOCK_NODE: &str = "1x1 --stock --version 4.1";

/// The table by which cassmail knows James, and one with the name of a table of cassmail.
const JAMES_KEYSPACE: &str = "
    CREATE KEYSPACE apache_james
        WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
    CREATE TABLE apache_james.mappings_sources (id int PRIMARY KEY);
    CREATE TABLE apache_james.blob (id int PRIMARY KEY);
    INSERT INTO apache_james.blob (id) VALUES (1)";

const LIST_JAMES_FILES: &str =
    "find $(nodetool datapaths apache_james | grep -o '/.*/apache_james/.*') -type f | sort";

#[test]
fn next_to_james_on_4_1_only_the_commit_log_is_required_and_its_files_stay() {
    let Some(site) = Site::start(STOCK_NODE) else {
        return;
    };
    site.typed(&format!("lab cql 1 \"{JAMES_KEYSPACE}\"; nodetool flush"));

    let setup = format!("{SETUP} --cassandra {HOST}");
    let refusal = site.run(&setup).stderr;
    assert_eq!(refusal.matches("fail  ").count(), 1, "{refusal}");
    assert!(refusal.contains("commitlog_sync: batch"), "{refusal}");
    for harmful_advice in ["allow_filtering_enabled", "has all settings"] {
        assert!(!refusal.contains(harmful_advice), "{refusal}");
    }

    site.typed(&format!(
        "lab stop
        lab start {STOCK_NODE} --yaml 'commitlog_sync: batch' --yaml 'commitlog_sync_period: 0ms'
        {setup}"
    ));
    site.wait_until_mail_flows();
    let report = site.typed("cassmail store check --connect");
    assert!(report.contains("Share a cluster"), "{report}");

    site.typed("nodetool snapshot -t nightly apache_james");
    let james_files = site.typed(LIST_JAMES_FILES);
    assert!(james_files.contains("nightly/"), "{james_files}");
    site.run_timer("cassmail-repair", 1);
    site.run_timer("cassmail-reclaim", 1);
    site.typed("cassmail-cassandra snapshot /var/backups/mail");
    assert_eq!(site.typed(LIST_JAMES_FILES), james_files);
}
