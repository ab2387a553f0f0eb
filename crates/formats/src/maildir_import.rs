//! Reads what Dovecot keeps in a Maildir besides messages and UIDs: flags, keywords, dates, the
//! names of folders, and subscriptions.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use cassmail_mail::{Flags, FolderName, MAX_FOLDER_NAME_LENGTH};

use crate::lines::{ListError, ListLines, number};
use crate::maildir::{base_name, seconds_in_name};
use crate::maildir_export::{FLAG_LETTERS, KEYWORD_LETTERS};

/// Stands for what the name of a folder cannot have.
const REPLACEMENT: &str = "_";

/// The escapes of Dovecot's plugin listescape. The backslash is last, so nothing is decoded twice.
const ESCAPES: [(&str, &str); 4] = [("\\2e", "."), ("\\2f", "/"), ("\\7e", "~"), ("\\5c", "\\")];

/// A lower number at the start of a file name is no time: this one is in 1995.
const MIN_SECONDS_IN_NAME: i64 = 800_000_000;

/// A file may be written this many seconds after the time in its name.
const MAX_WRITE_DELAY: i64 = 86_400;

/// The file `dovecot-keywords` of one folder: the keyword for each small letter in a file name.
#[derive(Debug, Default)]
pub struct KeywordNames(BTreeMap<char, String>);

impl KeywordNames {
    /// Reads lines such as `0 $Junk`.
    ///
    /// # Errors
    /// The file cannot be read, or is no such list.
    pub fn read(file: impl Read) -> Result<Self, ListError> {
        let mut lines = ListLines::new(file, "dovecot-keywords");
        let mut names = BTreeMap::new();
        while let Some(line) = lines.next_line()? {
            let line = String::from_utf8_lossy(line.trim_ascii());
            let (index, name) = line.split_once(' ').ok_or_else(|| lines.malformed())?;
            let index = number(index.as_bytes()).ok_or_else(|| lines.malformed())?;

            // No file can have a keyword without a letter.
            if let Some(letter) = KEYWORD_LETTERS.clone().nth(index) {
                names.insert(letter, name.trim_ascii().to_owned());
            }
        }
        Ok(Self(names))
    }

    /// The flags in the name of a file. Adds those to `lost` that IMAP cannot show: invalid
    /// keywords, and letters without a meaning.
    pub fn flags_of(&self, file_name: &[u8], lost: &mut BTreeSet<String>) -> Flags {
        let mut names = Vec::new();
        for letter in flag_letters(file_name).iter().copied().map(char::from) {
            let system = FLAG_LETTERS.iter().find(|&&(own, _)| own == letter);
            match (system, self.0.get(&letter)) {
                (Some((_, flag)), _) => names.push(flag.name()),
                (None, Some(keyword)) if is_keyword(keyword) => names.push(keyword),
                (None, Some(keyword)) => drop(lost.insert(keyword.clone())),
                (None, None) => drop(lost.insert(letter.to_string())),
            }
        }
        Flags::from_names(names).unwrap_or_default()
    }
}

fn is_keyword(name: &str) -> bool {
    !name.starts_with('\\') && Flags::from_names([name]).is_ok()
}

/// What follows `:2,` in a file name, up to any further field.
fn flag_letters(file_name: &[u8]) -> &[u8] {
    let info = file_name
        .get(base_name(file_name).len()..)
        .unwrap_or_default();
    let mut fields = info.split(|&byte| byte == b',');
    let has_flags = fields.next().is_some_and(|version| version.ends_with(b"2"));
    fields.next().filter(|_| has_flags).unwrap_or_default()
}

/// The date of a message is the time at which its file was modified, unless a copy has changed that
/// time. Then this returns the time in the file's name. Both are in seconds since 1970.
pub fn date_before_copy(file_name: &[u8], modified: i64) -> Option<i64> {
    let stored = i64::try_from(seconds_in_name(file_name)).ok()?;
    let is_later = modified.saturating_sub(stored) > MAX_WRITE_DELAY;
    (stored >= MIN_SECONDS_IN_NAME && is_later).then_some(stored)
}

/// The name of a folder, as it is read from the names of its directories.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredName {
    /// The name here.
    pub name: FolderName,
    /// Whether clients knew the folder under a name that cannot be kept.
    pub is_changed: bool,
}

impl StoredName {
    /// Reads levels in modified UTF-7 or in UTF-8. Each input gives a name, so no mail is left out.
    pub fn of_levels<'a>(levels: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut is_changed = false;
        let mut usable_levels = Vec::new();
        for level in levels {
            let text = decoded_level(level);
            let mut usable = text.replace(is_forbidden, REPLACEMENT);
            if usable.is_empty() {
                usable.push_str(REPLACEMENT);
            }
            is_changed |= usable != text || str::from_utf8(level).is_err();
            usable_levels.push(usable);
        }

        let whole = usable_levels.join("/");
        let (start, rest) = whole.split_at(whole.floor_char_boundary(MAX_FOLDER_NAME_LENGTH));
        let name = start.trim_end_matches(FolderName::SEPARATOR).parse();
        Self {
            name: name.unwrap_or_else(|_| FolderName::inbox()),
            is_changed: is_changed || !rest.is_empty(),
        }
    }
}

