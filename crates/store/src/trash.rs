//! The trash: messages that their owners have removed, kept for some days.
//!
//! No body is copied. The row of a message moves, and remains an owner of the body.

use cassmail_mail::{Attributes, FolderKey, MaildropEntry, MessageId, Removed, UnixTime};
use futures_util::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};

use crate::encoding::Decoder;
use crate::sets::ItemSet;
use crate::{
    BodyReader, ErrorKind, ItemSets, Items, ReadScope, StoreError, StoreFuture, StoreResult,
    Timeout, Usage,
};

/// Entries that [`trash_pages`] reads at once.
const PAGE_SIZE: usize = 1000;

/// The keys of [`ItemSet::Trash`]: the days of the server, and whether a domain has had its own.
const DAYS: &str = "days";
const DOMAINS: &str = "domains";

/// When a message was removed, and how long it is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrashTimes {
    /// When the owner removed the message.
    pub removed_at: UnixTime,
    /// The message is not purged before this time, unless an administrator empties the trash.
    pub kept_until: UnixTime,
}

impl TrashTimes {
    /// Encodes the prefix of a stored entry, so that the entry with the later expiry sorts last.
    pub fn encode(self) -> Vec<u8> {
        [self.kept_until, self.removed_at]
            .map(|time| time.as_micros().to_be_bytes())
            .concat()
    }

    /// Decodes the prefix of a stored entry; `None` if the input is too short.
    pub fn decode(decoder: &mut Decoder<'_>) -> Option<Self> {
        Some(Self {
            kept_until: UnixTime::from_micros(decoder.u64()?),
            removed_at: UnixTime::from_micros(decoder.u64()?),
        })
    }
}

/// The place of an entry in the trash of a mail folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TrashKey {
    /// The bucket that had the message; the message ID in a store without buckets.
    pub bucket: MessageId,
    /// The message.
    pub id: MessageId,
}

/// A message in the trash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrashEntry {
    /// The entry's place in the trash.
    pub key: TrashKey,
    /// The message as its mailbox listed it.
    pub message: MaildropEntry,
    /// The flags and the date that the message had.
    pub attributes: Attributes,
    /// When the message was removed, and how long it is kept.
    pub times: TrashTimes,
}

/// Which entries are deleted.
#[derive(Clone, Copy)]
pub enum Purge<'a> {
    /// Entries that have expired by this time. The clock may be wrong, so the function has to
    /// confirm each expiry.
    Expired(UnixTime, &'a (dyn Fn(TrashTimes) -> bool + Sync)),
    /// Entries whose messages were removed before this time.
    RemovedBefore(UnixTime),
    /// The entry of one message.
    Message(MessageId),
    /// All entries.
    All,
}

impl Purge<'_> {
    /// Whether an entry is deleted.
    pub fn selects(self, id: MessageId, times: TrashTimes) -> bool {
        match self {
            Self::Expired(now, is_proven) => times.kept_until <= now && is_proven(times),
            Self::RemovedBefore(time) => times.removed_at < time,
            Self::Message(wanted) => id == wanted,
            Self::All => true,
        }
    }
}

/// The trash of each mail folder. Removing an account also removes the trash of its folder.
pub trait Trash: Send + Sync {
    /// Moves messages of one folder into its trash.
    ///
    /// *Promise*: with the receipt they are never listed again, count for no usage, and are in the
    /// trash, whatever crashes afterwards. It works in a full store. Ids that are not listed are no
    /// error. *Retry*: harmless; an entry may get the later times. *Crash*: each message is listed
    /// or in the trash. *Errors*: `Indeterminate`, as a crash. *Cancel*: as a crash.
    fn trash(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        times: TrashTimes,
        timeout: Timeout,
    ) -> StoreFuture<'_, Removed>;

