//! Write timestamps for changes of settings. Cassandra keeps the highest, so they decide conflicts.
//!
//! Every change has a higher timestamp than the value that its node has read. By how much depends
//! on the author:
//!
//! * An administrator's change follows the clock.
//! * A user's change is one step above that value, so it loses to a concurrent change by an
//!   administrator.
//! * The server's change is one microsecond above that value, so it loses to both.

use cassmail_store::directory::Author;

use crate::rows::Micros;

/// Timestamps of users and administrators are multiples of this many microseconds. The timestamps
/// in between are for the server.
const USER_STEP: i64 = 32;

/// Minimum microseconds by which an administrator advances a timestamp, about the time that a
/// change takes. So the administrator wins over 511 changes of a user even with a slow clock.
const ADMINISTRATOR_STEP: i64 = 512 * USER_STEP;

/// The timestamp for an administrator's change of a value whose timestamp was `last_read`.
pub(crate) fn administrator_timestamp(now: Micros, last_read: i64) -> Micros {
    let earliest = now.0.max(last_read.saturating_add(ADMINISTRATOR_STEP));
    Micros(next_step(earliest - 1))
}

/// The timestamp for a change of a value whose timestamp was `last_read`.
///
/// `None` if the server has used up its timestamps before the next step, and so could undo a user's
/// change. That happens when nodes that want different password hashes keep overwriting each other.
pub(crate) fn write_timestamp(author: Author, now: Micros, last_read: i64) -> Option<Micros> {
    match author {
        Author::Administrator => Some(administrator_timestamp(now, last_read)),
        Author::User => Some(Micros(next_step(last_read))),
        Author::Server => Some(Micros(last_read).plus(1)).filter(|at| at.0 < next_step(last_read)),
    }
}

/// The first multiple of [`USER_STEP`] after `time`.
pub(crate) fn next_step(time: i64) -> i64 {
    (time - time.rem_euclid(USER_STEP)).saturating_add(USER_STEP)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_changes_with_a_fast_clock_lose_against_one_of_a_higher_author_with_a_slow_one() {
        let slow = Micros(1);
        let fast = Micros(i64::MAX / 2);

        for last_read in 0..100 {
            for (loser, winner) in [
                (Author::Server, Author::User),
                (Author::User, Author::Administrator),
            ] {
                let times = std::iter::successors(Some(Micros(last_read)), |at| {
                    write_timestamp(loser, fast, at.0)
                });
                let times: Vec<_> = times
                    .take(512)
                    .chain(write_timestamp(winner, slow, last_read))
                    .collect();

                assert!(
                    times.is_sorted_by(|earlier, later| earlier < later),
                    "{last_read}: {loser:?}"
                );
            }
        }
    }
}
