//! Restores messages of a backup into a mailbox that is in use.
//!
//! A restored message is imported as new mail. Its unique ID is a new one, so that mail programs
//! fetch it, and is derived from the previous one, so that a restore from any backup finds it.
//! Only the copy of a damaged message keeps its unique ID (`repair.rs`).
//!
//! Each message returns to its folder (`restored_folders.rs`), unless it was only moved to another.

use std::collections::{HashMap, HashSet};

use cassmail_mail::{
    AccountId, Address, Attributes, FlagChange, FolderKey, FolderName, MaildropEntry, MessageId,
    SurrogateSize, SystemFlag, Uidl, UnixTime,
};
use cassmail_store::directory::AddressEntry;
use cassmail_store::encryption::{KeyId, KeyState, Keyring};
use cassmail_store::folders::FolderList;
use cassmail_store::sets::{ImportDigest, ImportedMessages};
use cassmail_store::trash::trash_pages;
use cassmail_store::{
    BodyReader, ErrorKind, ReadScope, Store, StoreError, StoreFuture, StoreResult,
};
use futures_util::TryStreamExt as _;
use futures_util::future::join_all;

use super::repair::replacement_time;
use super::restored_folders::RestoredFolders;
use super::{ImportWriter, Importer};
use crate::administration::mail::MessageSummary;
use crate::administration::{AdminResult, AdministrationError};
use crate::mailbox::{
    FiledMessage, import_digest, list_backup, list_other_folders, with_attributes,
};
use crate::trial_read::{read_first_piece, read_to_end};

/// Messages that are made durable at once.
const MAX_CONCURRENT_COMMITS: usize = 16;

/// Which messages of a backup are restored.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "switches of a command")]
pub struct RestoreRequest {
    /// Their IDs; without any, all that the mailbox does not have.
    pub ids: Vec<MessageId>,
    /// Whether messages are restored that were restored before, and removed since then.
    pub again: bool,
    /// Whether the mail of a removed account with the same address is wanted.
    pub from_removed_account: bool,
    /// Whether the messages in the trash of the backup count, too.
    pub with_trash: bool,
    /// Whether nothing is changed.
    pub is_dry_run: bool,
}

/// A message of a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupMessage {
    /// The message as the backup lists it.
    pub summary: MessageSummary,
    /// What became of it.
    pub outcome: RestoreOutcome,
    /// The folder into which it is restored; none for the INBOX.
    pub folder: Option<FolderName>,
}

/// What became of a message of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestoreOutcome {
    /// The message was restored now, or would be without a dry run.
    Restored,
    /// The mailbox has it, without damage.
    Present,
    /// The message was restored before, and removed since then.
    RemovedAgain,
    /// The backup cannot read it.
    Damaged,
    /// The message needs this key, which is not in the key file.
    MissingKey(KeyId),
    /// It was deleted from the source meanwhile.
    Gone,
    /// The source has another copy of the message, whose outcome counts.
    Repeated,
}

/// A message of the source that the mailbox lacks, or has only damaged.
struct WantedMessage<'a> {
    folder: FolderKey,
    unique_id: Uidl,
    /// The damaged message of the mailbox that it replaces.
    replaces: Option<&'a FiledMessage>,
    /// The places of the message and of its copies in the source, oldest first.
    places: Vec<usize>,
}

impl Importer {
    /// Restores the messages of a backup that a mailbox no longer has, and says what became of
    /// each. If one of the requested messages is not in the backup, none is restored.
    pub async fn restore(
        &self,
        address: &Address,
        backup: &dyn Store,
        request: &RestoreRequest,
    ) -> AdminResult<Vec<BackupMessage>> {
        let account = self.account_in(backup, address, request).await?;
        let folders = FolderList::read(backup, account, ReadScope::Local).await?;

        let mut saved = Vec::new();
        let mut trashed = HashMap::new();
        for folder in folders.keys() {
            let entries = list_backup(backup, account, folder).await?;
            saved.extend(with_attributes(backup, folder, entries).await?);
            if request.with_trash {
                for entry in trash_pages(backup, folder).try_concat().await? {
                    trashed.insert((folder, entry.key.id), entry.key);
                    saved.push(FiledMessage::of_trash(folder, entry));
                }
            }
        }
        saved.sort_by_key(|message| message.entry.id);

        let (saved, others) = selected(saved, &request.ids)?;
        let open = |place: usize| {
            let FiledMessage { folder, entry, .. } = &saved[place];
            match trashed.get(&(*folder, entry.id)) {
                Some(&key) => backup.open_trashed(*folder, key),
                None => backup.open(*folder, entry.id),
            }
        };
        let source = SavedMail {
            store: backup,
            folders: &folders,
            messages: &saved,
            others: &others,
        };
        let outcomes = self.restore_from(address, source, &open, request).await?;

        let message = |(message, (outcome, folder)): (&FiledMessage, _)| BackupMessage {
            summary: MessageSummary::of(message),
            outcome,
            folder,
        };
        Ok(saved.iter().zip(outcomes).map(message).collect())
    }

