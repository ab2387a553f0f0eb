//! Upgrades, removal, and the next installation.

use crate::machine::{DebianMachine, package};
use crate::setup::SETUP;

const CONFIGURATION: &str = "/etc/cassmail/cassmail.toml";

/// The number of the running process.
fn process(machine: &DebianMachine) -> String {
    machine.typed("systemctl is-active; cat /run/cassmail.pid")
}

#[test]
fn nothing_is_started_before_the_setup() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    let told = machine.typed("cat /run/systemctl.log");
    assert!(!told.contains("start"), "{told}");
    let shells = "getent passwd cassmail | cut -d : -f 6,7";
    assert_eq!(
        machine.typed(shells),
        "/var/lib/cassmail:/usr/sbin/nologin\n"
    );
}

#[test]
fn an_upgrade_restarts_the_service_only_if_it_accepts_the_configuration() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    machine.run(SETUP).assert_success();
    let first = process(&machine);
    machine.install();
    let second = process(&machine);
    assert_ne!(first, second);

    machine.typed(&format!("echo 'no_such_setting = 1' >> {CONFIGURATION}"));
    let said = machine.install();
    assert!(said.contains("no_such_setting"), "{said}");
    assert!(said.contains("cassmail was not restarted"), "{said}");
    assert_eq!(process(&machine), second);
}

#[test]
fn only_the_administrator_switches_the_backup_timer_on() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    let is_on = || {
        let link = "/etc/systemd/system/timers.target.wants/cassmail-backup.timer";
        machine.run(&format!("test -L {link}")).status.success()
    };
    machine.install();
    machine.run(SETUP).assert_success();
    machine.install();
    assert!(!is_on());
    machine.typed("systemctl enable --now cassmail-backup.timer");
    machine.install();
    assert!(is_on());
    machine.typed("dpkg --purge cassmail");
    assert!(!is_on());
}

/// The earlier version is the same program with the number that the first three releases had.
#[test]
fn an_upgrade_and_the_way_back_keep_accounts_and_restart_the_service() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    let package = package().display();
    machine.typed(&format!(
        "dpkg-deb --raw-extract {package} /run/old
        sed -i 's/^Version: .*/Version: 0.1.0/' /run/old/DEBIAN/control
        dpkg-deb -Zgzip -z1 --build /run/old /run/old.deb
        dpkg --install /run/old.deb 2>&1"
    ));
    machine.run(SETUP).assert_success();
    let first = process(&machine);
    let said = machine.typed(&format!("apt-get install --yes {package} 2>&1"));
    assert!(said.contains("1 upgraded, 0 newly installed"), "{said}");
    let second = process(&machine);
    let said = machine.typed("dpkg --install /run/old.deb 2>&1");
    assert!(said.contains("downgrading cassmail from "), "{said}");
    let third = process(&machine);
    assert!(first != second && second != third, "{first}{second}{third}");
    assert_eq!(
        machine.typed("cassmail account list"),
        "ann@clinic.example\n"
    );
}

#[test]
fn a_purge_removes_the_configuration_and_never_mail() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    machine.run(SETUP).assert_success();
    machine.typed("dpkg --remove cassmail");
    assert!(!machine.run("systemctl is-active").status.success());
    assert!(machine.file(CONFIGURATION).exists());
    let said = machine.typed("dpkg --purge cassmail 2>&1");
    let data = "/var/lib/cassmail/cassmail-data";
    assert!(
        said.contains(&format!("All mail is still in {data}")),
        "{said}"
    );
    assert!(machine.file(data).join("FORMAT").exists());
    for gone in [
        "/etc/cassmail",
        "/etc/letsencrypt/renewal-hooks/deploy/cassmail",
    ] {
        assert!(
            !machine.run(&format!("test -e {gone}")).status.success(),
            "{gone}"
        );
    }

    // The next setup finds the account, with its mail.
    machine.install();
    let said = machine.run(SETUP).assert_success().stderr;
    assert!(said.contains("ann@clinic.example exists already"), "{said}");
    assert_eq!(
        machine.typed("cassmail account list"),
        "ann@clinic.example\n"
    );
}

#[test]
fn a_package_that_is_installed_again_continues_as_before() {
    let Some(machine) = DebianMachine::new() else {
        return;
    };
    machine.install();
    machine.run(SETUP).assert_success();
    machine.typed("dpkg --remove cassmail");
    machine.install();
    machine.typed("systemctl is-active");
    assert_eq!(
        machine.typed("cassmail account list"),
        "ann@clinic.example\n"
    );
}
