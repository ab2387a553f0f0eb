//! `mailbox import --folders`.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::time::{Duration, UNIX_EPOCH};

use super::{BOB, Client, PASSWORD, configuration};
use crate::run::{CommandResult, ServerFolder};

const LETTER: &str = "Subject: hello\n\ntext\n";

/// A Maildir as Dovecot writes it.
const MAILDIR: [(&str, &str); 8] = [
    ("dovecot-uidlist", "3 V1600000001 N9\n7 :1600000000.a\n"),
    ("cur/1600000000.a:2,S", LETTER),
    (".Gesendet/dovecot-uidlist", "3 V1600000002 N1\n"),
    (
        ".B&APw-ro.2026/dovecot-uidlist",
        "3 V1600000003 N2\n4 :1600000000.a\n5 :1600000001.b\n",
    ),
    (
        ".B&APw-ro.2026/dovecot-keywords",
        "0 $Forwarded\n1 urgent\n",
    ),
    (".B&APw-ro.2026/cur/1600000000.a:2,RSb", LETTER),
    (".B&APw-ro.2026/new/1600000001.b", LETTER),
    ("subscriptions", "V\t2\n\nB&APw-ro\t2026\n"),
];

/// A server with these settings, on which bob awaits the import of [`MAILDIR`].
fn awaiting(settings: &str) -> ServerFolder {
    let server = ServerFolder::running(&configuration(settings));
    server.run(&["domain", "add", "here.example"]).done();
    let words = ["account", "import", "-", "--await-import"];
    server
        .run_with(&words, &format!("{BOB},{PASSWORD}\n"))
        .done();

    for (name, text) in MAILDIR {
        write(&server, name, text);
    }
    server
}

fn write(server: &ServerFolder, name: &str, text: &str) {
    let path = server.path("Maildir").join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, text).unwrap();
    let modified = UNIX_EPOCH + Duration::from_secs(1_500_000_007);
    File::open(path).unwrap().set_modified(modified).unwrap();
}

fn import(server: &ServerFolder, options: &[&str]) -> CommandResult {
    let maildir = server.path("Maildir").display().to_string();
    server.run(&[&["mailbox", "import", BOB, "--maildir", &maildir], options].concat())
}

fn folders(server: &ServerFolder) -> String {
    server.run(&["mailbox", "folders", BOB]).done().to_owned()
}

#[test]
fn folders_keep_their_uids_flags_dates_and_subscriptions() {
    let mut server = awaiting("imap.enabled = true");

    let imported = import(&server, &["--folders", "--final"]);
    assert!(imported.done().contains("has 3 messages"), "{imported:?}");

    let mut client = Client::logged_in(&mut server);
    for (command, expected) in [
        ("LSUB \"\" *", "\"B&APw-ro/2026\""),
        ("LIST \"\" G*", "\\Sent) \"/\" Gesendet\r\n"),
        ("STATUS Gesendet (UIDVALIDITY)", "UIDVALIDITY 1600000002"),
        ("EXAMINE INBOX", "UIDVALIDITY 1600000001"),
        ("FETCH 1 (UID FLAGS)", "UID 7 FLAGS (\\Seen)"),
        ("EXAMINE B&APw-ro/2026", "UIDVALIDITY 1600000003"),
        (
            "FETCH 1 (UID FLAGS)",
            "UID 4 FLAGS (\\Answered \\Seen urgent)",
        ),
        (
            "FETCH 2 (UID INTERNALDATE)",
            "UID 5 INTERNALDATE \"14-Jul-2017 02:40:07 +0000",
        ),
    ] {
        let response = client.command(command);
        assert!(response.contains(expected), "{command}: {response}");
    }
}

#[test]
fn a_check_names_what_cannot_be_kept_and_changes_nothing() {
    let server = awaiting("imap.enabled = true");
    let before = folders(&server);
    let expected = "2\tB\u{fc}ro/2026\n0\tGesendet\tused as Sent\n1\tINBOX\n\
                    3 messages in 3 folders checked; nothing was changed\n";
    assert_eq!(import(&server, &["--folders", "--check"]).done(), expected);

    write(&server, ".Old/cur/1.a:2,Sc", LETTER);
    let checked = import(&server, &["--folders", "--check"]);

    assert_eq!(checked.code, Some(1));
    for loss in [
        "Old: clients download this folder again",
        "Old: flags are left out",
    ] {
        assert!(checked.stderr.contains(loss), "{checked:?}");
    }
    assert_eq!(folders(&server), before);
}

#[test]
fn without_the_option_only_the_inbox_is_imported_and_the_option_is_named() {
    let server = awaiting("imap.enabled = true");

    let imported = import(&server, &["--final"]);

    assert!(imported.done().contains("has 1 message"), "{imported:?}");
    assert!(imported.stderr.contains("--folders"), "{imported:?}");
}

#[test]
fn folders_are_not_imported_without_imap() {
    let server = awaiting("imap.enabled = false");

    let refused = import(&server, &["--folders"]);

    assert!(
        refused.code == Some(1) && refused.stderr.contains("imap.enabled"),
        "{refused:?}"
    );
    assert!(!folders(&server).contains("2026"));
}

#[test]
fn no_link_lets_an_import_read_the_files_of_others() {
    for (link, target) in [
        ("cur/1600000009.z", "other/cur/1.a"),
        (".Gesendet/cur", "other/cur"),
    ] {
        let server = awaiting("imap.enabled = true");
        write(&server, "../other/cur/1.a", "Subject: secret\n\n");
        symlink(server.path(target), server.path("Maildir").join(link)).unwrap();

        for option in ["--check", "--final"] {
            let refused = import(&server, &["--folders", option]);
            assert!(
                refused.code == Some(1) && refused.stderr.contains("link"),
                "{refused:?}"
            );
        }
        for folder in ["INBOX", "Gesendet"] {
            let listed = server.run(&["mailbox", "list", BOB, "--folder", folder]);
            assert_eq!(listed.done(), "", "{link}");
        }
    }
}

#[test]
fn without_the_option_a_link_to_a_file_of_the_same_owner_is_followed() {
    let server = awaiting("imap.enabled = true");
    write(&server, "../disk/1.a", "Subject: elsewhere\n\n");
    symlink(server.path("disk/1.a"), server.path("Maildir/cur/1.a")).unwrap();

    let imported = import(&server, &["--final"]);

    assert!(imported.done().contains("has 2 messages"), "{imported:?}");
}
