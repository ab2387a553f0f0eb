//! What Debian's own tools say about the package.

use cassmail_skip::skip;
use cassmail_testbed::installed;

use crate::machine::{DebianMachine, package, sendmail_package};

#[test]
fn lintian_has_no_complaints() {
    let Some(machine) = DebianMachine::with_program("lintian") else {
        return;
    };
    let check = format!(
        "lintian --allow-root --fail-on error,warning --tag-display-limit 0 {} {} 2>&1",
        package().display(),
        sendmail_package().display()
    );
    let said = machine.run(&check);
    let text = said.text();
    assert!(said.status.success(), "{text}");
}

#[test]
fn systemd_accepts_the_installed_units() {
    if !installed("systemd-analyze") || !installed("man") {
        return skip("systemd-analyze or man is not installed");
    }
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    let unit = "/usr/lib/systemd/system/cassmail*";
    // The verification also looks for the program and the manual page that the unit names.
    let verified = machine
        .run(&format!("systemd-analyze verify {unit}"))
        .assert_success();
    assert_eq!(verified.stderr, "");
}

#[test]
fn the_files_that_the_manual_names_are_installed() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    let named = machine.typed(
        "cd /usr/share/doc/cassmail/manual
        ls $(grep -ohE '/usr/share/cassmail/[a-z0-9-]+[.][a-z]+' *)",
    );
    for file in [
        "prometheus-rules.yaml",
        "grafana.json",
        "fail2ban-jail.conf",
    ] {
        assert!(named.contains(file), "{named}");
    }
}

#[test]
fn manual_pages_and_completions_are_found() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    let found = machine.typed(
        "man --where cassmail-account-add
        bash -euc '. /usr/share/bash-completion/completions/cassmail; complete -p cassmail'",
    );
    assert!(found.contains("/man1/cassmail-account-add.1"), "{found}");
    assert!(found.contains("_cassmail"), "{found}");
}
