//! When a certificate is renewed, and how long a name waits after an order.
//!
//! The waits are in the order's record, so they hold for all nodes and after a restart.

use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::sets::certificates::OrderRecord;
use xxhash_rust::xxh3::xxh3_64;

use crate::authority::Window;
use crate::{CertificateFacts, Options};

pub(crate) const HOUR: Duration = Duration::from_hours(1);
pub(crate) const DAY: Duration = Duration::from_hours(24);
pub(crate) const WEEK: Duration = Duration::from_hours(7 * 24);

/// A certificate that is not renewed stays in use until it has this long left, so that it is
/// replaced without a gap.
pub(crate) const EXPIRY_MARGIN: Duration = Duration::from_hours(48);

/// A claim keeps other nodes from a name for this long. Its order ends much earlier.
pub(crate) const CLAIM_TTL: Duration = Duration::from_mins(10);

/// The waits after the first failures; then it is a day. Let's Encrypt allows five in an hour.
const RETRY_MINUTES: [u64; 5] = [10, 60, 2 * 60, 4 * 60, 8 * 60];

/// The wait if even a new certificate seems old. Let's Encrypt allows five equal ones in a week.
const WRONG_CLOCK_WAIT: Duration = Duration::from_hours(48);

/// When a third of the lifetime is left.
pub(crate) fn usual_renewal(certificate: &CertificateFacts) -> UnixTime {
    certificate.not_before.after(lifetime(certificate) / 3 * 2)
}

/// A time in the authority's window (RFC 9773 4.2). It depends on the certificate, so that all
/// nodes choose the same one; and it leaves a sixth of the lifetime for retries.
pub(crate) fn suggested_renewal(certificate: &CertificateFacts, window: &Window) -> UnixTime {
    let seconds = window.end.since(window.start).as_secs().max(1);
    let offset = Duration::from_secs(xxh3_64(&certificate.serial) % seconds);
    let latest = certificate.not_before.after(lifetime(certificate) / 6 * 5);
    window.start.after(offset).min(latest)
}

fn lifetime(certificate: &CertificateFacts) -> Duration {
    certificate.not_after.since(certificate.not_before)
}

/// Whether a time of a record is less than `period` ago. One far in the future is not: it is from a
/// wrong clock, and must not hold up orders until then.
pub(crate) fn is_within(period: Duration, time: UnixTime, now: UnixTime) -> bool {
    now.since(time) < period && time.since(now) < HOUR
}

/// When the wait after an order ends. No wait is longer than a week, so a later end is from a wrong
/// clock.
pub(crate) fn end_of_wait(record: &OrderRecord, now: UnixTime) -> UnixTime {
    if record.wait_until.since(now) > WEEK + HOUR {
        return UnixTime::default();
    }
    record.wait_until
}

/// The record of an order that begins.
pub(crate) fn claimed(before: OrderRecord, by: &Options, now: UnixTime) -> OrderRecord {
    let is_recent = is_within(HOUR, before.started_at, now);
    let earlier_orders = if is_recent { before.recent_orders } else { 0 };
    OrderRecord {
        node: by.node,
        directory: by.directory.clone(),
        started_at: now,
        recent_orders: earlier_orders.saturating_add(1),
        wait_until: now.after(CLAIM_TTL),
        ..before
    }
}

/// The record after a certificate was issued. Even then the name waits, so that nodes which
/// disagree about the time do not order in turns.
pub(crate) fn issued(claim: &OrderRecord, new: &CertificateFacts, now: UnixTime) -> OrderRecord {
    let wait = if now < usual_renewal(new) {
        HOUR.min(lifetime(new) / 3)
    } else {
        WRONG_CLOCK_WAIT
    };
    OrderRecord {
        wait_until: now.after(wait),
        failures: 0,
        error: None,
        issued_at: now,
        expires_at: new.not_after,
        ..claim.clone()
    }
}

/// The record after a failure; `asked` is the wait that the authority has asked for.
pub(crate) fn failed(
    claim: &OrderRecord,
    error: String,
    asked: Option<Duration>,
    now: UnixTime,
) -> OrderRecord {
    let minutes = RETRY_MINUTES.get(claim.failures as usize);
    let usual = minutes.map_or(DAY, |minutes| Duration::from_mins(*minutes));
    OrderRecord {
        wait_until: now.after(usual.max(asked.unwrap_or_default().min(WEEK))),
        failures: claim.failures.saturating_add(1),
        error: Some(error),
        ..claim.clone()
    }
}
