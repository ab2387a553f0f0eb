//! STORE: changes flags (RFC 3501 6.4.6).

use std::collections::VecDeque;

use cassmail_mail::{FlagChange, FolderMessage, Uid};

use super::messages::{self, LastMessage, Positions, completion_with_removals};
use crate::command::{Echo, Numbering, SequenceSet};
use crate::job::{Context, Next, ask};
use crate::question::{Answer, Question};
use crate::response::Completion;
use crate::selected::{FlagsDigest, write_flags};

/// Messages whose flags one question changes.
const PORTION_SIZE: usize = 500;

struct Store {
    positions: Positions,
    numbering: Numbering,
    change: FlagChange,
    echo: Echo,
    has_removals: bool,
}

pub(super) fn store(set: SequenceSet, change: FlagChange, echo: Echo) -> Next {
    let numbering = set.numbering;
    messages::begin(set, LastMessage::Known, move |positions, _, context| {
        let store = Store {
            positions,
            numbering,
            change,
            echo,
            has_removals: false,
        };
        store.change_portion(context)
    })
}

impl Store {
    fn change_portion(mut self, context: &Context<'_>) -> Next {
        let known = &context.state.known;
        let with_uid = |position| Some((position, known.get(position)?.uid));
        let portion = self.positions.by_ref().take(PORTION_SIZE);
        let portion: Vec<_> = portion.filter_map(with_uid).collect();
        if portion.is_empty() {
            return self.end();
        }

        let uids = portion.iter().map(|&(_, uid)| uid).collect();
        let question = Question::ChangeFlags(uids, self.change.clone());
        ask!(
            question,
            |Answer::FlagsChanged(changed), context| match changed {
                Ok(before) => {
                    self.has_removals |= before.len() < portion.len();
                    self.report(with_positions(before, &portion), context)
                }
                Err(refusal) => Next::refused(refusal),
            }
        )
    }

    /// Tells the client the new flags of messages, which are given as they were before the change.
    fn report(
        mut self,
        mut changed: VecDeque<(usize, FolderMessage)>,
        context: &mut Context<'_>,
    ) -> Next {
        while let Some((position, message)) = changed.pop_front() {
            let known = &mut context.state.known;
            let before = &message.attributes.flags;
            let after = self.change.apply(before);

            // Even a silent STORE reports what another session has changed.
            let known_flags = known.get(position).map(|known| known.flags);
            let is_expected = known_flags == Some(FlagsDigest::of(before));
            known.note_flags(position, &after, &mut context.output);
            if self.echo == Echo::Flags || !is_expected {
                write_flags(position, message.uid, &after, &mut context.output);
            }

            if context.output.is_full() {
                return Next::pause(|context| self.report(changed, context));
            }
        }

        if self.positions.peek().is_none() {
            return self.end();
        }
        Next::pause(|context| self.change_portion(context))
    }

    fn end(self) -> Next {
        let mut completion = Completion::ok("flags stored");
        if self.has_removals {
            completion = completion_with_removals(completion, self.numbering);
        }
        messages::end(completion, self.numbering.into())
    }
}

fn with_positions(
    messages: Vec<FolderMessage>,
    portion: &[(usize, Uid)],
) -> VecDeque<(usize, FolderMessage)> {
    let with_position = |message: FolderMessage| {
        let index = portion.binary_search_by_key(&message.uid, |&(_, uid)| uid);
        let &(position, _) = portion.get(index.ok()?)?;
        Some((position, message))
    };
    messages.into_iter().filter_map(with_position).collect()
}
