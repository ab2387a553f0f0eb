//! A mail folder as IMAP sees it: its numbered messages at one time.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use crate::change_log::{ChangeLog, UidSpan};
use crate::{Attributes, Flags, MaildropEntry, MessageId, SystemFlag, Uid, UidValidity, Uidl};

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

impl FolderMessage {
    /// Whether it lacks the flag `\Seen`.
    pub fn is_unseen(&self) -> bool {
        !self.attributes.flags.has(SystemFlag::Seen)
    }

    fn uidl_size(&self) -> usize {
        let uidl = self.entry.imported_uidl.as_deref();
        uidl.map_or(0, |uidl| {
            size_of::<Uidl>().saturating_add(uidl.as_str().len())
        })
    }
}

/// All messages of a mail folder whose UIDs are below [`FolderView::uid_next`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FolderView {
    validity: UidValidity,
    uid_next: Uid,
    version: u64,
    /// In the order of their UIDs.
    messages: Vec<FolderMessage>,
    totals: Totals,
    changes: ChangeLog,
}

impl FolderView {
    /// The view of a folder without messages.
    pub fn new(validity: UidValidity) -> Self {
        Self {
            validity,
            uid_next: Uid::FIRST,
            version: 0,
            messages: Vec::new(),
            totals: Totals::default(),
            changes: ChangeLog::default(),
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

    /// UIDs that include those of all messages that were changed or removed after a version. New
    /// messages do not count.
    pub fn changed_since(&self, version: u64) -> Option<UidSpan> {
        self.changes.since(version)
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

    /// Like [`Self::get`] for each UID, but faster where one message follows the other.
    pub fn get_each(
        &self,
        uids: impl Iterator<Item = Uid>,
    ) -> impl Iterator<Item = Option<&FolderMessage>> {
        let mut rest: &[FolderMessage] = &[];
        uids.map(move |uid| {
            if rest.first().is_none_or(|next| next.uid != uid) {
                rest = self.messages_from(uid);
            }
            rest.split_off_first().filter(|message| message.uid == uid)
        })
    }

    /// The number of messages without the flag `\Seen`.
    pub fn unseen(&self) -> usize {
        self.totals.unseen
    }

    /// The keywords that any message has.
    pub fn keywords(&self) -> impl ExactSizeIterator<Item = &str> {
        let counts = &self.totals.keywords.counts;
        counts.values().map(|count| &*count.spelling)
    }

    /// Whether any message has this keyword.
    pub fn has_keyword(&self, name: &str) -> bool {
        let counts = &self.totals.keywords.counts;
        counts.contains_key(&name.to_ascii_lowercase())
    }

    /// Bytes that the keywords of all messages take together.
    pub fn keywords_size(&self) -> usize {
        self.totals.keywords.size
    }

    /// Bytes of memory that it takes, roughly.
    pub fn memory_size(&self) -> usize {
        let slots = self.messages.capacity();
        let keywords = self.keywords_size().saturating_mul(2);
        slots
            .saturating_mul(size_of::<FolderMessage>())
            .saturating_add(self.totals.uidls_size)
            .saturating_add(keywords)
    }

    /// Makes this the view of a later time. `messages` are new, or replace those with their UIDs.
    pub fn update(
        &mut self,
        uid_next: Uid,
        removed: &BTreeSet<MessageId>,
        mut messages: Vec<FolderMessage>,
    ) {
        self.uid_next = uid_next;
        self.version = self.version.saturating_add(1);
        self.remove(removed);

        // In this order, new messages go to the end.
        messages.sort_unstable_by_key(|message| message.uid);
        if self.messages.is_empty() {
            self.messages = Vec::with_capacity(messages.len());
        }
        for message in messages {
            self.put(message);
        }
    }

    /// Like [`Self::update`], for a folder that has only these messages.
    pub fn replace(&mut self, uid_next: Uid, messages: Vec<FolderMessage>) {
        let old = std::mem::take(&mut self.messages);
        self.totals = Totals::default();
        self.update(uid_next, &BTreeSet::new(), messages);

        for message in old.first().into_iter().chain(old.last()) {
            self.changes.note(self.version, message.uid);
        }
    }

    /// Searches from the end, since most removals are of recent mail.
    fn remove(&mut self, ids: &BTreeSet<MessageId>) {
        let is_removed = |message: &FolderMessage| ids.contains(&message.entry.id);
        let positions = self.messages.iter().enumerate().rev();
        let found = positions.filter(|(_, message)| is_removed(message));
        let Some((first, _)) = found.take(ids.len()).last() else {
            return;
        };

        for gone in self
            .messages
            .extract_if(first.., |message| is_removed(message))
        {
            self.totals.subtract(&gone);
            self.changes.note(self.version, gone.uid);
        }
    }

    fn put(&mut self, message: FolderMessage) {
        self.totals.add(&message);
        if self
            .messages
            .last()
            .is_none_or(|last| last.uid < message.uid)
        {
            return self.messages.push(message);
        }

        self.changes.note(self.version, message.uid);
        let place = self.messages.partition_point(|own| own.uid < message.uid);
        match self.messages.get_mut(place) {
            Some(own) if own.uid == message.uid => {
                self.totals.subtract(own);
                *own = message;
            }
            _ => self.messages.insert(place, message),
        }
    }
}

/// What is counted over all messages, so that no command has to go through them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Totals {
    unseen: usize,
    /// Bytes of memory for imported unique IDs.
    uidls_size: usize,
    keywords: KeywordUse,
}

impl Totals {
    fn add(&mut self, message: &FolderMessage) {
        self.unseen = self.unseen.saturating_add(message.is_unseen().into());
        self.uidls_size = self.uidls_size.saturating_add(message.uidl_size());
        self.keywords.add(&message.attributes.flags);
    }

    fn subtract(&mut self, message: &FolderMessage) {
        self.unseen = self.unseen.saturating_sub(message.is_unseen().into());
        self.uidls_size = self.uidls_size.saturating_sub(message.uidl_size());
        self.keywords.subtract(&message.attributes.flags);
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
    use crate::Random;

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
        view.replace(uid(6), first);
        assert_eq!(view.keywords().collect::<Vec<_>>(), ["A", "b", "c", "d"]);
        let version = view.version();

        let removed = [MessageId::from_key([2; 16])].into();
        view.update(uid(9), &removed, vec![message(8, ""), message(3, "e")]);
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

    #[test]
    fn each_difference_to_an_earlier_view_is_among_the_changes_since() {
        for seed in 0..50 {
            let mut random = Random::new(seed);
            let mut view = FolderView::new(UidValidity(NonZeroU32::MIN));
            let mut earlier_views = Vec::new();

            for next in 1..60 {
                earlier_views.push(view.clone());
                let number = u8::try_from(random.between(1, usize::from(next) + 1)).unwrap();
                let mut changed = message(number, &format!("k{next}"));
                if random.once_in(2) {
                    changed.attributes.flags = SystemFlag::Seen.into();
                }

                let uid_next = uid(next + 1);
                match random.between(0, 20) {
                    0 => view.replace(uid_next, vec![changed]),
                    1..6 => view.update(uid_next, &[changed.entry.id].into(), Vec::new()),
                    _ => view.update(uid_next, &BTreeSet::new(), vec![changed]),
                }
                assert_consistent(&view, &earlier_views);
            }
        }
    }

    fn assert_consistent(view: &FolderView, earlier_views: &[FolderView]) {
        let unseen = view.messages().iter().filter(|message| message.is_unseen());
        assert_eq!(view.unseen(), unseen.count());

        for earlier in earlier_views {
            let span = view.changed_since(earlier.version());
            for message in earlier.messages() {
                let is_covered = span.is_some_and(|span| span.contains(message.uid));
                assert!(is_covered || view.get(message.uid) == Some(message));
            }
        }
    }

    #[test]
    fn new_mail_is_no_change_and_one_flag_changes_one_message() {
        let mut view = FolderView::new(UidValidity(NonZeroU32::MIN));
        view.replace(uid(4), (1..4).map(|number| message(number, "")).collect());
        let version = view.version();

        view.update(uid(5), &BTreeSet::new(), vec![message(4, "")]);
        assert_eq!(view.changed_since(version), None);

        view.update(uid(5), &BTreeSet::new(), vec![message(2, "a")]);
        assert_eq!(view.changed_since(version), Some(UidSpan::of(uid(2))));
    }
}
