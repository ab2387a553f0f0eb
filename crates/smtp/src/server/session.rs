//! Runs one SMTP session: takes input, returns steps.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::Moment;
use cassmail_wire::{
    CloseReason, InputLine, Lines, Load, Peer, ProtocolSession, Step, TextStep, TlsParameters,
};

use super::future_release::FutureRelease;
use super::limits::Options;
use super::note::{Note, legible};
use super::question::{Answer, Helo, Login, Question};
use super::reply_counts::ReplyCounts;
use super::state::{
    Chunk, CommandOutcome, Context, Discarding, Facts, Refusal, ReplyTo, State, Text, Turn, Weight,
};
use super::verbs::{self, auth, bdat, data};
use crate::command::{Command, CommandError, Verb};
use crate::reply::{Class, Reply};

/// Octets in one piece of a message's text, at most.
const MAX_PIECE_SIZE: usize = 64 * 1024;

/// Octets of replies to pipelined commands that are collected before they have to be sent.
const MAX_BUFFERED_OUTPUT_SIZE: usize = 16 * 1024;

/// An SMTP session with one client. [`ProtocolSession`] describes how to use it.
#[derive(Debug)]
pub struct Session {
    options: Arc<Options>,
    lines: Lines,
    state: State,
    facts: Facts,
    /// The current command, to which the next reply belongs.
    verb: Verb,
    /// The answer to the open question, until the session continues.
    answer: Option<Answer>,
    /// Steps to return before further input is read.
    steps: VecDeque<Step<Question, Note>>,
    reply_counts: ReplyCounts,
    clock: Clock,
    signals: Signals,
}

/// The times from which the session's deadlines are computed.
#[derive(Debug)]
struct Clock {
    now: Moment,
    heard_at: Moment,
    progress_at: Moment,
    /// Octets of text since `progress_at`.
    octets: usize,
    overdue: bool,
    load: Load,
}

/// Events that the session handles at its next safe point.
#[derive(Debug, Default)]
struct Signals {
    greeted: bool,
    peer_closed: bool,
    /// Why the server ends the session.
    ending: Option<CloseReason>,
}

impl Session {
    /// The session of a newly accepted connection.
    pub fn new(options: Arc<Options>, peer: &Peer) -> Self {
        let now = peer.accepted_at;
        Self {
            options,
            lines: Lines::default(),
            state: State::Start,
            facts: Facts {
                tls: peer.tls.clone(),
                ..Facts::default()
            },
            verb: Verb::Unasked,
            answer: None,
            steps: VecDeque::new(),
            reply_counts: ReplyCounts::default(),
            clock: Clock {
                now,
                heard_at: now,
                progress_at: now,
                octets: 0,
                overdue: false,
                load: Load::Usual,
            },
            signals: Signals::default(),
        }
    }

    /// Lets users choose when their messages are released. Call it before the greeting is sent.
    pub fn offer_future_release(&mut self, offer: FutureRelease) {
        self.facts.future_release = Some(offer);
    }

    /// Counts of replies by command and class.
    pub fn reply_counts(&self) -> &ReplyCounts {
        &self.reply_counts
    }

    /// The name in the client's last EHLO or HELO.
    pub fn helo(&self) -> Option<&Helo> {
        self.facts.helo.as_ref()
    }

    /// The logged-in account.
    pub fn user(&self) -> Option<&Login> {
        self.facts.user.as_ref()
    }

    /// The result of the TLS handshake, if TLS is on.
    pub fn tls(&self) -> Option<&TlsParameters> {
        self.facts.tls.as_ref()
    }

    /// The number of stored messages.
    pub fn messages(&self) -> u64 {
        self.facts.messages
    }
}

impl ProtocolSession for Session {
    type Question = Question;
    type Answer = Answer;
    type Note = Note;

    fn tick(&mut self, now: Moment) {
        self.clock.now = now;
        if self.waits_for_input() && now >= self.clock.deadline(&self.options) {
            self.clock.overdue = true;
        }
    }

