//! How each command on messages begins and ends.
//!
//! It begins with a refresh, and announces new mail at once: a client may name a UID that it has
//! learned on another connection. Removals wait until it ends, so its numbers stay as they are.

use std::iter::{Flatten, Peekable};
use std::ops::Range;

use cassmail_mail::{FolderView, UidSpan};

use crate::command::{CommandError, Numbering, SequenceSet};
use crate::job::{Context, Next, ask, ask_for_view};
use crate::question::{Answer, Question, Refusal};
use crate::response::Completion;
use crate::selected::Expunges;

/// The positions of the messages that a command has not dealt with yet, in ascending order.
pub(super) type Positions = Peekable<Flatten<std::vec::IntoIter<Range<usize>>>>;

/// Which message `*` means.
#[derive(Debug, Clone, Copy)]
pub(super) enum LastMessage {
    /// The last one of the folder.
    Newest,
    /// The last one that the client knew when it sent the command. So it cannot change or remove
    /// mail that has just arrived, and that its user has never seen.
    Known,
}

pub(super) fn positions_of(ranges: Vec<Range<usize>>) -> Positions {
    ranges.into_iter().flatten().peekable()
}

/// Begins a command on the messages of a set.
pub(super) fn begin(
    set: SequenceSet,
    last: LastMessage,
    then: impl FnOnce(Positions, &FolderView, &mut Context<'_>) -> Next + Send + 'static,
) -> Next {
    begin_or_else(set, last, Next::refused, then)
}

/// Like [`begin`], with the step that follows if the folder cannot be refreshed.
pub(super) fn begin_or_else(
    set: SequenceSet,
    last: LastMessage,
    refused: fn(Refusal) -> Next,
    then: impl FnOnce(Positions, &FolderView, &mut Context<'_>) -> Next + Send + 'static,
) -> Next {
    ask!(Question::Refresh, |Answer::View(view), context| {
        let view = match &view {
            Ok(view) => view,
            Err(refusal) => return refused(*refusal),
        };

        let known = &mut context.state.known;
        let known_count = known.count();
        known.announce_new(view, &mut context.output);

        let count = match last {
            LastMessage::Newest => known.count(),
            LastMessage::Known => known_count,
        };
        let last_number = u32::try_from(count).unwrap_or(u32::MAX);
        if set.numbering == Numbering::Sequence && !set.is_within(last_number) {
            return Next::Invalid(CommandError::NoSuchNumber);
        }
        then(positions_of(known.positions(&set, count)), view, context)
    })
}

/// NOOP and CHECK: announces what has changed (RFC 3501 6.1.2, 6.4.1).
pub(super) fn poll() -> Next {
    ask_for_view(Question::Refresh, |view, context| {
        announce(view, Expunges::Announced, context, |_| Next::ok("done"))
    })
}

/// Ends a command, after announcing what it and others have changed.
pub(super) fn end(completion: Completion, expunges: Expunges) -> Next {
    ask_for_view(Question::LatestView, move |view, context| {
        announce(view, expunges, context, |_| Next::Done(completion))
    })
}

/// Ends a command that needs no selected folder. If there is one, its changes are announced.
pub(super) fn end_in_any_state(completion: Completion, context: &Context<'_>) -> Next {
    match context.state.access {
        Some(_) => end(completion, Expunges::Announced),
        None => Next::Done(completion),
    }
}

/// The result of a command that has left out messages which another session has removed. The code
/// asks a client that uses sequence numbers for a NOOP (RFC 5530 3, RFC 2180 4.1, 4.2).
pub(super) fn completion_with_removals(completion: Completion, numbering: Numbering) -> Completion {
    match numbering {
        Numbering::Sequence => completion.with_code("EXPUNGEISSUED"),
        Numbering::Uids => completion,
    }
}

/// Announces all differences between a view and what the client knows, and continues.
pub(super) fn announce(
    view: &FolderView,
    expunges: Expunges,
    context: &mut Context<'_>,
    then: impl FnOnce(&mut Context<'_>) -> Next + Send + 'static,
) -> Next {
    announce_from(None, view, expunges, context, then)
}

fn announce_from(
    from: Option<UidSpan>,
    view: &FolderView,
    expunges: Expunges,
    context: &mut Context<'_>,
    then: impl FnOnce(&mut Context<'_>) -> Next + Send + 'static,
) -> Next {
    let known = &mut context.state.known;
    match known.announce_changes(view, expunges, from, &mut context.output) {
        None => then(context),
        rest => {
            next_portion(move |view, context| announce_from(rest, view, expunges, context, then))
        }
    }
}

/// Pauses, and continues with the view that is the latest then.
pub(super) fn next_portion(
    then: impl FnOnce(&FolderView, &mut Context<'_>) -> Next + Send + 'static,
) -> Next {
    Next::pause(|_| ask_for_view(Question::NextPortion, then))
}
