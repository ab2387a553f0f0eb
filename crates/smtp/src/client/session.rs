//! Runs one client session: takes replies, returns steps.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{EnhancedStatus, Moment, RecipientResult, RemoteReply};
use cassmail_wire::sasl::{Channel, Mechanism};
use cassmail_wire::{CloseReason, Lines, ProtocolSession, Step, TlsParameters};

use super::body::{Body, BodyStep};
use super::capabilities::{Capabilities, Extension};
use super::envelope::{Envelope, EnvelopeStep};
use super::limits::{Login, Options, TlsUse};
use super::login::{LoginAttempts, LoginStep};
use super::note::Note;
use super::question::{Answer, Failure, Outcome, Permission, Question, Stage, Transaction};
use super::recipients::Recipients;
use super::reply::{MAX_LINE_LENGTH, ReplyError, ReplyReader, ServerReply};
use super::state::{AfterRecord, Handshake, HelloCommand, State};
use crate::reply::Class;

const QUIT: &[u8] = b"QUIT\r\n";

/// The code of a server that closes the connection (RFC 5321 3.8).
const CLOSING_CODE: u16 = 421;

/// The status of a connection that broke or timed out.
pub const BAD_CONNECTION: EnhancedStatus = EnhancedStatus::new(4, 4, 2);
/// A server that broke the protocol.
const BAD_PROTOCOL: EnhancedStatus = EnhancedStatus::new(4, 5, 0);
/// A server that cannot be trusted with the mail.
const NOT_SECURE: EnhancedStatus = EnhancedStatus::new(4, 7, 0);

/// An SMTP session with one server. [`ProtocolSession`] describes how to use it.
#[derive(Debug)]
pub struct Session {
    options: Options,
    lines: Lines,
    reader: ReplyReader,
    state: State,
    server: Arc<Capabilities>,
    tls: Option<TlsParameters>,
    question: OpenQuestion,
    /// Steps to return before anything else happens.
    steps: VecDeque<Step<Question, Note>>,
    failure: Option<Failure>,
    counts: Counts,
    clock: Clock,
    signals: Signals,
}

/// Whether a question is open.
#[derive(Debug)]
enum OpenQuestion {
    None,
    /// The session waits for the answer.
    Asked,
    /// The answer has not been processed yet.
    Answered(Answer),
}

/// Counts of the connection.
#[derive(Debug, Default)]
struct Counts {
    /// Transactions that were begun with MAIL.
    transactions: usize,
    /// Messages that the server has accepted.
    messages: u64,
    /// Whether the server has to be told that the last transaction is over.
    unfinished: bool,
}

/// The times from which the deadlines are computed.
#[derive(Debug)]
struct Clock {
    now: Moment,
    /// When the session began to wait for the current reply.
    since: Moment,
    /// Output is being sent, which can take time: the wait begins with the next tick.
    sending: bool,
}

/// Events that the session handles at its next safe point.
#[derive(Debug, Default)]
struct Signals {
    peer_closed: bool,
    stopping: bool,
}

/// What the session can do without the server.
enum Progress {
    Made,
    /// Nothing, before the output is sent.
    Paused,
    /// Nothing, before the next reply.
    None,
}

impl Session {
    /// The session for a connection that is about to begin.
    pub fn new(options: Options) -> Self {
        let is_immediate = options.tls == TlsUse::Immediate;
        let state = if is_immediate {
            State::Handshake(Handshake::FromTheStart)
        } else {
            State::Greeting
        };
        Self {
            options,
            lines: Lines::default(),
            reader: ReplyReader::default(),
            state,
            server: Arc::default(),
            tls: None,
            question: OpenQuestion::None,
            steps: is_immediate.then_some(Step::StartTls).into_iter().collect(),
            failure: None,
            counts: Counts::default(),
            clock: Clock {
                now: Moment::default(),
                since: Moment::default(),
                sending: true,
            },
            signals: Signals::default(),
        }
    }

