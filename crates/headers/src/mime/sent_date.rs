//! Reads a Date field (RFC 5322 3.3), for SORT and for the search keys that begin with `SENT`.

use jiff::SignedDuration;
use jiff::civil::{Date, DateTime, Time};

use super::words::words;

const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];

/// The obsolete names of zones, with their hours east of UTC (RFC 5322 4.3).
const ZONES: [(&str, i64); 8] = [
    ("edt", -4),
    ("est", -5),
    ("cdt", -5),
    ("cst", -6),
    ("mdt", -6),
    ("mst", -7),
    ("pdt", -7),
    ("pst", -8),
];

/// A weekday with its comma, the day, the month and the year are at most five words. A time with
/// its colons and a zone are at most six more.
const MAX_WORDS: usize = 11;

const UNIX_EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);

/// The day as it is written. What follows the year is ignored, even if it is malformed.
pub(super) fn day(value: &[u8]) -> Option<Date> {
    read_day(&mut start_of(value).as_str())
}

/// The seconds since 1970. An invalid time counts as midnight, and an invalid zone as UTC
/// (RFC 5256 2.2).
pub(super) fn seconds(value: &[u8]) -> Option<i64> {
    let mut start = start_of(value);
    if start.contains(" :") || start.contains(": ") {
        start = start.replace(" :", ":").replace(": ", ":");
    }

    let mut rest = start.as_str();
    let day = read_day(&mut rest)?;

    let mut items = rest.split(' ');
    let time = items.next().and_then(time).unwrap_or_default();
    let offset = items.next().and_then(zone_offset).unwrap_or_default();
    let local = day.to_datetime(time).duration_since(UNIX_EPOCH);
    Some(local.checked_sub(offset)?.as_secs())
}

/// The first words without comments, in small letters.
fn start_of(value: &[u8]) -> String {
    let mut start = Vec::with_capacity(value.len());
    for word in words(value).take(MAX_WORDS) {
        start.extend_from_slice(&word);
        start.push(b' ');
    }
    start.pop();

    start.make_ascii_lowercase();
    String::from_utf8_lossy_owned(start)
}

/// Reads a day, and leaves what follows it in `rest`.
fn read_day(rest: &mut &str) -> Option<Date> {
    const SEPARATORS: [char; 3] = [' ', ',', '-'];
    let items = std::iter::from_fn(|| {
        let text = rest.trim_start_matches(SEPARATORS);
        let (item, after) = text.split_once(SEPARATORS).unwrap_or((text, ""));
        *rest = after;
        (!item.is_empty()).then_some(item)
    });
    let mut items = items.peekable();

    let _weekday = items.next_if(|item| item.bytes().all(|byte| byte.is_ascii_alphabetic()));
    let day = items.next()?.parse().ok()?;
    let month_name = items.next()?;
    let (month, _) = (1..=12)
        .zip(MONTHS)
        .find(|(_, name)| month_name.starts_with(name))?;
    Date::new(year(items.next()?)?, month, day).ok()
}

fn time(text: &str) -> Option<Time> {
    const LAST_SECOND: i8 = 59;
    let mut parts = text.split([':', '.']).map(str::parse::<i8>);
    let hour = parts.next()?.ok()?;
    let minute = parts.next()?.ok()?;
    let second = parts.next().unwrap_or(Ok(0)).ok()?;
    Time::new(hour, minute, second.min(LAST_SECOND), 0).ok()
}

fn zone_offset(zone: &str) -> Option<SignedDuration> {
    if let Some(&(_, hours)) = ZONES.iter().find(|&&(name, _)| name == zone) {
        return Some(SignedDuration::from_hours(hours));
    }

    let has_sign = zone.starts_with(['+', '-']) && zone.len() == 5;
    let number: i64 = zone.parse().ok().filter(|_| has_sign)?;
    SignedDuration::from_hours(number / 100).checked_add(SignedDuration::from_mins(number % 100))
}

/// A year, which old programs write with two or three digits (RFC 5322 4.3).
fn year(digits: &str) -> Option<i16> {
    let number: i16 = digits.parse().ok()?;
    match digits.len() {
        1 => None,
        2 if number < 50 => number.checked_add(2000),
        2 | 3 => number.checked_add(1900),
        _ => Some(number),
    }
}
