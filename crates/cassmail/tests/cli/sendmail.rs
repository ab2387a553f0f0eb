//! `sendmail`, next to a server that runs or does not.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use crate::directory::add;
use crate::run::{ServerFolder, run, run_with};
use crate::serve::MEMORY;

const BOB: &str = "bob@here.example";
const STORED: &str = "smtp.message.stored";

/// A server that does not run, with the postmaster bob and a drop folder.
fn stopped() -> ServerFolder {
    let text = MEMORY.replace("\"memory\"", "\"embedded\"");
    let server = ServerFolder::configured(&format!(
        "drop_dir = 'drop'\n{text}[outbound]\nmode = 'off'\n"
    ));
    fs::create_dir(server.path("drop")).unwrap();
    server
        .run(&["domain", "add", "here.example", "--postmaster", BOB])
        .done();
    add(&server, BOB);
    server
}

#[test]
fn mail_waits_while_the_server_is_down_and_is_picked_up_while_it_runs() {
    let mut server = stopped();
    let sent = server.run_with(&["sendmail", "-oi", "-t"], "To: root\n\ntext\n");
    assert_eq!((sent.done(), &*sent.stderr), ("", ""));
    let file = server.path("cassmail.toml");
    let listed = run(&["sendmail", "-bp", "--config", file.to_str().unwrap()]);
    assert!(listed.done().ends_with("\troot\n"), "{listed:?}");
    server.start();
    server.log_with(STORED);
    let dialogue =
        format!("HELO x\r\nMAIL FROM:<>\r\nRCPT TO:<{BOB}>\r\nDATA\r\n\r\n.\r\nQUIT\r\n");
    server.run_with(&["sendmail", "-bs"], &dialogue).done();
    server.log_with(&format!("mail.to={BOB}"));
    assert_eq!(server.stop().0, Some(0));
    assert_eq!(
        server.run(&["mailbox", "list", BOB]).done().lines().count(),
        2
    );
    assert_eq!(server.run(&["sendmail", "-bp"]).done(), "");
}

#[test]
fn the_name_of_the_program_chooses_the_mode() {
    let server = stopped();
    let called = |name: &str, arguments: &[&str]| {
        symlink(env!("CARGO_BIN_EXE_cassmail"), server.path(name)).unwrap();
        let mut command = Command::new(server.path(name));
        command
            .env_clear()
            .arg("-C")
            .arg(server.path("cassmail.toml"));
        run_with(command.args(arguments), b"\ntext\n")
    };
    called("sendmail", &["-i", "--", "-h"]).done();
    assert!(called("mailq", &[]).done().ends_with("\t-h\n"));
    assert_eq!(called("newaliases", &[]).done(), "");
    assert!(run(&["sendmail", "--help"]).done().contains("-bs"));
}

#[test]
fn failures_have_the_exit_codes_of_sysexits() {
    let server = stopped();
    let unknown = server.run(&["sendmail", "-X", "log", "root"]);
    assert!(unknown.error(64).starts_with("unknown option -X"));
    let without_recipient = server.run_with(&["sendmail", "-t"], "Subject: x\n");
    assert!(without_recipient.error(65).starts_with("no recipients"));
    fs::remove_dir(server.path("drop")).unwrap();
    assert!(
        server
            .run(&["sendmail", "root"])
            .error(78)
            .contains("install -d")
    );
    let small = ServerFolder::configured("drop_dir = '.'\nsmtp.max_message_size = '1 MiB'\n");
    let large = small.run_with(&["sendmail", "root"], &"text\n".repeat(200_000));
    assert!(large.error(65).contains("smtp.max_message_size"));
    assert_eq!(small.run(&["sendmail", "-bp"]).done(), "");
    let off = ServerFolder::configured("drop_dir = ''\n");
    off.run(&["sendmail", "root"]).error(69);
}
