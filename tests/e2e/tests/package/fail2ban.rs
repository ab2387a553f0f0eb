//! The filter for fail2ban, with the real program and the real log.

use crate::machine::{DebianMachine, until_listening};
use crate::setup::SETUP;

/// Logs in to both protocols, also with names that imitate lines of the log.
const CLIENT: &str = include_str!("logins.py");

/// A journal that reads nothing from the kernel, and gets the log of the service.
const JOURNAL: &str = r"
    printf '[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\n' > /etc/systemd/journald.conf
    [ -s /etc/machine-id ] || tr -d - < /proc/sys/kernel/random/uuid > /etc/machine-id
    rm -rf /var/log/journal
    /lib/systemd/systemd-journald > /run/journald.log 2>&1 &
    for try in $(seq 300); do [ -S /run/systemd/journal/stdout ] && break; sleep 0.1; done
    systemd-cat --identifier cassmail cat /run/cassmail.log
    for try in $(seq 300); do journalctl --quiet | grep -q 'store closed' && break; sleep 0.1; done
    journalctl --quiet --all --identifier cassmail > /run/syslog";

/// The addresses from which the client sends a wrong name or password, in its order.
const GUESSERS: &str = "127.0.0.11\n127.0.0.12\n127.0.0.13\n::1\n\
    127.0.0.21\n127.0.0.22\n127.0.0.23\n127.0.0.24\n127.0.0.25\n127.0.0.26\n";

#[test]
fn failed_logins_are_found_in_the_log_for_people() {
    finds_only_the_guessers("human");
}

#[test]
fn failed_logins_are_found_in_the_json_log() {
    finds_only_the_guessers("json");
}

fn finds_only_the_guessers(format: &str) {
    let Some(machine) = DebianMachine::with_program("fail2ban") else {
        return;
    };
    machine.install();
    machine.run(&format!("{SETUP} --no-start")).assert_success();
    machine.typed(&format!(
        "export CASSMAIL_LOG__FORMAT={format} CASSMAIL_LOGIN__FAILURE_DELAY=0s
        systemctl start cassmail{}",
        until_listening(995)
    ));
    std::fs::write(machine.file("/run/logins.py"), CLIENT).expect("free disk space");
    machine.typed("python3 /run/logins.py; systemctl stop cassmail");
    machine.typed(JOURNAL);
    let log = machine.typed("cat /run/cassmail.log");
    assert!(log.matches("203.0.113.9").count() >= 6, "{log}");
    // The service is in no unit here.
    let journal = "--journalmatch SYSLOG_IDENTIFIER=cassmail systemd-journal";
    for source in ["/run/cassmail.log", "/run/syslog", journal] {
        let found = machine.typed(&format!("fail2ban-regex --out ip {source} cassmail"));
        assert_eq!(found, GUESSERS, "{source}:\n{log}");
    }
}

#[test]
fn fail2ban_accepts_the_jail() {
    let Some(machine) = DebianMachine::with_program("fail2ban") else {
        return;
    };
    machine.install();
    // Debian enables a jail for sshd, which has no log here.
    let jails = machine.typed(
        "rm /etc/fail2ban/jail.d/*
        cp /usr/share/cassmail/fail2ban-jail.conf /etc/fail2ban/jail.d/cassmail.conf
        fail2ban-client --test; fail2ban-client -d",
    );
    for part in ["['start', 'cassmail']", "_SYSTEMD_UNIT=cassmail.service"] {
        assert!(jails.contains(part), "{jails}");
    }
}
