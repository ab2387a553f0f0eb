//! The trash of a store that injects faults.

use cassmail_mail::{AccountId, MessageId, Removed};
use cassmail_store::trash::{Purge, Trash, TrashEntry, TrashKey, TrashTimes};
use cassmail_store::{BodyReader, StoreFuture, Timeout, Usage};

use super::maildrops::FaultyReader;
use super::{FaultyStore, Verb};

impl Trash for FaultyStore {
    fn trash(
        &self,
        account: AccountId,
        ids: Vec<MessageId>,
        times: TrashTimes,
        timeout: Timeout,
    ) -> StoreFuture<'_, Removed> {
        self.run(Verb::Trash, self.inner.trash(account, ids, times, timeout))
    }

    fn list_trash(
        &self,
        account: AccountId,
        before: Option<TrashKey>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<TrashEntry>> {
        self.run(
            Verb::ListTrash,
            self.inner.list_trash(account, before, limit),
        )
    }

    fn open_trashed(
        &self,
        account: AccountId,
        key: TrashKey,
    ) -> StoreFuture<'_, Box<dyn BodyReader>> {
        let open = self.run(Verb::OpenTrashed, self.inner.open_trashed(account, key));
        FaultyReader::wrap(open, &self.script)
    }

    fn purge<'a>(&'a self, account: AccountId, which: Purge<'a>) -> StoreFuture<'a, Usage> {
        self.run(Verb::Purge, self.inner.purge(account, which))
    }
}
