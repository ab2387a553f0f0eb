//! `message trace`: the history of a message, from its acceptance to its removal.

use std::net::SocketAddr;
use std::time::Duration;

use cassmail_testbed::Wait;
use serde_json::Value;

use crate::run::{ServerFolder, talk};

/// A service with an embedded store, on free ports.
const EMBEDDED: &str = "hostname = \"mx.here.example\"\n[store.embedded]\n\
                        segment_size = \"1 MiB\"\nlow_water = \"2 MiB\"\n\
                        [pop3]\nclear_text_login = true\n\
                        [login]\nmemory = \"1 MiB\"\niterations = 1\n\
                        [[listener]]\nname = \"mx\"\nrole = \"mx\"\n\
                        addresses = [\"127.0.0.1:0\"]\n\
                        [[listener]]\nname = \"pop3\"\nrole = \"pop3\"\n\
                        addresses = [\"127.0.0.1:0\"]\n";

/// A service with bob, and the alias sales for bob.
struct TracedServer {
    server: ServerFolder,
    mx: SocketAddr,
    pop3: SocketAddr,
}

impl TracedServer {
    fn open(configuration: &str) -> Self {
        let mut server = ServerFolder::running(configuration);
        let log = server.log_with("service.started");
        let address = |listener: &str| {
            let name = format!("listener=\"{listener}\"");
            let ready = log.lines().find(|line| line.contains(&name)).unwrap();
            let (_, address) = ready.split_once("server.address=").unwrap();
            address.split_whitespace().next().unwrap().parse().unwrap()
        };
        let (mx, pop3) = (address("mx"), address("pop3"));
        server.run(&["domain", "add", "here.example"]).done();
        let add = ["account", "add", "bob@here.example", "--password-stdin"];
        server.run_with(&add, "open sesame\n").done();
        let alias = ["alias", "add", "sales@here.example", "bob@here.example"];
        server.run(&alias).done();
        Self { server, mx, pop3 }
    }

    /// Sends a message to sales and to an unknown address; returns its ID.
    fn send(&self) -> String {
        let lines = "EHLO client.example\r\nMAIL FROM:<ann@far.example>\r\n\
                     RCPT TO:<Sales@here.example>\r\nRCPT TO:<unknown@here.example>\r\nDATA\r\n\
                     Message-ID: <m1@far.example>\r\nSubject: secret\r\n\r\ntext\r\n.\r\nQUIT\r\n";
        let answers = talk(self.mx, lines);
        let (_, rest) = answers.split_once("stored as ").expect(&answers);
        rest.split_whitespace().next().unwrap().to_owned()
    }

    fn poll(&self, commands: &str) {
        let lines = format!("USER bob@here.example\r\nPASS open sesame\r\n{commands}QUIT\r\n");
        let answers = talk(self.pop3, &lines);
        assert!(!answers.contains("-ERR"), "{answers}");
    }

    /// The output of the command, once it contains this text: traces are written every second.
    fn trace_with(&self, words: &[&str], expected: &str) -> String {
        let command = [&["message", "trace"], words].concat();
        let wait = Wait::up_to(Duration::from_mins(1));
        wait.until_contains(expected, || self.server.run(&command).stdout)
    }
}

/// The lines without times, and without endings that differ from run to run.
fn shown(printed: &str) -> Vec<String> {
    let line = |line: &str| {
        let is_time = line
            .get(..4)
            .is_some_and(|year| year.parse::<u32>().is_ok());
        let rest = if is_time {
            &line[25..]
        } else {
            line.trim_start()
        };
        let rest = rest.split(" session ").next().unwrap_or_default();
        rest.trim_end_matches(',').to_owned()
    };
    printed.lines().map(line).collect()
}

