//! How a command runs: in short steps, each of which says what has to happen before the next one.
//!
//! A step is a function of the [`Context`]. It writes some output, and returns a [`Next`] with the
//! following step as a closure. So a verb reads from top to bottom although it has no I/O, and a
//! command over a million messages takes no more memory than one portion of them.

use cassmail_mail::{FolderView, Moment, Uid};
use cassmail_wire::sasl::Channel;
use cassmail_wire::{ClearTextLogin, CloseReason};

use crate::command::{Access, CommandError};
use crate::note::Note;
use crate::options::Options;
use crate::question::{Answer, Question, Refusal};
use crate::response::{Completion, Output};
use crate::selected::KnownMessages;
use crate::tally::Tally;
use crate::verbs::OpenMessage;

/// What a step works on.
pub(crate) struct Context<'a> {
    pub(crate) options: &'a Options,
    pub(crate) channel: Channel<'a>,
    pub(crate) output: Output<'a>,
    pub(crate) state: &'a mut State,
    /// The tag of the command.
    pub(crate) tag: &'a str,
    pub(crate) now: Moment,
    /// Whether the server ends the session at the next [`Next::Pause`].
    pub(crate) is_ending: bool,
}

/// What a session remembers between its commands (RFC 3501 3).
#[derive(Default)]
pub(crate) struct State {
    pub(crate) is_logged_in: bool,
    pub(crate) refused_logins: u32,
    /// None while no folder is selected.
    pub(crate) access: Option<Access>,
    /// The messages of the selected folder.
    pub(crate) known: KnownMessages,
    /// The message that the handler has open.
    pub(crate) open_message: Option<Box<OpenMessage>>,
    pub(crate) tally: Tally,
    pub(crate) notes: Vec<Note>,
}

impl Context<'_> {
    /// Whether the client may send its credentials.
    pub(crate) fn may_log_in(&self) -> bool {
        self.channel != Channel::Clear || self.options.clear_text_login == ClearTextLogin::Allowed
    }
}

/// The following step of a command, which takes a `T`.
pub(crate) type Then<T> = Box<dyn FnOnce(T, &mut Context<'_>) -> Next + Send>;

/// A line that is no command, without its line end; none if it was too long or had a literal.
pub(crate) type Line = Option<Vec<u8>>;

/// What ends a wait in IDLE.
pub(crate) enum IdleEvent {
    Line(Line),
    /// The folder may have changed.
    Change,
    /// The time is over.
    Timeout,
}

/// What has to happen after a step.
pub(crate) enum Next {
    /// Ask the handler; see [`ask!`].
    Ask(Question, Then<Answer>),
    /// Send the output if it is full. A response has ended, so the session may end here.
    Pause(Then<()>),
    /// Send the output if it is full, in the middle of a response.
    Continue(Then<()>),
    /// Read a line.
    ReadLine(Then<Line>),
    /// Pass the literal of the command to the handler, and read the rest of its line.
    Upload(Then<Line>),
    /// Wait for a line or a change, at most until this time.
    Idle(Moment, Then<IdleEvent>),
    /// The command has ended.
    Done(Completion),
    /// The command is invalid.
    Invalid(CommandError),
    /// The command has ended, and TLS begins.
    StartTls(Completion),
    /// The command has ended, and the session with it.
    Last(Completion, CloseReason),
    /// The session ends, since its account is gone.
    Revoked,
    /// The session ends, since the store has failed.
    Unavailable,
    /// The message with this UID has failed within its literal.
    BreakOff(Uid),
    /// The handler has answered another question.
    UnexpectedAnswer,
}

impl Next {
    pub(crate) fn pause(then: impl FnOnce(&mut Context<'_>) -> Self + Send + 'static) -> Self {
        Self::Pause(Box::new(|(), context| then(context)))
    }

    pub(crate) fn continue_with(
        then: impl FnOnce(&mut Context<'_>) -> Self + Send + 'static,
    ) -> Self {
        Self::Continue(Box::new(|(), context| then(context)))
    }

    pub(crate) fn ok(text: &'static str) -> Self {
        Self::Done(Completion::ok(text))
    }

    /// Ends a command that the handler has refused.
    pub(crate) fn refused(refusal: Refusal) -> Self {
        match refusal {
            Refusal::AccountGone => Self::Revoked,
            _ => Self::Done(refusal.into()),
        }
    }

    /// Ends an APPEND, a COPY or a MOVE whose target the handler has refused.
    pub(crate) fn target_refused(refusal: Refusal) -> Self {
        match refusal {
            Refusal::AccountGone => Self::Revoked,
            _ => Self::Done(Completion::of_target(refusal)),
        }
    }
}

/// Asks a question, and continues with a closure whose pattern has to match the answer.
macro_rules! ask {
    ($question:expr, |$answer:pat_param, $context:pat_param| $then:expr $(,)?) => {
        $crate::job::Next::Ask(
            $question,
            Box::new(move |answer, $context| match answer {
                $answer => $then,
                _ => $crate::job::Next::UnexpectedAnswer,
            }),
        )
    };
}
pub(crate) use ask;

/// Asks a question, and continues with the view in its answer. A refusal ends the command.
pub(crate) fn ask_for_view(
    question: Question,
    then: impl FnOnce(&FolderView, &mut Context<'_>) -> Next + Send + 'static,
) -> Next {
    ask!(question, |Answer::View(view), context| match view {
        Ok(view) => then(&view, context),
        Err(refusal) => Next::refused(refusal),
    })
}
