//! Upgrades the schema of an earlier version: first shows what would change, then changes it.
//!
//! Every statement of a schema file can be repeated without harm, and each table has a fixed ID. So
//! two migrations at once converge, and one that was interrupted is run again. The version is
//! written last, with itself as its timestamp: it never goes back. Older programs can still start
//! afterwards (`versions.rs`).

use crate::Options;
use crate::cluster::contact::connect;
use crate::error::OpenError;
use crate::replicas::stored::RECORD_TABLE;
use crate::schema::compaction::Compaction;
use crate::schema::{self, FILES, FirstRecord, checked_keyspace};

/// What a migration does, or did.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Migration {
    /// The version that was found.
    pub found: usize,
    /// The version that this program needs.
    pub needed: usize,
    /// The oldest version of the schema whose programs may start; a migration does not change it.
    pub oldest: usize,
    /// Whether `store migrate --finish` has nothing to do.
    pub is_finished: bool,
    /// What changes, in order.
    pub steps: Vec<MigrationStep>,
}

/// One statement of a migration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MigrationStep {
    /// The schema file that contains it.
    pub file: &'static str,
    /// The statement's first line.
    pub what: String,
    /// What it means for running processes of the previous version.
    pub effect: Effect,
}

/// What a change means for running processes of the previous version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// The processes continue to work: the change only adds what they do not use.
    Unnoticed,
    /// The processes may fail: stop them first.
    Breaks,
}

impl Effect {
    fn of(statement: &str) -> Self {
        let words: Vec<_> = statement.split_whitespace().collect();
        match &words[..] {
            ["CREATE", "TABLE", ..] | ["ALTER", "TABLE", _, "ADD" | "WITH", ..] => Self::Unnoticed,
            _ => Self::Breaks,
        }
    }
}

impl Migration {
    fn from(found: usize) -> Self {
        let files = FILES.iter().skip(found);
        let steps = files.flat_map(|file| {
            let steps = schema::statements(file.text).map(|statement| MigrationStep {
                file: file.name,
                what: first_line(&statement),
                effect: Effect::of(&statement),
            });
            steps.collect::<Vec<_>>()
        });
        Self {
            found,
            needed: FILES.len(),
            oldest: found,
            is_finished: false,
            steps: steps.collect(),
        }
    }

    /// Whether it records the actual replication as complete, which it cannot check.
    pub fn assumes_complete_replicas(&self) -> bool {
        self.steps
            .iter()
            .any(|step| step.what.ends_with(RECORD_TABLE))
    }

    /// Whether processes of the previous version can go on during the migration, and afterwards
    /// until they are restarted.
    pub fn can_be_done_while_serving(&self) -> bool {
        self.steps
            .iter()
            .all(|step| step.effect == Effect::Unnoticed)
    }
}

fn first_line(statement: &str) -> String {
    let line = statement.lines().next().unwrap_or_default();
    line.trim_end_matches(['(', ' ']).to_owned()
}

/// Says what a migration would do. A schema that is newer than this program is an error.
pub async fn plan(options: &Options) -> Result<Migration, OpenError> {
    checked_keyspace(&options.keyspace)?;
    let session = connect(options).await?;
    let versions = schema::stored_versions(&session, options).await?;
    versions.check_not_newer()?;
    Ok(Migration {
        oldest: versions.oldest,
        is_finished: versions.is_finished(),
        ..Migration::from(versions.tables)
    })
}

/// Migrates the schema, and returns when all nodes agree on it.
pub async fn migrate(options: &Options) -> Result<Migration, OpenError> {
    let plan = plan(options).await?;
    if plan.found < plan.needed {
        let session = connect(options).await?;
        let compaction = Compaction::choose(&session).await?;
        schema::apply(
            &session,
            options,
            plan.found,
            FirstRecord::Complete,
            compaction,
        )
        .await?;
    }
    Ok(plan)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_migration_begins_after_the_stored_version() {
        let all = Migration::from(0);
        assert_eq!(all.needed, FILES.len());
        assert_eq!(all.steps[0].file, FILES[0].name);
        assert_eq!(all.steps[0].what, "CREATE TABLE IF NOT EXISTS address");
        assert_eq!(Migration::from(13).steps[0].file, "0014_seen.cql");
        assert_eq!(Migration::from(FILES.len()).steps, []);
    }

    #[test]
    fn only_additions_go_unnoticed_by_running_processes() {
        for unnoticed in [
            "CREATE TABLE IF NOT EXISTS x (",
            "ALTER TABLE x ADD IF NOT EXISTS y text",
            "ALTER TABLE x WITH gc_grace_seconds = 1",
        ] {
            assert_eq!(Effect::of(unnoticed), Effect::Unnoticed, "{unnoticed}");
        }
        for breaks in [
            "DROP TABLE x",
            "ALTER TABLE x DROP y",
            "ALTER TABLE x RENAME y TO z",
        ] {
            assert_eq!(Effect::of(breaks), Effect::Breaks, "{breaks}");
        }
    }

    #[test]
    fn every_file_so_far_can_be_applied_while_serving() {
        assert!(Migration::from(0).can_be_done_while_serving());
    }
}