    fn body_taken(&mut self, now: Moment) {
        let clock = &mut self.clock;
        let waited = now.since(std::mem::replace(&mut clock.now, now));
        clock.heard_at = clock.heard_at.after(waited);
        clock.progress_at = clock.progress_at.after(waited);
    }

    fn receive(&mut self, bytes: &[u8]) {
        debug_assert!(self.steps.is_empty(), "call next until it is idle");
        if matches!(self.state, State::Closed(_) | State::StartingTls) {
            return;
        }
        self.clock.heard_at = self.clock.now;
        // Text is read from the input directly, without a copy, if nothing else is waiting.
        let used = if self.lines.is_empty() {
            self.take_text(bytes)
        } else {
            0
        };
        match bytes.get(used..) {
            None | Some([]) => {}
            Some(rest) => self.lines.receive(rest),
        }
    }

    fn answer(&mut self, answer: Answer) {
        self.clock.restart();
        self.answer = Some(answer);
    }

    fn tls_started(&mut self, parameters: TlsParameters) {
        if matches!(self.state, State::StartingTls) {
            self.state = State::Start;
            self.facts.tls = Some(parameters);
            self.clock.restart();
        }
    }

    fn peer_closed(&mut self) {
        self.signals.peer_closed = true;
    }

    fn stop(&mut self) {
        self.signals.ending.get_or_insert(CloseReason::Stopped);
    }

    fn revoke(&mut self) {
        self.signals.ending = Some(CloseReason::Revoked);
    }

    fn load_changed(&mut self, load: Load) {
        self.clock.load = load;
        self.facts.load = load;
    }

    fn buffered(&self) -> usize {
        self.lines.buffered()
    }

    fn next(&mut self, output: &mut Vec<u8>) -> Step<Question, Note> {
        self.greet(output);
        loop {
            if let Some(step) = self.steps.pop_front() {
                return step;
            }
            if let State::Closed(reason) = self.state {
                return Step::Close(reason);
            }
            if let Some(answer) = self.answer.take() {
                self.go_on_after(answer, output);
            } else if !self.waits_for_input() {
                return Step::Idle { until: None };
            } else if output.len() >= MAX_BUFFERED_OUTPUT_SIZE {
                return Step::Flush;
            } else if !self.advance(output) {
                let until = Some(self.clock.deadline(&self.options));
                return Step::Idle { until };
            }
        }
    }
}

impl Session {
    fn greet(&mut self, output: &mut Vec<u8>) {
        if !std::mem::replace(&mut self.signals.greeted, true) {
            let options = &self.options;
            Reply::greeting(&options.hostname, options.role.protocol()).encode(output);
        }
    }

    fn waits_for_input(&self) -> bool {
        !matches!(
            self.state,
            State::Asked(_) | State::StartingTls | State::Closed(_)
        )
    }

    fn go_on_after(&mut self, answer: Answer, output: &mut Vec<u8>) {
        let turn = match self.leave_state() {
            State::Asked(asked) => verbs::answered(asked, answer, &mut self.context()),
            _ => verbs::unexpected_answer(),
        };
        self.take_turn(turn, output);
    }

    /// Does the next thing that is possible; false if there is none.
    fn advance(&mut self, output: &mut Vec<u8>) -> bool {
        if self.clock.overdue {
            let reply = match &self.state {
                State::Text(text) if text.body.seems_to_end_with_lf() => Reply::text_has_no_end(),
                _ => Reply::timed_out(),
            };
            self.end(reply, CloseReason::TimedOut, output);
            return true;
        }
        if self.signals.ending == Some(CloseReason::Revoked) {
            self.end(Reply::login_revoked(), CloseReason::Revoked, output);
            return true;
        }
        if self.signals.ending.is_some() && self.state.may_stop() {
            self.end(Reply::stopping(), CloseReason::Stopped, output);
            return true;
        }
        let worked = match self.state {
            State::Text(_) | State::Chunk(_) | State::Discarding(_) => self.read_text(output),
            _ => self.read_line(output),
        };
        if !worked && self.signals.peer_closed {
            // A message whose end has not arrived is not delivered.
            self.close(CloseReason::Dropped);
            return true;
        }
        worked
    }

