//! A move from the embedded store while mail comes and goes.

use std::collections::BTreeSet;

use super::site::{SETUP_PAGE, Site};
use crate::setup::SETUP;

/// Ann keeps her mail on the server. Prints the subjects of all that she has ever downloaded.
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
    let let_users_work = || {
        let count = "$(grep -c removed /run/load)";
        let before = site.typed(&format!("printf %s {count}"));
        site.wait_for(
            &format!("[ {count} -gt $(({before} + 10)) ]; echo enough"),
            "enough",
        );
        site.typed(MPOP);
    };
    let_users_work();
    site.follow(SETUP_PAGE, "Move from one machine");
    let_users_work();
    let shown = site.typed("cassmail --config /etc/cassmail/cluster.toml store status");
    assert!(shown.contains("cassandra"), "{shown}");
    let wrong = site.run(&format!(
        "{LAST_PASS}/move --to cassandra:/etc/cassmail/cluster.toml"
    ));
    assert!(wrong.stderr.contains("is a backup"), "{wrong:?}");
    site.follow(SETUP_PAGE, "The last pass");
    let again = site.run(&format!(
        "{LAST_PASS}/cassmail-data --to cassandra:/etc/cassmail/cassmail.toml"
    ));
    assert!(again.stderr.contains("runs on the target"), "{again:?}");
    let_users_work();

    let log = site.wait_for("touch /run/stop; cat /run/load", "stopped");
    let [acknowledged, removing, removed] =
        ["acknowledged ", "removing ", "removed "].map(|word| {
            let subjects = log.lines().filter_map(|line| line.strip_prefix(word));
            subjects.collect::<BTreeSet<_>>()
        });
    let [ann, bob] = ["ann", "bob"].map(|user| site.typed(&format!("mail-users show {user}")));
    assert!(each_once(&ann).is_superset(&acknowledged));
    assert!(each_once(&bob).is_superset(&(&acknowledged - &removing)));
    assert!(each_once(&bob).is_disjoint(&removed));
    // A message that had come back would have been removed a second time.
    assert_eq!(log.matches("removed ").count(), removed.len());
    assert_eq!(each_once(&site.typed(MPOP)), each_once(&ann));
    site.start_smarthost();
    site.wait_for_waiting_mail();
}

/// The first words of all lines, none of which may occur twice.
fn each_once(lines: &str) -> BTreeSet<&str> {
    let subjects: BTreeSet<_> = lines
        .lines()
        .filter_map(|it| it.split(' ').next())
        .collect();
    assert_eq!(subjects.len(), lines.lines().count(), "{lines}");
    subjects
}
