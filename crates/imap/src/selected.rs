//! What the client knows of its selected folder, and the responses that tell it more.
//!
//! The session keeps a list of its own, since a sequence number changes only when the client is
//! told so (RFC 3501 2.3.1.2). New mail can be announced at any time, and only ever goes to the end
//! of the list. A removed message keeps its number until EXPUNGE may be sent.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::ops::{Range, RangeInclusive};

use cassmail_mail::{Flags, FolderMessage, FolderView, SystemFlag, Uid, UidSpan};

use crate::command::{Access, Numbering, SequenceSet};
use crate::response::Output;

/// Maximum number of keywords that a session goes on announcing although no message has them.
const MAX_UNUSED_KEYWORDS: usize = 100;

/// Whether EXPUNGE responses may be sent. They may not during FETCH, STORE and SEARCH with sequence
/// numbers: the client may have sent another command with such numbers (RFC 3501 7.4.1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Expunges {
    Announced,
    Withheld,
}

impl From<Numbering> for Expunges {
    fn from(numbering: Numbering) -> Self {
        match numbering {
            Numbering::Sequence => Self::Withheld,
            Numbering::Uids => Self::Announced,
        }
    }
}

/// A message that the client knows.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KnownMessage {
    pub(crate) uid: Uid,
    pub(crate) flags: FlagsDigest,
}

/// The system flags, and 27 bits of a hash of the keywords: so a session needs eight bytes for each
/// message. If two hashes are equal by chance, the client sees the change only when it asks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FlagsDigest(u32);

impl FlagsDigest {
    const SYSTEM_BITS: u32 = 5;

    pub(crate) fn of(flags: &Flags) -> Self {
        let system = u32::from(flags.system_bits());
        if flags.keyword_text().is_empty() {
            return Self(system);
        }

        let mut hasher = DefaultHasher::new();
        flags.keyword_text().hash(&mut hasher);
        let [a, b, c, d, ..] = hasher.finish().to_be_bytes();
        let keywords = u32::from_be_bytes([a, b, c, d]) >> Self::SYSTEM_BITS;
        Self((keywords.max(1) << Self::SYSTEM_BITS) | system)
    }

    /// The flags, if they have no keywords.
    pub(crate) fn to_flags(self) -> Option<Flags> {
        let system = u8::try_from(self.0).ok()?;
        (system >> Self::SYSTEM_BITS == 0).then(|| Flags::from_stored(system, ""))
    }
}

/// The messages of the selected folder, as the client knows them.
#[derive(Debug, Default)]
pub(crate) struct KnownMessages {
    /// The sequence number of a message is its position plus one.
    messages: Vec<KnownMessage>,
    /// Only messages from this UID on are new; none before the first view.
    uid_next: Option<Uid>,
    /// The keywords of the last FLAGS response, by their lowercase forms.
    keywords: BTreeMap<String, String>,
    /// The version of the last view from which new mail and keywords were taken.
    added_version: Option<u64>,
    /// The version of the last view whose changes were compared.
    compared_version: u64,
    /// The messages whose flags the client has been told by a command since then.
    told: Option<UidSpan>,
    /// The removals that could not be announced yet.
    withheld: Option<UidSpan>,
    is_read_only: bool,
}

impl KnownMessages {
    /// Begins with a view, and writes its FLAGS and its EXISTS.
    pub(crate) fn select(view: &FolderView, access: Access, output: &mut Output<'_>) -> Self {
        let mut known = Self {
            compared_version: view.version(),
            is_read_only: access == Access::ReadOnly,
            ..Self::default()
        };

        known.take_keywords(view, output);
        known.take_new_mail(view);
        output.line(format_args!("* {} EXISTS", known.count()));
        known
    }

    pub(crate) fn count(&self) -> usize {
        self.messages.len()
    }

    pub(crate) fn get(&self, position: usize) -> Option<KnownMessage> {
        self.messages.get(position).copied()
    }

