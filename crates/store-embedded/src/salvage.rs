//! Builds a new index from the segment files, for a store whose index is lost.
//!
//! All messages that were not cleaned away are listed again, including removed ones. Passwords are
//! lost: accounts that can be recognized are created again without one, in their old generation, so
//! that they keep their mail; an account is recognized if one of its messages names its address in
//! the envelope. Mail of other accounts is kept until an account with the same address is created.
//!
//! Folders, flags, UIDs and the dates of uploads are lost: the segments know only the account of a
//! message. So all of its mail goes into one folder, which has a new UIDVALIDITY.
//!
//! An account that was renamed is recognized by its first address, and gets that again. If a later
//! account has it, the account gets the address that its newest message names.
//!
//! Mail for other servers is queued again, and held: the segments do not tell what was sent
//! already.
//!
//! No key is needed for encrypted mail. The segments do not tell which key was current, so new mail
//! is deferred until an administrator has chosen one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Address, FolderKey, FolderName, LocalPart, MessageId, Owner, ReversePath,
    StandardFolder, UnixTime,
};
use cassmail_store::directory::{AddressEntry, Credentials, DomainEntry, Profile};
use cassmail_store::encryption::{CurrentKey, KeyId, UsedKey};
use cassmail_store::folders::{FolderEntry, SUBSCRIBED, UidEpoch};
use cassmail_store::queue::QueueEntry;
use cassmail_store::sets::{ItemSet, first_import_item, import_withdrawals_item};
use cassmail_store::{ListedKind, Record as _, delivered_size, delivered_surrogate_size};
use xxhash_rust::xxh3::xxh3_64;

use crate::OpenError;
use crate::decode::octets;
use crate::disk::{Disk, FolderDisk, SegmentFile, SegmentNumber};
use crate::folder::Folder;
use crate::folders::lost_epoch;
use crate::folders::ownership::ownership_rows;
use crate::format::Format;
use crate::index::{FjallIndex, Index, RowChange, Space};
use crate::item_sets::item_key;
use crate::maildrop_row::MaildropRow;
use crate::queue::{hold, queue_rows};
use crate::recovery;
use crate::rows::{
    MessageRow, account_key, address_key, maildrop_key, message_key, meta, meta_key, record_key,
    segment_key,
};
use crate::segment::{
    Chunk, Damage, Extent, Head, Kind, PREAMBLE_SIZE, Position, ReadError, StoreId, next_header,
    parse_piece, read_header, read_preamble, read_record,
};

/// The result of salvaging a store.
#[derive(Debug, Default)]
pub struct SalvageReport {
    /// Messages that are listed again.
    pub messages: u64,
    /// Messages with a missing or damaged part.
    pub incomplete: u64,
    /// Accounts that were recognized; they need new passwords.
    pub accounts: BTreeSet<Address>,
    /// The number of accounts with mail that were not recognized.
    pub unknown_accounts: u64,
    /// Queue entries for other servers; they are held, since they may have been sent already.
    pub queued: u64,
    /// Whether encryption may have been on, so that new mail is deferred until a key is chosen.
    pub defers_mail: bool,
    /// The IDs of the keys that encrypted messages need.
    pub keys: BTreeSet<KeyId>,
    /// Bytes that could not be decoded.
    pub damage: Vec<Damage>,
    /// The new path of the old index, if there was one.
    pub old_index: Option<PathBuf>,
}

/// The folder into which a salvage puts the mail of each account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SalvageDestination {
    /// The INBOX. A POP3 client that deletes what it fetches would empty an archive from there.
    Inbox,
    /// A new folder with the name [`SALVAGED_FOLDER`], which only IMAP shows.
    Folder,
}

/// The name of the folder of [`SalvageDestination::Folder`].
pub const SALVAGED_FOLDER: &str = "Salvaged";

/// Generations that are tried to recognize an account.
const MAX_GENERATIONS: u64 = 64;

/// Changes that go into one batch.
const MAX_CHANGES_PER_BATCH: usize = 4096;

/// Whether the store in `folder` has served IMAP, so that its mail may be filed; none if the file
/// that says so is lost.
pub fn may_have_mail_folders(folder: &Path) -> Option<bool> {
    let (_, format) = Folder::new(folder).read_format().ok()??;
    Some(format >= Format::IMAP)
}

