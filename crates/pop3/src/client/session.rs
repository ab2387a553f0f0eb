//! Runs one client session: takes replies, returns steps.

use std::collections::VecDeque;
use std::fmt;

use bytes::Bytes;
use cassmail_mail::Moment;
use cassmail_wire::{CloseReason, InputLine, Lines, ProtocolSession, Step, TlsParameters};

use super::failure::{Failure, FailureKind};
use super::login::LoginStep;
use super::options::{Options, TlsUse};
use super::question::{Answer, ListedMessage, Question};
use super::retrieval::{Retrieval, TextPart};

/// Octets of a line without its CRLF, at most. Replies have 512 (RFC 2449 4); some servers send
/// longer ones.
const MAX_LINE_LENGTH: usize = 4096;

/// The largest number of messages in a listing.
const MAX_LISTED_MESSAGES: usize = 2_000_000;

/// Octets of a listing, at most: a server that lists without end must not fill the memory.
const MAX_LISTING_SIZE: usize = 32 << 20;

/// Commands that are sent before their replies arrive, if the server allows that.
const MAX_PIPELINED_COMMANDS: usize = 16;

/// A POP3 session with another server. [`ProtocolSession`] describes how to use it.
#[derive(Debug)]
pub struct Session {
    options: Options,
    lines: Lines,
    state: State,
    server: Capabilities,
    question: OpenQuestion,
    /// The octets of the listing so far.
    listing: usize,
    /// Steps to return before anything else happens.
    steps: VecDeque<Step<Question, Note>>,
    failure: Option<Failure>,
    now: Moment,
    /// Whether the time is not known yet.
    is_new: bool,
    /// When the server was last heard or asked.
    since: Moment,
    peer_closed: bool,
    stopping: bool,
}

/// The reply or event that the session waits for.
#[derive(Debug)]
enum State {
    Greeting,
    Stls,
    Handshake {
        is_first: bool,
    },
    /// TLS has started after STLS, and CAPA follows.
    Secured,
    Capa(ListProgress),
    Utf8,
    Login(LoginStep),
    Uidl(ListProgress, Vec<ListedMessage>),
    /// The handler chooses messages.
    Choosing,
    Retrieving(Retrieval),
    Closed(CloseReason),
}

/// How far a reply of several lines has come (RFC 1939 3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ListProgress {
    Status,
    Lines,
}

/// What CAPA says (RFC 2449 5).
#[derive(Debug, Clone, Copy, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "capabilities are independent"
)]
struct Capabilities {
    has_auth_code: bool,
    has_plain: bool,
    has_pipelining: bool,
    has_utf8: bool,
}

/// Whether a question is open.
#[derive(Debug)]
enum OpenQuestion {
    None,
    Asked,
    Answered(Answer),
}

/// An event that no [`Failure`] tells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Note {
    /// The handler answered another question than the open one: a bug.
    UnexpectedAnswer,
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnexpectedAnswer => f.write_str("unexpected answer of the handler"),
        }
    }
}

/// A line of the server that begins or ends a reply.
enum Status {
    Ok,
    Error(String),
    /// The server asks for a response (RFC 5034 4).
    Challenge,
}

impl Session {
    /// The session for a connection that is about to begin.
    pub fn new(options: Options) -> Self {
        let is_immediate = options.tls == TlsUse::Immediate;
        Self {
            options,
            lines: Lines::default(),
            state: if is_immediate {
                State::Handshake { is_first: true }
            } else {
                State::Greeting
            },
            server: Capabilities::default(),
            question: OpenQuestion::None,
            listing: 0,
            steps: is_immediate.then_some(Step::StartTls).into_iter().collect(),
            failure: None,
            now: Moment::default(),
            is_new: true,
            since: Moment::default(),
            peer_closed: false,
            stopping: false,
        }
    }

    /// Why the session ended before everything was retrieved, if that is so. A failed TLS handshake
    /// is known to the driver alone.
    pub fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }
}

impl ProtocolSession for Session {
    type Question = Question;
    type Answer = Answer;
    type Note = Note;

    fn tick(&mut self, now: Moment) {
        self.now = now;
        // The wait for the greeting begins with the connection.
        if std::mem::take(&mut self.is_new) {
            self.since = now;
        }
    }

    fn body_taken(&mut self, now: Moment) {
        (self.now, self.since) = (now, now);
    }

    fn receive(&mut self, bytes: &[u8]) {
        // RFC 2595 4: what arrives before the handshake came in clear.
        if !matches!(self.state, State::Handshake { .. } | State::Closed(_)) {
            self.lines.receive(bytes);
            self.since = self.now;
        }
    }