    fn end(&mut self, reply: Reply, reason: CloseReason, output: &mut Vec<u8>) {
        self.verb = Verb::Unasked;
        self.take_turn(
            Turn::new(State::Start, CommandOutcome::Close(reply, reason)),
            output,
        );
    }

    fn close(&mut self, reason: CloseReason) {
        self.state = State::Closed(reason);
        self.lines.clear();
    }

    /// Takes the state out, for a verb that returns the next one.
    fn leave_state(&mut self) -> State {
        std::mem::replace(&mut self.state, State::Closed(CloseReason::Fault))
    }

    fn context(&mut self) -> Context<'_> {
        Context {
            options: &self.options,
            facts: &mut self.facts,
        }
    }
}

/// Reading commands.
impl Session {
    fn read_line(&mut self, output: &mut Vec<u8>) -> bool {
        if self.begins_with_tls() {
            self.verb = Verb::Foreign;
            self.take_turn(verbs::foreign(), output);
            return true;
        }
        let limit = self.line_limit();
        let in_login = matches!(self.state, State::Login(_));
        let read = match self.lines.next_line(limit) {
            None => return false,
            Some(InputLine::TooLong) => Read::TooLong,
            Some(InputLine::Whole(line)) if in_login => Read::Response(line.to_vec()),
            Some(InputLine::Whole(line)) => {
                let (verb, command) = Command::parse(line);
                let about = command.is_err().then(|| about_line(verb, line));
                Read::Command(verb, command, about)
            }
        };
        self.clock.progress();
        let turn = self.turn_of(read);
        self.take_turn(turn, output);
        true
    }

    fn turn_of(&mut self, read: Read) -> Turn {
        let state = self.leave_state();
        match read {
            Read::TooLong => match state {
                State::Login(login) => auth::line_too_long(login),
                state => {
                    self.verb = Verb::Unknown;
                    Turn::new(state, Reply::line_too_long().into())
                }
            },
            Read::Response(line) => match state {
                State::Login(login) => auth::respond(login, &line, &mut self.context()),
                _ => verbs::unexpected_answer(),
            },
            Read::Command(verb, Ok(command), _) => {
                self.verb = verb;
                verbs::proceed(state, command, &mut self.context())
            }
            Read::Command(verb, Err(error), about) => {
                self.verb = verb;
                match verbs::of_another_role(verb, self.options.role) {
                    Some(reply) => Turn::new(state, reply.into()),
                    None => malformed(state, verb, error, about),
                }
            }
        }
    }

    /// Whether the input begins with a TLS handshake record. No command begins with this octet.
    fn begins_with_tls(&self) -> bool {
        const TLS_HANDSHAKE: u8 = 22;
        matches!(self.state, State::Start)
            && self.lines.is_at_line_start()
            && self.lines.unread().first() == Some(&TLS_HANDSHAKE)
    }

    fn line_limit(&self) -> usize {
        let limits = &self.options.limits;
        let word = self.lines.unread().get(..5).unwrap_or_default();
        if matches!(self.state, State::Login(_)) || word.eq_ignore_ascii_case(b"AUTH ") {
            limits.auth_line
        } else {
            limits.command_line
        }
    }
}

/// The kind of a line.
enum Read {
    TooLong,
    Response(Vec<u8>),
    Command(Verb, Result<Command, CommandError>, Option<String>),
}

/// The malformed text, for the log. A malformed AUTH is left out, since it may contain a password.
fn about_line(verb: Verb, line: &[u8]) -> String {
    match verb {
        Verb::Auth => String::new(),
        Verb::Unknown | Verb::Foreign => legible(line),
        verb => legible(
            line.get(verb.as_str().len()..)
                .unwrap_or_default()
                .trim_ascii(),
        ),
    }
}

fn malformed(state: State, verb: Verb, error: CommandError, about: Option<String>) -> Turn {
    match verb {
        Verb::Foreign => verbs::foreign(),
        // The text that follows could not be told from commands.
        Verb::Bdat => Turn::new(
            state,
            CommandOutcome::Close(error.reply(), CloseReason::Abuse),
        ),
        _ => {
            let refusal = Refusal {
                reply: error.reply(),
                about: about.filter(|about| !about.is_empty()),
                weight: Weight::Counts,
            };
            Turn::new(state, CommandOutcome::Refuse(refusal))
        }
    }
}

