//! Reads the rows of a mailbox ahead, for a client that fetches its messages in their order.
//!
//! One check of the account and one scan then replace two lookups for each message. The row of a
//! listed message never changes, so only a removal outdates rows that were read. The writer reports
//! it after it is published and before its caller is answered ([`ReadAhead::forget_removed`]).

use std::collections::VecDeque;
use std::sync::Arc;

use cassmail_mail::{FolderKey, MessageId};
use parking_lot::Mutex;

use crate::folders::ownership::folder_exists;
use crate::index::{Snapshot, go_on_while};
use crate::maildrop_row::MaildropRow;
use crate::rows::{listed_id, maildrop_key};
use crate::writer::ListingChange;

/// Maximum number of mailboxes with rows in memory: each opening of a message searches them.
const MAX_WINDOWS: usize = 64;

/// Rows that one scan reads.
const ROWS_PER_SCAN: usize = 32;

/// The next rows of the mailboxes whose messages were opened last.
#[derive(Debug, Default)]
pub(crate) struct ReadAhead {
    state: Mutex<ReadAheadState>,
}

#[derive(Debug, Default)]
struct ReadAheadState {
    /// The most recently used one is the last.
    windows: VecDeque<Window>,
    /// The number of removals that were reported.
    removals: u64,
}

/// Encoded rows of one mailbox, in the order of their messages.
type Rows = VecDeque<(MessageId, Vec<u8>)>;

/// The rows that follow the message that was opened last.
#[derive(Debug)]
struct Window {
    folder: FolderKey,
    last_opened: MessageId,
    rows: Rows,
}

impl ReadAhead {
    /// The row of a listed message, if an earlier message of its mailbox was opened before it. With
    /// none, the caller has to look it up; that also reports errors of the index.
    pub(crate) fn row(
        &self,
        folder: FolderKey,
        id: MessageId,
        snapshot: impl FnOnce() -> Option<Arc<dyn Snapshot>>,
    ) -> Option<MaildropRow> {
        let (mut window, removals) = self.take_window(folder, id);
        let skipped = window.rows.partition_point(|(listed, _)| *listed < id);
        window.rows.drain(..skipped);
        if window.rows.is_empty() && window.last_opened < id {
            window.rows = scan(&*snapshot()?, folder, id)?;
        }
        window.last_opened = id;
        let row = window.rows.pop_front_if(|(listed, _)| *listed == id);
        self.put_back(window, removals);
        MaildropRow::decode(&row?.1)
    }

    /// Drops the rows of mailboxes from which these published changes removed messages.
    pub(crate) fn forget_removed(&self, changes: &[(FolderKey, ListingChange)]) {
        for (folder, change) in changes {
            if !matches!(change, ListingChange::Added(_) | ListingChange::Updated(_)) {
                let mut state = self.state.lock();
                state.removals = state.removals.wrapping_add(1);
                state.windows.retain(|window| window.folder != *folder);
            }
        }
    }

    /// The window of a mailbox, or a new one at this message; and the number of removals so far.
    fn take_window(&self, folder: FolderKey, id: MessageId) -> (Window, u64) {
        let mut state = self.state.lock();
        let place = state.windows.iter().rposition(|it| it.folder == folder);
        let found = place.and_then(|place| state.windows.remove(place));
        let window = found.unwrap_or_else(|| Window {
            folder,
            last_opened: id,
            rows: Rows::new(),
        });
        (window, state.removals)
    }

    /// Keeps a window, unless a removal was reported since it was taken.
    fn put_back(&self, window: Window, removals: u64) {
        let mut state = self.state.lock();
        if state.removals != removals {
            return;
        }
        if state.windows.len() >= MAX_WINDOWS {
            state.windows.pop_front();
        }
        state.windows.push_back(window);
    }
}

/// The rows of a folder from this message on; none if it does not exist, or on an error.
fn scan(snapshot: &dyn Snapshot, folder: FolderKey, first: MessageId) -> Option<Rows> {
    folder_exists(snapshot, folder)
        .ok()
        .filter(|&exists| exists)?;

    let prefix = folder.to_key();
    let before = u128::from_be_bytes(first.to_key()).checked_sub(1)?;
    let (space, after) = maildrop_key(folder, MessageId::from_key(before.to_be_bytes()));
    let mut rows = Rows::new();
    let scanned = snapshot.scan(space, &prefix, Some(&after), &mut |key, value| {
        rows.extend(listed_id(key).map(|id| (id, value.to_vec())));
        go_on_while(rows.len() < ROWS_PER_SCAN)
    });
    scanned.ok().map(|()| rows)
}

