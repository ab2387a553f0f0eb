//! Restores messages of a backup into a mailbox that is in use.
//!
//! A restored message is imported as new mail. Its unique ID is a new one, so that mail programs
//! fetch it, and is derived from the previous one, so that a restore from any backup finds it.
//! Only the copy of a damaged message keeps its unique ID (`repair.rs`).

use std::collections::{HashMap, HashSet};

use cassmail_mail::{
    AccountId, Address, Attributes, FlagChange, MaildropEntry, MessageId, SurrogateSize,
    SystemFlag, Uidl, UnixTime,
};
use cassmail_store::directory::AddressEntry;
use cassmail_store::encryption::{KeyId, KeyState, Keyring};
use cassmail_store::sets::{ImportDigest, ImportedMessages};
use cassmail_store::trash::trash_pages;
use cassmail_store::{
    BodyReader, ErrorKind, ReadScope, Store, StoreError, StoreFuture, StoreResult,
};
use futures_util::TryStreamExt as _;
use futures_util::future::join_all;

use super::repair::replacement_time;
use super::{ImportWriter, Importer};
use crate::administration::mail::MessageSummary;
use crate::administration::{AdminResult, AdministrationError};
use crate::mailbox::{import_digest, list_backup};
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
    unique_id: Uidl,
    /// The damaged message of the mailbox that it replaces.
    replaces: Option<&'a MaildropEntry>,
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
        let inbox = account.inbox();
        let mut saved = list_backup(backup, account, inbox).await?;
        let mut trashed = HashMap::new();
        if request.with_trash {
            for entry in trash_pages(backup, inbox).try_concat().await? {
                trashed.insert(entry.key.id, (entry.key, entry.attributes));
                saved.push(entry.message);
            }
            saved.sort_by_key(|entry| entry.id);
        }
        let saved = selected(saved, &request.ids)?;
        let open = |place: usize| match trashed.get(&saved[place].id) {
            Some(&(key, _)) => backup.open_trashed(inbox, key),
            None => backup.open(inbox, saved[place].id),
        };
        let mut attributes = Vec::new();
        for entry in &saved {
            attributes.push(match (trashed.get(&entry.id), backup.folders()) {
                (Some((_, attributes)), _) => attributes.clone(),
                (None, Some(folders)) => folders.attributes(inbox, entry.id).await?,
                (None, None) => Attributes::of_new_mail(),
            });
        }
        let source = SavedMail {
            store: backup,
            entries: &saved,
            attributes: &attributes,
        };
        let outcomes = self.restore_from(address, source, &open, request).await?;

        let message = |(entry, outcome)| BackupMessage {
            summary: MessageSummary::of(entry),
            outcome,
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
    ) -> AdminResult<Vec<RestoreOutcome>> {
        let saved = source.entries;
        let keeps_attributes = has_served_imap(source.store).await?
            || has_served_imap(&*self.administration.store).await?;

        // In this order, a copy that another restore makes meanwhile does not look like a removed
        // one.
        let (mut imported, _) = self.record_imported(address, &[]).await?;
        let (_, entries) = self.administration.contents(address).await?;
        let (account, ..) = self.administration.account(address).await?;
        imported.extend(
            entries
                .iter()
                .chain(saved)
                .filter_map(|entry| import_digest(account, entry)),
        );

        let listed = entries.iter().map(|entry| (entry.uidl(), entry)).collect();
        let (mut outcomes, candidates) = plan(saved, &listed, &imported, request.again);
        let wanted = self.without_intact(account, candidates).await?;

        // Each message has a time of its own, so that they keep their order.
        let now = self.administration.clock.wall().as_micros();
        let restore_copy = |place: usize, unique_id, replaces: Option<MessageId>| async move {
            let received_at = UnixTime::from_micros(now + place as u64);
            let received_at = match (request.is_dry_run, replaces) {
                (true, None) => return dry_outcome(read_first_piece(open(place)).await),
                // A backup often shares the damaged file with the store.
                (true, Some(_)) => return dry_outcome(read_to_end(open(place)).await),
                (false, None) => received_at,
                (false, Some(damaged)) => replacement_time(damaged, received_at),
            };
            let mut message = self.message(address, unique_id, received_at).await?;
            message.surrogate_size = saved[place].surrogate_size.map(SurrogateSize::octets);
            if keeps_attributes {
                message.owner.attributes = source.attributes_of_copy(place);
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
                self.remove_replaced(address, account, &replaced).await?;
            }
        }

        let (_, entries) = self.administration.contents(address).await?;
        self.record_imported(address, &entries).await?;
        Ok(outcomes)
    }

    /// The candidates that the mailbox lacks, and those whose message in the mailbox is damaged.
    async fn without_intact<'a>(
        &self,
        account: AccountId,
        candidates: Vec<WantedMessage<'a>>,
    ) -> AdminResult<Vec<WantedMessage<'a>>> {
        let mut wanted = Vec::new();
        for candidate in candidates {
            let is_wanted = match candidate.replaces {
                Some(listed) => self.is_damaged(account, listed).await?,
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
    pub(super) entries: &'a [MaildropEntry],
    /// The flags and the date of each entry.
    pub(super) attributes: &'a [Attributes],
}

impl SavedMail<'_> {
    /// A restored message keeps its date and its flags, except the one with which the next EXPUNGE
    /// would remove it again.
    fn attributes_of_copy(self, place: usize) -> Attributes {
        let saved = &self.attributes[place];
        Attributes {
            flags: FlagChange::Remove(SystemFlag::Deleted.into()).apply(&saved.flags),
            date: Some(saved.date_of(self.entries[place].id)),
        }
    }
}

