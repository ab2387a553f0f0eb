//! Folders with wrong permissions or owners.

use cassmail_skip::skip;
use cassmail_testbed::installed;

use crate::backup::{CASSMAIL, CONFIGURATION, furnish};
use crate::file::{SHIPPED, Unit};
use crate::machine::TestMachine;

#[test]
fn a_read_only_data_folder_is_refused_without_data_loss() {
    let Some(machine) = TestMachine::with(CONFIGURATION) else {
        return;
    };
    let service = machine.start(&Unit::shipped());
    furnish(&machine);
    service.stop();
    let folder = "/var/lib/cassmail";
    let close = format!("mount --bind {folder} {folder} && mount -o remount,bind,ro {folder}");
    machine.run(&close, "").assert_success();
    for command in ["serve", "account list"] {
        let ended = machine.run(&format!("{CASSMAIL} {command}"), "");
        // An exit code after which the unit does not start the service again.
        assert_eq!(ended.status.code(), Some(77), "{ended:?}");
        let expected =
            format!("failed to write to the folder {folder}/data: Read-only file system");
        assert!(ended.stderr.contains(&expected), "{ended:?}");
        assert!(ended.stderr.contains("remount it writable"), "{ended:?}");
    }
    machine
        .run(&format!("umount {folder}"), "")
        .assert_success();
    let service = machine.start(&Unit::shipped());
    let accounts = machine
        .run(&format!("{CASSMAIL} account list"), "")
        .assert_success();
    assert_eq!(accounts.stdout, b"bob@here.example\n");
    service.stop();
}

/// As in docs/manual/mail-clients.md: the user of the other mail server is in the group of
/// the service. A user who may enter the folder and write to the socket may connect.
#[test]
fn only_the_group_of_the_server_can_open_the_lmtp_socket() {
    let Some(machine) = TestMachine::with(CONFIGURATION) else {
        return;
    };
    let service = machine.start(&Unit::shipped());
    // Only root can run a program as another user.
    let as_group = "setpriv --reuid=65534 --regid=0 --clear-groups -- test -w";
    if machine
        .run(&format!("{as_group} /tmp"), "")
        .status
        .success()
    {
        let reached = |group: &str| {
            let group = as_group.replace("--regid=0", group);
            let ended = machine.run(&format!("{group} /run/cassmail/lmtp.sock"), "");
            ended.status.success()
        };
        assert!(reached("--regid=0"));
        assert!(!reached("--regid=65534"));
    } else {
        skip("tests cannot use other users here");
    }
    service.stop();
}

/// With the manual page that the unit names, installed as docs/manual/installation.md says.
#[test]
fn systemd_accepts_the_unit_without_warnings() {
    if !installed("systemd-analyze") || !installed("man") {
        skip("systemd-analyze or man is not installed");
        return;
    }
    let Some(machine) = TestMachine::with(CONFIGURATION) else {
        return;
    };
    let unit = "/etc/systemd/system/cassmail.service";
    let page = "/usr/local/share/man/man1/cassmail.1";
    let folder = machine.file("/etc/systemd/system");
    std::fs::create_dir_all(folder).expect("free disk space");
    std::fs::copy(SHIPPED, machine.file(unit)).expect("free disk space");
    let install = format!("cassmail man | install -D -m 0644 /dev/stdin {page}");
    machine.run(&install, "").assert_success();
    let verified = machine
        .run(&format!("systemd-analyze verify {unit}"), "")
        .assert_success();
    assert_eq!(verified.stderr, "");
}