    /// Lists at most `limit` entries with keys below `before`, fewer only at the end. The highest
    /// key is first, so new mail comes before old mail.
    ///
    /// *Promise*: every entry is seen that was acknowledged before the call, and whose purge has
    /// not begun. *Cancel*: harmless.
    fn list_trash(
        &self,
        folder: FolderKey,
        before: Option<TrashKey>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<TrashEntry>>;

    /// Opens the body of an entry.
    ///
    /// *Promise*: the bytes are those that its owner got. *Errors*: `Missing` after a purge, or if
    /// another node has removed the message permanently at the same time. *Cancel*: harmless.
    fn open_trashed(
        &self,
        folder: FolderKey,
        key: TrashKey,
    ) -> StoreFuture<'_, Box<dyn BodyReader>>;

    /// Deletes entries permanently, and returns their number and size.
    ///
    /// *Promise*: no crash restores them; other owners keep theirs; space is freed later. It works
    /// in a full store. *Retry*: harmless. *Crash*: some may be deleted. *Errors*: as a crash.
    /// Nothing expires unless all data centers answer, since one may know a later date. *Cancel*:
    /// as a crash.
    fn purge<'a>(&'a self, folder: FolderKey, selection: Purge<'a>) -> StoreFuture<'a, Usage>;
}

/// The page that [`trash_pages`] reads next.
enum NextPage {
    First,
    Before(TrashKey),
    End,
}

/// The whole trash of a mail folder, page by page.
pub fn trash_pages(
    store: &dyn Trash,
    folder: FolderKey,
) -> BoxStream<'_, StoreResult<Vec<TrashEntry>>> {
    let read = move |next: NextPage| async move {
        let before = match next {
            NextPage::First => None,
            NextPage::Before(key) => Some(key),
            NextPage::End => return Ok(None),
        };

        let page = store.list_trash(folder, before, PAGE_SIZE).await?;
        let next = page
            .get(PAGE_SIZE - 1)
            .map_or(NextPage::End, |last| NextPage::Before(last.key));
        Ok(Some((page, next)))
    };
    stream::try_unfold(NextPage::First, read).boxed()
}

/// Number and size of the entries that a purge would delete.
pub async fn trash_usage(
    store: &dyn Trash,
    folder: FolderKey,
    selection: Purge<'_>,
) -> StoreResult<Usage> {
    let mut pages = trash_pages(store, folder);
    let mut total = Usage::default();
    while let Some(page) = pages.try_next().await? {
        for entry in page {
            if selection.selects(entry.key.id, entry.times) {
                total = total.plus(Usage::of_one(entry.message.size));
            }
        }
    }
    Ok(total)
}

/// For how many days removed messages are kept, unless their domain has its own days. None if no
/// trash was ever on, so that all are empty.
///
/// The setting is in the store, not in the configuration file: there, a single node with an
/// outdated file would destroy mail.
pub async fn trash_days(store: &dyn ItemSets) -> StoreResult<Option<u16>> {
    let mut items = store.items(ItemSet::Trash, ReadScope::Local).await?;
    items
        .remove(DAYS)
        .map(|days| days.try_into().map(u16::from_be_bytes))
        .or_else(|| items.contains_key(DOMAINS).then_some(Ok(0)))
        .transpose()
        .map_err(|_| StoreError::new(ErrorKind::Corrupt, ItemSet::Trash.read_verb()))
}

/// Sets for how many days removed messages are kept. Durable on return, and harmless to repeat.
pub async fn put_trash_days(store: &dyn ItemSets, days: u16) -> StoreResult<()> {
    let change = Items::from([(DAYS.to_owned(), days.to_be_bytes().to_vec())]);
    ItemSet::Trash.write(store, change).await
}

/// Records that a domain uses the trash. Call it before the domain gets days of its own: nobody
/// purges a trash that was never on.
pub async fn note_domain_trash(store: &dyn ItemSets) -> StoreResult<()> {
    ItemSet::Trash
        .write(store, Items::from([(DOMAINS.to_owned(), vec![1])]))
        .await
}
