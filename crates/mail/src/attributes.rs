//! What a mail folder keeps of a message besides its text: flags and date (RFC 3501 2.3).

use crate::{Flags, MessageId};

/// When a message was received, or what its client said in APPEND (RFC 3501 2.3.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct InternalDate {
    /// Seconds since 1970-01-01 00:00:00 UTC; negative for an earlier time.
    pub seconds: i64,
}

/// The flags and the date of a message in one mail folder.
///
/// There is no default: code that stores a message again has to say what becomes of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attributes {
    /// The flags of the message.
    pub flags: Flags,
    /// None if the date is the time of the message ID.
    pub date: Option<InternalDate>,
}

impl Attributes {
    /// No flags, and the time of the message ID as the date.
    pub fn of_new_mail() -> Self {
        Self {
            flags: Flags::default(),
            date: None,
        }
    }

    /// The date of the message with this ID.
    pub fn date_of(&self, id: MessageId) -> InternalDate {
        self.date.unwrap_or_else(|| InternalDate {
            seconds: id.minted_at().as_secs().cast_signed(),
        })
    }
}
