//! Commands for a mailbox with folders: `mailbox`, `trash list` and `store salvage`.

use std::fs;

use super::{BOB, Client, PASSWORD, deliver, with_bob};
use crate::run::{CommandResult, ServerFolder};

/// A server on which bob has one message in his INBOX, and a copy in each of these folders.
fn with_folders(names: &[&str]) -> ServerFolder {
    let mut server = with_bob("");
    deliver(&mut server);
    let mut client = Client::logged_in(&mut server);
    client.command("SELECT INBOX");
    for name in names {
        client.command(&format!("CREATE \"{name}\""));
        let copied = client.command(&format!("COPY 1 \"{name}\""));
        assert!(copied.contains("a OK"), "{name}: {copied}");
    }
    server
}

fn ids(server: &ServerFolder, folder: &str) -> Vec<String> {
    let listing = server.run(&["mailbox", "list", BOB, "--folder", folder]);
    let id = |line: &str| line.split('\t').next().unwrap().to_owned();
    listing.done().lines().map(id).collect()
}

fn export(server: &ServerFolder, format: &str) -> CommandResult {
    let path = server.path("export").display().to_string();
    server.run(&["mailbox", "export", BOB, format, &path])
}

#[test]
fn commands_mean_the_inbox_unless_they_name_a_folder() {
    const NAME: &str = "Entw\u{fc}rfe/a&b?c#d";
    let server = with_folders(&["Entw&APw-rfe/a&-b?c#d"]);

    let folders = server.run(&["mailbox", "folders", BOB]);
    let with_mail = folders
        .done()
        .lines()
        .filter(|line| line.starts_with("1\t"));
    let names: Vec<_> = with_mail
        .filter_map(|line| line.split('\t').nth(3))
        .collect();
    assert_eq!(names, ["INBOX", NAME]);
    assert_eq!(
        server.run(&["mailbox", "list", BOB]).done().lines().count(),
        1
    );

    let id = &ids(&server, NAME)[0];
    for verb in ["raw", "headers", "remove"] {
        server.run(&["mailbox", verb, BOB, id]).error(1);
        server
            .run(&["mailbox", verb, BOB, id, "--folder", NAME])
            .done();
    }
    assert_eq!(
        (ids(&server, NAME).len(), ids(&server, "inbox").len()),
        (0, 1)
    );

    let missing = server.run(&["mailbox", "list", BOB, "--folder", "Work"]);
    assert!(missing.error(1).contains("cassmail mailbox folders"));
}

#[test]
fn the_audit_log_has_each_look_into_another_folder() {
    let server = with_folders(&["Drafts"]);
    let records = || server.run(&["audit"]).done().lines().count();
    let before = records();

    server.run(&["mailbox", "list", BOB]).done();
    assert_eq!(records(), before);

    ids(&server, "Drafts");
    let log = server.run(&["audit", "--json"]);
    assert!(log.done().contains("folder Drafts"), "{log:?}");
}

#[test]
fn an_export_gives_each_name_a_directory_of_its_own_inside_its_path() {
    let long = "x".repeat(300);
    let longer = long.clone() + "y";
    let names = ["..", "../up", "a.b", "a/b", "cur", &long, &longer];
    let server = with_folders(&names);

    export(&server, "--maildir").done();

    let entries = fs::read_dir(server.path("export")).unwrap();
    let has_mail = |entry: &fs::DirEntry| {
        let files = fs::read_dir(entry.path().join("cur"));
        files.is_ok_and(|files| files.count() == 1)
    };
    assert_eq!(entries.flatten().filter(has_mail).count(), names.len());
    assert!(!server.path("up").exists());
}

#[test]
fn an_earlier_export_does_not_pass_for_complete_after_mail_was_filed() {
    let mut server = with_folders(&["Work"]);
    export(&server, "--maildir").done();
    export(&server, "--maildir").done();

    let mut client = Client::logged_in(&mut server);
    client.command("SELECT INBOX");
    client.command("COPY 1 Archive");

    export(&server, "--maildir").error(1);
}