/// Builds a new index for the store in `folder`; the old one, if any is left, is kept next to it
/// under another name. Blocks until all bodies are read. Loses everything that only the index has,
/// so call [`diagnose`](crate::diagnose) first.
///
/// # Errors
/// The folder cannot be read, another process has it open, or there is nothing to salvage. Then it
/// can be repeated.
pub fn salvage(folder: &Path, destination: SalvageDestination) -> Result<SalvageReport, OpenError> {
    let folder = Folder::new(folder);
    let _lock = folder.lock()?;
    let disk = FolderDisk::new(folder.bodies());
    let mut segments = disk
        .list()
        .map_err(OpenError::file("list", folder.bodies()))?;
    segments.sort_unstable();
    let format_file = folder.read_format();
    let has_used_keys = matches!(format_file, Ok(Some((_, format))) if format.may_have_keys());
    let (store, format) = match format_file {
        Ok(Some(found)) => found,
        Ok(None) | Err(OpenError::BadFormat(_)) => {
            let store = store_of_segments(&disk, &segments);
            let none = || OpenError::other("salvage the store")("no message files found");
            // The segments may have any format, but the new index has no UIDs or flags.
            (store.ok_or_else(none)?, Format::Encryption)
        }
        Err(error) => return Err(error),
    };
    let (format, salvaged_name) = match destination {
        SalvageDestination::Inbox => (format, None),
        SalvageDestination::Folder => (format.with(Format::IMAP), SALVAGED_FOLDER.parse().ok()),
    };
    let old_index = put_aside(&folder)?;
    let index = FjallIndex::open(&folder.index(), 8 * 1024 * 1024)
        .map_err(OpenError::other("create a new index"))?;
    let mut salvage = Salvage {
        disk: &disk,
        store,
        index: &index,
        salvaged_name,
        batch: Vec::new(),
        chunks: BTreeMap::new(),
        live: BTreeMap::new(),
        seen: BTreeSet::new(),
        accounts: BTreeMap::new(),
        report: SalvageReport {
            old_index,
            defers_mail: has_used_keys,
            ..SalvageReport::default()
        },
    };
    salvage.walk_all(&segments, Salvage::note_chunk)?;
    salvage.report.damage.clear();
    salvage.walk_all(&segments, Salvage::list)?;
    salvage.change_import_ids(&segments);
    if format >= Format::IMAP {
        salvage.end_epoch();
    }
    let report = salvage.finish()?;
    // From here on the folder is a store again.
    recovery::create_index(&index, store)?;
    prove_all(&index, &segments)?;
    index.flush();
    Box::new(index).close();
    folder.write_format(store, format)?;
    Ok(report)
}

/// The store that the first readable segment belongs to.
pub(crate) fn store_of_segments(
    disk: &dyn Disk,
    segments: &[(SegmentNumber, u64)],
) -> Option<StoreId> {
    let preamble = |&(segment, _): &(SegmentNumber, u64)| {
        let at = Position { segment, offset: 0 };
        read_preamble(&*disk.open(segment).ok()?, at).ok()
    };
    segments.iter().find_map(preamble)
}

/// Renames the old index; returns its new path.
fn put_aside(folder: &Folder) -> Result<Option<PathBuf>, OpenError> {
    let index = folder.index();
    if !index.exists() {
        return Ok(None);
    }
    let names = (1..).map(|n: u32| folder.path().join(format!("index.lost-{n}")));
    for name in names.take(10_000) {
        if !name.exists() {
            let renamed = std::fs::rename(&index, &name);
            renamed.map_err(OpenError::file("rename", &index))?;
            return Ok(Some(name));
        }
    }
    Err(OpenError::NotNew(folder.path().join("index.lost-10000")))
}

/// Marks all segments as proven, since all of them were just read.
fn prove_all(index: &dyn Index, segments: &[(SegmentNumber, u64)]) -> Result<(), OpenError> {
    let last = segments.last().copied().unwrap_or_default();
    let proven = Position {
        segment: last.0,
        offset: last.1,
    };
    let row = (meta_key(meta::PROVEN), Some(proven.encode().to_vec()));
    index
        .apply(vec![row])
        .and_then(|()| index.sync())
        .map_err(OpenError::other("write the new index"))
}

struct Salvage<'a> {
    disk: &'a dyn Disk,
    store: StoreId,
    index: &'a dyn Index,
    /// The name of the folder that gets the mail; none for the INBOX.
    salvaged_name: Option<FolderName>,
    batch: Vec<RowChange>,
    /// The place of each chunk, by message, attempt and number.
    chunks: BTreeMap<(MessageId, u64, u64), Extent>,
    live: BTreeMap<SegmentNumber, u64>,
    seen: BTreeSet<MessageId>,
    accounts: BTreeMap<AccountId, FoundAccount>,
    report: SalvageReport,
}

