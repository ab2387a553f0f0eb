//! Imports from several sources, with wrong options, and from files as people have them.

use std::io::Write as _;

use super::{ANN, Move, SEPARATOR, letter};
use crate::directory::{IN_MEMORY, SERVED};
use crate::mailbox::{deliver, mx};
use crate::old_server::{Fault, OLD_PASSWORD, OldServer};

fn numbered(uids: std::ops::RangeInclusive<usize>) -> Vec<(usize, String)> {
    uids.map(|uid| (uid, letter(uid))).collect()
}

#[test]
fn a_source_removes_only_what_came_from_it() {
    let ann = Move::new(IN_MEMORY);
    let mbox = ann.mbox("2019.mbox", &[("old", letter(2019))]);
    ann.import(&["--mbox", &mbox]).done();
    let maildir = ann.maildir("Maildir", 16, &numbered(1..=2));
    ann.import(&["--maildir", &maildir]).done();
    ann.maildir("Maildir", 16, &numbered(2..=2));
    let last = ann.import(&["--maildir", &maildir, "--final"]);
    assert!(last.done().contains("\n1 message removed here"), "{last:?}");
    assert_eq!(ann.sorted_unique_ids(), ["0000000200000010", "old"]);
}

#[test]
fn a_corrected_format_replaces_messages_until_the_mailbox_is_open_and_never_doubles_them() {
    let ann = Move::new(SERVED);
    let maildir = ann.maildir("Maildir", 16, &numbered(1..=30));
    let right = ["--maildir", &maildir];
    let wrong = ["--maildir", &maildir, "--uidl-format", "%v-%u"];
    ann.import(&right).done();
    let expected = ann.field("uidl");
    ann.import(&wrong).says(0, "30 messages imported again");
    ann.import(&[&right[..], &["--final"]].concat()).done();
    assert_eq!(ann.field("uidl"), expected);
    ann.import(&wrong)
        .says(0, "30 messages read: 0 imported, 30 here already");
    assert_eq!(ann.field("uidl"), expected);
}

#[test]
fn mail_of_a_wrong_path_keeps_the_mailbox_closed_until_an_administrator_decides() {
    let ann = Move::new(IN_MEMORY);
    let right = ann.maildir("ann", 16, &numbered(1..=1));
    let wrong = ann.maildir("ben", 17, &[(1, letter("for Ben"))]);
    ann.import(&["--maildir", &right]).done();
    ann.import(&["--maildir", &wrong])
        .says(0, "1 message imported before, but not in");
    let last = ["--maildir", &right, "--final"];
    ann.import(&last)
        .says(1, "add --vanished remove or --vanished keep");
    ann.import(&[&last[..], &["--vanished", "remove"]].concat())
        .done();
    assert_eq!(ann.field("uidl"), ["0000000100000010"]);
}

#[test]
fn a_mailbox_that_was_emptied_on_the_old_server_opens_empty() {
    for (number, decision) in [(5, None), (21, Some("remove")), (21, Some("keep"))] {
        let (ann, old) = (Move::new(IN_MEMORY), OldServer::start(&[]));
        (0..number).for_each(|id| old.add(&id.to_string()));
        ann.import_from(&old, &[]).done();
        old.set(Vec::new());
        let mut last = ann.import_from(&old, &["--final"]);
        if let Some(decision) = decision {
            last.says(1, "the mailbox stays closed");
            last = ann.import_from(&old, &["--final", "--vanished", decision]);
        }
        last.done();
        let kept = if decision == Some("keep") { number } else { 0 };
        assert_eq!(ann.list().len(), kept);
    }
}

#[test]
fn another_message_with_a_known_unique_id_gets_a_new_one() {
    let ann = Move::new(IN_MEMORY);
    let header_only = |body: &str| format!("{SEPARATOR}Subject: the same\n\n{body}\n");
    for round in 0..2 {
        for year in ["2019", "2020"] {
            // The path is the same.
            let mbox = ann.mbox("year.mbox", &[("1", letter(year))]);
            let result = ann.import(&["--mbox", &mbox]);
            let is_renamed = result.stderr.contains("the new one is, for example, 1-2");
            assert_eq!(is_renamed, (round, year) == (0, "2020"), "{result:?}");
            ann.import(&["--mbox", &ann.write("plain.mbox", header_only(year))])
                .done();
            ann.write(
                &format!("Maildir/.{year}/new/7.same"),
                letter(format!("folder {year}")),
            );
            ann.import(&["--maildir", &ann.path("Maildir"), "--folder", year])
                .done();
        }
        ann.import_from(&OldServer::start(&["1"]), &[]).done();
        let all = ann.sorted_unique_ids();
        assert_eq!(all.len(), 7, "{all:?}");
        for id in ["1", "1-2", "1-3", "7.same", "7.same-2"] {
            assert!(all.iter().any(|one| one == id), "{id}: {all:?}");
        }
    }
}

