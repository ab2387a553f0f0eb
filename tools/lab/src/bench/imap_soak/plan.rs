//! What happens to a message, step by step, and which copies of it exist after each step.
//!
//! Only one client changes a message, and no state comes twice. So a client can tell from its cache
//! whether a server knows of the previous step, which it may not during a cut.

use std::collections::BTreeMap;

use crate::bench::random::SeededRandom;

/// One in this many messages stays, so that folders grow and the caches have mail to compare.
const KEPT_SHARE: u64 = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Folder {
    Inbox,
    Archive,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    /// By SMTP, into the INBOX.
    Deliver,
    /// Into the archive.
    Append,
    Flag(Folder),
    /// From the INBOX into the archive.
    Copy,
    /// From the INBOX into the archive.
    Move,
    Expunge(Folder),
    /// By POP3.
    Delete,
}

/// The folders that have a message, and whether it is flagged in each.
pub(super) type Copies = BTreeMap<Folder, bool>;

const PLANS_AFTER_DELIVERY: [&[Step]; 4] = {
    use Folder::{Archive, Inbox};
    use Step::{Copy, Delete, Deliver, Expunge, Flag, Move};
    [
        &[Deliver, Delete],
        &[Deliver, Flag(Inbox), Expunge(Inbox)],
        &[Deliver, Flag(Inbox), Move, Expunge(Archive)],
        &[
            Deliver,
            Copy,
            Expunge(Inbox),
            Flag(Archive),
            Expunge(Archive),
        ],
    ]
};

const PLAN_AFTER_APPEND: &[Step] = &[
    Step::Append,
    Step::Flag(Folder::Archive),
    Step::Expunge(Folder::Archive),
];

/// Chooses the steps of a message that begins with `first`.
pub(super) fn choose(first: Step, random: &mut SeededRandom) -> &'static [Step] {
    let plan = match first {
        Step::Append => PLAN_AFTER_APPEND,
        _ => *random.choose(&PLANS_AFTER_DELIVERY),
    };

    let is_kept = random.between(0, KEPT_SHARE) == 0;
    if is_kept {
        let lengths: Vec<usize> = (1..plan.len()).collect();
        &plan[..*random.choose(&lengths)]
    } else {
        plan
    }
}

/// The copies that exist after these steps.
pub(super) fn copies_after(steps: &[Step]) -> Copies {
    let mut copies = Copies::new();
    for step in steps {
        step.apply(&mut copies);
    }
    copies
}

impl Folder {
    pub(super) const ALL: [Self; 2] = [Self::Inbox, Self::Archive];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Inbox => "INBOX",
            Self::Archive => "Archive",
        }
    }
}

impl Step {
    /// The folder that a client selects for this step.
    pub(super) fn folder(self) -> Folder {
        match self {
            Self::Flag(folder) | Self::Expunge(folder) => folder,
            Self::Append => Folder::Archive,
            Self::Deliver | Self::Copy | Self::Move | Self::Delete => Folder::Inbox,
        }
    }

    pub(super) fn apply(self, copies: &mut Copies) {
        let folder = self.folder();
        match self {
            Self::Deliver | Self::Append => copies.insert(folder, false),
            Self::Flag(_) => copies.insert(folder, true),
            Self::Expunge(_) | Self::Delete => copies.remove(&folder),
            Self::Copy => copies.insert(Folder::Archive, copies[&folder]),
            Self::Move => {
                Self::Copy.apply(copies);
                copies.remove(&folder)
            }
        };
    }
}