#[test]
fn a_message_is_followed_from_its_acceptance_to_its_removal() {
    let mut traced = TracedServer::open(EMBEDDED);
    let id = traced.send();
    let printed = traced.trace_with(&[&id], "accepted");
    assert!(printed.contains("now is in the mailbox of bob@here.example"));
    traced.poll("RETR 1\r\n");
    traced.trace_with(&[&id], "retrieved");
    traced.poll("DELE 1\r\n");
    let printed = traced.trace_with(&[&id], "removed");
    let at = "at mx.here.example";
    let lines = shown(&printed);
    assert_eq!(lines[0], format!("message {id}"));
    let refused = "refused   RCPT <unknown@here.example>: 550 5.1.1 ";
    assert!(lines[1].starts_with(refused), "{lines:?}");
    let by_rule = ["rule unknown-recipient", "from <ann@far.example>", at];
    assert_eq!(lines[2..5], by_rule);
    let accepted = "accepted  from <ann@far.example>, ";
    assert!(lines[5].starts_with(accepted), "{lines:?}");
    let named = [
        "Message-ID <m1@far.example>",
        "to <Sales@here.example> -> bob@here.example",
        at,
    ];
    assert_eq!(lines[6..9], named);
    let retrieved = "retrieved by bob@here.example, ";
    assert!(lines[9].starts_with(retrieved), "{lines:?}");
    let removed = "removed   by its owner, from the mailbox of bob@here.example";
    assert_eq!(lines[11], removed);
    let now = ["now is not in the mailbox of bob@here.example"];
    assert_eq!(lines[13..], now);
    assert!(!printed.contains("secret"), "no subject is ever shown");

    // The trace is unchanged without a running server, and after a restart.
    assert_eq!(traced.server.stop().0, Some(0));
    let again = traced.server.run(&["message", "trace", &id]);
    assert_eq!(again.done(), printed);
}

#[test]
fn a_refused_recipient_is_found_in_the_trace_with_its_reason() {
    let traced = TracedServer::open(EMBEDDED);
    let id = traced.send();
    let printed = traced.trace_with(&["unknown@here.example"], "refused");
    assert!(
        printed.contains("RCPT <unknown@here.example>: 550 5.1.1 "),
        "{printed}"
    );
    assert!(printed.contains("rule unknown-recipient"), "{printed}");
    for words in [
        &["sales@here.example"][..],
        &["bob@here.example"],
        &["ANN@far.example", "--from", "1h"],
        &["<m1@far.example>"],
        &["m1@far.example"],
        &["--source", "127.0.0.0/24", "--until", "2100-01-01"],
    ] {
        let printed = traced.trace_with(words, "accepted");
        assert!(printed.contains(&format!("message {id}")), "{printed}");
    }
    let json = traced.trace_with(&["bob@here.example", "--json"], "accepted");
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["events"][0]["messages"][0], id);
    let nothing = traced
        .server
        .run(&["message", "trace", "carol@here.example"]);
    assert_eq!(nothing.done(), "");
    assert!(nothing.stderr.contains("no events found"), "{nothing:?}");
    for (words, code, expected) in [
        (&["whatever"][..], 2, "expected a message ID"),
        (&[&id, "--source", "127.0.0.1"], 2, "is a message ID"),
        (
            &["a@b.example", "--from", "soon"],
            2,
            "--from: expected a date",
        ),
        (&["--source", "10.0.0.0/8"], 1, "at most /24"),
        (
            &["00000000000000000000000000"],
            1,
            "no events found for message",
        ),
    ] {
        let result = traced.server.run(&[&["message", "trace"], words].concat());
        assert!(result.error(code).contains(expected), "{result:?}");
    }
}

#[test]
fn with_the_trace_off_a_search_is_an_error() {
    let traced = TracedServer::open(&format!("{EMBEDDED}[trace]\nkeep_days = \"\"\n"));
    let id = traced.send();
    traced.poll("RETR 1\r\n");
    let result = traced.server.run(&["message", "trace", &id]);
    assert!(
        result.error(1).contains("set trace.keep_days"),
        "{result:?}"
    );
    assert!(
        !traced
            .server
            .path("data/trace")
            .join("0000000001.trc")
            .exists()
    );
}
