//! FETCH (RFC 3501 6.4.5): goes through the messages in portions. `message.rs` writes the response
//! for one whose text is needed.
//!
//! A message that cannot be read gets no response, since the client would cache any stand-in. The
//! others are served, and the command ends with NO, unless that would hide them from the user.

mod message;
mod section;
mod summaries;

use std::collections::VecDeque;

use cassmail_mail::{FlagChange, FolderMessage, FolderView, SystemFlag, Uid};

pub(crate) use self::message::OpenMessage;
use self::message::{MessageFetch, extent_of};
use self::summaries::Summaries;
use super::messages::{self, LastMessage, Positions, completion_with_removals, next_portion};
use crate::command::{Access, FetchItem, FetchItems, Numbering, SectionKind, SequenceSet};
use crate::job::{Context, Next, ask};
use crate::question::{Answer, Question, ReadRefusal, Refusal};
use crate::response::Completion;
use crate::selected::{number_of, write_flags};

/// Messages that are taken from one view, and that get the flag `\Seen` together.
const PORTION_SIZE: usize = 500;

struct Fetch {
    items: FetchItems,
    numbering: Numbering,
    positions: Positions,
    /// The positions of the portion, with the messages that the folder still has.
    portion: VecDeque<(usize, Option<FolderMessage>)>,
    summaries: Summaries,
    /// The messages of the portion that were sent, and have to get the flag `\Seen`.
    seen: Vec<Uid>,
    has_removals: bool,
    has_unreadable: bool,
}

pub(super) fn fetch(set: SequenceSet, mut items: FetchItems, access: Access) -> Next {
    let numbering = set.numbering;
    if numbering == Numbering::Uids {
        items.add(FetchItem::Uid);
    }
    // Thunderbird needs the UID first.
    items.attributes.sort_by_key(|&item| item != FetchItem::Uid);
    items.sets_seen &= access == Access::ReadWrite;

    let refused = after_failure(&items);
    messages::begin_or_else(
        set,
        LastMessage::Newest,
        refused,
        move |positions, view, context| {
            let fetch = Box::new(Fetch {
                summaries: Summaries::for_items(&items),
                items,
                numbering,
                positions,
                portion: VecDeque::new(),
                seen: Vec::new(),
                has_removals: false,
                has_unreadable: false,
            });
            fetch.begin_portion(view, context)
        },
    )
}

/// The step after a failure of the store. If text was asked for, the session ends: after a NO,
/// mbsync would go on with the next message, and never ask for this one again.
fn after_failure(items: &FetchItems) -> fn(Refusal) -> Next {
    if items.sections.is_empty() {
        return Next::refused;
    }
    |refusal| match refusal {
        Refusal::AccountGone => Next::Revoked,
        _ => Next::Unavailable,
    }
}

impl Fetch {
    fn begin_portion(mut self: Box<Self>, view: &FolderView, context: &mut Context<'_>) -> Next {
        let positions = self.positions.by_ref().take(PORTION_SIZE);
        let portion = context.state.known.in_view(positions, view).into_iter();
        self.portion = portion
            .map(|(position, message)| (position, message.cloned()))
            .collect();

        self.next_message(context)
    }

    fn next_message(mut self: Box<Self>, context: &mut Context<'_>) -> Next {
        let needs_text = !self.items.sections.is_empty() || extent_of(&self.items).is_some();
        while let Some((position, message)) = self.portion.pop_front() {
            match message {
                Some(message) if needs_text => {
                    return MessageFetch::begin(self, position, message, context);
                }
                Some(message) => {
                    message::write_attributes(
                        &self.items.attributes,
                        position,
                        &message,
                        None,
                        context,
                    );
                    context.output.line(")");
                }
                None => self.answer_for_removed(position, context),
            }

            if context.output.is_full() {
                return Next::pause(|context| self.next_message(context));
            }
        }
        self.end_portion(context)
    }

    /// The UIDs of the messages that the portion has yet to answer.
    fn later_uids(&self) -> impl Iterator<Item = Uid> {
        let messages = self.portion.iter();
        messages.filter_map(|(_, message)| Some(message.as_ref()?.uid))
    }

