//! Imports mailboxes of other servers, so that no mail program downloads a message again.
//!
//! A run begins with the unique IDs of the old mailbox, in its order. [`Importer::begin`] says
//! which messages are missing (`matching.rs`), [`Importer::message`] takes one after the other,
//! each at the time that [`ImportOrder`] gives it, and [`Importer::end`] says what is there now.
//!
//! `folders/` adds the other folders, and what IMAP clients know.
//!
//! Nothing is remembered between these calls. So any node can answer them, and a run that was
//! interrupted is started again: it finds what is there, and continues.

mod collisions;
mod folders;
mod from_backup;
mod from_server;
mod from_trash;
mod inventory;
mod matching;
mod order;
mod repair;
mod restore;
mod restore_plan;
mod restored_folders;
mod source;
mod target;
mod verification;
mod writer;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use cassmail_mail::{
    AccountId, Address, FolderKey, FolderName, MaildropEntry, MessageId, Uidl, UnixTime,
};
use cassmail_store::Usage;
use cassmail_store::directory::{Author, Bound, Profile, Retention};
use cassmail_store::sets::{
    ImportDigest, ImportedMessages, count_import_withdrawal, forget_imported_messages,
    import_origins, imported_messages, put_import_origins, put_imported_messages,
    remove_import_origins, removed_imports,
};
use cassmail_store::traces::EventKind;

use crate::administration::mail::FoundFolder;
use crate::administration::{AdminResult, Administration, AdministrationError};
use crate::mailbox::{Removal, import_digest};
use crate::policy::quota::QuotaUsage;
use crate::policy::retention::RetentionWorker;

use folders::MatchedFolder;
pub use folders::{FolderListPlan, OldFolderList, PlannedFolder};
pub use from_backup::BackupMessage;
pub use from_server::{ImportSink, ServerImport, unique_ids};
pub use from_trash::{TrashRestore, TrashRestoreReport};
use inventory::{Inventory, stored_header};
pub use order::ImportOrder;
pub use restore::{RestoreOutcome, RestoreRequest};
pub use source::{
    OldFolder, OldMailbox, OldMessage, ReusedIds, Vanished, may_be_counter, server_source,
};
pub(crate) use target::ImportTarget;
pub use verification::{ServerDigests, Verification};
pub use writer::ImportWriter;

/// Imports the mail of other servers into mailboxes.
#[derive(Clone)]
pub struct Importer {
    administration: Administration,
    retention_worker: Arc<RetentionWorker>,
}

/// What has to be imported.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImportPlan {
    /// The state of each message, in the order of the list.
    pub messages: Vec<ImportState>,
    /// The places of missing messages whose unique ID belongs to another one, with their new IDs.
    pub renamed: BTreeMap<usize, Uidl>,
    /// The places of messages whose unique ID may belong to another one here. If there are any,
    /// nothing was changed: begin again, with their digests.
    pub unverified: Vec<usize>,
    /// Messages that were removed here, since they are no longer on the list.
    pub removed: usize,
    /// Missing messages that were here with another unique ID until now.
    pub replaced: usize,
    /// Messages that are not on the list either, but stayed: they are many, or came from another
    /// inbox.
    pub doubtful: usize,
    /// The places of messages that count as removed, but may be new: their unique IDs may be
    /// counters, and nothing else is known of the messages that were removed.
    pub uncertain: Vec<usize>,
}

/// The state of a message of the old server in the mailbox here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImportState {
    /// The message has to be imported.
    Missing,
    /// The message is here, with this time of receipt.
    Listed(UnixTime),
    /// The message was imported before and is no longer here: its owner has removed it.
    Removed,
}

/// A mailbox after an import.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportReport {
    /// The messages that are new since the last report.
    pub imported: u64,
    /// All messages of the INBOX.
    pub usage: Usage,
    /// Its limits and usage: an import may exceed a quota.
    pub quota_usage: QuotaUsage,
    /// Messages that retention would remove now if it were not off for this account.
    pub spared: usize,
    /// Whether its owner can fetch mail.
    pub is_open: bool,
    /// The folders that could not get their old UIDs, mostly since they have given their own.
    pub renumbered: Vec<FolderName>,
}

/// Whether an import opens the mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Opening {
    /// Its owner can fetch mail from now on.
    Now,
    /// The mailbox stays as it is.
    Later,
}

/// A message may be this much in the future, in microseconds: messages that follow each other are
/// some time apart, and clocks differ.
const MAX_FUTURE_MICROS: u64 = 3_600_000_000;

impl Importer {
    /// An importer over the same store.
    pub fn new(administration: Administration, retention_worker: Arc<RetentionWorker>) -> Self {
        Self {
            administration,
            retention_worker,
        }
    }

