//! Commands that ask in a terminal do not ask with `--yes`, so scripts also work under `ssh -t`.

use std::fs::{self, File};
use std::io::Write as _;
use std::time::{Duration, UNIX_EPOCH};

use cassmail_testbed::{Cassmail, Configuration, Port, Process, Server, Wire, ask_with};
use rustix::fs::{Mode, OFlags};
use rustix::pty::{OpenptFlags, openpt, ptsname, unlockpt};

use super::accounts::{add_accounts, with_accounts};

/// Runs a command in a terminal in which an answer is already typed; returns whether it succeeded.
fn succeeds_in_terminal(server: &Server, line: &str, answer: &str) -> bool {
    let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
    let mut keyboard = File::from(openpt(flags).unwrap());
    unlockpt(&keyboard).unwrap();
    let path = ptsname(&keyboard, Vec::new()).unwrap();
    let terminal = rustix::fs::open(path, OFlags::from(flags), Mode::empty()).unwrap();
    writeln!(keyboard, "{answer}").unwrap();

    let words: Vec<_> = line.split(' ').collect();
    let mut command = server.prepared_command(&words);
    command
        .stdin(terminal.try_clone().unwrap())
        .stderr(terminal);
    let process = Process::spawn(&mut command).unwrap();
    process.finish(Cassmail::TIMEOUT).unwrap().success()
}

/// Gives bob a message from 2001, which every rule of retention removes.
fn import_old_message(server: &Server) {
    let maildir = server.folder().join("Maildir");
    for folder in ["cur", "new"] {
        fs::create_dir_all(maildir.join(folder)).unwrap();
    }
    let mut file = File::create(maildir.join("cur/1000000000.one:2,S")).unwrap();
    file.write_all(b"Subject: old\n\ntext\n").unwrap();
    file.set_modified(UNIX_EPOCH + Duration::from_secs(1_000_000_000))
        .unwrap();

    let maildir = maildir.to_str().unwrap();
    server.administer(
        &[
            "mailbox",
            "import",
            "bob@here.example",
            "--maildir",
            maildir,
        ],
        "",
    );
}

#[test]
fn a_change_that_cannot_be_undone_is_made_without_a_question_after_yes() {
    for line in [
        "account set bob@here.example --keep-days 30",
        "domain set here.example --keep-days 30",
        "domain rename here.example there.example",
    ] {
        let retention = "[retention]\nmode = \"remove\"\n";
        let server = add_accounts(Server::configured_with(
            &Configuration::default(),
            retention,
        ));
        server.administer(&["domain", "add", "there.example"], "");
        server.administer(
            &["account", "import", "-"],
            "tom@there.example,three blue trams",
        );
        import_old_message(&server);
        server.administer(&["retention", "--confirm-clock"], "");

        assert!(!succeeds_in_terminal(&server, line, "n"), "{line}");
        assert!(
            succeeds_in_terminal(&server, &format!("{line} --yes"), "n"),
            "{line}"
        );
    }
}

#[test]
fn revoking_a_token_with_yes_keeps_the_tokens_that_it_has_created() {
    let server = with_accounts();
    for (option, is_kept) in [("", false), (" --yes", true)] {
        let token = server.answer(&["token", "add", "old"], "");
        let wire = Wire::connect(server.port(Port::ApiInClear)).unwrap();
        let renewal = r#"{"label":"renewed","days":1}"#;
        let response = ask_with(wire, "POST /v1/tokens", token.trim_end(), "", renewal);
        assert!(response.starts_with("HTTP/1.1 201 "), "{response}");

        let id = token.split('_').nth(1).unwrap();
        assert!(succeeds_in_terminal(
            &server,
            &format!("token revoke {id}{option}"),
            "y"
        ));

        let tokens = server.answer(&["token", "list"], "");
        assert_eq!(tokens.contains("renewed"), is_kept, "{tokens}");
    }
}
