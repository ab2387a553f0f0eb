//! Each optional part breaks in turn, while the server runs and before its start. Mail flows or is
//! deferred as the manual says, and `status` names the part until it is mended.

use cassmail_testbed::{ManualStep, manual_section};

use crate::certificates::PEBBLE;
use crate::machine::{DebianMachine, until_listening};
use crate::setup::SETUP;

/// Defines the commands of the test.
const TOOLS: &str = include_str!("optional_parts.sh");

/// How a part is broken and mended, what `status` says, and the reply to a file of a stranger.
const PARTS: [[&str; 4]; 8] = [
    ["take_port 80", "end port", "Port 0.0.0.0:80", "250"],
    ["take_port 443", "end port", "Port 0.0.0.0:443", "250"],
    ["take_port 9100", "end port", "admin.metrics_listen", "250"],
    ["end clamd", "begin_clamd", "virus scanner", "451"],
    [
        "signal STOP clamd",
        "signal CONT clamd",
        "virus scanner",
        "451",
    ],
    [
        "signal STOP rspamd",
        "signal CONT rspamd",
        "does not check mail",
        "451",
    ],
    ["touch /run/no-list", "rm /run/no-list", "block list", "250"],
    [
        "chown root $drop",
        "chown cassmail $drop",
        "drop folder",
        "250",
    ],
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
    for [broken, mended, words, code] in PARTS {
        // Plain mail says nothing about the virus scanner.
        let check = format!("gets {code}; soon says '{words}'; send text; says '{words}'");
        typed(&format!(
            "{broken}; {check}; restart; {check}; {mended}; soon is_well; gets 250"
        ));
    }
    typed("send virus | grep 550");
    typed(&[PEBBLE, &until_listening(14000)].concat());
    typed(
        "curl -sk https://localhost:15000/roots/0 | cat - /run/pebble.pem >> $authorities
        restart; renew; soon lacks certificate
        kill $(pgrep -x pebble); renew
        soon sh -c 'cassmail certificate list | grep \"cannot be reached\"'; gets 250",
    );
}
