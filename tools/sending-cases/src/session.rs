//! The server's side of one SMTP connection, as a value without a socket. It is strict, so that a
//! sender which uses what was not offered is noticed, and it follows the script of its host.

use std::mem::take;
use std::sync::Arc;

use crate::host::{Condition, Host, Limit, Outcome, Step};
use crate::servers::{ReceivedMessage, Servers};

/// The name with which senders log in at a smarthost.
pub const SMARTHOST_USER: &str = "relay";

/// The password of [`SMARTHOST_USER`].
pub const SMARTHOST_PASSWORD: &str = "secret";

/// That user and password for AUTH PLAIN, without and with the user as the identity to act as.
const LOGINS: [&str; 2] = [
    "PLAIN AHJlbGF5AHNlY3JldA==",
    "PLAIN cmVsYXkAcmVsYXkAc2VjcmV0",
];

/// The size limit in bytes of a host whose script has none.
const MAX_SIZE: usize = 10_000_000;

const NO_REPLY: &str = "this is no reply";
const BAD_SEQUENCE: &str = "503 5.5.1 Bad sequence of commands";
const TOO_BIG: &str = "552 5.3.4 Message too big";

/// One connection.
#[derive(Debug)]
pub struct Session {
    servers: Arc<Servers>,
    host: &'static Host,
    is_first_connection: bool,
    state: State,
    has_tls: bool,
    is_logged_in: bool,
    /// What the last reply to EHLO or HELO has offered; none before it.
    offered: Option<Vec<&'static str>>,
    transaction: Option<Transaction>,
    input: Vec<u8>,
    output: Vec<u8>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Commands,
    /// The greeting was a refusal, so only QUIT is accepted (RFC 5321 3.1).
    Refusing,
    Text,
    Handshake,
    /// The first bytes of the client's handshake will have this outcome.
    FailingHandshake(Outcome),
    Silent,
    Closed,
}

#[derive(Debug, Default)]
struct Transaction {
    mail_argument: String,
    recipients: Vec<String>,
    text: Vec<u8>,
}

/// What the driver of a session does after it has sent the output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// The caller passes what the client sends to [`Session::receive`].
    Receive,
    /// The caller does the TLS handshake, and calls [`Session::tls_started`].
    StartTls,
    /// The caller closes the connection.
    Close,
}

impl Session {
    pub(crate) fn new(servers: Arc<Servers>, host: &'static Host, is_first: bool) -> Self {
        let mut session = Self {
            servers,
            host,
            is_first_connection: is_first,
            state: State::Refusing,
            has_tls: false,
            is_logged_in: false,
            offered: None,
            transaction: None,
            input: Vec::new(),
            output: Vec::new(),
        };
        if session.reply(Step::Greeting, "220 scripted.example ESMTP") {
            session.state = State::Commands;
        }
        session
    }

    /// Takes the bytes to send.
    pub fn take_output(&mut self) -> Vec<u8> {
        take(&mut self.output)
    }

    /// What to do after the output was sent.
    pub fn next(&self) -> Next {
        match self.state {
            State::Handshake => Next::StartTls,
            State::Closed => Next::Close,
            _ => Next::Receive,
        }
    }

    /// The handshake has succeeded: the session begins again (RFC 3207 4.2).
    pub fn tls_started(&mut self) {
        self.state = State::Commands;
        self.has_tls = true;
        self.offered = None;
        self.input.clear();
    }

    /// Takes bytes from the client.
    pub fn receive(&mut self, bytes: &[u8]) {
        if let State::FailingHandshake(outcome) = self.state {
            return self.fail_handshake(outcome);
        }
        let input = [&take(&mut self.input), bytes].concat();
        for line in input.split_inclusive(|byte| *byte == b'\n') {
            match self.state {
                _ if !line.ends_with(b"\n") => self.input = line.to_vec(),
                State::Commands | State::Refusing => {
                    self.command(String::from_utf8_lossy(line).trim_end());
                }
                State::Text => self.text_line(line),
                _ => break,
            }
        }
    }