    fn answer(&mut self, answer: Answer) {
        self.since = self.now;
        self.question = match self.question {
            OpenQuestion::Asked => OpenQuestion::Answered(answer),
            OpenQuestion::None | OpenQuestion::Answered(_) => return self.unexpected_answer(),
        };
    }

    fn tls_started(&mut self, _: TlsParameters) {
        let State::Handshake { is_first } = self.state else {
            return self.unexpected_answer();
        };
        self.since = self.now;
        self.state = if is_first {
            State::Greeting
        } else {
            State::Secured
        };
    }

    fn peer_closed(&mut self) {
        self.peer_closed = true;
    }

    fn stop(&mut self) {
        self.stopping = true;
    }

    fn buffered(&self) -> usize {
        self.lines.buffered()
    }

    fn next(&mut self, output: &mut Vec<u8>) -> Step<Question, Note> {
        loop {
            if let Some(step) = self.steps.pop_front() {
                return step;
            }
            if let State::Closed(reason) = self.state {
                return Step::Close(reason);
            }
            let is_asking = matches!(self.question, OpenQuestion::Asked);
            if is_asking || matches!(self.state, State::Handshake { .. }) {
                return Step::Idle { until: None };
            }
            match std::mem::replace(&mut self.question, OpenQuestion::None) {
                OpenQuestion::Answered(answer) => self.go_on_after(answer),
                OpenQuestion::Asked | OpenQuestion::None => {
                    if let Some(until) = self.advance(output) {
                        return Step::Idle { until: Some(until) };
                    }
                }
            }
        }
    }
}

/// Reading, and what ends the wait for the server.
impl Session {
    /// Does the next thing that is possible. If there is none, returns the moment up to which the
    /// session waits for the server.
    fn advance(&mut self, output: &mut Vec<u8>) -> Option<Moment> {
        if self.stopping {
            self.close(CloseReason::Stopped);
            return None;
        }
        if matches!(self.state, State::Secured) {
            self.ask_capabilities(output);
            return None;
        }
        if let State::Retrieving(retrieval) = &mut self.state {
            if !retrieval.request(output) {
                // Without QUIT: the server must not remove anything.
                self.close(CloseReason::Quit);
                return None;
            }
            if retrieval.is_within_text() {
                let part = retrieval.read_text(&mut self.lines);
                return self.take_text(part);
            }
        }
        let line = self
            .lines
            .next_line(MAX_LINE_LENGTH)
            .map(|line| match line {
                InputLine::Whole(line) => Some(String::from_utf8_lossy(line).into_owned()),
                InputLine::TooLong => None,
            });
        match line {
            Some(Some(line)) => self.take_line(&line, output),
            Some(None) => self.break_off(CloseReason::Abuse, "the server sent a line without end"),
            None => return self.wait(),
        }
        None
    }

    fn take_text(&mut self, part: TextPart) -> Option<Moment> {
        match part {
            TextPart::Piece(piece) => self.steps.push_back(Step::Body(Bytes::from(piece))),
            TextPart::End => self.end_message(Ok(())),
            TextPart::None => return self.wait(),
        }
        None
    }

    /// The deadline of the current wait, unless it is over.
    fn wait(&mut self) -> Option<Moment> {
        if self.peer_closed {
            self.break_off(CloseReason::Dropped, "the server closed the connection");
            return None;
        }
        let deadline = self.since.after(self.options.timeout);
        if self.now < deadline {
            return Some(deadline);
        }
        self.break_off(CloseReason::TimedOut, "the server does not answer");
        None
    }

    fn break_off(&mut self, reason: CloseReason, what: &str) {
        let text = format!("{what} {}", self.state.awaited());
        self.fail(Failure::new(FailureKind::Broken, text), reason);
    }

    fn fail(&mut self, failure: Failure, reason: CloseReason) {
        self.failure = Some(failure);
        self.close(reason);
    }

    fn refuse(&mut self, failure: Failure) {
        self.fail(failure, CloseReason::Dropped);
    }

    fn close(&mut self, reason: CloseReason) {
        self.state = State::Closed(reason);
        self.lines.clear();
    }

    fn unexpected_answer(&mut self) {
        self.steps.push_back(Step::Note(Note::UnexpectedAnswer));
        self.close(CloseReason::Fault);
    }

    fn ask(&mut self, question: Question) {
        self.question = OpenQuestion::Asked;
        self.steps.push_back(Step::Ask(question));
    }
}