    /// Why no transaction could begin, if that is so. A failed TLS handshake is known to the driver
    /// alone.
    pub fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }

    /// The result of the TLS handshake, if TLS is on.
    pub fn tls(&self) -> Option<&TlsParameters> {
        self.tls.as_ref()
    }

    /// The number of messages that the server has accepted.
    pub fn messages(&self) -> u64 {
        self.counts.messages
    }

    /// The results of a transaction that the driver interrupts now, because the server does not
    /// read or the connection is broken; none if no transaction is open. The handler needs them
    /// when the session has ended: no [`Question::Record`] was asked for them.
    pub fn unrecorded(&self) -> Option<Vec<Outcome>> {
        let reason = format!("connection lost {}", self.state.awaited());
        self.interrupted(&RemoteReply::missing(BAD_CONNECTION, &reason))
    }
}

impl ProtocolSession for Session {
    type Question = Question;
    type Answer = Answer;
    type Note = Note;

    fn tick(&mut self, now: Moment) {
        self.clock.now = now;
        if std::mem::take(&mut self.clock.sending) {
            self.clock.since = now;
        }
    }

    fn receive(&mut self, bytes: &[u8]) {
        // RFC 3207 4.2: what arrives before the handshake came in clear.
        if !matches!(self.state, State::Handshake(_) | State::Closed(_)) {
            self.lines.receive(bytes);
        }
    }

    fn answer(&mut self, answer: Answer) {
        self.clock.since = self.clock.now;
        self.question = match self.question {
            OpenQuestion::Asked => OpenQuestion::Answered(answer),
            OpenQuestion::None | OpenQuestion::Answered(_) => return self.unexpected_answer(),
        };
    }

    fn tls_started(&mut self, parameters: TlsParameters) {
        self.state = match self.state {
            State::Handshake(Handshake::FromTheStart) => State::Greeting,
            State::Handshake(Handshake::AfterStartTls) => State::Secured,
            _ => return self.unexpected_answer(),
        };
        self.tls = Some(parameters);
        self.clock.since = self.clock.now;
    }

    fn peer_closed(&mut self) {
        self.signals.peer_closed = true;
    }

    /// The end of the output was not sent, so neither was the final dot behind a text: the server
    /// does not have the message, whatever it says.
    fn sending_failed(&mut self, last: &[u8]) {
        self.state = match self.leave_state() {
            State::FinalDot(recipients) => State::Body(Body::new(recipients)),
            state => state,
        };
        self.receive(last);
        self.peer_closed();
    }

    fn stop(&mut self) {
        self.signals.stopping = true;
    }

    /// RFC 5321 4.5.3.2.1 and the following.
    fn write_timeout(&self) -> Option<Duration> {
        Some(self.options.limits.text)
    }

    fn buffered(&self) -> usize {
        self.lines.buffered().saturating_add(self.reader.buffered())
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
            if is_asking || matches!(self.state, State::Handshake(_)) {
                return Step::Idle { until: None };
            }
            match std::mem::replace(&mut self.question, OpenQuestion::None) {
                OpenQuestion::Answered(answer) => self.go_on_after(answer, output),
                OpenQuestion::Asked | OpenQuestion::None => {
                    if let Some(until) = self.advance(output) {
                        return Step::Idle { until: Some(until) };
                    }
                }
            }
        }
    }
}

/// Reading replies, and what ends the wait for one.
impl Session {
    /// Does the next thing that is possible. If there is none, returns the moment up to which the
    /// session waits for the server.
    fn advance(&mut self, output: &mut Vec<u8>) -> Option<Moment> {
        if let Some(line) = self.lines.next_line(MAX_LINE_LENGTH) {
            let read = self.reader.feed(&line);
            self.take_line(read, output);
            return None;
        }
        if self.signals.peer_closed {
            self.give_up(CloseReason::Dropped, "connection closed");
            return None;
        }
        if self.signals.stopping && self.state.may_stop() {
            output.extend_from_slice(QUIT);
            self.close(CloseReason::Stopped);
            return None;
        }
        match self.proceed(output) {
            Progress::Made => None,
            Progress::Paused => {
                self.clock.sending = true;
                Some(self.clock.now)
            }
            Progress::None => self.wait(),
        }
    }