    /// Restores the messages of `source` that the mailbox lacks. `open` takes their places.
    pub(super) async fn restore_from<'a>(
        &self,
        address: &Address,
        source: SavedMail<'_>,
        open: &(dyn Fn(usize) -> StoreFuture<'a, Box<dyn BodyReader>> + Sync),
        request: &RestoreRequest,
    ) -> AdminResult<Vec<(RestoreOutcome, Option<FolderName>)>> {
        let saved = source.messages;
        // Only IMAP shows flags and dates. Without it, storing them would just raise the format.
        let keeps_attributes = source.store.folders().has_served_imap().await?
            || self
                .administration
                .store
                .folders()
                .has_served_imap()
                .await?;

        // In this order, a copy that another restore makes meanwhile does not look like a removed
        // one.
        let (mut imported, _) = self.record_imported(address, &[]).await?;
        let (account, ..) = self.administration.account(address).await?;
        let (folders, current) = self.current_mail(address, account).await?;
        let digest = |message: &FiledMessage| import_digest(account, &message.entry);
        imported.extend(current.iter().chain(saved).filter_map(digest));

        let mut destinations = RestoredFolders::new(source.folders, folders);
        let listed = CurrentMail::new(&current, source);
        let (mut outcomes, candidates) =
            plan(source, &destinations, &listed, &imported, request.again);
        let wanted = self.without_intact(candidates).await?;

        let store = (!request.is_dry_run).then_some(&*self.administration.store);
        let mut folder_names = vec![None; saved.len()];
        for message in &wanted {
            destinations.prepare(store, message.folder).await?;
            for &place in &message.places {
                folder_names[place] = destinations.name_of(message.folder);
            }
        }

        // Each message has a time of its own, so that they keep their order.
        let now = self.administration.clock.wall().as_micros();
        let restore_copy = |place: usize, folder, unique_id, replaces| async move {
            let received_at = UnixTime::from_micros(now + place as u64);
            let received_at = match (request.is_dry_run, replaces) {
                (true, None) => return dry_outcome(read_first_piece(open(place)).await),
                // A backup often shares the damaged file with the store.
                (true, Some(_)) => return dry_outcome(read_to_end(open(place)).await),
                (false, None) => received_at,
                (false, Some(damaged)) => replacement_time(damaged, received_at),
            };
            let mut message = self.message(address, unique_id, received_at).await?;
            message.owner.folder = folder;
            message.surrogate_size = saved[place].entry.surrogate_size.map(SurrogateSize::octets);
            if keeps_attributes {
                message.owner.attributes = attributes_of_copy(&saved[place]);
            }
            self.restore_message(open(place), message).await
        };

        // A dry run opens messages only if they may lack their keys, or share the damage.
        let has_damage = wanted.iter().any(|message| message.replaces.is_some());
        if !request.is_dry_run || has_damage || may_lack_keys(source.store).await {
            for group in wanted.chunks(MAX_CONCURRENT_COMMITS) {
                let mut restores = Vec::new();
                for message in group {
                    restores.push(message.restore_any_copy(&restore_copy));
                }

                let mut replaced = Vec::new();
                for (message, result) in group.iter().zip(join_all(restores).await) {
                    let (place, outcome) = result?;
                    outcomes[message.places[0]] = RestoreOutcome::Repeated;
                    outcomes[place] = outcome;
                    if outcome == RestoreOutcome::Restored && !request.is_dry_run {
                        replaced.extend(message.replaces);
                    }
                }
                self.remove_replaced(address, &replaced).await?;
            }
        }

        let (_, current) = self.current_mail(address, account).await?;
        let entries: Vec<_> = current.into_iter().map(|message| message.entry).collect();
        self.record_imported(address, &entries).await?;
        Ok(outcomes.into_iter().zip(folder_names).collect())
    }

