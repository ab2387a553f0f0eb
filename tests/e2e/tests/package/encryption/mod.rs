//! Encryption of stored mail on an installed server.

mod markers;

use cassmail_testbed::{ManualStep, faketime, manual_section};

pub(crate) use self::markers::{Markers, kinds_in, new_prefix, prepare_markers};
use crate::machine::{DebianMachine, until_listening};
use crate::setup::SETUP;
use crate::user::User;

const DATA_FOLDER: &str = "/var/lib/cassmail/cassmail-data";

/// The key IDs of the manual, in the order of their lines.
const MANUAL_IDS: [&str; 2] = ["7f3a91c2", "05d8e6b4"];

fn new_server() -> Option<DebianMachine> {
    let machine = DebianMachine::new()?;
    machine.install();
    machine.run(SETUP).assert_success();
    Some(machine)
}

/// Types a section of the manual with the IDs of this machine's keys.
fn follow(machine: &DebianMachine, user: &User<'_>, heading: &str) {
    for mut step in manual_section("manual/encryption.md", heading) {
        if let ManualStep::Run { command, output } = &mut step {
            let ids = machine.typed("cassmail encryption status 2> /dev/null | cut -f 1");
            for (manual_id, id) in MANUAL_IDS.iter().zip(ids.lines()) {
                *command = command.replace(manual_id, id);
                *output = output.replace(manual_id, id);
            }
        }
        user.follow(&step);
    }
}

#[test]
fn a_key_is_used_changed_and_retired_as_the_manual_describes() {
    let Some(machine) = new_server() else {
        return;
    };
    let user = User::of(&machine);
    follow(&machine, &user, "Turn it on");
    follow(&machine, &user, "Change the key");
    let permissions = machine.typed("stat -c '%a %U:%G' /etc/cassmail/mail-keys");
    assert_eq!(permissions, "640 root:cassmail\n");

    machine.typed(&format!(
        "LD_PRELOAD={} FAKETIME=+25h FAKETIME_DONT_FAKE_MONOTONIC=1 systemctl restart cassmail\n{}",
        faketime().expect("libfaketime is installed").display(),
        until_listening(465)
    ));
    follow(&machine, &user, "Retire a key");
    follow(&machine, &user, "Backups");
    let states = machine.typed("cassmail encryption status 2> /dev/null | cut -f 2");
    assert_eq!(states, "retired\ncurrent\n");
}

#[test]
fn a_purge_keeps_the_keys_and_the_next_setup_needs_them() {
    let Some(machine) = new_server() else {
        return;
    };
    follow(&machine, &User::of(&machine), "Turn it on");

    let purge = machine.typed("dpkg --purge cassmail 2>&1");
    assert!(
        purge.contains("need the keys in /etc/cassmail/mail-keys"),
        "{purge}"
    );

    machine.typed("mv /etc/cassmail/mail-keys /run");
    machine.install();
    let refusal = machine.run(&format!("exec 2>&1\n{SETUP}"));
    assert!(!refusal.status.success());
    assert!(
        refusal.text().contains("store.mail_key_file"),
        "{}",
        refusal.text()
    );

    machine.typed("mv /run/mail-keys /etc/cassmail");
    machine.run(SETUP).assert_success();
    assert!(
        machine
            .typed("cassmail status")
            .contains("new mail is encrypted")
    );
}

#[test]
fn no_segment_or_backup_shows_encrypted_mail() {
    let Some(machine) = new_server() else {
        return;
    };
    let markers = Markers::store(&machine);
    machine.typed("cassmail store backup /var/lib/cassmail/copy; systemctl stop cassmail");

    for folder in [DATA_FOLDER, "/var/lib/cassmail/copy"] {
        markers.assert_hidden_in(folder);
        markers.assert_readable_with_key(&format!("embedded {folder}"));
    }
}