    /// The deadline of the current wait, unless it is over.
    fn wait(&mut self) -> Option<Moment> {
        if self.clock.sending {
            return Some(self.clock.now);
        }
        let timeout = self.state.timeout(&self.options.limits);
        let deadline = self.clock.since.after(timeout);
        if self.clock.now < deadline {
            return Some(deadline);
        }
        self.give_up(CloseReason::TimedOut, "timeout");
        None
    }

    /// Does what needs no reply. A server that speaks unasked is heard first.
    fn proceed(&mut self, output: &mut Vec<u8>) -> Progress {
        if self.has_unread_input() {
            return Progress::None;
        }
        match &mut self.state {
            State::Secured => self.say_ehlo(output),
            State::Ready => self.ask_for_a_transaction(output),
            State::Body(body) => match body.write(output) {
                BodyStep::Written => {}
                BodyStep::Pause => return Progress::Paused,
                BodyStep::NeedsPiece => self.ask(Question::Body),
            },
            _ => return Progress::None,
        }
        Progress::Made
    }

    fn has_unread_input(&self) -> bool {
        let is_between_lines = self.lines.is_empty() && self.lines.is_at_line_start();
        !is_between_lines || self.reader.is_within_reply()
    }

    fn take_line(&mut self, read: Result<Option<ServerReply>, ReplyError>, output: &mut Vec<u8>) {
        match read {
            Ok(None) => {}
            Ok(Some(reply)) => {
                self.clock.since = self.clock.now;
                self.take_reply(&reply, output);
            }
            // The message may be delivered: giving up would cause a duplicate.
            Err(ReplyError::Malformed) if matches!(self.state, State::FinalDot(_)) => {}
            Err(error) => self.violation(&error.to_string()),
        }
    }

    fn take_reply(&mut self, reply: &ServerReply, output: &mut Vec<u8>) {
        match self.leave_state() {
            State::FinalDot(recipients) => self.message_answered(recipients, reply),
            State::EmptyText(recipients) => {
                self.record(recipients.into_refusals(), after(reply));
            }
            State::Body(body) => self.interrupted_by(body, reply),
            State::Quit => self.close(CloseReason::Quit),
            state if reply.code() == CLOSING_CODE => {
                self.state = state;
                self.end(CloseReason::Dropped, &reply.to_remote());
            }
            State::Greeting => self.greeted(reply, output),
            State::Hello(command) => self.hello_answered(command, reply, output),
            State::StartTls => self.start_tls_answered(reply, output),
            State::Login(login) => self.login_answered(login, reply, output),
            State::Envelope(envelope) => self.envelope_answered(envelope, reply, output),
            state => {
                self.state = state;
                self.violation(&format!("unexpected reply {}", reply.to_remote()));
            }
        }
    }

    /// The server breaks the protocol: its further replies could be taken for others.
    fn violation(&mut self, what: &str) {
        let reason = format!("{what} {}", self.state.awaited());
        let reply = RemoteReply::missing(BAD_PROTOCOL, &reason);
        self.steps
            .push_back(Step::Note(Note::Violation(reply.clone())));
        self.end(CloseReason::Abuse, &reply);
    }

    /// No reply will come.
    fn give_up(&mut self, reason: CloseReason, what: &str) {
        let mut text = format!("{what} {}", self.state.awaited());
        if self.reader.has_skipped_text() {
            text.push_str("; the server has sent a line that is no SMTP reply");
        }
        self.end(reason, &RemoteReply::missing(BAD_CONNECTION, &text));
    }

    /// Ends the session where it is: with the results of an open transaction, or with its failure.
    fn end(&mut self, reason: CloseReason, reply: &RemoteReply) {
        if let Some(stage) = self.state.stage() {
            let reply = reply.clone();
            self.failure = Some(Failure { stage, reply });
        }
        match self.interrupted(reply) {
            Some(results) => self.record(results, AfterRecord::Close(reason)),
            None if matches!(self.state, State::Quit) => self.close(CloseReason::Quit),
            None => self.close(reason),
        }
    }

