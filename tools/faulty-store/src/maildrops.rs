//! The mailboxes of a store that injects faults.

use bytes::Bytes;
use cassmail_mail::{AccountId, Delivery, FolderKey, MaildropEntry, MessageId, Removed, Stored};
use cassmail_store::encryption::BodyKey;
use cassmail_store::{
    BodyReader, InboxListing, MailboxView, Maildrops, MessageWriter, StoreFuture, Timeout,
};

use super::{FaultyStore, Script, Verb};

impl Maildrops for FaultyStore {
    fn begin(&self, id: MessageId) -> StoreFuture<'_, Box<dyn MessageWriter>> {
        let begin = self.run(Verb::Begin, self.inner.begin(id));
        Box::pin(async {
            let writer = FaultyWriter {
                inner: begin.await?,
                script: self.script.clone(),
            };
            Ok(Box::new(writer) as Box<dyn MessageWriter>)
        })
    }

    fn list(&self, folder: FolderKey) -> StoreFuture<'_, Vec<MaildropEntry>> {
        self.run(Verb::List, self.inner.list(folder))
    }

    fn list_inbox(&self, account: AccountId, view: MailboxView) -> StoreFuture<'_, InboxListing> {
        self.run(Verb::List, self.inner.list_inbox(account, view))
    }

    fn open(&self, folder: FolderKey, id: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>> {
        let open = self.run(Verb::Open, self.inner.open(folder, id));
        FaultyReader::wrap(open, &self.script)
    }

    fn remove(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        timeout: Timeout,
    ) -> StoreFuture<'_, Removed> {
        let remove = self.inner.remove(folder, ids, timeout);
        self.run(Verb::Remove, remove)
    }
}

struct FaultyWriter {
    inner: Box<dyn MessageWriter>,
    script: Script,
}

impl MessageWriter for FaultyWriter {
    fn write(&mut self, piece: Bytes) -> StoreFuture<'_, ()> {
        Box::pin(self.script.run(Verb::Write, self.inner.write(piece)))
    }

    fn buffered(&self) -> usize {
        self.inner.buffered()
    }

    fn commit(
        self: Box<Self>,
        delivery: Delivery,
        timeout: Timeout,
    ) -> StoreFuture<'static, Stored> {
        let Self { inner, script } = *self;
        let commit = inner.commit(delivery, timeout);
        Box::pin(async move { script.run(Verb::Commit, commit).await })
    }
}

pub(crate) struct FaultyReader {
    inner: Box<dyn BodyReader>,
    script: Script,
}

impl FaultyReader {
    pub(crate) fn wrap<'a>(
        open: StoreFuture<'a, Box<dyn BodyReader>>,
        script: &'a Script,
    ) -> StoreFuture<'a, Box<dyn BodyReader>> {
        Box::pin(async {
            let reader = Self {
                inner: open.await?,
                script: script.clone(),
            };
            Ok(Box::new(reader) as Box<dyn BodyReader>)
        })
    }
}

impl BodyReader for FaultyReader {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(self.script.run(Verb::Next, self.inner.next()))
    }

    fn key(&self) -> Option<BodyKey> {
        self.inner.key()
    }
}
