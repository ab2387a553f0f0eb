//! Reads and writes the cells of an account, which are in two tables.
//!
//! The directory of its mailbox has a copy of them, so that one read gives both the account and its
//! buckets. Both tables have the same partition key, so a change of both is one mutation.
//!
//! Older versions write the table `account` alone. So a copy counts only where it is marked as
//! `copied`, and that is not done before the upgrade is finished. From then on a new account has
//! the mark, and an old one gets it at its next look-up or by a scrub. All reads then use the copy.
//! The edits of an account are only in the directory.

use cassmail_mail::{AccountId, Address, FolderKey};
use cassmail_store::directory::{Credentials, Profile, Referrer};
use cassmail_store::{Feature, MailboxCount, StoreResult};
use scylla::value::CqlTimeuuid;
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange};
use crate::directory::accounts::Lifecycle;
use crate::directory::record_cells::{EditMap, RecordCells, generation_of};
use crate::directory::record_writes::{CREDENTIALS, PROFILES, RecordLocation};
use crate::directory::small_records::row_of;
use crate::error::{Verb, corrupt};
use crate::folders::ownership::{Ownership, account_of};
use crate::heal::breaker::Fallback;
use crate::mail::buckets::{BucketDirectory, DirectoryCells, NewestBucket};
use crate::rows::{Micros, row};
use crate::statements::Cql;

/// Profile, credentials and lifecycle; then the write times of the first two.
pub(crate) type AccountCells = (
    Option<Vec<u8>>,
    Option<Vec<u8>>,
    Option<i8>,
    Option<i64>,
    Option<i64>,
);

/// A row of a directory; `copied`; profile, credentials and count; the write times of these three;
/// the edits; the address mark; `imap_since`; the account.
type MailboxCells = (
    Option<CqlTimeuuid>,
    Option<bool>,
    Option<i8>,
    Option<i64>,
    Option<bool>,
    Option<Vec<u8>>,
    Option<Vec<u8>>,
    Option<Vec<u8>>,
    Option<i64>,
    Option<i64>,
    Option<i64>,
    EditMap,
    Option<i64>,
    Option<i64>,
    Option<Uuid>,
);

/// An account's row, whatever its lifecycle.
pub(crate) struct AccountRow {
    pub(super) account: Option<(Profile, Credentials)>,
    pub(super) lifecycle: Option<Lifecycle>,
    pub(super) profile: RecordCells,
    pub(super) credentials: RecordCells,
}

/// The static cells of a directory.
#[derive(Default)]
pub(crate) struct MailboxHead {
    pub(crate) lifecycle: Option<Lifecycle>,
    /// The copy of the account, if it counts.
    pub(super) copy: Option<AccountCells>,
    edits: EditMap,
    pub(super) address_mark: Option<i64>,
    pub(crate) count: Option<MailboxCount>,
    pub(crate) count_at: Option<i64>,
    /// The account of the folder. An INBOX names it only if it has other folders.
    pub(crate) account: Option<AccountId>,
    has_buckets: bool,
}

/// How the copy of an account compares with the original.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CopyState {
    /// It has every change, or there is nothing to copy.
    Current,
    /// The account is from before the upgrade, and was not used since.
    Missing,
    /// An older node has changed the account after the upgrade was finished.
    Outdated,
}

impl AccountRow {
    /// The address in the profile, if the account is settled.
    pub(super) fn settled_address(&self) -> Option<&Address> {
        let (profile, _) = self.account.as_ref()?;
        (self.lifecycle == Some(Lifecycle::Settled)).then_some(&profile.address)
    }

    fn decode(verb: Verb, cells: AccountCells, edits: EditMap) -> StoreResult<Self> {
        let (profile, credentials, lifecycle, profile_at, credentials_at) = cells;
        let profile = RecordCells::new(PROFILES.part, (profile, profile_at, edits.clone()));
        let credentials = RecordCells::new(CREDENTIALS.part, (credentials, credentials_at, edits));
        let account = match (row_of(verb, &profile)?, row_of(verb, &credentials)?) {
            (Some(profile), Some(credentials)) => Some((
                Profile::decode(&profile).map_err(|error| corrupt(verb, error))?,
                Credentials::decode(&credentials).map_err(|error| corrupt(verb, error))?,
            )),
            _ => None,
        };
        Ok(Self {
            account,
            lifecycle: lifecycle.and_then(Lifecycle::from_number),
            profile,
            credentials,
        })
    }
}

