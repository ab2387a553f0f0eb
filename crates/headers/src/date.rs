//! Writes the dates of header fields.

use cassmail_mail::UnixTime;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimePrinter;

/// A date of RFC 5322 3.3, in UTC.
pub fn date(time: UnixTime) -> String {
    let micros = i64::try_from(time.as_micros()).unwrap_or(i64::MAX);
    let timestamp = Timestamp::from_microsecond(micros).unwrap_or(Timestamp::UNIX_EPOCH);
    let zoned = timestamp.to_zoned_datetime(jiff::tz::TimeZone::UTC);
    DateTimePrinter::new()
        .zoned_datetime_to_string(&zoned)
        .unwrap_or_else(|_| "Thu, 1 Jan 1970 00:00:00 +0000".to_owned())
}
