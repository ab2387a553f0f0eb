//! `dovecot-uidlist`: the numbers that Dovecot gives to the files of a Maildir, and the unique IDs
//! that it took over from the server before it.

use std::collections::HashMap;
use std::io::Read;

use crate::lines::{ListError, ListLines, number};
use crate::maildir::base_name;

/// The list of one Maildir.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UidList {
    /// Dovecot changes it when the numbers begin again.
    pub uid_validity: u32,
    /// Higher than each number in the list. Dovecot appends lines without changing the first one.
    pub uid_next: u32,
    messages: HashMap<Box<[u8]>, ListedMessage>,
}

/// What Dovecot knows about a file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListedMessage {
    /// Its number, which only increases.
    pub uid: u32,
    /// A unique ID of its own, which is sent instead of one in the configured format. Empty: the
    /// file name.
    pub unique_id: Option<String>,
    /// Its place in POP3. Messages without one are listed after all others.
    pub order: Option<u32>,
    /// Its GUID, if that is not the file name.
    pub guid: Option<String>,
}

impl UidList {
    /// Reads a list of version 1 or 3; Dovecot has written version 3 since 2009.
    ///
    /// # Errors
    /// It cannot be read, or it is no such list.
    pub fn read(file: impl Read) -> Result<Self, ListError> {
        let mut lines = ListLines::new(file, "dovecot-uidlist");
        let Some(first) = lines.next_line()? else {
            return Ok(Self::default());
        };
        let head = Head::read(&first).ok_or_else(|| lines.malformed())?;
        let mut messages = HashMap::new();
        let mut uid_next = head.uid_next;
        while let Some(line) = lines.next_line()? {
            let read = if head.has_fields {
                with_fields(&line)
            } else {
                without_fields(&line)
            };
            let (name, message) = read.ok_or_else(|| lines.malformed())?;
            uid_next = uid_next.max(message.uid.saturating_add(1));
            messages.insert(name, message);
        }
        Ok(Self {
            uid_validity: head.uid_validity,
            uid_next,
            messages,
        })
    }

    /// What is known about the file with this name; none if Dovecot has not seen it yet.
    pub fn message(&self, file_name: &[u8]) -> Option<&ListedMessage> {
        self.messages.get(base_name(file_name).trim_ascii_end())
    }
}

/// The first line of a list.
struct Head {
    uid_validity: u32,
    uid_next: u32,
    /// Whether there may be fields between number and file name.
    has_fields: bool,
}

impl Head {
    fn read(line: &[u8]) -> Option<Self> {
        let mut words = line.split(|&byte| byte == b' ');
        let version = words.next()?;
        let field = |key: &[u8]| words.clone().find_map(|word| word.strip_prefix(key));
        let (has_fields, uid_validity, uid_next) = match version {
            b"1" => (false, words.next(), words.next()),
            b"3" => (true, field(b"V"), field(b"N")),
            _ => return None,
        };
        Some(Self {
            uid_validity: number(uid_validity?)?,
            uid_next: uid_next.and_then(number).unwrap_or(1),
            has_fields,
        })
    }
}

type NamedMessage = (Box<[u8]>, ListedMessage);

/// Version 1: `7 1173189136.M1.host`.
fn without_fields(line: &[u8]) -> Option<NamedMessage> {
    let (uid, name) = split_word(line)?;
    let message = ListedMessage {
        uid: number(uid)?,
        ..ListedMessage::default()
    };
    named(name, message)
}

/// Version 3: `7 W2048 POLD-ID O3 :1173189136.M1.host`.
fn with_fields(line: &[u8]) -> Option<NamedMessage> {
    let (uid, mut rest) = split_word(line)?;
    let mut message = ListedMessage {
        uid: number(uid)?,
        ..ListedMessage::default()
    };
    loop {
        rest = rest.trim_ascii_start();
        if let Some(name) = rest.strip_prefix(b":") {
            return named(name, message);
        }
        let (field, others) = split_word(rest)?;
        let (&key, value) = field.split_first()?;
        match key {
            b'P' => message.unique_id = Some(text(value)),
            b'O' => message.order = number(value),
            b'G' => message.guid = Some(text(value)),
            // Sizes, and what later versions may add.
            _ => {}
        }
        rest = others;
    }
}

