//! Runs one IMAP session: reads commands, runs their steps, and ends them with a tagged response
//! (RFC 3501 2.2.2).
//!
//! One command runs at a time, so commands that arrive together are answered in order
//! (RFC 3501 5.5).

mod reading;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_wire::sasl::Channel;
use cassmail_wire::{
    ChannelBindings, CloseReason, Load, Peer, ProtocolSession, Step, TlsParameters,
};

use crate::capability::capabilities;
use crate::command::CommandError;
use crate::input::{Input, Literal};
use crate::job::{Context, IdleEvent, Line, Next, State, Then};
use crate::note::Note;
use crate::options::Options;
use crate::question::{Answer, Question};
use crate::response::{Completion, Output, Status};
use crate::tally::{Tally, count};

/// A command that has said nothing for this long sends `* OK`, so that its client does not give up.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);

/// Maximum number of invalid commands of a session that are noted for the log.
const MAX_NOTED_ERRORS: usize = 10;

/// Bytes of output after which it is sent while the process is under load: a client that does not
/// read occupies this memory.
const MAX_OUTPUT_SIZE_UNDER_LOAD: usize = 16 * 1024;

/// The server's side of an IMAP session. [`ProtocolSession`] describes how to use it.
///
/// ```
/// use std::sync::Arc;
/// use cassmail_imap::{Options, Session};
/// use cassmail_mail::Moment;
/// use cassmail_wire::{ProtocolSession, Step};
///
/// let mut session = Session::in_clear(Arc::new(Options::default()), Moment::default());
/// let mut output = Vec::new();
/// assert!(matches!(session.next(&mut output), Step::Idle { .. }));
/// assert!(output.starts_with(b"* OK [CAPABILITY IMAP4rev1 "));
/// ```
pub struct Session {
    options: Arc<Options>,
    /// The channel bindings, once TLS is on.
    tls: Option<ChannelBindings>,
    input: Input,
    state: State,
    stage: Stage,
    command: RunningCommand,
    errors: usize,
    now: Moment,
    connected_at: Moment,
    /// When the client last sent something, or took much output; its idle time begins here.
    active_at: Moment,
    /// Whether output was sent since the clock was set: that may have taken long.
    has_flushed: bool,
    load: Load,
    /// Whether the selected folder may have changed since IDLE has looked.
    has_news: bool,
    leaving: Option<Leaving>,
}

/// What the session does or waits for.
enum Stage {
    Greeting,
    ReadingCommand,
    Asking(Then<Answer>),
    Answered(Then<Answer>, Box<Answer>),
    /// A command continues, after its output was sent if that is full.
    Flushing(Then<()>),
    ReadingLine(Then<Line>),
    Uploading {
        /// Bytes of the literal that have not arrived.
        missing: u64,
        deadline: Moment,
        then: Then<Line>,
    },
    Idling(Moment, Then<IdleEvent>),
    StartingTls,
    Handshaking,
    Ended(CloseReason),
}

/// The command that is being carried out.
#[derive(Default)]
struct RunningCommand {
    /// None if the command has no valid tag.
    tag: Option<String>,
    /// Bytes of its text, for which its arguments take memory.
    size: usize,
    /// The message of an APPEND, until the command has accepted or refused it.
    literal: Option<Literal>,
    /// Whether a response is written in part.
    is_within_response: bool,
    /// When the client last heard of it.
    reported_at: Moment,
}

/// Why the session ends at its next safe point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Leaving {
    /// The server ends the session: no other command is read.
    Stop(CloseReason),
    /// The client has gone: commands that it sent before are still carried out.
    PeerGone,
}

type ImapStep = Step<Question, Note>;

impl Session {
    /// The session of an accepted connection.
    pub fn new(options: Arc<Options>, peer: &Peer) -> Self {
        Self {
            tls: peer.tls.as_ref().map(|tls| tls.bindings.clone()),
            ..Self::in_clear(options, peer.accepted_at)
        }
    }

    /// The session of a connection in clear, for tests and examples.
    pub fn in_clear(options: Arc<Options>, now: Moment) -> Self {
        Self {
            options,
            tls: None,
            input: Input::default(),
            state: State::default(),
            stage: Stage::Greeting,
            command: RunningCommand::default(),
            errors: 0,
            now,
            connected_at: now,
            active_at: now,
            has_flushed: false,
            load: Load::Usual,
            has_news: false,
            leaving: None,
        }
    }

    /// The counts of the session; they can be read at any time, also after its end.
    pub fn tally(&self) -> &Tally {
        &self.state.tally
    }
}

