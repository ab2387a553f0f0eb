//! Stores small records.
//!
//! An empty cell means that the record was removed: after a deletion, a write by a slow clock could
//! be lost.

use cassmail_mail::Domain;
use cassmail_store::directory::RowChange;
use cassmail_store::{
    ErrorKind, ListedKind, RecordKind, RecordRows, StoreError, StoreFuture, StoreResult,
};
use scylla::value::Row;

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::directory::record_cells::{EditMap, RecordCells};
use crate::directory::record_writes::{ADMINISTRATORS, RecordLocation, TOKENS};
use crate::error::Verb;
use crate::rows::{BoundRow, row};
use crate::statements::Cql;

/// The statement that lists the records of a kind, and its values.
fn list_statement(kind: ListedKind) -> (Cql, BoundRow) {
    match kind {
        ListedKind::Domain => (Cql::ReadDomains, row![]),
        ListedKind::Administrator => (Cql::ReadAdmins, row![ADMINISTRATORS]),
        ListedKind::Token => (Cql::ReadAdmins, row![TOKENS]),
    }
}

/// The row of a record; none if there is none.
pub(super) fn row_of(verb: Verb, cells: &RecordCells) -> StoreResult<Option<Vec<u8>>> {
    let row = cells.row().map_err(|kind| StoreError::new(kind, verb))?;
    Ok(Some(row).filter(|row| !row.is_empty()))
}

impl Core {
    async fn small_record(
        &self,
        verb: Verb,
        kind: RecordKind,
        name: &str,
    ) -> StoreResult<RecordCells> {
        self.record_cells(
            ConsistencyProfile::Read,
            verb,
            &RecordLocation::of(kind, name),
        )
        .await
    }

    /// Brings the domains and logins of all data centers to this one, by read repair.
    pub(crate) async fn fetch_lists(&self, verb: Verb) -> StoreResult<()> {
        let kinds = [
            ListedKind::Domain,
            ListedKind::Administrator,
            ListedKind::Token,
        ];
        for (list, key) in kinds.map(list_statement) {
            self.read_everywhere::<Row>(verb, list, key).await?;
        }
        Ok(())
    }

    /// Fails with `Missing` if any data center has removed the domain.
    pub(super) async fn check_not_removed(&self, verb: Verb, domain: &Domain) -> StoreResult<()> {
        let location = RecordLocation::of(ListedKind::Domain.into(), domain.as_str());
        let mut found = self
            .read_everywhere(verb, location.table.read, location.key)
            .await?;
        match found.pop().map(|columns| RecordCells::new("", columns)) {
            Some(cells) if row_of(verb, &cells)?.is_none() => {
                Err(StoreError::new(ErrorKind::Missing, verb))
            }
            _ => Ok(()),
        }
    }

    /// Runs the write of a record. For a domain, the other nodes are told before and after it.
    async fn announced(
        &self,
        kind: RecordKind,
        write: impl Future<Output = StoreResult<()>>,
    ) -> StoreResult<()> {
        if kind != ListedKind::Domain.into() {
            return write.await;
        }
        self.announce_domain_change(kind.change_verb()).await?;
        write.await?;
        // If this fails, nodes find the change a minute after the first announcement.
        let _ = self.announce_domain_change(kind.change_verb()).await;
        Ok(())
    }
}