    /// The folders of an account, and their mail as its owner sees it.
    async fn current_mail(
        &self,
        address: &Address,
        account: AccountId,
    ) -> AdminResult<(FolderList, Vec<FiledMessage>)> {
        let store = &*self.administration.store;
        let (_, entries) = self.administration.contents(address).await?;
        let mut mail = with_attributes(store, account.inbox(), entries).await?;

        let folders = self.administration.folder_list(account).await?;
        mail.extend(list_other_folders(store, &folders).await?);
        Ok((folders, mail))
    }

    /// The candidates that the mailbox lacks, and those whose message in the mailbox is damaged.
    async fn without_intact<'a>(
        &self,
        candidates: Vec<WantedMessage<'a>>,
    ) -> AdminResult<Vec<WantedMessage<'a>>> {
        let mut wanted = Vec::new();
        for candidate in candidates {
            let is_wanted = match candidate.replaces {
                Some(listed) => self.is_damaged(listed).await?,
                None => true,
            };
            if is_wanted {
                wanted.push(candidate);
            }
        }
        Ok(wanted)
    }

    /// The account in the backup: the same one under any address, or else, on request, a
    /// removed one that had its address. That may have been another person.
    async fn account_in(
        &self,
        backup: &dyn Store,
        address: &Address,
        request: &RestoreRequest,
    ) -> AdminResult<AccountId> {
        let (account, profile, _) = self.administration.account(address).await?;
        if backup.account(account).await?.is_some() {
            return Ok(account);
        }
        let Some(AddressEntry::Account { id, .. }) = backup.resolve(profile.address).await? else {
            let what = format!("account {address}");
            return Err(AdministrationError::NotInBackup(what));
        };
        let address = address.clone();
        match self.administration.store.account(id).await? {
            Some((now, _)) => Err(AdministrationError::RenamedSinceBackup(
                address,
                now.address,
            )),
            None if request.from_removed_account => Ok(id),
            None => Err(AdministrationError::RemovedSinceBackup(address)),
        }
    }

    async fn restore_message(
        &self,
        open: StoreFuture<'_, Box<dyn BodyReader>>,
        mut message: ImportWriter,
    ) -> AdminResult<RestoreOutcome> {
        let mut body = match open.await {
            Ok(body) => body,
            Err(error) => return outcome_of(error),
        };

        loop {
            match body.next().await {
                Ok(Some(piece)) => message.write(piece).await?,
                Ok(None) => break,
                Err(error) => return outcome_of(error),
            }
        }

        self.commit(message).await?;
        Ok(RestoreOutcome::Restored)
    }
}

/// The messages of a backup or of a trash.
#[derive(Clone, Copy)]
pub(super) struct SavedMail<'a> {
    pub(super) store: &'a dyn Store,
    pub(super) folders: &'a FolderList,
    /// The messages that are asked for.
    pub(super) messages: &'a [FiledMessage],
    /// Those that are not.
    pub(super) others: &'a [FiledMessage],
}

/// What a mailbox has, by what a saved message can have in common with it.
struct CurrentMail<'a> {
    by_unique_id: HashMap<(FolderKey, Uidl), &'a FiledMessage>,
    /// Only messages that the source does not have: the others are no successors of anything.
    by_origin: HashMap<MessageId, Vec<&'a FiledMessage>>,
}

impl<'a> CurrentMail<'a> {
    fn new(messages: &'a [FiledMessage], source: SavedMail<'_>) -> Self {
        let saved = source.messages.iter().chain(source.others);
        let saved_ids: HashSet<_> = saved.map(|message| message.entry.id).collect();

        let mut by_unique_id = HashMap::new();
        let mut by_origin = HashMap::<_, Vec<_>>::new();
        for message in messages {
            by_unique_id.insert((message.folder, message.entry.uidl()), message);
            if let Some(origin) = message.attributes.origin
                && !saved_ids.contains(&message.entry.id)
            {
                by_origin.entry(origin).or_default().push(message);
            }
        }
        Self {
            by_unique_id,
            by_origin,
        }
    }