impl MailboxHead {
    fn decode(cells: MailboxCells) -> Self {
        let (
            bucket,
            _,
            life,
            _,
            copied,
            profile,
            credentials,
            count,
            profile_at,
            credentials_at,
            count_at,
            edits,
            address_mark,
            _,
            account,
        ) = cells;
        let copy = (profile, credentials, life, profile_at, credentials_at);
        Self {
            lifecycle: life.and_then(Lifecycle::from_number),
            copy: (copied == Some(true)).then_some(copy),
            count: count.and_then(|count| MailboxCount::decode(&count)),
            count_at,
            edits,
            address_mark,
            account: account.map(account_of),
            has_buckets: bucket.is_some(),
        }
    }

    pub(crate) fn ownership(&self) -> Ownership {
        Ownership {
            lifecycle: self.lifecycle,
            account: self.account,
            has_buckets: self.has_buckets,
        }
    }
}

impl Core {
    /// Reads the directory of a mail folder with its static cells.
    pub(super) async fn mailbox(
        &self,
        verb: Verb,
        folder: FolderKey,
    ) -> StoreResult<(MailboxHead, BucketDirectory)> {
        let read_at = self.clock().now();
        let read = self.session.read(verb, Cql::ReadMailbox, row![folder]);
        let mut rows: Vec<MailboxCells> = read.await?;
        let buckets = rows.iter().map(directory_cells);
        let directory = BucketDirectory::decode(buckets, read_at);
        let head = rows.pop().map_or_default(MailboxHead::decode);
        Ok((head, directory))
    }

    /// Reads the newest bucket of a folder with the static cells of its directory. That takes one
    /// request, unless several buckets have the newest time.
    pub(crate) async fn newest_bucket(
        &self,
        verb: Verb,
        folder: FolderKey,
    ) -> StoreResult<(MailboxHead, NewestBucket)> {
        let read_at = self.clock().now();
        let mut limit = NewestBucket::FIRST_LIMIT;
        loop {
            let read = self
                .session
                .read(verb, Cql::ReadNewestBuckets, row![folder, limit]);
            let mut rows: Vec<MailboxCells> = read.await?;

            let buckets = rows.iter().map(directory_cells);
            if let Some(newest) = NewestBucket::decode(buckets, limit, read_at) {
                let head = rows.pop().map_or_default(MailboxHead::decode);
                return Ok((head, newest));
            }
            limit = limit.saturating_mul(2);
        }
    }

    /// Reads the static cells of the directory of an INBOX.
    pub(crate) async fn mailbox_head(&self, verb: Verb, id: AccountId) -> StoreResult<MailboxHead> {
        self.static_cells(verb, id.inbox()).await
    }

    /// Reads the static cells of a directory.
    pub(crate) async fn static_cells(
        &self,
        verb: Verb,
        folder: FolderKey,
    ) -> StoreResult<MailboxHead> {
        let read = self
            .session
            .read(verb, Cql::ReadMailboxHead, row![folder, 1_i32]);
        Ok(read.await?.pop().map_or_default(MailboxHead::decode))
    }

    pub(super) async fn account_row(&self, verb: Verb, id: AccountId) -> StoreResult<AccountRow> {
        let head = if self.all_nodes_know(Feature::AccountCopies) {
            self.mailbox_head(verb, id).await?
        } else {
            MailboxHead::default()
        };
        self.copy_or_original(verb, id, head).await
    }

    pub(super) async fn copy_or_original(
        &self,
        verb: Verb,
        id: AccountId,
        head: MailboxHead,
    ) -> StoreResult<AccountRow> {
        let cells = match head.copy {
            Some(copy) => copy,
            None => self.original(ConsistencyProfile::Read, verb, id).await?,
        };
        AccountRow::decode(verb, cells, head.edits)
    }