impl RecordRows for Cassandra {
    fn get_row(&self, kind: RecordKind, name: String) -> StoreFuture<'_, Option<Vec<u8>>> {
        Box::pin(async move {
            let verb = kind.read_verb();
            let _guard = self.core.session.enter_limited(verb)?;
            row_of(verb, &self.core.small_record(verb, kind, &name).await?)
        })
    }

    fn list_rows(&self, kind: ListedKind) -> StoreFuture<'_, Vec<Vec<u8>>> {
        type NamedColumns = (String, Option<Vec<u8>>, Option<i64>, EditMap);
        Box::pin(async move {
            let verb = kind.list_verb();
            let _guard = self.core.session.enter(verb)?;
            let (list, key) = list_statement(kind);
            let mut found: Vec<NamedColumns> = self.core.session.read(verb, list, key).await?;
            // Domains come in the order of their tokens.
            found.sort_unstable();
            let rows = found.into_iter().filter_map(|(_, base, at, edits)| {
                row_of(verb, &RecordCells::new("", (base, at, edits))).transpose()
            });
            rows.collect()
        })
    }

    fn put_row(&self, kind: RecordKind, name: String, row: Vec<u8>) -> StoreFuture<'_, ()> {
        let (verb, location) = (kind.change_verb(), RecordLocation::of(kind, &name));
        self.core.carry_out(verb, move |core| async move {
            let put = async {
                let cells = core.small_record(verb, kind, &name).await?;
                let write = cells.put(row, core.later_than(None));
                core.write_record(verb, location.statements(write)).await
            };
            core.announced(kind, put).await
        })
    }

    fn change_row(&self, kind: RecordKind, name: String, change: RowChange) -> StoreFuture<'_, ()> {
        let (verb, location) = (kind.change_verb(), RecordLocation::of(kind, &name));
        self.core.carry_out(verb, move |core| async move {
            let read = core.small_record(verb, kind, &name);
            core.announced(kind, core.change_record(verb, location, read, &change))
                .await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A statement without its first word.
    fn text(cql: Cql) -> &'static str {
        cql.text().split_once(' ').unwrap_or_default().1
    }

    fn values(texts: &[&str]) -> String {
        let values: BoundRow = texts.iter().flat_map(|&text| row![text]).collect();
        format!("{values:?}")
    }

    /// Released clusters have these tables and keys.
    #[test]
    fn small_records_keep_their_tables_and_keys() {
        const DOMAIN: [&str; 2] = [
            "entry, WRITETIME(entry), edits FROM domain WHERE name = ?",
            "INTO domain (name, entry) VALUES (?, ?) USING TIMESTAMP ?",
        ];
        const ADMIN: [&str; 2] = [
            "entry, WRITETIME(entry), edits FROM admin WHERE kind = ? AND name = ?",
            "INTO admin (kind, name, entry) VALUES (?, ?, ?) USING TIMESTAMP ?",
        ];
        const WORKER: [&str; 2] = [
            "state, WRITETIME(state), edits FROM worker WHERE k = ?",
            "INTO worker (k, state) VALUES (?, ?) USING TIMESTAMP ?",
        ];
        let expected: [(RecordKind, _, &[&str]); 5] = [
            (ListedKind::Domain.into(), DOMAIN, &["x"]),
            (
                ListedKind::Administrator.into(),
                ADMIN,
                &["administrator", "x"],
            ),
            (ListedKind::Token.into(), ADMIN, &["token", "x"]),
            (RecordKind::Keyed, WORKER, &["x"]),
            (RecordKind::FurtherSenders, WORKER, &["senders/x"]),
        ];
        for (kind, statements, key) in expected {
            let location = RecordLocation::of(kind, "x");
            assert_eq!(
                [location.table.read, location.table.put[0]].map(text),
                statements
            );
            assert_eq!(format!("{:?}", location.key), values(key));
        }
    }

    /// The table of worker states has the private keys of all domains: no list reads it.
    #[test]
    fn lists_read_the_domains_or_a_partition_of_the_table_admin() {
        const DOMAINS: &str = "name, entry, WRITETIME(entry), edits FROM domain";
        const ADMINS: &str = "name, entry, WRITETIME(entry), edits FROM admin WHERE kind = ?";
        let expected: [(_, _, &[&str]); 3] = [
            (ListedKind::Domain, DOMAINS, &[]),
            (ListedKind::Administrator, ADMINS, &["administrator"]),
            (ListedKind::Token, ADMINS, &["token"]),
        ];
        for (kind, statement, key) in expected {
            let (list, bound) = list_statement(kind);
            assert_eq!(text(list), statement);
            assert_eq!(format!("{bound:?}"), values(key));
        }
    }
}
