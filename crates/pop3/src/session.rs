//! Runs one POP3 session: reads lines, carries them out, writes replies.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_wire::sasl::Channel;
use cassmail_wire::{
    ChannelBindings, CloseReason, ForeignProtocol, HTTP_METHODS, InputLine, Lines, Load, Peer,
    ProtocolSession, Step, TlsParameters,
};

use crate::command::{Command, CommandError};
use crate::note::Note;
use crate::options::Options;
use crate::question::{Answer, Question};
use crate::reply::Reply;
use crate::state::{Authorization, CommandOutcome, Context, Modes, State, Turn};
use crate::tally::Tally;
use crate::verbs;

/// The server's side of a POP3 session. [`ProtocolSession`] describes how to use it.
///
/// ```
/// use std::sync::Arc;
/// use cassmail_pop3::{Options, Session};
/// use cassmail_mail::Moment;
/// use cassmail_wire::{ProtocolSession, Step};
///
/// let mut session = Session::in_clear(Arc::new(Options::default()), Moment::default());
/// let mut output = Vec::new();
/// assert!(matches!(session.next(&mut output), Step::Idle { .. }));
/// assert_eq!(output, b"+OK cassmail ready\r\n");
/// ```
pub struct Session {
    options: Arc<Options>,
    /// The channel bindings, once TLS is on.
    tls: Option<ChannelBindings>,
    modes: Modes,
    lines: Lines,
    state: State,
    question: OpenQuestion,
    errors: u32,
    tally: Tally,
    /// At most two per command; returned before the next command is read.
    notes: Vec<Note>,
    now: Moment,
    load: Load,
    /// When the client last sent or received something; the idle time begins here.
    active_at: Moment,
    flushing: Flushing,
    leaving: Option<Leaving>,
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

/// Whether full output was sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Flushing {
    /// Not since the clock was last set.
    No,
    /// Just now: the session continues, whatever the output holds.
    Now,
    /// Since the clock was last set: time may have passed unnoticed while the client was reading.
    Before,
}

/// Why the session ends at its next safe point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Leaving {
    /// The server ends the session: no other command is read.
    Stop(CloseReason),
    /// The client has gone: commands that it sent before are still carried out.
    PeerGone,
}

type PopStep = Step<Question, Note>;

impl Session {
    /// The session of an accepted connection.
    pub fn new(options: Arc<Options>, peer: &Peer) -> Self {
        let tls = peer
            .tls
            .as_ref()
            .map(|parameters| parameters.bindings.clone());
        Self::begin(options, tls, peer.accepted_at)
    }

    /// The session of a connection in clear, for tests and examples.
    pub fn in_clear(options: Arc<Options>, now: Moment) -> Self {
        Self::begin(options, None, now)
    }

    /// The counts of the session; they can be read at any time, also after its end.
    pub fn tally(&self) -> &Tally {
        &self.tally
    }

    fn begin(options: Arc<Options>, tls: Option<ChannelBindings>, now: Moment) -> Self {
        Self {
            options,
            tls,
            modes: Modes::default(),
            lines: Lines::default(),
            state: State::Greeting,
            question: OpenQuestion::None,
            errors: 0,
            tally: Tally::default(),
            notes: Vec::new(),
            now,
            load: Load::Usual,
            active_at: now,
            flushing: Flushing::No,
            leaving: None,
        }
    }
}

/// Received input can contain a password, so it is left out.
impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session")
            .field("tls", &self.tls)
            .field("tally", &self.tally)
            .finish_non_exhaustive()
    }
}

impl ProtocolSession for Session {
    type Question = Question;
    type Answer = Answer;
    type Note = Note;

    fn tick(&mut self, now: Moment) {
        self.now = now;
        if self.flushing != Flushing::No {
            self.active_at = now;
            self.flushing = Flushing::No;
        }
        // POP3 has no reply for a timeout, so the session ends without one.
        if self.waits_for_peer() && now >= self.deadline() {
            self.state = State::Ended(CloseReason::TimedOut);
        }
    }

