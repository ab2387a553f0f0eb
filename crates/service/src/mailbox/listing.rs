//! The one place that removes mail from a mailbox. A removal has four steps:
//!
//! 1. **List** the folder. If it has all mail of its account, the quota takes that as its count.
//! 2. **Record** which of the messages were imported, so that no import brings them back.
//! 3. **Remove** the messages from the store, or move them to the trash.
//! 4. **Correct the quota**: subtract the messages, or after a failure distrust the count.
//!
//! [`Mailboxes`] takes the first step and returns a [`Listing`]. [`Listing::remove`] takes the
//! others. The caller chooses the messages, and reports their removal.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Domain, FolderKey, MaildropEntry, MessageId, Moment, Removed};
use cassmail_store::{InboxListing, MailboxCount, MailboxView, Store, StoreResult, Timeout, Usage};
use cassmail_telemetry::Outcome;
use futures_util::future::ready;
use futures_util::{StreamExt as _, stream};

use super::removed_imports::{ListedImports, hide_second_copies, take_returned};
use crate::policy::quota::{CountBasis, ListedSizes, QuotaLimits, Quotas};
use crate::policy::trash::TrashPolicy;

/// How long a listing waits for the removal of imported messages that have come back.
const RETURNED_REMOVAL_TIMEOUT: Timeout = Timeout(Duration::from_secs(5));

/// At most this many copies of a message that was not accepted are removed at once.
const MAX_CONCURRENT_REMOVALS: usize = 32;

/// Lists the mail folders of a store. Only an INBOX is compared with the records of imports.
#[derive(Clone)]
pub(crate) struct Mailboxes {
    pub(super) store: Arc<dyn Store>,
    pub(super) quotas: Arc<Quotas>,
}

/// The messages of a mailbox at one time, and the means to remove them.
pub(crate) struct Listing {
    mailboxes: Mailboxes,
    account: AccountId,
    folder: FolderKey,
    entries: Vec<MaildropEntry>,
    imports: ListedImports,
    correction: QuotaCorrection,
}

/// How the quota learns of a removal.
enum QuotaCorrection {
    /// The listing has all mail of the account, so its rest is the new count. None if there are no
    /// limits, or the store knows the usage.
    Rest(Option<ListedSizes>),
    /// The account may have other mail, so the sizes of the removed messages are subtracted.
    Subtraction(QuotaLimits, HashMap<MessageId, u64>),
    /// Nothing is needed, as for the originals of a move.
    None,
}

/// Messages that a session knows from a view of its own.
pub(crate) struct KnownMail {
    pub(crate) account: AccountId,
    pub(crate) folder: FolderKey,
    pub(crate) entries: Vec<MaildropEntry>,
    /// None if the quota is not to be corrected.
    pub(crate) limits: Option<QuotaLimits>,
}

/// What becomes of removed messages.
#[derive(Clone, Copy)]
pub(crate) enum Removal<'a> {
    /// The trash keeps them, if it is on for the domain of the account. No import stores them
    /// again.
    ToTrash {
        trash: &'a TrashPolicy,
        domain: &'a Domain,
    },
    /// They never come back.
    Permanent,
    /// An import takes them back, and may store them again.
    Withdrawal,
}

/// What a login has read of a mailbox together with its account. The default is nothing.
#[derive(Default)]
pub(crate) struct LoginReads {
    /// Saves the listing a request to the store.
    pub(super) view: MailboxView,
    /// The stored count of the mailbox, and when it was read.
    pub(super) count: Option<(MailboxCount, Moment)>,
}

impl Mailboxes {
    pub(crate) fn new(store: Arc<dyn Store>, quotas: Arc<Quotas>) -> Self {
        Self { store, quotas }
    }

    /// Lists all that the store has in an INBOX, also what [`Self::list_visible`] hides.
    pub(crate) async fn list_stored(
        &self,
        account: AccountId,
        limits: QuotaLimits,
    ) -> StoreResult<Listing> {
        let basis = self.quotas.before_listing(account);
        let listed = self
            .store
            .list_inbox(account, MailboxView::default())
            .await?;
        Ok(self.count(account, limits, basis, listed))
    }

    /// Like [`Self::list_stored`], for any folder of the account.
    pub(crate) async fn list_folder(
        &self,
        account: AccountId,
        folder: FolderKey,
        limits: QuotaLimits,
    ) -> StoreResult<Listing> {
        if folder.is_inbox() {
            return self.list_stored(account, limits).await;
        }
        Ok(self.listing_of(KnownMail {
            account,
            folder,
            entries: self.store.list(folder).await?,
            limits: Some(limits),
        }))
    }

