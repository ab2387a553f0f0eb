//! The versions that a keyspace stores about itself, and which programs they admit.
//!
//! A program is known by the number of its schema files. An upgrade raises three rows of the table
//! `meta`, in this order. Each is written with its value as its timestamp, so none ever goes back.
//!
//! | row | meaning | raised by |
//! |---|---|---|
//! | `tables` | the schema files that are applied | `store migrate` |
//! | `schema` | the oldest program that may start | `store migrate --finish`, first |
//! | `finished` | no older program runs, and its data are moved | `store migrate --finish`, last |
//!
//! Programs up to schema 11 know only the row `schema`, and start only if it has their number. It
//! is raised from 9 to 11 earlier, when something is stored that schema 9 does not know.

use crate::error::OpenError;
use crate::schema::FILES;

/// The keys of the rows.
pub(crate) const TABLES: &str = "tables";
pub(crate) const OLDEST: &str = "schema";
pub(crate) const FINISHED: &str = "finished";

/// All keys. Each is read by itself: a scan would need a quorum in every range of the ring.
pub(crate) const KEYS: [&str; 3] = [OLDEST, TABLES, FINISHED];

/// A row of the table `meta`: key and value.
pub(crate) type Fact = (String, Option<String>);

/// The versions of a keyspace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Versions {
    /// The number of schema files that are applied.
    pub(crate) tables: usize,
    /// The oldest program that may start.
    pub(crate) oldest: usize,
    /// The version to which the last finished upgrade has led; 0 if there was none.
    pub(crate) finished: usize,
}

impl Versions {
    /// Finds the versions among the rows of `meta`; none if the keyspace has no version.
    pub(crate) fn among(facts: &[Fact]) -> Option<Self> {
        let number = |key: &str| {
            let (_, value) = facts.iter().find(|(found, _)| found == key)?;
            value.as_ref()?.parse::<usize>().ok()
        };
        let oldest = number(OLDEST)?;
        Some(Self {
            tables: number(TABLES).unwrap_or(0).max(oldest),
            oldest,
            finished: number(FINISHED).unwrap_or(0),
        })
    }

    /// Whether the upgrade to this program is finished.
    pub(crate) fn is_finished(self) -> bool {
        self.finished >= FILES.len()
    }

    /// Refuses a keyspace that no longer admits this program.
    pub(crate) fn check_not_newer(self) -> Result<(), OpenError> {
        if self.oldest > FILES.len() {
            return Err(OpenError::NewerSchema {
                found: self.oldest,
                known: FILES.len(),
            });
        }
        Ok(())
    }

    /// Refuses a keyspace that no longer admits this program, or in which its tables are missing.
    pub(crate) fn check(self) -> Result<(), OpenError> {
        if self.tables < FILES.len() {
            return Err(OpenError::OtherSchema {
                found: self.tables.to_string(),
                needed: FILES.len(),
            });
        }
        self.check_not_newer()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN_VERSION: usize = FILES.len();

    fn stored(rows: &[(&str, usize)]) -> Option<Versions> {
        let fact = |&(key, value): &(&str, usize)| (key.to_owned(), Some(value.to_string()));
        Versions::among(&rows.iter().map(fact).collect::<Vec<_>>())
    }

    #[test]
    fn a_keyspace_of_an_earlier_program_needs_a_migration() {
        let versions = stored(&[(OLDEST, 9)]).unwrap();
        assert_eq!((versions.tables, versions.oldest), (9, 9));
        let refusal = versions.check();
        assert!(matches!(refusal, Err(OpenError::OtherSchema { .. })));
        assert_eq!(stored(&[(TABLES, OWN_VERSION)]), None);
    }

    #[test]
    fn an_upgrade_is_finished_only_by_its_last_row() {
        let mut rows = vec![(OLDEST, OWN_VERSION), (TABLES, OWN_VERSION)];
        assert!(!stored(&rows).unwrap().is_finished());
        rows.push((FINISHED, OWN_VERSION));
        assert!(stored(&rows).unwrap().is_finished());
    }

    #[test]
    fn this_program_starts_until_the_next_upgrade_is_finished() {
        let migrated = stored(&[(OLDEST, OWN_VERSION), (TABLES, OWN_VERSION + 1)]).unwrap();
        migrated.check().unwrap();
        let refusal = stored(&[(OLDEST, OWN_VERSION + 1)]).unwrap().check();
        assert!(matches!(refusal, Err(OpenError::NewerSchema { .. })));
    }
}
