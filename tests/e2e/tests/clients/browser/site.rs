//! A server under test with what surrounds it: a name server, another mail server, and a browser.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use cassmail_testbed::{
    Configuration, Conversation, Maildrop, NameServer, PASSWORD, Port, Record, Server, Wait, Wire,
};
use serde_json::Value;

use super::checks::load_axe;
use super::driver::Browser;
use super::next_server::{BUSY, NextServer, SMTP_PORT};

pub(super) const HOSTNAME: &str = "mx1.hoster.example";

/// The administrator with full access, and the password of all administrators.
pub(super) const ADMINISTRATOR: &str = "alice";
pub(super) const SECRET: &str = "a long word for pages";

/// How many wrong passwords block an account.
const MAX_GUESSES: u32 = 10;

pub(super) const CONFIGURATION: Configuration = Configuration {
    hostname: HOSTNAME,
    exempt: false,
    outbound: true,
    login_settings: "longest_delay = \"0s\"\nguesses_per_account_and_hour = 10",
    ..Configuration::DEFAULT
};

/// The time limit for what a server does by itself. Nodes miss each other after 90 seconds.
const PATIENCE: Duration = Duration::from_mins(4);

/// The pause between two looks at a server.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct Site {
    pub(super) browser: Browser,
    pub(super) server: Server,
    pub(super) names: NameServer,
    pub(super) next_server: NextServer,
    /// The tables of the configuration that name these two.
    pub(super) surroundings: String,
}

impl Site {
    /// A server with an administrator and nothing else, and Chromium with axe-core; none if one of
    /// these is not installed.
    pub(super) fn start() -> Option<Self> {
        let browser = Browser::chromium()?;
        load_axe(&browser)?;
        Some(Self::with(browser))
    }

    pub(super) fn with(browser: Browser) -> Self {
        let (names, next_server) = (NameServer::start(0, Vec::new()), NextServer::start());
        let mut surroundings = format!("[dns]\nname_servers = [\"127.0.0.1:{}\"]\n", names.port());
        match next_server.address {
            address if address.port() != SMTP_PORT => {
                let table = format!("[outbound.smarthost]\nhost = \"{address}\"\ntls = \"off\"\n");
                surroundings.push_str(&table);
            }
            address => publish_other_domains(&names, address.ip()),
        }
        let site = Self {
            browser,
            server: Server::configured_with(&CONFIGURATION, &surroundings),
            names,
            next_server,
            surroundings,
        };
        site.add_administrator(ADMINISTRATOR, "");
        site
    }

    /// Runs a command whose words have no spaces; returns what it prints.
    #[track_caller]
    pub(super) fn run(&self, line: &str) -> String {
        let words: Vec<_> = line.split_whitespace().collect();
        self.server.answer(&words, "")
    }

