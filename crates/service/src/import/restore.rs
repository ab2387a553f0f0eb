//! Restores messages of a backup or of the trash into a mailbox that is in use.
//!
//! A restored message is imported as new mail. Its unique ID is a new one, so that mail programs
//! fetch it, and is derived from the previous one, so that a restore from any backup finds it.
//! Only the copy of a damaged message keeps its unique ID (`repair.rs`).
//!
//! Each message returns to its folder (`restored_folders.rs`), unless it was only moved to another.

use cassmail_mail::{
    AccountId, Address, Attributes, FlagChange, FolderKey, FolderName, MessageId, SurrogateSize,
    SystemFlag, Uidl, UnixTime,
};
use cassmail_store::encryption::{KeyId, KeyState, Keyring};
use cassmail_store::folders::FolderList;
use cassmail_store::{
    BodyReader, ErrorKind, ReadScope, Store, StoreError, StoreFuture, StoreResult,
};
use futures_util::future::join_all;

use super::repair::replacement_time;
use super::restore_plan::{CurrentMail, SavedMail, WantedMessage, plan};
use super::restored_folders::RestoredFolders;
use super::{ImportWriter, Importer};
use crate::administration::AdminResult;
use crate::mailbox::{FiledMessage, import_digest, list_other_folders, with_attributes};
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

impl Importer {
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
