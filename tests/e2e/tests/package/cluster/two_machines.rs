//! Types "Two machines", and kills each of them in turn while mbsync is in use.

use cassmail_testbed::{ManualStep, manual_section};

use super::site::{ANSWERS, Site, for_this_site};

const PAGE: &str = "manual/two-machines.md";

/// Installs the commands that stand in for two machines and a laptop.
const TOOLS: &str = include_str!("two_machines.sh");

fn set_up_second_machine(site: &Site) {
    site.typed(
        "install -d -m 755 /run/second /run/second/etc
        install -d -m 750 -o cassmail -g cassmail /run/second/lib
        cd /etc/cassmail
        cp -a cassandra-password store-secret salt-secret /run/second/etc",
    );
    let [ManualStep::Run { command, .. }] = &manual_section(PAGE, "The second machine")[..] else {
        panic!("one command joins the second machine");
    };

    let command = for_this_site(command).replace("sudo ", "on-second-server ");
    let answers = [ANSWERS[1], ANSWERS[3]];
    let joined = site.run_in_terminal("/", &format!("{command} --no-start"), &answers);
    joined.assert_success();
}

/// Runs mbsync until it succeeds, and has exactly these messages, each with its flags.
#[track_caller]
fn synchronize(site: &Site, expected: &str) {
    site.wait_for(
        "laptop sync && echo \"[$(laptop list)]\"",
        &format!("[{expected}]"),
    );
}

#[test]
fn either_machine_may_fail_and_mbsync_continues_on_the_other() {
    let Some(site) = Site::start("2x1") else {
        return;
    };
    site.typed(TOOLS);
    site.follow(PAGE, "Prepare Cassandra");
    site.follow(PAGE, "The first machine");
    set_up_second_machine(&site);
    site.typed("systemctl stop cassmail; machine start 1; machine start 2");

    site.wait_for("laptop send 0 && echo sent", "sent");
    let mut expected = "INBOX:0:".to_owned();
    synchronize(&site, &expected);

    for (number, after) in [
        (1, "INBOX:0:S INBOX:1: Sent:1:S"),
        (2, "INBOX:0:S INBOX:1:S INBOX:2: Sent:1:S Sent:2:S"),
    ] {
        site.typed(&format!("machine kill {number}"));
        site.wait_for(&format!("laptop send {number} && echo sent"), "sent");
        site.typed(&format!("laptop read {}; laptop save {number}", number - 1));
        after.clone_into(&mut expected);
        synchronize(&site, &expected);

        site.typed(&format!("lab up {number}; machine start {number}"));
        site.wait_for("machine status", "ready ready.");
        site.follow(PAGE, "After an outage");
        synchronize(&site, &expected);
    }

    // The servers have what the laptop shows.
    site.typed("rm -r /run/laptop/mail /run/laptop/.mbsync");
    synchronize(&site, &expected);
}
