//! The flags of a message (RFC 3501 2.3.2): five system flags, and keywords that clients choose.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

/// Maximum number of keywords of one message.
pub const MAX_KEYWORDS: usize = 100;

/// Maximum length of a keyword in bytes. Thunderbird makes keywords of the names of its tags;
/// Dovecot allows 50.
pub const MAX_KEYWORD_LENGTH: usize = 100;

/// A flag that RFC 3501 defines. `\Recent` is not kept: only one session may see it, on which
/// equal nodes cannot agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SystemFlag {
    /// The message has been answered.
    Answered,
    /// The message is marked for attention.
    Flagged,
    /// The next EXPUNGE removes the message.
    Deleted,
    /// The message has been read.
    Seen,
    /// The message is not finished.
    Draft,
}

impl SystemFlag {
    /// All system flags, in the order in which they are written.
    pub const ALL: [Self; 5] = [
        Self::Answered,
        Self::Flagged,
        Self::Deleted,
        Self::Seen,
        Self::Draft,
    ];

    /// The name of the flag, with its backslash.
    pub fn name(self) -> &'static str {
        match self {
            Self::Answered => "\\Answered",
            Self::Flagged => "\\Flagged",
            Self::Deleted => "\\Deleted",
            Self::Seen => "\\Seen",
            Self::Draft => "\\Draft",
        }
    }

    /// Stores keep these bits, so they never change.
    fn bit(self) -> u8 {
        match self {
            Self::Answered => 1,
            Self::Flagged => 2,
            Self::Deleted => 4,
            Self::Seen => 8,
            Self::Draft => 16,
        }
    }
}

/// A text is not a list of flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FlagError {
    /// A name begins with a backslash, and is not that of a [`SystemFlag`].
    #[error("unknown system flag")]
    UnknownSystemFlag,
    /// A keyword is not an atom of RFC 3501 9.
    #[error("invalid character in a keyword")]
    InvalidKeyword,
    /// A keyword is longer than [`MAX_KEYWORD_LENGTH`].
    #[error("a keyword can have at most {MAX_KEYWORD_LENGTH} characters")]
    KeywordTooLong,
    /// There are more than [`MAX_KEYWORDS`] keywords.
    #[error("a message can have at most {MAX_KEYWORDS} keywords")]
    TooManyKeywords,
}

/// A set of flags. Keywords keep their spelling, and are compared without regard to case.
#[derive(Debug, Clone, Default)]
pub struct Flags {
    system: u8,
    /// Sorted, and separated by spaces. None if there are no keywords, as for most messages.
    keywords: Option<Arc<str>>,
}

impl Flags {
    /// The flags with these names, in any case and order.
    pub fn from_names<'a>(names: impl IntoIterator<Item = &'a str>) -> Result<Self, FlagError> {
        let mut system = 0;
        let mut keywords = Vec::new();
        for name in names {
            if name.starts_with('\\') {
                system |= system_flag(name)?.bit();
            } else {
                keywords.push(checked_keyword(name)?);
            }
        }

        let flags = Self::of(system, keywords);
        if flags.keywords().count() > MAX_KEYWORDS {
            return Err(FlagError::TooManyKeywords);
        }
        Ok(flags)
    }

    /// Reads the two parts that a store keeps: [`Self::system_bits`] and [`Self::keyword_text`].
    pub fn from_stored(system: u8, keywords: &str) -> Self {
        Self {
            system,
            keywords: (!keywords.is_empty()).then(|| keywords.into()),
        }
    }

    /// The system flags, in the five lowest bits.
    pub fn system_bits(&self) -> u8 {
        self.system
    }

    /// The keywords, separated by spaces.
    pub fn keyword_text(&self) -> &str {
        self.keywords.as_deref().unwrap_or_default()
    }

    /// The keywords, in alphabetical order.
    pub fn keywords(&self) -> impl Iterator<Item = &str> {
        self.keyword_text().split_ascii_whitespace()
    }

    /// Whether a system flag is set.
    pub fn has(&self, flag: SystemFlag) -> bool {
        self.system & flag.bit() != 0
    }

    /// Whether a keyword is set.
    pub fn has_keyword(&self, name: &str) -> bool {
        self.keywords().any(|own| own.eq_ignore_ascii_case(name))
    }

    /// Whether no flag is set.
    pub fn is_empty(&self) -> bool {
        self.system == 0 && self.keywords.is_none()
    }

    /// Of two spellings of a keyword, the first one is kept.
    fn of(system: u8, mut keywords: Vec<&str>) -> Self {
        keywords.sort_by(|left, right| compare_keywords(left, right));
        keywords.dedup_by(|later, earlier| later.eq_ignore_ascii_case(earlier));
        Self::from_stored(system, &keywords.join(" "))
    }
}

impl From<SystemFlag> for Flags {
    fn from(flag: SystemFlag) -> Self {
        Self::from_stored(flag.bit(), "")
    }
}

impl PartialEq for Flags {
    fn eq(&self, other: &Self) -> bool {
        let keywords = self.keyword_text();
        self.system == other.system && keywords.eq_ignore_ascii_case(other.keyword_text())
    }
}

impl Eq for Flags {}