    /// The results of the open transaction, if it ends here for this reason.
    fn interrupted(&self, reply: &RemoteReply) -> Option<Vec<Outcome>> {
        let deferred = || Some(RecipientResult::Deferred(reply.clone()));
        let unanswered = || Some(RecipientResult::Unanswered(reply.clone()));
        Some(match &self.state {
            // Servers close idle connections at any time. That is no failed attempt.
            State::Envelope(envelope) if self.is_reused() && !envelope.has_begun() => {
                envelope.recipients.clone().into_refusals()
            }
            State::Envelope(envelope) => envelope
                .recipients
                .clone()
                .conclude(envelope.stage(), deferred),
            State::Body(body) | State::Complete(body) => {
                body.recipients.clone().conclude(Stage::Text, deferred)
            }
            State::FinalDot(recipients) => recipients.clone().conclude(Stage::FinalDot, unanswered),
            State::EmptyText(recipients) => recipients.clone().into_refusals(),
            _ => return None,
        })
    }

    fn is_reused(&self) -> bool {
        self.counts.transactions > 1
    }

    fn close(&mut self, reason: CloseReason) {
        self.state = State::Closed(reason);
        self.lines.clear();
    }

    /// Takes the state out; the caller sets the next one.
    fn leave_state(&mut self) -> State {
        std::mem::replace(&mut self.state, State::Closed(CloseReason::Fault))
    }
}

/// What follows a reply that ends a transaction.
fn after(reply: &ServerReply) -> AfterRecord {
    match reply.class() {
        _ if reply.code() == CLOSING_CODE => AfterRecord::Close(CloseReason::Dropped),
        Class::Continue => AfterRecord::Close(CloseReason::Abuse),
        Class::Done | Class::TryLater | Class::Never => AfterRecord::Continue,
    }
}

/// From the greeting to the first transaction.
impl Session {
    fn greeted(&mut self, reply: &ServerReply, output: &mut Vec<u8>) {
        if reply.class() == Class::Done {
            self.say_ehlo(output);
        } else {
            self.fail(Stage::Greeting, reply.to_remote(), output);
        }
    }

    fn say_ehlo(&mut self, output: &mut Vec<u8>) {
        self.say_hello(HelloCommand::Ehlo, output);
    }

    /// The name is ASCII (RFC 6531 3.7.1).
    fn say_hello(&mut self, command: HelloCommand, output: &mut Vec<u8>) {
        let hostname = self.options.hostname.canonical();
        let line = format!("{} {}\r\n", command.as_str(), hostname.as_str());
        output.extend_from_slice(line.as_bytes());
        self.state = State::Hello(command);
    }

    fn hello_answered(&mut self, command: HelloCommand, reply: &ServerReply, output: &mut Vec<u8>) {
        match (command, reply.class()) {
            (_, Class::Done) => {
                let mut server = match command {
                    HelloCommand::Ehlo => Capabilities::of_ehlo(reply),
                    HelloCommand::Helo => Capabilities::of_helo(reply),
                };
                server.is_under_tls = self.tls.is_some();
                self.server = Arc::new(server);
                self.secure(output);
            }
            (HelloCommand::Ehlo, Class::Never) => self.say_hello(HelloCommand::Helo, output),
            _ => self.fail(Stage::Hello, reply.to_remote(), output),
        }
    }

    /// Starts TLS if it is needed and possible.
    fn secure(&mut self, output: &mut Vec<u8>) {
        let is_offered = self.server.offers(Extension::StartTls);
        match self.options.tls {
            TlsUse::IfOffered | TlsUse::Required if self.tls.is_none() && is_offered => {
                output.extend_from_slice(b"STARTTLS\r\n");
                self.state = State::StartTls;
            }
            TlsUse::Required if self.tls.is_none() => {
                let reason = "the server does not offer STARTTLS";
                let reply = RemoteReply::missing(NOT_SECURE, reason);
                self.fail(Stage::StartTls, reply, output);
            }
            _ => self.log_in(output),
        }
    }

