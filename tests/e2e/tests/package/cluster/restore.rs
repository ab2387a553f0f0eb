//! Restores a whole cluster, or one mailbox, from snapshots.

use super::life::assert_refused;
use super::site::{OPERATION_PAGE, SETUP_PAGE, Site};

const LIST_ALL_MAIL: &str = "mail-users show ann; PASSWORD='four red buses' mail-users show bob";

/// A cluster with small, large, shared, flagged and removed mail, and its backup.
fn site_with_backup(nodes: u32, version: &str) -> Option<Site> {
    let site = Site::start(&format!("1x{nodes} --version {version}"))?;
    site.follow(SETUP_PAGE, "The first server");
    site.add_bob_and_waiting_mail();
    site.typed(
        "for size in 100 500000; do
            mail-users send ann@clinic.example 5 $size
            mail-users send ann@clinic.example,bob@clinic.example 5 $size
        done
        mail-users remove ann 1
        mail-users flag ann 2:4
        echo 'four red buses' | cassmail account password bob@clinic.example --password-stdin",
    );

    for node in (1..=nodes).rev() {
        site.go_to(node);
        site.follow(OPERATION_PAGE, "Back up");
    }
    assert!(!site.typed("nodetool listsnapshots").contains("cassmail"));
    Some(site)
}

/// What an IMAP client knows of Ann's INBOX.
struct ImapCache {
    uidvalidity: String,
    flags: String,
}

impl ImapCache {
    fn read(site: &Site) -> Self {
        Self {
            uidvalidity: site.typed("mail-users uidvalidity ann"),
            flags: site.typed("mail-users flags ann"),
        }
    }

    /// The client may know UIDs that the snapshot lacks, so UIDVALIDITY has to change.
    #[track_caller]
    fn assert_restored(&self, site: &Site) {
        let restored = Self::read(site);
        assert_eq!(self.flags.matches("Flagged").count(), 3);
        assert_eq!(restored.flags, self.flags);
        assert_ne!(restored.uidvalidity, self.uidvalidity);
    }
}

#[test]
fn after_the_loss_of_all_nodes_new_ones_have_the_snapshot_and_hold_its_queue() {
    let Some(site) = site_with_backup(3, "5.0") else {
        return;
    };
    let original_mail = site.typed(LIST_ALL_MAIL);
    assert_eq!(original_mail.lines().count(), 29);
    let imap_cache = ImapCache::read(&site);

    site.typed("lab wipe; kill -9 $(cat /run/cassmail.pid); rm /run/cassmail.pid; lab start 1x4");
    site.start_smarthost();
    site.follow(OPERATION_PAGE, "Restore a whole cluster");
    assert_eq!(site.typed(LIST_ALL_MAIL), original_mail);
    imap_cache.assert_restored(&site);

    // The restored queue sends nothing until it is released.
    site.wait_for("cassmail queue list", "carl@far.example");
    site.typed("cassmail queue retry --all --yes; sleep 20");
    assert_eq!(site.typed("cat /run/smarthost"), "");

    site.follow(OPERATION_PAGE, "Release the queue");
    site.wait_for_waiting_mail();
}

#[test]
fn removed_mail_of_one_mailbox_comes_back_into_the_running_cluster() {
    restore_one_mailbox("5.0");
}

#[test]
fn removed_mail_of_one_mailbox_comes_back_into_a_running_cluster_of_4_1() {
    restore_one_mailbox("4.1");
}

fn restore_one_mailbox(version: &str) {
    let Some(site) = site_with_backup(1, version) else {
        return;
    };
    let list_checksums = "mail-users show ann | cut -d ' ' -f 1,3 | sort";
    let original_mail = site.typed(list_checksums);
    site.typed("mail-users remove ann 12");

    let refusal = site.run("cassmail-cassandra restore /var/backups/mail");
    assert!(
        refusal.stderr.contains("restore into a new one"),
        "{refusal:?}"
    );

    site.typed("cassmail-cassandra snapshot /var/backups/mail/tuesday/node1");
    let refusal = site.run("cassmail-cassandra restore /var/backups/mail");
    assert!(refusal.stderr.contains("several times"), "{refusal:?}");

    let refusal =
        site.run("cd /var/backups/mail/tuesday; rm */*/blob/*; cassmail-cassandra restore .");
    assert!(refusal.stderr.contains("are missing"), "{refusal:?}");

    site.follow("manual/restore-mailbox.md", "On Cassandra");
    assert_eq!(site.typed(list_checksums), original_mail);
}

#[test]
fn a_keyspace_with_another_replication_serves_only_after_its_restore() {
    let Some(site) = site_with_backup(1, "5.0") else {
        return;
    };
    let original_mail = site.typed(LIST_ALL_MAIL);
    site.typed("systemctl stop cassmail; lab wipe; lab start 1x2");

    site.typed("cassmail store init --for-restore; cassmail store init; systemctl start cassmail");
    site.wait_for("cat /run/cassmail.log", "finish its restore");
    assert!(!site.run("cassmail store confirm-replicas").status.success());

    site.follow(OPERATION_PAGE, "Restore a whole cluster");
    assert_eq!(site.typed(LIST_ALL_MAIL), original_mail);
    assert!(
        site.typed("cassmail store confirm-replicas")
            .contains("2 in dc1")
    );
}

#[test]
fn a_server_that_runs_during_a_restore_in_place_serves_only_after_it() {
    let Some(site) = site_with_backup(1, "5.0") else {
        return;
    };
    let original_mail = site.typed(LIST_ALL_MAIL);
    let imap_cache = ImapCache::read(&site);
    let load = |tables: &str| {
        site.typed(&format!(
            "for table in $(dirname /var/backups/mail/*/*/cassmail/{tables}/*-Data.db | uniq); do
                nodetool import --copy-data cassmail $(basename $table) $table
            done"
        ));
    };

    // The schema brings the old record back, and the canary rows come before the mail.
    site.typed(
        r#"lab wipe; lab start 1x1
        lab cql 1 "CREATE KEYSPACE IF NOT EXISTS cassmail WITH replication =
            {'class': 'NetworkTopologyStrategy', 'dc1': 1}"
        cat /var/backups/mail/*/*/cassmail/*/schema.cql > /run/schema.cql
        lab cql 1 --file /run/schema.cql
        lab cql 1 "GRANT ALL ON KEYSPACE cassmail TO cassmail""#,
    );
    load("meta");
    load("replica_record");
    site.wait_for("cassmail status", "Finish the restore");
    assert_refused(
        &site,
        "cassmail store confirm-replicas",
        "finish its restore",
    );

    load("*");
    site.typed("cassmail store confirm-replicas --force");
    site.wait_for("cassmail account list", "bob@clinic.example");
    assert_eq!(site.typed(LIST_ALL_MAIL), original_mail);
    imap_cache.assert_restored(&site);
    site.wait_until_mail_flows();
}