    /// A removed message keeps its number until the client is told. A client that lists numbers
    /// with their UIDs must not find a gap, so it gets what the session remembers.
    fn answer_for_removed(&mut self, position: usize, context: &mut Context<'_>) {
        self.has_removals = true;

        let is_listing = self.numbering == Numbering::Sequence && self.items.sections.is_empty();
        let Some(known) = context.state.known.get(position).filter(|_| is_listing) else {
            return;
        };
        match (self.items.attributes.as_slice(), known.flags.to_flags()) {
            ([FetchItem::Flags] | [FetchItem::Uid, FetchItem::Flags], Some(flags)) => {
                write_flags(position, known.uid, &flags, &mut context.output);
            }
            ([FetchItem::Uid, ..], _) => {
                let number = number_of(position);
                let line = format_args!("* {number} FETCH (UID {})", known.uid);
                context.output.line(line);
            }
            _ => {}
        }
    }

    /// Leaves out a message that could not be read before its response began.
    fn skip(
        mut self: Box<Self>,
        position: usize,
        refusal: ReadRefusal,
        context: &mut Context<'_>,
    ) -> Next {
        match refusal {
            ReadRefusal::Gone => self.has_removals = true,
            ReadRefusal::TryLater => return after_failure(&self.items)(Refusal::TryLater),
            ReadRefusal::Unreadable => {
                self.has_unreadable = true;
                // With this line, fetchmail continues with the next message.
                let number = number_of(position);
                let line = format_args!("* NO [CORRUPTION] message {number} cannot be read");
                context.output.line(line);
            }
        }
        Next::pause(|context| self.next_message(context))
    }

    /// Sets `\Seen` only after the text was sent, so that no failed FETCH hides new mail.
    fn end_portion(mut self: Box<Self>, context: &mut Context<'_>) -> Next {
        if !self.seen.is_empty() {
            let change = FlagChange::Add(SystemFlag::Seen.into());
            let question = Question::ChangeFlags(std::mem::take(&mut self.seen), change);
            return ask!(
                question,
                |Answer::FlagsChanged(changed), context| match changed {
                    Ok(_) => self.end_portion(context),
                    Err(refusal) => Next::refused(refusal),
                }
            );
        }

        if self.positions.peek().is_some() {
            return next_portion(|view, context| self.begin_portion(view, context));
        }
        self.end(context)
    }

    /// After a partial fetch the message stays open: the next command probably continues it.
    fn end(&self, context: &mut Context<'_>) -> Next {
        let completion = self.completion();
        let expunges = self.numbering.into();

        let is_partial = self
            .items
            .sections
            .iter()
            .any(|fetch| fetch.window.end < u64::MAX);
        if is_partial || context.state.open_message.take().is_none() {
            return messages::end(completion, expunges);
        }
        ask!(Question::CloseMessage, |Answer::Done, _| messages::end(
            completion, expunges
        ))
    }

    fn completion(&self) -> Completion {
        let completion = Completion::ok("fetched");
        if self.has_unreadable && !self.is_index_of_reader() {
            Refusal::Unreadable.into()
        } else if self.has_removals {
            completion_with_removals(completion, self.numbering)
        } else {
            completion
        }
    }

    /// mutt and Thunderbird build their lists of messages from some header fields. After a NO, mutt
    /// closes the folder and shows no mail at all, and Thunderbird downloads none for offline use.
    fn is_index_of_reader(&self) -> bool {
        use FetchItem::{Flags, InternalDate, Size, Uid};

        let attributes = self.items.attributes.as_slice();
        let is_of_reader = match self.numbering {
            Numbering::Sequence => attributes.contains(&InternalDate),
            Numbering::Uids => attributes == [Uid, Size, Flags],
        };
        let sections = self.items.sections.as_slice();
        is_of_reader
            && matches!(sections, [fetch] if matches!(fetch.section.kind, SectionKind::Fields(_)))
    }
}
