//! A move from the real Apache James, which has its users and mappings in the same Cassandra.

use std::path::Path;

use cassmail_skip::skip;
use cassmail_testbed::{ManualStep, is_alike, library, manual_section};

use super::site::{HOST, Site, for_this_site};
use crate::machine::{DebianMachine, until_listening};
use crate::setup::SETUP;

/// Cassandra as James has it, with the only setting that cassmail requires.
const CLUSTER: &str = "1x1 --stock --version 4.1 --yaml 'commitlog_sync: batch' \
                       --yaml 'commitlog_sync_period: 0ms'";

/// The ports of a mail server on the machine of the test.
#[derive(Clone, Copy)]
struct Ports {
    smtp: u16,
    pop3s: u16,
}

const JAMES: Ports = Ports {
    smtp: 1025,
    pop3s: 1995,
};
const CASSMAIL: Ports = Ports {
    smtp: 25,
    pop3s: 995,
};

/// Shell lines that set the variables of the scripts; `None` if James is not installed.
fn variables() -> Option<String> {
    let Some(james) = library("james") else {
        skip("James is not installed");
        return None;
    };
    let sources = Path::new("tests/package/cluster/james")
        .canonicalize()
        .unwrap();
    Some(format!(
        "james='{}' sources='{}' cassandra={HOST}\n",
        james.display(),
        sources.display()
    ))
}

#[test]
fn each_hash_of_james_accepts_only_its_password_after_a_rename() {
    let (Some(variables), Some(machine)) = (variables(), DebianMachine::new()) else {
        return;
    };
    machine.install();
    machine.typed(SETUP);
    machine.typed(&format!(
        r#"sed -i '/^.login.$/a failure_delay = "0s"\nlongest_delay = "0s"' \
            /etc/cassmail/cassmail.toml
        systemctl restart cassmail {}"#,
        until_listening(995)
    ));

    let output = machine.typed(&format!(
        r#"{variables}
        cassmail domain add old.example
        java -cp "$james/jars/*" "$sources/Hashes.java" |
            cassmail account import - --domain old.example
        cassmail domain rename old.example new.example --yes
        python3 "$sources/logins.py" $(cassmail account list --domain new.example)"#
    ));

    assert!(output.ends_with("88 users\n"), "{output}");
}

#[test]
fn users_aliases_and_mail_move_as_the_manual_describes() {
    let (Some(variables), Some(site)) = (variables(), Site::start(CLUSTER)) else {
        return;
    };
    site.typed(&(variables + include_str!("start.sh")));
    site.wait_for("cat /run/james/log", "James is ready");
    site.typed(include_str!("users.sh"));
    site.typed(&format!(
        "{} --cassandra {HOST}",
        SETUP.replace("ann", "admin")
    ));

    // Ann and Ben have fetched one message from James, and not yet the second.
    send_to_team_on_james(&site, 1);
    for user in ["ann", "ben"] {
        assert_eq!(fetch(&site, JAMES, user), "team-1");
    }
    send_to_team_on_james(&site, 2);

    // Ann moves with her first login, and removes a message. Ben is on holiday.
    follow(&site, "From Apache James");
    assert_eq!(fetch(&site, CASSMAIL, "ann"), "team-2");
    curl_as_ann(&site, "--request 'DELE 1' --head");
    follow(&site, "The remaining mailboxes");
    assert_eq!(site.typed("cat /run/failed.txt"), "");
    assert_eq!(curl_as_ann(&site, "--request UIDL").trim(), "1 2");
    assert_eq!(fetch(&site, CASSMAIL, "ben"), "team-2");

    for address in ["office", "team", "carl"] {
        send(&site, CASSMAIL, address, 3);
    }
    assert_eq!(fetch(&site, CASSMAIL, "ann"), "office-3 team-3");
    assert_eq!(fetch(&site, CASSMAIL, "ben"), "team-3 carl-3");
    assert_eq!(fetch(&site, CASSMAIL, "carl"), "");
}

/// Types a section of the manual. Where that shows output, a command has to print exactly that.
fn follow(site: &Site, heading: &str) {
    for step in manual_section("manual/moving.md", heading) {
        let ManualStep::Run { command, output } = step else {
            panic!("{step:?}");
        };
        let url = "pop3s://james.clinic.example";
        let command = for_this_site(&command).replace(url, &format!("{url}:{}", JAMES.pop3s));

        let printed = site.typed(&format!("cd /run; exec 2>&1; {command}"));
        assert!(
            output.is_empty() || is_alike(&output, &printed),
            "{command}\n{printed}"
        );
    }
}

/// Sends a message whose body is its address and a number.
fn send(site: &Site, server: Ports, address: &str, number: u32) {
    site.typed(&format!(
        "printf 'From: dora@far.example\\r\\n\\r\\nbody {address}-{number}\\r\\n' |
        curl --silent --show-error --mail-from dora@far.example --upload-file - \
            --mail-rcpt {address}@clinic.example smtp://127.0.0.1:{}/far.example",
        server.smtp
    ));
}

/// James delivers in the background, so this waits until both members have `number` messages.
fn send_to_team_on_james(site: &Site, number: u32) {
    send(site, JAMES, "team", number);
    for user in ["ann", "ben"] {
        let url = format!("127.0.0.1:8000/users/{user}@clinic.example/mailboxes/INBOX");
        site.wait_for(
            &format!("echo \"[$(curl --silent {url}/messageCount)]\""),
            &format!("[{number}]"),
        );
    }
}

/// The bodies of the messages that are new to a user's mpop, which leaves them on the server.
/// Without `--auth`, mpop would take the greeting of James for an offer of APOP.
fn fetch(site: &Site, server: Ports, user: &str) -> String {
    let bodies = site.typed(&format!(
        ": > /run/fetched
        mpop --quiet --host=127.0.0.1 --port={} --tls --tls-starttls=off --tls-certcheck=off \
            --user={user}@clinic.example --passwordeval='echo old secret of {user}' \
            --auth=user --keep --uidls-file=/run/seen-by-{user} --delivery=mbox,/run/fetched
        sed -n 's/^body //p' /run/fetched",
        server.pop3s
    ));
    bodies.trim_end().replace('\n', " ")
}

fn curl_as_ann(site: &Site, options: &str) -> String {
    site.typed(&format!(
        "curl --silent --show-error --insecure --user 'ann:old secret of ann' {options} \
         pop3s://127.0.0.1"
    ))
}
