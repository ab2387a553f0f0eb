//! Records what all clients have asked for and were told, and checks at the end that it fits
//! together. Commands overlap, so each may have had its effect at any time of its [`Span`].
//!
//! A message is known by its size. The history also watches the view that the sessions share, but
//! never refreshes it: that could hide a refresh which is missing.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{MaildropEntry, MessageId};
use cassmail_store::folders::OpenFolder;

use super::client_view::{FlagSet, flag_set};

pub(super) const FLAGS: [&str; 5] = ["\\Seen", "\\Flagged", DELETED, "$Work", "$Home"];

const DELETED: &str = "\\Deleted";

/// The size of the first message.
const MIN_SIZE: u32 = 40;

/// When a command was sent and when it was answered, on a clock that counts events.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Span {
    pub(super) begin: u64,
    pub(super) end: u64,
}

/// A command that sets or clears one flag of one message.
#[derive(Debug)]
pub(super) struct FlagWrite {
    pub(super) flag: &'static str,
    pub(super) is_set: bool,
    pub(super) span: Span,
    pub(super) is_acknowledged: bool,
}

/// What a command has done, or may have done.
#[derive(Debug)]
pub(super) enum Event {
    FlagsRead {
        uid: u32,
        flags: FlagSet,
    },
    /// None is all UIDs.
    Expunge {
        uids: Option<Vec<u32>>,
        is_acknowledged: bool,
    },
    ExpungeAnnounced {
        uid: u32,
    },
    StillListed {
        uid: u32,
    },
    MoveRequested {
        uids: Vec<u32>,
    },
    Copied {
        original: u32,
        copy: u32,
        is_move: bool,
    },
    /// A COPY or a MOVE has failed, and may have taken copies back.
    CopyFailed,
    Appended {
        uid: u32,
        size: u32,
        flags: FlagSet,
    },
    OddSizesFound {
        uids: Vec<u32>,
    },
}

/// A message that the shared view has had.
#[derive(Debug)]
struct Message {
    id: MessageId,
    size: u32,
    first_flags: FlagSet,
    appeared_at: u64,
    vanished_at: Option<u64>,
    writes: Vec<FlagWrite>,
}

pub(super) struct History {
    seed: u64,
    pub(super) folder: Box<dyn OpenFolder>,
    now: u64,
    next_size: u32,
    messages: BTreeMap<u32, Message>,
    events: Vec<(Span, Event)>,
    /// The values that never change, by their UID and their name. The UID 0 is the folder.
    constants: BTreeMap<(u32, &'static str), String>,
    accepted_sizes: BTreeSet<u32>,
    /// The messages that POP3 was asked to remove, with their sizes.
    pop3_deletions: BTreeMap<MessageId, u32>,
    /// The commands and responses, for a failed test.
    pub(super) transcript: Vec<String>,
}

impl History {
    pub(super) fn new(seed: u64, folder: Box<dyn OpenFolder>) -> Self {
        Self {
            seed,
            folder,
            now: 0,
            next_size: MIN_SIZE,
            messages: BTreeMap::new(),
            events: Vec::new(),
            constants: BTreeMap::new(),
            accepted_sizes: BTreeSet::new(),
            pop3_deletions: BTreeMap::new(),
            transcript: Vec::new(),
        }
    }

    pub(super) fn tick(&mut self) -> u64 {
        self.now += 1;
        self.now
    }

    pub(super) fn new_size(&mut self) -> u32 {
        self.next_size += 1;
        self.next_size
    }

    /// The highest UID that any session may know.
    pub(super) fn last_uid(&self) -> Option<u32> {
        self.messages.keys().next_back().copied()
    }

    pub(super) fn record(&mut self, span: Span, event: Event) {
        self.events.push((span, event));
    }

    pub(super) fn record_write(&mut self, uid: u32, write: FlagWrite) {
        if let Some(message) = self.messages.get_mut(&uid) {
            message.writes.push(write);
        }
    }

    pub(super) fn note_accepted(&mut self, size: u32) {
        self.accepted_sizes.insert(size);
    }

    pub(super) fn note_pop3_deletion(&mut self, id: MessageId, size: u32) {
        self.pop3_deletions.insert(id, size);
    }

    /// Asserts that every session is always told the same value.
    pub(super) fn check_constant(&mut self, uid: u32, name: &'static str, value: &str) {
        let first = self.constants.entry((uid, name));
        assert_eq!(
            first.or_insert_with(|| value.to_owned()),
            value,
            "{name} of UID {uid}"
        );
    }

    /// Notes which messages have appeared in the shared view, and which have vanished from it.
    pub(super) fn observe(&mut self) {
        let now = self.tick();
        let view = self.folder.latest();
        let last_uid = self.last_uid();

        let mut listed = BTreeSet::new();
        for message in view.messages() {
            let uid = message.uid.get();
            listed.insert(uid);
            if let Some(known) = self.messages.get(&uid) {
                assert_eq!((known.id, known.vanished_at), (message.entry.id, None));
                continue;
            }

            assert!(Some(uid) > last_uid, "UID {uid} appears below another one");
            let size = message.entry.size.try_into().unwrap();
            self.check_constant(uid, "size", &format!("{size}"));
            let new = Message {
                id: message.entry.id,
                size,
                first_flags: flag_set(&message.attributes.flags.to_string()),
                appeared_at: now,
                vanished_at: None,
                writes: Vec::new(),
            };
            self.messages.insert(uid, new);
        }

        for (_, message) in self
            .messages
            .iter_mut()
            .filter(|(uid, _)| !listed.contains(uid))
        {
            message.vanished_at.get_or_insert(now);
        }
    }

