//! `account quota`, `domain quota`, `mailbox`: limits, usage, and messages.

use std::net::SocketAddr;

use cassmail_testbed::{Process, STARTUP};

use crate::directory::{CommandTarget, SERVED, on_each_way};
use crate::old_server::{OLD_PASSWORD, OldServer};
use crate::run::{ServerFolder, talk};

on_each_way!(
    a_quota_is_set_and_shown
    a_quota_that_is_none_is_refused
    missing_mailboxes_and_messages_are_reported
    the_format_of_unique_ids_is_found_by_asking_the_old_server
    a_folder_besides_the_inbox_is_imported_on_request
);

fn a_quota_is_set_and_shown(target: CommandTarget) {
    let server = target.furnished();
    let show = ["account", "quota", "show", "bob@here.example"];
    assert_eq!(
        server.run(&show).done(),
        "messages    0, no limit\nsize        0 bytes, no limit\norigin      configuration\n"
    );
    let set = [
        "domain",
        "quota",
        "set",
        "here.example",
        "--size",
        "2 GiB",
        "--messages",
        "1000",
    ];
    assert_eq!(server.run(&set).done(), "");
    assert_eq!(
        server
            .run(&["domain", "quota", "show", "here.example"])
            .done(),
        "messages    1000\nsize        2 GiB\n"
    );
    assert_eq!(
        server.run(&["domain", "list"]).done(),
        "here.example\tquota-messages 1000\tquota-size 2 GiB\n"
    );
    let set = [
        "account",
        "quota",
        "set",
        "bob@here.example",
        "--messages",
        "none",
    ];
    assert_eq!(server.run(&set).done(), "");
    assert_eq!(
        server.run(&show).done(),
        "messages    0, no limit\nsize        0 bytes of 2 GiB [--------------------] 0 %\n\
         origin      account and domain\n"
    );
    let json = server.run(&[&show[..], &["--json"]].concat());
    let shown: serde_json::Value = serde_json::from_str(json.done()).unwrap();
    assert_eq!(
        shown["limits"],
        serde_json::json!({ "octets": 2_u64 << 30 })
    );
    assert_eq!(
        server.run(&["account", "list"]).done(),
        "bob@here.example\t0 bytes of 2 GiB\n"
    );
}

fn a_quota_that_is_none_is_refused(target: CommandTarget) {
    let server = target.furnished();
    let set = ["account", "quota", "set", "bob@here.example"];
    let with = |more: &[&str]| server.run(&[&set[..], more].concat());
    assert_eq!(
        with(&["--messages", "few"]).error(1),
        "messages: expected a number above 0, none or default, got \"few\""
    );
    assert_eq!(
        with(&["--size", "big MiB"]).error(2),
        "--size: expected a size such as 500MiB, 2G or 1.5GB, got big MiB"
    );
    assert!(with(&["--size", "1,5GB"]).error(2).ends_with("got 1,5GB"));
    assert_eq!(with(&[]).code, Some(2));
}

fn missing_mailboxes_and_messages_are_reported(target: CommandTarget) {
    let server = target.furnished();
    let expected = "account eve@here.example does not exist; list all with: cassmail account list";
    for words in [
        &["mailbox", "show", "eve@here.example"][..],
        &["mailbox", "list", "eve@here.example"],
        &["account", "quota", "show", "eve@here.example"],
    ] {
        assert_eq!(server.run(words).error(1), expected);
    }
    let id = "0".repeat(26);
    for words in [
        &["mailbox", "headers"][..],
        &["mailbox", "raw"],
        &["mailbox", "remove"],
    ] {
        let result = server.run(&[words, &["bob@here.example", &id]].concat());
        let error = result.error(1);
        assert!(
            error.starts_with("message 00000000000000000000000000 does not exist"),
            "{error}"
        );
    }
    assert_eq!(
        server.run(&["mailbox", "show", "bob@here.example"]).done(),
        "messages    0, no limit\nsize        0 bytes, no limit\n"
    );
    assert_eq!(
        server.run(&["mailbox", "list", "bob@here.example"]).done(),
        ""
    );
}

