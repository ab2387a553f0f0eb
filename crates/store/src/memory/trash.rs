//! The trash of the store in memory.

use cassmail_mail::{FolderKey, MessageId, Removed};

use super::MemoryStore;
use crate::trash::{Purge, Trash, TrashEntry, TrashKey, TrashTimes};
use crate::{BodyReader, DeliveredBody, ErrorKind, StoreFuture, Timeout, Usage};

impl Trash for MemoryStore {
    fn trash(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        times: TrashTimes,
        _timeout: Timeout,
    ) -> StoreFuture<'_, Removed> {
        self.verb("remove messages", move |data| {
            for message in data.list(folder) {
                let id = message.id;
                if ids.contains(&id)
                    && let Some(listed) = data.listed.remove(&(folder, id))
                {
                    let key = TrashKey { bucket: id, id };
                    let entry = TrashEntry {
                        key,
                        message,
                        attributes: listed.attributes,
                        times,
                    };
                    data.trash.insert((folder, id), (entry, listed.recipient));
                }
            }
            data.announce_change(folder);
            Ok(Removed::asserted_removed(ids.len()))
        })
    }

    fn list_trash(
        &self,
        folder: FolderKey,
        before: Option<TrashKey>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<TrashEntry>> {
        self.verb("list the trash", move |data| {
            let entries = data
                .trash
                .iter()
                .filter(|((owner, _), _)| *owner == folder)
                .rev()
                .map(|(_, (entry, _))| entry)
                .filter(|entry| before.is_none_or(|key| entry.key < key))
                .take(limit)
                .cloned()
                .collect();
            Ok(entries)
        })
    }

    fn open_trashed(
        &self,
        folder: FolderKey,
        key: TrashKey,
    ) -> StoreFuture<'_, Box<dyn BodyReader>> {
        self.verb("open the message", move |data| {
            let (_, recipient) = data
                .trash
                .get(&(folder, key.id))
                .ok_or(ErrorKind::Missing)?;
            let body = DeliveredBody::new(data.stored_body(key.id)?, recipient.as_ref());
            Ok(Box::new(body) as Box<dyn BodyReader>)
        })
    }

    fn purge<'a>(&'a self, folder: FolderKey, selection: Purge<'a>) -> StoreFuture<'a, Usage> {
        self.verb("purge the trash", move |data| {
            let messages: Vec<_> = data
                .trash
                .extract_if(.., |(owner, _), (entry, _)| {
                    *owner == folder && selection.selects(entry.key.id, entry.times)
                })
                .map(|(_, (entry, _))| entry.message)
                .collect();

            data.drop_unowned_bodies();
            Ok(Usage::of(&messages))
        })
    }
}
