//! The scripts of Dovecot's imaptest. The player names what is left out, with the reasons.

use cassmail_skip::{NO_PUBLIC_SUITES, skip};
use cassmail_testbed::{PASSWORD, Port, settings};

use super::at_port;
use crate::endpoint::{IMAPS, run_successfully};

#[test]
fn the_scripts_of_imaptest_pass() {
    let Some(suites) = settings::public_suites() else {
        return skip(NO_PUBLIC_SUITES);
    };

    at_port(IMAPS, "python3", |client, other_node| {
        let mut command = client.command("python3");
        command.args(["-c", include_str!("imaptest_player.py")]);
        command.arg(suites.join("imap/imaptest"));
        command.args([&client.endpoint.address(), PASSWORD]);
        command.args([client.port(), other_node.port(Port::Imaps)].map(|port| port.to_string()));

        let report = run_successfully(&mut command, b"").text();
        let passed = report.lines().filter(|line| line.ends_with(": passed"));
        assert_eq!(passed.count(), 41, "{report}");
    });
}
