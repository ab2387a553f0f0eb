//! The INBOX of one account, as its IMAP clients use and see it.

use std::sync::Arc;

use cassmail_mail::{
    AccountId, Attributes, FlagChange, Flags, FolderView, IdMinter, InternalDate, MessageId,
    NodeId, Owner, Uid, UidValidity, UnixTime,
};
use cassmail_store::Store;
use cassmail_store::folders::{MailFolders, UidList};

use crate::sample_store::{STORE_TIMEOUT, account, deliver, text, whole};

/// A time in 2027, at which each source begins its epoch.
const SERVED_AT: UnixTime = UnixTime::from_secs(1_800_000_000);

/// All that a client can know of a folder.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ClientCache {
    pub(crate) validity: UidValidity,
    pub(crate) uid_next: Uid,
    /// With the unique ID in place of the message ID, which may differ between stores.
    pub(crate) messages: Vec<(Uid, String, Attributes)>,
}

impl ClientCache {
    fn of(view: &FolderView) -> Self {
        let messages = view.messages().iter().map(|message| {
            let uidl = message.entry.uidl().to_string();
            (message.uid, uidl, message.attributes.clone())
        });
        Self {
            validity: view.validity(),
            uid_next: view.uid_next(),
            messages: messages.collect(),
        }
    }

    /// Asserts that this client drops its cache, or is right to keep it (RFC 3501 2.3.1.1).
    #[track_caller]
    pub(crate) fn assert_not_misled_by(&self, later: &Self) {
        if later.validity != self.validity {
            return;
        }
        assert!(later.uid_next >= self.uid_next, "UIDNEXT has fallen");
        for (uid, uidl, _) in &later.messages {
            let is_known = self
                .messages
                .iter()
                .any(|own| (own.0, &own.1) == (*uid, uidl));
            assert!(is_known || *uid >= self.uid_next, "{uid} is new or reused");
        }
    }
}

/// The INBOX of an account in one store.
pub(crate) struct Inbox {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) account: AccountId,
}

impl Inbox {
    /// Creates an account whose UIDs have gaps and another order than its message IDs. One message
    /// has flags, one a date, and one is shared with an account that keeps its ID in a copy.
    pub(crate) async fn used_in(store: Arc<dyn Store>) -> Self {
        let first_owner = account(&*store, "alice@here.example").await;
        let account = account(&*store, "bob@here.example").await;
        let inbox = Self { store, account };

        let flagged = inbox.deliver(5).await;
        let removed = inbox.deliver(6).await;
        let shared = vec![whole(first_owner, None), whole(account, None)];
        deliver(&*inbox.store, id(7), text(7), shared).await;
        inbox.select().await;

        inbox.upload(1).await;
        let last = inbox.deliver(8).await;
        inbox.select().await;

        inbox.set_flags(flagged, "\\Seen Work").await;
        inbox.remove(removed).await;
        inbox.remove(last).await;
        inbox
    }

    /// The INBOX of the same account in another store.
    pub(crate) fn copy_in(&self, store: &Arc<dyn Store>) -> Self {
        Self {
            store: Arc::clone(store),
            account: self.account,
        }
    }

    pub(crate) fn folders(&self) -> &dyn MailFolders {
        self.store.folders()
    }

    pub(crate) async fn select(&self) -> ClientCache {
        self.folders()
            .begin_uids(SERVED_AT)
            .await
            .expect("an epoch");
        let opened = self.folders().open_folder(self.account.inbox()).await;
        ClientCache::of(&opened.expect("an open folder").latest())
    }

    pub(crate) async fn uid_list(&self) -> UidList {
        let list = self.folders().uid_list(self.account.inbox()).await;
        list.expect("a list")
    }

    /// Delivers the message that has [`id`] of this number.
    pub(crate) async fn deliver(&self, number: u8) -> MessageId {
        let owners = vec![whole(self.account, None)];
        deliver(&*self.store, id(number), text(number.into()), owners).await;
        id(number)
    }

    /// Stores a message with a flag and a date.
    pub(crate) async fn upload(&self, number: u8) {
        let uploaded = Owner {
            attributes: Attributes {
                flags: flags("\\Draft"),
                date: Some(InternalDate { seconds: -1 }),
                origin: None,
            },
            ..whole(self.account, None)
        };
        deliver(
            &*self.store,
            id(number),
            text(number.into()),
            vec![uploaded],
        )
        .await;
    }

    pub(crate) async fn set_flags(&self, id: MessageId, names: &str) {
        let change = FlagChange::Replace(flags(names));
        let inbox = self.account.inbox();
        let changing = self
            .folders()
            .change_flags(inbox, vec![id], change, STORE_TIMEOUT);
        changing.await.expect("changed flags");
    }

    pub(crate) async fn remove(&self, id: MessageId) {
        let removal = self
            .store
            .remove(self.account.inbox(), vec![id], STORE_TIMEOUT);
        let _receipt = removal.await.expect("a removal");
    }
}

/// A message ID that rises with its number.
pub(crate) fn id(number: u8) -> MessageId {
    let time = UnixTime::from_secs(1_700_000_000 + u64::from(number));
    IdMinter::new(NodeId::from_random(1)).mint(time)
}

fn flags(names: &str) -> Flags {
    Flags::from_names(names.split_whitespace()).expect("flags")
}