/// A Maildir of Dovecot with a message in its inbox, and one in its archive.
fn maildir(server: &ServerFolder) -> String {
    let maildir = server.path("Maildir");
    for part in ["cur", "new", ".Archive/cur", ".Archive/new"] {
        std::fs::create_dir_all(maildir.join(part)).unwrap();
    }
    for file in ["cur/1.one:2,S", ".Archive/cur/2.two:2,S"] {
        std::fs::write(maildir.join(file), "Subject: x\n\ntext\n").unwrap();
    }
    let list = "3 V1276865839 N11\n10 :1.one\n";
    std::fs::write(maildir.join("dovecot-uidlist"), list).unwrap();
    maildir.to_str().unwrap().to_owned()
}

/// The unique IDs of bob's messages.
fn unique_ids(server: &ServerFolder) -> Vec<String> {
    let listed = server.run(&["mailbox", "list", "bob@here.example"]);
    let ids = listed
        .done()
        .lines()
        .map(|line| line.split('\t').next_back());
    ids.map(|id| id.unwrap().to_owned()).collect()
}

fn the_format_of_unique_ids_is_found_by_asking_the_old_server(target: CommandTarget) {
    let server = target.furnished();
    let maildir = maildir(&server);
    let import = |old: &OldServer| {
        let url = old.url();
        let words = [
            "mailbox",
            "import",
            "bob@here.example",
            "--maildir",
            &maildir,
            "--like",
        ];
        let words = [&words[..], &[&url, "--password-stdin"]].concat();
        server.run_with(&words, OLD_PASSWORD)
    };
    let other = import(&OldServer::start(&["something-else"]));
    assert!(
        other.error(1).contains("0 of 1 unique IDs of 127.0.0.1"),
        "{other:?}"
    );
    let empty = import(&OldServer::start(&[]));
    assert!(
        empty.error(1).contains("no message to compare with"),
        "{empty:?}"
    );
    let found = import(&OldServer::start(&["1276865839-10"]));
    found.done();
    assert!(
        found
            .stderr
            .contains("unique IDs are those of 127.0.0.1: %v-%u\n"),
        "{found:?}"
    );
    assert_eq!(unique_ids(&server), ["1276865839-10"]);
}

fn a_folder_besides_the_inbox_is_imported_on_request(target: CommandTarget) {
    let server = target.furnished();
    let maildir = maildir(&server);
    let import = |more: &[&str]| {
        let words = [
            "mailbox",
            "import",
            "bob@here.example",
            "--maildir",
            &maildir,
        ];
        server.run(&[&words[..], more].concat())
    };
    let inbox = import(&[]);
    assert!(
        inbox.stderr.contains("such as .Archive: POP3 shows none"),
        "{inbox:?}"
    );
    import(&["--folder", ".Archive"]).done();
    let mut all = unique_ids(&server);
    all.sort();
    assert_eq!(all, ["0000000a4c1b6d2f", "2.two"]);
    let again = import(&["--folder", "Archive"]);
    assert!(again.done().contains("0 messages imported"), "{again:?}");
    assert_eq!(import(&["--folder", ".."]).code, Some(1));
}

/// Whenever the command is killed, the next import adds what is missing, and nothing twice.
#[test]
fn an_import_that_was_killed_is_completed_by_the_next_one() {
    const MESSAGE_COUNT: usize = 150;
    let server = SERVED.furnished();
    let maildir = server.path("Maildir");
    for part in ["cur", "new"] {
        std::fs::create_dir_all(maildir.join(part)).unwrap();
    }
    let names: Vec<_> = (1..=MESSAGE_COUNT)
        .map(|number| format!("{number}.old"))
        .collect();
    for name in &names {
        std::fs::write(maildir.join("cur").join(name), "Subject: x\n\ntext\n").unwrap();
    }
    let maildir = maildir.to_str().unwrap();
    let words = [
        "mailbox",
        "import",
        "bob@here.example",
        "--maildir",
        maildir,
    ];
    for stored in [1, 50, 100] {
        let mut import = server.command(&words);
        let import = Process::start(&mut import, &server.path("import.log")).unwrap();
        // On a fast machine it may end before it is killed.
        STARTUP.until("the import", || {
            import.has_ended() || unique_ids(&server).len() >= stored
        });
        drop(import);
    }
    server.run(&words).done();
    assert_eq!(unique_ids(&server), names);
}

