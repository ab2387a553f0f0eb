//! The stages in which a session reads from its client: commands, lines, and uploads.

use cassmail_mail::Moment;
use cassmail_wire::{CloseReason, ForeignProtocol, HTTP_METHODS, Load, Step};

use super::{ImapStep, Leaving, RunningCommand, Session, Stage};
use crate::command::{self, CommandError};
use crate::input::{Framing, Literal};
use crate::job::{IdleEvent, Line, Then};
use crate::note::Note;
use crate::verbs;

/// The message of an APPEND is one of its first two literals: only the folder's name comes before.
const LITERALS_OF_APPEND: usize = 2;

impl Session {
    /// Makes a move in a stage that needs input.
    pub(super) fn read(&mut self, stage: Stage, output: &mut Vec<u8>) -> Option<ImapStep> {
        if let Some(Leaving::Stop(reason)) = self.leaving {
            return self.say_bye(reason, output);
        }

        match stage {
            Stage::ReadingCommand => self.read_command(output),
            Stage::ReadingLine(then) => match self.read_line() {
                Some(line) => self.run(then, line, output),
                None => self.wait(Stage::ReadingLine(then), self.deadline(), output),
            },
            Stage::Uploading {
                missing,
                deadline,
                then,
            } => self.read_upload(missing, deadline, then, output),
            Stage::Idling(until, then) => self.idle(until, then, output),
            stage => self.wait(stage, self.deadline(), output),
        }
    }

    fn read_command(&mut self, output: &mut Vec<u8>) -> Option<ImapStep> {
        if let Some(protocol) = self.foreign_protocol() {
            self.state.notes.push(Note::ForeignProtocol(protocol));
            return match protocol {
                ForeignProtocol::Tls => self.enter(Stage::Ended(CloseReason::Abuse)),
                ForeignProtocol::Http => self.say_bye(CloseReason::Abuse, output),
            };
        }

        let limit = self.command_limit();
        match self.input.frame(limit) {
            Framing::Incomplete => self.wait(Stage::ReadingCommand, self.deadline(), output),
            Framing::TooLong => self.execute(Err(CommandError::TooLong(limit)), None, output),
            Framing::Complete => self.execute(command::parse(self.input.text()), None, output),
            Framing::Literal(literal) => self.read_literal(literal, limit, output),
        }
    }

    /// Decides whether a literal is a part of its command, or a message that is too large for that.
    fn read_literal(
        &mut self,
        literal: Literal,
        limit: usize,
        output: &mut Vec<u8>,
    ) -> Option<ImapStep> {
        // Parsing at each literal would take a time that grows with the square of their number.
        if self.input.literals() < LITERALS_OF_APPEND {
            match command::parse(self.input.text()) {
                Err(CommandError::LiteralMissing) => {}
                parsed => return self.execute(parsed, Some(literal), output),
            }
        }

        if !self.input.accept_literal(literal, limit) {
            return self.execute(Err(CommandError::TooLong(limit)), None, output);
        }
        invite(literal, output);
        self.enter(Stage::ReadingCommand)
    }

    /// Begins the framed command. `literal` is what its text announces at its end.
    fn execute(
        &mut self,
        parsed: Result<command::Command, CommandError>,
        literal: Option<Literal>,
        output: &mut Vec<u8>,
    ) -> Option<ImapStep> {
        let text = self.input.text();
        self.command = RunningCommand {
            tag: command::tag_of(text).map(str::to_owned),
            size: text.len(),
            literal,
            is_within_response: false,
            reported_at: self.now,
        };

        match (&parsed, literal) {
            (_, Some(_)) => {}
            (Ok(_), None) => self.input.finish(),
            (Err(_), None) => self.input.refuse(),
        }

        match parsed {
            Ok(command) => {
                let next = verbs::execute(command, &mut self.context(output));
                self.follow(next, output)
            }
            Err(error) => self.reject(error, output),
        }
    }

    /// Reads a line that is no command; none if it has not arrived.
    fn read_line(&mut self) -> Option<Line> {
        match self.input.frame(self.options.limits.sasl_line) {
            Framing::Incomplete => None,
            Framing::Complete => {
                let line = self.input.text().trim_ascii_end().to_vec();
                self.input.finish();
                Some(Some(line))
            }
            Framing::Literal(_) | Framing::TooLong => {
                self.input.refuse();
                Some(None)
            }
        }
    }

