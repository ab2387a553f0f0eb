//! The dates of APPEND and SEARCH (RFC 3501 9).

use cassmail_mail::InternalDate;
use jiff::SignedDuration;
use jiff::civil::{Date, DateTime};

use super::CommandError;
use super::parser::{Parsed, Parser};

pub(crate) const MONTHS: [&str; 12] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
];

const UNIX_EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);

/// The grammar has four digits for a year, and no sign.
const EARLIEST: DateTime = DateTime::constant(1, 1, 1, 0, 0, 0, 0);

/// The time of an internal date in UTC, in which it is sent and searched.
pub(crate) fn utc(date: InternalDate) -> DateTime {
    let time = UNIX_EPOCH.saturating_add(SignedDuration::from_secs(date.seconds));
    time.max(EARLIEST)
}

impl Parser<'_> {
    /// A day such as `1-Feb-2020`, possibly in quotes.
    pub(super) fn date(&mut self) -> Parsed<Date> {
        let text = self.astring()?;
        let date = str::from_utf8(&text).ok().and_then(day);
        date.ok_or(CommandError::Expected("a date such as 1-Feb-2020"))
    }

    /// A time such as `" 1-Feb-2020 10:00:00 +0100"`.
    pub(super) fn date_time(&mut self) -> Parsed<InternalDate> {
        const EXPECTED: &str = "a time such as \"01-Feb-2020 10:00:00 +0100\"";
        let text = self.quoted()?;
        let date = str::from_utf8(&text).ok().and_then(internal_date);
        date.ok_or(CommandError::Expected(EXPECTED))
    }
}

fn day(text: &str) -> Option<Date> {
    let [day, month, year] = fields(text, '-')?;
    let mut months = (1..=12).zip(MONTHS);
    let (month, _) = months.find(|(_, name)| name.eq_ignore_ascii_case(month))?;

    let year = digits(year).filter(|_| year.len() == 4)?;
    Date::new(year, month, digits(day)?).ok()
}

fn internal_date(text: &str) -> Option<InternalDate> {
    const LEAP_SECOND: i8 = 60;
    let [date, time, zone] = fields(text.trim_start(), ' ')?;
    let [hour, minute, second] = fields(time, ':')?.map(digits);
    let second = second.map(|second| if second == LEAP_SECOND { 59 } else { second });

    let time = jiff::civil::Time::new(hour?, minute?, second?, 0).ok()?;
    let local = day(date)?.to_datetime(time).duration_since(UNIX_EPOCH);
    let seconds = local.checked_sub(zone_offset(zone)?)?.as_secs();
    Some(InternalDate { seconds })
}

fn zone_offset(zone: &str) -> Option<SignedDuration> {
    let (sign, amount) = zone.split_at_checked(1).filter(|_| zone.len() == 5)?;
    let (hours, minutes) = amount.split_at_checked(2)?;
    let minutes = SignedDuration::from_mins(digits(minutes)?);
    let offset = SignedDuration::from_hours(digits(hours)?).checked_add(minutes)?;
    match sign {
        "+" => Some(offset),
        "-" => offset.checked_neg(),
        _ => None,
    }
}

fn fields(text: &str, separator: char) -> Option<[&str; 3]> {
    let fields: Vec<_> = text.splitn(4, separator).collect();
    fields.try_into().ok()
}

/// A number without a sign.
fn digits<T: std::str::FromStr>(text: &str) -> Option<T> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_read_with_its_zone_and_shown_in_utc() {
        for (text, shown) in [
            (" 1-feb-2020 00:30:00 +0100", "2020-01-31T23:30:00"),
            ("31-Dec-1969 23:59:60 -0000", "1969-12-31T23:59:59"),
            ("01-Jan-0000 00:00:00 +0100", "0001-01-01T00:00:00"),
        ] {
            assert_eq!(utc(internal_date(text).unwrap()).to_string(), shown);
        }
        let last = internal_date("31-Dec-9999 23:59:59 -9999").unwrap();
        assert_eq!(utc(last).year(), 9999);
    }

    #[test]
    fn a_time_that_does_not_exist_is_refused() {
        for text in [
            "30-Feb-2020 00:00:00 +0000",
            "01-Feb-20 00:00:00 +0000",
            "01-Feb-2020 24:00:00 +0000",
            "01-Feb-2020 00:00:00 0000",
            "01-Feb-2020 00:00:00",
        ] {
            assert_eq!(internal_date(text), None, "{text}");
        }
    }
}