    fn receive(&mut self, bytes: &[u8]) {
        // RFC 2595 4: input between STLS and the handshake came in clear.
        if !matches!(self.state, State::Handshaking) && !self.is_over() {
            self.lines.receive(bytes);
        }
    }

    fn answer(&mut self, answer: Answer) {
        self.active_at = self.now;
        match self.question {
            OpenQuestion::Asked => self.question = OpenQuestion::Answered(answer),
            OpenQuestion::None | OpenQuestion::Answered(_) => self.unexpected_answer(),
        }
    }

    fn tls_started(&mut self, parameters: TlsParameters) {
        if !matches!(self.state, State::Handshaking) {
            return self.unexpected_answer();
        }
        self.lines.clear();
        // RFC 2595 4: what was said in clear is discarded.
        self.modes = Modes::default();
        self.tls = Some(parameters.bindings);
        self.state = State::Authorization(Authorization::default());
        self.active_at = self.now;
    }

    fn peer_closed(&mut self) {
        self.leaving.get_or_insert(Leaving::PeerGone);
    }

    fn stop(&mut self) {
        self.leaving = Some(Leaving::Stop(CloseReason::Stopped));
    }

    fn revoke(&mut self) {
        self.leaving = Some(Leaving::Stop(CloseReason::Revoked));
    }

    fn load_changed(&mut self, load: Load) {
        self.load = load;
    }

    /// RFC 1939 3 has ten minutes for the autologout timer, and a client that is disconnected would
    /// fetch everything again.
    fn write_timeout(&self) -> Option<Duration> {
        self.tally
            .user
            .is_some()
            .then_some(self.options.limits.idle)
    }

    fn has_unfinished_reply(&self) -> bool {
        matches!(
            self.state,
            State::Listing(_) | State::Retrieving(_) | State::BrokenOff
        )
    }

    fn buffered(&self) -> usize {
        self.lines.buffered()
    }

    fn next(&mut self, output: &mut Vec<u8>) -> PopStep {
        loop {
            if !self.notes.is_empty() {
                return Step::Note(self.notes.remove(0));
            }
            if matches!(self.question, OpenQuestion::Asked) {
                return Step::Idle { until: None };
            }
            if let Some(flush) = self.flush(output) {
                return flush;
            }
            if let Some(step) = self.advance(output) {
                return step;
            }
        }
    }
}

impl Session {
    /// Sends full output before the session continues. After a flush, the session makes progress
    /// even if none of the output was taken.
    fn flush(&mut self, output: &[u8]) -> Option<PopStep> {
        let is_full = output.len() >= self.output_limit();
        match self.flushing {
            Flushing::Now => self.flushing = Flushing::Before,
            Flushing::No | Flushing::Before if is_full && !self.is_over() => {
                self.flushing = Flushing::Now;
                return Some(Step::Flush);
            }
            Flushing::No | Flushing::Before => {}
        }
        None
    }

    fn is_over(&self) -> bool {
        matches!(self.state, State::BrokenOff | State::Ended(_))
    }

    /// Makes one move; none if it can make another one without the driver.
    fn advance(&mut self, output: &mut Vec<u8>) -> Option<PopStep> {
        match std::mem::replace(&mut self.state, State::Ended(CloseReason::Fault)) {
            State::Greeting => {
                let next = State::Authorization(Authorization::default());
                self.take(Turn::reply(next, Reply::greeting()), output)
            }
            state @ (State::Authorization(_)
            | State::Exchange(..)
            | State::Concluding(..)
            | State::Transaction(_)) => {
                self.state = state;
                self.read(output)
            }
            State::Listing(listing) => {
                self.state = listing.write(output, self.output_limit());
                None
            }
            State::StartingTls => {
                self.lines.clear();
                self.state = State::Handshaking;
                Some(Step::StartTls)
            }
            State::Handshaking => {
                self.state = State::Handshaking;
                Some(self.wait())
            }
            State::BrokenOff => {
                self.state = State::BrokenOff;
                Some(Step::Close(CloseReason::Fault))
            }
            State::Ended(reason) => {
                self.state = State::Ended(reason);
                Some(Step::Close(reason))
            }
            state => self.resume(state, output),
        }
    }