/// Reading the texts of messages.
impl Session {
    fn read_text(&mut self, output: &mut Vec<u8>) -> bool {
        let mut lines = std::mem::take(&mut self.lines);
        let used = self.take_text(lines.unread());
        lines.consume(used);
        self.lines = lines;
        let (is_whole, overrun) = self.text_progress();
        if overrun {
            let close = CommandOutcome::Close(Reply::too_large(), CloseReason::Abuse);
            self.take_turn(Turn::new(State::Start, close), output);
            return true;
        }
        if is_whole {
            self.clock.progress();
            let turn = self.text_is_whole();
            self.take_turn(turn, output);
        }
        is_whole || !self.steps.is_empty() || used > 0
    }

    /// Reads text from the start of the input if text is expected; returns how many octets were
    /// used.
    fn take_text(&mut self, input: &[u8]) -> usize {
        let input = input.get(..MAX_PIECE_SIZE).unwrap_or(input);
        let limits = &self.options.limits;
        let mut piece = None;
        let used = match &mut self.state {
            State::Text(Text { ended: true, .. }) => 0,
            State::Text(text) => {
                let (step, taken) = text.body.feed(input, limits);
                piece = taken;
                text.ended = step != TextStep::More;
                match step {
                    TextStep::More => input.len(),
                    TextStep::Ended(used) => used,
                }
            }
            State::Chunk(chunk) => {
                let input = truncated(input, chunk.remaining);
                if !input.is_empty() {
                    (_, piece) = chunk.message.body.feed(input, limits);
                }
                chunk.remaining = less(chunk.remaining, input.len());
                input.len()
            }
            State::Discarding(discarding) => {
                let input = truncated(input, discarding.remaining);
                discarding.remaining = less(discarding.remaining, input.len());
                input.len()
            }
            _ => 0,
        };
        self.clock.progress_by(used);
        self.hand_on(piece);
        used
    }

    fn hand_on(&mut self, piece: Option<Bytes>) {
        self.steps.extend(piece.map(Step::Body));
    }

    /// Whether the text is complete, and whether it is far over the size limit.
    fn text_progress(&self) -> (bool, bool) {
        let limits = &self.options.limits;
        match &self.state {
            State::Text(text) => (text.ended, !text.ended && text.body.is_overrun(limits)),
            State::Chunk(Chunk { remaining, .. })
            | State::Discarding(Discarding { remaining, .. }) => (*remaining == 0, false),
            _ => (false, false),
        }
    }

    fn text_is_whole(&mut self) -> Turn {
        match self.leave_state() {
            State::Text(text) => data::text_ended(text, &self.context()),
            State::Chunk(chunk) => {
                let (turn, piece) = bdat::chunk_ended(chunk, &self.context());
                self.hand_on(piece);
                turn
            }
            State::Discarding(discarding) => *discarding.then,
            _ => verbs::unexpected_answer(),
        }
    }
}

fn truncated(input: &[u8], count: u64) -> &[u8] {
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    input.get(..count).unwrap_or(input)
}

fn less(remaining: u64, used: usize) -> u64 {
    remaining.saturating_sub(u64::try_from(used).unwrap_or(u64::MAX))
}

/// Writing replies.
impl Session {
    fn take_turn(&mut self, turn: Turn, output: &mut Vec<u8>) {
        self.state = turn.next;
        match turn.outcome {
            CommandOutcome::Reply(reply) => self.say(reply, None, Weight::Counts, output),
            CommandOutcome::Refuse(refusal) => {
                let Refusal {
                    reply,
                    about,
                    weight,
                } = refusal;
                self.say(reply, about, weight, output);
            }
            CommandOutcome::ReplyToEach(replies) => self.say_to_each(replies, output),
            CommandOutcome::Ask(question) => self.steps.push_back(Step::Ask(question)),
            CommandOutcome::Read => {}
            CommandOutcome::Close(reply, reason) => {
                self.say(reply, None, Weight::Forgiven, output);
                self.close(reason);
            }
            CommandOutcome::RefuseAndClose(reply, about, reason) => {
                self.say(reply, Some(about), Weight::Forgiven, output);
                self.close(reason);
            }
            CommandOutcome::StartTls(reply) => {
                self.say(reply, None, Weight::Counts, output);
                self.restart_for_tls();
                self.steps.push_back(Step::StartTls);
            }
        }
    }

