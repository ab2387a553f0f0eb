//! Where a folder has changed, so that a session need not compare all of its messages.

use std::collections::VecDeque;

use crate::Uid;

/// Maximum number of versions that are told apart. Older ones are joined.
const MAX_VERSIONS: usize = 8;

/// All UIDs from one to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UidSpan {
    /// The lowest UID.
    pub first: Uid,
    /// The highest UID.
    pub last: Uid,
}

impl UidSpan {
    /// The span of a single UID.
    pub fn of(uid: Uid) -> Self {
        Self {
            first: uid,
            last: uid,
        }
    }

    /// Whether the UID is in it.
    pub fn contains(self, uid: Uid) -> bool {
        (self.first..=self.last).contains(&uid)
    }

    /// The shortest span that includes this one, and the other if there is one.
    #[must_use]
    pub fn join(self, other: impl Into<Option<Self>>) -> Self {
        let other = other.into().unwrap_or(self);
        Self {
            first: self.first.min(other.first),
            last: self.last.max(other.last),
        }
    }
}

/// Versions of a view in ascending order, each with what has changed since the one before it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ChangeLog(VecDeque<(u64, UidSpan)>);

impl ChangeLog {
    /// Notes a change in the newest version.
    pub(crate) fn note(&mut self, version: u64, uid: Uid) {
        let newest = self.0.pop_back_if(|(newest, _)| *newest == version);
        let span = UidSpan::of(uid).join(newest.map(|(_, span)| span));

        if self.0.len() == MAX_VERSIONS
            && let Some((_, oldest)) = self.0.pop_front()
            && let Some((_, second)) = self.0.front_mut()
        {
            *second = second.join(oldest);
        }
        self.0.push_back((version, span));
    }

    pub(crate) fn since(&self, version: u64) -> Option<UidSpan> {
        let later = self.0.iter().filter(|&&(noted, _)| noted > version);
        later.map(|&(_, span)| span).reduce(UidSpan::join)
    }
}
