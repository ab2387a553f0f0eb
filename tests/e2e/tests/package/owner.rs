//! Commands of root on the store of the service's user.

use crate::machine::DebianMachine;
use crate::setup::SETUP;
use crate::user::User;

/// A server that is set up and has never run.
fn stopped() -> Option<DebianMachine> {
    let machine = DebianMachine::new()?;
    machine.install();
    machine.run(&format!("{SETUP} --no-start")).assert_success();
    Some(machine)
}

#[test]
fn the_store_stays_that_of_the_service_and_named_files_are_those_of_root() {
    let Some(machine) = stopped() else {
        return;
    };
    let shown = User::of(&machine).typed(
        "echo 'ben@clinic.example,seven red boats' | sudo install -m 0600 /dev/stdin people.csv
        sudo cassmail account import people.csv
        sudo cassmail account export exported
        sudo install -m 0600 /etc/cassmail/cassmail.toml own.toml
        sudo cassmail store backup /var/lib/cassmail/series --keep 1
        sudo cassmail copy --from embedded:/var/lib/cassmail/cassmail-data \
            --to embedded:/var/lib/cassmail/copy
        sudo cassmail store salvage --force --data /var/lib/cassmail/copy
        sudo cassmail --config own.toml account list
        stat --format '%U %a' exported",
    );
    let end = "ann@clinic.example\nben@clinic.example\nroot 600\n";
    assert!(shown.ends_with(end), "{shown}");
    assert_eq!(machine.typed("find /var/lib/cassmail ! -user cassmail"), "");
}

#[test]
fn commands_at_the_same_time_wait_for_each_other() {
    let Some(machine) = stopped() else {
        return;
    };
    let listed = machine.typed(
        "for name in a b c; do cassmail domain add $name.example & done; wait
        cassmail domain list | cut -f 1",
    );
    assert_eq!(listed, "a.example\nb.example\nc.example\nclinic.example\n");
}

#[test]
fn the_configuration_is_checked_with_the_user_and_the_groups_of_the_service() {
    let Some(machine) = stopped() else {
        return;
    };
    let refusal = || {
        let checked = machine.run("cassmail config check");
        assert_eq!(checked.status.code(), Some(78), "{checked:?}");
        assert!(checked.stderr.contains("as user cassmail: "), "{checked:?}");
        checked.stderr
    };
    machine.typed("groupadd keys; chgrp keys /etc/cassmail/privkey.pem");
    assert!(refusal().contains("privkey.pem: Permission denied"));
    machine.typed("usermod --append --groups keys cassmail; cassmail config check");

    // Tools such as Ansible check a draft that only root can read.
    let draft = "install -m 0600 /etc/cassmail/cassmail.toml /run/draft
        cassmail config check --config /run/draft 2>&1";
    let said = machine.typed(draft);
    assert!(said.contains("cassmail cannot read /run/draft"), "{said}");
    machine.typed("chmod 0600 /etc/cassmail/cassmail.toml");
    assert!(refusal().contains("cassmail.toml: Permission denied"));
}
