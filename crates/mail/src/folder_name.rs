//! The name of a mail folder (RFC 3501 5.1), and its form in modified UTF-7 (RFC 3501 5.1.3).

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::alphabet::IMAP_MUTF7;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};

/// Maximum length of a name with all of its levels, in bytes of UTF-8. LIST compares each name with
/// each pattern.
pub const MAX_FOLDER_NAME_LENGTH: usize = 512;

const INBOX: &str = "INBOX";

const MODIFIED_BASE64: GeneralPurpose = GeneralPurpose::new(&IMAP_MUTF7, NO_PAD);

/// The full name of a mail folder: any text without control characters, in levels.
///
/// Names differ by case, except for a first level INBOX. The name is its user's text, so escape it
/// wherever it is shown.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FolderName(Box<str>);

/// Why a text is no name of a folder. The message has nothing of that text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FolderNameError {
    /// The name is empty, or begins or ends with the separator, or has two in a row.
    #[error("no level of a folder name can be empty")]
    EmptyLevel,
    /// The name has a line end, or another control character.
    #[error("a folder name cannot have control characters")]
    ControlCharacter,
    /// The name is longer than [`MAX_FOLDER_NAME_LENGTH`].
    #[error("a folder name can have at most {MAX_FOLDER_NAME_LENGTH} bytes")]
    TooLong,
    /// The name is neither modified UTF-7 nor UTF-8.
    #[error("a folder name has to be in modified UTF-7, where & is written as &-")]
    Encoding,
}

impl FolderName {
    /// Separates the levels of a name (RFC 3501 5.1.1).
    pub const SEPARATOR: char = '/';

    /// The name of the folder that gets new mail.
    pub fn inbox() -> Self {
        Self::of_valid(INBOX)
    }

    pub(crate) fn of_valid(text: &str) -> Self {
        Self(text.into())
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether this is the name of the folder that gets new mail.
    pub fn is_inbox(&self) -> bool {
        self.as_str() == INBOX
    }

    /// The levels, from the top.
    pub fn levels(&self) -> impl Iterator<Item = &str> {
        self.0.split(Self::SEPARATOR)
    }

    /// The names above this one, the nearest first.
    pub fn superiors(&self) -> impl Iterator<Item = Self> {
        let ends = self.0.rmatch_indices(Self::SEPARATOR);
        ends.filter_map(|(end, _)| self.0.get(..end).map(Self::of_valid))
    }

    /// Whether this is `other`, or a name below it.
    pub fn is_within(&self, other: &Self) -> bool {
        self.rest_after(other).is_some()
    }

    /// The name that this folder gets when `from` is renamed to `to`; none if it keeps its name.
    pub fn renamed(&self, from: &Self, to: &Self) -> Option<Result<Self, FolderNameError>> {
        Some(format!("{to}{}", self.rest_after(from)?).parse())
    }

    /// This name with a number, for a folder whose own name another one has.
    #[must_use]
    pub fn numbered(&self, number: usize) -> Self {
        let suffix = format!(" ({number})");
        let room = MAX_FOLDER_NAME_LENGTH.saturating_sub(suffix.len());
        let (start, _) = self.0.split_at(self.0.floor_char_boundary(room));
        Self(format!("{start}{suffix}").into())
    }

    /// The name in modified UTF-7, which has only printable ASCII.
    pub fn to_utf7(&self) -> String {
        encode_utf7(&self.0)
    }

    /// Decodes a name or a pattern as a client has written it: in modified UTF-7, or in UTF-8 if it
    /// is not ASCII.
    pub fn decode_text(written: &[u8]) -> Result<String, FolderNameError> {
        let text = str::from_utf8(written).map_err(|_| FolderNameError::Encoding)?;
        if !text.is_ascii() || !text.contains('&') {
            return Ok(text.to_owned());
        }

        // A second spelling of a name would be listed as the first, which its client does not know.
        let decoded = decode_utf7(text).filter(|decoded| encode_utf7(decoded) == text);
        decoded.ok_or(FolderNameError::Encoding)
    }

    /// What follows the levels of `superior` in this name, with its separator.
    fn rest_after(&self, superior: &Self) -> Option<&str> {
        let rest = self.0.strip_prefix(superior.as_str())?;
        (rest.is_empty() || rest.starts_with(Self::SEPARATOR)).then_some(rest)
    }
}

impl FromStr for FolderName {
    type Err = FolderNameError;

    fn from_str(text: &str) -> Result<Self, FolderNameError> {
        if text.len() > MAX_FOLDER_NAME_LENGTH {
            return Err(FolderNameError::TooLong);
        }
        if text.split(Self::SEPARATOR).any(str::is_empty) {
            return Err(FolderNameError::EmptyLevel);
        }
        if text.chars().any(char::is_control) {
            return Err(FolderNameError::ControlCharacter);
        }

        let (first, rest) = text.split_at(text.find(Self::SEPARATOR).unwrap_or(text.len()));
        if first.eq_ignore_ascii_case(INBOX) {
            return Ok(Self(format!("{INBOX}{rest}").into()));
        }
        Ok(Self::of_valid(text))
    }
}

impl fmt::Display for FolderName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

fn encode_utf7(mut text: &str) -> String {
    let is_printable = |character: char| matches!(character, ' '..='~');

    let mut encoded = String::with_capacity(text.len());
    while !text.is_empty() {
        let (direct, rest) = split_before(text, |character| !is_printable(character));
        encoded.push_str(&direct.replace('&', "&-"));

        let (shifted, rest) = split_before(rest, is_printable);
        if !shifted.is_empty() {
            let units: Vec<u8> = shifted.encode_utf16().flat_map(u16::to_be_bytes).collect();
            encoded.push('&');
            MODIFIED_BASE64.encode_string(units, &mut encoded);
            encoded.push('-');
        }
        text = rest;
    }
    encoded
}

fn split_before(text: &str, is_end: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(is_end).unwrap_or(text.len()))
}