    /// Lists an INBOX as people see it: with each imported message once, and without those that
    /// were removed from it before. These are removed again, as by their owner. The additional cost
    /// is in proportion to the imported messages that the mailbox has.
    pub(crate) async fn list_visible(
        &self,
        account: AccountId,
        limits: QuotaLimits,
        trash: &TrashPolicy,
        login_reads: LoginReads,
    ) -> StoreResult<Listing> {
        let basis = self.quotas.before_listing(account);
        let listed = visible_entries(&*self.store, account, login_reads.view, Some(trash)).await?;

        if let Some(count) = login_reads.count {
            self.quotas.observe(account, limits, count);
        }
        Ok(self.count(account, limits, basis, listed))
    }

    /// Removes messages without listing their folder.
    pub(crate) async fn remove_known(
        &self,
        mut known: KnownMail,
        removal: Removal<'_>,
        timeout: Timeout,
    ) -> StoreResult<Removed> {
        known.entries.sort_unstable_by_key(|entry| entry.id);
        let ids: Vec<_> = known.entries.iter().map(|entry| entry.id).collect();
        let mut listing = self.listing_of(known);

        let removed = listing.remove(&ids, removal, timeout).await;
        if removed.is_err() {
            // The session goes on, and its user may remove other copies of the messages instead.
            let _ = listing
                .imports
                .unrecord(&*self.store, listing.account)
                .await;
        }
        removed
    }

    /// Makes a listing of an INBOX, which is the count of its account if that has no other mail.
    fn count(
        &self,
        account: AccountId,
        limits: QuotaLimits,
        basis: CountBasis,
        listed: InboxListing,
    ) -> Listing {
        let is_all_mail = !listed.may_have_folders;
        let mut listing = self.listing_of(KnownMail {
            account,
            folder: account.inbox(),
            entries: listed.entries,
            limits: (!is_all_mail).then_some(limits),
        });
        if is_all_mail {
            let sizes = self.quotas.listed(account, limits, basis, &listing.entries);
            listing.correction = QuotaCorrection::Rest(sizes);
        }
        listing
    }

    fn listing_of(&self, known: KnownMail) -> Listing {
        let KnownMail {
            account,
            folder,
            entries,
            limits,
        } = known;
        let is_estimated = self.store.exact_usage(account).is_none();
        let correction = match limits.filter(|limits| is_estimated && !limits.are_none()) {
            Some(limits) => {
                let sizes = entries.iter().map(|entry| (entry.id, entry.size));
                QuotaCorrection::Subtraction(limits, sizes.collect())
            }
            None => QuotaCorrection::None,
        };

        Listing {
            mailboxes: self.clone(),
            account,
            folder,
            imports: ListedImports::of(account, &entries),
            correction,
            entries,
        }
    }
}

impl Listing {
    /// The mail folder that was listed.
    pub(crate) fn folder(&self) -> FolderKey {
        self.folder
    }

    /// The messages as they were listed, in the order of their IDs. Removals do not change them.
    pub(crate) fn entries(&self) -> &[MaildropEntry] {
        &self.entries
    }

    /// Moves the entries out, so that a session has them in memory once. The listing can still
    /// remove their messages.
    pub(crate) fn take_entries(&mut self) -> Vec<MaildropEntry> {
        std::mem::take(&mut self.entries)
    }

    /// Removes listed messages. After an error, some of them may be gone; the call can be repeated.
    pub(crate) async fn remove(
        &mut self,
        ids: &[MessageId],
        removal: Removal<'_>,
        timeout: Timeout,
    ) -> StoreResult<Removed> {
        let removed = self.record_and_remove(ids, removal, timeout).await;

        let quotas = &self.mailboxes.quotas;
        match (&mut self.correction, Outcome::of(&removed)) {
            (QuotaCorrection::Rest(Some(sizes)), outcome) => quotas.removed(sizes, ids, outcome),
            (_, Outcome::Failed) => quotas.distrust(self.account),
            (QuotaCorrection::Subtraction(limits, sizes), _) => {
                let gone = ids.iter().filter_map(|id| sizes.remove(id));
                let usage = gone.map(Usage::of_one).fold(Usage::default(), Usage::plus);
                quotas.subtract(self.account, *limits, usage).await;
            }
            (QuotaCorrection::Rest(None) | QuotaCorrection::None, _) => {}
        }
        removed
    }