    /// An attacker may have sent what is behind the reply, so it is discarded, and so is everything
    /// that the server has said about itself (RFC 3207 4.2).
    fn start_tls_answered(&mut self, reply: &ServerReply, output: &mut Vec<u8>) {
        if reply.class() == Class::Done {
            self.lines.clear();
            self.server = Arc::default();
            self.state = State::Handshake(Handshake::AfterStartTls);
            self.steps.push_back(Step::StartTls);
        } else if self.options.tls == TlsUse::Required {
            self.fail(Stage::StartTls, reply.to_remote(), output);
        } else {
            let note = Note::StartTlsRefused(reply.to_remote());
            self.steps.push_back(Step::Note(note));
            self.log_in(output);
        }
    }

    fn log_in(&mut self, output: &mut Vec<u8>) {
        let Some(login) = &self.options.login else {
            self.state = State::Ready;
            return;
        };
        if self.tls.is_none() && self.options.tls != TlsUse::Never {
            let reply = RemoteReply::missing(NOT_SECURE, "the login needs TLS");
            return self.fail(Stage::Login, reply, output);
        }
        let offered = &self.server.mechanisms;
        let (mechanisms, reason) = match login {
            Login::Password { .. } => (
                Mechanism::for_password(offered, channel(self.tls.as_ref())),
                "the server offers no login with a password",
            ),
            Login::Token { .. } => (
                Mechanism::for_token(offered),
                "the server offers no login with a token (XOAUTH2, OAUTHBEARER)",
            ),
        };
        let reply = RemoteReply::missing(NOT_SECURE, reason);
        self.try_login(mechanisms.into(), reply, output);
    }

    /// Tries the first of these mechanisms. If there is none, the session has failed for this
    /// reason.
    fn try_login(
        &mut self,
        mechanisms: VecDeque<Mechanism>,
        reason: RemoteReply,
        output: &mut Vec<u8>,
    ) {
        let begun = self.options.login.as_ref().and_then(|login| {
            let (offered, channel) = (&self.server.mechanisms, channel(self.tls.as_ref()));
            LoginAttempts::begin(login, mechanisms, offered, channel, output)
        });
        match begun {
            Some(login) => self.state = State::Login(login),
            None => self.fail(Stage::Login, reason, output),
        }
    }

    fn login_answered(&mut self, login: LoginAttempts, reply: &ServerReply, output: &mut Vec<u8>) {
        match login.feed(reply, output) {
            LoginStep::Continue(login) => self.state = State::Login(login),
            LoginStep::Success => self.state = State::Ready,
            LoginStep::TryLater => self.fail(Stage::Login, reply.to_remote(), output),
            LoginStep::Refused(mechanism, others) => {
                if !others.is_empty() {
                    let note = Note::LoginRefused(mechanism, reply.to_remote());
                    self.steps.push_back(Step::Note(note));
                }
                self.try_login(others, reply.to_remote(), output);
            }
            LoginStep::Distrusted(error) => {
                let reply = RemoteReply::missing(NOT_SECURE, &error.to_string());
                self.fail(Stage::Login, reply, output);
            }
        }
    }

    /// No transaction is possible.
    fn fail(&mut self, stage: Stage, reply: RemoteReply, output: &mut Vec<u8>) {
        self.failure = Some(Failure { stage, reply });
        self.quit(output);
    }

    fn quit(&mut self, output: &mut Vec<u8>) {
        output.extend_from_slice(QUIT);
        self.state = State::Quit;
    }
}

fn channel(tls: Option<&TlsParameters>) -> Channel<'_> {
    match tls {
        None => Channel::Clear,
        Some(tls) => Channel::Tls(&tls.bindings),
    }
}

/// Transactions.
impl Session {
    fn ask(&mut self, question: Question) {
        self.question = OpenQuestion::Asked;
        self.steps.push_back(Step::Ask(question));
    }

    fn ask_for_a_transaction(&mut self, output: &mut Vec<u8>) {
        let max_transactions = self.server.transactions.unwrap_or(usize::MAX);
        if self.counts.transactions < max_transactions {
            self.ask(Question::Next(Arc::clone(&self.server)));
        } else {
            self.quit(output);
        }
    }

