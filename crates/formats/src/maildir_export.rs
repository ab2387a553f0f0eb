//! Writes what Dovecot keeps in a Maildir++ besides the messages: the names of folders and files,
//! and its lists of UIDs, keywords and subscriptions.

use std::fmt::Write as _;

use cassmail_mail::{Flags, FolderName, SystemFlag, Uidl};
use sha2::{Digest as _, Sha256};

/// Maximum length of a name in most file systems, in bytes.
const MAX_FILE_NAME_LENGTH: usize = 255;

/// A keyword is one small letter in the name of a file.
pub(crate) const KEYWORD_LETTERS: std::ops::RangeInclusive<char> = 'a'..='z';

/// The letters of the system flags, in the order in which a name has them.
pub(crate) const FLAG_LETTERS: [(char, SystemFlag); 5] = [
    ('D', SystemFlag::Draft),
    ('F', SystemFlag::Flagged),
    ('R', SystemFlag::Answered),
    ('S', SystemFlag::Seen),
    ('T', SystemFlag::Deleted),
];

/// A message in `dovecot-uidlist`.
#[derive(Debug, Clone)]
pub struct UidListLine {
    /// The name of its file, without the flags.
    pub file_name: String,
    /// Its unique ID in POP3.
    pub unique_id: Uidl,
    /// None if it has no UID yet.
    pub uid: Option<u32>,
}

/// The file `dovecot-uidlist` for messages in the order of POP3. Each keeps its unique ID, its
/// place and its UID; those without a UID get one from `uid_next` on.
pub fn write_uid_list(uid_validity: u32, uid_next: u32, messages: &[UidListLine]) -> String {
    let mut next = uid_next;
    let mut lines = Vec::new();
    for (order, message) in (1_usize..).zip(messages) {
        lines.push((message.uid.unwrap_or(next), order, message));
        next = next.saturating_add(message.uid.is_none().into());
    }
    lines.sort_unstable_by_key(|&(uid, ..)| uid);

    let mut list = format!("3 V{uid_validity} N{next}\n");
    for (uid, order, message) in lines {
        let UidListLine {
            file_name,
            unique_id,
            ..
        } = message;
        let _ = writeln!(list, "{uid} P{unique_id} O{order} :{file_name}");
    }
    list
}

/// The keywords of one folder, which get their letters as they are met.
#[derive(Debug, Default)]
pub struct KeywordLetters {
    names: Vec<String>,
    /// Whether a keyword has got no letter, since all were taken.
    pub has_lost_any: bool,
}

impl KeywordLetters {
    /// What follows `:2,` in the name of a file with these flags.
    pub fn info(&mut self, flags: &Flags) -> String {
        let system = FLAG_LETTERS.iter().filter(|&&(_, flag)| flags.has(flag));
        let mut letters: Vec<_> = system.map(|&(letter, _)| letter).collect();
        letters.extend(flags.keywords().filter_map(|name| self.letter_of(name)));
        letters.sort_unstable();
        String::from_iter(letters)
    }

    fn letter_of(&mut self, name: &str) -> Option<char> {
        let known = self
            .names
            .iter()
            .position(|own| own.eq_ignore_ascii_case(name));
        let letter = KEYWORD_LETTERS
            .clone()
            .nth(known.unwrap_or(self.names.len()));
        match (letter, known) {
            (Some(_), None) => self.names.push(name.to_owned()),
            (Some(_), Some(_)) => {}
            (None, _) => self.has_lost_any = true,
        }
        letter
    }

    /// The file `dovecot-keywords`; empty if there are none.
    pub fn list(&self) -> String {
        let mut list = String::new();
        for (index, name) in self.names.iter().enumerate() {
            let _ = writeln!(list, "{index} {name}");
        }
        list
    }
}

