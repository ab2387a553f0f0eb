//! Checks that the page on the cluster's design lists each table of the Cassandra schema.

use std::fs;

use anyhow::{Result, ensure};
use xtask::command::root;
use xtask::sources::tracked;

const PAGE: &str = "docs/engineering/cluster-design.md";
const MIGRATIONS: &str = "crates/store-cassandra/src/schema";

/// The tables that have no row on the page.
pub(super) fn faults() -> Result<Vec<String>> {
    let page = fs::read_to_string(root().join(PAGE))?;
    let mut migrations = tracked("cql")?;
    migrations.retain(|source| source.path.starts_with(MIGRATIONS));
    ensure!(!migrations.is_empty(), "{MIGRATIONS} has no migrations");

    let tables = migrations
        .iter()
        .flat_map(|migration| missing_tables(&migration.text, &page));
    Ok(tables
        .map(|table| format!("{PAGE}: add a row for the table {table}"))
        .collect())
}

/// The tables that a migration creates, and with which no row of the page begins.
fn missing_tables<'a>(migration: &'a str, page: &str) -> Vec<&'a str> {
    let definitions = migration.split("CREATE TABLE").skip(1);
    definitions
        .filter_map(|definition| {
            let (before_columns, _) = definition.split_once('(')?;
            before_columns.split_whitespace().next_back()
        })
        .filter(|table| !page.contains(&format!("\n| `{table}` |")))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_that_is_only_mentioned_is_missing() {
        let migration = "CREATE TABLE IF NOT EXISTS mbox (a int);\nCREATE TABLE mbox_dir(a int);";
        let page = "It reads `mbox_dir`.\n| `mbox` | (uid) |\n";

        assert_eq!(missing_tables(migration, page), ["mbox_dir"]);
    }
}