#[test]
fn what_is_left_out_is_named_and_counted() {
    let ann = Move::new(IN_MEMORY);
    let mbox = |status: &str| {
        let messages = [
            format!("X-IMAP: 16 7\n{}", letter("DON'T DELETE THIS MESSAGE")),
            format!("X-Mozilla-Status: {status}\n{}\nFrom 09:00 on\n", letter(1)),
            format!("X-Mozilla-Status: 0009\n{}", letter(2)),
        ];
        ann.write(
            "Inbox",
            messages.map(|text| format!("{SEPARATOR}{text}\n")).concat(),
        )
    };
    let first = ann.import(&["--mbox", &mbox("0000"), "--final"]);
    first.says(0, "3 messages read: 1 imported, 2 left out\n");
    first.says(0, "1 message left out: marked as deleted");
    first.says(
        0,
        "taken for text, not for the beginning of a message; the first is line 13",
    );
    // A message was read meanwhile, which changes its header.
    let second = ann.import(&["--mbox", &mbox("0001"), "--with-deleted"]);
    second.says(
        0,
        "3 messages read: 1 imported, 1 here already, 1 left out\n",
    );
}

#[test]
fn an_mbox_is_read_from_gzip_a_pipe_and_a_folder_of_apple_mail() {
    let ann = Move::new(IN_MEMORY);
    let file = |id: &str| format!("\n{SEPARATOR}X-UIDL: {id}\n{}", letter(id));
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(file("gzip").as_bytes()).unwrap();
    let packed = packed.finish().unwrap();
    let cut = ann.import(&["--mbox", &ann.write("cut.gz", &packed[..20])]);
    cut.says(1, "failed to unpack");
    ann.import(&["--mbox", &ann.write("in.gz", packed)]).done();
    ann.write("INBOX.mbox/mbox", file("apple"));
    ann.import(&["--mbox", &ann.path("INBOX.mbox")]).done();
    let words = ["mailbox", "import", ANN, "--mbox", "/dev/stdin"];
    ann.server.run_with(&words, &file("pipe")).done();
    let words = ["mailbox", "import", ANN, "--mbox", "-"];
    ann.server.run_with(&words, &file("stdin")).done();
    assert_eq!(ann.sorted_unique_ids(), ["apple", "gzip", "pipe", "stdin"]);
    ann.import(&["--mbox", &ann.path("")])
        .says(1, "or use --maildir");
}

#[test]
fn an_account_without_files_is_named_with_the_command_that_opens_it() {
    let ann = Move::new(IN_MEMORY);
    for format in ["--maildir", "--mbox"] {
        let result = ann.import(&[format, &ann.path("none"), "--final"]);
        result.says(
            1,
            "never got mail: cassmail mailbox open ann@here.example\n",
        );
    }
}

#[test]
fn mail_that_was_delivered_here_is_no_difference_to_the_old_server() {
    let mut bob = Move::new(IN_MEMORY);
    bob.address = "bob@here.example".to_owned();
    let old = OldServer::start(&["one"]);
    bob.import_from(&old, &[]).done();
    deliver(mx(&mut bob.server), "new");
    let compare = || bob.mailbox("compare", &["--with", &old.url(), "--password-stdin"]);
    assert!(
        compare()
            .done()
            .ends_with("are the same; 1 more delivered here\n")
    );
    old.add("two");
    compare().says(1, "1 mailbox differs");
}

#[test]
fn the_unique_ids_of_a_wrong_path_are_free_for_the_right_one() {
    for is_asked in [false, true] {
        let ann = Move::new(IN_MEMORY);
        let wrong = ann.maildir("ben", 17, &[(1, letter("for Ben"))]);
        ann.import(&["--maildir", &wrong, "--uidl-format=%u"])
            .done();
        let right = ann.maildir("ann", 16, &numbered(1..=1));
        let last = ["--maildir", &right, "--uidl-format=%u", "--final"];
        if is_asked {
            ann.import(&last).says(1, "add --vanished remove");
        }
        ann.import(&[&last[..], &["--vanished=remove"]].concat())
            .done();
        assert_eq!(ann.field("uidl"), ["1"]);
        assert!(ann.texts()[0].starts_with("Subject: 1"));
    }
}

