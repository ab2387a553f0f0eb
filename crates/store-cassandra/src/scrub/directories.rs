//! Checks directories of buckets: lists buckets everywhere, retires old ones, finishes removals.

use cassmail_mail::{AccountId, Address, FolderKey, MessageId};
use cassmail_store::directory::AddressEntry;
use cassmail_store::sets::ItemSet;
use cassmail_store::{Items, StoreResult};
use scylla::value::CqlTimeuuid;
use uuid::Uuid;

use super::suspects::{Checker, Suspicion, SuspicionState};
use super::{Count, Finding, MAX_CONCURRENT_CHECKS, Run, SCRUB, ScrubError};
use crate::cluster::profiles::ConsistencyProfile;
use crate::concurrency::run_each;
use crate::directory::account_rows::CopyState;
use crate::directory::accounts::Lifecycle;
use crate::directory::record_cells::RecordColumns;
use crate::directory::target_walk::TargetSource;
use crate::folders::ownership::account_of;
use crate::heal::breaker::Fallback;
use crate::mail::buckets::Bucket;
use crate::rows::{Micros, id_of, octets, row};
use crate::statements::Cql;

/// Only older buckets are retired: thirty days of writing, the life of the spool, and a margin.
const MIN_BUCKET_AGE: std::time::Duration = std::time::Duration::from_hours(40 * 24);

/// How many microseconds after the time of a bucket it is listed again, and retired by a scrub.
const RELISTED_OFFSET_MICROS: i64 = 2;
const RETIRED_OFFSET_MICROS: i64 = 3;

type DirectoryCells = (
    i64,
    Uuid,
    Option<CqlTimeuuid>,
    Option<bool>,
    Option<i8>,
    Option<i64>,
    Option<Uuid>,
);

struct ScannedDirectory {
    folder: FolderKey,
    lifecycle: Option<Lifecycle>,
    account: Option<AccountId>,
    buckets: Vec<ListedBucket>,
}

#[derive(Clone, Copy)]
struct ListedBucket {
    bucket: MessageId,
    everywhere: bool,
    written_at: Option<i64>,
}

#[derive(Default)]
struct DirectoryResult {
    counts: Vec<(Count, u64)>,
    findings: Vec<Finding>,
    fixes: Vec<DirectoryFix>,
}

enum DirectoryFix {
    /// List a bucket in every data center.
    Spread(FolderKey, Bucket),
    /// Write down that an account is gone.
    Settle(AccountId),
    /// Copy an account into its directory; counted as this.
    Copy(AccountId, Count),
    /// Revoke the address mark of an account.
    Revoke(AccountId),
    /// Give a folder an entry in the list of its account.
    AddEntry(AccountId, FolderKey),
    /// Remove the names of folders from a set of a removed account.
    DropNames(ItemSet, Items),
    /// Delete the head of a folder of a removed account.
    DropHead(FolderKey),
    /// Remove a bucket from its directory, at this time; counted as this.
    Drop(FolderKey, MessageId, Micros, Count),
}

