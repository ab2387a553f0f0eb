//! Decides which saved messages a restore brings back, and under which unique IDs.

use std::collections::{HashMap, HashSet};

use cassmail_mail::{FolderKey, MaildropEntry, MessageId, Uidl, UnixTime};
use cassmail_store::Store;
use cassmail_store::folders::FolderList;
use cassmail_store::sets::{ImportDigest, ImportedMessages};

use super::restore::RestoreOutcome;
use super::restored_folders::RestoredFolders;
use crate::mailbox::FiledMessage;

/// A message of the source that the mailbox lacks, or has only damaged.
pub(super) struct WantedMessage<'a> {
    pub(super) folder: FolderKey,
    pub(super) unique_id: Uidl,
    /// The damaged message of the mailbox that it replaces.
    pub(super) replaces: Option<&'a FiledMessage>,
    /// The places of the message and of its copies in the source, oldest first.
    pub(super) places: Vec<usize>,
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
pub(super) struct CurrentMail<'a> {
    by_unique_id: HashMap<(FolderKey, Uidl), &'a FiledMessage>,
    /// Only messages that the source does not have: the others are no successors of anything.
    by_origin: HashMap<MessageId, Vec<&'a FiledMessage>>,
}

impl<'a> CurrentMail<'a> {
    pub(super) fn new(messages: &'a [FiledMessage], source: SavedMail<'_>) -> Self {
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

/// Decides which messages to restore, and which to replace in case they are damaged. The outcomes
/// assume that every message can be read.
pub(super) fn plan<'a>(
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

/// Whether a message of a backup is restored, its unique ID then, and how often it was restored.
fn decide(
    entry: &MaildropEntry,
    is_listed: impl Fn(&Uidl) -> bool,
    imported: &ImportedMessages,
    again: bool,
) -> (RestoreOutcome, Uidl, u64) {
    let mut unique_id = entry.uidl();
    let mut restorations = 0_u64;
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
