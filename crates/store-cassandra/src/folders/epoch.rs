//! What all nodes have to know before they give UIDs: the epoch, from which each UIDVALIDITY
//! follows, and the numbers of the data centers. Both are rows of the table `meta`.
//!
//! Both are written only while all data centers answer, so the sides of a cut agree on them. Of
//! two first epochs the earlier one wins, and a reset wins over both.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Moment, UnixTime};
use cassmail_store::folders::UidEpoch;
use cassmail_store::{Feature, StoreResult};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::lane::MAX_DATA_CENTERS;
use crate::cassandra::Core;
use crate::cluster::membership::BEAT_INTERVAL;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::{Verb, corrupt, unexpected_answer};
use crate::heal::breaker::Fallback;
use crate::rows::{Micros, row};
use crate::statements::Cql;

pub(super) const BEGIN: Verb = "prepare the store for IMAP";
pub(super) const READ_EPOCH: Verb = "read the epoch of UIDs";
pub(super) const RESET: Verb = "begin a new epoch of UIDs";
const NUMBER_CENTERS: Verb = "number the data centers";

/// The keys in `meta`.
pub(crate) const EPOCH_KEY: &str = "uid_epoch";
const CENTERS_KEY: &str = "data_center_numbers";

/// The timestamps of first epochs are below this one, and those of resets above it.
const FIRST_RESET_TIME: i64 = 1 << 32;

/// A refresh reads the epoch itself if the background task has not done so for this long.
const MAX_EPOCH_AGE: Duration = Duration::from_secs(30);

const UNFINISHED_UPGRADE: &str = "IMAP waits until all nodes run this version; then run cassmail \
    store migrate --finish";

#[derive(Default)]
pub(super) struct Epochs {
    /// The epoch, and when its read began.
    known: Mutex<Option<(UidEpoch, Moment)>>,
    /// The epoch as it was last read from all data centers.
    of_all_centers: Mutex<Option<UidEpoch>>,
    /// Locked while this process prepares itself for IMAP; true when it has.
    is_prepared: tokio::sync::Mutex<bool>,
    /// The data centers as they were when none of them lacked a number.
    numbered: Mutex<BTreeSet<String>>,
}

/// The data centers that may give provisional UIDs. The place of a name is its number.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct CenterNumbers {
    /// The timestamp of the row.
    version: i64,
    names: Vec<String>,
}

impl CenterNumbers {
    fn number_of(&self, center: &str) -> Option<u8> {
        let place = self.names.iter().position(|name| name == center)?;
        u8::try_from(place).ok()
    }

    /// Numbers those of the present data centers that have no number, the same way on each node.
    /// The number of a removed one is used again only when there is no other.
    fn with(mut self, present: &BTreeSet<String>) -> Self {
        for center in present {
            if self.names.contains(center) {
                continue;
            }
            if self.names.len() < usize::from(MAX_DATA_CENTERS) {
                self.names.push(center.clone());
            } else if let Some(name) = self.names.iter_mut().find(|name| !present.contains(*name)) {
                name.clone_from(center);
            } else {
                continue;
            }
            self.version += 1;
        }
        self
    }
}

/// The timestamp with which an epoch replaces all earlier ones.
pub(crate) fn reset_time(epoch: UidEpoch) -> i64 {
    FIRST_RESET_TIME + i64::from(epoch.0)
}

impl Core {
    /// Implements [`MailFolders::begin_uids`](cassmail_store::folders::MailFolders::begin_uids).
    pub(super) async fn begin_uids(self: &Arc<Self>, now: UnixTime) -> StoreResult<UidEpoch> {
        let is_prepared = &mut *self.folders.epochs.is_prepared.lock().await;
        self.check_upgrade_is_finished(BEGIN).await?;

        let epoch = self.ensure_epoch(now).await?;
        if !std::mem::replace(is_prepared, true) {
            self.membership.announce_imap();
            self.want_hints(true);
            self.watch_numbering();
            // The background task tries again.
            let _ = self.number_centers().await;
        }
        Ok(epoch)
    }

    pub(super) async fn check_upgrade_is_finished(&self, verb: Verb) -> StoreResult<()> {
        if self.all_nodes_know_now(Feature::Imap).await? {
            Ok(())
        } else {
            Err(unexpected_answer(verb, UNFINISHED_UPGRADE))
        }
    }

    /// Reads the epoch, and begins the first one if there is none.
    pub(super) async fn ensure_epoch(&self, now: UnixTime) -> StoreResult<UidEpoch> {
        let replicas = &self.session.replicas;
        let setbacks = replicas.setbacks();
        if let Some(epoch) = self.read_epoch(ConsistencyProfile::Read).await? {
            return Ok(epoch);
        }

        // A side of a cut that has the epoch needs the numbers, too.
        self.number_centers().await?;
        if self.read_epoch(ConsistencyProfile::Heal).await?.is_none() {
            replicas.check_reads_since(BEGIN, setbacks).await?;
            let epoch = UidEpoch::beginning(now, None);
            let at = Micros(FIRST_RESET_TIME - 1 - i64::from(epoch.0));
            self.put_fact(BEGIN, EPOCH_KEY, epoch.0.to_string(), at)
                .await?;
        }

        let epoch = self.read_epoch(ConsistencyProfile::Heal).await?;
        epoch.ok_or_else(|| unexpected_answer(BEGIN, "the epoch of UIDs was not stored"))
    }

    /// Gives all folders a new UIDVALIDITY. Nothing changes if no node has ever served IMAP.
    pub(super) async fn reset_uids(&self) -> StoreResult<()> {
        let Some(previous) = self.read_epoch(ConsistencyProfile::Heal).await? else {
            return Ok(());
        };
        let epoch = UidEpoch::beginning(self.clock().wall(), Some(previous));
        let at = Micros(reset_time(epoch));
        self.put_fact(RESET, EPOCH_KEY, epoch.0.to_string(), at)
            .await?;
        self.read_epoch(ConsistencyProfile::Read).await.map(drop)
    }