#[test]
fn an_unreadable_file_with_a_known_unique_id_does_not_stop_the_others() {
    let ann = Move::new(IN_MEMORY);
    ann.import(&["--mbox", &ann.mbox("in", &[("1", letter(1))])])
        .done();
    let maildir = ann.maildir("ann", 16, &[(1, "BZh".to_owned()), (2, letter(2))]);
    let result = ann.import(&["--maildir", &maildir, "--uidl-format=%u", "--final"]);
    result.says(1, "2 messages read: 1 imported, 1 left out");
    result.says(1, "cassmail mailbox open");
    assert_eq!(ann.sorted_unique_ids(), ["1", "2"]);
}

/// Gives the old server these subjects, with the unique IDs 1, 2 and so on.
fn count_anew(old: &OldServer, subjects: &str) {
    let text = |subject| letter(subject).replace('\n', "\r\n");
    let messages = (1..).zip(subjects.chars());
    old.set(
        messages
            .map(|(id, subject): (u32, _)| (id.to_string(), text(subject)))
            .collect(),
    );
}

/// The subjects of one letter each, in the order of the mailbox.
fn subjects(account: &Move) -> String {
    let texts = account.texts();
    texts
        .iter()
        .map(|text| &text["Subject: ".len()..][..1])
        .collect()
}

#[test]
fn a_counter_that_the_same_server_has_given_to_another_message_is_noticed() {
    for (before, after) in [("A", "B"), ("ABC", "BCD"), ("ABC", "ABC")] {
        let (ann, old) = (Move::new(IN_MEMORY), OldServer::start(&[]));
        count_anew(&old, before);
        ann.import_from(&old, &[]).done();
        count_anew(&old, after);
        let compare = || ann.mailbox("compare", &["--with", &old.url(), "--password-stdin"]);
        let is_other = compare().stdout.contains("ID 1 belongs to another message");
        assert_eq!(is_other, before != after);
        ann.import_from(&old, &["--final"]).done();
        assert_eq!(subjects(&ann), after);
        compare().done();
    }
}

#[test]
fn an_open_mailbox_gets_each_message_with_a_reused_counter_once() {
    let (ann, old) = (Move::new(IN_MEMORY), OldServer::start(&[]));
    count_anew(&old, "A");
    ann.import_from(&old, &["--final"]).done();
    ann.mailbox("remove", &[&ann.field("id")[0]]).done();
    for subject in ["A", "B", "B", "C", "B", "C"] {
        count_anew(&old, subject);
        ann.import_from(&old, &[]).done();
    }
    assert_eq!(subjects(&ann), "BC");
    assert_eq!(ann.field("uidl"), ["1-2", "1-3"]);
}

#[test]
fn a_mailbox_that_cannot_be_read_is_not_called_different() {
    let (ann, old) = (Move::new(IN_MEMORY), OldServer::start(&[]));
    old.fail_at("PASS", Fault::Say("-ERR [AUTH] no\r\n"));
    let result = ann.mailbox("compare", &["--with", &old.url(), "--password-stdin"]);
    assert_eq!(result.code, Some(1));
    assert!(
        result
            .stderr
            .ends_with(": failed to read 1 mailbox on the old server\n"),
        "{result:?}"
    );
}

#[test]
fn a_renamed_account_has_its_old_name_at_the_source_of_an_import() {
    for (rename, address) in [
        (
            ["account", "rename", ANN, "anne@here.example"],
            "anne@here.example",
        ),
        (
            ["domain", "rename", "here.example", "new.example"],
            "ann@new.example",
        ),
    ] {
        let (mut ann, old) = (Move::new(IN_MEMORY), OldServer::start(&["a"]));
        ann.server.run(&rename).done();
        ann.address = address.to_owned();
        let url = old.url();
        for name in [ANN, address] {
            let table = ann.write("passwords.csv", format!("{name},{OLD_PASSWORD}\n"));
            ann.import(&["--from", &url, "--passwords", &table]).done();
        }
        let (_, domain) = address.split_once('@').unwrap();
        let all = ["mailbox", "compare", "--domain", domain, "--with", &url];
        ann.server
            .run(&[&all[..], &["--passwords", &ann.path("passwords.csv")]].concat());
        assert_eq!(old.users(), [ANN; 4]);

        ann.mbox("here.example/ann", &[("b", letter("b"))]);
        ann.import(&["--mbox", &ann.path("%d/%n")]).done();
        assert_eq!(ann.sorted_unique_ids(), ["a", "b"]);
        ann.mailbox("export", &["--mbox", &ann.path("%u")]).done();
        assert!(ann.server.path(address).exists());
    }
}