/// Received input can contain a password, so it is left out.
impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session")
            .field("tls", &self.tls)
            .field("tally", self.tally())
            .finish_non_exhaustive()
    }
}

impl ProtocolSession for Session {
    type Question = Question;
    type Answer = Answer;
    type Note = Note;

    fn tick(&mut self, now: Moment) {
        self.now = now;
        if std::mem::take(&mut self.has_flushed) {
            self.active_at = now;
            self.command.reported_at = now;
        }
    }

    fn body_taken(&mut self, now: Moment) {
        self.now = now;
        self.active_at = now;
    }

    fn receive(&mut self, bytes: &[u8]) {
        // RFC 3501 6.2.1: input between STARTTLS and the handshake came in clear.
        if !matches!(self.stage, Stage::Handshaking | Stage::Ended(_)) {
            self.active_at = self.now;
            self.input.receive(bytes);
        }
    }

    fn answer(&mut self, answer: Answer) {
        self.active_at = self.now;
        match self.take_stage() {
            Stage::Asking(then) => self.stage = Stage::Answered(then, Box::new(answer)),
            _ => self.state.notes.push(Note::UnexpectedAnswer),
        }
    }

    fn tls_started(&mut self, parameters: TlsParameters) {
        match self.take_stage() {
            Stage::Handshaking => {
                self.tls = Some(parameters.bindings);
                self.stage = Stage::ReadingCommand;
            }
            _ => self.state.notes.push(Note::UnexpectedAnswer),
        }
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

    fn changed(&mut self) {
        self.has_news = true;
    }

    fn load_changed(&mut self, load: Load) {
        self.load = load;
    }

    /// RFC 3501 5.4 also holds for a client that is busy with what it has got.
    fn write_timeout(&self) -> Option<Duration> {
        self.state.is_logged_in.then_some(self.options.limits.idle)
    }

    fn has_unfinished_reply(&self) -> bool {
        self.command.is_within_response
    }

    fn buffered(&self) -> usize {
        self.input.buffered().saturating_add(self.command.size)
    }

    fn next(&mut self, output: &mut Vec<u8>) -> ImapStep {
        // The driver has just had its chance to send the output.
        let mut may_flush = false;
        loop {
            if !self.state.notes.is_empty() {
                return Step::Note(self.state.notes.remove(0));
            }
            if may_flush && self.has_to_flush(output) {
                self.has_flushed = true;
                return Step::Flush;
            }
            if let Some(step) = self.advance(output) {
                return step;
            }
            may_flush = true;
        }
    }
}

impl Session {
    /// Leaves the stage of a fault, in case no other one is set.
    fn take_stage(&mut self) -> Stage {
        std::mem::replace(&mut self.stage, Stage::Ended(CloseReason::Fault))
    }

    fn has_to_flush(&self, output: &[u8]) -> bool {
        let would_write = matches!(self.stage, Stage::Flushing(_) | Stage::ReadingCommand);
        would_write && output.len() >= self.output_limit()
    }

    fn output_limit(&self) -> usize {
        let limit = self.options.limits.output;
        match self.load {
            Load::Usual => limit,
            Load::High | Load::Full => limit.min(MAX_OUTPUT_SIZE_UNDER_LOAD),
        }
    }

    /// Makes one move; none if it can make another one without the driver.
    fn advance(&mut self, output: &mut Vec<u8>) -> Option<ImapStep> {
        match self.take_stage() {
            Stage::Greeting => {
                let context = &mut self.context(output);
                let greeting = format!("* OK [{}] cassmail ready", capabilities(context));
                context.output.line(greeting);
                self.enter(Stage::ReadingCommand)
            }
            Stage::Asking(then) => {
                self.stage = Stage::Asking(then);
                Some(Step::Idle { until: None })
            }
            Stage::Answered(_, answer) if matches!(*answer, Answer::Revoked) => {
                self.say_bye(CloseReason::Revoked, output)
            }
            Stage::Answered(then, answer) => self.run(then, *answer, output),
            Stage::Flushing(then) => self.run(then, (), output),
            Stage::StartingTls => {
                self.input.clear();
                self.stage = Stage::Handshaking;
                Some(Step::StartTls)
            }
            Stage::Ended(reason) => {
                self.stage = Stage::Ended(reason);
                Some(Step::Close(reason))
            }
            stage => self.read(stage, output),
        }
    }