    /// Closes a mailbox until its import has ended, after its owner has logged in to the old server
    /// of the domain.
    pub(crate) async fn close(&self, address: &Address) -> AdminResult<()> {
        let (account, profile, _) = self.administration.account(address).await?;
        if profile.awaits_import && profile.has_old_mailbox {
            return Ok(());
        }
        let change = Profile::AWAITS_IMPORT
            .set(true)
            .and(Profile::HAS_OLD_MAILBOX.set(true));
        self.administration
            .change_profile(account, &profile, change.by(Author::Server))
            .await
    }

    /// Compares a mailbox with the list of a source, and records what comes from there. Messages
    /// that were removed there are removed here, as long as the owner cannot fetch mail from here.
    pub async fn begin(&self, address: &Address, old: &OldMailbox) -> AdminResult<ImportPlan> {
        let (account, profile, _) = self.administration.account(address).await?;
        let store = &*self.administration.store;
        if let Some(folder) = &old.folder {
            let target = self.folder_target(address, &folder.name).await?;
            if !target.key.is_inbox() {
                return self.begin_folder(address, old, folder, target).await;
            }
        }

        let (_, entries) = self.administration.contents(address).await?;
        let (imported, _) = self.record_imported(address, &entries).await?;
        collisions::resolve(&self.administration, account, &imported).await?;
        let origins = import_origins(store, account).await?;
        let here = Inventory::new(store, account, &entries, imported, origins);
        let old = self
            .without_removals_of_filed_mail(account, &profile, old)
            .await?;
        let old = &*old;
        let found = matching::compare(here, old, profile.awaits_import).await?;
        if !found.plan.unverified.is_empty() {
            return Ok(ImportPlan {
                unverified: found.plan.unverified,
                ..ImportPlan::default()
            });
        }
        self.withdraw(address, account.inbox(), &found.withdrawn)
            .await?;
        remove_import_origins(store, account, &found.obsolete_origins).await?;
        put_import_origins(store, account, &found.new_origins).await?;
        put_imported_messages(store, account, &found.adopted.into_iter().collect()).await?;
        let inbox = MatchedFolder {
            account,
            key: account.inbox(),
            is_closed: profile.awaits_import,
            entries: &entries,
            unique_ids: &found.unique_ids,
        };
        self.follow_flags_and_uids(inbox, old).await?;
        Ok(found.plan)
    }

    /// Removes messages so that they are missing, and not removed by their owner: a later run can
    /// import them again.
    async fn withdraw(
        &self,
        address: &Address,
        folder: FolderKey,
        messages: &[(MessageId, ImportDigest)],
    ) -> AdminResult<()> {
        if messages.is_empty() {
            return Ok(());
        }
        let (administration, store) = (&self.administration, &*self.administration.store);
        let inbox = administration.open_path(address.into()).await?;
        let account = inbox.receiver.account;
        let folder = FoundFolder {
            key: folder,
            ..inbox
        };

        let (ids, unique_ids): (Vec<_>, ImportedMessages) = messages.iter().copied().unzip();
        administration.changed(count_import_withdrawal(store, account).await)?;
        forget_imported_messages(store, account, &unique_ids).await?;
        administration
            .remove_found(folder, ids, Removal::Withdrawal)
            .await?;
        Ok(())
    }

    /// Begins a message that the old server has received at this time. The same message at the same
    /// time is stored only once.
    pub async fn message(
        &self,
        address: &Address,
        unique_id: Uidl,
        received_at: UnixTime,
    ) -> AdminResult<ImportWriter> {
        self.message_in(address, None, unique_id, received_at).await
    }

    /// Begins a message for a folder, or for the INBOX.
    async fn message_in(
        &self,
        address: &Address,
        folder: Option<FolderKey>,
        unique_id: Uidl,
        received_at: UnixTime,
    ) -> AdminResult<ImportWriter> {
        let target = self.target(address).await?;
        let folder = folder.unwrap_or(target.account.inbox());
        let now = self.administration.clock.wall();
        let latest = UnixTime::from_micros(now.as_micros() + MAX_FUTURE_MICROS);
        let received_at = received_at.min(latest);
        if folder.is_inbox() && target.may_lose(received_at, now) {
            self.spare(address, received_at).await?;
        }
        let id = target.message_id(received_at, &unique_id);
        let mut writer = self.administration.store.begin(id).await?;
        writer.lower_priority();
        Ok(ImportWriter::new(
            writer,
            address,
            folder,
            unique_id,
            received_at,
        ))
    }

    /// Makes a message durable and lists it. While clients are served, this takes twice as long, so
    /// that they notice little of an import.
    pub async fn commit(&self, message: ImportWriter) -> AdminResult<()> {
        let Administration {
            clock, activity, ..
        } = &self.administration;
        let begun_at = clock.now();
        message.commit().await?;
        let rest = activity.rest(begun_at, clock.now());
        if !rest.is_zero() {
            clock.sleep(rest).await;
        }
        Ok(())
    }

