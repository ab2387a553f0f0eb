//! Folders, UIDs and flags. UID and flags are in the row with which a folder lists a message, so
//! they go with it.
//!
//! | question | file |
//! |---|---|
//! | when does a folder exist? | `ownership.rs` |
//! | why does a MOVE write no body? | `row_copies.rs` |
//! | when does UIDVALIDITY change? | `epoch.rs` |
//! | when does a message get its UID? | `refresh.rs` |
//! | how does a session learn of a change? | `open_folders.rs` |
//! | why does a list of subjects read no bodies? | `summaries.rs` |
//! | how do UIDs move between stores? | `uid_lists.rs` |

mod changed_rows;
mod epoch;
mod open_folders;
pub(crate) mod ownership;
mod refresh;
mod row_copies;
mod summaries;
mod uid_lists;

use std::sync::Arc;
use std::task::{Context, Poll};

use cassmail_mail::{
    AccountId, Attributes, FlagChange, FolderKey, FolderView, MessageId, UnixTime,
};
use cassmail_store::folders::{
    ChangeSignal, MailFolders, OpenFolder, RowCopies, SummaryCache, UidEpoch,
};
use cassmail_store::{ErrorKind, StoreError, StoreFuture, Timeout};

pub(crate) use self::epoch::{lost_epoch, was_used, with_ended_epoch};
pub(crate) use self::open_folders::OpenFolders;
use self::open_folders::SharedFolder;
use self::ownership::{folder_exists, ownership_rows};
use crate::Embedded;
use crate::format::Format;
use crate::maildrop_row::MaildropRow;
use crate::rows::maildrop_key;
use crate::shared::{Shared, Verb, damaged_row, unreadable};
use crate::writer::{Group, StepError};

/// Rows that get their UID or their flags in one step. Deliveries wait for a step.
const MAX_UPDATES_PER_STEP: usize = 500;

impl MailFolders for Embedded {
    fn begin_uids(&self, now: UnixTime) -> StoreFuture<'_, UidEpoch> {
        Box::pin(epoch::begin(&self.shared, now))
    }

    fn has_served_imap(&self) -> StoreFuture<'_, bool> {
        Box::pin(async { epoch::exists(&self.shared) })
    }

    fn create_folder(&self, account: AccountId, folder: FolderKey) -> StoreFuture<'_, ()> {
        const VERB: Verb = "create a folder";
        let step = move |group: &mut Group<'_>| {
            if !folder_exists(&group.batch, account.inbox())? {
                return Err(StepError::MISSING);
            }
            if !folder_exists(&group.batch, folder)? {
                for (key, value) in ownership_rows(account, folder) {
                    group.batch.put(key, value);
                }
            }
            Ok(())
        };
        Box::pin(async move {
            self.shared.raise_format(VERB, Format::IMAP).await?;
            self.write_rows(VERB, step).await
        })
    }

    fn copy_rows(&self, copies: RowCopies) -> Option<StoreFuture<'_, ()>> {
        const VERB: Verb = "copy messages";
        let size = size_of_val(copies.messages.as_slice());
        let lowest_new_uid = self.shared.open_folders.lowest_new_uid();
        let step =
            move |group: &mut Group<'_>| row_copies::copy_rows(group, copies, lowest_new_uid);
        Some(Box::pin(async move {
            self.shared.raise_format(VERB, Format::IMAP).await?;
            self.shared.change(VERB, size, step).await
        }))
    }

    fn open_folder(&self, folder: FolderKey) -> StoreFuture<'_, Box<dyn OpenFolder>> {
        Box::pin(async move {
            let (folder, signal) = self.shared.open_folders.open(folder)?;
            let open = SessionFolder {
                shared: Arc::clone(&self.shared),
                folder,
                signal,
            };

            open.refresh().await?;
            Ok(Box::new(open) as Box<dyn OpenFolder>)
        })
    }

    fn change_flags(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        change: FlagChange,
        _timeout: Timeout,
    ) -> StoreFuture<'_, ()> {
        const VERB: Verb = "change flags";
        Box::pin(async move {
            self.shared.raise_format(VERB, Format::IMAP).await?;

            for (number, portion) in ids.chunks(MAX_UPDATES_PER_STEP).enumerate() {
                let size = size_of_val(portion);
                let portion = portion.to_vec();
                let change = change.clone();
                let step = move |group: &mut Group<'_>| {
                    group.update_listed(folder, &portion, |row| {
                        row.attributes.flags = change.apply(&row.attributes.flags);
                        Ok(())
                    })
                };

                let changed = self.shared.change(VERB, size, step).await;
                changed.map_err(|error| match number {
                    0 => error,
                    _ => StoreError::caused(ErrorKind::Indeterminate, VERB, error),
                })?;
            }
            Ok(())
        })
    }

    fn renumber(&self, folder: FolderKey, ids: Vec<MessageId>) -> StoreFuture<'_, ()> {
        Box::pin(async move {
            for portion in ids.chunks(MAX_UPDATES_PER_STEP) {
                let size = size_of_val(portion);
                let portion = portion.to_vec();
                let step = move |group: &mut Group<'_>| {
                    // That is rare, so the view is read again as a whole.
                    group.note_unknown_change(folder);
                    group.update_listed(folder, &portion, |row| {
                        row.uid = None;
                        Ok(())
                    })
                };
                self.shared.change("renumber messages", size, step).await?;
            }
            Ok(())
        })
    }

    fn attributes(&self, folder: FolderKey, id: MessageId) -> StoreFuture<'_, Attributes> {
        const VERB: Verb = "read the flags of a message";
        Box::pin(async move {
            let snapshot = self.shared.snapshot(VERB)?;
            let missing = || StoreError::new(ErrorKind::Missing, VERB);

            // The rows of a removed account stay until the cleaner reaches them.
            if !folder_exists(&*snapshot, folder).map_err(|error| unreadable(VERB, error))? {
                return Err(missing());
            }

            let (space, key) = maildrop_key(folder, id);
            let value = snapshot.get(space, &key);
            let value = value.map_err(|error| unreadable(VERB, error))?;
            let value = value.ok_or_else(missing)?;
            let row = MaildropRow::decode(&value).ok_or_else(|| damaged_row(VERB))?;
            Ok(row.attributes)
        })
    }

    fn summary_cache(&self) -> &dyn SummaryCache {
        self
    }
}

