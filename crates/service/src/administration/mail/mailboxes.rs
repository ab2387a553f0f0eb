//! Lists, shows and removes messages of a mailbox, for administrators.
//!
//! Each call lists the mailbox again and returns a page of it; a body is read piece by piece, as by
//! its owner. Reading the messages of an account leaves a line in the log.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use cassmail_directory::Receiver;
use cassmail_mail::{AccountId, Address, FolderKey, MaildropEntry, MessageId, Uidl, UnixTime};
use cassmail_store::directory::DomainEntry;
use cassmail_store::traces::RemovedBy;
use cassmail_store::{BodyReader, ErrorKind, Records as _, StoreError, Timeout, Usage};
use cassmail_telemetry::event;

use super::FolderPath;
use super::message_header::{MessageHeader, read_fields, read_header};
use crate::administration::{AdminResult, Administration, AdministrationError};
use crate::mailbox::{FiledMessage, Listing, LoginReads, Mailboxes, Removal, with_attributes};
use crate::policy::quota::QuotaUsage;

/// How long a removal may take.
const REMOVAL_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

/// A folder as a whole.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailboxReport {
    /// The address of the account, in the directory's form.
    pub address: Address,
    /// Number and size of its messages.
    pub usage: Usage,
    /// When the oldest message came.
    pub oldest: Option<UnixTime>,
    /// When the newest one came.
    pub newest: Option<UnixTime>,
    /// The limits of its account, and the usage of all folders.
    pub quota_usage: QuotaUsage,
}

/// A message in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageSummary {
    /// Its ID.
    pub id: MessageId,
    /// Its unique ID in POP3.
    pub uidl: Uidl,
    /// The octets that its owner retrieves.
    pub size: u64,
    /// When it came.
    pub came_at: UnixTime,
    /// The ID under which it first arrived, which the trace has; none unless it is a copy.
    pub origin: Option<MessageId>,
}

impl MessageSummary {
    pub(crate) fn of(message: &FiledMessage) -> Self {
        let entry = &message.entry;
        Self {
            id: entry.id,
            uidl: entry.uidl(),
            size: entry.size,
            came_at: entry.id.minted_at(),
            origin: message.attributes.origin,
        }
    }
}

/// A folder with its account.
#[derive(Clone)]
pub(crate) struct FoundFolder {
    /// In the directory's form.
    pub(crate) address: Address,
    pub(crate) receiver: Receiver,
    pub(crate) key: FolderKey,
}

impl Administration {
    /// Number, size and age of the messages in a folder. The stored usage is corrected.
    pub async fn mailbox(&self, path: impl Into<FolderPath<'_>>) -> AdminResult<MailboxReport> {
        let folder = self.open_path(path.into()).await?;
        let mut listing = self.visible_listing(&folder).await?;
        let quota_usage = self.usage_after(folder.receiver, &listing).await?;

        let entries = listing.take_entries();
        let came_at = entries.iter().map(|entry| entry.id.minted_at());
        Ok(MailboxReport {
            address: folder.address,
            usage: Usage::of(&entries),
            oldest: came_at.clone().min(),
            newest: came_at.max(),
            quota_usage,
        })
    }

    /// A page of a mailbox, in the order of its listing, beginning after `after`.
    pub async fn messages(
        &self,
        path: impl Into<FolderPath<'_>>,
        after: Option<MessageId>,
        limit: usize,
    ) -> AdminResult<Vec<MessageSummary>> {
        let folder = self.open_path(path.into()).await?;
        let entries = self.visible_listing(&folder).await?.take_entries();
        let is_behind = |entry: &&MaildropEntry| after.is_none_or(|after| entry.id > after);
        let page = entries.iter().filter(is_behind).take(limit);
        self.summaries(folder.key, page.cloned().collect()).await
    }

    /// A page of a mailbox in the reverse order of its listing, beginning after `after`.
    pub async fn newest_messages(
        &self,
        path: impl Into<FolderPath<'_>>,
        after: Option<MessageId>,
        limit: usize,
    ) -> AdminResult<Vec<MessageSummary>> {
        let folder = self.open_path(path.into()).await?;
        let entries = self.visible_listing(&folder).await?.take_entries();
        let is_older = |entry: &&MaildropEntry| after.is_none_or(|after| entry.id < after);
        let page = entries.iter().rev().filter(is_older).take(limit);
        self.summaries(folder.key, page.cloned().collect()).await
    }

    /// For each message, the decoded values of the first header fields with these names. A message
    /// that was removed meanwhile has none. That leaves one line in the log for all messages.
    pub async fn header_fields(
        &self,
        path: impl Into<FolderPath<'_>>,
        ids: &[MessageId],
        names: &[String],
    ) -> AdminResult<Vec<BTreeMap<String, String>>> {
        let FoundFolder { address, key, .. } = self.open_path(path.into()).await?;
        tracing::info!(event = event::MAILBOX_READ, user = %address, messages = ids.len());
        let mut found = Vec::new();
        for &id in ids {
            found.push(read_fields(self.store.open(key, id), names).await?);
        }
        Ok(found)
    }

    /// A message's header, as its owner retrieves it.
    pub async fn message_header(
        &self,
        path: impl Into<FolderPath<'_>>,
        id: MessageId,
    ) -> AdminResult<MessageHeader> {
        Ok(read_header(self.message(path, id).await?).await?)
    }