#[test]
fn an_mbox_has_the_inbox_and_names_the_folders_that_it_lacks() {
    let server = with_folders(&["Work"]);

    let result = export(&server, "--mbox");

    assert_eq!(result.code, Some(1));
    assert!(result.stderr.contains("\"Work\"") && result.stderr.contains("--maildir"));
    let mbox = fs::read_to_string(server.path("export")).unwrap();
    assert_eq!(mbox.matches("Subject: hello").count(), 1);
}

#[test]
fn a_salvage_asks_where_the_mail_of_all_folders_goes() {
    for (into, other) in [("Salvaged", "INBOX"), ("INBOX", "Sent")] {
        let mut server = with_folders(&["Work"]);
        let mut client = Client::logged_in(&mut server);
        client.command("APPEND Sent {15+}\r\nSubject: sent\r\n");
        drop(client);
        server.stop();
        fs::remove_dir_all(server.path("data/index")).unwrap();
        if into == "Salvaged" {
            fs::remove_file(server.path("data/FORMAT")).unwrap();
        }

        assert!(
            server
                .run(&["store", "salvage"])
                .error(1)
                .contains("--into")
        );
        server.run(&["store", "salvage", "--into", into]).done();

        assert_eq!(
            (ids(&server, into).len(), ids(&server, other).len()),
            (2, 0)
        );
        server.run(&["store", "check"]).done();
    }
}

#[test]
fn an_earlier_export_with_mail_in_another_folder_is_refused() {
    let mut server = with_folders(&["Work"]);
    export(&server, "--maildir").done();

    Client::logged_in(&mut server).command("DELETE Work");

    let result = export(&server, "--maildir");
    result.error(1);
    assert!(result.stderr.contains(".Work"), "{result:?}");
}

#[test]
fn the_list_leads_from_a_filed_message_to_its_trace() {
    let server = with_folders(&["Work"]);
    let first_id = &ids(&server, "INBOX")[0];

    let listing = server.run(&["mailbox", "list", BOB, "--folder", "Work"]);

    assert!(
        listing
            .done()
            .ends_with(&format!("\tarrived as {first_id}\n"))
    );
}

#[test]
fn the_trash_of_a_deleted_folder_is_listed_and_restored_after_its_name_is_used_again() {
    let mut server = with_folders(&["Work"]);
    server.run(&["trash", "set", "--days", "7"]).done();
    let mut client = Client::logged_in(&mut server);
    client.command("DELETE Work");
    client.command("CREATE Work");

    let of_inbox = server.run(&["trash", "list", BOB]);
    assert!(of_inbox.stderr.contains("mailbox folders"), "{of_inbox:?}");

    let listing = server.run(&["trash", "list", BOB, "--folder", "Work"]);
    let (id, _) = listing.done().split_once('\t').unwrap();
    let restored = server.run(&["trash", "restore", BOB, id]);

    assert!(
        restored
            .stderr
            .contains("1 of them in the folder \"Work (2)\"")
    );
    assert_eq!(ids(&server, "Work (2)").len(), 1);
}

#[test]
fn after_a_salvage_a_successor_has_their_own_uploads_and_not_those_of_the_leaver() {
    let mut server = with_bob("");
    Client::logged_in(&mut server).command("APPEND Sent {17+}\r\nSubject: leaver\r\n");
    server.run(&["account", "remove", BOB, "--yes"]).done();
    let account = format!("{BOB},{PASSWORD}\n");
    server
        .run_with(&["account", "import", "-"], &account)
        .done();
    Client::logged_in(&mut server).command("APPEND Sent {14+}\r\nSubject: own\r\n");
    server.stop();

    let salvage = ["store", "salvage", "--force", "--into", "INBOX"];
    server.run(&salvage).done();

    let listing = server.run(&["mailbox", "list", BOB, "--headers", "subject"]);
    let subjects = listing
        .done()
        .lines()
        .filter_map(|line| line.split('\t').nth(3));
    assert_eq!(Vec::from_iter(subjects), ["own"]);
}
