//! IMAP from the outside: its settings, its limits, and the commands around it.

mod folders;
mod import;
mod limits;
mod logins;
mod settings;
mod stores;

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::run::ServerFolder;

const BOB: &str = "bob@here.example";
const PASSWORD: &str = "three blue trams";

/// A configuration with the listeners mx, pop3 and imap on free ports. `more` is put before them,
/// so it can have dotted settings.
fn configuration(more: &str) -> String {
    let listeners = ["mx", "pop3", "imap"].map(|role| {
        format!("[[listener]]\nname = '{role}'\nrole = '{role}'\naddresses = ['127.0.0.1:0']\n")
    });
    format!(
        "hostname = 'mx.here.example'\noutbound.mode = 'off'\n\
         login.memory = '1 MiB'\nlogin.iterations = 1\nlogin.failure_delay = '0s'\n\
         store.embedded.segment_size = '16 MiB'\nstore.embedded.low_water = '64 MiB'\n\
         pop3.clear_text_login = true\nimap.clear_text_login = true\n{more}\n{}",
        listeners.concat()
    )
}

/// A running server with IMAP, the account of bob, and these additional settings.
fn with_bob(more: &str) -> ServerFolder {
    let server = ServerFolder::running(&configuration(&format!("imap.enabled = true\n{more}")));
    server.run(&["domain", "add", "here.example"]).done();
    let account = format!("{BOB},{PASSWORD}\n");
    server
        .run_with(&["account", "import", "-"], &account)
        .done();
    server
}

/// A connection to any of the listeners.
struct Client {
    stream: BufReader<TcpStream>,
    greeting: String,
}

impl Client {
    /// Connects to the listener with this name, and reads its greeting.
    fn connect(server: &mut ServerFolder, listener: &str) -> Self {
        let log = server.log_with("service.started");
        let name = format!("listener=\"{listener}\" server.address=");
        let (_, rest) = log.split_once(&name).expect(&log);
        Self::to(rest.split_whitespace().next().unwrap().parse().unwrap())
    }

    fn to(address: SocketAddr) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream
            .set_read_timeout(Some(Duration::from_secs(30)))
            .unwrap();
        let mut client = Self {
            stream: BufReader::new(stream),
            greeting: String::new(),
        };
        client.greeting = client.line();
        client
    }

    /// An IMAP session of bob.
    fn logged_in(server: &mut ServerFolder) -> Self {
        let mut client = Self::connect(server, "imap");
        let response = client.log_in(PASSWORD);
        assert!(response.starts_with("a OK"), "{response}");
        client
    }

    fn log_in(&mut self, password: &str) -> String {
        self.command(&format!("LOGIN {BOB} \"{password}\""))
    }

    /// Sends an IMAP command with the tag `a`; returns all lines up to its completion.
    fn command(&mut self, command: &str) -> String {
        let mut response = self.say(&format!("a {command}"));
        while !response.lines().any(|line| line.starts_with("a ")) {
            let line = self.line();
            assert!(!line.is_empty(), "closed after: {response}");
            response.push_str(&line);
        }
        response
    }

    /// Sends a line, and returns the next line of the server.
    fn say(&mut self, line: &str) -> String {
        let line = format!("{line}\r\n");
        self.stream.get_mut().write_all(line.as_bytes()).unwrap();
        self.line()
    }

    /// The next line; empty if the connection was closed.
    fn line(&mut self) -> String {
        let mut line = String::new();
        self.stream.read_line(&mut line).unwrap();
        line
    }
}

/// Delivers a message to bob by SMTP.
#[track_caller]
fn deliver(server: &mut ServerFolder) {
    let mut smtp = Client::connect(server, "mx");
    smtp.say("HELO far.example");
    smtp.say("MAIL FROM:<>");
    smtp.say(&format!("RCPT TO:<{BOB}>"));
    smtp.say("DATA");
    let reply = smtp.say("Subject: hello\r\n\r\nIt works.\r\n.");
    assert!(reply.starts_with("250 "), "{reply}");
}