#[cfg(test)]
mod tests {
    use cassmail_store::{Accounts as _, ErrorKind, Maildrops as _, Timeout};

    use super::*;
    use crate::testing::{CountingSnapshot, IndexReads, TestStore};

    async fn store_with(messages: usize) -> (TestStore, Vec<MessageId>) {
        let test = TestStore::open().await;
        let deliveries = (0..messages).map(|_| test.deliver(b"Subject: hello\r\n\r\n"));
        let mut ids = futures_util::future::join_all(deliveries).await;
        ids.sort();
        (test, ids)
    }

    async fn error_of_opening(test: &TestStore, id: MessageId) -> Option<ErrorKind> {
        let opened = test.store.open(test.account.inbox(), id).await;
        opened.err().map(|error| error.kind())
    }

    /// The scans and lookups with which the rows of these messages are read ahead, and how many of
    /// them are found.
    fn read_ahead(test: &TestStore, ids: &[MessageId]) -> (IndexReads, usize) {
        let counting = CountingSnapshot::of(test.store.shared.snapshot("count").unwrap());
        let read_ahead = ReadAhead::default();
        let row =
            |id: &MessageId| read_ahead.row(test.account.inbox(), *id, || Some(counting.clone()));
        let found = ids.iter().filter_map(row).count();
        (counting.reads(), found)
    }

    #[tokio::test]
    async fn only_messages_in_their_order_are_read_ahead() {
        let (test, mut ids) = store_with(1 + 2 * ROWS_PER_SCAN).await;
        let two_scans = IndexReads {
            lookups: 2,
            scans: 2,
        };
        assert_eq!(read_ahead(&test, &ids), (two_scans, ids.len() - 1));
        ids.reverse();
        assert_eq!(read_ahead(&test, &ids), (IndexReads::default(), 0));
    }

    /// The message has a second owner, so that its body stays.
    #[tokio::test]
    async fn a_message_that_is_removed_after_it_was_read_ahead_is_missing() {
        let (test, ids) = store_with(4).await;
        let shared_id = ids[2];
        let sharing = test.store.shared.change("share", 0, move |group| {
            let mut row = group.message(shared_id)?.expect("it is there");
            row.owners += 1;
            group
                .batch
                .put(crate::rows::message_key(shared_id), row.encode());
            Ok(())
        });
        sharing.await.unwrap();
        for &id in &ids[..2] {
            assert_eq!(error_of_opening(&test, id).await, None);
        }
        let timeout = Timeout(std::time::Duration::MAX);
        let removed = test
            .store
            .remove(test.account.inbox(), vec![shared_id], timeout)
            .await;
        assert_eq!(removed.unwrap().count(), 1);
        assert_eq!(
            error_of_opening(&test, shared_id).await,
            Some(ErrorKind::Missing)
        );
        assert_eq!(error_of_opening(&test, ids[3]).await, None);
    }

    #[tokio::test]
    async fn messages_of_an_account_that_is_removed_meanwhile_are_missing() {
        let (test, ids) = store_with(5).await;
        for &id in &ids[..2] {
            assert_eq!(error_of_opening(&test, id).await, None);
        }
        let alice = "alice@example.org".parse().unwrap();
        test.store.remove_account(alice).await.unwrap();
        for &id in &ids[2..] {
            assert_eq!(error_of_opening(&test, id).await, Some(ErrorKind::Missing));
        }
    }

    #[tokio::test]
    async fn rows_that_were_read_during_a_removal_are_not_kept() {
        let (test, ids) = store_with(3).await;
        let (read_ahead, alice) = (ReadAhead::default(), test.account.inbox());
        let overtaken = || {
            read_ahead.forget_removed(&[(alice, ListingChange::Unknown)]);
            test.store.shared.snapshot("read").ok()
        };
        assert_eq!(read_ahead.row(alice, ids[0], || None), None);
        assert!(read_ahead.row(alice, ids[1], overtaken).is_some());
        assert_eq!(read_ahead.row(alice, ids[2], || None), None);
    }

    #[test]
    fn the_number_of_windows_is_limited() {
        let read_ahead = ReadAhead::default();
        for number in 0..=u8::MAX {
            let folder = FolderKey::from_key([number; 16]);
            read_ahead.row(folder, MessageId::from_key([1; 16]), || None);
        }
        assert_eq!(read_ahead.state.lock().windows.len(), MAX_WINDOWS);
    }
}