/// What the messages tell about an account.
#[derive(Default)]
struct FoundAccount {
    /// The address from which its ID is derived, and its generation there; none if it is not
    /// recognized.
    first: Option<(Address, u64)>,
    oldest: Option<MessageId>,
    /// The newest message that names a recipient, with that.
    newest: Option<(MessageId, Address)>,
    has_imported_mail: bool,
}

impl FoundAccount {
    fn note(&mut self, account: AccountId, id: MessageId, recipient: Option<&Address>) {
        self.oldest = Some(self.oldest.map_or(id, |oldest| oldest.min(id)));
        let Some(recipient) = recipient else {
            return;
        };
        if self.newest.as_ref().is_none_or(|(newest, _)| *newest < id) {
            self.newest = Some((id, recipient.clone()));
        }
        self.guess(account, recipient);
    }

    /// The id of an account is a hash of its address and generation, so a right guess is certain.
    fn guess(&mut self, account: AccountId, address: &Address) {
        if self.first.is_none() {
            self.first = spellings(address).into_iter().find_map(|address| {
                let mut generations = 1..=MAX_GENERATIONS;
                let right = generations.find(|&n| AccountId::of(&address, n) == account)?;
                Some((address, right))
            });
        }
    }

    /// The address that the account had last, if it still got mail when `next` had its first one: a
    /// removed account gets none.
    fn renamed_to(&self, next: &Self) -> Option<Address> {
        let (newest, recipient) = self.newest.as_ref()?;
        let was_there = next.oldest.is_some_and(|oldest| oldest < *newest);
        was_there.then(|| recipient.with_local(recipient.local().to_lowercase()))
    }
}