    /// Sends the reply; if it is one error too many, sends another one with its reason and closes.
    fn say(&mut self, reply: Reply, about: Option<String>, weight: Weight, output: &mut Vec<u8>) {
        if self.is_one_too_many(&reply, weight) {
            let last = Reply::too_many_errors().because(reply.reason());
            self.write(last, about, output);
            self.close(CloseReason::Abuse);
        } else {
            self.write(reply, about, output);
        }
    }

    /// Sends one reply for each recipient (RFC 2033 4.2). All are sent, or the client would wait
    /// for the rest. Together they count as one error at most, and equal refusals in a row are
    /// noted once.
    fn say_to_each(&mut self, replies: Vec<ReplyTo>, output: &mut Vec<u8>) {
        let mut noted: Option<ReplyTo> = None;
        let mut errors = false;
        for reply in replies {
            errors |= reply.reply.class() == Class::Never;
            if noted.as_ref() == Some(&reply) {
                reply.reply.encode(output);
                self.reply_counts.count(self.verb, reply.reply.class());
            } else {
                self.write(reply.reply.clone(), reply.about.clone(), output);
                noted = Some(reply);
            }
        }
        if errors {
            self.facts.errors = self.facts.errors.saturating_add(1);
        }
    }

    fn is_one_too_many(&mut self, reply: &Reply, weight: Weight) -> bool {
        let limits = &self.options.limits;
        let facts = &mut self.facts;
        if verbs::is_junk(self.verb) {
            facts.junk_commands = facts.junk_commands.saturating_add(1);
        }
        let is_too_much_junk =
            verbs::is_junk(self.verb) && facts.junk_commands > limits.junk_commands;
        let is_error = reply.class() == Class::Never && weight == Weight::Counts;
        if is_too_much_junk || is_error {
            facts.errors = facts.errors.saturating_add(1);
            return facts.errors > limits.errors;
        }
        false
    }

    fn write(&mut self, reply: Reply, about: Option<String>, output: &mut Vec<u8>) {
        reply.encode(output);
        self.reply_counts.count(self.verb, reply.class());
        if matches!(reply.class(), Class::TryLater | Class::Never) {
            self.steps.push_back(Step::Note(Note {
                verb: self.verb,
                about,
                reply,
            }));
        }
    }

    /// Discards the login, the client's name and all input in clear: an attacker may have sent it
    /// (RFC 3207 4.2).
    fn restart_for_tls(&mut self) {
        self.state = State::StartingTls;
        self.lines.clear();
        self.facts.user = None;
        self.facts.helo = None;
    }
}

impl Clock {
    /// Under load, the time limits for silent and for slow clients are shorter. A client that sends
    /// steadily is never cut off.
    fn deadline(&self, options: &Options) -> Moment {
        let limits = &options.limits;
        let (idle, stall) = match self.load {
            Load::Usual => (limits.idle, limits.stall),
            Load::High | Load::Full => (
                limits.idle.min(limits.idle_under_load),
                limits.stall.min(limits.stall_under_load),
            ),
        };
        let silent = self.heard_at.after(idle);
        silent.min(self.progress_at.after(stall))
    }

    fn restart(&mut self) {
        self.heard_at = self.now;
        self.progress();
    }

    fn progress(&mut self) {
        self.progress_at = self.now;
        self.octets = 0;
    }

