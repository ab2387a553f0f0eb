//! The tagged response that ends a command (RFC 3501 7.1), with the codes of RFC 5530 3.

use std::borrow::Cow;
use std::fmt;

use cassmail_mail::{FlagError, FolderNameError};

use crate::command::CommandError;
use crate::question::Refusal;

/// The result of a command (RFC 3501 7.1.1, 7.1.2, 7.1.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status {
    Ok,
    No,
    Bad,
}

/// A tagged response without its tag.
#[derive(Debug)]
pub(crate) struct Completion {
    pub(crate) status: Status,
    code: Option<Cow<'static, str>>,
    text: Cow<'static, str>,
}

impl Completion {
    pub(crate) fn ok(text: &'static str) -> Self {
        Self::new(Status::Ok, text)
    }

    pub(crate) fn no(code: &'static str, text: impl Into<Cow<'static, str>>) -> Self {
        Self::new(Status::No, text).with_code(code)
    }

    pub(crate) fn bad(text: &'static str) -> Self {
        Self::new(Status::Bad, text)
    }

    pub(crate) fn with_code(self, code: impl Into<Cow<'static, str>>) -> Self {
        Self {
            code: Some(code.into()),
            ..self
        }
    }

    /// Refuses an APPEND or a COPY, which may succeed after a CREATE (RFC 3501 6.3.11).
    pub(crate) fn of_target(refusal: Refusal) -> Self {
        match refusal {
            Refusal::NoSuchFolder => Self::from(refusal).with_code("TRYCREATE"),
            _ => refusal.into(),
        }
    }

    pub(crate) fn read_only() -> Self {
        Self::no("CANNOT", "the folder was opened read-only, by EXAMINE")
    }

    fn new(status: Status, text: impl Into<Cow<'static, str>>) -> Self {
        Self {
            status,
            code: None,
            text: text.into(),
        }
    }
}

impl From<CommandError> for Completion {
    fn from(error: CommandError) -> Self {
        let text = error.to_string();
        match error {
            CommandError::Charset => Self::no("BADCHARSET (US-ASCII UTF-8)", text),
            CommandError::Flag(FlagError::KeywordTooLong | FlagError::TooManyKeywords) => {
                Self::no("LIMIT", text)
            }
            // RFC 7888 4; the code is that of RFC 4469.
            CommandError::TooLong(_) => Self::new(Status::Bad, text).with_code("TOOBIG"),
            CommandError::TooMany(..) => Self::new(Status::Bad, text).with_code("LIMIT"),
            _ => Self::new(Status::Bad, text),
        }
    }
}

impl From<Refusal> for Completion {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::TryLater => Self::no("UNAVAILABLE", "internal error, try again later"),
            Refusal::Indeterminate => Self::no(
                "UNAVAILABLE",
                "internal error, the change may have been made; try again later",
            ),
            Refusal::StoreFull => Self::no(
                "UNAVAILABLE",
                "the server is out of disk space, try again later",
            ),
            Refusal::AccountGone => Self::no("NONEXISTENT", "the account has been removed"),
            Refusal::DataCenterAway => Self::no(
                "UNAVAILABLE",
                "folders cannot be renamed or deleted while a data center is away, try again later",
            ),
            Refusal::NoSuchFolder => Self::no("NONEXISTENT", "no such folder"),
            Refusal::FolderExists => Self::no("ALREADYEXISTS", "the folder exists"),
            Refusal::AmbiguousName => Self::no(
                "INUSE",
                "several folders had this name, look at their list and try again",
            ),
            Refusal::Name(error @ FolderNameError::TooLong) => Self::no("LIMIT", error.to_string()),
            Refusal::Name(error) => Self::no("CANNOT", error.to_string()),
            Refusal::Cannot(why) => Self::no("CANNOT", why),
            Refusal::OverQuota => Self::no("OVERQUOTA", "the mailbox is full, remove some mail"),
            Refusal::Unreadable => Self::no(
                "CORRUPTION",
                "a message cannot be read, ask your administrator",
            ),
            Refusal::Limit(limit) => Self::no("LIMIT", limit.to_string()),
        }
    }
}

impl fmt::Display for Completion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.status {
            Status::Ok => "OK ",
            Status::No => "NO ",
            Status::Bad => "BAD ",
        })?;
        if let Some(code) = &self.code {
            write!(f, "[{code}] ")?;
        }
        f.write_str(&self.text)
    }
}