    /// Checks the whole history, given what the store lists at its end.
    pub(super) fn check(&self, entries: &[MaildropEntry]) {
        let remaining = self
            .messages
            .values()
            .filter(|message| message.vanished_at.is_none());
        let ids: BTreeSet<_> = remaining.map(|message| message.id).collect();
        assert!(ids.iter().eq(entries.iter().map(|entry| &entry.id)));

        for (span, event) in &self.events {
            assert!(self.is_possible(*span, event), "{event:?} in {span:?}");
        }

        let mut deleted_sizes: BTreeSet<_> = self.pop3_deletions.values().copied().collect();
        for (&uid, message) in &self.messages {
            if message.vanished_at.is_none() || self.pop3_deletions.contains_key(&message.id) {
                continue;
            }
            if self.may_be_expunged(uid, message) {
                deleted_sizes.insert(message.size);
            } else {
                assert!(
                    self.may_be_duplicate(uid, message),
                    "UID {uid} is lost: {message:?}"
                );
            }
        }

        for &size in self.accepted_sizes.difference(&deleted_sizes) {
            let is_stored = entries.iter().any(|entry| entry.size == u64::from(size));
            assert!(is_stored, "the message of {size} bytes is lost");
        }
    }

    fn is_possible(&self, span: Span, event: &Event) -> bool {
        let message = |uid| self.messages.get(uid);
        match event {
            Event::FlagsRead { uid, flags } => {
                message(uid).is_none_or(|message| message.may_have_all(flags, span))
            }
            Event::Expunge {
                uids,
                is_acknowledged: true,
            } => self.messages.iter().all(|(uid, message)| {
                let is_meant = message.appeared_at < span.begin
                    && uids.as_ref().is_none_or(|uids| uids.contains(uid));
                !is_meant || message.may_have(DELETED, false, span) || message.is_gone(span)
            }),
            Event::ExpungeAnnounced { uid } => {
                message(uid).is_none_or(|message| message.is_gone(span))
            }
            Event::StillListed { uid } => {
                let vanished_at = message(uid).and_then(|message| message.vanished_at);
                vanished_at.is_none_or(|at| at > span.begin)
            }
            Event::Copied {
                original,
                copy,
                is_move,
            } => {
                let date = |uid: &u32| self.constants.get(&(*uid, "date"));
                let has_date = date(original)
                    .zip(date(copy))
                    .is_none_or(|(old, new)| old == new);
                let original = &self.messages[original];
                let is_equal = message(copy).is_none_or(|copy| {
                    copy.size == original.size && original.may_have_all(&copy.first_flags, span)
                });
                has_date && is_equal && (!is_move || original.is_gone(span))
            }
            Event::Appended { uid, size, flags } => message(uid)
                .is_none_or(|message| message.size == *size && message.first_flags == *flags),
            Event::OddSizesFound { uids } => self.messages.iter().all(|(uid, message)| {
                let is_odd = message.size % 2 == 1;
                let was_there = message.appeared_at < span.begin && message.vanished_at.is_none();
                if uids.contains(uid) {
                    is_odd
                } else {
                    !(is_odd && was_there)
                }
            }),
            Event::Expunge { .. } | Event::MoveRequested { .. } | Event::CopyFailed => true,
        }
    }

    fn may_be_expunged(&self, uid: u32, message: &Message) -> bool {
        self.events.iter().any(|(span, event)| {
            let Event::Expunge { uids, .. } = event else {
                return false;
            };
            uids.as_ref().is_none_or(|uids| uids.contains(&uid))
                && message.appeared_at < span.end
                && message.vanished_at > Some(span.begin)
                && message.may_have(DELETED, true, *span)
        })
    }

    /// Whether a message may be the original of a MOVE, or a copy that was taken back.
    fn may_be_duplicate(&self, uid: u32, message: &Message) -> bool {
        self.events.iter().any(|(span, event)| match event {
            Event::MoveRequested { uids } => uids.contains(&uid),
            Event::CopyFailed => (span.begin..span.end).contains(&message.appeared_at),
            _ => false,
        })
    }
}

/// A failed test shows its seed and its commands.
impl Drop for History {
    #[expect(clippy::print_stderr, reason = "only a failed test prints")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}\nseed {}", self.transcript.join("\n"), self.seed);
        }
    }
}

impl Message {
    fn is_gone(&self, span: Span) -> bool {
        self.vanished_at.is_some_and(|at| at < span.end)
    }

    fn may_have_all(&self, flags: &FlagSet, span: Span) -> bool {
        FLAGS
            .iter()
            .all(|flag| self.may_have(flag, flags.contains(*flag), span))
    }

    /// Whether a flag may have had a value during a span: some write has given it that value, and
    /// no acknowledged one lies between that write and the span.
    fn may_have(&self, flag: &str, is_set: bool, span: Span) -> bool {
        let writes = || self.writes.iter().filter(|write| write.flag == flag);
        let is_replaced = |written_at: u64| {
            let mut later = writes().filter(|write| write.span.begin > written_at);
            later.any(|write| write.is_acknowledged && write.span.end < span.begin)
        };

        let is_first_value = self.first_flags.contains(flag) == is_set;
        (is_first_value && !is_replaced(0))
            || writes().any(|write| {
                write.is_set == is_set
                    && write.span.begin < span.end
                    && !is_replaced(write.span.end)
            })
    }
}