    fn context<'a>(&'a mut self, output: &'a mut Vec<u8>) -> Context<'a> {
        Context {
            output: Output::new(output, self.output_limit()),
            options: &self.options,
            channel: self.tls.as_ref().map_or(Channel::Clear, Channel::Tls),
            state: &mut self.state,
            tag: self.command.tag.as_deref().unwrap_or_default(),
            now: self.now,
            is_ending: matches!(self.leaving, Some(Leaving::Stop(_))),
        }
    }

    /// Runs a step of the command.
    fn run<T>(&mut self, step: Then<T>, value: T, output: &mut Vec<u8>) -> Option<ImapStep> {
        let next = step(value, &mut self.context(output));
        self.follow(next, output)
    }

    /// Does what a step has asked for.
    fn follow(&mut self, next: Next, output: &mut Vec<u8>) -> Option<ImapStep> {
        match next {
            Next::Ask(question, then) => {
                self.stage = Stage::Asking(then);
                Some(Step::Ask(question))
            }
            Next::Pause(then) => self.pause(then, output),
            Next::Continue(then) => {
                self.command.is_within_response = true;
                self.enter(Stage::Flushing(then))
            }
            Next::ReadLine(then) => self.enter(Stage::ReadingLine(then)),
            Next::Upload(then) => self.begin_upload(then, output),
            Next::Idle(until, then) => self.enter(Stage::Idling(until, then)),
            Next::Done(completion) => self.complete(&completion, Stage::ReadingCommand, output),
            Next::Invalid(error) => self.reject(error, output),
            Next::StartTls(completion) => self.complete(&completion, Stage::StartingTls, output),
            Next::Last(completion, reason) => {
                self.complete(&completion, Stage::Ended(reason), output)
            }
            Next::Revoked => self.say_bye(CloseReason::Revoked, output),
            Next::Unavailable => self.say_bye(CloseReason::Fault, output),
            Next::BreakOff(uid) => self.fail(Note::BrokenOff(uid)),
            Next::UnexpectedAnswer => self.fail(Note::UnexpectedAnswer),
        }
    }

    fn enter(&mut self, stage: Stage) -> Option<ImapStep> {
        self.stage = stage;
        None
    }

    /// Between two responses of a long command.
    fn pause(&mut self, then: Then<()>, output: &mut Vec<u8>) -> Option<ImapStep> {
        self.command.is_within_response = false;
        if let Some(Leaving::Stop(reason)) = self.leaving {
            return self.say_bye(reason, output);
        }

        if !self.has_flushed && self.now.since(self.command.reported_at) >= PROGRESS_INTERVAL {
            self.command.reported_at = self.now;
            output.extend_from_slice(b"* OK still working\r\n");
        }
        self.enter(Stage::Flushing(then))
    }

    /// Ends an invalid command. The session continues, however many there are.
    fn reject(&mut self, error: CommandError, output: &mut Vec<u8>) -> Option<ImapStep> {
        if self.errors < MAX_NOTED_ERRORS {
            self.errors = self.errors.saturating_add(1);
            self.state.notes.push(Note::CommandError(error));
        }
        self.complete(&error.into(), Stage::ReadingCommand, output)
    }

    /// Ends the command. Tagged responses are written only here.
    fn complete(
        &mut self,
        completion: &Completion,
        next: Stage,
        output: &mut Vec<u8>,
    ) -> Option<ImapStep> {
        let command = std::mem::take(&mut self.command);
        if command.literal.is_some() {
            self.input.refuse();
        }

        let tally = &mut self.state.tally;
        count(&mut tally.commands, 1);
        count(&mut tally.refused, (completion.status != Status::Ok).into());

        let tag = command.tag.as_deref().unwrap_or("*");
        let line = format_args!("{tag} {completion}");
        self.context(output).output.line(line);
        self.enter(next)
    }

    /// Ends the session without a command that asks for it (RFC 3501 7.1.5).
    fn say_bye(&mut self, reason: CloseReason, output: &mut Vec<u8>) -> Option<ImapStep> {
        let text = match reason {
            CloseReason::Revoked => "the login is no longer valid",
            CloseReason::TimedOut => "disconnected for inactivity",
            CloseReason::Fault => "[UNAVAILABLE] internal error, try again later",
            CloseReason::Abuse => "this port is for IMAP",
            _ => "[UNAVAILABLE] server shutting down, try again later",
        };
        let line = format_args!("* BYE {text}");
        self.context(output).output.line(line);
        self.enter(Stage::Ended(reason))
    }

    /// Ends the session without a word: any would be taken for the rest of a literal.
    fn fail(&mut self, note: Note) -> Option<ImapStep> {
        self.state.notes.push(note);
        self.enter(Stage::Ended(CloseReason::Fault))
    }
}
