//! Maildir: which files are messages, with which unique IDs, and in which order.

use std::cmp::Ordering;

use cassmail_mail::Uidl;

use crate::unique_ids::UniqueIds;
use crate::{CourierList, MessageNumbers, UidList, UidlFormat};

/// Where the old server has its unique IDs.
#[derive(Debug)]
pub enum IdSource {
    /// In Dovecot's list, or in its format.
    Dovecot(UidList, UidlFormat),
    /// In Courier's list.
    Courier(CourierList),
    /// In the names of the files, as qmail and others do.
    FileNames,
}

/// A message of a Maildir.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MaildirMessage {
    /// The place of its file name in the input.
    pub file: usize,
    /// Its unique ID.
    pub unique_id: Uidl,
}

/// The messages of a Maildir, in the order in which POP3 has listed them.
#[derive(Debug, Default)]
pub struct MaildirListing {
    /// The messages that the old server knows.
    pub messages: Vec<MaildirMessage>,
    /// The places of files that it has not seen yet. It may still give them unique IDs.
    pub unseen: Vec<usize>,
    /// The unique IDs that were not usable as they were.
    pub changed: Vec<Uidl>,
}

/// What replaces the colon before the flags in a copy through Windows, which does not allow it.
const FLAG_SEPARATORS: [&str; 5] = ["_", ";", "!", "\u{f022}", "\u{f03a}"];

/// A file name without its flags, which change when a message is read.
pub fn base_name(file_name: &[u8]) -> &[u8] {
    let before = |end| file_name.get(..end);
    let of_windows = || {
        let comma = memchr::memrchr(b',', file_name)?;
        let flags = file_name.get(comma..)?.get(1..)?;
        let name = before(comma)?.strip_suffix(b"2")?;
        let mut separators = FLAG_SEPARATORS.iter();
        let name = separators.find_map(|separator| name.strip_suffix(separator.as_bytes()))?;
        flags.iter().all(u8::is_ascii_alphabetic).then_some(name)
    };
    let base = memchr::memchr(b':', file_name).and_then(before);
    base.or_else(of_windows).unwrap_or(file_name)
}

/// Lists the files with these names.
pub fn list(file_names: &[Vec<u8>], source: &IdSource) -> MaildirListing {
    let mut known = Vec::with_capacity(file_names.len());
    let mut unseen = Vec::new();
    for (file, name) in file_names.iter().enumerate() {
        match found(name, source) {
            Some((place, id)) => known.push((place, file, id)),
            None => unseen.push(file),
        }
    }
    known.sort_by(|(place, ..), (other, ..)| place.compare(other));
    unseen.sort_by_key(|&file| file_names.get(file).map(|name| by_time(name)));
    let mut ids = UniqueIds::default();
    let messages = known.into_iter().map(|(_, file, id)| MaildirMessage {
        file,
        unique_id: ids.add(&id),
    });
    MaildirListing {
        messages: messages.collect(),
        unseen,
        changed: ids.changed().to_vec(),
    }
}

/// The place of a message, by which a mailbox is sorted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place<'n> {
    /// Dovecot lists those with a place of their own first.
    Number(Option<u32>, u32),
    Time(TimeInName<'n>),
}

impl Place<'_> {
    fn compare(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Number(order, uid), Self::Number(other_order, other_uid)) => {
                let order = (order.is_none(), order, uid);
                order.cmp(&(other_order.is_none(), other_order, other_uid))
            }
            (Self::Time(time), Self::Time(other)) => time.cmp(other),
            // All places of a mailbox are of one kind.
            (Self::Number(..), Self::Time(_)) => Ordering::Less,
            (Self::Time(_), Self::Number(..)) => Ordering::Greater,
        }
    }
}

/// The seconds with which a file name begins, then the name.
type TimeInName<'n> = (u64, &'n [u8]);

fn by_time(file_name: &[u8]) -> TimeInName<'_> {
    (seconds_in_name(file_name), base_name(file_name))
}

/// When a file was stored, in seconds since 1970; zero if its name begins with no digit.
pub(crate) fn seconds_in_name(file_name: &[u8]) -> u64 {
    let digits = file_name.iter().take_while(|byte| byte.is_ascii_digit());
    digits.fold(0_u64, |seconds, digit| {
        let digit = u64::from(digit.wrapping_sub(b'0'));
        seconds.saturating_mul(10).saturating_add(digit)
    })
}

