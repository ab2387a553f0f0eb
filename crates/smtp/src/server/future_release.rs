//! Messages that are held back until a time that their senders choose (RFC 4865).

use std::str::FromStr;
use std::time::Duration;

use cassmail_mail::ParameterError;

/// How far ahead the release of a message can be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FutureRelease {
    /// The maximum time from now until the release.
    pub max_interval: Duration,
    /// The latest time of release, as a time of RFC 3339, in UTC.
    pub latest: String,
}

/// When a message is to be released.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hold {
    /// HOLDFOR: after this time.
    For(Duration),
    /// HOLDUNTIL: at this time of RFC 3339, which was not parsed yet.
    Until(Box<str>),
}

impl Hold {
    /// Parses the value of HOLDFOR: `1*9DIGIT`, in seconds.
    pub(crate) fn parse_for(value: &str) -> Result<Self, ParameterError> {
        let is_number = value.bytes().all(|octet| octet.is_ascii_digit());
        let seconds = u64::from_str(value).ok();
        let seconds = seconds.filter(|_| is_number && value.len() <= 9);
        let seconds = seconds.ok_or(ParameterError)?;
        Ok(Self::For(Duration::from_secs(seconds)))
    }

    /// Takes the value of HOLDUNTIL.
    pub(crate) fn parse_until(value: &str) -> Result<Self, ParameterError> {
        /// Octets of a time with fractions of a second and a time zone.
        const MAX_TIME_LENGTH: usize = 40;
        let is_part = |octet: u8| octet.is_ascii_digit() || b"-+:.TZtz".contains(&octet);
        let is_valid = value.len() <= MAX_TIME_LENGTH && value.bytes().all(is_part);
        let until = is_valid.then(|| Self::Until(value.into()));
        until.ok_or(ParameterError)
    }
}