    /// Reads the row of the table `account`.
    pub(crate) async fn original(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        id: AccountId,
    ) -> StoreResult<AccountCells> {
        let read = self
            .session
            .read_at(level, verb, Cql::ReadAccount, row![id]);
        Ok(read.await?.pop().unwrap_or_default())
    }

    /// Replaces the account that was read, in both tables; with none, its cells are emptied.
    pub(super) async fn put_account(
        &self,
        verb: Verb,
        id: AccountId,
        before: &AccountRow,
        account: Option<(&Profile, &Credentials)>,
    ) -> StoreResult<()> {
        let (change, _) = self.prepare_account(verb, id, before, account).await?;
        self.write_record(verb, change).await
    }

    /// Does what has to precede [`Self::put_account`]. Returns its statements, and the generation
    /// of the credentials.
    pub(super) async fn prepare_account(
        &self,
        verb: Verb,
        id: AccountId,
        before: &AccountRow,
        account: Option<(&Profile, &Credentials)>,
    ) -> StoreResult<(CqlChange, u64)> {
        let rows = account.map(|(profile, credentials)| (profile.encode(), credentials.encode()));
        let ((profile, credentials), now) = (rows.unwrap_or_default(), self.later_than(None));
        self.index_new_targets(
            verb,
            Fallback::Allowed,
            &Referrer::Account(id),
            &before.profile,
            &profile,
        )
        .await?;

        let credentials = before.credentials.put(credentials, now);
        let generation = generation_of(&credentials.base, credentials.at);
        let mut change = CqlChange::new();
        for (table, write) in [
            (PROFILES, before.profile.put(profile, now)),
            (CREDENTIALS, credentials),
        ] {
            change.extend(RecordLocation::of_account(table, id).statements(write));
        }
        if self.all_nodes_know(Feature::AccountCopies) {
            change.extend(mark_as_copied(id));
        }
        Ok((change, generation))
    }

    /// Compares the copy of an account with the original. Before the upgrade is finished, there is
    /// nothing to copy.
    pub(crate) async fn copy_state(&self, verb: Verb, id: AccountId) -> StoreResult<CopyState> {
        if !self.all_nodes_know(Feature::AccountCopies) {
            return Ok(CopyState::Current);
        }
        // The original first: a change in between must not look like one that the copy has missed.
        let original = self.original(ConsistencyProfile::Read, verb, id).await?;
        let (.., Some(profile_at), Some(credentials_at)) = original else {
            return Ok(CopyState::Current);
        };
        Ok(match self.mailbox_head(verb, id).await?.copy {
            None => CopyState::Missing,
            Some(copy) if copy.3 < Some(profile_at) || copy.4 < Some(credentials_at) => {
                CopyState::Outdated
            }
            Some(_) => CopyState::Current,
        })
    }

    /// Copies an account into its directory, when the upgrade is finished. It is read in all data
    /// centers, so the copy has every acknowledged change of an older node. The cells keep their
    /// write times, so this can be repeated, and loses against every later change.
    pub(crate) async fn copy_account(&self, verb: Verb, id: AccountId) -> StoreResult<()> {
        let original = self.original(ConsistencyProfile::Heal, verb, id).await?;
        let (Some(profile), Some(credentials), _, Some(profile_at), Some(credentials_at)) =
            original
        else {
            return Ok(());
        };
        let mut change = vec![
            (Cql::PutProfileCopy, row![id, profile, Micros(profile_at)]),
            (
                Cql::PutCredentialsCopy,
                row![id, credentials, Micros(credentials_at)],
            ),
        ];
        change.extend(mark_as_copied(id));
        let (session, deadline) = (&self.session, self.session.deadline(CHANGE_TIMEOUT));
        let copied = session.change_or_fall_back(Fallback::Refused, verb, deadline, change);
        copied.await.map(drop)
    }
}

fn directory_cells(cells: &MailboxCells) -> DirectoryCells {
    let &(bucket, everywhere, life, listed_at, .., imap_since, account) = cells;
    (bucket, everywhere, life, listed_at, imap_since, account)
}

fn mark_as_copied(id: AccountId) -> CqlChange {
    vec![(Cql::PutCopied, row![id, true, Micros(1)])]
}
