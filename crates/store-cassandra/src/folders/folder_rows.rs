//! The cached rows of one folder, and how its view follows from them.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{FolderMessage, FolderView, MessageId, Uid};

use super::head::Head;
use super::message::{BucketRows, Message, MessageRow};
use crate::mail::listing::MessageLocation;

/// The rows of a folder, as each of its buckets was last read.
#[derive(Default)]
pub(super) struct FolderRows {
    messages: BTreeMap<MessageId, Message>,
    /// The IDs in each bucket.
    buckets: BTreeMap<MessageId, Vec<MessageId>>,
    /// The UID under which the view has a message.
    shown: BTreeMap<MessageId, Uid>,
    /// The messages that the view lacks.
    unnumbered: BTreeSet<MessageId>,
}

/// What has to change in a view.
#[derive(Default)]
pub(super) struct ViewChange {
    /// The messages that lose their UID.
    withdrawn: BTreeSet<MessageId>,
    /// The messages that are new, or differ.
    written: BTreeMap<Uid, FolderMessage>,
    /// Messages that have the UID of another one. Only a restore can leave such rows.
    pub(super) duplicates: Vec<MessageId>,
}

impl ViewChange {
    pub(super) fn is_empty(&self) -> bool {
        self.withdrawn.is_empty() && self.written.is_empty()
    }

    pub(super) fn apply(self, view: &mut FolderView, uid_next: Uid) {
        let written = self.written.into_values().collect();
        view.update(uid_next, &self.withdrawn, written);
    }
}

impl FolderRows {
    pub(super) fn len(&self) -> usize {
        self.messages.len()
    }

    pub(super) fn locations(&self, id: MessageId) -> Vec<MessageLocation> {
        let message = self.messages.get(&id);
        let rows = message.into_iter().flat_map(|message| &message.rows);
        rows.map(MessageRow::location).collect()
    }

    pub(super) fn is_empty_bucket(&self, bucket: MessageId) -> bool {
        self.buckets.get(&bucket).is_none_or(Vec::is_empty)
    }

    pub(super) fn is_unnumbered(&self, id: MessageId) -> bool {
        self.unnumbered.contains(&id)
    }

    /// The messages that the view lacks, in the order of their IDs.
    pub(super) fn unnumbered(&self) -> impl Iterator<Item = &Message> {
        self.unnumbered
            .iter()
            .filter_map(|id| self.messages.get(id))
    }

    /// Whether a cached message, or the UID that it is shown with, is missing in the buckets that
    /// were read.
    pub(super) fn loses_messages_by(&self, read: &BucketRows) -> bool {
        let lacks_uid = |row: &MessageRow| {
            let shown = self.shown.get(&row.location().id);
            shown.is_some_and(|&uid| !row.has_uid(uid))
        };
        read.iter().any(|(bucket, rows)| {
            let found: BTreeSet<_> = rows.iter().map(|row| row.location().id).collect();
            let mut cached = self.buckets.get(bucket).into_iter().flatten();
            cached.any(|id| !found.contains(id)) || rows.iter().any(lacks_uid)
        })
    }

    /// Replaces the buckets that were read after this head, and compares them with the view.
    pub(super) fn update(
        &mut self,
        read: BucketRows,
        head: &Head,
        view: &FolderView,
    ) -> ViewChange {
        let mut touched = BTreeSet::new();
        for (bucket, rows) in read {
            self.replace_bucket(bucket, rows, &mut touched);
        }

        let mut change = ViewChange::default();
        let mut numbered = Vec::new();
        for id in touched {
            self.unnumbered.remove(&id);
            let message = self.messages.get(&id);
            let uid = message.and_then(|message| published_uid(message, head));
            if self.shown.get(&id).is_some_and(|&shown| Some(shown) != uid) {
                self.shown.remove(&id);
                change.withdrawn.insert(id);
            }

            match (message, uid) {
                (Some(message), Some(uid)) => numbered.push(FolderMessage {
                    uid,
                    entry: message.listed().clone().into(),
                    attributes: message.attributes(),
                }),
                (Some(_), None) => _ = self.unnumbered.insert(id),
                (None, _) => {}
            }
        }

        for message in numbered {
            self.show(message, view, &mut change);
        }
        change
    }

    fn show(&mut self, message: FolderMessage, view: &FolderView, change: &mut ViewChange) {
        let id = message.entry.id;
        let stays = |holder: &&FolderMessage| !change.withdrawn.contains(&holder.entry.id);
        let holder = change.written.get(&message.uid);
        match holder.or(view.get(message.uid).filter(stays)) {
            Some(holder) if *holder == message => {}
            Some(holder) if holder.entry.id != id => {
                change.duplicates.extend([holder.entry.id, id]);
                self.unnumbered.insert(id);
            }
            Some(_) | None => {
                self.shown.insert(id, message.uid);
                change.written.insert(message.uid, message);
            }
        }
    }

    /// Adds the IDs of the old and of the new rows to `touched`.
    fn replace_bucket(
        &mut self,
        bucket: MessageId,
        rows: Vec<MessageRow>,
        touched: &mut BTreeSet<MessageId>,
    ) {
        for id in self.buckets.remove(&bucket).unwrap_or_default() {
            touched.insert(id);
            if let Some(message) = self.messages.get_mut(&id) {
                message.rows.retain(|row| row.location().bucket != bucket);
                if message.rows.is_empty() {
                    self.messages.remove(&id);
                }
            }
        }
        if rows.is_empty() {
            return;
        }

        let ids: Vec<_> = rows.iter().map(|row| row.location().id).collect();
        touched.extend(&ids);
        self.buckets.insert(bucket, ids);
        for row in rows {
            let message = self.messages.entry(row.location().id).or_default();
            message.add(row);
        }
    }
}

/// The UID of a message, if it is below UIDNEXT.
fn published_uid(message: &Message, head: &Head) -> Option<Uid> {
    let uid = message.uid(head).filter(|&uid| uid < head.next())?;
    Uid::new(u32::try_from(uid).ok()?)
}