/// The place and the unique ID of a file; none if the old server has not seen it.
fn found<'n>(file_name: &'n [u8], source: &IdSource) -> Option<(Place<'n>, String)> {
    let name = String::from_utf8_lossy(base_name(file_name));
    match source {
        IdSource::Dovecot(list, format) => {
            let message = list.message(file_name)?;
            let id = match message.unique_id.as_deref() {
                Some("") => name.into_owned(),
                Some(id) => id.to_owned(),
                None => format.unique_id(MessageNumbers {
                    uid: message.uid,
                    uid_validity: list.uid_validity,
                    file_name: &name,
                    guid: message.guid.as_deref().unwrap_or(&name),
                }),
            };
            Some((Place::Number(message.order, message.uid), id))
        }
        IdSource::Courier(list) => {
            let id = list.unique_id(file_name)?.to_owned();
            Some((Place::Time(by_time(file_name)), id))
        }
        IdSource::FileNames => Some((Place::Time(by_time(file_name)), name.into_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILES: [&str; 4] = ["30.c:2,S", "4.d", "200.a:2,", "30.b"];

    fn listed(source: &IdSource) -> (Vec<(&'static str, String)>, Vec<&'static str>) {
        let names: Vec<_> = FILES.map(|name| name.as_bytes().to_vec()).into();
        let listing = list(&names, source);
        let messages = listing.messages.into_iter();
        let messages = messages.map(|one| (FILES[one.file], one.unique_id.to_string()));
        let unseen = listing.unseen.into_iter().map(|file| FILES[file]);
        (messages.collect(), unseen.collect())
    }

    fn owned<const N: usize>(all: [(&'static str, &str); N]) -> Vec<(&'static str, String)> {
        all.map(|(name, id)| (name, id.to_owned())).into()
    }

    #[test]
    fn dovecot_lists_by_place_and_then_by_number() {
        let text = "3 V16 N9\n1 :4.d\n2 :200.a\n3 POLD O7 :30.b\n4 P O6 :30.c\n";
        let list = UidList::read(text.as_bytes()).unwrap();
        let source = IdSource::Dovecot(list, UidlFormat::default());
        let (messages, unseen) = listed(&source);
        let expected = [
            ("30.c:2,S", "30.c"),
            ("30.b", "OLD"),
            ("4.d", "0000000100000010"),
            ("200.a:2,", "0000000200000010"),
        ];
        assert_eq!(messages, owned(expected));
        assert!(unseen.is_empty());
    }

    #[test]
    fn flags_are_found_in_names_that_were_copied_through_windows() {
        for name in [
            "1.a:2,S",
            "1.a_2,S",
            "1.a;2,",
            "1.a!2,RSa",
            "1.a\u{f022}2,S",
        ] {
            assert_eq!(base_name(name.as_bytes()), b"1.a", "{name}");
        }
        for name in ["1.host_2,S=512", "1.a2,S", "1.a_2"] {
            assert_eq!(base_name(name.as_bytes()), name.as_bytes());
        }
    }

    #[test]
    fn courier_lists_by_time_and_name() {
        let text = "/3 9 16\n200.a:2, 1 7:16:0\n30.c 1 8:16:0\n";
        let source = IdSource::Courier(CourierList::read(text.as_bytes()).unwrap());
        let (messages, unseen) = listed(&source);
        let expected = [("30.c:2,S", "UID8-16"), ("200.a:2,", "UID7-16")];
        assert_eq!(messages, owned(expected));
        assert_eq!(unseen, ["4.d", "30.b"]);
    }

    #[test]
    fn without_a_list_the_file_names_are_the_ids() {
        let (messages, unseen) = listed(&IdSource::FileNames);
        let expected = [
            ("4.d", "4.d"),
            ("30.b", "30.b"),
            ("30.c:2,S", "30.c"),
            ("200.a:2,", "200.a"),
        ];
        assert_eq!(messages, owned(expected));
        assert!(unseen.is_empty());
    }
}
