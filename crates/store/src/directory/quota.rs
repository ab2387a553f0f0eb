//! The quota of an account, as set for a domain or an account.

use serde::{Deserialize, Serialize};

use crate::directory::retention::Bound;

/// Limits that differ from the level above: for an account that is its domain, for a domain the
/// configuration. By default none differs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quota {
    /// The number of messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<Bound>,
    /// The size of all messages in bytes, as their owner gets them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub octets: Option<Bound>,
}

impl Quota {
    /// Whether no limit differs from the level above.
    pub fn is_inherited(&self) -> bool {
        *self == Self::default()
    }

    /// These limits; unset ones are taken from the level above.
    #[must_use]
    pub fn over(self, above: Self) -> Self {
        Self {
            messages: self.messages.or(above.messages),
            octets: self.octets.or(above.octets),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_level_with_a_limit_decides() {
        let above = Quota {
            messages: Some(Bound::from(5)),
            octets: Some(Bound::from(100)),
        };
        let own = Quota {
            messages: Some(Bound::None),
            octets: None,
        };
        let both = Quota {
            messages: Some(Bound::None),
            octets: Some(Bound::from(100)),
        };
        assert_eq!(own.over(above), both);
        assert_eq!(Quota::default().over(above), above);
        assert!(Quota::default().is_inherited());
        assert!(!own.is_inherited());
    }
}