    /// The same with `--json`.
    #[track_caller]
    pub(super) fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{line} --json"))).expect("JSON")
    }

    pub(super) fn add_administrator(&self, name: &str, options: &str) {
        let mut words = vec!["admin", "add", name, "--password-stdin"];
        words.extend(options.split_whitespace());
        self.server.administer(&words, &format!("{SECRET}\n"));
    }

    pub(super) fn add_account(&self, address: &str) {
        let words = ["account", "add", address, "--password-stdin"];
        self.server.administer(&words, &format!("{PASSWORD}\n"));
    }

    /// Replaces a text in the configuration file.
    pub(super) fn configure(&self, old: &str, new: &str) {
        let file = self.server.folder().join("cassmail.toml");
        let text = std::fs::read_to_string(&file).expect("the server has a configuration");
        assert!(text.contains(old), "{old} is not in {text}");
        std::fs::write(file, text.replacen(old, new, 1)).expect("free disk space");
    }

    /// Restarts the server, and logs in again.
    pub(super) fn restart(&mut self) {
        self.server.start_again_after(Duration::ZERO);
        self.log_in(ADMINISTRATOR);
    }

    #[track_caller]
    pub(super) fn open(&self, path: &str) {
        self.open_at(&self.server, path);
    }

    #[track_caller]
    pub(super) fn open_at(&self, node: &Server, path: &str) {
        let port = node.port(Port::Api);
        let url = format!("https://127.0.0.1:{port}{path}");
        self.browser.open(&url);
    }

    #[track_caller]
    pub(super) fn log_in(&self, name: &str) {
        self.log_in_at(&self.server, name);
    }

    /// Sends the name and the password; the next page may ask for a code.
    #[track_caller]
    pub(super) fn log_in_at(&self, node: &Server, name: &str) {
        self.open_at(node, "/login");
        self.browser.fill("name", name);
        self.browser.fill("password", SECRET);
        self.browser.follow("Log in");
    }

    /// Opens a page until it shows this text: the trace is written after the replies.
    #[track_caller]
    pub(super) fn open_until(&self, path: &str, words: &str) {
        self.wait_until(&format!("{path} says {words}"), || {
            self.open(path);
            self.browser.text().contains(words)
        });
    }

    #[track_caller]
    pub(super) fn wait_until(&self, what: &str, is_true: impl FnMut() -> bool) {
        self.wait_for_up_to(PATIENCE, what, is_true);
    }

    #[track_caller]
    pub(super) fn wait_for_up_to(
        &self,
        limit: Duration,
        what: &str,
        is_true: impl FnMut() -> bool,
    ) {
        let is_met = Wait::up_to(limit).every(POLL_INTERVAL).is_met(is_true);
        assert!(is_met, "never true: {what}\n{}", self.browser.text());
    }

    /// Sends a message of a user to other servers.
    #[track_caller]
    pub(super) fn submit(&self, from: &str, to: &[&str]) {
        let port = self.server.port(Port::Submissions);
        let mut conversation = Conversation::log_in(port, from).expect("logs in");
        let to: Vec<_> = to.iter().map(|to| format!("<{to}>")).collect();
        let text = b"Subject: Your appointment\r\n\r\nSee you on Monday.\r\n";
        let reply = conversation.hand_over_to_all(&format!("<{from}>"), &to, text);
        let reply = reply.expect("mail for other servers is accepted");
        assert!(reply.starts_with("250 "), "{reply}");
    }
}

fn publish_other_domains(names: &NameServer, address: IpAddr) {
    let IpAddr::V4(address) = address else {
        panic!("the other server has an address of version 4");
    };
    for (domain, host) in [("far.example", "mx.far.example"), (BUSY, "mx.busy.example")] {
        names.add(domain, Record::MailHost(10, host));
        names.add(host, Record::Address(address));
    }
}

/// Offers a message as another server does; returns the last reply.
pub(super) fn offer(node: &Server, from: &str, to: &str, message: &str) -> String {
    let mut sender = Conversation::open(node.port(Port::Mx)).expect("a greeting");
    let reply = sender.hand_over(&format!("<{from}>"), &format!("<{to}>"), message.as_bytes());
    reply.unwrap_or_else(|refusal| refusal.to_string())
}

/// Delivers a message from another server.
#[track_caller]
pub(super) fn deliver(node: &Server, from: &str, to: &str, subject: &str) {
    let body = "Please find the details below.\r\n".repeat(subject.len() * 20);
    let message = format!("From: <{from}>\r\nSubject: {subject}\r\n\r\n{body}");
    let reply = offer(node, from, to, &message);
    assert!(reply.starts_with("250 "), "{reply}");
}

/// Logs in by POP3 from the address 127.0.0.`source`; none if that is refused.
pub(super) fn maildrop(node: &Server, source: u8, login: (&str, &str)) -> Option<Maildrop> {
    let source = Ipv4Addr::new(127, 0, 0, source);
    let wire = Wire::connect_from(source, node.port(Port::Pop3)).expect("a connection");
    Maildrop::over(wire, login.0, login.1).ok()
}

/// Guesses the password of an account until that is blocked for new addresses.
pub(super) fn block(node: &Server, account: &str) {
    for guess in 0..=MAX_GUESSES {
        assert!(maildrop(node, 2, (account, &format!("guess {guess}"))).is_none());
    }
    assert!(is_blocked(node, account));
}

pub(super) fn is_blocked(node: &Server, account: &str) -> bool {
    maildrop(node, 3, (account, PASSWORD)).is_none()
}
