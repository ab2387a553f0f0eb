//! The write time of a change of a setting. Cassandra keeps the latest, so it decides conflicts.
//!
//! Every change is later than the one that its node has read. Only an administrator's takes the
//! clock into account. A user's comes right after what it is based on, and so loses against any
//! that an administrator makes without its knowledge. That of the server comes even sooner.

use cassmail_store::directory::Author;

use crate::rows::Micros;

/// Times of people are multiples of this many microseconds. Those between are for the server.
const USER_STEP: i64 = 32;

/// The least distance of an administrator's change from what it has read, about the time that a
/// change takes. So it wins over 511 changes of a user even if its clock is behind.
const ADMINISTRATOR_STEP: i64 = 512 * USER_STEP;

/// The time of an administrator's change, after `seen`.
pub(crate) fn of_administrator(now: Micros, seen: i64) -> Micros {
    Micros(next_step(
        now.0.max(seen.saturating_add(ADMINISTRATOR_STEP)) - 1,
    ))
}

/// The time of a change after `seen`. None if the server has changed the setting so often in a row
/// that it could undo a user's change: nodes that want different hashes would never stop.
pub(crate) fn of(author: Author, now: Micros, seen: i64) -> Option<Micros> {
    match author {
        Author::Administrator => Some(of_administrator(now, seen)),
        Author::User => Some(Micros(next_step(seen))),
        Author::Server => Some(Micros(seen).plus(1)).filter(|at| at.0 < next_step(seen)),
    }
}

/// The first multiple of [`USER_STEP`] after a time.
pub(crate) fn next_step(time: i64) -> i64 {
    (time - time.rem_euclid(USER_STEP)).saturating_add(USER_STEP)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_changes_with_a_fast_clock_lose_against_one_of_a_higher_author_with_a_slow_one() {
        let (slow, fast) = (Micros(1), Micros(i64::MAX / 2));
        for seen in 0..100 {
            for (loser, winner) in [
                (Author::Server, Author::User),
                (Author::User, Author::Administrator),
            ] {
                let times = std::iter::successors(Some(Micros(seen)), |at| of(loser, fast, at.0));
                let times: Vec<_> = times.take(512).chain(of(winner, slow, seen)).collect();
                assert!(
                    times.is_sorted_by(|one, next| one < next),
                    "{seen}: {loser:?}"
                );
            }
        }
    }
}