    /// Each position with its message, unless the view lacks that.
    pub(crate) fn in_view<'v>(
        &self,
        positions: impl Iterator<Item = usize>,
        view: &'v FolderView,
    ) -> Vec<(usize, Option<&'v FolderMessage>)> {
        let positions: Vec<_> = positions.collect();
        let uids = positions
            .iter()
            .map_while(|&position| Some(self.get(position)?.uid));
        let mut messages = view.get_each(uids);
        let with_message = |&position| (position, messages.next().flatten());
        positions.iter().map(with_message).collect()
    }

    /// The positions of the messages of a set, in ascending order. Sequence numbers and `*` refer
    /// to the first `count` messages.
    pub(crate) fn positions(&self, set: &SequenceSet, count: usize) -> Vec<Range<usize>> {
        match set.numbering {
            Numbering::Sequence => {
                let to_positions = |numbers: RangeInclusive<u32>| {
                    let start = (*numbers.start() as usize).saturating_sub(1);
                    start.min(count)..(*numbers.end() as usize).min(count)
                };
                let last = u32::try_from(count).unwrap_or(u32::MAX);
                set.ranges(last).into_iter().map(to_positions).collect()
            }
            Numbering::Uids => {
                let messages = &self.messages;
                let to_positions = |uids: RangeInclusive<u32>| {
                    let start = messages.partition_point(|known| known.uid.get() < *uids.start());
                    start..messages.partition_point(|known| known.uid.get() <= *uids.end())
                };
                let last = count.checked_sub(1).and_then(|last| self.get(last));
                let last = last.map_or(0, |last| last.uid.get());
                set.ranges(last).into_iter().map(to_positions).collect()
            }
        }
    }

    /// Notes that the client has, or is about to get, these flags of a message. New keywords are
    /// announced first, since clients offer only those of the FLAGS response.
    pub(crate) fn note_flags(&mut self, position: usize, flags: &Flags, output: &mut Output<'_>) {
        let count = self.keywords.len();
        for name in flags.keywords() {
            let entry = self.keywords.entry(name.to_ascii_lowercase());
            entry.or_insert_with(|| name.to_owned());
        }
        if self.keywords.len() > count {
            self.write_keywords(output);
        }

        let digest = FlagsDigest::of(flags);
        if let Some(known) = self.messages.get_mut(position)
            && known.flags != digest
        {
            known.flags = digest;
            self.told = Some(UidSpan::of(known.uid).join(self.told));
        }
    }

    /// Announces the messages and the keywords that a view has in addition (RFC 3501 7.3.1).
    pub(crate) fn announce_new(&mut self, view: &FolderView, output: &mut Output<'_>) {
        if self.added_version == Some(view.version()) {
            return;
        }

        let is_known = |name: &str| self.keywords.contains_key(&name.to_ascii_lowercase());
        let unused = self.keywords.len().saturating_sub(view.keywords().len());
        if unused > MAX_UNUSED_KEYWORDS || !view.keywords().all(is_known) {
            self.take_keywords(view, output);
        }

        let count = self.count();
        self.take_new_mail(view);
        if self.count() > count {
            output.line(format_args!("* {} EXISTS", self.count()));
        }
    }

    /// Announces all that a view has in another way. If the output becomes full, returns the
    /// messages that the next call has to get as `rest`.
    pub(crate) fn announce_changes(
        &mut self,
        view: &FolderView,
        expunges: Expunges,
        rest: Option<UidSpan>,
        output: &mut Output<'_>,
    ) -> Option<UidSpan> {
        self.announce_new(view, output);

        let span = rest.or_else(|| self.take_uncompared(view, expunges))?;
        let first = self.compare(view, expunges, span, output)?;
        Some(UidSpan { first, ..span })
    }

    /// The messages that the client may know in another way than the view has them.
    fn take_uncompared(&mut self, view: &FolderView, expunges: Expunges) -> Option<UidSpan> {
        let compared_version = std::mem::replace(&mut self.compared_version, view.version());
        let spans = [
            view.changed_since(compared_version),
            self.told.take(),
            self.withheld.take_if(|_| expunges == Expunges::Announced),
        ];
        spans.into_iter().flatten().reduce(UidSpan::join)
    }

    /// Returns the first UID that is not compared because the output is full.
    fn compare(
        &mut self,
        view: &FolderView,
        expunges: Expunges,
        span: UidSpan,
        output: &mut Output<'_>,
    ) -> Option<Uid> {
        let start = self
            .messages
            .partition_point(|known| known.uid < span.first);
        let end = self
            .messages
            .partition_point(|known| known.uid <= span.last);
        let mut current = view.messages_from(span.first).iter().peekable();
        let mut position = start;
        let mut rest = None;

        let is_expunged = |known: &mut KnownMessage| {
            if rest.is_some() || output.is_full() {
                rest.get_or_insert(known.uid);
                return false;
            }

            while current.next_if(|message| message.uid < known.uid).is_some() {}
            match current.next_if(|message| message.uid == known.uid) {
                Some(message) => {
                    let flags = &message.attributes.flags;
                    let digest = FlagsDigest::of(flags);
                    if std::mem::replace(&mut known.flags, digest) != digest {
                        write_flags(position, known.uid, flags, output);
                    }
                }
                None if expunges == Expunges::Withheld => {
                    self.withheld = Some(UidSpan::of(known.uid).join(self.withheld));
                }
                None => {
                    output.line(format_args!("* {} EXPUNGE", number_of(position)));
                    return true;
                }
            }
            position = position.saturating_add(1);
            false
        };
        self.messages
            .extract_if(start..end, is_expunged)
            .for_each(drop);
        rest
    }

    fn take_new_mail(&mut self, view: &FolderView) {
        let new = view.messages_from(self.uid_next.unwrap_or(Uid::FIRST));
        self.messages.extend(new.iter().map(|message| KnownMessage {
            uid: message.uid,
            flags: FlagsDigest::of(&message.attributes.flags),
        }));

        self.uid_next = self.uid_next.max(Some(view.uid_next()));
        self.added_version = Some(view.version());
    }

    fn take_keywords(&mut self, view: &FolderView, output: &mut Output<'_>) {
        let entry = |name: &str| (name.to_ascii_lowercase(), name.to_owned());
        self.keywords = view.keywords().map(entry).collect();
        self.write_keywords(output);
    }

    /// RFC 3501 7.2.6, 7.1.
    fn write_keywords(&self, output: &mut Output<'_>) {
        let mut names = Vec::from(SystemFlag::ALL.map(SystemFlag::name));
        names.extend(self.keywords.values().map(String::as_str));
        let names = names.join(" ");

        output.line(format_args!("* FLAGS ({names})"));
        if self.is_read_only {
            output.line("* OK [PERMANENTFLAGS ()] read-only");
        } else {
            output.line(format_args!(
                "* OK [PERMANENTFLAGS ({names} \\*)] flags are kept"
            ));
        }
    }
}

/// The sequence number of the message at a position.
pub(crate) fn number_of(position: usize) -> usize {
    position.saturating_add(1)
}

/// Writes the flags of a message as a FETCH response.
pub(crate) fn write_flags(position: usize, uid: Uid, flags: &Flags, output: &mut Output<'_>) {
    let number = number_of(position);
    output.line(format_args!("* {number} FETCH (UID {uid} FLAGS ({flags}))"));
}
