//! Converts between the first and last days of the API and the times of the store. Days are in UTC.

use cassmail_mail::UnixTime;
use jiff::Timestamp;
use jiff::civil::Date;

use super::ApiResult;
use crate::api::optional;
use crate::problem::Problem;

/// The beginning of the day in the field `from`.
pub(crate) fn read_from(text: Option<&str>) -> ApiResult<Option<UnixTime>> {
    let first: Option<Date> = optional("from", text)?;
    let out_of_range = || Problem::invalid("from", "expected a day from 1970 to 9998");
    first
        .map(|day| start_of(day).ok_or_else(out_of_range))
        .transpose()
}

/// The end of the day in the field `until`.
pub(super) fn read_until(text: Option<&str>) -> ApiResult<Option<UnixTime>> {
    let last: Option<Date> = optional("until", text)?;
    let too_late = || Problem::invalid("until", "expected a day before the year 9999");
    last.map(|day| end_of(day).ok_or_else(too_late)).transpose()
}

fn start_of(day: Date) -> Option<UnixTime> {
    let start: Timestamp = format!("{day}T00:00:00Z").parse().ok()?;
    let micros = u64::try_from(start.as_microsecond()).ok()?;
    Some(UnixTime::from_micros(micros))
}

fn end_of(day: Date) -> Option<UnixTime> {
    start_of(day.tomorrow().ok()?)
}

/// The day that begins at this time.
pub(super) fn first_day(from: UnixTime) -> String {
    let micros = i64::try_from(from.as_micros()).unwrap_or(i64::MAX);
    let first = Timestamp::from_microsecond(micros).unwrap_or(Timestamp::MAX);
    first.strftime("%Y-%m-%d").to_string()
}

/// The day that ends at this time.
pub(super) fn last_day(until: UnixTime) -> String {
    first_day(UnixTime::from_micros(until.as_micros().saturating_sub(1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_end_after_the_last_day() {
        let day: Date = "2027-02-28".parse().unwrap();
        let end = end_of(day).unwrap();
        assert_eq!(end, UnixTime::from_micros(1_803_859_200_000_000));
        assert_eq!(last_day(end), "2027-02-28");
    }
}
