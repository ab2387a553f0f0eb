//! Reads the recommended settings from `deploy/cassandra`: lines that keep a node from starting, or
//! a role with too few permissions, are noticed here first.

/// Lines for `cassandra.yaml`.
pub(super) fn yaml() -> &'static str {
    include_str!("../../../../deploy/cassandra/cassandra.yaml")
}

/// Options for `java`.
pub(super) fn java() -> impl Iterator<Item = &'static str> {
    let lines = include_str!("../../../../deploy/cassandra/jvm-server.options").lines();
    lines.filter(|line| line.starts_with('-'))
}

/// The statements that create the superuser, and cassmail's role with this password.
pub(super) fn roles(password: &str) -> String {
    let lines = include_str!("../../../../deploy/cassandra/role.cql").lines();
    let statements: String = lines.filter(|line| !line.starts_with("--")).collect();
    statements.replace("'SECRET'", &format!("'{password}'"))
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use xtask::command::root;

    use super::super::cql::split;
    use super::*;

    #[test]
    fn the_role_gets_the_password_and_has_no_more_rights_than_it_needs() {
        let statements = split(&roles("word"));
        let made = "CREATE ROLE cassmail WITH PASSWORD = 'word' AND LOGIN = true";
        assert_eq!(statements[1], made);
        let grants = &statements[2..];
        assert!(grants.iter().all(|grant| grant.starts_with("GRANT ")));
    }

    /// A node refuses to start if it was down for longer than a table keeps its tombstones, which
    /// is a day for some. None of those tables contains mail that could come back.
    #[test]
    fn a_node_that_was_down_for_a_weekend_starts_again() {
        let short = tables_with_less_grace_than(864_000);
        let (_, excluded) = yaml().split_once("excluded_tables: \"").unwrap();
        let (excluded, _) = excluded.split_once('"').unwrap();
        let excluded: BTreeSet<String> = excluded
            .split(',')
            .map(|table| table.trim().to_owned())
            .collect();
        assert_eq!(excluded, short);
    }

    /// The result of the schema files, applied in their order.
    fn tables_with_less_grace_than(most: u32) -> BTreeSet<String> {
        let folder = root().join("crates/store-cassandra/src/schema");
        let files = std::fs::read_dir(folder).unwrap();
        let mut files: Vec<_> = files.map(|file| file.unwrap().path()).collect();
        files.retain(|file| file.extension().is_some_and(|end| end == "cql"));
        files.sort();
        let mut graces = BTreeMap::new();
        for file in files {
            let text = std::fs::read_to_string(file).unwrap();
            for statement in text.split(';') {
                let table = ["CREATE TABLE IF NOT EXISTS ", "ALTER TABLE "]
                    .iter()
                    .find_map(|verb| statement.split_once(verb)?.1.split([' ', '(']).next());
                let grace = statement.split_once("gc_grace_seconds = ");
                if let (Some(table), Some((_, grace))) = (table, grace) {
                    let grace: u32 = grace.trim().parse().unwrap();
                    graces.insert(format!("cassmail.{table}"), grace);
                }
            }
        }
        let short = graces.into_iter().filter(|(_, grace)| *grace < most);
        short.map(|(table, _)| table).collect()
    }

    #[test]
    fn a_commit_log_is_synced_before_a_write_is_acknowledged() {
        assert!(yaml().contains("commitlog_sync: batch\n"));
    }
}
