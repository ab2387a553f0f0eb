//! Each optional part breaks in turn, while the server runs and before its start. Mail flows or is
//! deferred as the manual says, and `status` names the part until it is fixed.

use cassmail_testbed::{ManualStep, manual_section};

use crate::certificates::PEBBLE;
use crate::machine::{DebianMachine, until_listening};
use crate::setup::SETUP;

/// Defines the commands of the test.
const TOOLS: &str = include_str!("optional_parts.sh");

/// One way in which an optional part fails.
struct Failure {
    /// The command that breaks the part.
    cause: &'static str,
    /// The command that fixes the part.
    fix: &'static str,
    /// The words by which `cassmail status` names the failure.
    status: &'static str,
    /// The SMTP reply code for incoming mail with an attachment during the failure.
    reply: &'static str,
}

const FAILURES: [Failure; 8] = [
    Failure {
        cause: "take_port 80",
        fix: "end port",
        status: "Port 0.0.0.0:80",
        reply: "250",
    },
    Failure {
        cause: "take_port 443",
        fix: "end port",
        status: "Port 0.0.0.0:443",
        reply: "250",
    },
    Failure {
        cause: "take_port 9100",
        fix: "end port",
        status: "admin.metrics_listen",
        reply: "250",
    },
    Failure {
        cause: "end clamd",
        fix: "begin_clamd",
        status: "virus scanner",
        reply: "451",
    },
    Failure {
        cause: "signal STOP clamd",
        fix: "signal CONT clamd",
        status: "virus scanner",
        reply: "451",
    },
    Failure {
        cause: "signal STOP rspamd",
        fix: "signal CONT rspamd",
        status: "does not check mail",
        reply: "451",
    },
    Failure {
        cause: "touch /run/no-list",
        fix: "rm /run/no-list",
        status: "block list",
        reply: "250",
    },
    Failure {
        cause: "chown root $drop",
        fix: "chown cassmail $drop",
        status: "drop folder",
        reply: "250",
    },
];

#[test]
fn no_optional_part_stops_mail_or_fails_in_silence() {
    let Some(machine) = DebianMachine::with_program("rspamd") else {
        return;
    };
    let typed = |lines: &str| machine.typed(&format!("{TOOLS}\nset -x\n{lines}"));

    machine.install();
    std::fs::write(
        machine.file("/run/world.py"),
        include_str!("optional_parts.py"),
    )
    .expect("free disk space");
    typed(&format!(
        "{SETUP} --accept-acme-terms --acme-directory https://localhost:14000/dir --no-start"
    ));
    for step in manual_section("manual/incoming-mail.md", "rspamd") {
        if let ManualStep::Write { file, text } = step
            && file.ends_with("antivirus.conf")
        {
            typed(&format!("cat > {file} << 'END'\n{text}END"));
        }
    }
    typed("prepare; restart; soon is_well; soon says 'no new certificate'; gets 250");

    for Failure {
        cause,
        fix,
        status,
        reply,
    } in FAILURES
    {
        // Plain text does not reach the virus scanner, so it must not clear the status.
        let check = format!("gets {reply}; soon says '{status}'; send text; says '{status}'");
        typed(&format!(
            "{cause}; {check}; restart; {check}; {fix}; soon is_well; gets 250"
        ));
    }
    typed("send virus | grep 550");

    // The CA comes up, issues a certificate, and goes down again.
    typed(&[PEBBLE, &until_listening(14000)].concat());
    typed(
        "curl -sk https://localhost:15000/roots/0 | cat - /run/pebble.pem >> $authorities
        restart; renew; soon lacks certificate
        kill $(pgrep -x pebble); renew
        soon sh -c 'cassmail certificate list | grep \"cannot be reached\"'; gets 250",
    );
}
