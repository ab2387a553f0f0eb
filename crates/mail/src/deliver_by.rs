//! How soon a message has to arrive (RFC 2852).

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use crate::ParameterError;

/// What the sender wants if the delivery takes too long.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct DeliverBy {
    /// The seconds that are left; negative if the time is over.
    seconds: i32,
    /// What happens then.
    pub late: LateMail,
    /// Whether each server on the way reports that it has passed the message on.
    pub is_traced: bool,
}

/// What happens to a message that is late.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LateMail {
    /// The message is not delivered any more.
    Return,
    /// The sender is told, and it is delivered later.
    Notify,
}

impl DeliverBy {
    /// The time that is left.
    pub fn left(self) -> Duration {
        Duration::from_secs(u64::try_from(self.seconds).unwrap_or_default())
    }

    /// This deadline after more time has passed.
    #[must_use]
    pub fn after(self, passed: Duration) -> Self {
        /// Maximum time in seconds: the parameter has at most nine digits.
        const MAX_SECONDS: i32 = 999_999_999;
        let passed = i32::try_from(passed.as_secs()).unwrap_or(i32::MAX);
        let seconds = self.seconds.saturating_sub(passed).max(-MAX_SECONDS);
        Self { seconds, ..self }
    }
}

impl FromStr for DeliverBy {
    type Err = ParameterError;

    /// Parses the value of BY: `["+" / "-"] 1*9DIGIT ";" ("R" / "N") ["T"]`. What is to be returned
    /// needs a time.
    fn from_str(text: &str) -> Result<Self, ParameterError> {
        let (time, mode) = text.split_once(';').ok_or(ParameterError)?;
        let digits = time.strip_prefix(['+', '-']).unwrap_or(time);
        let is_number = digits.bytes().all(|octet| octet.is_ascii_digit());
        if !is_number || digits.len() > 9 {
            return Err(ParameterError);
        }
        let seconds: i32 = time.parse().map_err(|_| ParameterError)?;
        let (late, is_traced) = match mode.to_ascii_uppercase().as_str() {
            "R" => (LateMail::Return, false),
            "RT" => (LateMail::Return, true),
            "N" => (LateMail::Notify, false),
            "NT" => (LateMail::Notify, true),
            _ => return Err(ParameterError),
        };
        if late == LateMail::Return && seconds <= 0 {
            return Err(ParameterError);
        }
        Ok(Self {
            seconds,
            late,
            is_traced,
        })
    }
}

impl fmt::Display for DeliverBy {
    /// Writes the value of BY.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let late = match self.late {
            LateMail::Return => "R",
            LateMail::Notify => "N",
        };
        let trace = if self.is_traced { "T" } else { "" };
        write!(f, "{};{late}{trace}", self.seconds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 2852.
    #[test]
    fn a_deadline_has_seconds_and_says_what_happens_then() {
        for (text, written) in [
            ("120;R", "120;R"),
            ("+120;rt", "120;RT"),
            ("999999999;N", "999999999;N"),
            ("-30;NT", "-30;NT"),
            ("0;N", "0;N"),
        ] {
            let by: DeliverBy = text.parse().unwrap();
            assert_eq!(by.to_string(), written);
        }
        for bad in [
            "",
            "120",
            "120;",
            ";R",
            "120;X",
            "120;TR",
            "0;R",
            "-1;R",
            "1000000000;N",
            "+-1;N",
            "1 ;N",
        ] {
            assert_eq!(bad.parse::<DeliverBy>(), Err(ParameterError), "{bad}");
        }
    }

    #[test]
    fn the_time_of_a_deadline_passes() {
        let by: DeliverBy = "120;N".parse().unwrap();
        assert_eq!(by.left(), Duration::from_mins(2));
        let late = by.after(Duration::from_secs(150));
        assert_eq!(
            (late.to_string().as_str(), late.left()),
            ("-30;N", Duration::ZERO)
        );
        let very_late = late.after(Duration::MAX).to_string();
        assert_eq!(
            very_late.parse::<DeliverBy>().unwrap().to_string(),
            very_late
        );
    }
}
