//! Parses the key file, and holds the keys of a process.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use cassmail_mail::MessageId;
use parking_lot::RwLock;

use super::key::{KEY_SIZE, KeyId, MailKey, decode_hex};
use crate::Store;

/// Maximum number of keys in a file: each heartbeat carries their IDs.
const MAX_KEYS: usize = 256;

/// The keys of a process. Clones share them, so a reload reaches every clone.
#[derive(Clone, Default)]
pub struct Keyring(Arc<RwLock<BTreeMap<KeyId, KeyLine>>>);

#[derive(Clone)]
struct KeyLine {
    number: usize,
    key: Arc<MailKey>,
}

/// Why a key file is refused. No error quotes the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyFileError {
    /// The file has more than [`Keyring::MAX_FILE_SIZE`] bytes, or too many keys.
    #[error(
        "the file is too large; expected at most {MAX_KEYS} keys and {} KiB",
        Keyring::MAX_FILE_SIZE / 1024
    )]
    TooLarge,
    /// The file has zero bytes, as text in UTF-16 has.
    #[error("the file is binary or UTF-16; expected text in ASCII or UTF-8")]
    NotText,
    /// The file has only comments and empty lines.
    #[error("the file has no key; expected a line from: openssl rand -hex 32")]
    Empty,
    /// A line has something else than digits.
    #[error(
        "line {line}: character {column} is no hexadecimal digit; expected one key on each line, \
         from: openssl rand -hex 32"
    )]
    NotHexadecimal {
        /// The number of the line, from 1.
        line: usize,
        /// The number of the character in the key, from 1.
        column: usize,
    },
    /// A line has too few or too many digits.
    #[error(
        "line {line}: expected a key of {} hexadecimal digits, found {digits}; each key needs a \
         line of its own",
        2 * KEY_SIZE
    )]
    WrongLength {
        /// The number of the line, from 1.
        line: usize,
        /// The number of its digits.
        digits: usize,
    },
    /// The keys on these two lines have the same ID.
    #[error("lines {0} and {1} have the same key ID; remove the line that was added last")]
    SameId(usize, usize),
}

impl Keyring {
    /// Maximum size of a key file in bytes: enough for a long comment on each key.
    pub const MAX_FILE_SIZE: usize = 64 * 1024;

    /// Parses a key file. It has one key on each line; `#` begins a comment.
    pub fn parse(file: &[u8]) -> Result<Self, KeyFileError> {
        if file.len() > Self::MAX_FILE_SIZE {
            return Err(KeyFileError::TooLarge);
        }
        if file.contains(&0) {
            return Err(KeyFileError::NotText);
        }

        let mut keys = BTreeMap::new();
        for (number, line) in (1..).zip(lines(file)) {
            let Some(key) = parse_line(number, line)?.map(Arc::new) else {
                continue;
            };
            if let Some(earlier) = keys.insert(key.id, KeyLine { number, key }) {
                return Err(KeyFileError::SameId(earlier.number, number));
            }
        }

        match keys.len() {
            0 => Err(KeyFileError::Empty),
            1..=MAX_KEYS => Ok(Self(Arc::new(RwLock::new(keys)))),
            _ => Err(KeyFileError::TooLarge),
        }
    }

    /// The keys with which a store was opened; empty if it cannot encrypt.
    pub fn of(store: &dyn Store) -> Self {
        store
            .encryption()
            .map_or_else(Self::default, |encryption| encryption.keyring().clone())
    }

    /// Replaces all keys. A message that is being written or read keeps its key.
    pub fn replace(&self, new: &Self) {
        let keys = new.0.read().clone();
        *self.0.write() = keys;
    }

    /// The IDs of all keys.
    pub fn ids(&self) -> BTreeSet<KeyId> {
        self.0.read().keys().copied().collect()
    }

    /// Whether there is no key, and so no key file.
    pub fn is_empty(&self) -> bool {
        self.0.read().is_empty()
    }