impl Run<'_> {
    pub(super) async fn directories(&mut self, from: i64, to: i64) -> Result<i64, ScrubError> {
        let token = |row: &DirectoryCells| row.0;
        let slice = self.slice(Cql::WalkDirectories, (from, to), token).await?;
        let directories = directories(slice.rows);
        let checker = self.checker();
        let mut checks = Vec::with_capacity(directories.len());
        for directory in &directories {
            checks.push(checker.check_directory(directory));
        }
        let result = run_each(MAX_CONCURRENT_CHECKS, checks).await;
        let mut deletions = Vec::new();
        for result in self.succeeded(result) {
            for (count, number) in result.counts {
                self.report.add(count, number);
            }
            for finding in result.findings {
                self.report.find(finding);
            }
            for fix in result.fixes {
                match fix {
                    DirectoryFix::Spread(folder, bucket) => self.spread(folder, bucket).await,
                    DirectoryFix::Settle(account) => self.settle(account).await,
                    DirectoryFix::Copy(account, count) => self.copy_account(account, count).await,
                    DirectoryFix::Revoke(account) => self.revoke_mark(account).await,
                    DirectoryFix::AddEntry(account, folder) => {
                        self.add_entry(account, folder).await;
                    }
                    DirectoryFix::Drop(..)
                    | DirectoryFix::DropHead(_)
                    | DirectoryFix::DropNames(..) => deletions.push(fix),
                }
            }
        }
        if !deletions.is_empty() && self.may_delete().await? {
            for fix in deletions {
                match fix {
                    DirectoryFix::DropHead(folder) => self.drop_head(folder).await,
                    DirectoryFix::DropNames(set, removals) => self.drop_names(&set, removals).await,
                    fix => self.drop_bucket(fix).await,
                }
            }
        }

        // Only now do all these accounts have a current copy.
        self.add_missing_targets(TargetSource::ProfileCopies, from, slice.end)
            .await?;
        Ok(slice.end)
    }

    async fn spread(&mut self, folder: FolderKey, bucket: Bucket) {
        if !self.may_fix() {
            return;
        }
        let how = (self.deadline(), Fallback::Refused);
        let spread = self.core.spread_bucket(SCRUB, how, folder, bucket).await;
        if self.done(&spread) {
            self.report.add(Count::Spread, 1);
        }
    }

    async fn settle(&mut self, account: AccountId) {
        if !self.may_fix() {
            return;
        }
        let settled = self
            .core
            .put_lifecycle(SCRUB, account, Lifecycle::Gone)
            .await;
        if self.done(&settled) {
            self.report.add(Count::Settled, 1);
        }
    }

    async fn copy_account(&mut self, account: AccountId, count: Count) {
        if !self.may_fix() {
            return;
        }
        let copied = self.core.copy_account(SCRUB, account).await;
        if self.done(&copied) {
            self.report.add(count, 1);
        }
    }

    async fn revoke_mark(&mut self, account: AccountId) {
        if !self.may_fix() {
            return;
        }
        let fixed = self.core.put_revoked_mark(SCRUB, account).await;
        if self.done(&fixed) {
            self.report.add(Count::MarksFixed, 1);
        }
    }

    async fn drop_head(&mut self, folder: FolderKey) {
        let dropped = self.core.drop_head(SCRUB, folder).await;
        if self.done(&dropped) {
            self.report.add(Count::RemovedLeftovers, 1);
        }
    }

    async fn drop_bucket(&mut self, fix: DirectoryFix) {
        let DirectoryFix::Drop(folder, bucket, at, count) = fix else {
            return;
        };
        let change = vec![(Cql::DropBucket, row![at, folder, bucket])];
        if self.change(change).await {
            self.report.add(count, 1);
            if count == Count::Retired {
                self.clear_suspicion(Suspicion::Bucket, &key_of(folder, bucket))
                    .await;
            }
        }
    }
}

fn directories(rows: Vec<DirectoryCells>) -> Vec<ScannedDirectory> {
    let mut directories: Vec<ScannedDirectory> = Vec::new();
    for (_, uid, bucket, everywhere, lifecycle, written_at, account) in rows {
        let folder = FolderKey::from_key(*uid.as_bytes());
        if directories.last().is_none_or(|last| last.folder != folder) {
            directories.push(ScannedDirectory {
                folder,
                lifecycle: None,
                account: None,
                buckets: Vec::new(),
            });
        }
        let Some(directory) = directories.last_mut() else {
            continue;
        };
        directory.account = directory.account.or(account.map(account_of));
        directory.lifecycle = directory
            .lifecycle
            .or(lifecycle.and_then(Lifecycle::from_number));
        directory
            .buckets
            .extend(bucket.and_then(id_of).map(|bucket| ListedBucket {
                bucket,
                everywhere: everywhere == Some(true),
                written_at,
            }));
    }

    // An address that has never had an account has only its mark there.
    directories.retain(|directory| {
        directory.lifecycle.is_some()
            || directory.account.is_some()
            || !directory.buckets.is_empty()
    });
    directories
}

fn key_of(folder: FolderKey, bucket: MessageId) -> Vec<u8> {
    [folder.to_key(), bucket.to_key()].concat()
}