    /// The messages that a saved one may have become by a move. One that is older than the saved
    /// one, or than its removal, is another copy.
    fn successors_of(&self, saved: &FiledMessage) -> impl Iterator<Item = &'a FiledMessage> {
        let is_later = |copy: &&FiledMessage| {
            let is_after = |removed_at| copy.entry.id.minted_at() >= removed_at;
            copy.entry.id > saved.entry.id && saved.removed_at.is_none_or(is_after)
        };
        let copies = self.by_origin.get(&saved.origin()).into_iter().flatten();
        copies.copied().filter(is_later)
    }
}

/// A restored message keeps its date, its origin and its flags, except the one with which the next
/// EXPUNGE would remove it again.
fn attributes_of_copy(saved: &FiledMessage) -> Attributes {
    let undelete = FlagChange::Remove(SystemFlag::Deleted.into());
    Attributes {
        flags: undelete.apply(&saved.attributes.flags),
        ..saved.attributes.of_copy(saved.entry.id)
    }
}

impl WantedMessage<'_> {
    /// Tries the copies until one can be read, and returns its place and outcome. If none can be
    /// read, the outcome of the first one counts.
    async fn restore_any_copy<F: Future<Output = AdminResult<RestoreOutcome>>>(
        &self,
        restore_copy: &impl Fn(usize, FolderKey, Uidl, Option<MessageId>) -> F,
    ) -> AdminResult<(usize, RestoreOutcome)> {
        let replaces = self.replaces.map(|damaged| damaged.entry.id);
        let mut first_failure = None;
        for &place in &self.places {
            let outcome =
                restore_copy(place, self.folder, self.unique_id.clone(), replaces).await?;
            if outcome == RestoreOutcome::Restored {
                return Ok((place, outcome));
            }
            first_failure.get_or_insert((place, outcome));
        }
        Ok(first_failure.expect("a wanted message has a place"))
    }
}

/// Decides which messages to restore, and which to replace in case they are damaged. The outcomes
/// assume that every message can be read.
fn plan<'a>(
    source: SavedMail<'_>,
    destinations: &RestoredFolders<'_>,
    listed: &CurrentMail<'a>,
    imported: &ImportedMessages,
    again: bool,
) -> (Vec<RestoreOutcome>, Vec<WantedMessage<'a>>) {
    let saved = source.messages;
    let decide = |message: &FiledMessage| {
        let folder = destinations.key_for(message.folder);
        let is_listed = |id: &Uidl| listed.by_unique_id.contains_key(&(folder, id.clone()));
        let (outcome, unique_id, restorations) = decide(&message.entry, is_listed, imported, again);

        // A move leaves nothing in the trash, unless its copy may be lost. So only a message that
        // was restored can have moved on.
        let may_be_moved = outcome != RestoreOutcome::Present
            && (message.removed_at.is_none() || restorations > 0);
        (outcome, (folder, unique_id), may_be_moved)
    };
    let all = || source.others.iter().chain(saved);
    let mut decisions: Vec<_> = all().map(decide).collect();

    // Each message of the mailbox stands for one saved message only.
    let mut taken: HashSet<_> = decisions.iter().map(|(_, key, _)| key.clone()).collect();
    let mut moved_to = HashMap::new();
    for (message, (_, key, may_be_moved)) in all().zip(&decisions) {
        if *may_be_moved && !moved_to.contains_key(key) {
            let successors = listed.successors_of(message);
            let mut keys = successors.map(|moved| (moved.folder, moved.entry.uidl()));
            let free = keys.find(|key| taken.insert(key.clone()));
            moved_to.extend(free.map(|free| (key.clone(), free)));
        }
    }
    let decisions = decisions.split_off(source.others.len());

    let mut outcomes = Vec::new();
    // A message and its copies in one folder all lead to the same unique ID.
    let mut places_by_id = HashMap::<(FolderKey, Uidl), Vec<usize>>::new();
    for (place, (outcome, key, _)) in decisions.into_iter().enumerate() {
        let (outcome, key) = match moved_to.get(&key) {
            Some(moved) => (RestoreOutcome::Present, moved.clone()),
            None => (outcome, key),
        };
        let places = places_by_id.entry(key).or_default();
        places.push(place);
        outcomes.push(match places.len() {
            1 => outcome,
            _ => RestoreOutcome::Repeated,
        });
    }

    let mut wanted = Vec::new();
    for (key, places) in places_by_id {
        // Another source may have given the unique ID of an imported message to another one.
        let has_same_size = |own: &&FiledMessage| {
            places
                .iter()
                .all(|&place| saved[place].entry.size == own.entry.size)
        };
        let replaces = listed.by_unique_id.get(&key).copied().filter(has_same_size);

        if replaces.is_some() || outcomes[places[0]] == RestoreOutcome::Restored {
            let (folder, unique_id) = key;
            wanted.push(WantedMessage {
                folder,
                unique_id,
                replaces,
                places,
            });
        }
    }
    wanted.sort_by_key(|message| message.places[0]);
    (outcomes, wanted)
}