impl fmt::Display for Flags {
    /// Writes the names, separated by spaces.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let system = SystemFlag::ALL.into_iter().filter(|&flag| self.has(flag));
        let mut separator = "";
        for flag in system {
            write!(f, "{separator}{}", flag.name())?;
            separator = " ";
        }
        match &self.keywords {
            Some(keywords) => write!(f, "{separator}{keywords}"),
            None => Ok(()),
        }
    }
}

/// What STORE does to the flags of a message (RFC 3501 6.4.6).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FlagChange {
    /// Sets these flags, and clears all others.
    Replace(Flags),
    /// Sets these flags.
    Add(Flags),
    /// Clears these flags.
    Remove(Flags),
}

impl FlagChange {
    /// The flags after the change. They may have more than [`MAX_KEYWORDS`] keywords.
    pub fn apply(&self, before: &Flags) -> Flags {
        match self {
            Self::Replace(flags) => flags.clone(),
            Self::Add(added) => Flags {
                system: before.system | added.system,
                keywords: merge_keywords(before, added, Merge::Union),
            },
            Self::Remove(removed) => Flags {
                system: before.system & !removed.system,
                keywords: merge_keywords(before, removed, Merge::Difference),
            },
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Merge {
    Union,
    Difference,
}

/// Goes through both sorted lists once, since the writer of a store does this for many messages.
/// The keywords of `own` keep their spelling.
fn merge_keywords(own: &Flags, other: &Flags, merge: Merge) -> Option<Arc<str>> {
    if other.keywords.is_none() {
        return own.keywords.clone();
    }

    let is_union = merge == Merge::Union;
    let mut others = other.keywords().peekable();
    let mut merged = Vec::new();
    for name in own.keywords() {
        while let Some(earlier) = others.next_if(|next| compare_keywords(next, name).is_lt()) {
            merged.extend(is_union.then_some(earlier));
        }
        let is_shared = others
            .next_if(|next| next.eq_ignore_ascii_case(name))
            .is_some();
        merged.extend((is_union || !is_shared).then_some(name));
    }
    merged.extend(others.filter(|_| is_union));

    (!merged.is_empty()).then(|| merged.join(" ").into())
}

fn system_flag(name: &str) -> Result<SystemFlag, FlagError> {
    SystemFlag::ALL
        .into_iter()
        .find(|flag| flag.name().eq_ignore_ascii_case(name))
        .ok_or(FlagError::UnknownSystemFlag)
}

fn checked_keyword(name: &str) -> Result<&str, FlagError> {
    let is_allowed = |byte: u8| byte.is_ascii_graphic() && !b"(){%*\"\\]".contains(&byte);
    if name.is_empty() || !name.bytes().all(is_allowed) {
        return Err(FlagError::InvalidKeyword);
    }
    if name.len() > MAX_KEYWORD_LENGTH {
        return Err(FlagError::KeywordTooLong);
    }
    Ok(name)
}

fn compare_keywords(left: &str, right: &str) -> Ordering {
    let lowercase = |byte: u8| byte.to_ascii_lowercase();
    left.bytes()
        .map(lowercase)
        .cmp(right.bytes().map(lowercase))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flags(names: &str) -> Flags {
        Flags::from_names(names.split_whitespace()).unwrap()
    }

    #[test]
    fn names_are_read_in_any_case_and_written_once_in_order() {
        let read = flags("work \\SEEN $Forwarded WORK \\answered");
        assert_eq!(read.to_string(), "\\Answered \\Seen $Forwarded work");
        assert_eq!(read, flags("\\Seen \\Answered Work $forwarded"));
        assert_eq!(
            Flags::from_stored(read.system_bits(), read.keyword_text()),
            read
        );
    }

    #[test]
    fn a_change_keeps_the_spelling_of_keywords_that_stay() {
        let before = flags("\\Seen Work");
        for (change, after) in [
            (
                FlagChange::Add(flags("\\Draft WORK a")),
                "\\Seen \\Draft a Work",
            ),
            (FlagChange::Add(flags("z")), "\\Seen Work z"),
            (FlagChange::Remove(flags("work b z")), "\\Seen"),
            (FlagChange::Remove(flags("\\Seen")), "Work"),
            (FlagChange::Replace(flags("")), ""),
        ] {
            assert_eq!(change.apply(&before).to_string(), after);
        }
    }

    #[test]
    fn names_outside_the_grammar_or_the_limits_are_refused() {
        let long = "k".repeat(MAX_KEYWORD_LENGTH + 1);
        for (name, error) in [
            ("\\Recent", FlagError::UnknownSystemFlag),
            ("", FlagError::InvalidKeyword),
            ("a b", FlagError::InvalidKeyword),
            ("a)", FlagError::InvalidKeyword),
            ("b\u{fc}ro", FlagError::InvalidKeyword),
            (&long, FlagError::KeywordTooLong),
        ] {
            assert_eq!(Flags::from_names([name]), Err(error), "{name}");
        }

        let names: Vec<_> = (0..=MAX_KEYWORDS).map(|n| format!("k{n}")).collect();
        let names = || names.iter().map(String::as_str);
        assert_eq!(Flags::from_names(names()), Err(FlagError::TooManyKeywords));
        assert!(Flags::from_names(names().skip(1)).is_ok());
    }
}
