//! `copy` between stores in folders.

use crate::directory::{ALONE, SERVED};
use crate::run::{ServerFolder, run};

fn copy(server: &ServerFolder, from: &str, to: &str) -> crate::run::CommandResult {
    let named = |name: &str| format!("embedded:{}", server.path(name).display());
    run(&["copy", "--from", &named(from), "--to", &named(to)])
}

fn accounts(server: &ServerFolder, folder: &str) -> String {
    let folder = server.path(folder);
    let listed = run(&["account", "list", "--data", folder.to_str().unwrap()]);
    listed.done().to_owned()
}

#[test]
fn a_second_copy_of_a_store_changes_nothing() {
    let server = ALONE.furnished();
    let copied = copy(&server, "data", "copy");
    assert!(
        copied
            .done()
            .ends_with("verified: the target has everything\n"),
        "{copied:?}"
    );
    assert_eq!(accounts(&server, "copy"), "bob@here.example\n");
    let again = copy(&server, "data", "copy");
    assert!(again.done().contains(" 0 messages copied"), "{again:?}");
    copy(&server, "copy", "back").done();
    assert_eq!(accounts(&server, "back"), "bob@here.example\n");
}

#[test]
fn a_store_in_use_by_a_server_is_not_copied() {
    let server = SERVED.furnished();
    let source = copy(&server, "data", "copy");
    let error = source.error(69);
    let named = format!("embedded:{}", server.path("data").display());
    assert!(error.starts_with(&named), "{error}");
    let target = copy(&server, "copy", "data");
    target.error(69);
}

#[test]
fn a_missing_source_store_is_not_created() {
    let server = ALONE.furnished();
    let nowhere = copy(&server, "nowhere", "copy");
    assert!(nowhere.error(69).contains("no store found in"));
    assert!(!server.path("nowhere").exists());
    assert!(!server.path("copy").exists());
}

#[test]
fn stores_for_a_copy_are_named_by_kind_and_location() {
    let server = ALONE.furnished();
    let same = copy(&server, "data", "data");
    assert_eq!(same.error(2), "--from and --to name the same store");
    let folder = server.path("data");
    let folder = folder.to_str().unwrap();
    let result = run(&["copy", "--from", folder, "--to", "embedded:x"]);
    assert!(result.error(2).contains("embedded:DIR"), "{result:?}");
}

#[test]
fn cassandra_commands_are_refused_for_other_stores() {
    let server = ALONE.furnished();
    for words in [&["store", "check", "--connect"][..], &["store", "migrate"]] {
        let result = server.run(words);
        let error = result.error(2);
        assert!(error.contains("needs a Cassandra store"), "{error}");
    }
}

#[test]
fn the_last_pass_needs_the_data_folder_and_a_target_that_no_server_has_used() {
    let old = ALONE.furnished();
    let mut used = ALONE.empty();
    let pass = |which, from: &str, to: &std::path::Path| {
        let [from, to] = [&old.path(from), to].map(|it| format!("embedded:{}", it.display()));
        run(&["copy", "--pass", which, "--from", &from, "--to", &to])
    };
    old.run(&["store", "backup", old.path("backup").to_str().unwrap()])
        .done();
    for target in [old.path("copy"), used.path("data")] {
        pass("first", "backup", &target).done();
    }
    old.run(&["account", "rename", "bob@here.example", "rob@here.example"])
        .done();
    assert!(
        pass("last", "backup", &old.path("copy"))
            .error(1)
            .contains("is a backup")
    );
    pass("last", "data", &old.path("copy")).done();
    assert_eq!(accounts(&old, "copy"), "rob@here.example\n");
    let refused = old.run(&["serve"]);
    assert!(refused.stderr.contains("has moved to"), "{refused:?}");
    assert!(
        used.run(&["domain", "add", "lost.example"])
            .error(1)
            .contains("would undo")
    );
    assert_eq!(accounts(&used, "data"), "bob@here.example\n");
    used.start();
    used.stop();
    assert!(
        pass("last", "data", &used.path("data"))
            .error(1)
            .contains("a server has used it")
    );
}