    /// Whether there is a key with this ID.
    pub fn contains(&self, id: KeyId) -> bool {
        self.0.read().contains_key(&id)
    }

    /// The number of a key's line in the file, from 1.
    pub fn line_of(&self, id: KeyId) -> Option<usize> {
        self.0.read().get(&id).map(|line| line.number)
    }

    /// Whether `stored` is the hash `plain` of a message, in clear or under any key. An earlier
    /// attempt to store the message may have used another key.
    pub fn is_same_hash(&self, message: MessageId, plain: u128, stored: u128) -> bool {
        let fits = |line: &KeyLine| line.key.keyed_hash(message, plain) == stored;
        plain == stored || self.0.read().values().any(fits)
    }

    pub(super) fn get(&self, id: KeyId) -> Option<Arc<MailKey>> {
        self.0.read().get(&id).map(|line| Arc::clone(&line.key))
    }
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Keyring").field(&self.ids()).finish()
    }
}

/// Splits at LF, CRLF and CR.
fn lines(file: &[u8]) -> impl Iterator<Item = &[u8]> {
    file.split(|&byte| byte == b'\n')
        .flat_map(|line| line.trim_ascii_end().split(|&byte| byte == b'\r'))
}

/// Returns `None` for a line without a key.
fn parse_line(number: usize, line: &[u8]) -> Result<Option<MailKey>, KeyFileError> {
    // Files that were joined have a byte order mark before later lines, too.
    let line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line);
    let before_comment = line.split(|&byte| byte == b'#').next();
    let digits = before_comment.unwrap_or_default().trim_ascii();
    if digits.is_empty() {
        return Ok(None);
    }

    if let Some(index) = digits.iter().position(|byte| !byte.is_ascii_hexdigit()) {
        return Err(KeyFileError::NotHexadecimal {
            line: number,
            column: index + 1,
        });
    }
    let secret = decode_hex(digits).ok_or(KeyFileError::WrongLength {
        line: number,
        digits: digits.len(),
    })?;
    Ok(Some(MailKey::new(secret)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses a file in which `X` and `Y` stand for two keys.
    fn parse(form: &str) -> Result<BTreeSet<KeyId>, KeyFileError> {
        let file = form
            .replace('X', &"a1".repeat(32))
            .replace('Y', &"B2".repeat(32));
        Keyring::parse(file.as_bytes()).map(|keyring| keyring.ids())
    }

    #[test]
    fn a_file_as_editors_save_it_has_the_keys_of_a_clean_one() {
        let clean = parse("X\nY\n").unwrap();
        assert_eq!(clean.len(), 2);

        for form in [
            "X\nY",
            "X\r\nY\r\n",
            "# old\rX\r# new\rY\r",
            "\u{feff}X\r\n\u{feff}Y\r\n",
            "\n\t X  # f\u{fc}r 2027\n\nY \n\n",
        ] {
            assert_eq!(parse(form).as_ref(), Ok(&clean), "{form:?}");
        }
    }

    #[test]
    fn a_bad_file_is_refused_with_its_cause_and_without_a_key() {
        let many: Vec<_> = (0..=MAX_KEYS).map(|key| format!("{key:064x}")).collect();
        for (form, cause) in [
            ("", "has no key"),
            ("# X\n", "has no key"),
            (
                "XY\n",
                "line 1: expected a key of 64 hexadecimal digits, found 128",
            ),
            ("X\r\na1a1a1\r\n", "line 2: expected a key"),
            ("X Y", "line 1: character 65"),
            ("\"X\"", "line 1: character 1"),
            ("X\nY\nX\n", "lines 1 and 3"),
            ("a\0b\0", "UTF-16"),
            (&many.join("\n"), "too large"),
            (&"\n".repeat(Keyring::MAX_FILE_SIZE + 1), "too large"),
        ] {
            let error = parse(form).unwrap_err().to_string();
            assert!(error.contains(cause) && !error.contains("a1a1"), "{error}");
        }
    }
}
