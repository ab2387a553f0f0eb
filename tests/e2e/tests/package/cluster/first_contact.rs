//! The first steps on a cluster: trying cassmail, `setup`, and adding a second server.

use cassmail_testbed::{ManualStep, manual_section};

use super::site::{HOST, SETUP_PAGE, Site, for_this_site};
use crate::setup::SETUP;

#[test]
fn a_stock_node_carries_a_first_mail_after_one_command() {
    carry_a_first_mail("5.0");
}

#[test]
fn a_stock_node_of_4_1_carries_a_first_mail_after_one_command() {
    carry_a_first_mail("4.1");
}

fn carry_a_first_mail(version: &str) {
    let Some(site) = Site::start(&format!("1x1 --stock --version {version}")) else {
        return;
    };

    let [ManualStep::Run { command, .. }] = &manual_section(SETUP_PAGE, "Try it")[..] else {
        panic!("more than one command");
    };
    let command = for_this_site(command);
    site.typed(&format!(
        "TMPDIR=/run setsid {command} > /run/dev 2>&1 < /dev/null & sleep 1"
    ));
    let introduction = site.wait_for("cat /run/dev", "a 250 means less");

    let curl_commands: Vec<_> = introduction
        .lines()
        .filter(|line| line.contains("curl "))
        .collect();
    assert!(site.typed(&curl_commands.join("\n")).contains("It works."));
}

#[test]
fn setup_names_all_problems_and_a_second_server_joins() {
    let Some(site) = Site::start("1x1 --sync periodic") else {
        return;
    };

    let assert_setup_refuses = |problems: [&str; 2]| {
        let files = site.typed("ls /etc/cassmail");
        let result = site.run(&format!("{SETUP} --cassandra {HOST}"));
        assert!(
            problems
                .iter()
                .all(|problem| result.stderr.contains(problem)),
            "{result:?}"
        );
        assert_eq!(site.typed("ls /etc/cassmail"), files);
    };

    // The first server meets an unsafe commit log and a missing permission.
    site.typed(
        "mkdir -p /etc/cassmail; echo cassmail > /etc/cassmail/cassandra-password
        lab cql 1 'REVOKE CREATE ON ALL KEYSPACES FROM cassmail'
        # Cassandra caches permissions.
        nodetool invalidatepermissionscache",
    );
    let grant = "GRANT CREATE ON ALL KEYSPACES TO cassmail";
    assert_setup_refuses(["commitlog_sync: batch", grant]);

    site.typed(&format!(
        "lab cql 1 '{grant}'; lab stop; lab start 1x1; {SETUP} --cassandra {HOST}"
    ));
    site.wait_until_mail_flows();
    site.typed(
        "runuser -u cassmail -- \
         $(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/cassmail-scrub.service)",
    );

    // The same machine plays the second server, at first without the cluster's secrets.
    site.typed(
        "systemctl stop cassmail; rm -r /var/lib/cassmail
        cp -r /etc/cassmail /run/first; cd /etc/cassmail; rm *.toml *.pem *-secret
        echo of-another-cluster > salt-secret",
    );
    assert_setup_refuses(["store-secret: missing", "salt-secret: differs"]);

    site.typed("cp /run/first/*-secret /etc/cassmail");
    site.follow(SETUP_PAGE, "Further servers");
    assert_eq!(site.typed("mail-users show ann").lines().count(), 1);

    site.typed("lab cql 1 'REVOKE ALL ON KEYSPACE cassmail FROM cassmail'");
    site.typed("lab cql 1 'REVOKE ALL ON cassmail.meta FROM cassmail'");
    site.wait_for(
        "cassmail store migrate",
        "GRANT ALL PERMISSIONS ON KEYSPACE cassmail",
    );
}
