//! Checks the lists of names of domains against the address rows.

use cassmail_store::StoreResult;
use cassmail_store::directory::AddressEntry;

use super::suspects::{Checker, Suspicion, SuspicionState};
use super::{Count, MAX_CONCURRENT_CHECKS, Run, SCRUB, ScrubError};
use crate::cluster::profiles::ConsistencyProfile;
use crate::concurrency::run_each;
use crate::directory::name_lists::{kind_of, shard_of};
use crate::directory::record_cells::RecordColumns;
use crate::directory::target_walk::{AddressCells, TargetSource};
use crate::rows::{Micros, row};
use crate::statements::Cql;

type NameCells = (i64, String, i16, String, Option<i8>, Option<i64>);

/// An address in use that its domain does not list, or not with its kind.
struct UnlistedName {
    domain: String,
    local: String,
    kind: i8,
    written_at: Option<i64>,
}

/// A listed name whose address is not in use, and when it was written.
struct StaleName {
    domain: String,
    shard: i16,
    local: String,
    at: Micros,
    state: SuspicionState,
}

impl Run<'_> {
    pub(super) async fn addresses(&mut self, from: i64, to: i64) -> Result<i64, ScrubError> {
        let token = |row: &AddressCells| row.0;
        let slice = self.slice(Cql::WalkAddresses, (from, to), token).await?;
        self.add_missing_targets(TargetSource::Aliases, from, slice.end)
            .await?;

        let checker = self.checker();
        let mut checks = Vec::new();
        for (_, domain, local, entry, written_at, _) in slice.rows {
            let Some(Ok(entry)) = entry.map(|entry| AddressEntry::decode(&entry)) else {
                continue;
            };
            if entry.is_in_use() {
                self.report.add(Count::Addresses, 1);
                let kind = kind_of(&entry);
                checks.push(checker.check_address(UnlistedName {
                    domain,
                    local,
                    kind,
                    written_at,
                }));
            }
        }
        let missing = run_each(MAX_CONCURRENT_CHECKS, checks).await;
        for missing in self.succeeded(missing).into_iter().flatten() {
            self.report.add(Count::NamesMissing, 1);
            if self.may_fix() {
                self.add_name(missing).await;
            }
        }
        Ok(slice.end)
    }

    /// Writes a name later than what removed it from the list. Should its address be removed at
    /// this moment, the name is stale, and is filtered when it is listed.
    async fn add_name(&mut self, missing: UnlistedName) {
        let shard = shard_of(&missing.local);
        let at = self.core.later_than(missing.written_at);
        let row = row![missing.domain, shard, missing.local, missing.kind, at];
        if self.change(vec![(Cql::PutName, row)]).await {
            self.report.add(Count::NamesAdded, 1);
        }
    }

    pub(super) async fn names(&mut self, from: i64, to: i64) -> Result<i64, ScrubError> {
        let token = |row: &NameCells| row.0;
        let slice = self.slice(Cql::WalkNames, (from, to), token).await?;
        self.drop_stale_targets(from, slice.end).await?;

        let checker = self.checker();
        let mut checks = Vec::with_capacity(slice.rows.len());
        for (_, domain, shard, local, _, written_at) in slice.rows {
            self.report.add(Count::Names, 1);
            if let Some(written_at) = written_at {
                checks.push(checker.check_name((domain, shard, local), written_at));
            }
        }
        let stale = run_each(MAX_CONCURRENT_CHECKS, checks).await;
        let mut confirmed = Vec::new();
        for stale in self.succeeded(stale).into_iter().flatten() {
            self.report.add(Count::NamesStale, 1);
            if stale.state == SuspicionState::Confirmed {
                confirmed.push(stale);
            }
        }
        if !confirmed.is_empty() && self.may_delete().await? {
            for stale in confirmed {
                self.drop_name(stale).await;
            }
        }
        Ok(slice.end)
    }

    async fn drop_name(&mut self, stale: StaleName) {
        let row = row![stale.at, &*stale.domain, stale.shard, &*stale.local];
        if self.change(vec![(Cql::DropName, row)]).await {
            self.report.add(Count::NamesDropped, 1);
            let key = key_of(&stale.domain, &stale.local);
            self.clear_suspicion(Suspicion::Name, &key).await;
        }
    }
}

fn key_of(domain: &str, local: &str) -> Vec<u8> {
    format!("{local}@{domain}").into_bytes()
}

impl Checker<'_> {
    async fn check_address(&self, address: UnlistedName) -> StoreResult<Option<UnlistedName>> {
        for level in [ConsistencyProfile::Read, ConsistencyProfile::Proof] {
            let shard = shard_of(&address.local);
            let key = row![&*address.domain, shard, &*address.local];
            let session = &self.core.session;
            let read = session.read_at::<(Option<i8>,)>(level, SCRUB, Cql::ReadName, key);
            if read.await?.pop() == Some((Some(address.kind),)) {
                return Ok(None);
            }
        }
        Ok(Some(address))
    }

    /// Whether a name is stale. A removed address has a row that says so; that there is no row has
    /// to be seen twice, since a name is written first.
    async fn check_name(
        &self,
        (domain, shard, local): (String, i16, String),
        written_at: i64,
    ) -> StoreResult<Option<StaleName>> {
        let session = &self.core.session;
        let read = session.read::<RecordColumns>(SCRUB, Cql::ReadAddress, row![&*domain, &*local]);
        let near = read.await?.pop().and_then(|(entry, ..)| entry);
        let near = near.and_then(|entry| AddressEntry::decode(&entry).ok());
        if near.is_some_and(|entry| entry.is_in_use()) {
            return Ok(None);
        }
        let (at, state) = match self.entry_at_all(&domain, &local).await? {
            Some((entry, _)) if entry.is_in_use() => return Ok(None),
            Some(_) => (written_at, SuspicionState::Confirmed),
            None => {
                let key = key_of(&domain, &local);
                (written_at, self.suspect(Suspicion::Name, &key).await?)
            }
        };
        Ok(Some(StaleName {
            domain,
            shard,
            local,
            at: Micros(at),
            state,
        }))
    }
}
