//! Remembers what a pass did not find: it counts only if a later pass does not find it either.

use std::time::Duration;

use cassmail_mail::{FolderKey, MessageId};
use cassmail_store::StoreResult;

use super::{Effect, Run, SCRUB};
use crate::cassandra::Core;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::rows::{Micros, bigint, row};
use crate::statements::Cql;

/// What is suspected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Suspicion {
    /// A message's body is lost.
    Loss,
    /// An inline body has no row.
    Inline,
    /// No owner of a body in chunks has a row of it.
    Body,
    /// A chunk exists without the first one of its body.
    Chunk,
    /// A bucket that was listed again is empty.
    Bucket,
    /// A listed name has no address row.
    Name,
}

impl Suspicion {
    fn name(self) -> &'static str {
        match self {
            Self::Loss => "loss",
            Self::Inline => "inline",
            Self::Body => "body",
            Self::Chunk => "chunk",
            Self::Bucket => "bucket",
            Self::Name => "name",
        }
    }

    /// The second pass counts if it is at least this long after the first one.
    fn apart(self) -> Duration {
        match self {
            Self::Loss | Self::Inline | Self::Bucket | Self::Name => Duration::from_hours(1),
            Self::Body | Self::Chunk => Duration::from_hours(24),
        }
    }
}

/// What is known about a suspicion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SuspicionState {
    /// This is the first pass, or the second one is too early.
    Suspected,
    /// An earlier pass did not find it either, long enough ago.
    Confirmed,
}

/// What checks need; they change nothing but suspicions.
#[derive(Clone, Copy)]
pub(super) struct Checker<'a> {
    pub(super) core: &'a std::sync::Arc<Core>,
    pub(super) options: super::Options,
    /// Whether the messages of each key are counted.
    pub(super) counts_keys: bool,
}

impl Checker<'_> {
    /// Call it only after a read at ALL has shown the problem.
    pub(super) async fn suspect(&self, what: Suspicion, key: &[u8]) -> StoreResult<SuspicionState> {
        let now = self.core.clock().wall().as_micros();
        let session = &self.core.session;
        let read = session.read::<(Option<i64>,)>(SCRUB, Cql::ReadSuspect, row![what.name(), key]);
        let since = read.await?.pop().and_then(|(since,)| since);
        let since = since.and_then(|since| u64::try_from(since).ok());
        match since {
            Some(since) if since <= now => Ok(state_after(what, now - since)),
            // None yet, or one of a clock that was ahead.
            _ => {
                if self.options.effect == Effect::Fix {
                    let row = row![what.name(), key, bigint(now), Micros(bigint(now))];
                    let change = vec![(Cql::PutSuspect, row)];
                    session
                        .change(SCRUB, session.deadline(CHANGE_TIMEOUT), change)
                        .await?;
                }
                Ok(SuspicionState::Suspected)
            }
        }
    }
}

fn state_after(what: Suspicion, micros: u64) -> SuspicionState {
    if Duration::from_micros(micros) < what.apart() {
        SuspicionState::Suspected
    } else {
        SuspicionState::Confirmed
    }
}

impl<'a> Run<'a> {
    pub(super) fn checker(&self) -> Checker<'a> {
        Checker {
            core: self.core,
            options: self.options,
            counts_keys: self.report.key_counts.is_some(),
        }
    }

    /// Deletes a suspicion, after the problem was fixed or the data deleted.
    pub(super) async fn clear_suspicion(&mut self, what: Suspicion, key: &[u8]) {
        let now = Micros(bigint(self.core.clock().wall().as_micros()));
        let change = vec![(Cql::DropSuspect, row![now, what.name(), key])];
        self.change(change).await;
    }
}

/// The key of a message in a bucket.
pub(super) fn key_of(folder: FolderKey, bucket: MessageId, id: MessageId) -> Vec<u8> {
    [folder.to_key(), bucket.to_key(), id.to_key()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_passes_are_an_hour_or_a_day_apart() {
        let micros = |minutes| {
            u64::try_from(Duration::from_mins(minutes).as_micros()).expect("a short time")
        };
        for (what, minutes) in [(Suspicion::Loss, 60), (Suspicion::Body, 24 * 60)] {
            let early = state_after(what, micros(minutes) - 1);
            assert_eq!(early, SuspicionState::Suspected);
            assert_eq!(
                state_after(what, micros(minutes)),
                SuspicionState::Confirmed
            );
        }
    }
}