    fn go_on_after(&mut self, answer: Answer, output: &mut Vec<u8>) {
        match (self.leave_state(), answer) {
            (State::Ready, Answer::Next(Some(transaction))) => self.begin(transaction, output),
            (State::Ready, Answer::Next(None)) => self.quit(output),
            (State::Body(mut body), Answer::Body(Ok(Some(piece)))) => {
                body.supply(piece);
                self.state = State::Body(body);
            }
            // A reply that has come already cannot belong to the final dot.
            (State::Body(body), Answer::Body(Ok(None))) if self.has_unread_input() => {
                self.state = State::Body(body);
            }
            (State::Body(body), Answer::Body(Ok(None))) => {
                self.state = State::Complete(body);
                self.ask(Question::EndOfData);
            }
            (State::Body(body), Answer::Body(Err(_))) => self.abandon(body, CloseReason::Fault),
            (State::Complete(body), Answer::EndOfData(Permission::Granted)) => {
                self.state = State::FinalDot(body.finish(output));
                self.clock.sending = true;
            }
            (State::Complete(body), Answer::EndOfData(Permission::Denied)) => {
                self.abandon(body, CloseReason::Stopped);
            }
            (State::Recording(AfterRecord::Continue), Answer::Recorded) => {
                self.state = State::Ready;
            }
            (State::Recording(AfterRecord::Close(reason)), Answer::Recorded) => self.close(reason),
            _ => self.unexpected_answer(),
        }
    }

    fn begin(&mut self, transaction: Transaction, output: &mut Vec<u8>) {
        let mut envelope = Envelope::new(transaction, &self.server, self.counts.unfinished);
        if envelope.is_empty() {
            let results = envelope.recipients.into_refusals();
            return self.record(results, AfterRecord::Continue);
        }
        self.counts.unfinished = false;
        self.counts.transactions = self.counts.transactions.saturating_add(1);
        envelope.send(output);
        self.state = State::Envelope(envelope);
    }

    fn envelope_answered(
        &mut self,
        mut envelope: Envelope,
        reply: &ServerReply,
        output: &mut Vec<u8>,
    ) {
        match envelope.feed(reply) {
            EnvelopeStep::Continue => {
                envelope.send(output);
                self.state = State::Envelope(envelope);
            }
            EnvelopeStep::Text => self.state = State::Body(Body::new(envelope.recipients)),
            EnvelopeStep::EmptyText => {
                output.extend_from_slice(b".\r\n");
                self.state = State::EmptyText(envelope.recipients);
            }
            EnvelopeStep::End => {
                self.counts.unfinished = envelope.is_open();
                let results = envelope.recipients.into_refusals();
                self.record(results, AfterRecord::Continue);
            }
            EnvelopeStep::Violation => {
                self.state = State::Envelope(envelope);
                self.violation(&format!("unexpected reply {}", reply.to_remote()));
            }
        }
    }

    /// The reply to the final dot.
    fn message_answered(&mut self, recipients: Recipients, reply: &ServerReply) {
        if reply.class() == Class::Done {
            self.counts.messages = self.counts.messages.saturating_add(1);
        }
        self.record(recipients.conclude_sent(reply), after(reply));
    }

    /// A reply before the final dot. The server does not have the message, whatever it says, and
    /// only closing the connection ends the text without delivering it.
    fn interrupted_by(&mut self, body: Body, reply: &ServerReply) {
        if matches!(reply.class(), Class::Done | Class::Continue) {
            self.state = State::Body(body);
            return self.violation(&format!("unexpected reply {}", reply.to_remote()));
        }
        let refused = || Some(RecipientResult::refused(reply.to_remote()));
        let results = body.recipients.conclude(Stage::Text, refused);
        self.record(results, AfterRecord::Close(CloseReason::Dropped));
    }

    /// Ends a message without its final dot, since the handler says so: its recipients were not
    /// tried.
    fn abandon(&mut self, body: Body, reason: CloseReason) {
        let results = body.recipients.into_refusals();
        self.record(results, AfterRecord::Close(reason));
    }

    fn record(&mut self, results: Vec<Outcome>, after: AfterRecord) {
        self.state = State::Recording(after);
        self.ask(Question::Record(results));
    }

    fn unexpected_answer(&mut self) {
        self.steps.push_back(Step::Note(Note::UnexpectedAnswer));
        self.close(CloseReason::Fault);
    }
}
