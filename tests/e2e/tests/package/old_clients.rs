//! Programs send after `setup` and an import, with the settings that they had for the old server.

use cassmail_skip::skip;
use cassmail_testbed::library;

use crate::machine::{DebianMachine, until_listening};
use crate::setup::{CURL, SETUP};

const CONFIGURATION: &str = "/etc/cassmail/cassmail.toml";

/// A new server with the imported account of a shop, which has never logged in.
fn with_imported_shop() -> Option<DebianMachine> {
    let machine = DebianMachine::new()?;
    machine.install();
    machine.typed(SETUP);

    machine.typed(
        r#"echo '127.0.0.1 mail.clinic.example' >> /etc/hosts
        cat /etc/cassmail/fullchain.pem >> /etc/ssl/certs/ca-certificates.crt
        echo "shop@clinic.example:{SHA512-CRYPT}$(openssl passwd -6 'old secret 42')" |
            cassmail account import -"#,
    );
    Some(machine)
}

fn restart_after(machine: &DebianMachine, change: &str) {
    machine.typed(&format!(
        "{change}; systemctl restart cassmail {}",
        until_listening(995)
    ));
}

#[test]
fn mutt_sends_with_an_imported_hash_unless_scram_is_announced() {
    const MUTT: &str = r#"echo 'Your order is ready.' | HOME=/run mutt -F /dev/null \
        -e 'set from = shop@clinic.example smtp_pass = "old secret 42"' \
        -e 'set smtp_url = smtps://shop@mail.clinic.example' ann@clinic.example"#;
    let Some(machine) = with_imported_shop() else {
        return;
    };

    restart_after(
        &machine,
        &format!("sed -i.setup /^announce_scram/d {CONFIGURATION}"),
    );
    assert!(!machine.run(MUTT).status.success());
    for command in ["cassmail status", "cat /run/cassmail.log"] {
        let output = machine.typed(command);
        assert!(output.contains("login.announce_scram = false"), "{output}");
    }

    restart_after(
        &machine,
        &format!("mv {CONFIGURATION}.setup {CONFIGURATION}"),
    );
    assert!(!machine.typed("cassmail status").contains("SCRAM"));
    machine.typed(MUTT);
    let fetched = machine.typed(&format!("{CURL} pop3s://mail.clinic.example/1"));
    assert!(fetched.contains("Your order is ready."), "{fetched}");
}

#[test]
fn jakarta_mail_sends_without_a_port_if_logins_on_port_25_are_on() {
    let Some(jars) = library("jakarta-mail") else {
        return skip("Jakarta Mail is not installed");
    };
    let Some(machine) = with_imported_shop() else {
        return;
    };
    std::fs::write(machine.file("/run/Send.java"), include_str!("Send.java")).unwrap();
    let send = format!(
        "java -cp '{}/*' /run/Send.java shop@clinic.example 'old secret 42' ben@far.example",
        jars.display()
    );

    let refusal = machine.run(&send).stderr;
    assert!(refusal.contains("log in on port 465 or 587"), "{refusal}");

    restart_after(
        &machine,
        &format!("printf '[smtp]\\nlogin_on_mx = true\\n' >> {CONFIGURATION}"),
    );
    machine.typed(&send);
    let queue = machine.typed("cassmail queue list");
    assert!(queue.contains("far.example"), "{queue}");
}
