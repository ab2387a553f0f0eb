//! Finds the aliases and accounts that pass mail on to an address, without reading all of them.
//!
//! A row of the index is written before the record that names its target, and stays when the target
//! is removed. So no crash and no race leaves a target without its row. Readers check each row
//! against its record, and a scrub deletes those that are stale. Mail never reads the index.
//!
//! Older versions write no rows. The end of the upgrade adds theirs (`target_walk.rs`), and only
//! then is the index used.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{AccountId, Address};
use cassmail_store::directory::{AddressEntry, Profile, Referrer, TargetPattern};
use cassmail_store::{Feature, StoreResult};
use uuid::Uuid;

use super::name_lists::{SHARDS, shard_of};
use super::record_cells::RecordCells;
use super::record_writes::{PROFILES, RecordLocation};
use super::small_records::row_of;
use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange};
use crate::concurrency::{try_each, try_run_all};
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::rows::{BoundRow, row};
use crate::statements::Cql;

/// Maximum number of requests that run at once.
const MAX_CONCURRENT_REQUESTS: usize = 16;

/// Maximum number of rows in one batch.
const MAX_BATCH_ROWS: usize = 256;

/// A row of the index.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TargetRow {
    pub(crate) domain: String,
    pub(crate) target: String,
    pub(crate) referrer: Referrer,
}

impl TargetRow {
    /// The rows for an encoded address entry or profile. One that is empty or damaged has none.
    pub(crate) fn all_of(referrer: &Referrer, record: &[u8]) -> BTreeSet<Self> {
        let targets = match referrer {
            Referrer::Alias(_) => AddressEntry::decode(record).map(AddressEntry::into_targets),
            Referrer::Account(_) => Profile::decode(record).map(Profile::into_targets),
        };
        targets
            .iter()
            .flatten()
            .map(|target| Self::new(referrer, target))
            .collect()
    }

    fn new(referrer: &Referrer, target: &Address) -> Self {
        let key = TargetPattern::address(target);
        Self {
            domain: key.domain().as_str().to_owned(),
            target: key.prefix().to_owned(),
            referrer: referrer.clone(),
        }
    }

    /// The values of the primary key.
    pub(crate) fn key(&self) -> BoundRow {
        row![
            &*self.domain,
            self.shard(),
            &*self.target,
            encode_referrer(&self.referrer)
        ]
    }

    fn shard(&self) -> i16 {
        shard_of(&encode_referrer(&self.referrer))
    }
}

fn encode_referrer(referrer: &Referrer) -> String {
    match referrer {
        Referrer::Alias(address) => address.to_string(),
        Referrer::Account(id) => Uuid::from_bytes(id.to_key()).to_string(),
    }
}

/// Decodes the columns `referrer` and `is_account`; none if they are damaged.
pub(crate) fn decode_referrer(text: &str, is_account: Option<bool>) -> Option<Referrer> {
    if is_account? {
        let id: Uuid = text.parse().ok()?;
        Some(Referrer::Account(AccountId::from_key(id.into_bytes())))
    } else {
        text.parse().ok().map(Referrer::Alias)
    }
}

impl Core {
    /// Implements [`Accounts::referrers`](cassmail_store::Accounts::referrers).
    pub(super) async fn referrers(
        &self,
        verb: Verb,
        targets: &TargetPattern,
    ) -> StoreResult<Option<Vec<Referrer>>> {
        if !self.all_nodes_know(Feature::LargeClusters) {
            return Ok(None);
        }

        let end = format!("{}{}", targets.prefix(), char::MAX);
        let mut reads = Vec::new();
        for shard in 0..i16::from(SHARDS) {
            let range = row![targets.domain().as_str(), shard, targets.prefix(), &*end];
            reads.push(
                self.session
                    .read::<(String, Option<bool>)>(verb, Cql::ReadTargets, range),
            );
        }
        let shards = try_run_all(MAX_CONCURRENT_REQUESTS, reads).await?;

        let referrers = shards
            .iter()
            .flatten()
            .filter_map(|(text, is_account)| decode_referrer(text, *is_account));
        Ok(Some(referrers.collect()))
    }

    /// Adds the new targets of a record to the index. Call it before the record changes from `old`
    /// to `new`. Without new targets, it makes no request.
    pub(super) async fn index_new_targets(
        &self,
        verb: Verb,
        fallback: Fallback,
        referrer: &Referrer,
        old: &RecordCells,
        new: &[u8],
    ) -> StoreResult<()> {
        let old_rows = TargetRow::all_of(referrer, &old.row().unwrap_or_default());
        let new_rows = TargetRow::all_of(referrer, new);
        self.put_targets(verb, fallback, &(&new_rows - &old_rows))
            .await
    }

    pub(crate) async fn put_targets(
        &self,
        verb: Verb,
        fallback: Fallback,
        rows: &BTreeSet<TargetRow>,
    ) -> StoreResult<()> {
        let now = self.later_than(None);
        let mut partitions = BTreeMap::<_, CqlChange>::new();
        for row in rows {
            let mut values = row.key();
            values.extend(row![matches!(row.referrer, Referrer::Account(_)), now]);
            partitions
                .entry((&row.domain, row.shard()))
                .or_default()
                .push((Cql::PutTarget, values));
        }

        let writes = partitions
            .values()
            .flat_map(|statements| statements.chunks(MAX_BATCH_ROWS))
            .map(|batch| async move {
                let deadline = self.session.deadline(CHANGE_TIMEOUT);
                self.session
                    .change_or_fall_back(fallback, verb, deadline, batch.to_vec())
                    .await
                    .map(drop)
            })
            .collect();
        try_each(MAX_CONCURRENT_REQUESTS, writes).await
    }

    /// The rows that a referrer needs, by its record as it is read at this level.
    pub(crate) async fn needed_targets(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        referrer: &Referrer,
    ) -> StoreResult<BTreeSet<TargetRow>> {
        let location = match referrer {
            Referrer::Alias(address) => RecordLocation::of_address(address),
            Referrer::Account(id) => RecordLocation::of_account(PROFILES, *id),
        };
        let cells = self.record_cells(level, verb, &location).await?;
        let mut rows = TargetRow::all_of(referrer, &row_of(verb, &cells)?.unwrap_or_default());

        // The copy of an account does not always count.
        if let Referrer::Account(id) = referrer {
            let (profile, ..) = self.original(level, verb, *id).await?;
            rows.extend(TargetRow::all_of(referrer, &profile.unwrap_or_default()));
        }
        Ok(rows)
    }
}
