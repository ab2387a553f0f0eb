//! Exports come back as they were, and one mailbox does not stop the others.

use super::{ANN, Move, letter};
use crate::directory::{IN_MEMORY, SERVED, add};
use crate::mailbox::{deliver, mx};

#[test]
fn an_export_comes_back_as_it_was_and_doubles_nothing() {
    let texts = [
        "Subject: 1\n\nFrom my end\n>From yours\n\n".to_owned(),
        "X-UIDL: of-the-sender\nStatus: mine\nContent-Length: 0\n\nx\n".to_owned(),
        String::new(),
        format!("Subject: large\n\n{}", "From here\n".repeat(40_000)),
    ];
    for format in ["--mbox", "--maildir"] {
        let mut account = Move::new(SERVED);
        account.address = "bob@here.example".to_owned();
        let messages: Vec<_> = (1..).zip(texts.clone()).collect();
        account
            .import(&["--maildir", &account.maildir("old", 16, &messages)])
            .done();
        deliver(mx(&mut account.server), "new");
        let (before, out) = (
            (account.field("uidl"), account.texts()),
            account.path("out"),
        );
        assert!(
            account
                .mailbox("export", &[format, &out])
                .done()
                .contains(": 5 messages written")
        );
        account
            .import(&[format, &out])
            .says(0, "0 imported, 5 here already\n");
        account.mailbox("remove", &[&account.field("id")[4]]).done();
        account
            .import(&[format, &out])
            .says(0, "4 here already, 1 removed here before\n");
        account.address = ANN.to_owned();
        account.import(&[format, &out]).done();
        assert!(
            (account.field("uidl"), account.texts()) == before,
            "{format}"
        );
    }
}

#[test]
fn a_domain_is_exported_with_one_audit_record_and_a_repetition_continues() {
    for format in ["--mbox", "--maildir"] {
        let ann = Move::new(IN_MEMORY);
        let mbox = ann.mbox("in", &[("1", letter(1)), ("2", letter(2))]);
        ann.import(&["--mbox", &mbox]).done();
        add(&ann.server, "a/b@here.example");
        add(&ann.server, "carl@here.example");
        let in_the_way = ann.write("out/bob/file", "x");
        let path = ann.path("out/%n");
        let export = || {
            ann.server.run(&[
                "mailbox",
                "export",
                "--domain",
                "here.example",
                format,
                &path,
            ])
        };
        let first = export();
        first.says(1, "a/b@here.example cannot be a part of a path");
        first.says(1, "2 mailboxes of 4 not exported completely");
        assert_eq!(first.stdout.matches(" written to ").count(), 2, "{first:?}");
        let audit = ann.server.run(&["audit"]);
        assert_eq!(audit.done().matches("/v1/exports").count(), 1, "{audit:?}");
        assert!(!audit.done().contains("/raw"));

        std::fs::remove_file(in_the_way).unwrap();
        std::fs::remove_dir(ann.path("out/bob")).unwrap();
        ann.server
            .run(&["account", "remove", "a/b@here.example", "--yes"])
            .done();
        let second = export();
        assert!(
            second.done().contains("ann@here.example: 2 messages in "),
            "{second:?}"
        );
        assert!(
            second
                .done()
                .contains("bob@here.example: 0 messages written"),
            "{second:?}"
        );

        ann.import(&["--mbox", &ann.mbox("in", &[("3", letter(3))])])
            .done();
        export().says(1, "without 1 message of this mailbox; remove it");
    }
}

#[test]
fn only_an_export_with_the_same_messages_counts_as_done() {
    for format in ["--mbox", "--maildir"] {
        let mut account = Move::new(IN_MEMORY);
        let out = account.path("out");
        let fill = |account: &Move, year| {
            let mbox = account.mbox("in", &[("1", letter(1)), ("2", letter(year))]);
            account.import(&["--mbox", &mbox]).done();
        };
        fill(&account, 2019);
        account.mailbox("export", &[format, &out]).done();
        account.address = "bob@here.example".to_owned();
        fill(&account, 2020);
        account
            .mailbox("export", &[format, &out])
            .says(1, "differs from this mailbox in message 2");
        account.address = ANN.to_owned();
        let again = account.mailbox("export", &[format, &out]);
        assert!(again.done().ends_with(" already\n"), "{again:?}");
        if format == "--maildir" {
            for file in std::fs::read_dir(account.path("out/cur")).unwrap() {
                std::fs::write(file.unwrap().path(), "").unwrap();
            }
            account
                .mailbox("export", &[format, &out])
                .says(1, "differs from this mailbox");
        }
        account.mailbox("remove", &[&account.field("id")[0]]).done();
        account
            .mailbox("export", &[format, &out])
            .says(1, "with 1 message not in this mailbox");
    }
}