/// Only IMAP shows flags and dates. Without it, storing them would just raise the store's format.
async fn has_served_imap(store: &dyn Store) -> StoreResult<bool> {
    match store.folders() {
        Some(folders) => folders.has_served_imap().await,
        None => Ok(false),
    }
}

impl WantedMessage<'_> {
    /// Tries the copies until one can be read, and returns its place and outcome. If none can be
    /// read, the outcome of the first one counts.
    async fn restore_any_copy<F: Future<Output = AdminResult<RestoreOutcome>>>(
        &self,
        restore_copy: &impl Fn(usize, Uidl, Option<MessageId>) -> F,
    ) -> AdminResult<(usize, RestoreOutcome)> {
        let replaces = self.replaces.map(|damaged| damaged.id);
        let mut first_failure = None;
        for &place in &self.places {
            let outcome = restore_copy(place, self.unique_id.clone(), replaces).await?;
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
    saved: &[MaildropEntry],
    listed: &HashMap<Uidl, &'a MaildropEntry>,
    imported: &ImportedMessages,
    again: bool,
) -> (Vec<RestoreOutcome>, Vec<WantedMessage<'a>>) {
    let mut outcomes = Vec::new();
    // A message and its copies all lead to the same unique ID.
    let mut places_by_id = HashMap::<Uidl, Vec<usize>>::new();
    for (place, entry) in saved.iter().enumerate() {
        let (outcome, unique_id) = decide(entry, listed, imported, again);
        let places = places_by_id.entry(unique_id).or_default();
        places.push(place);
        outcomes.push(match places.len() {
            1 => outcome,
            _ => RestoreOutcome::Repeated,
        });
    }

    let mut wanted = Vec::new();
    for (unique_id, places) in places_by_id {
        // Another source may have given the unique ID of an imported message to another one.
        let has_same_size =
            |entry: &&MaildropEntry| places.iter().all(|&place| saved[place].size == entry.size);
        let replaces = listed.get(&unique_id).copied().filter(has_same_size);

        if replaces.is_some() || outcomes[places[0]] == RestoreOutcome::Restored {
            wanted.push(WantedMessage {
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

/// The entries with these IDs; without any, all.
fn selected(mut entries: Vec<MaildropEntry>, ids: &[MessageId]) -> AdminResult<Vec<MaildropEntry>> {
    let saved: HashSet<_> = entries.iter().map(|entry| entry.id).collect();
    if let Some(id) = ids.iter().find(|id| !saved.contains(id)) {
        return Err(AdministrationError::NotInBackup(format!("message {id}")));
    }
    let wanted: HashSet<_> = ids.iter().collect();
    entries.retain(|entry| wanted.is_empty() || wanted.contains(&entry.id));
    Ok(entries)
}

/// Whether a message of a backup is restored, and its unique ID then.
fn decide(
    entry: &MaildropEntry,
    listed: &HashMap<Uidl, &MaildropEntry>,
    imported: &ImportedMessages,
    again: bool,
) -> (RestoreOutcome, Uidl) {
    let (mut unique_id, mut restorations) = (entry.uidl(), 0_u64);
    while !listed.contains_key(&unique_id) {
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
            return (outcome, unique_id);
        }
        restorations += 1;
    }
    (RestoreOutcome::Present, unique_id)
}
