//! Reads the columns that say whether an entry was out of service, such as `disabled` or `status`.
//!
//! Such headings have other meanings in some tables, so a value that is not understood rejects no
//! line. The column `active` is stricter; `headings` reads it.

use crate::headings::{self, Headings, Words};
use crate::table::Row;

/// Headings of flags, and values of a status, for entries that get no mail.
const DISABLED: Words = &[
    "closed",
    "deaktiviert",
    "deleted",
    "disabled",
    "inactive",
    "inaktiv",
    "isdisabled",
    "suspended",
];
/// Headings of flags, and values of a status, for accounts that cannot log in.
const LOCKED: Words = &[
    "blocked", "expired", "gesperrt", "islocked", "locked", "lockout",
];
/// Values of a status for entries in service. Numbers are not listed, since 0 means active on some
/// servers.
const IN_SERVICE: Words = &["active", "aktiv", "enabled", "ok"];
const STATUS: Words = &["accountstatus", "status"];

/// The remark about a line with [`EntryStatus::Unknown`].
pub const UNKNOWN_STATUS: &str =
    "warning: created as active, since its status is not understood; expected active or disabled";

/// What a row says about its entry. Of several columns, the greatest value counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntryStatus {
    /// No column restricts the entry.
    #[default]
    InService,
    /// A value is not understood.
    Unknown,
    /// The account cannot log in.
    Locked,
    /// The entry is out of service.
    Disabled,
}

/// The columns of a table that give an [`EntryStatus`].
#[derive(Debug, Default)]
pub(crate) struct StatusColumns(Vec<(usize, ColumnKind)>);

#[derive(Debug, Clone, Copy)]
enum ColumnKind {
    /// Yes or no; yes means this status.
    Flag(EntryStatus),
    /// The name of a status.
    Named,
}

impl StatusColumns {
    pub(crate) fn of(headings: &Headings<'_>) -> Self {
        let kinds = [
            (DISABLED, ColumnKind::Flag(EntryStatus::Disabled)),
            (LOCKED, ColumnKind::Flag(EntryStatus::Locked)),
            (STATUS, ColumnKind::Named),
        ];
        // One column for each heading, so that the work for a row does not grow with the file.
        let columns = kinds.into_iter().flat_map(|(words, kind)| {
            headings
                .columns(words)
                .take(words.len())
                .map(move |column| (column, kind))
        });
        Self(columns.collect())
    }

    /// These columns together with the others that an import uses.
    pub(crate) fn with(&self, others: &[Option<usize>]) -> Vec<Option<usize>> {
        let own = self.0.iter().map(|(column, _)| Some(*column));
        own.chain(others.iter().copied()).collect()
    }

    pub(crate) fn read(&self, row: &Row<'_>) -> EntryStatus {
        let statuses = self
            .0
            .iter()
            .map(|(column, kind)| kind.read(row.cell(*column)));
        statuses.max().unwrap_or_default()
    }
}

impl ColumnKind {
    fn read(self, value: &str) -> EntryStatus {
        let is = |words| headings::is_one_of(value, words);
        match (self, headings::flag(value)) {
            _ if is(IN_SERVICE) || matches!(value, "" | "NULL" | "\\N") => EntryStatus::InService,
            _ if is(DISABLED) => EntryStatus::Disabled,
            _ if is(LOCKED) => EntryStatus::Locked,
            (Self::Flag(status), Some(true)) => status,
            (Self::Flag(_), Some(false)) => EntryStatus::InService,
            (Self::Flag(_), None) | (Self::Named, _) => EntryStatus::Unknown,
        }
    }
}