/// The address at which the service accepts mail.
pub(crate) fn mx(server: &mut ServerFolder) -> SocketAddr {
    let log = server.log_with("service.started");
    let ready = log.lines().find(|line| line.contains("listener=\"mx\""));
    let (_, address) = ready.unwrap().split_once("server.address=").unwrap();
    address.split_whitespace().next().unwrap().parse().unwrap()
}

pub(crate) fn deliver(address: SocketAddr, subject: &str) -> String {
    let lines = format!(
        "EHLO c\r\nMAIL FROM:<a@far.example>\r\nRCPT TO:<bob@here.example>\r\nDATA\r\n\
         Subject: {subject}\r\n\r\nIt works.\r\n.\r\nQUIT\r\n"
    );
    talk(address, &lines)
}

fn a_mailbox_is_listed_shown_and_emptied(target: CommandTarget) {
    let mut server = target.furnished();
    let address = mx(&mut server);
    server
        .run(&[
            "account",
            "quota",
            "set",
            "bob@here.example",
            "--messages",
            "3",
        ])
        .done();
    for subject in ["one", "two", "three"] {
        let answers = deliver(address, subject);
        assert!(
            answers.contains("\r\n250 2.0.0 OK: stored as "),
            "{answers}"
        );
    }
    let answers = deliver(address, "four");
    assert!(answers.contains("\r\n452 4.2.2 Mailbox full"), "{answers}");
    let show = server.run(&["mailbox", "show", "bob@here.example"]);
    let lines: Vec<_> = show.done().lines().collect();
    assert_eq!(lines[0], "messages    3 of 3 [####################] 100 %");
    assert_eq!(
        lines[2],
        "full: new mail is refused until messages are removed"
    );
    assert!(lines[3].starts_with("oldest      20"), "{lines:?}");
    let list = ["mailbox", "list", "bob@here.example"];
    let listed = server.run(&list);
    let ids: Vec<_> = listed
        .done()
        .lines()
        .map(|line| line.split('\t').next().unwrap())
        .collect();
    assert_eq!(ids.len(), 3);
    let second = server.run(&[&list[..], &["--after", ids[0], "--limit", "1", "--json"]].concat());
    let line: serde_json::Value = serde_json::from_str(second.done()).unwrap();
    assert_eq!(line["id"], ids[1]);
    let headers = server.run(&["mailbox", "headers", "bob@here.example", ids[1]]);
    assert!(headers.done().ends_with("\nSubject: two\n"), "{headers:?}");
    let raw = server.run(&["mailbox", "raw", "bob@here.example", ids[1]]);
    assert!(
        raw.done()
            .ends_with("\r\nSubject: two\r\n\r\nIt works.\r\n"),
        "{raw:?}"
    );
    let octets = raw.done().len();
    assert_eq!(line["octets"], octets);
    server
        .run(&["mailbox", "remove", "bob@here.example", ids[0], ids[2]])
        .done();
    let listed = server.run(&list);
    assert!(listed.done().starts_with(ids[1]), "{listed:?}");
    assert_eq!(listed.done().lines().count(), 1);
    let answers = deliver(address, "five");
    assert!(
        answers.contains("\r\n250 2.0.0 OK: stored as "),
        "{answers}"
    );
    let accounts = server.run(&["account", "list"]);
    let expected = "bob@here.example\t2 of 3 messages\n";
    assert_eq!(accounts.done(), expected);
}

#[test]
fn a_mailbox_in_memory_is_listed_shown_and_emptied() {
    a_mailbox_is_listed_shown_and_emptied(crate::directory::IN_MEMORY);
}

#[test]
fn a_mailbox_in_a_folder_is_listed_shown_and_emptied() {
    a_mailbox_is_listed_shown_and_emptied(SERVED);
}

/// Usage that was saved at shutdown is known after the next start.
#[test]
fn recount_corrects_the_saved_usage() {
    let mut server = SERVED.furnished();
    let address = mx(&mut server);
    server
        .run(&["domain", "quota", "set", "here.example", "--messages", "10"])
        .done();
    deliver(address, "one");
    assert_eq!(server.stop().0, Some(0));
    let accounts = server.run(&["account", "list"]);
    assert_eq!(accounts.done(), "bob@here.example\t1 of 10 messages\n");
    let recounted = server.run(&["store", "recount"]);
    assert_eq!(
        recounted.done(),
        "counted 1 account with a quota: 0 usage figures corrected, 0 mailboxes full\n"
    );
}