    fn command(&mut self, line: &str) {
        let (verb, argument) = line.split_once(' ').unwrap_or((line, ""));
        match verb {
            "QUIT" => {
                if self.reply(Step::Quit, "221 2.0.0 Bye") {
                    self.state = State::Closed;
                }
            }
            _ if self.state == State::Refusing => self.send(BAD_SEQUENCE),
            "EHLO" => self.ehlo(),
            "HELO" => {
                self.offered = self
                    .reply(Step::Helo, "250 scripted.example")
                    .then(Vec::new);
            }
            "STARTTLS" if self.offers("STARTTLS") => self.start_tls(),
            "AUTH" if self.offers("AUTH") => self.auth(argument),
            "MAIL" => self.mail(argument.trim_start_matches("FROM:")),
            "RCPT" => self.rcpt(argument.trim_start_matches("TO:")),
            "DATA" => self.data(),
            "RSET" => {
                self.transaction = None;
                self.send("250 2.0.0 OK");
            }
            _ => self.send("500 5.5.2 Command not recognized"),
        }
    }

    fn ehlo(&mut self) {
        let (step, hidden) = if self.has_tls {
            (Step::SecondEhlo, "STARTTLS")
        } else {
            (Step::Ehlo, "AUTH")
        };
        let mut extensions = self.host.extensions.clone();
        extensions.retain(|extension| *extension != hidden);
        let mut lines = vec!["scripted.example".to_owned()];
        lines.extend(extensions.iter().map(|&extension| match extension {
            "SIZE" => format!("SIZE {}", self.max_size()),
            "AUTH" => "AUTH PLAIN".to_owned(),
            _ => extension.to_owned(),
        }));
        let last = format!("250 {}", lines.pop().unwrap_or_default());
        let lines = lines.iter().map(|line| format!("250-{line}\r\n"));
        let reply: String = lines.chain([last]).collect();
        self.offered = self.reply(step, &reply).then_some(extensions);
    }

    fn start_tls(&mut self) {
        if self.reply(Step::StartTls, "220 2.0.0 Ready to start TLS") {
            let fault = self.fault(Step::Handshake, "");
            self.state = fault.map_or(State::Handshake, State::FailingHandshake);
        }
    }

    fn fail_handshake(&mut self, outcome: Outcome) {
        self.state = State::Closed;
        match outcome {
            Outcome::Reply(record) => self.output.extend(record.as_bytes()),
            Outcome::Silent => self.state = State::Silent,
            Outcome::Closed => {}
            _ => self.send(NO_REPLY),
        }
    }

    fn auth(&mut self, argument: &str) {
        if LOGINS.contains(&argument) {
            self.is_logged_in = self.reply(Step::Auth, "235 2.7.0 Authentication successful");
        } else {
            self.send("535 5.7.8 Authentication failed");
        }
    }

    fn mail(&mut self, argument: &str) {
        let (_, parameters) = split_path(argument);
        let mut parameters = parameters.split_whitespace();
        let size = parameters.clone().find_map(|it| it.strip_prefix("SIZE="));
        let size = size.and_then(|size| size.parse::<usize>().ok());
        if self.offered.is_none() || self.transaction.is_some() {
            self.send(BAD_SEQUENCE);
        } else if self.host.needs_login && !self.is_logged_in {
            self.send("530 5.7.0 Authentication required");
        } else if !parameters.all(|parameter| self.offers(extension_of(parameter))) {
            self.send("555 5.5.4 Unsupported option");
        } else if size.is_some_and(|size| size > self.max_size()) {
            self.send(TOO_BIG);
        } else if self.reply(Step::Mail, "250 2.1.0 OK") {
            self.transaction = Some(Transaction {
                mail_argument: argument.to_owned(),
                ..Transaction::default()
            });
        }
    }

    fn rcpt(&mut self, argument: &str) {
        let (address, _) = split_path(argument);
        let (local_part, domain) = address.rsplit_once('@').unwrap_or_default();
        let Some(mut transaction) = self.transaction.take() else {
            return self.send(BAD_SEQUENCE);
        };
        let accepted = &transaction.recipients;
        let is_other_domain = |other: &String| !other.ends_with(&format!("@{domain}"));
        match self.host.limit {
            _ if !address.is_ascii() && !transaction.mail_argument.contains(" SMTPUTF8") => {
                self.send("553 5.6.7 The address needs SMTPUTF8");
            }
            Some(Limit::Recipients(max, reply)) if accepted.len() >= max => self.send(reply),
            Some(Limit::OneDomain) if accepted.iter().any(is_other_domain) => {
                self.send("451 4.3.0 Multiple destination domains per transaction");
            }
            _ => {
                if self.perform(self.fault(Step::Rcpt, local_part), "250 2.1.5 OK") {
                    transaction.recipients.push(address.to_owned());
                }
            }
        }
        self.transaction = Some(transaction);
    }

