//! The IMAP sessions of a process that is killed: they print their UIDs and flags, and the next
//! process must have the same.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{
    AccountId, Attributes, FlagChange, FolderView, InternalDate, MessageId, SystemFlag, UnixTime,
};
use cassmail_store::folders::{MailFolders as _, OpenFolder};
use cassmail_store_embedded::Embedded;

use crate::child::say;
use crate::test_store::STORE_TIMEOUT;

/// The clock stands still: UIDs that follow it would hide a lost UIDNEXT.
pub(crate) const NOW: UnixTime = UnixTime::from_secs(1_800_000_000);

/// Every third message is an upload.
pub(crate) fn attributes_at_commit(id: MessageId) -> Attributes {
    if !id.minted_at().as_micros().is_multiple_of(3) {
        return Attributes::of_new_mail();
    }
    Attributes {
        flags: SystemFlag::Draft.into(),
        date: Some(InternalDate { seconds: 1000 }),
        origin: None,
    }
}

fn marking_as_seen() -> FlagChange {
    FlagChange::Add(SystemFlag::Seen.into())
}

/// Finds the UID of a new message and marks it as seen; prints each step.
pub(crate) async fn read_new_mail(
    store: &Embedded,
    inbox: &dyn OpenFolder,
    account: AccountId,
    id: MessageId,
) {
    let view = inbox.refresh().await.expect("a view");
    let mut messages = view.messages().iter();
    let message = messages.rfind(|message| message.entry.id == id);
    let uid = message.expect("it was acknowledged").uid;
    say(&format!(
        "shown {id} {uid} {} {}",
        view.uid_next(),
        view.validity()
    ));

    say(&format!("flagging {id}"));
    let changing = store.change_flags(account.inbox(), vec![id], marking_as_seen(), STORE_TIMEOUT);
    changing.await.expect("changed flags");
    say(&format!("flagged {id}"));
}

/// What the sessions of all processes were told.
#[derive(Default)]
pub(crate) struct ToldToSessions {
    validity: Option<u32>,
    uid_next: u32,
    uids: BTreeMap<MessageId, u32>,
    ids: BTreeMap<u32, MessageId>,
    flagging: BTreeSet<MessageId>,
    pub(crate) flagged: BTreeSet<MessageId>,
}

impl ToldToSessions {
    /// Takes the words of a line that [`read_new_mail`] has printed.
    pub(crate) fn note(&mut self, verb: &str, id: MessageId, numbers: &[u32]) {
        match (verb, numbers) {
            ("shown", &[uid, uid_next, validity]) => {
                self.note_uid(id, uid);
                self.note_folder(uid_next, validity);
            }
            ("flagging", []) => drop(self.flagging.insert(id)),
            ("flagged", []) => drop(self.flagged.insert(id)),
            other => panic!("{other:?}?"),
        }
    }

    /// Compares with the view after a kill, which later processes have to keep, too.
    pub(crate) fn assert_true(&mut self, view: &FolderView) {
        self.note_folder(view.uid_next().get(), view.validity().0.get());

        for message in view.messages() {
            let id = message.entry.id;
            self.note_uid(id, message.uid.get());

            let is_seen = message.attributes.flags.has(SystemFlag::Seen);
            assert!(is_seen || !self.flagged.contains(&id), "{id} lost a flag");
            assert!(!is_seen || self.flagging.contains(&id), "{id} got a flag");

            let mut expected = attributes_at_commit(id);
            if is_seen {
                expected.flags = marking_as_seen().apply(&expected.flags);
            }
            assert_eq!(message.attributes, expected);
        }
    }

    fn note_uid(&mut self, id: MessageId, uid: u32) {
        assert_eq!(*self.uids.entry(id).or_insert(uid), uid, "the UID of {id}");
        assert_eq!(*self.ids.entry(uid).or_insert(id), id, "the ID of {uid}");
    }

    /// A session prints a view before another one runs, so the views come in their order.
    fn note_folder(&mut self, uid_next: u32, validity: u32) {
        assert_eq!(*self.validity.get_or_insert(validity), validity);
        assert!(uid_next >= self.uid_next, "UIDNEXT has fallen");
        self.uid_next = uid_next;
    }
}