fn decode_utf7(text: &str) -> Option<String> {
    let mut parts = text.split('&');
    let mut decoded = parts.next()?.to_owned();
    for part in parts {
        let (shifted, direct) = part.split_once('-')?;
        if shifted.is_empty() {
            decoded.push('&');
        }

        let bytes = MODIFIED_BASE64.decode(shifted).ok()?;
        let (pairs, _) = bytes.as_chunks();
        for character in char::decode_utf16(pairs.iter().copied().map(u16::from_be_bytes)) {
            decoded.push(character.ok()?);
        }
        decoded.push_str(direct);
    }
    Some(decoded)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Random;

    fn name(text: &str) -> FolderName {
        text.parse().unwrap()
    }

    #[test]
    fn names_have_the_spelling_of_the_rfc_in_modified_utf7() {
        for (text, written) in [
            (
                "~peter/mail/\u{53f0}\u{5317}/\u{65e5}\u{672c}\u{8a9e}",
                "~peter/mail/&U,BTFw-/&ZeVnLIqe-",
            ),
            ("a&b", "a&-b"),
            ("\u{1f4ee}", "&2D3c7g-"),
            ("Entw\u{fc}rfe & mehr", "Entw&APw-rfe &- mehr"),
        ] {
            assert_eq!(name(text).to_utf7(), written);
            assert_eq!(FolderName::decode_text(written.as_bytes()).unwrap(), text);
        }
        assert_eq!(
            FolderName::decode_text("\u{fc}&\u{f6}".as_bytes()).unwrap(),
            "\u{fc}&\u{f6}"
        );
    }

    #[test]
    fn malformed_or_needless_encodings_are_refused() {
        let needless = ["&AGE-", "&U,BTFw-&ZeVnLIqe-"];
        for written in ["a&b", "&Jjo!", "&2D0-", "&AP-", "&APwA-"]
            .iter()
            .chain(&needless)
        {
            let decoded = FolderName::decode_text(written.as_bytes());
            assert_eq!(decoded, Err(FolderNameError::Encoding), "{written}");
        }
        assert!(FolderName::decode_text(b"\xfc").is_err());
    }

    #[test]
    fn any_text_is_decoded_as_it_was_encoded() {
        const CHARACTERS: [char; 8] = ['a', '&', '-', '/', '\u{fc}', '\u{53f0}', '\u{1f4ee}', '~'];
        let mut random = Random::new(1);
        for length in (0..12).cycle().take(2000) {
            let mut choose = |_| CHARACTERS[usize::from(random.next_u64().to_le_bytes()[0] % 8)];
            let text: String = (0..length).map(&mut choose).collect();

            let written = encode_utf7(&text);
            assert_eq!(FolderName::decode_text(written.as_bytes()), Ok(text));
        }
    }

    #[test]
    fn invalid_names_are_refused() {
        for text in ["", "/", "/a", "a/", "a//b"] {
            assert_eq!(text.parse::<FolderName>(), Err(FolderNameError::EmptyLevel));
        }
        for text in ["a\r\n", "\0", "\u{9b}"] {
            let refusal = Err(FolderNameError::ControlCharacter);
            assert_eq!(text.parse::<FolderName>(), refusal);
        }
        let long = "x".repeat(MAX_FOLDER_NAME_LENGTH + 1);
        assert_eq!(long.parse::<FolderName>(), Err(FolderNameError::TooLong));
    }

    #[test]
    fn only_a_first_level_inbox_ignores_case() {
        assert!(name("inBox").is_inbox());
        assert_eq!(name("inbox/inbox").as_str(), "INBOX/inbox");
        assert_eq!(name("inboxes").as_str(), "inboxes");
    }

    #[test]
    fn a_rename_changes_the_names_below_but_not_those_that_begin_alike() {
        let renamed = |text| name(text).renamed(&name("a"), &name("x/y"));
        assert_eq!(renamed("a"), Some(Ok(name("x/y"))));
        assert_eq!(renamed("a/b"), Some(Ok(name("x/y/b"))));
        assert_eq!(renamed("ab"), None);

        let superiors = Vec::from_iter(name("a/b/c").superiors());
        assert_eq!(superiors, [name("a/b"), name("a")]);
    }

    #[test]
    fn a_number_makes_no_name_too_long() {
        let numbered = name(&"\u{fc}".repeat(MAX_FOLDER_NAME_LENGTH / 2)).numbered(12);
        assert_eq!(numbered.as_str().parse(), Ok(numbered.clone()));
        assert!(numbered.as_str().ends_with("\u{fc} (12)"));
    }
}
