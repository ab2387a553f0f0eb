//! Reads the day from a Date field (RFC 5322 3.3), for the search keys that begin with `SENT`.

use jiff::civil::Date;

use crate::mime::words::words;

const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];

/// The day as it is written. What follows the year is ignored, even if it is malformed.
pub(super) fn parse(value: &[u8]) -> Option<Date> {
    // A weekday with its comma, the day, the month and the year are at most five words.
    let start = words(value).take(5).collect::<Vec<_>>().join(&b' ');
    let start = String::from_utf8_lossy(&start).to_ascii_lowercase();
    let mut items = start
        .split([' ', ',', '-'])
        .filter(|item| !item.is_empty())
        .peekable();

    let _weekday = items.next_if(|item| item.bytes().all(|byte| byte.is_ascii_alphabetic()));
    let day = items.next()?.parse().ok()?;
    let month_name = items.next()?;
    let (month, _) = (1..=12)
        .zip(MONTHS)
        .find(|(_, name)| month_name.starts_with(name))?;
    Date::new(year(items.next()?)?, month, day).ok()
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