/// A folder as one session has it open.
struct SessionFolder {
    shared: Arc<Shared>,
    folder: Arc<SharedFolder>,
    signal: Arc<ChangeSignal>,
}

impl OpenFolder for SessionFolder {
    fn refresh(&self) -> StoreFuture<'_, Arc<FolderView>> {
        Box::pin(async {
            self.signal.clear();
            refresh::refresh(&self.shared, &self.folder).await?;
            Ok(self.latest())
        })
    }

    fn latest(&self) -> Arc<FolderView> {
        Arc::clone(&self.folder.view.lock())
    }

    fn epoch(&self) -> UidEpoch {
        self.folder.numbering.epoch
    }

    fn poll_changed(&self, cx: &Context<'_>) -> Poll<()> {
        self.signal.poll(cx)
    }
}

impl Drop for SessionFolder {
    fn drop(&mut self) {
        self.shared.open_folders.close(&self.folder);
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::Flags;

    use super::*;
    use crate::CheckFault;
    use crate::inspect::{StoredFormat, describe};
    use crate::testing::TestStore;

    const NOW: UnixTime = UnixTime::from_secs(1_800_000_000);

    fn stored_row(test: &TestStore, id: MessageId) -> Vec<u8> {
        let (space, key) = maildrop_key(test.account.inbox(), id);
        let snapshot = test.store.shared.snapshot("read").unwrap();
        snapshot.get(space, &key).unwrap().unwrap()
    }

    /// A store with one message that has a UID and the keyword `Work`.
    async fn store_with_flags() -> (TestStore, MessageId) {
        let test = TestStore::open().await;
        let inbox = test.account.inbox();
        let id = test.deliver(b"body").await;
        test.store.begin_uids(NOW).await.unwrap();
        test.store.open_folder(inbox).await.unwrap();

        let change = FlagChange::Add(Flags::from_names(["Work"]).unwrap());
        let timeout = Timeout(std::time::Duration::MAX);
        let changing = test.store.change_flags(inbox, vec![id], change, timeout);
        changing.await.unwrap();
        (test, id)
    }

    #[tokio::test]
    async fn a_row_keeps_its_old_bytes_until_its_folder_is_opened() {
        // The size, no UIDL and no recipient.
        const OLD_ROW: [u8; 3] = [4, 0, 0];
        let test = TestStore::open().await;

        let before = test.deliver(b"body").await;
        test.store.begin_uids(NOW).await.unwrap();
        let after = test.deliver(b"body").await;
        assert_eq!(stored_row(&test, before), OLD_ROW);
        assert_eq!(stored_row(&test, after), OLD_ROW);

        test.store.open_folder(test.account.inbox()).await.unwrap();
        // No surrogate, no presence bits, the UID, no system flags and no keywords.
        assert_eq!(stored_row(&test, after), [4, 0, 0, 0, 0, 2, 0, 0]);
    }

    #[tokio::test]
    async fn an_inspection_shows_the_uid_and_the_flags_of_a_row() {
        let (test, id) = store_with_flags().await;
        let row = stored_row(&test, id);

        let decoded = describe(StoredFormat::MaildropRow, &row).unwrap();
        assert!(decoded.text.contains("Uid(1)"), "{}", decoded.text);
        assert!(decoded.text.contains("Work"), "{}", decoded.text);
        assert_eq!(decoded.encoded, row);
    }

    #[tokio::test]
    async fn a_row_with_damaged_flags_fails_a_refresh_and_the_check() {
        let (test, id) = store_with_flags().await;
        let inbox = test.account.inbox();
        assert!(test.store.check().await.unwrap().faults.is_empty());

        let mut row = stored_row(&test, id);
        row.pop();
        let damage = move |group: &mut Group<'_>| {
            group.batch.put(maildrop_key(inbox, id), row);
            group.note_unknown_change(inbox);
            Ok(())
        };
        test.store.shared.change("damage", 0, damage).await.unwrap();

        let refusal = test.store.open_folder(inbox).await.err().unwrap();
        assert_eq!(refusal.kind(), ErrorKind::Corrupt);
        let faults = test.store.check().await.unwrap().faults;
        assert!(matches!(faults[..], [CheckFault::Row("a mailbox")]));
    }
}