    /// Continues a command that waits for an answer.
    fn resume(&mut self, state: State, output: &mut Vec<u8>) -> Option<PopStep> {
        match std::mem::replace(&mut self.question, OpenQuestion::None) {
            OpenQuestion::Answered(answer) => {
                let context = Context {
                    options: &self.options,
                    channel: channel(self.tls.as_ref()),
                    modes: self.modes,
                };
                let turn = verbs::answered(state, answer, &context, &mut self.tally);
                self.take(turn, output)
            }
            OpenQuestion::None | OpenQuestion::Asked => self.write_message(state, output),
        }
    }

    fn write_message(&mut self, state: State, output: &mut Vec<u8>) -> Option<PopStep> {
        let State::Retrieving(retrieval) = state else {
            self.unexpected_answer();
            return None;
        };
        let written = retrieval.write(output, &mut self.tally);
        self.state = written.next;
        self.notes.extend(written.note);
        written.question.map(|question| self.ask(question))
    }

    /// Carries out the result of a command or of its answer. Replies are written only here.
    fn take(&mut self, turn: Turn, output: &mut Vec<u8>) -> Option<PopStep> {
        self.state = turn.next;
        self.notes.extend(turn.note);
        if let Some(switch) = turn.switch {
            self.modes.switch(switch);
        }
        let language = self.modes.language;
        match turn.outcome {
            CommandOutcome::Reply(reply) => reply.encode(language, output),
            CommandOutcome::CommandError(error) => self.count(error).encode(language, output),
            CommandOutcome::Ask(question) => return Some(self.ask(question)),
            CommandOutcome::Nothing => {}
        }
        None
    }

    /// The reply to an invalid command. If it is one too many, the session ends.
    fn count(&mut self, error: CommandError) -> Reply {
        let limits = &self.options.limits;
        let max_errors = match self.state {
            State::Transaction(_) => limits.errors_after_login,
            _ => limits.errors_before_login,
        };
        self.errors = self.errors.saturating_add(1);
        self.notes.push(Note::CommandError(error));
        if self.errors < max_errors {
            return Reply::command_error(error);
        }
        self.notes.push(Note::TooManyErrors);
        self.state = State::Ended(CloseReason::Abuse);
        Reply::too_many_errors()
    }

    fn ask(&mut self, question: Question) -> PopStep {
        self.question = OpenQuestion::Asked;
        Step::Ask(question)
    }

    /// Reads the next line, if there is one, and carries it out.
    fn read(&mut self, output: &mut Vec<u8>) -> Option<PopStep> {
        if let Some(Leaving::Stop(reason)) = self.leaving {
            return Some(self.close(reason));
        }
        if let Some(foreign) = self.foreign_protocol() {
            return self.take(foreign, output);
        }
        let limit = self.line_limit();
        let Some(line) = self.lines.next_line(limit) else {
            return Some(self.wait());
        };
        self.active_at = self.now;
        let state = std::mem::replace(&mut self.state, State::Ended(CloseReason::Fault));
        let context = Context {
            options: &self.options,
            channel: channel(self.tls.as_ref()),
            modes: self.modes,
        };
        let turn = execute(state, line, &context);
        self.take(turn, output)
    }

    /// Waits for the client, or closes if it has gone.
    fn wait(&mut self) -> PopStep {
        match self.leaving {
            None => Step::Idle {
                until: Some(self.deadline()),
            },
            Some(Leaving::PeerGone) => self.close(CloseReason::Dropped),
            Some(Leaving::Stop(reason)) => self.close(reason),
        }
    }

    fn close(&mut self, reason: CloseReason) -> PopStep {
        self.state = State::Ended(reason);
        Step::Close(reason)
    }

    fn waits_for_peer(&self) -> bool {
        matches!(
            self.state,
            State::Authorization(_)
                | State::Exchange(..)
                | State::Concluding(..)
                | State::Transaction(_)
                | State::Handshaking
        )
    }