/// The step of a walk for each record that verified.
type RecordVisitor<'a> =
    fn(&mut Salvage<'a>, Kind, MessageId, Extent, &[u8]) -> Result<(), OpenError>;

impl<'a> Salvage<'a> {
    fn walk_all(
        &mut self,
        segments: &[(SegmentNumber, u64)],
        visit: RecordVisitor<'a>,
    ) -> Result<(), OpenError> {
        for &(segment, length) in segments {
            let file = self.disk.open(segment);
            let file = file.map_err(OpenError::other("open a segment"))?;
            self.walk(&file, segment, length, visit)?;
        }
        Ok(())
    }

    /// Goes from header to header. After damage, it searches for the next header: a header includes
    /// its own position, so no other data can be mistaken for one.
    fn walk(
        &mut self,
        file: &Arc<dyn SegmentFile>,
        segment: SegmentNumber,
        length: u64,
        visit: RecordVisitor<'a>,
    ) -> Result<(), OpenError> {
        let mut at = Position {
            segment,
            offset: octets(PREAMBLE_SIZE),
        };
        loop {
            let found = match read_header(&**file, self.store, at) {
                Ok(header) => Some((at, header)),
                Err(_) => next_header(&**file, self.store, at, length)
                    .map_err(OpenError::other("read a segment"))?,
            };
            let Some((place, header)) = found else {
                return Ok(());
            };
            if place != at {
                let damage = Damage::new(at, "the bytes up to the next record are damaged");
                self.report.damage.push(damage);
            }
            let extent = Extent {
                segment,
                offset: place.offset,
                length: header.length(),
            };
            match read_record(&**file, self.store, extent) {
                Ok((header, payload)) => {
                    self.report.keys.extend(key_of(header.kind, &payload));
                    visit(self, header.kind, header.id, extent, &payload)?;
                }
                Err(ReadError::Damaged(damage)) => self.report.damage.push(damage),
                Err(ReadError::Read(_, error)) => {
                    return Err(OpenError::other("read a segment")(error));
                }
            }
            at = extent.end();
        }
    }

    /// Remembers where a chunk is.
    #[expect(
        clippy::unnecessary_wraps,
        reason = "a visit may fail, this one cannot"
    )]
    fn note_chunk(
        &mut self,
        kind: Kind,
        id: MessageId,
        extent: Extent,
        payload: &[u8],
    ) -> Result<(), OpenError> {
        if kind == Kind::Chunk
            && let Some(chunk) = Chunk::parse(payload)
        {
            self.chunks
                .insert((id, chunk.attempt, chunk.number), extent);
        }
        Ok(())
    }

    /// Lists a message only once: the cleaner may have left two copies of it.
    fn list(
        &mut self,
        kind: Kind,
        id: MessageId,
        extent: Extent,
        payload: &[u8],
    ) -> Result<(), OpenError> {
        if kind != Kind::Head || self.seen.contains(&id) {
            return Ok(());
        }
        let head = Head::parse(payload);
        let extents = head.as_ref().and_then(|h| self.extents(id, extent, h));
        let Some((head, extents)) = head.zip(extents) else {
            self.report.incomplete += 1;
            return Ok(());
        };
        self.seen.insert(id);
        self.report.messages += 1;
        for extent in &extents {
            *self.live.entry(extent.segment).or_default() += extent.length;
        }
        let mut entries = QueueEntry::of_message(id, &head.delivery, head.size);
        entries.iter_mut().for_each(hold);
        self.report.queued += octets(entries.len());
        for (key, value) in queue_rows(&head.delivery, &entries) {
            self.put(key, value);
        }
        let reverse_path = head.delivery.reverse_path;
        // Of several entries for a mail folder, the first one was used for the delivery.
        let mut owners: Vec<Owner> = Vec::new();
        for owner in head.delivery.owners {
            if owners.iter().all(|other| other.folder != owner.folder) {
                owners.push(owner);
            }
        }
        let row = MessageRow {
            owners: octets(owners.len()) + u64::from(!entries.is_empty()),
            size: head.size,
            hash: head.hash,
            extents,
        };
        self.put(message_key(id), row.encode());
        for owner in owners {
            let account = AccountId::from_key(owner.folder.to_key());
            let folder = self.destination_of(account);
            let found = self.accounts.entry(account).or_default();
            found.note(account, id, owner.recipient.as_ref());
            found.has_imported_mail |= owner.uidl.is_some();
            if let (None, ReversePath::Mailbox(own)) = (&owner.recipient, &reverse_path) {
                found.guess(account, own);
            }
            let listed = MaildropRow {
                size: delivered_size(head.size, owner.recipient.as_ref()),
                surrogate_size: delivered_surrogate_size(
                    head.size,
                    head.delivery.surrogate_size,
                    owner.recipient.as_ref(),
                ),
                recipient: owner.recipient,
                imported_uidl: owner.uidl.filter(|_| folder.is_inbox()),
                uid: None,
                attributes: owner.attributes,
                body: None,
            };
            self.put(maildrop_key(folder, id), listed.encode());
        }
        self.write_when(MAX_CHANGES_PER_BATCH)
    }

    /// The folder that gets the mail of an account. The first message creates it.
    fn destination_of(&mut self, account: AccountId) -> FolderKey {
        let Some(name) = self.salvaged_name.clone() else {
            return account.inbox();
        };
        let folder = FolderKey::new(account, StandardFolder::FIRST_OTHER_SERIAL, &name);
        if self.accounts.contains_key(&account) {
            return folder;
        }

        let subscription = item_key(&ItemSet::Subscriptions(account), name.as_str());
        self.put(subscription, SUBSCRIBED.to_vec());
        let entry = item_key(&ItemSet::MailFolders(account), &folder.to_string());
        self.put(entry, FolderEntry::named(name).encode());
        for (key, value) in ownership_rows(account, folder) {
            self.put(key, value);
        }
        folder
    }

    /// Makes imports use other IDs from now on. Imported mail has left its folders, and a new
    /// import would otherwise take its messages for stored, and list none.
    fn change_import_ids(&mut self, segments: &[(SegmentNumber, u64)]) {
        // The lost number counted from zero, or from the hash of an earlier salvage.
        let withdrawals = xxh3_64(format!("{segments:?}").as_bytes());
        for account in self.accounts_with_imports() {
            let (name, value) = import_withdrawals_item(withdrawals);
            self.put(item_key(&ItemSet::ImportOrigins(account), &name), value);
        }
    }

    /// Records that clients may know UIDs that are lost, also under the UIDVALIDITY of an import.
    fn end_epoch(&mut self) {
        let (key, value) = lost_epoch();
        self.put(key, value);

        for account in self.accounts_with_imports() {
            let (name, value) = first_import_item(UidEpoch(0));
            self.put(item_key(&ItemSet::UidEpochs(account), &name), value);
        }
    }

    fn accounts_with_imports(&self) -> Vec<AccountId> {
        let accounts = self.accounts.iter();
        let imported = accounts.filter(|(_, found)| found.has_imported_mail);
        imported.map(|(&account, _)| account).collect()
    }

    /// The head and the chunks of the same attempt; none if a chunk is missing.
    fn extents(&self, id: MessageId, head_at: Extent, head: &Head) -> Option<Vec<Extent>> {
        let chunk = |number| self.chunks.get(&(id, head.attempt, number)).copied();
        let chunks: Option<Vec<_>> = (0..head.chunks).map(chunk).collect();
        Some([vec![head_at], chunks?].concat())
    }

    fn put(&mut self, key: crate::index::RowKey, value: Vec<u8>) {
        self.batch.push((key, Some(value)));
    }

    fn write_when(&mut self, enough: usize) -> Result<(), OpenError> {
        if self.batch.len() < enough {
            return Ok(());
        }
        let batch = std::mem::take(&mut self.batch);
        let written = self.index.apply(batch);
        written.map_err(OpenError::other("write the new index"))
    }

    fn finish(mut self) -> Result<SalvageReport, OpenError> {
        for (number, live) in std::mem::take(&mut self.live) {
            self.put(segment_key(number), live.to_be_bytes().to_vec());
        }
        self.require_keys();

        // The accounts that have had each address, the last one first.
        let mut of_address: BTreeMap<&Address, BTreeMap<Reverse<u64>, _>> = BTreeMap::new();
        let accounts = std::mem::take(&mut self.accounts);
        for (id, found) in &accounts {
            match &found.first {
                Some((address, generation)) => {
                    let all = of_address.entry(address).or_default();
                    all.insert(Reverse(*generation), (*id, found));
                }
                None => self.report.unknown_accounts += 1,
            }
        }
        for (&address, all) in &of_address {
            let mut next: Option<&FoundAccount> = None;
            for (&Reverse(generation), &(id, found)) in all {
                match next.replace(found) {
                    None => self.create_account(id, address.clone(), generation),
                    Some(next) => match found.renamed_to(next) {
                        Some(other) if !of_address.contains_key(&other) => {
                            self.create_account(id, other, 1);
                        }
                        // Only deliveries show when an account had which address, so this one may
                        // have been renamed. Its mail is kept.
                        _ if found.newest.is_none() || next.newest.is_none() => {
                            self.report.unknown_accounts += 1;
                        }
                        // The account was removed.
                        _ => self.put(account_key(Space::Leaving, id), Vec::new()),
                    },
                }
            }
        }
        self.write_when(0)?;
        Ok(self.report)
    }

    /// Stores the IDs of the keys that were met, and that the current one is unknown.
    fn require_keys(&mut self) {
        self.report.defers_mail |= !self.report.keys.is_empty();
        if !self.report.defers_mail {
            return;
        }

        let mut items = vec![CurrentKey::Unknown.item()];
        items.extend(
            self.report
                .keys
                .iter()
                .map(|&id| UsedKey::default().item(id)),
        );
        for (name, value) in items {
            self.put(item_key(&ItemSet::MailKeys, &name), value);
        }
    }

    /// No login can succeed with these credentials, since no password has this hash.
    fn create_account(&mut self, id: AccountId, address: Address, generation: u64) {
        let domain = address.domain().clone();
        let key = record_key(ListedKind::Domain.into(), domain.as_str());
        self.put(key, DomainEntry::new(domain).encode());
        let entry = AddressEntry::Account { id, generation };
        self.put(address_key(&address), entry.encode());
        let credentials = Credentials::without_password();
        self.put(account_key(Space::Credentials, id), credentials.encode());
        self.report.accounts.insert(address.clone());
        let profile = Profile::new(address, UnixTime::from_micros(0));
        self.put(account_key(Space::Profile, id), profile.encode());
    }
}

/// The ID of the key of the piece in a record; none if the record has no encrypted piece.
fn key_of(kind: Kind, payload: &Bytes) -> Option<KeyId> {
    let start = match kind {
        Kind::Head => Head::body_start(payload)?,
        Kind::Chunk => Chunk::parse(payload).map(|_| Chunk::BODY_START)?,
    };
    parse_piece(&payload.slice(start..))?.key_id()
}

/// How the account's address may be spelled if a sender used `named`: in lower case, without a tag.
fn spellings(named: &Address) -> Vec<Address> {
    let mut locals = vec![named.local().clone(), named.local().to_lowercase()];
    for separator in ['+', '-', '_', '=', '#'] {
        let name = named
            .local()
            .as_str()
            .split(separator)
            .next()
            .unwrap_or_default();
        if let Ok(local) = LocalPart::from_name(name) {
            locals.push(local.to_lowercase());
            locals.push(local);
        }
    }
    locals.dedup();
    locals
        .into_iter()
        .map(|local| named.with_local(local))
        .collect()
}