/// The outcome in a dry run, from the result of a trial read.
fn dry_outcome(read: StoreResult<()>) -> AdminResult<RestoreOutcome> {
    read.map_or_else(outcome_of, |()| Ok(RestoreOutcome::Restored))
}

/// Turns a read error that concerns only one message into its outcome. Others end the restore.
fn outcome_of(error: StoreError) -> AdminResult<RestoreOutcome> {
    match (error.missing_key(), error.kind()) {
        (Some(id), _) => Ok(RestoreOutcome::MissingKey(id)),
        _ if error.is_damage() => Ok(RestoreOutcome::Damaged),
        (_, ErrorKind::Missing) => Ok(RestoreOutcome::Gone),
        _ => Err(error.into()),
    }
}

/// False if this process has all keys that the store has ever used, also the retired ones.
async fn may_lack_keys(store: &dyn Store) -> bool {
    let keyring = Keyring::of(store);
    match KeyState::read(store, ReadScope::Local).await {
        Ok(state) => state.used.keys().any(|&id| !keyring.contains(id)),
        Err(_) => true,
    }
}

/// The messages with these IDs, or without any all; and the others.
fn selected(
    saved: Vec<FiledMessage>,
    ids: &[MessageId],
) -> AdminResult<(Vec<FiledMessage>, Vec<FiledMessage>)> {
    let known: HashSet<_> = saved.iter().map(|message| message.entry.id).collect();
    if let Some(id) = ids.iter().find(|id| !known.contains(id)) {
        return Err(AdministrationError::NotInBackup(format!("message {id}")));
    }
    let wanted: HashSet<_> = ids.iter().collect();
    let is_wanted =
        |message: &FiledMessage| wanted.is_empty() || wanted.contains(&message.entry.id);
    Ok(saved.into_iter().partition(is_wanted))
}

/// Whether a message of a backup is restored, its unique ID then, and how often it was restored.
fn decide(
    entry: &MaildropEntry,
    is_listed: impl Fn(&Uidl) -> bool,
    imported: &ImportedMessages,
    again: bool,
) -> (RestoreOutcome, Uidl, u64) {
    let (mut unique_id, mut restorations) = (entry.uidl(), 0_u64);
    while !is_listed(&unique_id) {
        // Only what all copies of the message have in common counts: not its ID or time.
        let next = MessageId::of_origin(
            UnixTime::from_micros(0),
            &[
                b"restored",
                &entry.size.to_be_bytes(),
                unique_id.as_str().as_bytes(),
            ],
        );
        unique_id = Uidl::of(next);
        if !imported.contains(&ImportDigest::of(&unique_id)) {
            let is_wanted = restorations == 0 || again;
            let outcome = if is_wanted {
                RestoreOutcome::Restored
            } else {
                RestoreOutcome::RemovedAgain
            };
            return (outcome, unique_id, restorations);
        }
        restorations += 1;
    }
    (RestoreOutcome::Present, unique_id, restorations)
}