fn is_forbidden(character: char) -> bool {
    character.is_control() || character == FolderName::SEPARATOR
}

/// A name that is no valid UTF-7, such as `R&D`, means itself.
fn decoded_level(level: &[u8]) -> String {
    let mut text = String::from_utf8_lossy(level).into_owned();
    for (escape, character) in ESCAPES {
        text = text.replace(escape, character);
    }
    FolderName::decode_text(text.as_bytes()).unwrap_or(text)
}

/// Reads the file `subscriptions`. Its first version has `separator` between the levels of a name,
/// and its second one a tab.
///
/// # Errors
/// The file cannot be read, or is no such list.
pub fn read_subscriptions(
    file: impl Read,
    mut separator: u8,
) -> Result<BTreeSet<FolderName>, ListError> {
    let mut lines = ListLines::new(file, "Dovecot's subscriptions");
    let mut names = BTreeSet::new();
    let mut is_first = true;
    while let Some(line) = lines.next_line()? {
        if std::mem::take(&mut is_first) && line.starts_with(b"V\t") {
            if line.trim_ascii() != b"V\t2" {
                return Err(lines.malformed());
            }
            separator = b'\t';
        } else if line.contains(&0) {
            return Err(lines.malformed());
        } else {
            let levels = line.split(|&byte| byte == separator);
            names.insert(StoredName::of_levels(levels).name);
        }
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::maildir_export::storage_name;

    fn of_directory(directory: &[u8]) -> (String, bool) {
        let stored = StoredName::of_levels(directory.split(|&byte| byte == b'.'));
        (stored.name.to_string(), stored.is_changed)
    }

    #[test]
    fn letters_become_flags_and_keywords() {
        let keywords = KeywordNames::read(&b"0 $Junk\r\n2 Work\n\n3 (x)\n26 y\n"[..]).unwrap();
        let mut lost = BTreeSet::new();
        let mut flags = |name: &str| keywords.flags_of(name.as_bytes(), &mut lost).to_string();

        assert_eq!(flags("1.a,S=12,W=14:2,Sac"), "\\Seen $Junk Work");
        assert_eq!(flags("1.a_2,T"), "\\Deleted");
        assert_eq!(flags("1.a:2,R,XT"), "\\Answered");
        for without in ["1.a,S=12", "1.a:2,", "1.a:1,S", "1.a:2,Pbd"] {
            assert_eq!(flags(without), "", "{without}");
        }
        assert_eq!(Vec::from_iter(lost), ["(x)", "P", "b"]);
    }

    #[test]
    fn a_list_of_keywords_with_a_wrong_line_is_refused() {
        for text in ["Work\n", "x Work\n"] {
            assert!(KeywordNames::read(text.as_bytes()).is_err(), "{text}");
        }
    }

    #[test]
    fn a_date_is_taken_from_the_name_only_if_the_file_is_much_newer() {
        let date = |name: &str, modified| date_before_copy(name.as_bytes(), modified);
        assert_eq!(date("1600000000.a", 1_700_000_000), Some(1_600_000_000));
        assert_eq!(date("1600000000.a", 1_600_000_060), None);
        assert_eq!(date("1600000000.a", 1_500_000_000), None);
        assert_eq!(date("17.eml", 1_700_000_000), None);
    }

    #[test]
    fn names_are_read_in_either_encoding() {
        let kept = |name: &str| (name.to_owned(), false);
        assert_eq!(of_directory(b"B&APw-ro.2026"), kept("B\u{fc}ro/2026"));
        assert_eq!(of_directory("B\u{fc}ro".as_bytes()), kept("B\u{fc}ro"));
        assert_eq!(of_directory(b"R&D.R&-D"), kept("R&D/R&D"));
        assert_eq!(of_directory(b"inbox.a"), kept("INBOX/a"));

        let exported = storage_name(&"v1.2/a\\2e".parse().unwrap());
        assert_eq!(of_directory(exported.as_bytes()), kept("v1.2/a\\2e"));
    }

    #[test]
    fn a_name_that_cannot_be_kept_is_changed() {
        let changed = |name: &str| (name.to_owned(), true);
        assert_eq!(of_directory(b"a..b\n"), changed("a/_/b_"));
        assert_eq!(of_directory(b"a\\2fb"), changed("a_b"));
        assert_eq!(of_directory(b"B\xfcro"), changed("B\u{fffd}ro"));

        let long = "a.".repeat(300) + "a";
        assert_eq!(
            of_directory(long.as_bytes()),
            changed(&("a/".repeat(255) + "a"))
        );
    }

    #[test]
    fn subscriptions_are_read_in_both_versions() {
        let read = |text: &str| read_subscriptions(text.as_bytes(), b'.');
        let expected = BTreeSet::from(["Sent", "B\u{fc}ro/a"].map(|name| name.parse().unwrap()));
        assert_eq!(read("Sent\nB&APw-ro.a\n").unwrap(), expected);
        assert_eq!(read("V\t2\n\nSent\nB&APw-ro\ta\n").unwrap(), expected);
        assert!(read("V\t3\n\nSent\n").is_err());
    }
}