/// From the greeting to the list of messages.
impl Session {
    fn take_line(&mut self, line: &str, output: &mut Vec<u8>) {
        match std::mem::replace(&mut self.state, State::Closed(CloseReason::Fault)) {
            State::Capa(ListProgress::Lines) if line != "." => {
                self.server.read(line);
                self.state = State::Capa(ListProgress::Lines);
            }
            State::Capa(ListProgress::Lines) if self.server.has_utf8 => {
                // RFC 6856 2.1: otherwise the server may send something else instead of
                // internationalized messages.
                output.extend_from_slice(b"UTF8\r\n");
                self.state = State::Utf8;
            }
            State::Capa(ListProgress::Lines) => self.log_in(output),
            State::Uidl(ListProgress::Lines, messages) => self.take_listing(line, messages),
            state => match Status::of(line) {
                Some(status) => self.take_status(state, status, output),
                None => {
                    self.state = state;
                    self.break_off(CloseReason::Abuse, "the server sent no POP3 reply");
                }
            },
        }
    }

    fn take_status(&mut self, state: State, status: Status, output: &mut Vec<u8>) {
        match (state, status) {
            (State::Greeting, Status::Ok) if self.options.tls == TlsUse::Stls => {
                output.extend_from_slice(b"STLS\r\n");
                self.state = State::Stls;
            }
            (State::Greeting, Status::Ok) => self.ask_capabilities(output),
            (State::Greeting, Status::Error(reply)) => {
                let text = format!("the server refuses connections: {reply}");
                self.refuse(Failure::new(FailureKind::TryLater, text));
            }
            (State::Stls, Status::Ok) => {
                self.state = State::Handshake { is_first: false };
                self.lines.clear();
                self.steps.push_back(Step::StartTls);
            }
            (State::Stls, Status::Error(reply)) => {
                let text = format!("the server offers no TLS after STLS: {reply}");
                self.refuse(Failure::new(FailureKind::Unsuitable, text));
            }
            (State::Capa(_), Status::Ok) => self.state = State::Capa(ListProgress::Lines),
            // RFC 2449 5: a server without CAPA has none.
            (State::Capa(_), Status::Error(_)) | (State::Utf8, Status::Ok | Status::Error(_)) => {
                self.log_in(output);
            }
            (State::Login(step @ LoginStep::Auth), Status::Challenge) => {
                self.continue_login(step, output);
            }
            (State::Login(step), Status::Ok) if step != LoginStep::Auth => {
                self.continue_login(step, output);
            }
            (State::Login(_), Status::Error(reply)) => {
                self.refuse(Failure::of_login(&reply, self.server.has_auth_code));
            }
            (State::Uidl(_, messages), Status::Ok) => {
                self.state = State::Uidl(ListProgress::Lines, messages);
            }
            (State::Uidl(..), Status::Error(reply)) => {
                let text = format!("the server has no unique IDs: {reply}");
                self.refuse(Failure::new(FailureKind::Unsuitable, text));
            }
            (State::Retrieving(mut retrieval), Status::Ok) => {
                retrieval.begin_text();
                self.state = State::Retrieving(retrieval);
            }
            (State::Retrieving(retrieval), Status::Error(reply)) => {
                self.state = State::Retrieving(retrieval);
                self.end_message(Err(reply));
            }
            (state, _) => {
                self.state = state;
                self.break_off(CloseReason::Abuse, "unexpected reply");
            }
        }
    }

    fn ask_capabilities(&mut self, output: &mut Vec<u8>) {
        output.extend_from_slice(b"CAPA\r\n");
        self.state = State::Capa(ListProgress::Status);
    }

    fn log_in(&mut self, output: &mut Vec<u8>) {
        if !self.options.login.can_be_sent() {
            let text = "a name or password with a line end cannot be sent";
            return self.refuse(Failure::new(FailureKind::WrongLogin, text));
        }
        let step = self.options.login.begin(self.server.has_plain, output);
        self.state = State::Login(step);
    }

    /// RFC 1939 7: unique IDs are listed only after the login.
    fn continue_login(&mut self, step: LoginStep, output: &mut Vec<u8>) {
        self.state = match self.options.login.proceed(step, output) {
            Some(next) => State::Login(next),
            None => {
                output.extend_from_slice(b"UIDL\r\n");
                State::Uidl(ListProgress::Status, Vec::new())
            }
        };
    }

    fn take_listing(&mut self, line: &str, mut messages: Vec<ListedMessage>) {
        if line == "." {
            self.state = State::Choosing;
            return self.ask(Question::Choose(messages));
        }
        self.listing = self.listing.saturating_add(line.len());
        let has_room = messages.len() < MAX_LISTED_MESSAGES && self.listing <= MAX_LISTING_SIZE;
        let listed = ListedMessage::read(line).filter(|_| has_room);
        match listed {
            Some(listed) => {
                messages.push(listed);
                self.state = State::Uidl(ListProgress::Lines, messages);
            }
            None => {
                self.state = State::Uidl(ListProgress::Lines, messages);
                self.break_off(CloseReason::Abuse, "the server sent no list");
            }
        }
    }
}

