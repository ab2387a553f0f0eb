//! The retention of mail, as set for a domain or an account: when old messages are removed
//! automatically.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};

/// Limits that differ from the level above: for an account that is its domain, for a domain the
/// configuration. By default none differs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// Days after which mail is removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub days: Option<Bound>,
    /// Number of messages that stay, the newest ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<Bound>,
    /// Bytes of messages that stay, the newest ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub octets: Option<Bound>,
}

/// A limit, or explicitly no limit; stored as a number, where zero means no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u64", into = "u64")]
pub enum Bound {
    /// No limit, whatever the level above says.
    None,
    /// This limit.
    At(NonZeroU64),
}

impl Retention {
    /// Whether no limit differs from the level above.
    pub fn is_inherited(&self) -> bool {
        *self == Self::default()
    }

    /// These limits; unset ones are taken from the level above.
    #[must_use]
    pub fn over(self, above: Self) -> Self {
        Self {
            days: self.days.or(above.days),
            messages: self.messages.or(above.messages),
            octets: self.octets.or(above.octets),
        }
    }
}

impl From<u64> for Bound {
    fn from(number: u64) -> Self {
        NonZeroU64::new(number).map_or(Self::None, Self::At)
    }
}

impl From<Bound> for u64 {
    fn from(bound: Bound) -> Self {
        match bound {
            Bound::None => 0,
            Bound::At(number) => number.get(),
        }
    }
}
