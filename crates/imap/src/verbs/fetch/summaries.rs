//! The cached summaries of the messages that a FETCH is about to answer.

use std::collections::VecDeque;

use bytes::Bytes;
use cassmail_headers::mime::{Extent, ShortHeader, Summary};
use cassmail_mail::{FolderMessage, Uid};

use super::message::extent_of;
use crate::command::{FetchItems, SectionFetch};
use crate::question::MAX_SUMMARIES;

/// What a FETCH knows of the cache.
pub(super) enum Summaries {
    /// They would spare this command no read.
    Unused,
    /// The messages that the handler was asked for, in their order, each with its summary if it
    /// has one.
    Loaded(VecDeque<(Uid, Option<Bytes>)>),
}

impl Summaries {
    pub(super) fn for_items(items: &FetchItems) -> Self {
        let is_in_summary =
            |fetch: &SectionFetch| fetch.top_fields().is_some_and(ShortHeader::suffices_for);
        let is_useful = match extent_of(items) {
            None => false,
            Some(Extent::Header) => items.sections.iter().all(is_in_summary),
            Some(Extent::Whole) => true,
        };

        if is_useful {
            Self::Loaded(VecDeque::new())
        } else {
            Self::Unused
        }
    }

    /// The result of [`Question::Summaries`](crate::Question::Summaries) for these messages.
    pub(super) fn answered(uids: Vec<Uid>, found: Vec<Option<Bytes>>) -> Self {
        Self::Loaded(uids.into_iter().zip(found).collect())
    }

    pub(super) fn is_used(&self) -> bool {
        matches!(self, Self::Loaded(_))
    }

    /// The messages to ask for before `uid` is answered; none if no question is needed.
    pub(super) fn to_load(&self, uid: Uid, later: impl Iterator<Item = Uid>) -> Option<Vec<Uid>> {
        let Self::Loaded(loaded) = self else {
            return None;
        };
        let is_needed = loaded.iter().all(|(other, _)| *other != uid);
        is_needed.then(|| [uid].into_iter().chain(later).take(MAX_SUMMARIES).collect())
    }

    /// Takes the summary of a message, if it has a valid one.
    pub(super) fn take(&mut self, message: &FolderMessage) -> Option<Summary> {
        let Self::Loaded(loaded) = self else {
            return None;
        };
        let position = loaded.iter().position(|(uid, _)| *uid == message.uid)?;
        let (_, bytes) = loaded.drain(..=position).next_back()?;
        Summary::decode(&bytes?, message.entry.size)
    }
}
