//! COPY and MOVE (RFC 3501 6.4.7, RFC 6851 3.3), with the UIDs of the copies (RFC 4315 3).
//!
//! Both work in portions. A COPY that fails takes its copies back. A MOVE keeps the portions that
//! it has finished, so each message is in one of the two folders.

use std::collections::VecDeque;

use cassmail_mail::{FolderName, Uid, UidValidity};

use super::messages::{self, LastMessage};
use crate::command::{Numbering, SequenceSet};
use crate::job::{Context, Next, ask};
use crate::question::{Answer, CopiedPortion, Question, Refusal, UidPair};
use crate::response::{Completion, uid_set};
use crate::selected::Expunges;

/// Maximum number of messages that one question copies.
const PORTION_SIZE: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Copy,
    Move,
}

struct Transfer {
    mode: Mode,
    /// The messages that are not copied yet.
    uids: VecDeque<Uid>,
    /// The copies of a COPY so far, and the UIDVALIDITY of their folder.
    pairs: Vec<UidPair>,
    validity: Option<UidValidity>,
}

pub(super) fn begin(mode: Mode, set: SequenceSet, target: FolderName) -> Next {
    ask!(
        Question::OpenTarget(target),
        |Answer::Outcome(opened), _| {
            opened.map_or_else(Next::target_refused, |()| choose_messages(mode, set))
        }
    )
}

fn choose_messages(mode: Mode, set: SequenceSet) -> Next {
    let numbering = set.numbering;
    messages::begin(set, LastMessage::Known, move |positions, view, context| {
        let known = &context.state.known;
        let uids = positions.filter_map(|position| Some(known.get(position)?.uid));
        let uids: VecDeque<_> = uids.collect();

        // RFC 2180 4.4.1. A UID that does not exist is no error (RFC 3501 6.4.8).
        if numbering == Numbering::Sequence && uids.iter().any(|&uid| view.get(uid).is_none()) {
            let text = "another session has removed a message, nothing was copied";
            return messages::end(Completion::no("EXPUNGEISSUED", text), Expunges::Announced);
        }

        let transfer = Transfer {
            mode,
            uids,
            pairs: Vec::new(),
            validity: None,
        };
        transfer.copy_portion()
    })
}

impl Transfer {
    fn copy_portion(self) -> Next {
        if self.uids.is_empty() {
            return self.end();
        }

        let portion = self.uids.iter().take(PORTION_SIZE).copied().collect();
        let question = match self.mode {
            Mode::Copy => Question::Copy(portion),
            Mode::Move => Question::Move(portion),
        };
        ask!(question, |Answer::Copied(copied), context| match copied {
            Ok(copied) => self.take(copied, context),
            Err(refusal) => self.fail(refusal),
        })
    }

    fn take(mut self, mut copied: CopiedPortion, context: &mut Context<'_>) -> Next {
        self.uids.drain(..copied.count.min(self.uids.len()));
        self.validity = Some(copied.validity);
        match (self.mode, copy_uid(copied.validity, &copied.pairs)) {
            (Mode::Copy, _) => self.pairs.append(&mut copied.pairs),
            // RFC 6851 4.3: before the EXPUNGE responses.
            (Mode::Move, Some(code)) => context.output.line(format_args!("* OK [{code}] moved")),
            (Mode::Move, None) => {}
        }

        if self.uids.is_empty() {
            self.end()
        } else if context.is_ending {
            self.fail(Refusal::TryLater)
        } else {
            Next::pause(|_| self.copy_portion())
        }
    }

    fn end(self) -> Next {
        let mut completion = Completion::ok("done");
        if let Some(code) = self
            .validity
            .and_then(|validity| copy_uid(validity, &self.pairs))
        {
            completion = completion.with_code(code);
        }
        messages::end(completion, Expunges::Announced)
    }

    fn fail(self, refusal: Refusal) -> Next {
        let end = |refusal| match refusal {
            Refusal::AccountGone => Next::Revoked,
            _ => messages::end(refusal.into(), Expunges::Announced),
        };
        if self.pairs.is_empty() {
            return end(refusal);
        }

        let then = move |answer, _: &mut Context<'_>| match answer {
            Answer::CopiesRemain if refusal != Refusal::AccountGone => end(Refusal::Indeterminate),
            Answer::CopiesRemain | Answer::Done => end(refusal),
            _ => Next::UnexpectedAnswer,
        };
        Next::Ask(Question::WithdrawCopies(self.pairs), Box::new(then))
    }
}

/// The response code that names the copies; none if there are none.
fn copy_uid(validity: UidValidity, pairs: &[UidPair]) -> Option<String> {
    let originals = uid_set(pairs.iter().map(|pair| pair.original));
    let copies = uid_set(pairs.iter().map(|pair| pair.copy));
    (!pairs.is_empty()).then(|| format!("COPYUID {validity} {originals} {copies}"))
}