    fn data(&mut self) {
        match self.transaction.as_ref().map(|it| it.recipients.len()) {
            None => self.send(BAD_SEQUENCE),
            Some(0) => self.send("554 5.5.1 No valid recipients"),
            Some(_) => {
                if self.reply(Step::Data, "354 End data with a dot") {
                    self.state = State::Text;
                }
            }
        }
    }

    fn text_line(&mut self, line: &[u8]) {
        if line == b".\r\n" {
            self.end_of_text();
        } else if let Some(transaction) = &mut self.transaction {
            let line = line.strip_prefix(b".").unwrap_or(line);
            transaction.text.extend_from_slice(line);
        }
    }

    /// A server that fails without a reply has stored the message: the worst case for a sender.
    fn end_of_text(&mut self) {
        self.state = State::Commands;
        let transaction = self.transaction.take().unwrap_or_default();
        if transaction.text.len() > self.max_size() {
            return self.send(TOO_BIG);
        }
        let fault = self.fault(Step::Dot, "");
        let is_accepted = self.perform(fault, "250 2.0.0 Queued");
        if is_accepted || !matches!(fault, Some(Outcome::Reply(_))) {
            self.servers.store(ReceivedMessage {
                mail_argument: transaction.mail_argument,
                recipients: transaction.recipients,
                text: transaction.text,
                host: self.host,
                has_tls: self.has_tls,
            });
        }
    }

    /// Replies at a step as the script says. Returns whether the step has succeeded.
    fn reply(&mut self, step: Step, usual: &str) -> bool {
        self.perform(self.fault(step, ""), usual)
    }

    /// What the script has for a step now. `local_part` is that of the recipient at RCPT.
    fn fault(&self, step: Step, local_part: &str) -> Option<Outcome> {
        let mut faults = self.host.faults.iter().filter(|fault| fault.step == step);
        let fault = faults.find(|fault| match fault.condition {
            Condition::Always => true,
            Condition::FirstConnection => self.is_first_connection,
            Condition::InClear => !self.has_tls,
            Condition::UnderTls => self.has_tls,
            Condition::Recipient(name) => name == local_part,
        });
        fault.map(|fault| fault.outcome)
    }

    /// Sends the usual reply, or performs a fault. Returns whether the step has succeeded.
    fn perform(&mut self, fault: Option<Outcome>, usual: &str) -> bool {
        match fault {
            None => self.send(usual),
            Some(Outcome::Noise) => self.send(&format!("{NO_REPLY}\r\n{usual}")),
            Some(Outcome::EmptyLine) => self.send(&format!("{usual}\r\n")),
            Some(Outcome::Reply(reply)) => {
                self.send(reply);
                if reply.starts_with("421") {
                    self.state = State::Closed;
                }
                return reply[..1] == usual[..1];
            }
            Some(Outcome::Malformed) => {
                self.send(NO_REPLY);
                self.state = State::Closed;
            }
            Some(Outcome::Closed) => self.state = State::Closed,
            Some(Outcome::Silent) => self.state = State::Silent,
        }
        !matches!(self.state, State::Closed | State::Silent)
    }

    fn send(&mut self, reply: &str) {
        self.output.extend([reply, "\r\n"].concat().as_bytes());
    }

    fn offers(&self, extension: &str) -> bool {
        self.offered.iter().flatten().any(|it| *it == extension)
    }

    fn max_size(&self) -> usize {
        match self.host.limit {
            Some(Limit::Size(max)) => max,
            _ => MAX_SIZE,
        }
    }
}

/// The address in the argument of MAIL or RCPT, and its parameters.
fn split_path(argument: &str) -> (&str, &str) {
    let path = argument.trim_start_matches('<');
    path.split_once('>').unwrap_or((path, ""))
}

/// The extension that allows a parameter of MAIL.
fn extension_of(parameter: &str) -> &str {
    match parameter.split('=').next().unwrap_or_default() {
        "BODY" => "8BITMIME",
        "RET" | "ENVID" => "DSN",
        name => name,
    }
}
