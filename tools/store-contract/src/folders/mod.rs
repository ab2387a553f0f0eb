//! Tests of folders, UIDs and flags, for stores that serve IMAP.
//!
//! UIDs may begin anywhere and have gaps, so the tests only compare them with each other.

mod epoch;
mod filing;
mod flags;
mod refresh;
mod sessions;
mod summaries;
mod uid_lists;

use std::sync::Arc;

use cassmail_mail::{
    AccountId, Attributes, FlagChange, Flags, FolderView, InternalDate, MessageId, Owner, Uid,
    UnixTime,
};
use cassmail_store::Store;
use cassmail_store::folders::{MailFolders, OpenFolder};

pub use self::epoch::*;
pub use self::filing::*;
pub use self::flags::*;
pub use self::refresh::*;
pub use self::sessions::*;
pub use self::summaries::*;
pub use self::uid_lists::*;
use crate::Fixture;
use crate::fixture::{submit, together};
use crate::samples::{STORE_TIMEOUT, hello, owner};

/// A time in 2027.
const NOW: UnixTime = UnixTime::from_secs(1_800_000_000);

/// A verb is cancelled after each number of polls below this one.
const MAX_POLLS: usize = 8;

/// Thousands at once would keep a Cassandra node on a small machine from answering in time.
const MAX_CONCURRENT_DELIVERIES: usize = 100;

impl Fixture {
    /// Opens the INBOX of an account, as a login does.
    async fn open_inbox(&self, account: AccountId) -> Box<dyn OpenFolder> {
        let store = self.store();
        folders(&*store).begin_uids(NOW).await.expect("an epoch");
        let opened = folders(&*store).open_folder(account.inbox()).await;
        opened.expect("an open folder")
    }

    /// This node and another one, both prepared for IMAP.
    async fn two_nodes(&self) -> [Arc<dyn Store>; 2] {
        let nodes = [self.store(), self.other_node().await];
        for node in &nodes {
            folders(&**node).begin_uids(NOW).await.expect("an epoch");
        }
        nodes
    }

    /// The view that a new session gets.
    async fn view(&self, account: AccountId) -> FolderView {
        FolderView::clone(&self.open_inbox(account).await.latest())
    }

    async fn change_flags(&self, account: AccountId, ids: &[MessageId], change: FlagChange) {
        let store = self.store();
        let changing =
            folders(&*store).change_flags(account.inbox(), ids.to_vec(), change, STORE_TIMEOUT);
        changing.await.expect("changed flags");
    }

    async fn attributes(&self, account: AccountId, id: MessageId) -> Attributes {
        let store = self.store();
        let attributes = folders(&*store).attributes(account.inbox(), id).await;
        attributes.expect("the attributes")
    }

    /// Delivers messages, many at the same time; returns their IDs in order.
    async fn deliver_many(&self, account: AccountId, count: usize) -> Vec<MessageId> {
        let mut deliveries = (0..count).map(|_| {
            let store = self.store();
            let id = self.mint();
            async move {
                let stored = submit(&*store, id, &[hello()], vec![owner(account)]).await;
                stored.expect("a receipt")
            }
        });

        let mut ids = Vec::new();
        while ids.len() < count {
            ids.extend(together(deliveries.by_ref().take(MAX_CONCURRENT_DELIVERIES)).await);
        }
        ids
    }
}

fn folders(store: &dyn Store) -> &dyn MailFolders {
    store.folders()
}

/// The flags whose names are in this text, separated by spaces.
fn flags(names: &str) -> Flags {
    Flags::from_names(names.split_whitespace()).expect("flags")
}

fn add(names: &str) -> FlagChange {
    FlagChange::Add(flags(names))
}

/// The attributes of an uploaded message, with a date before 1970.
fn uploaded(names: &str) -> Attributes {
    Attributes {
        flags: flags(names),
        date: Some(InternalDate { seconds: -86_400 }),
        origin: None,
    }
}

fn owner_with(account: AccountId, attributes: Attributes) -> Owner {
    Owner {
        attributes,
        ..owner(account)
    }
}

/// The IDs of the messages, in the order of their UIDs.
fn ids_of(view: &FolderView) -> Vec<MessageId> {
    let messages = view.messages().iter();
    messages.map(|message| message.entry.id).collect()
}

fn flags_of(view: &FolderView) -> Vec<Flags> {
    let attributes = view.messages().iter().map(|message| &message.attributes);
    attributes
        .map(|attributes| attributes.flags.clone())
        .collect()
}

fn uid_of(view: &FolderView, id: MessageId) -> Option<Uid> {
    let mut messages = view.messages().iter();
    let found = messages.find(|message| message.entry.id == id);
    found.map(|message| message.uid)
}

/// Asserts what a client relies on between two views of one folder (RFC 3501 2.3.1.1).
#[track_caller]
fn assert_follows(earlier: &FolderView, later: &FolderView) {
    assert_eq!(later.validity(), earlier.validity());
    assert!(later.uid_next() >= earlier.uid_next(), "UIDNEXT has fallen");
    assert!(later.messages().is_sorted_by(|a, b| a.uid < b.uid));

    for message in later.messages() {
        let uid = message.uid;
        assert!(uid < later.uid_next(), "UID {uid} is not below UIDNEXT");
        if uid < earlier.uid_next() {
            let named = earlier.get(uid).map(|message| &message.entry);
            assert_eq!(named, Some(&message.entry), "UID {uid} is new or reused");
        }
    }
}

/// Asserts that a later view follows an earlier one, and has all of its UIDs.
#[track_caller]
fn assert_extends(earlier: &FolderView, later: &FolderView) {
    assert_follows(earlier, later);
    for message in earlier.messages() {
        let uid = message.uid;
        assert!(later.get(uid).is_some(), "UID {uid} is gone");
    }
}
