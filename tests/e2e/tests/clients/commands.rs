//! Runs the commands of the README and those that `serve --dev` prints.

use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{Options, Port, Server, run};

use crate::skip::present;

#[test]
fn the_commands_that_are_printed_send_a_mail_and_fetch_it() {
    if !present("curl") {
        return;
    }
    let server = Server::start(Options::default());
    let [send, by_pop3, by_imap] = printed(&server);
    shell(&send);

    for fetch in [by_pop3, by_imap] {
        let fetched = shell(&fetch);
        assert!(
            fetched.starts_with("Return-Path: <alice@example.org>\r\n"),
            "{fetched}"
        );
        assert!(
            fetched.ends_with("Subject: hello\r\n\r\nIt works.\r\n"),
            "{fetched}"
        );
    }
}

#[test]
fn the_readme_has_the_commands_that_are_printed() {
    let server = Server::start(Options::default());
    let readme = std::fs::read_to_string("../../README.md").expect("there is a README");
    let usual = [Port::Mx, Port::Pop3s, Port::Imaps].map(|port| (port as u16, server.port(port)));
    let as_usual = printed(&server).map(|command| {
        let ports = usual.iter();
        ports.fold(command, |command, (usual, here)| {
            command.replace(&format!(":{here}"), &format!(":{usual}"))
        })
    });
    let (first_section, _) = readme.split_once("\n## ").expect("several sections");
    assert_eq!(commands(&first_section.replace("\\\n", " ")), as_usual);
}

/// The commands for SMTP, POP3 and IMAP.
fn printed(server: &Server) -> [String; 3] {
    let printed = commands(&server.stdout()).try_into();
    printed.expect("one command to send, two to fetch")
}

/// The indented lines that call curl, with single spaces.
fn commands(text: &str) -> Vec<String> {
    let indented = text.lines().filter_map(|line| line.strip_prefix("  "));
    indented
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "))
        .filter(|line| line.contains("curl ") && line.contains("://"))
        .collect()
}

/// The output of a command, in a shell without settings for curl.
fn shell(command: &str) -> String {
    let home = tempfile::tempdir().expect("a temporary folder");
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).env("HOME", home.path());
    let ended = run(&mut shell, b"", Duration::from_mins(1)).assert_success();
    ended.text()
}
