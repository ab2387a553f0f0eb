//! A move from the embedded store while mail comes and goes.

use std::collections::BTreeSet;

use super::site::{SETUP_PAGE, Site};
use crate::setup::SETUP;

/// Fetches Ann's new mail and leaves it on the server. Prints the subjects of all downloads so far.
const MPOP: &str = "mpop --quiet --host=127.0.0.1 --tls --tls-certcheck=off --auth=user --user=ann \
    --passwordeval='echo three blue trams' --keep=on --uidls-file=/run/uidls \
    --delivery=mbox,/run/ann.mbox; sed -n 's/^Subject: //p' /run/ann.mbox";

const LAST_PASS: &str = "cassmail copy --pass last --from embedded:/var/lib/cassmail";

#[test]
fn a_move_under_load_loses_nothing_and_brings_nothing_twice() {
    let Some(site) = Site::start("1x3") else {
        return;
    };

    site.typed(SETUP);
    site.add_bob_and_waiting_mail();
    site.typed(
        "touch /run/ann.mbox; setsid mail-users load > /run/load 2>&1 < /dev/null & sleep 1",
    );
    let_users_work(&site);

    site.follow(SETUP_PAGE, "Move from one machine");
    let_users_work(&site);
    let status = site.typed("cassmail --config /etc/cassmail/cluster.toml store status");
    assert!(status.contains("cassandra"), "{status}");

    let refusal = site.run(&format!(
        "{LAST_PASS}/move --to cassandra:/etc/cassmail/cluster.toml"
    ));
    assert!(refusal.stderr.contains("is a backup"), "{refusal:?}");

    site.follow(SETUP_PAGE, "The last pass");
    let refusal = site.run(&format!(
        "{LAST_PASS}/cassmail-data --to cassandra:/etc/cassmail/cassmail.toml"
    ));
    assert!(refusal.stderr.contains("runs on the target"), "{refusal:?}");
    let repetition = site.typed(&format!(
        "cp -p /etc/cassmail/cassmail.toml /etc/cassmail/cluster.toml
        {LAST_PASS}/cassmail-data --to cassandra:/etc/cassmail/cluster.toml 2>&1"
    ));
    assert!(repetition.contains("has ended already"), "{repetition}");
    let_users_work(&site);

    let log = site.wait_for("touch /run/stop; cat /run/load", "stopped");
    check_mailboxes(&site, &log);

    site.start_smarthost();
    site.wait_for_waiting_mail();
}

/// Waits until the load has removed over ten more messages, and then fetches Ann's mail.
fn let_users_work(site: &Site) {
    let count = "$(grep -c removed /run/load)";
    let before = site.typed(&format!("printf %s {count}"));
    site.wait_for(
        &format!("[ {count} -gt $(({before} + 10)) ]; echo enough"),
        "enough",
    );

    site.typed(MPOP);
}

/// Compares the mailboxes with the deliveries and removals in the log of the load.
fn check_mailboxes(site: &Site, log: &str) {
    let subjects = |event: &str| {
        log.lines()
            .filter_map(|line| line.strip_prefix(event))
            .collect::<BTreeSet<_>>()
    };
    let deliveries = subjects("acknowledged ");
    let attempted_removals = subjects("removing ");
    let removals = subjects("removed ");

    let ann = site.typed("mail-users show ann");
    let bob = site.typed("mail-users show bob");
    assert!(unique_subjects(&ann).is_superset(&deliveries));
    assert!(unique_subjects(&bob).is_superset(&(&deliveries - &attempted_removals)));
    assert!(unique_subjects(&bob).is_disjoint(&removals));

    // A message that had come back would have been removed a second time.
    assert_eq!(log.matches("removed ").count(), removals.len());
    assert_eq!(unique_subjects(&site.typed(MPOP)), unique_subjects(&ann));
}

/// The subjects, which are the first word of each line. Panics if a subject occurs twice.
fn unique_subjects(lines: &str) -> BTreeSet<&str> {
    let subjects: BTreeSet<_> = lines
        .lines()
        .filter_map(|line| line.split(' ').next())
        .collect();
    assert_eq!(subjects.len(), lines.lines().count(), "{lines}");
    subjects
}