    fn progress_by(&mut self, octets: usize) {
        self.octets = self.octets.saturating_add(octets);
        if self.octets >= MAX_PIECE_SIZE {
            self.progress();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use cassmail_wire::{SessionId, Source};

    use super::*;
    use crate::server::AuthOffer;

    fn session() -> Session {
        let address = SocketAddr::from(([192, 0, 2, 1], 25));
        let mut options = Options::mx("here.example".parse().unwrap());
        options.auth = AuthOffer::Always;
        options.limits.errors = u32::MAX;
        let peer = Peer {
            session: SessionId(1),
            address,
            source: Source::of(address.ip()),
            local: address,
            tls: None,
            accepted_at: Moment::default(),
        };
        Session::new(Arc::new(options), &peer)
    }

    #[test]
    fn a_slow_store_does_not_count_as_a_slow_client() {
        let (mut session, mut output) = (session(), Vec::new());
        settle(&mut session, &mut (0, 0));
        session.receive(b"EHLO c\r\nMAIL FROM:<>\r\nRCPT TO:<a@b.example>\r\nDATA\r\n");
        settle(&mut session, &mut (0, 0));
        session.receive(b"Subject: a\r\n");
        settle(&mut session, &mut (0, 0));
        let later = Moment(session.options.limits.idle.saturating_mul(9));
        session.body_taken(later);
        session.tick(later);
        let step = session.next(&mut output);
        assert!(matches!(step, Step::Idle { until } if until > Some(later)));
    }

    /// Receives the same piece repeatedly; returns the most bytes and steps that were buffered.
    fn peak_buffered(before: &[u8], endless: &[u8]) -> (usize, usize) {
        let mut session = session();
        let mut peak = (0, 0);
        settle(&mut session, &mut peak);
        session.receive(before);
        settle(&mut session, &mut peak);
        for _ in 0..200 {
            session.receive(endless);
            settle(&mut session, &mut peak);
        }
        peak
    }

    fn settle(session: &mut Session, (bytes, steps): &mut (usize, usize)) {
        let mut output = Vec::new();
        loop {
            *steps = session.steps.len().max(*steps);
            match session.next(&mut output) {
                Step::Ask(Question::Sender(_)) => session.answer(Answer::Sender(Ok(()))),
                Step::Ask(Question::Recipient(..)) => session.answer(Answer::Recipient(Ok(()))),
                Step::Ask(Question::Begin(_)) => session.answer(Answer::Begin(Ok(()))),
                Step::Ask(_) => session.answer(Answer::Forgotten),
                Step::Flush => output.clear(),
                Step::Body(_) | Step::Note(_) => {}
                Step::Idle { .. } | Step::StartTls | Step::Close(_) => break,
            }
        }
        *bytes = session.lines.unread().len().max(*bytes);
    }

    #[test]
    fn endless_input_needs_little_memory() {
        const OPEN: &[u8] = b"EHLO c\r\nMAIL FROM:<>\r\nRCPT TO:<a@b.example>\r\n";
        for (before, endless) in [
            (b"".to_vec(), &[b'x'; 8192][..]),
            (b"".to_vec(), &b"XYZZY\r\n".repeat(1000)),
            (b"".to_vec(), b"\r"),
            (b"".to_vec(), b"\n\0"),
            (b"EHLO c\r\nAUTH PLAIN\r\n".to_vec(), &[b'A'; 8192]),
            (b"EHLO c\r\nAUTH PLAIN ".to_vec(), &[b'A'; 8192]),
            ([OPEN, b"DATA\r\n"].concat(), &[b'x'; 8192]),
            ([OPEN, b"DATA\r\n"].concat(), b"\r\n."),
            ([OPEN, b"DATA\r\na\nb"].concat(), &[b'\n'; 8192]),
            ([OPEN, b"BDAT 50000000\r\n"].concat(), &[0; 8192]),
            (b"EHLO c\r\nBDAT 50000000\r\n".to_vec(), &[0; 8192]),
        ] {
            let (bytes, steps) = peak_buffered(&before, endless);
            assert!(
                bytes <= 12_288,
                "{bytes} bytes after {:?}",
                before.escape_ascii()
            );
            assert!(
                steps <= 2,
                "{steps} steps after {:?}",
                before.escape_ascii()
            );
        }
    }
}
