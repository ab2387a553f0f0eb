//! The days that TLS reports cover, and when the report of a day is due.

use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::sets::TlsDay;
use sha2::{Digest as _, Sha256};

/// The seconds of a day in UTC.
pub(super) const SECONDS_PER_DAY: u64 = 24 * 60 * 60;

/// Reports are spread over this time (RFC 8460 4.1), so that not all servers send them together.
const MAX_JITTER: Duration = Duration::from_hours(4);

/// No report is sent earlier than this after midnight. By then, all nodes have stored their counts.
const MIN_REPORT_DELAY: Duration = Duration::from_mins(30);

/// The day of a time, counted from 1970-01-01 (UTC).
pub(super) fn day_of(time: UnixTime) -> u64 {
    time.as_secs() / SECONDS_PER_DAY
}

/// When a day begins.
pub(super) fn start_of_day(day: u64) -> UnixTime {
    UnixTime::from_micros(day.saturating_mul(SECONDS_PER_DAY * 1_000_000))
}

/// When the report of a day is sent. All nodes agree, so that a repeated report is the same.
pub(super) fn due_at(day: &TlsDay) -> UnixTime {
    let digest = Sha256::digest(day.domain.as_str());
    let random = digest.iter().take(4);
    let random = random.fold(0, |sum, &octet| (sum << 8) | u64::from(octet));
    let wait = Duration::from_secs(random % MAX_JITTER.as_secs());
    start_of_day(day.day + 1).after(MIN_REPORT_DELAY + wait)
}