    /// Octets of output after which it has to be sent. Less under load, since a client that does
    /// not read occupies this memory.
    fn output_limit(&self) -> usize {
        const MAX_OUTPUT_SIZE_UNDER_LOAD: usize = 16 * 1024;
        let limit = self.options.limits.output;
        match self.load {
            Load::Usual => limit,
            Load::High | Load::Full => limit.min(MAX_OUTPUT_SIZE_UNDER_LOAD),
        }
    }

    /// RFC 1939 3 gives a client ten minutes. Under load, this holds only for logged-in clients.
    fn deadline(&self) -> Moment {
        let limits = &self.options.limits;
        let idle = match self.state {
            State::Transaction(_) => limits.idle,
            _ if self.load == Load::Usual => limits.idle,
            _ => limits.idle.min(limits.idle_before_login_under_load),
        };
        self.active_at.after(idle)
    }

    /// Octets of a line without its CRLF, at most. AUTH with an initial response may be as long as
    /// a response; it is recognized as AUTH long before the usual limit.
    fn line_limit(&self) -> usize {
        const CRLF_LENGTH: usize = 2;
        let limits = &self.options.limits;
        let start = self.lines.unread().get(..5).unwrap_or_default();
        let limit = match self.state {
            State::Exchange(..) | State::Concluding(..) => limits.sasl_line,
            State::Authorization(_) if start.eq_ignore_ascii_case(b"AUTH ") => limits.sasl_line,
            _ => limits.command_line,
        };
        limit.saturating_sub(CRLF_LENGTH)
    }

    /// Recognizes other protocols by their first octets, before a line is complete. A web browser
    /// is disconnected at once, since a web page could put POP3 commands into the body of its
    /// request.
    fn foreign_protocol(&self) -> Option<Turn> {
        const TLS_HANDSHAKE: u8 = 0x16;
        if !matches!(self.state, State::Authorization(_)) || !self.lines.is_at_line_start() {
            return None;
        }
        let unread = self.lines.unread();
        let closed = State::Ended(CloseReason::Abuse);
        if self.tls.is_none() && unread.first() == Some(&TLS_HANDSHAKE) {
            let note = Note::ForeignProtocol(ForeignProtocol::Tls);
            return Some(Turn::silent(closed).noting(note));
        }
        if HTTP_METHODS.iter().any(|method| unread.starts_with(method)) {
            let note = Note::ForeignProtocol(ForeignProtocol::Http);
            return Some(Turn::reply(closed, Reply::not_http()).noting(note));
        }
        None
    }

    fn unexpected_answer(&mut self) {
        self.notes.push(Note::UnexpectedAnswer);
        self.state = State::Ended(CloseReason::Fault);
        self.question = OpenQuestion::None;
    }
}

fn channel(tls: Option<&ChannelBindings>) -> Channel<'_> {
    tls.map_or(Channel::Clear, Channel::Tls)
}

/// Carries out a line in the current state.
fn execute(state: State, line: InputLine<'_>, context: &Context<'_>) -> Turn {
    match (state, line) {
        (State::Authorization(state), line) => match parse(&line) {
            Ok(command) => verbs::in_authorization(state, command, context),
            Err(error) => Turn::error(State::Authorization(state), error),
        },
        (State::Transaction(state), line) => match parse(&line) {
            Ok(command) => verbs::in_transaction(state, &command, context),
            Err(error) => Turn::error(State::Transaction(state), error),
        },
        (State::Exchange(state, exchange), InputLine::Whole(line)) => {
            verbs::respond(state, exchange, line, context)
        }
        (State::Concluding(pending, verdict), InputLine::Whole(line)) => {
            verbs::conclude(pending, verdict, line, context)
        }
        (State::Concluding(pending, _), InputLine::TooLong) => {
            let state = State::Authorization(pending.back());
            Turn::error(state, CommandError::TooLong)
        }
        (State::Exchange(state, _), InputLine::TooLong) => {
            Turn::error(State::Authorization(state), CommandError::TooLong)
        }
        // The other states read no lines.
        (state, _) => Turn::silent(state),
    }
}

fn parse(line: &InputLine<'_>) -> Result<Command, CommandError> {
    match line {
        InputLine::Whole(line) => Command::parse(line),
        InputLine::TooLong => Err(CommandError::TooLong),
    }
}