    /// Whether the account is known to have no mail besides these messages.
    pub(crate) fn has_all_mail(&self) -> bool {
        matches!(self.correction, QuotaCorrection::Rest(_))
    }

    /// Takes the second step for messages that will be removed permanently in several batches, so
    /// that it costs one write for all of them.
    pub(crate) async fn record_ahead(&mut self, ids: &[MessageId]) -> StoreResult<()> {
        let store = &*self.mailboxes.store;
        let recorded = self.imports.record(store, self.account, ids).await?;
        self.imports.forget(&recorded);
        Ok(())
    }

    async fn record_and_remove(
        &self,
        ids: &[MessageId],
        removal: Removal<'_>,
        timeout: Timeout,
    ) -> StoreResult<Removed> {
        let store = &*self.mailboxes.store;
        match removal {
            Removal::ToTrash { .. } | Removal::Permanent => {
                self.imports.record(store, self.account, ids).await?;
            }
            Removal::Withdrawal => {}
        }

        remove_from_store(store, self.folder, ids.to_vec(), removal, timeout).await
    }
}

/// The entries of [`Mailboxes::list_visible`] for a backup, in which no quota applies.
pub(crate) async fn list_backup(
    backup: &dyn Store,
    account: AccountId,
    folder: FolderKey,
) -> StoreResult<Vec<MaildropEntry>> {
    if !folder.is_inbox() {
        return backup.list(folder).await;
    }
    let listed = visible_entries(backup, account, MailboxView::default(), None).await?;
    Ok(listed.entries)
}

/// Removes the stored copies of a message that was not accepted. That needs no listing: they are
/// not imported, and the delivery settles their quota. A failure can only lead to a second copy.
pub(crate) async fn remove_unaccepted(
    store: &dyn Store,
    stored: Vec<(MessageId, Vec<FolderKey>)>,
    timeout: Timeout,
) {
    let mut removals = Vec::new();
    for (id, owners) in stored {
        for folder in owners {
            removals.push(async move { store.remove(folder, vec![id], timeout).await });
        }
    }

    // Ends early if the whole store is away: the sender waits.
    let results = stream::iter(removals).buffer_unordered(MAX_CONCURRENT_REMOVALS);
    let failures = results.filter(|removed| ready(removed.is_err()));
    failures.take(MAX_CONCURRENT_REMOVALS).count().await;
}

async fn visible_entries(
    store: &dyn Store,
    account: AccountId,
    view: MailboxView,
    trash: Option<&TrashPolicy>,
) -> StoreResult<InboxListing> {
    let mut listed = store.list_inbox(account, view).await?;
    let entries = &mut listed.entries;
    if !entries.iter().any(|entry| entry.is_imported(account)) {
        return Ok(listed);
    }

    let returned = take_returned(store, account, entries).await?;
    if !returned.is_empty() {
        // Their owner may be removing them right now. If this fails, the next listing tries again.
        let _ = remove_returned(store, account, account.inbox(), returned, trash).await;
    }

    hide_second_copies(entries);
    Ok(listed)
}

/// Removes imported messages that have come back. They are recorded already, and not counted.
async fn remove_returned(
    store: &dyn Store,
    account: AccountId,
    folder: FolderKey,
    ids: Vec<MessageId>,
    trash: Option<&TrashPolicy>,
) -> StoreResult<Removed> {
    let found = store.account(account).await?;
    let removal = match trash.zip(found.as_ref()) {
        Some((trash, (profile, _))) => Removal::ToTrash {
            trash,
            domain: profile.address.domain(),
        },
        None => Removal::Permanent,
    };
    remove_from_store(store, folder, ids, removal, RETURNED_REMOVAL_TIMEOUT).await
}

async fn remove_from_store(
    store: &dyn Store,
    folder: FolderKey,
    ids: Vec<MessageId>,
    removal: Removal<'_>,
    timeout: Timeout,
) -> StoreResult<Removed> {
    let trash_times = match removal {
        Removal::ToTrash { trash, domain } => trash.times_for(domain).await?,
        Removal::Permanent | Removal::Withdrawal => None,
    };

    match trash_times {
        Some(times) => store.trash(folder, ids, times, timeout).await,
        None => store.remove(folder, ids, timeout).await,
    }
}