    /// Opens a message, as its owner retrieves it.
    pub async fn message(
        &self,
        path: impl Into<FolderPath<'_>>,
        id: MessageId,
    ) -> AdminResult<Box<dyn BodyReader>> {
        let FoundFolder { address, key, .. } = self.open_path(path.into()).await?;
        match self.store.open(key, id).await {
            Ok(body) => {
                tracing::info!(event = event::MAILBOX_READ, user = %address, message.id = %id);
                Ok(body)
            }
            Err(error) => Err(no_such_message(error, &address, id)),
        }
    }

    /// Removes messages permanently; if one of them does not exist, removes none.
    pub async fn remove_messages(
        &self,
        path: impl Into<FolderPath<'_>>,
        ids: Vec<MessageId>,
    ) -> AdminResult<usize> {
        let folder = self.open_path(path.into()).await?;
        self.remove_found(folder, ids, Removal::Permanent).await
    }

    /// Removes messages; if one of them does not exist, removes none.
    pub(crate) async fn remove_found(
        &self,
        folder: FoundFolder,
        mut ids: Vec<MessageId>,
        removal: Removal<'_>,
    ) -> AdminResult<usize> {
        ids.sort_unstable();
        ids.dedup();

        let FoundFolder {
            address,
            receiver,
            key,
        } = folder;
        let account = receiver.account;
        let limits = self.quotas.limits(receiver.quota);
        let mut listing = self.mailboxes().list_folder(account, key, limits).await?;

        let listed: HashSet<_> = listing.entries().iter().map(|entry| entry.id).collect();
        if let Some(missing) = ids.iter().find(|id| !listed.contains(id)) {
            return Err(AdministrationError::NoSuchMessage(address, *missing));
        }

        let is_named = |entry: &&MaildropEntry| ids.binary_search(&entry.id).is_ok();
        let named = listing.entries().iter().filter(is_named).cloned().collect();
        let named = with_attributes(&*self.store, key, named).await?;
        let origins: Vec<_> = named.iter().map(FiledMessage::origin).collect();

        let count = listing
            .remove(&ids, removal, REMOVAL_TIMEOUT)
            .await?
            .count();
        self.record_removed(&origins, account, &address);
        tracing::info!(event = event::MAILBOX_REMOVED, user = %address, messages = count);
        Ok(count)
    }

    /// Tells the trace that these messages were removed.
    pub(crate) fn record_removed(&self, ids: &[MessageId], account: AccountId, user: &Address) {
        if let Some(recorder) = &self.recorder {
            recorder.removed(None, ids, (account, user), RemovedBy::Administrator);
        }
    }

    /// The messages of an INBOX, with the limits and the usage of its account. The stored usage is
    /// corrected.
    pub(crate) async fn contents(
        &self,
        address: &Address,
    ) -> AdminResult<(QuotaUsage, Vec<MaildropEntry>)> {
        let inbox = self.open_path(address.into()).await?;
        let mut listing = self.visible_listing(&inbox).await?;
        let quota_usage = self.usage_after(inbox.receiver, &listing).await?;
        Ok((quota_usage, listing.take_entries()))
    }

    async fn summaries(
        &self,
        folder: FolderKey,
        entries: Vec<MaildropEntry>,
    ) -> AdminResult<Vec<MessageSummary>> {
        let messages = with_attributes(&*self.store, folder, entries).await?;
        Ok(messages.iter().map(MessageSummary::of).collect())
    }

    /// The usage of an account, which a listing of one folder may show already.
    async fn usage_after(&self, receiver: Receiver, listing: &Listing) -> AdminResult<QuotaUsage> {
        if !listing.has_all_mail() {
            return Ok(self.quotas.counted(receiver).await?);
        }
        let limits = self.quotas.limits(receiver.quota);
        let used = Some(Usage::of(listing.entries()));
        Ok(self
            .quotas
            .usage_under(receiver.account, limits, used)
            .await?)
    }

    pub(super) async fn visible_listing(&self, folder: &FoundFolder) -> AdminResult<Listing> {
        let mailboxes = self.mailboxes();
        let account = folder.receiver.account;
        let limits = self.quotas.limits(folder.receiver.quota);
        if !folder.key.is_inbox() {
            return Ok(mailboxes.list_folder(account, folder.key, limits).await?);
        }

        let listing = mailboxes.list_visible(account, limits, &self.trash, LoginReads::default());
        Ok(listing.await?)
    }

    /// Finds the account and the folder of a path.
    pub(crate) async fn open_path(&self, path: FolderPath<'_>) -> AdminResult<FoundFolder> {
        let (address, receiver) = self.receiver(path.address).await?;
        Ok(FoundFolder {
            key: self.folder_keys(receiver.account, path).await?[0],
            address,
            receiver,
        })
    }

    pub(crate) fn mailboxes(&self) -> Mailboxes {
        Mailboxes::new(self.store.clone(), self.quotas.clone())
    }

    /// An account with its quota.
    async fn receiver(&self, address: &Address) -> AdminResult<(Address, Receiver)> {
        let (id, profile, _) = self.account(address).await?;
        let domain = profile.address.domain();
        let entry = self.store.get_record::<DomainEntry>(domain).await?;
        let of_domain = entry.map_or_default(|entry| entry.quota);
        let account: AccountId = id;
        let quota = profile.quota.over(of_domain);
        Ok((profile.address, Receiver::new(account, quota)))
    }
}

fn no_such_message(error: StoreError, address: &Address, id: MessageId) -> AdministrationError {
    if error.kind() == ErrorKind::Missing {
        return AdministrationError::NoSuchMessage(address.clone(), id);
    }
    error.into()
}
