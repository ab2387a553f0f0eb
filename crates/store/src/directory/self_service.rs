//! What the owners of a domain's mailboxes may change themselves.

use serde::{Deserialize, Serialize};

/// Whether the users of a domain can open the users' page.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SelfService {
    /// They cannot open it.
    Off,
    /// They can use all of it except forwarding, with which a stolen password does lasting harm.
    #[default]
    On,
    /// They can also forward their mail.
    WithForwarding,
}

impl SelfService {
    /// The word for this value in commands and in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::On => "on",
            Self::WithForwarding => "with-forwarding",
        }
    }
}
