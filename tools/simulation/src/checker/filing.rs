//! The promises about an account with folders: accepted mail is in some folder until its owner
//! removes it, and only a COPY, or a MOVE that was interrupted or met another, doubles it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{FolderView, Uid, UidValidity};

use super::{Acknowledgement, Message, Verdict, has_text, require};

/// What all names of a folder begin with, however it is renamed. Folders that were created with
/// one name share it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Stem(String);

/// How a client knows a message.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    pub(crate) stem: Stem,
    pub(crate) validity: UidValidity,
    pub(crate) uid: Uid,
}

/// A message in one folder.
#[derive(Debug, Clone)]
pub(crate) struct Instance {
    pub(crate) unique_id: String,
    pub(crate) subject: String,
}

/// What is known of the mail of the account that files it.
#[derive(Default)]
pub(crate) struct FilingLedger {
    by_subject: BTreeMap<String, Filed>,
    /// The unique ID that each UID was shown with.
    names: BTreeMap<Place, String>,
    /// Each DELETE with its end.
    deletions: Vec<(Stem, Duration)>,
    /// The unique IDs whose removal or MOVE has begun.
    touched: BTreeSet<String>,
    /// The unique IDs whose removal was acknowledged.
    removed: BTreeSet<String>,
    /// The acknowledged moves of each unique ID.
    moves: BTreeMap<String, Vec<Acknowledgement>>,
}

/// A message with all its copies.
#[derive(Default)]
struct Filed {
    text: Arc<str>,
    is_accepted: bool,
    /// Whether its owner has begun to remove any copy.
    is_unwanted: bool,
    /// The folders that may have got a copy, and the earliest time of each.
    targets: BTreeMap<Stem, Duration>,
    /// The copies that were acknowledged, each with the time at which its command began.
    copies: Vec<(Place, Duration)>,
    /// How many copies may exist beside the first.
    max_duplicates: usize,
}

impl Stem {
    pub(crate) fn of(name: &str) -> Self {
        Self(name.chars().take_while(char::is_ascii_alphabetic).collect())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

impl FilingLedger {
    fn filed(&mut self, subject: &str) -> &mut Filed {
        self.by_subject.entry(subject.to_owned()).or_default()
    }

    pub(crate) fn offered(&mut self, message: &Message, target: Stem, now: Duration) {
        let filed = self.filed(&message.subject);
        filed.text = Arc::clone(&message.text);
        filed.targets.insert(target, now);
    }

    pub(crate) fn accepted(&mut self, subject: &str) {
        self.filed(subject).is_accepted = true;
    }

    pub(crate) fn shown(&mut self, stem: &Stem, view: &FolderView) -> Verdict {
        for message in view.messages() {
            let place = Place {
                stem: stem.clone(),
                validity: view.validity(),
                uid: message.uid,
            };
            let unique_id = message.entry.uidl().to_string();
            let first = self.names.entry(place.clone()).or_insert(unique_id.clone());
            require(
                *first == unique_id,
                "in no folder, a UID names two messages",
                || format!("{place:?} is both {first} and {unique_id}"),
            )?;
        }
        Ok(())
    }

    /// A COPY begins.
    pub(crate) fn copy_begun(&mut self, original: &Instance, target: &Stem, now: Duration) {
        let filed = self.filed(&original.subject);
        filed.targets.entry(target.clone()).or_insert(now);
        filed.max_duplicates += 1;
    }

    pub(crate) fn move_begun(&mut self, original: &Instance, target: &Stem, now: Duration) {
        self.copy_begun(original, target, now);
        self.touched.insert(original.unique_id.clone());
    }

    pub(crate) fn copied(&mut self, original: &Instance, copy: Place, reply: Acknowledgement) {
        let copies = &mut self.filed(&original.subject).copies;
        copies.push((copy, reply.began_at));
    }

    pub(crate) fn moved(
        &mut self,
        original: &Instance,
        copy: Place,
        reply: Acknowledgement,
    ) -> Verdict {
        self.copied(original, copy, reply);
        self.removed(original);

        let moves = self.moves.entry(original.unique_id.clone()).or_default();
        let mut others = moves.iter();
        require(
            !others.any(|other| other.precedes(reply.data_center, reply.began_at)),
            "a message that was moved cannot be moved again",
            || original.subject.clone(),
        )?;

        moves.push(reply);
        if moves.len() == 1 {
            self.filed(&original.subject).max_duplicates -= 1;
        }
        Ok(())
    }

    pub(crate) fn removal_begun(&mut self, instance: &Instance) {
        self.filed(&instance.subject).is_unwanted = true;
        self.touched.insert(instance.unique_id.clone());
    }

    pub(crate) fn removed(&mut self, instance: &Instance) {
        self.removed.insert(instance.unique_id.clone());
    }

    /// Returns the number for [`FilingLedger::deletion_ended`].
    pub(crate) fn deletion_begun(&mut self, stem: Stem) -> usize {
        self.deletions.push((stem, Duration::MAX));
        self.deletions.len() - 1
    }

    pub(crate) fn deletion_ended(&mut self, number: usize, now: Duration) {
        self.deletions[number].1 = now;
    }

    /// Whether a DELETE may have removed what a folder has got from this time on.
    fn may_be_deleted(&self, stem: &Stem, since: Duration) -> bool {
        let mut deletions = self.deletions.iter();
        deletions.any(|(deleted, ended_at)| deleted == stem && since <= *ended_at)
    }

    /// After healing: checks the texts of all folders, by their unique IDs.
    pub(crate) fn check_all(&self, texts: &BTreeMap<String, String>) -> Verdict {
        let returned = texts.keys().find(|id| self.removed.contains(*id));
        require(
            returned.is_none(),
            "removed mail comes back in no folder",
            || returned.cloned().unwrap_or_default(),
        )?;

        for (subject, filed) in &self.by_subject {
            let is_copy = |text: &&String| has_text(text, &filed.text);
            let count = texts.values().filter(is_copy).count();
            let mut targets = filed.targets.iter();
            let may_be_deleted = targets.any(|(stem, &since)| self.may_be_deleted(stem, since));
            let is_owed = filed.is_accepted && !filed.is_unwanted && !may_be_deleted;

            require(
                count > 0 || !is_owed,
                "accepted mail is in some folder",
                || subject.clone(),
            )?;
            require(
                count <= 1 + filed.max_duplicates,
                "only an interrupted MOVE, or a second one, doubles mail",
                || format!("{subject} is there {count} times"),
            )?;
            self.check_copies(subject, filed, texts)?;
        }
        Ok(())
    }

    /// The removal of its original never takes a copy along.
    fn check_copies(
        &self,
        subject: &str,
        filed: &Filed,
        texts: &BTreeMap<String, String>,
    ) -> Verdict {
        for (place, since) in &filed.copies {
            // No client has seen a copy whose provisional UID was replaced at once.
            let Some(unique_id) = self.names.get(place) else {
                continue;
            };
            let is_owed =
                !self.touched.contains(unique_id) && !self.may_be_deleted(&place.stem, *since);
            let text = texts.get(unique_id);
            require(
                !is_owed || text.is_some_and(|text| has_text(text, &filed.text)),
                "a filed message stays until its owner removes it",
                || format!("{subject} at {place:?}"),
            )?;
        }
        Ok(())
    }
}
