//! `store init` with the settings that a newcomer writes.

use std::io::Write as _;

use tempfile::NamedTempFile;

use crate::run::{CommandResult, run};

const UNAVAILABLE: i32 = 69;

/// Runs a `store` command, with additional `lines` in `[store.cassandra]`.
fn store(command: &str, keyspace: &str, lines: &str) -> CommandResult {
    let mut password = NamedTempFile::new().unwrap();
    write!(password, "cassmail").unwrap();

    let mut file = NamedTempFile::new().unwrap();
    let host = crate::contact_points()[0].replace(":9042", "");
    write!(
        file,
        "[store]\nkind = 'cassandra'\n[store.cassandra]\ncontact_points = ['{host}']\n\
         user = 'cassmail'\npassword_file = '{}'\nkeyspace = '{keyspace}'\n{lines}",
        password.path().display()
    )
    .unwrap();

    run(&["store", command, "--config", file.path().to_str().unwrap()])
}

#[test]
fn wrong_settings_are_named_at_once_and_leave_nothing_behind() {
    let keyspace = format!("first_{}", std::process::id());
    let wrong_settings = "local_datacenter = 'north'\nreplication = { dc1 = 3, dc2 = 3 }";

    let refusal = format!("{:?}", store("init", &keyspace, wrong_settings));
    for words in [
        "local_datacenter to dc1",
        "replicas: 3, nodes: 1",
        "data center dc2 does not exist",
        "nothing was written",
    ] {
        assert!(refusal.contains(words), "{refusal}");
    }

    assert!(
        store("migrate", &keyspace, "")
            .error(UNAVAILABLE)
            .contains("no cassmail tables")
    );
    assert!(store("init", &keyspace, "").done().contains("are ready"));
}
