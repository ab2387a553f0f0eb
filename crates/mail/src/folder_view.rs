//! A mail folder as IMAP sees it: its numbered messages at one time.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use crate::{Attributes, Flags, MaildropEntry, MessageId, Uid, UidValidity};

/// A message with its UID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FolderMessage {
    /// The UID of the message.
    pub uid: Uid,
    /// The message as its folder lists it.
    pub entry: MaildropEntry,
    /// Its flags and its date.
    pub attributes: Attributes,
}

/// All messages of a mail folder whose UIDs are below [`FolderView::uid_next`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FolderView {
    validity: UidValidity,
    uid_next: Uid,
    version: u64,
    /// In the order of their UIDs.
    messages: Vec<FolderMessage>,
    keywords: KeywordUse,
}

impl FolderView {
    /// The view of a folder without messages.
    pub fn new(validity: UidValidity) -> Self {
        Self {
            validity,
            uid_next: Uid::FIRST,
            version: 0,
            messages: Vec::new(),
            keywords: KeywordUse::default(),
        }
    }

    /// The UIDVALIDITY of the folder.
    pub fn validity(&self) -> UidValidity {
        self.validity
    }

    /// Replaces the UIDVALIDITY, for a folder that has got that of another store.
    pub fn set_validity(&mut self, validity: UidValidity) {
        self.validity = validity;
    }

    /// Messages that later views add have at least this UID.
    pub fn uid_next(&self) -> Uid {
        self.uid_next
    }

    /// Rises with each change, so that a session need not compare an unchanged view.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The messages, in the order of their UIDs.
    pub fn messages(&self) -> &[FolderMessage] {
        &self.messages
    }

    /// The messages with this UID or a higher one.
    pub fn messages_from(&self, uid: Uid) -> &[FolderMessage] {
        let start = self.messages.partition_point(|message| message.uid < uid);
        self.messages.get(start..).unwrap_or_default()
    }

    /// The message with this UID.
    pub fn get(&self, uid: Uid) -> Option<&FolderMessage> {
        let first = self.messages_from(uid).first();
        first.filter(|message| message.uid == uid)
    }

    /// The keywords that any message has.
    pub fn keywords(&self) -> impl ExactSizeIterator<Item = &str> {
        self.keywords.counts.values().map(|count| &*count.spelling)
    }

    /// Whether any message has this keyword.
    pub fn has_keyword(&self, name: &str) -> bool {
        let counts = &self.keywords.counts;
        counts.contains_key(&name.to_ascii_lowercase())
    }

    /// Bytes that the keywords of all messages take together.
    pub fn keywords_size(&self) -> usize {
        self.keywords.size
    }

    /// Makes this the view of a later time. `stays` says whether the folder still has a message;
    /// `messages` are new, or replace those with their UIDs.
    pub fn update(
        &mut self,
        uid_next: Uid,
        stays: Option<&dyn Fn(MessageId) -> bool>,
        mut messages: Vec<FolderMessage>,
    ) {
        self.uid_next = uid_next;
        self.version = self.version.wrapping_add(1);

        if let Some(stays) = stays {
            let is_gone = |message: &mut FolderMessage| !stays(message.entry.id);
            for gone in self.messages.extract_if(.., is_gone) {
                self.keywords.subtract(&gone.attributes.flags);
            }
        }

        // In this order, new messages go to the end.
        messages.sort_unstable_by_key(|message| message.uid);
        if self.messages.is_empty() {
            self.messages = Vec::with_capacity(messages.len());
        }
        for message in messages {
            self.put(message);
        }
    }

    fn put(&mut self, message: FolderMessage) {
        self.keywords.add(&message.attributes.flags);

        let place = self.messages.partition_point(|own| own.uid < message.uid);
        match self.messages.get_mut(place) {
            Some(own) if own.uid == message.uid => {
                self.keywords.subtract(&own.attributes.flags);
                *own = message;
            }
            _ => self.messages.insert(place, message),
        }
    }
}

/// How often each keyword occurs in a folder.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct KeywordUse {
    /// By the keywords in lowercase.
    counts: BTreeMap<String, KeywordCount>,
    size: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct KeywordCount {
    spelling: Box<str>,
    messages: usize,
}

impl KeywordUse {
    fn add(&mut self, flags: &Flags) {
        self.size = self.size.saturating_add(flags.keyword_text().len());
        for name in flags.keywords() {
            let unused = || KeywordCount {
                spelling: name.into(),
                messages: 0,
            };
            let entry = self.counts.entry(name.to_ascii_lowercase());
            let count = entry.or_insert_with(unused);
            count.messages = count.messages.saturating_add(1);
        }
    }

    fn subtract(&mut self, flags: &Flags) {
        self.size = self.size.saturating_sub(flags.keyword_text().len());
        for name in flags.keywords() {
            if let Entry::Occupied(mut count) = self.counts.entry(name.to_ascii_lowercase()) {
                count.get_mut().messages = count.get().messages.saturating_sub(1);
                if count.get().messages == 0 {
                    count.remove();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use super::*;

    fn uid(number: u8) -> Uid {
        Uid::new(number.into()).unwrap()
    }

    fn message(number: u8, keywords: &str) -> FolderMessage {
        FolderMessage {
            uid: uid(number),
            entry: MaildropEntry {
                id: MessageId::from_key([number; 16]),
                size: 1,
                surrogate_size: None,
                imported_uidl: None,
            },
            attributes: Attributes {
                flags: Flags::from_stored(0, keywords),
                date: None,
                origin: None,
            },
        }
    }

    #[test]
    fn an_update_keeps_the_order_and_the_count_of_keywords() {
        let mut view = FolderView::new(UidValidity(NonZeroU32::MIN));
        let first = vec![message(5, "a b"), message(2, "A c"), message(3, "d")];
        view.update(uid(6), None, first);
        assert_eq!(view.keywords().collect::<Vec<_>>(), ["A", "b", "c", "d"]);
        let version = view.version();

        let stays = |id| id != MessageId::from_key([2; 16]);
        view.update(uid(9), Some(&stays), vec![message(8, ""), message(3, "e")]);
        assert_eq!(
            view.messages(),
            [message(3, "e"), message(5, "a b"), message(8, "")]
        );
        assert_eq!(view.keywords().collect::<Vec<_>>(), ["A", "b", "e"]);
        assert_eq!(view.keywords_size(), 4);
        assert!(view.version() > version);
        assert_eq!(view.get(uid(4)), None);
        assert_eq!(view.messages_from(uid(4)).len(), 2);
    }
}
