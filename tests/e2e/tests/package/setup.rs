//! `cassmail setup` after the installation.

use crate::machine::{DebianMachine, until_listening};

/// As a script calls it.
pub(crate) const SETUP: &str = "echo 'three blue trams' | \
     cassmail setup --domain Clinic.Example --account ann --password-stdin";

/// With the certificate that `setup` has created. Ann logs in without her domain.
pub(crate) const CURL: &str = "curl --silent --show-error --cacert /etc/cassmail/fullchain.pem \
     --connect-to mail.clinic.example::127.0.0.1: --user 'ann:three blue trams'";

#[test]
fn a_new_server_delivers_mail_over_tls_after_one_command() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    let ended = machine.run(SETUP).assert_success();
    let said = &ended.stderr;
    for expected in [
        "ports 25, 110, 143, 465, 587, 993, 995: free",
        "cassmail domain quota clinic.example --size 5GiB",
        "certbot certonly --standalone -d mail.clinic.example",
        "the server runs",
    ] {
        assert!(said.contains(expected), "{said}");
    }
    let records = ended.text();
    assert!(records.contains("10 mail.clinic.example."), "{records}");

    let fetched = machine.typed(&format!(
        "printf 'Subject: Rota\\r\\n\\r\\nYou are on duty.\\r\\n' > /run/rota
        {CURL} --mail-from ann@clinic.example --mail-rcpt ann@clinic.example \
            --upload-file /run/rota smtps://mail.clinic.example
        {CURL} pop3s://mail.clinic.example/1"
    ));
    assert!(
        fetched.ends_with("\r\n\r\nYou are on duty.\r\n"),
        "{fetched}"
    );
    // Commands find the configuration, and root may use the socket of the service.
    assert_eq!(
        machine.typed("cassmail account list"),
        "ann@clinic.example\n"
    );
    let refused = machine.run("runuser -u daemon -- cassmail account list");
    assert_eq!(refused.status.code(), Some(77), "{refused:?}");
    assert!(refused.stderr.contains("sudo cassmail"), "{refused:?}");
}

#[test]
fn a_server_is_set_up_without_imap_if_another_program_has_its_port() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    let other = "setsid python3 -m http.server 143 > /dev/null 2>&1 < /dev/null &";
    machine.typed(&format!("{other}{}", until_listening(143)));

    let said = machine.run(SETUP).assert_success().stderr;

    assert!(
        said.contains("IMAP: off, since port 143 is in use"),
        "{said}"
    );
    machine.typed(&format!("{CURL} pop3s://mail.clinic.example"));
}

/// As in a container.
#[test]
fn without_systemd_the_server_starts_as_setup_says() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    machine.typed("rmdir /run/systemd/system");
    let said = machine.run(SETUP).assert_success().stderr;
    let typed = said.lines().find(|line| line.contains("setpriv"));
    let typed = typed.expect("setup says how to start the server").trim();
    let ready = until_listening(995);
    let listed = machine.typed(&format!(
        "setsid {typed} > /run/cassmail.log 2>&1 < /dev/null &
        {ready}
        {CURL} pop3s://mail.clinic.example
        cassmail account list"
    ));
    assert!(listed.ends_with("ann@clinic.example\n"), "{listed}");
}

#[test]
fn an_existing_configuration_is_never_changed() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    let file = "/etc/cassmail/cassmail.toml";
    machine.typed(&format!("mkdir /etc/cassmail; echo '# mine' > {file}"));
    let refused = machine.run(SETUP);
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    assert!(refused.stderr.contains("exists already"), "{refused:?}");
    assert_eq!(machine.typed(&format!("cat {file}")), "# mine\n");
}

#[test]
fn a_mistake_in_an_option_is_named_and_changes_nothing() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    for (options, reason) in [
        (
            "--domain ann@clinic.example",
            "--domain: ann@clinic.example is an address",
        ),
        ("--domain 'my clinic'", "--domain: my clinic: "),
        ("--account ann", "--domain is missing"),
    ] {
        let refused = machine.run(&format!("cassmail setup {options} --password-stdin"));
        assert_eq!(refused.status.code(), Some(2), "{refused:?}");
        assert!(refused.stderr.contains(reason), "{refused:?}");
    }
    // The password is the last answer.
    let refused = machine.run(&SETUP.replace("three blue trams", "short"));
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    assert!(
        refused.stderr.contains("at least 8 characters"),
        "{refused:?}"
    );
    assert!(!machine.file("/etc/cassmail/cassmail.toml").exists());
    // Repeated with a longer one, it goes on from there.
    machine.run(SETUP).assert_success();
}

#[test]
fn certificates_are_not_ordered_beside_a_web_server() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    let web_server = "cd /run; setsid python3 -m http.server 80 > /dev/null 2>&1 < /dev/null &";
    machine.typed(&[web_server, &until_listening(80)].concat());
    let refused = machine.run(&format!("{SETUP} --accept-acme-terms"));
    assert_eq!(refused.status.code(), Some(69), "{refused:?}");
    assert!(refused.stderr.contains("port 80 is in use"), "{refused:?}");

    let answers = [
        "clinic.example",
        "",
        "",
        "three blue trams",
        "three blue trams",
    ];
    let shown = machine.run_in_terminal("/", "cassmail setup", &answers);
    let shown = String::from_utf8(shown.assert_success().stdout).unwrap();
    assert!(shown.contains("certbot certonly -d "), "{shown}");
}

/// Most Debian machines have Exim for the messages of the system.
#[test]
fn exim_on_port_25_is_named_with_the_command_that_stops_it() {
    let Some(machine) = DebianMachine::with_program("exim4-daemon-light") else {
        return;
    };
    machine.install();
    machine.typed(&["update-exim4.conf\nexim4 -bd", &until_listening(25)].concat());
    let refused = machine.run(SETUP);
    assert_eq!(refused.status.code(), Some(69), "{refused:?}");
    let advice = "systemctl disable --now exim4";
    assert!(
        refused.stderr.contains("port 25 is in use by"),
        "{refused:?}"
    );
    assert!(refused.stderr.contains(advice), "{refused:?}");
    assert!(!machine.file("/etc/cassmail").exists());
}