/// Retrieving messages.
impl Session {
    fn go_on_after(&mut self, answer: Answer) {
        match (&self.state, answer) {
            (State::Choosing, Answer::Needed(numbers)) => {
                let window = if self.server.has_pipelining {
                    MAX_PIPELINED_COMMANDS
                } else {
                    1
                };
                self.state = State::Retrieving(Retrieval::new(numbers, window));
            }
            (State::Retrieving(_), Answer::Continue) => {}
            (_, Answer::Stop) => self.close(CloseReason::Quit),
            _ => self.unexpected_answer(),
        }
    }

    fn end_message(&mut self, result: Result<(), String>) {
        if let State::Retrieving(retrieval) = &mut self.state {
            retrieval.end_message();
        }
        self.ask(Question::Retrieved(result));
    }
}

impl ListedMessage {
    /// `NUMBER ID`, as UIDL lists it.
    fn read(line: &str) -> Option<Self> {
        let (number, unique_id) = line.trim_end().split_once(' ')?;
        Some(Self {
            number: number.parse().ok().filter(|number| *number > 0)?,
            unique_id: unique_id.trim_start().to_owned(),
        })
    }
}

impl Capabilities {
    /// Reads a line of CAPA.
    fn read(&mut self, line: &str) {
        let mut words = line.split_ascii_whitespace();
        let name = words.next().unwrap_or_default().to_ascii_uppercase();
        match &*name {
            "SASL" => self.has_plain |= words.any(|word| word.eq_ignore_ascii_case("PLAIN")),
            "AUTH-RESP-CODE" => self.has_auth_code = true,
            "PIPELINING" => self.has_pipelining = true,
            "UTF8" => self.has_utf8 = true,
            _ => {}
        }
    }
}

impl Status {
    fn of(line: &str) -> Option<Self> {
        if let Some(reply) = line.strip_prefix("-ERR") {
            return Some(Self::Error(reply.trim().to_owned()));
        }
        let is_ok = line == "+OK" || line.starts_with("+OK ");
        let is_challenge = line == "+" || line.starts_with("+ ");
        match (is_ok, is_challenge) {
            (true, _) => Some(Self::Ok),
            (_, true) => Some(Self::Challenge),
            _ => None,
        }
    }
}

impl State {
    /// What the session waits for, as a part of a sentence.
    fn awaited(&self) -> &'static str {
        match self {
            Self::Greeting => "before its greeting",
            Self::Stls | Self::Handshake { .. } => "after STLS",
            Self::Secured | Self::Capa(_) => "after CAPA",
            Self::Utf8 => "after UTF8",
            Self::Login(_) => "during the login",
            Self::Uidl(..) | Self::Choosing => "after UIDL",
            Self::Retrieving(_) => "after RETR",
            Self::Closed(_) => "at the end",
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cassmail_mail::Secret;

    use super::super::Login;
    use super::*;

    fn session() -> Session {
        let login = Login {
            user: "ann".to_owned(),
            master: None,
            password: Secret::new("x".to_owned()),
        };
        Session::new(Options {
            tls: TlsUse::Never,
            login,
            timeout: Duration::from_mins(1),
        })
    }

    #[test]
    fn the_wait_for_the_greeting_begins_with_the_connection() {
        let mut session = session();
        let begin = Moment::default().after(Duration::from_hours(1));
        session.tick(begin);
        let until = Some(begin.after(Duration::from_mins(1)));
        assert_eq!(session.next(&mut Vec::new()), Step::Idle { until });
        session.tick(begin.after(Duration::from_mins(1)));
        let step = session.next(&mut Vec::new());
        assert_eq!(step, Step::Close(CloseReason::TimedOut));
    }

    #[test]
    fn a_list_without_end_does_not_fill_the_memory() {
        let mut session = session();
        // The greeting, and the answers to CAPA, USER, PASS and UIDL.
        session.receive(b"+OK\r\n-ERR\r\n+OK\r\n+OK\r\n+OK\r\n");
        let line = format!("1 {}\r\n", "x".repeat(MAX_LINE_LENGTH - 10));
        let fitting = MAX_LISTING_SIZE / line.trim_end().len();
        let lines = (0..).take_while(|_| {
            session.receive(line.as_bytes());
            matches!(session.next(&mut Vec::new()), Step::Idle { .. })
        });
        assert!(lines.count() <= fitting + 1);
        assert_eq!(session.failure().unwrap().kind, FailureKind::Broken);
    }
}