impl Checker<'_> {
    async fn check_directory(&self, directory: &ScannedDirectory) -> StoreResult<DirectoryResult> {
        let mut result = DirectoryResult::default();
        let count = octets(directory.buckets.len());
        result.counts = vec![
            (Count::Directories, 1),
            (Count::Listed, count),
            (Count::LargestDirectory, count),
        ];

        match directory.folder.account_of_inbox() {
            Some(account) => self.check_inbox(account, directory, &mut result).await?,
            None => self.check_other_folder(directory, &mut result).await?,
        }
        self.name_account(directory.folder, &mut result.findings)
            .await?;
        Ok(result)
    }

    async fn check_inbox(
        &self,
        account: AccountId,
        directory: &ScannedDirectory,
        result: &mut DirectoryResult,
    ) -> StoreResult<()> {
        match self.core.copy_state(SCRUB, account).await? {
            CopyState::Current => {}
            CopyState::Missing => result
                .fixes
                .push(DirectoryFix::Copy(account, Count::Copied)),
            CopyState::Outdated => {
                result.counts.push((Count::OutdatedCopies, 1));
                result
                    .fixes
                    .push(DirectoryFix::Copy(account, Count::RenewedCopies));
            }
        }

        if self.core.has_wrong_mark(SCRUB, account).await? {
            result.counts.push((Count::WrongMarks, 1));
            result.fixes.push(DirectoryFix::Revoke(account));
        }

        match directory.lifecycle {
            Some(Lifecycle::Gone) => {
                self.check_leftovers(directory, result).await?;
                for (set, removals) in self.leftover_names(account).await? {
                    result.counts.push((Count::Leftovers, 1));
                    result.fixes.push(DirectoryFix::DropNames(set, removals));
                }
            }
            Some(Lifecycle::Leaving) if self.is_removed(account).await? => {
                result.counts.push((Count::HalfRemoved, 1));
                result.fixes.push(DirectoryFix::Settle(account));
            }
            _ => self.check_listings(directory, result).await?,
        }
        Ok(())
    }

    async fn check_other_folder(
        &self,
        directory: &ScannedDirectory,
        result: &mut DirectoryResult,
    ) -> StoreResult<()> {
        let Some(account) = directory.account else {
            return self.check_listings(directory, result).await;
        };

        let lifecycle = self.core.mailbox_head(SCRUB, account).await?.lifecycle;
        if lifecycle == Some(Lifecycle::Gone) {
            return self.check_leftovers(directory, result).await;
        }

        let folder = directory.folder;
        if lifecycle == Some(Lifecycle::Settled) && self.lacks_entry(account, folder).await? {
            result.counts.push((Count::UnnamedFolders, 1));
            result.fixes.push(DirectoryFix::AddEntry(account, folder));
        }
        self.check_listings(directory, result).await
    }

    async fn check_listings(
        &self,
        directory: &ScannedDirectory,
        result: &mut DirectoryResult,
    ) -> StoreResult<()> {
        let folder = directory.folder;
        for &listing in &directory.buckets {
            let bucket = listing.bucket;
            if !listing.everywhere {
                let finding = Finding::of_bucket(Count::Unspread, folder, bucket);
                result.findings.push(finding);
                let listed_at = listing.written_at.map_or(Micros::of(bucket), Micros);
                let bucket = Bucket {
                    id: bucket,
                    everywhere: false,
                    listed_at,
                };
                result.fixes.push(DirectoryFix::Spread(folder, bucket));
            }
            if self.is_to_be_looked_at(listing) && self.is_retirable(folder, bucket).await? {
                let finding = Finding::of_bucket(Count::Retirable, folder, bucket);
                result.findings.push(finding);
                let key = key_of(folder, bucket);
                if self.suspect(Suspicion::Bucket, &key).await? == SuspicionState::Confirmed {
                    let at = Micros::of(bucket).plus(RETIRED_OFFSET_MICROS);
                    result
                        .fixes
                        .push(DirectoryFix::Drop(folder, bucket, at, Count::Retired));
                }
            }
        }
        Ok(())
    }

    /// Whether a bucket was listed again, and long ago.
    fn is_to_be_looked_at(&self, listing: ListedBucket) -> bool {
        let again = Micros::of(listing.bucket).plus(RELISTED_OFFSET_MICROS);
        listing.written_at == Some(again.0) && self.is_older(listing.bucket, MIN_BUCKET_AGE)
    }

    pub(super) fn is_older(&self, id: MessageId, than: std::time::Duration) -> bool {
        let now = self.core.clock().wall().as_micros();
        let age = now.saturating_sub(id.minted_at().as_micros());
        std::time::Duration::from_micros(age) > than
    }

    /// Whether a bucket gets no more mail, since there is a newer one, and has no row on any
    /// replica.
    async fn is_retirable(&self, folder: FolderKey, bucket: MessageId) -> StoreResult<bool> {
        let proof = self
            .core
            .directory_at(ConsistencyProfile::Proof, SCRUB, folder);
        let newest = proof.await?.buckets.last().map(|newest| newest.id);
        if newest.is_none_or(|newest| newest <= bucket) {
            return Ok(false);
        }
        Ok(!self.core.has_row(folder, bucket).await?)
    }

    /// The head of a removed account, and its buckets that have no rows left; the walk over the
    /// maildrops deletes rows.
    async fn check_leftovers(
        &self,
        directory: &ScannedDirectory,
        result: &mut DirectoryResult,
    ) -> StoreResult<()> {
        let folder = directory.folder;
        if self.core.has_head(SCRUB, folder).await? {
            result.counts.push((Count::Leftovers, 1));
            result.fixes.push(DirectoryFix::DropHead(folder));
        }

        for listing in &directory.buckets {
            let bucket = listing.bucket;
            if self.core.has_row(folder, bucket).await? {
                continue;
            }
            result.counts.push((Count::Leftovers, 1));
            let written_at = listing.written_at.map_or(Micros::of(bucket), Micros);
            let drop = (written_at.plus(1), Count::RemovedLeftovers);
            result
                .fixes
                .push(DirectoryFix::Drop(folder, bucket, drop.0, drop.1));
        }
        Ok(())
    }

    /// Whether an account that was leaving is removed, as the row of its address says. Empty cells
    /// of the account say so too: they are emptied after that.
    async fn is_removed(&self, account: AccountId) -> StoreResult<bool> {
        let (Some(profile), ..) = self
            .core
            .original(ConsistencyProfile::Proof, SCRUB, account)
            .await?
        else {
            return Ok(false);
        };
        if profile.is_empty() {
            return Ok(true);
        }
        let Ok(profile) = cassmail_store::directory::Profile::decode(&profile) else {
            return Ok(false);
        };
        let (domain, local) = (profile.address.domain(), profile.address.local());
        let found = self.entry_at_all(domain.as_str(), local.as_str()).await?;
        Ok(found.is_some_and(|(entry, _)| has_left(&entry, account, &profile.address)))
    }

    /// An address row as all replicas together have it, and when it was written.
    pub(super) async fn entry_at_all(
        &self,
        domain: &str,
        local: &str,
    ) -> StoreResult<Option<(AddressEntry, i64)>> {
        let session = &self.core.session;
        let key = row![domain, local];
        let read = session.read_at::<RecordColumns>(
            ConsistencyProfile::Proof,
            SCRUB,
            Cql::ReadAddress,
            key,
        );
        let Some((Some(entry), Some(written_at), _)) = read.await?.pop() else {
            return Ok(None);
        };
        let entry = AddressEntry::decode(&entry);
        let entry = entry.map_err(|error| crate::error::corrupt(SCRUB, error))?;
        Ok(Some((entry, written_at)))
    }
}

