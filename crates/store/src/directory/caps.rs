//! The caps of a domain: how much a customer may create in it.

use serde::{Deserialize, Serialize};

/// The caps of a domain. `None`: no cap.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caps {
    /// The number of accounts, including disabled ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accounts: Option<u64>,
    /// The number of aliases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aliases: Option<u64>,
    /// The total size: the sum of the quotas of all accounts, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub octets: Option<u64>,
}

impl Caps {
    /// Whether nothing is capped.
    pub fn are_none(&self) -> bool {
        *self == Self::default()
    }

    /// These caps; unset ones are taken from `others`.
    #[must_use]
    pub fn over(self, others: Self) -> Self {
        Self {
            accounts: self.accounts.or(others.accounts),
            aliases: self.aliases.or(others.aliases),
            octets: self.octets.or(others.octets),
        }
    }
}