    pub(super) fn begin_upload(
        &mut self,
        then: Then<Line>,
        output: &mut Vec<u8>,
    ) -> Option<ImapStep> {
        let Some(literal) = self.command.literal.take() else {
            return self.fail(Note::UnexpectedAnswer);
        };

        self.input.finish();
        invite(literal, output);
        self.enter(Stage::Uploading {
            missing: literal.size,
            deadline: self.now.after(self.options.limits.upload),
            then,
        })
    }

    /// Passes the message on, and then reads the rest of its line.
    fn read_upload(
        &mut self,
        missing: u64,
        deadline: Moment,
        then: Then<Line>,
        output: &mut Vec<u8>,
    ) -> Option<ImapStep> {
        if missing == 0
            && let Some(line) = self.read_line()
        {
            return self.run(then, line, output);
        }

        let piece = self.input.take_bytes(missing);
        let stage = Stage::Uploading {
            missing: missing.saturating_sub(piece.len() as u64),
            deadline,
            then,
        };
        if piece.is_empty() {
            return self.wait(stage, self.deadline().min(deadline), output);
        }
        self.stage = stage;
        Some(Step::Body(piece))
    }

    /// IDLE has no timeout: its keepalives find a client that has gone.
    fn idle(
        &mut self,
        until: Moment,
        then: Then<IdleEvent>,
        output: &mut Vec<u8>,
    ) -> Option<ImapStep> {
        self.command.reported_at = self.now;
        if let Some(line) = self.read_line() {
            return self.run(then, IdleEvent::Line(line), output);
        }
        if self.now >= until {
            return self.run(then, IdleEvent::Timeout, output);
        }
        if std::mem::take(&mut self.has_news) {
            return self.run(then, IdleEvent::Change, output);
        }
        self.wait(Stage::Idling(until, then), until, output)
    }

    /// Waits for the client in a stage, unless it has gone or its time is over.
    fn wait(&mut self, stage: Stage, deadline: Moment, output: &mut Vec<u8>) -> Option<ImapStep> {
        if self.leaving == Some(Leaving::PeerGone) {
            return self.enter(Stage::Ended(CloseReason::Dropped));
        }
        if self.now >= deadline {
            return self.say_bye(CloseReason::TimedOut, output);
        }

        self.stage = stage;
        Some(Step::Idle {
            until: Some(deadline),
        })
    }

    /// Before the login, commands gain no time. After it, the load changes nothing (RFC 3501 5.4).
    fn deadline(&self) -> Moment {
        let limits = &self.options.limits;
        match (self.state.is_logged_in, self.load) {
            (true, _) => self.active_at.after(limits.idle),
            (false, Load::Usual) => self.connected_at.after(limits.login),
            (false, Load::High | Load::Full) => self.connected_at.after(limits.login_under_load),
        }
    }

    /// AUTHENTICATE is recognized long before the usual limit.
    fn command_limit(&mut self) -> usize {
        let limits = &self.options.limits;
        if self.state.is_logged_in {
            limits.command
        } else if command::is_authenticate(self.input.unread()) {
            limits.sasl_line
        } else {
            limits.command_before_login
        }
    }

    /// Recognizes other protocols by their first bytes. A web browser is disconnected at once,
    /// since a web page could put IMAP commands into the body of its request.
    fn foreign_protocol(&mut self) -> Option<ForeignProtocol> {
        const TLS_HANDSHAKE: u8 = 0x16;
        if self.state.is_logged_in {
            return None;
        }

        let unread = self.input.unread();
        if self.tls.is_none() && unread.first() == Some(&TLS_HANDSHAKE) {
            return Some(ForeignProtocol::Tls);
        }
        let is_request = |method: &&[u8]| {
            let rest = unread.strip_prefix(*method);
            rest.is_some_and(|rest| rest.starts_with(b"/"))
        };
        let is_http = HTTP_METHODS.iter().any(is_request);
        is_http.then_some(ForeignProtocol::Http)
    }
}

/// Asks for a literal, if the client waits for that (RFC 3501 7.5).
fn invite(literal: Literal, output: &mut Vec<u8>) {
    if literal.is_synchronizing {
        output.extend_from_slice(b"+ go ahead\r\n");
    }
}
