//! EXPUNGE, UID EXPUNGE and CLOSE: remove the messages that have the flag `\Deleted` (RFC 3501
//! 6.4.2, 6.4.3, RFC 4315 2.1).
//!
//! The EXPUNGE responses are those of any removal: the difference to the next view.

use cassmail_mail::{FolderMessage, FolderView, SystemFlag, Uid};

use super::messages::{self, LastMessage};
use super::select::unselect;
use crate::command::SequenceSet;
use crate::job::{Context, Next, ask, ask_for_view};
use crate::question::{Answer, Question};
use crate::response::Completion;
use crate::selected::Expunges;
use crate::tally::count;

/// Messages that one question removes.
const PORTION_SIZE: usize = 1000;

/// The step after the last portion.
type End = fn(&mut Context<'_>) -> Next;

pub(super) fn expunge(set: Option<SequenceSet>) -> Next {
    let end: End = |_| messages::end(Completion::ok("expunged"), Expunges::Announced);
    let Some(set) = set else {
        return remove_all_marked(end);
    };

    messages::begin(set, LastMessage::Known, move |positions, view, context| {
        let known = &context.state.known;
        let messages = positions.filter_map(|position| view.get(known.get(position)?.uid));
        remove(marked(messages), end, context)
    })
}

pub(super) fn close() -> Next {
    remove_all_marked(|context| unselect(Completion::ok("folder closed"), context))
}

fn remove_all_marked(end: End) -> Next {
    ask_for_view(Question::Refresh, move |view: &FolderView, context| {
        remove(marked(view.messages().iter()), end, context)
    })
}

fn marked<'a>(messages: impl Iterator<Item = &'a FolderMessage>) -> std::vec::IntoIter<Uid> {
    let marked = messages.filter(|message| message.attributes.flags.has(SystemFlag::Deleted));
    let uids: Vec<_> = marked.map(|message| message.uid).collect();
    uids.into_iter()
}

fn remove(mut uids: std::vec::IntoIter<Uid>, end: End, context: &mut Context<'_>) -> Next {
    let portion: Vec<_> = uids.by_ref().take(PORTION_SIZE).collect();
    if portion.is_empty() {
        return end(context);
    }

    ask!(
        Question::Expunge(portion),
        |Answer::Removed(removed), context| {
            let receipt = match removed {
                Ok(receipt) => receipt,
                Err(refusal) => return Next::refused(refusal),
            };
            let removed = receipt.map_or(0, |receipt| receipt.count());
            count(&mut context.state.tally.removed, removed);

            if uids.as_slice().is_empty() {
                return end(context);
            }
            Next::pause(move |context| remove(uids, end, context))
        }
    )
}