/// Whether an address has left this account behind: generations only grow, and it has another
/// account now, or none.
///
/// The ID of a renamed account tells no generation of its present address. That one was removed if
/// its row says so: renaming writes no such row, and the address had the account before it came
/// into the profile.
fn has_left(entry: &AddressEntry, account: AccountId, address: &Address) -> bool {
    /// Generations that an old copy of the row may not know yet.
    const MAX_UNKNOWN_GENERATIONS: u64 = 64;
    let generation = entry.generation();
    if matches!(entry, AddressEntry::Account { id, .. } if *id == account) {
        return false;
    }
    let mut generations = 1..=generation.saturating_add(MAX_UNKNOWN_GENERATIONS);
    match generations.find(|&n| AccountId::of(address, n) == account) {
        Some(own) => own <= generation,
        None => matches!(entry, AddressEntry::Removed { .. }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_left_an_account_when_its_row_is_later_and_names_another_or_none() {
        let address: Address = "alice@example.org".parse().unwrap();
        let [first, second] = [1, 2].map(|n| AccountId::of(&address, n));
        let renamed = AccountId::of(&"ann@example.org".parse().unwrap(), 1);
        let has_left = |entry: &AddressEntry, account| has_left(entry, account, &address);
        let account = |id, generation| AddressEntry::Account { id, generation };
        let removed = |generation| AddressEntry::Removed { generation };
        assert!(!has_left(&account(first, 1), first));
        assert!(has_left(&removed(1), first));
        assert!(has_left(&account(second, 2), first));
        assert!(!has_left(&removed(1), second), "the row is too old");
        assert!(!has_left(&account(renamed, 2), renamed));
        assert!(has_left(&removed(2), renamed));
        let alias = AddressEntry::Alias {
            targets: vec!["bob@example.org".parse().unwrap()],
            senders: cassmail_store::directory::AliasSenders::Anyone,
            generation: 2,
        };
        assert!(!has_left(&alias, renamed), "it may have been renamed again");
    }
}
