//! What a mail folder keeps of a message besides its text: flags, date (RFC 3501 2.3), and origin.

use crate::{Flags, MessageId};

/// When a message was received, or what its client said in APPEND (RFC 3501 2.3.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct InternalDate {
    /// Seconds since 1970-01-01 00:00:00 UTC; negative for an earlier time.
    pub seconds: i64,
}

/// The flags, the date and the origin of a message in one mail folder.
///
/// There is no default: code that stores a message again has to say what becomes of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attributes {
    /// The flags of the message.
    pub flags: Flags,
    /// None if the date is the time of the message ID.
    pub date: Option<InternalDate>,
    /// The ID under which the message first arrived; none unless it is a copy, or was moved.
    pub origin: Option<MessageId>,
}

impl Attributes {
    /// No flags, and the time of the message ID as the date.
    pub fn of_new_mail() -> Self {
        Self {
            flags: Flags::default(),
            date: None,
            origin: None,
        }
    }

    /// The attributes of a copy of the message with this ID.
    #[must_use]
    pub fn of_copy(&self, id: MessageId) -> Self {
        Self {
            flags: self.flags.clone(),
            date: Some(self.date_of(id)),
            origin: Some(self.origin_of(id)),
        }
    }

    /// The ID under which the message with this ID first arrived.
    pub fn origin_of(&self, id: MessageId) -> MessageId {
        self.origin.unwrap_or(id)
    }

    /// The date of the message with this ID.
    pub fn date_of(&self, id: MessageId) -> InternalDate {
        self.date.unwrap_or_else(|| InternalDate {
            seconds: id.minted_at().as_secs().cast_signed(),
        })
    }
}
