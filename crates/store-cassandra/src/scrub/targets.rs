//! Checks the index of targets against the aliases and accounts, in both directions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::directory::Referrer;
use cassmail_store::{Feature, StoreResult};

use super::suspects::Checker;
use super::{Count, Heal, MAX_CONCURRENT_CHECKS, Run, SCRUB, ScrubError};
use crate::cluster::profiles::ConsistencyProfile;
use crate::concurrency::run_each;
use crate::directory::target_index::{TargetRow, decode_referrer};
use crate::directory::target_walk::TargetSource;
use crate::heal::breaker::Fallback;
use crate::rows::{Micros, octets, row};
use crate::statements::Cql;

/// Minimum age of an index row that may be deleted as stale. By then the write of its record cannot
/// be pending, even with clock skew.
const MIN_STALE_AGE: Duration = Duration::from_hours(9 * 24);

type TargetCells = (i64, String, String, String, Option<bool>, Option<i64>);

/// Rows of the index with their write times.
type TimedRows = Vec<(TargetRow, Micros)>;

impl Run<'_> {
    /// Adds the rows that are missing for the records in a range of tokens.
    pub(super) async fn add_missing_targets(
        &mut self,
        source: TargetSource,
        mut from: i64,
        to: i64,
    ) -> StoreResult<()> {
        if !self.core.all_nodes_know(Feature::LargeClusters) {
            return Ok(());
        }

        while from != to {
            let slice = self
                .core
                .target_slice(ConsistencyProfile::Walk, SCRUB, source, (from, to))
                .await?;
            self.rows += octets(slice.cost);
            from = slice.end;

            let checker = self.checker();
            let checks = BTreeSet::from_iter(slice.rows)
                .into_iter()
                .map(|row| checker.if_missing(row))
                .collect();
            let results = run_each(MAX_CONCURRENT_CHECKS, checks).await;
            let missing: BTreeSet<_> = self.succeeded(results).into_iter().flatten().collect();
            self.report
                .add(Count::TargetsMissing, octets(missing.len()));

            if self.may_fix() {
                let added = self
                    .core
                    .put_targets(SCRUB, Fallback::Refused, &missing)
                    .await;
                if self.done(&added) {
                    self.report.add(Count::TargetsAdded, octets(missing.len()));
                }
            }
        }
        Ok(())
    }

    /// Deletes the stale rows in a range of tokens.
    pub(super) async fn drop_stale_targets(
        &mut self,
        mut from: i64,
        to: i64,
    ) -> Result<(), ScrubError> {
        while from != to {
            let slice = self
                .slice(Cql::WalkTargets, (from, to), |row: &TargetCells| row.0)
                .await?;
            from = slice.end;

            let checker = self.checker();
            let checks = old_rows(slice.rows, self.core.clock().wall())
                .into_iter()
                .map(|(referrer, rows)| checker.stale_among(referrer, rows))
                .collect();
            let results = run_each(MAX_CONCURRENT_CHECKS, checks).await;

            for (stale, written_at) in self.succeeded(results).concat() {
                let values = [row![written_at], stale.key()].concat();
                if self.may_delete().await? && self.change(vec![(Cql::DropTarget, values)]).await {
                    self.report.add(Count::TargetsDropped, 1);
                }
            }
        }
        Ok(())
    }
}

/// The rows that are old enough to be stale, by their referrers.
fn old_rows(cells: Vec<TargetCells>, now: UnixTime) -> BTreeMap<Referrer, TimedRows> {
    let mut rows = BTreeMap::<_, TimedRows>::new();
    for (_, domain, target, referrer, is_account, written_at) in cells {
        if let Some(referrer) = decode_referrer(&referrer, is_account)
            && let Some(written_at) = written_at
            && now.since(UnixTime::from_micros(written_at.unsigned_abs())) > MIN_STALE_AGE
        {
            let row = TargetRow {
                domain,
                target,
                referrer: referrer.clone(),
            };
            rows.entry(referrer)
                .or_default()
                .push((row, Micros(written_at)));
        }
    }
    rows
}

impl Checker<'_> {
    async fn if_missing(&self, row: TargetRow) -> StoreResult<Option<TargetRow>> {
        let first_level = match self.options.heal {
            Heal::Nothing => ConsistencyProfile::Read,
            Heal::AllTables => ConsistencyProfile::Heal,
        };
        for level in [first_level, ConsistencyProfile::Proof] {
            let found = self
                .core
                .session
                .read_at::<(Option<bool>,)>(level, SCRUB, Cql::ReadTarget, row.key())
                .await?;
            if !found.is_empty() {
                return Ok(None);
            }
        }
        Ok(Some(row))
    }

    async fn stale_among(&self, referrer: Referrer, mut rows: TimedRows) -> StoreResult<TimedRows> {
        for level in [ConsistencyProfile::Read, ConsistencyProfile::Proof] {
            let needed = self.core.needed_targets(level, SCRUB, &referrer).await?;
            rows.retain(|(row, _)| !needed.contains(row));
            if rows.is_empty() {
                break;
            }
        }
        Ok(rows)
    }
}
