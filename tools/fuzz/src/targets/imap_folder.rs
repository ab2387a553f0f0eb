//! A small mail folder in memory, for the handler of an IMAP session.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_imap::{FolderLimit, Refusal};
use cassmail_mail::{
    Attributes, FlagChange, FolderMessage, FolderView, MaildropEntry, MessageId, Uid, UidValidity,
};

/// Maximum number of messages: each `COPY 1:*` doubles them, and a run has to stay short.
const MAX_MESSAGES: usize = 12;

/// The messages of a folder, with their texts.
pub(super) struct Folder {
    view: Arc<FolderView>,
    texts: BTreeMap<Uid, Bytes>,
}

impl Folder {
    /// A folder with these messages, which have no flags.
    pub(super) fn with(texts: &[&[u8]]) -> Self {
        let mut folder = Self {
            view: Arc::new(FolderView::new(UidValidity(NonZeroU32::MIN))),
            texts: BTreeMap::new(),
        };
        for text in texts {
            let added = folder.add(Bytes::copy_from_slice(text), Attributes::of_new_mail());
            added.expect("room in a new folder");
        }
        folder
    }

    pub(super) fn view(&self) -> Arc<FolderView> {
        Arc::clone(&self.view)
    }

    /// None if the message is gone.
    pub(super) fn text(&self, uid: Uid) -> Option<Bytes> {
        self.texts.get(&uid).cloned()
    }

    pub(super) fn add(
        &mut self,
        text: Bytes,
        attributes: Attributes,
    ) -> Result<FolderMessage, Refusal> {
        if self.texts.len() == MAX_MESSAGES {
            return Err(Refusal::Limit(FolderLimit::Messages(MAX_MESSAGES)));
        }

        let uid = self.view.uid_next();
        let entry = MaildropEntry {
            id: MessageId::from_key(u128::from(uid.get()).to_be_bytes()),
            size: text.len() as u64,
            surrogate_size: None,
            imported_uidl: None,
        };
        let message = FolderMessage {
            uid,
            entry,
            attributes,
        };

        // Gaps keep UIDs apart from sequence numbers.
        let uid_next = Uid::new(uid.get() + 1 + uid.get() % 2).expect("a small number");
        Arc::make_mut(&mut self.view).update(uid_next, &BTreeSet::new(), vec![message.clone()]);
        self.texts.insert(uid, text);
        Ok(message)
    }

    /// Returns the UID of the copy; none if the message is gone.
    pub(super) fn copy(&mut self, uid: Uid) -> Result<Option<Uid>, Refusal> {
        let Some((original, text)) = self.view.get(uid).cloned().zip(self.text(uid)) else {
            return Ok(None);
        };
        Ok(Some(self.add(text, original.attributes)?.uid))
    }

    /// Returns the message as it was before; none if it is gone.
    pub(super) fn change_flags(&mut self, uid: Uid, change: &FlagChange) -> Option<FolderMessage> {
        let before = self.view.get(uid)?.clone();
        let mut after = before.clone();
        after.attributes.flags = change.apply(&before.attributes.flags);

        let uid_next = self.view.uid_next();
        Arc::make_mut(&mut self.view).update(uid_next, &BTreeSet::new(), vec![after]);
        Some(before)
    }

    pub(super) fn remove(&mut self, uid: Uid) {
        let Some(removed) = self.view.get(uid).map(|message| message.entry.id) else {
            return;
        };

        let uid_next = self.view.uid_next();
        Arc::make_mut(&mut self.view).update(uid_next, &[removed].into(), Vec::new());
        self.texts.remove(&uid);
    }
}
