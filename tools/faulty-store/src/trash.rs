//! The trash of a store that injects faults.

use cassmail_mail::{FolderKey, MessageId, Removed};
use cassmail_store::trash::{Purge, Trash, TrashEntry, TrashKey, TrashTimes};
use cassmail_store::{BodyReader, StoreFuture, Timeout, Usage};

use super::maildrops::FaultyReader;
use super::{FaultyStore, Verb};

impl Trash for FaultyStore {
    fn trash(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        times: TrashTimes,
        timeout: Timeout,
    ) -> StoreFuture<'_, Removed> {
        self.run(Verb::Trash, self.inner.trash(folder, ids, times, timeout))
    }

    fn list_trash(
        &self,
        folder: FolderKey,
        before: Option<TrashKey>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<TrashEntry>> {
        self.run(
            Verb::ListTrash,
            self.inner.list_trash(folder, before, limit),
        )
    }

    fn open_trashed(
        &self,
        folder: FolderKey,
        key: TrashKey,
    ) -> StoreFuture<'_, Box<dyn BodyReader>> {
        let open = self.run(Verb::OpenTrashed, self.inner.open_trashed(folder, key));
        FaultyReader::wrap(open, &self.script)
    }

    fn purge<'a>(&'a self, folder: FolderKey, which: Purge<'a>) -> StoreFuture<'a, Usage> {
        self.run(Verb::Purge, self.inner.purge(folder, which))
    }
}