    /// Counts what is there after all messages were sent, and opens the mailbox if that is wanted.
    /// Fails if another import has given the same unique IDs to other messages meanwhile.
    pub async fn end(&self, address: &Address, opening: Opening) -> AdminResult<ImportReport> {
        let (quota_usage, entries) = self.administration.contents(address).await?;
        let (all, imported) = self.record_imported(address, &entries).await?;
        let (account, mut profile, _) = self.administration.account(address).await?;
        if collisions::resolve(&self.administration, account, &all).await? > 0 {
            return Err(AdministrationError::ConcurrentImport(address.clone()));
        }
        self.record_headers(account, &entries).await?;

        let mut renumbered = Vec::new();
        if !profile.awaits_import || opening == Opening::Now {
            renumbered = self
                .hand_over_uids(address, account, profile.awaits_import)
                .await?;
        }
        if profile.awaits_import && opening == Opening::Now {
            // It wins over another node that is just closing the mailbox, whose import is done.
            let change = Profile::AWAITS_IMPORT.set(false);
            self.administration
                .change_profile(account, &profile, change)
                .await?;
            profile.awaits_import = false;
        }
        Ok(ImportReport {
            imported,
            usage: Usage::of(&entries),
            quota_usage,
            spared: self.spared(&profile, &entries).await?,
            is_open: !profile.awaits_import,
            renumbered,
        })
    }

    /// Records which messages were imported: those that are listed, and those that were removed.
    /// Returns all of them, and the number of new ones, which the message trace gets.
    async fn record_imported(
        &self,
        address: &Address,
        entries: &[MaildropEntry],
    ) -> AdminResult<(ImportedMessages, u64)> {
        let (account, profile, _) = self.administration.account(address).await?;
        let store = &*self.administration.store;
        let mut imported = imported_messages(store, account).await?;
        let mut found = removed_imports(store, account).await?;
        found.extend(
            entries
                .iter()
                .filter_map(|entry| import_digest(account, entry)),
        );
        found.retain(|digest| !imported.contains(digest));
        if found.is_empty() {
            return Ok((imported, 0));
        }
        put_imported_messages(store, account, &found).await?;
        let new = found.len() as u64;
        imported.extend(found);
        if let Some(recorder) = &self.administration.recorder {
            let event = EventKind::Imported {
                messages: new,
                account,
                user: profile.address,
            };
            recorder.record(None, event);
        }
        Ok((imported, new))
    }

    /// Records the headers of messages whose unique IDs other sources may use, too: they have to be
    /// told apart also after their owner has removed them.
    async fn record_headers(
        &self,
        account: AccountId,
        entries: &[MaildropEntry],
    ) -> AdminResult<()> {
        let mut counters = HashMap::new();
        for entry in entries {
            if let Some(unique_id) = entry
                .imported_uidl
                .as_deref()
                .filter(|id| may_be_counter(id))
            {
                counters.insert(ImportDigest::of(unique_id), entry);
            }
        }
        if counters.is_empty() {
            return Ok(());
        }
        let store = &*self.administration.store;
        let mut origins = import_origins(store, account).await?;
        origins.retain(|origin| origin.is_inbox && origin.header.is_none());
        for origin in &mut origins {
            if let Some(entry) = counters.get(&origin.message) {
                origin.header = stored_header(store, account.inbox(), entry).await?;
            }
        }
        origins.retain(|origin| origin.header.is_some());
        Ok(put_import_origins(store, account, &origins).await?)
    }

    /// Turns retention off for this account, before it gets a message that would be removed soon:
    /// an import must not cost any mail.
    async fn spare(&self, address: &Address, received_at: UnixTime) -> AdminResult<()> {
        let (account, profile, _) = self.administration.account(address).await?;
        let now = self.administration.clock.wall();
        let of_domain = self.retention_of_domain(&profile).await?;
        let rule = self.retention_worker.rule(of_domain, profile.retention);
        if !rule.is_some_and(|rule| rule.may_remove(received_at, now)) {
            return Ok(());
        }
        let [days, messages, octets] = [Some(Some(Bound::None)); 3];
        let change = crate::administration::accounts::RetentionChange {
            days,
            messages,
            octets,
        }
        .into_change();
        self.administration
            .change_profile(account, &profile, change.by(Author::Server))
            .await
    }

    /// How many messages would be removed if the account had no retention of its own.
    async fn spared(&self, profile: &Profile, entries: &[MaildropEntry]) -> AdminResult<usize> {
        if profile.retention.days != Some(Bound::None) {
            return Ok(0);
        }
        let of_domain = self.retention_of_domain(profile).await?;
        let Some(rule) = self.retention_worker.rule(of_domain, Retention::default()) else {
            return Ok(0);
        };
        let today = self.retention_worker.trusted_clock().check().await?.today;
        Ok(rule.due(entries, today).len())
    }

    async fn retention_of_domain(&self, profile: &Profile) -> AdminResult<Retention> {
        let domain = self.administration.served(profile.address.domain()).await?;
        Ok(domain.retention)
    }
}