fn named(name: &[u8], message: ListedMessage) -> Option<NamedMessage> {
    let name = base_name(name).trim_ascii_end();
    (!name.is_empty()).then(|| (name.into(), message))
}

/// Splits at the first space.
fn split_word(line: &[u8]) -> Option<(&[u8], &[u8])> {
    let end = memchr::memchr(b' ', line)?;
    let (word, rest) = line.split_at_checked(end)?;
    Some((word, rest.get(1..)?))
}

fn text(value: &[u8]) -> String {
    String::from_utf8_lossy(value).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_ids_and_places_are_read() {
        let list = b"3 V1275660208 N26 G3085f01b7f11094c501100008c4a11c1\n\
            7 W2048 :1275660208.M1.host\n\
            9 POLD-1:x O2 S77 G0123 :1275660209.M2.host:2,S\n\
            12 P :1275660210.M3.host\n";
        let list = UidList::read(&list[..]).unwrap();
        assert_eq!(list.uid_validity, 1_275_660_208);
        let plain = list.message(b"1275660208.M1.host:2,RS").unwrap();
        assert_eq!((plain.uid, &plain.unique_id, plain.order), (7, &None, None));
        let kept = list.message(b"1275660209.M2.host").unwrap();
        assert_eq!(kept.unique_id.as_deref(), Some("OLD-1:x"));
        assert_eq!((kept.order, kept.guid.as_deref()), (Some(2), Some("0123")));
        let name = list.message(b"1275660210.M3.host").unwrap();
        assert_eq!(name.unique_id.as_deref(), Some(""));
        assert_eq!(list.message(b"1275660211.M4.host"), None);
    }

    #[test]
    fn the_next_number_is_above_those_of_appended_lines() {
        let uid_next = |text: &str| UidList::read(text.as_bytes()).unwrap().uid_next;
        assert_eq!(uid_next("3 V1 N9\n7 :a\n"), 9);
        assert_eq!(uid_next("3 V1 N2\n7 :a\n"), 8);
        assert_eq!(uid_next("1 1 9\n7 a\n"), 9);
    }

    #[test]
    fn blank_lines_and_spaces_at_the_ends_of_lines_change_nothing() {
        let list = UidList::read(&b"3 V1 N9 \n \n7 :a \n\n"[..]).unwrap();
        assert_eq!(list.message(b"a:2,S").unwrap().uid, 7);
    }

    #[test]
    fn the_first_version_has_no_fields() {
        let list = UidList::read(&b"1 1173189136 20221\n7 a.b.c\n8 d:2,\n"[..]).unwrap();
        assert_eq!(list.uid_validity, 1_173_189_136);
        assert_eq!(list.message(b"d:2,S").unwrap().uid, 8);
    }

    #[test]
    fn a_list_that_was_saved_on_windows_is_the_same() {
        let read = |text: &str| UidList::read(text.as_bytes());
        let saved = read("\u{feff}3 N2 V1\r\n1 :a\r\n").unwrap();
        assert_eq!(saved, read("3 N2 V1\n1 :a\n").unwrap());
        assert!(read("3 V1 N2\r1 :a\r").is_err());
    }

    #[test]
    fn an_error_names_its_line() {
        for (list, line) in [
            ("2 V1 N2\n", 1),
            ("3 N2\n", 1),
            ("3 V1 N2\n7\n", 2),
            ("3 V1 N2\n1 :a\n7 W1\n", 3),
            ("3 V1 N2\nx :a\n", 2),
            ("3 V1 N2\n1 :\n", 2),
        ] {
            let error = UidList::read(list.as_bytes()).unwrap_err();
            let expected = format!("line {line} is not in the format of dovecot-uidlist");
            assert_eq!(error.to_string(), expected, "{list:?}");
        }
        let long = [b"3 V1 N2\n1 :", &[b'x'; 5000][..]].concat();
        assert!(UidList::read(&long[..]).is_err());
    }
}