/// The name of a folder in Maildir++ and in the file `subscriptions`; its directory has a dot
/// before that. It is never empty, has no `/`, and no two folders have the same.
///
/// A dot separates the levels there, so one in a level is escaped as Dovecot's plugin listescape
/// does. A name that is too long for a file ends with a hash.
pub fn storage_name(name: &FolderName) -> String {
    let whole = escaped(name);
    if whole.len() < MAX_FILE_NAME_LENGTH {
        return whole;
    }

    let hash = cassmail_mail::hex(&Sha256::digest(name.as_str()));
    let ending = format!("\\7e{hash:.16}");
    let text = name.as_str();
    let starts = text
        .char_indices()
        .rev()
        .filter_map(|(end, _)| text.get(..end)?.parse().ok());
    let mut shortened = starts.map(|start| escaped(&start) + &ending);
    shortened
        .find(|short| short.len() < MAX_FILE_NAME_LENGTH)
        .unwrap_or_default()
}

/// Whether Dovecot shows this folder under its own name without a plugin.
pub fn keeps_name(name: &FolderName) -> bool {
    !storage_name(name).contains('\\')
}

fn escaped(name: &FolderName) -> String {
    let encoded = name.to_utf7().replace('\\', "\\5c").replace('.', "\\2e");
    encoded.replace(FolderName::SEPARATOR, ".")
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use cassmail_mail::Random;

    use super::*;
    use crate::UidList;

    #[test]
    fn a_written_list_is_read_with_its_uids_and_its_order() {
        let line = |file_name: &str, unique_id: &str, uid| UidListLine {
            file_name: file_name.to_owned(),
            unique_id: unique_id.parse().unwrap(),
            uid,
        };
        let lines = [
            line("a", "x", Some(7)),
            line("b", "y", None),
            line("c", "0:P", Some(3)),
        ];

        let text = write_uid_list(5, 9, &lines);
        assert_eq!(text, "3 V5 N10\n3 P0:P O3 :c\n7 Px O1 :a\n9 Py O2 :b\n");
        let list = UidList::read(text.as_bytes()).unwrap();
        let third = list.message(b"c").unwrap();
        assert_eq!((third.uid, third.order), (3, Some(3)));
        assert_eq!(third.unique_id.as_deref(), Some("0:P"));
    }

    #[test]
    fn keywords_get_letters_until_there_are_none() {
        let mut letters = KeywordLetters::default();
        let mut info =
            |names: &[&str]| letters.info(&Flags::from_names(names.iter().copied()).unwrap());
        assert_eq!(info(&["Work", "\\Seen", "\\Draft"]), "DSa");
        assert_eq!(info(&["$Junk", "WORK"]), "ab");
        assert_eq!(letters.list(), "0 Work\n1 $Junk\n");
        assert!(!letters.has_lost_any);

        let many: Vec<_> = (0..25).map(|number| format!("k{number}")).collect();
        let flags = Flags::from_names(many.iter().map(String::as_str)).unwrap();
        assert_eq!(letters.info(&flags).len(), 24);
        assert!(letters.has_lost_any);
    }

    #[test]
    fn no_name_leaves_its_directory_or_meets_another() {
        const PIECES: [&str; 9] = [
            ".",
            "..",
            "/",
            "\\",
            "2e",
            "&",
            "\u{fc}",
            "a",
            "\u{53f0}\u{5317}\u{53f0}\u{5317}\u{53f0}\u{5317}\u{53f0}\u{5317}\u{53f0}\u{5317}",
        ];
        let mut random = Random::new(1);
        let mut names = HashSet::new();
        for length in (1..40).cycle().take(3000) {
            let text: String = (0..length)
                .map(|_| PIECES[random.below(PIECES.len())])
                .collect();
            names.extend(text.parse::<FolderName>());
        }

        let directories: HashSet<_> = names
            .iter()
            .map(|name| format!(".{}", storage_name(name)))
            .collect();
        assert_eq!(directories.len(), names.len());
        for directory in directories {
            assert!(
                !directory.contains('/') && !directory.contains(".."),
                "{directory}"
            );
            assert!(
                (2..=MAX_FILE_NAME_LENGTH).contains(&directory.len()),
                "{directory}"
            );
        }
    }
}
