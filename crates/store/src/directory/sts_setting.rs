//! The MTA-STS setting of a hosted domain (RFC 8461). The policies of other domains are cached in
//! `sts_policies.rs`.

use cassmail_mail::{Domain, UnixTime};
use serde::{Deserialize, Serialize};

/// What an administrator has last chosen for MTA-STS. Every node derives the same policy from it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StsSetting {
    /// What the policy asks of other servers.
    pub mode: OwnStsMode,
    /// The names in the MX records of the domain at `changed_at`; empty if the mode is off.
    pub mx: Vec<Domain>,
    /// When the setting was made.
    pub changed_at: UnixTime,
}

/// What the MTA-STS policy of a hosted domain asks of other servers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OwnStsMode {
    /// Nothing: there is no policy, or it is being withdrawn.
    #[default]
    Off,
    /// To report failures of TLS, but to deliver.
    Testing,
    /// To deliver only to the listed servers, and only with a valid certificate.
    Enforce,
}

impl OwnStsMode {
    /// The word for this mode in commands and in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Testing => "testing",
            Self::Enforce => "enforce",
        }
    }
}
