//! The sending limits of an account, as set for a domain or an account.

use serde::{Deserialize, Serialize};

use crate::directory::retention::Bound;

/// Limits that differ from the level above: for an account that is its domain, for a domain the
/// configuration. By default none differs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SendingLimits {
    /// Messages per hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<Bound>,
    /// Recipients per hour, here or at other servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipients: Option<Bound>,
    /// Recipients at other servers per day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remote_recipients: Option<Bound>,
}

impl SendingLimits {
    /// Whether no limit differs from the level above.
    pub fn is_inherited(&self) -> bool {
        *self == Self::default()
    }

    /// These limits; unset ones are taken from the level above.
    #[must_use]
    pub fn over(self, above: Self) -> Self {
        Self {
            messages: self.messages.or(above.messages),
            recipients: self.recipients.or(above.recipients),
            remote_recipients: self.remote_recipients.or(above.remote_recipients),
        }
    }
}
