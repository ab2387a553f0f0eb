//! Backups while the service runs: the copy is where the operator looks for it, or the command says
//! why not.

use crate::file::Unit;
use crate::machine::TestMachine;

/// A configuration as in the manual, with cheap hashes and without ports.
pub(crate) const CONFIGURATION: &str = "hostname = \"mx.here.example\"\n\
    data_dir = \"/var/lib/cassmail/data\"\n\
    [login]\nmemory = \"8 KiB\"\niterations = 1\nscram_iterations = 4096\n\
    [store.embedded]\nsegment_size = \"16 MiB\"\nlow_water = \"64 MiB\"\n\
    [[listener]]\nname = \"lmtp\"\nrole = \"lmtp\"\naddresses = []\n\
    socket = \"/run/cassmail/lmtp.sock\"\n";

/// The beginning of each command.
pub(crate) const CASSMAIL: &str = "cassmail --config /etc/cassmail/cassmail.toml";

/// Creates bob.
pub(crate) fn furnish(machine: &TestMachine) {
    let domain = format!("{CASSMAIL} domain add here.example");
    machine.run(&domain, "").assert_success();
    let account = format!("{CASSMAIL} account add bob@here.example --password-stdin");
    machine.run(&account, "open sesame\n").assert_success();
}

/// The error output of a backup that fails.
fn refused(machine: &TestMachine, folder: &str) -> String {
    let ended = machine.run(&format!("{CASSMAIL} store backup {folder}"), "");
    assert_eq!(ended.status.code(), Some(1), "{ended:?}");
    assert_eq!(ended.stdout, b"", "{ended:?}");
    ended.stderr
}

#[test]
fn a_backup_beside_the_data_can_be_restored() {
    let Some(machine) = TestMachine::with(CONFIGURATION) else {
        return;
    };
    let service = machine.start(&Unit::shipped());
    furnish(&machine);
    let backup = "/var/lib/cassmail/backup/monday";
    machine
        .run(&format!("{CASSMAIL} store backup {backup}"), "")
        .assert_success();
    service.stop();
    let restore = format!("cd /var/lib/cassmail && mv data damaged && mv {backup} data");
    machine.run(&restore, "").assert_success();
    let service = machine.start(&Unit::shipped());
    let accounts = machine
        .run(&format!("{CASSMAIL} account list"), "")
        .assert_success();
    assert_eq!(accounts.stdout, b"bob@here.example\n");
    service.stop();
}

#[test]
fn a_backup_that_is_visible_only_to_the_server_is_an_error() {
    let Some(machine) = TestMachine::with(CONFIGURATION) else {
        return;
    };
    let service = machine.start(&Unit::shipped());
    furnish(&machine);
    for folder in ["/tmp/copy", "/var/tmp/copy"] {
        let error = refused(&machine, folder);
        assert!(error.contains("not visible here"), "{error}");
        assert!(error.contains("PrivateTmp="), "{error}");
    }
    service.stop();
}

#[test]
fn a_backup_folder_that_the_unit_protects_is_refused() {
    let Some(machine) = TestMachine::with(CONFIGURATION) else {
        return;
    };
    let service = machine.start(&Unit::shipped());
    furnish(&machine);
    std::fs::create_dir(machine.file("/home/ann")).expect("free disk space");
    for (folder, reason) in [
        ("/srv/backup/monday", "Read-only file system"),
        ("/home/ann/copy", "Permission denied"),
    ] {
        let error = refused(&machine, folder);
        assert!(error.contains(reason), "{error}");
        assert!(error.contains("ReadWritePaths="), "{error}");
        assert!(!error.contains("exists already"), "{error}");
    }
    service.stop();
}

#[test]
fn a_drop_in_allows_backups_to_another_folder() {
    let Some(machine) = TestMachine::with(CONFIGURATION) else {
        return;
    };
    std::fs::create_dir(machine.file("/srv/backup")).expect("free disk space");
    let unit = Unit::shipped().with("[Service]\nReadWritePaths=/srv/backup\n");
    let service = machine.start(&unit);
    furnish(&machine);
    let backup = "store backup /srv/backup/monday";
    machine
        .run(&format!("{CASSMAIL} {backup}"), "")
        .assert_success();
    service.stop();
    let check = "cassmail store check --data /srv/backup/monday";
    machine.run(check, "").assert_success();
}