    /// The epoch as it was last read.
    pub(super) fn known_epoch(&self) -> Option<UidEpoch> {
        self.folders.epochs.known.lock().map(|(epoch, _)| epoch)
    }

    /// Whether all data centers have shown this epoch since the start of the process.
    pub(super) fn was_read_from_all_centers(&self, epoch: UidEpoch) -> bool {
        *self.folders.epochs.of_all_centers.lock() == Some(epoch)
    }

    /// The epoch as it was a few seconds ago at most.
    pub(super) async fn current_epoch(&self) -> StoreResult<UidEpoch> {
        let known = *self.folders.epochs.known.lock();
        if let Some((epoch, read_at)) = known
            && self.clock().now().since(read_at) < MAX_EPOCH_AGE
        {
            return Ok(epoch);
        }
        let epoch = self.read_epoch(ConsistencyProfile::Read).await?;
        epoch.ok_or_else(|| unexpected_answer(READ_EPOCH, "no UIDs are given yet"))
    }

    pub(super) async fn read_epoch(
        &self,
        level: ConsistencyProfile,
    ) -> StoreResult<Option<UidEpoch>> {
        let read_at = self.clock().now();
        let Some(text) = self.read_fact(level, READ_EPOCH, EPOCH_KEY).await? else {
            return Ok(None);
        };
        let epoch = UidEpoch(text.parse().map_err(|error| corrupt(READ_EPOCH, error))?);

        if level == ConsistencyProfile::Heal {
            *self.folders.epochs.of_all_centers.lock() = Some(epoch);
        }
        let known = &mut *self.folders.epochs.known.lock();
        if known.is_none_or(|(_, known_at)| known_at <= read_at) {
            *known = Some((epoch, read_at));
        }
        Ok(Some(epoch))
    }

    /// Starts the task that follows resets and healing while the store is open.
    fn watch_numbering(self: &Arc<Self>) {
        self.repeat(|core| async move {
            core.expire_views_after_healing().await?;
            let epoch = core.ensure_epoch(core.clock().wall()).await?;
            core.number_centers().await?;
            if core.session.has_other_centers() && !core.was_read_from_all_centers(epoch) {
                core.read_epoch(ConsistencyProfile::Heal).await?;
            }
            Ok(BEAT_INTERVAL)
        });
    }

    /// The number of this data center, which decides its provisional UIDs.
    pub(super) async fn own_center_number(&self) -> StoreResult<u8> {
        let center = self.membership.data_center();
        let numbers = self.center_numbers(ConsistencyProfile::Read).await?;
        numbers.number_of(center).ok_or_else(|| {
            let cause = format!(
                "data center {center} gives no UIDs alone: it is new, or there are more than \
                 {MAX_DATA_CENTERS}"
            );
            unexpected_answer(NUMBER_CENTERS, cause)
        })
    }

    /// Sees to it that each data center has a number, unless that is known.
    async fn number_centers(&self) -> StoreResult<()> {
        let centers = self.session.data_centers();
        if *self.folders.epochs.numbered.lock() == centers {
            return Ok(());
        }

        let local = self.center_numbers(ConsistencyProfile::Read).await?;
        if local.clone().with(&centers) == local {
            *self.folders.epochs.numbered.lock() = centers;
            return Ok(());
        }

        let stored = self.center_numbers(ConsistencyProfile::Heal).await?;
        let numbers = stored.with(&centers);
        let text = serde_json::to_string(&numbers).unwrap_or_default();
        self.put_fact(NUMBER_CENTERS, CENTERS_KEY, text, Micros(numbers.version))
            .await
    }

    async fn center_numbers(&self, level: ConsistencyProfile) -> StoreResult<CenterNumbers> {
        match self.read_fact(level, NUMBER_CENTERS, CENTERS_KEY).await? {
            Some(text) => {
                serde_json::from_str(&text).map_err(|error| corrupt(NUMBER_CENTERS, error))
            }
            None => Ok(CenterNumbers::default()),
        }
    }

    async fn read_fact(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        key: &str,
    ) -> StoreResult<Option<String>> {
        let read = self
            .session
            .read_at::<(Option<String>,)>(level, verb, Cql::ReadMeta, row![key]);
        Ok(read.await?.pop().and_then(|(value,)| value))
    }

    async fn put_fact(&self, verb: Verb, key: &str, value: String, at: Micros) -> StoreResult<()> {
        let session = &self.session;
        let change = vec![(Cql::PutMeta, row![key, value, at])];
        let deadline = session.deadline(CHANGE_TIMEOUT);
        let written = session.change_or_fall_back(Fallback::Refused, verb, deadline, change);
        written.await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn centers(names: &str) -> BTreeSet<String> {
        names.chars().map(String::from).collect()
    }

    #[test]
    fn a_data_center_keeps_its_number_when_others_come_and_go() {
        let first = CenterNumbers::default().with(&centers("cb"));
        let later = first.clone().with(&centers("ac"));

        assert_eq!(later.names, ["b", "c", "a"]);
        assert!(later.version > first.version);
        assert_eq!(later.clone().with(&centers("ac")), later);
    }

    #[test]
    fn a_ninth_data_center_gets_only_the_number_of_a_removed_one() {
        let full = CenterNumbers::default().with(&centers("abcdefghi"));
        assert_eq!(full.number_of("i"), None);

        let replaced = full.with(&centers("abdefghi"));
        assert_eq!(replaced.number_of("i"), Some(2));
    }
}
