//! Reads the recipient rewrite table of Apache James: its aliases, forwards, groups and domains.
//!
//! A row has a local part, a domain and a mapping such as `alias:ann@example.org`. The JPA back end
//! has all mappings of an address in one row.

use crate::aliases::Alias;
use crate::headings::{self, Headings, JAMES_MAPPINGS};
use crate::line::{Line, NoEntry, with_domain};
use crate::table::{Row, Table};

/// The local part that stands for all addresses of a domain.
const WILDCARD: &str = "*";

/// Maximum length of a local part or a domain in bytes, since each target can get a copy of them.
const MAX_NAME_BYTES: usize = 255;

const CATCH_ALL_WARNING: &str =
    "warning: James also sent the mail of existing users to this catch-all; here they keep it";

/// The columns of the table.
pub(crate) struct JamesMappings<'a> {
    table: Table<'a>,
    pub(crate) headings: Headings<'a>,
    local_part: usize,
    domain: usize,
    pub(crate) mapping: usize,
}

impl<'a> JamesMappings<'a> {
    /// Recognizes the table by its headings.
    pub(crate) fn find(table: Table<'a>) -> Option<Self> {
        let (headings, [local_part, domain, mapping]) =
            Headings::find_layout(&table, &JAMES_MAPPINGS)?;
        Some(Self {
            table,
            headings,
            local_part,
            domain,
            mapping,
        })
    }

    pub(crate) fn ignored_columns(&self) -> Vec<String> {
        let used = [self.local_part, self.domain, self.mapping].map(Some);
        self.headings.others(&self.table, &used)
    }

    /// A line for each row with data.
    pub(crate) fn lines(&self) -> impl Iterator<Item = Line<Alias>> {
        self.table
            .rows()
            .filter(|row| headings::may_be_data(row) && !self.headings.is_at(row))
            .map(|row| Line {
                number: row.line,
                entry: self.alias(&row),
            })
    }

    /// The address that a row rewrites; `@DOMAIN` for all of a domain.
    fn address(&self, row: &Row<'_>) -> String {
        format!("{}@{}", self.local_part(row), row.cell(self.domain)).to_lowercase()
    }

    /// The local part that a row rewrites; empty for all of a domain.
    fn local_part<'r>(&self, row: &'r Row<'_>) -> &'r str {
        match row.cell(self.local_part) {
            WILDCARD => "",
            name => name,
        }
    }

    fn alias(&self, row: &Row<'_>) -> Result<Alias, NoEntry> {
        self.check(row)?;

        let mut alias = Alias::new(self.address(row), Vec::new());
        for mapping in row.cell(self.mapping).split([';', ',']).map(str::trim) {
            self.add_mapping(&mut alias, mapping, row)?;
        }
        headings::check_decoded([&alias.address, row.cell(self.mapping)])?;
        Ok(alias)
    }

    fn check(&self, row: &Row<'_>) -> Result<(), NoEntry> {
        self.headings.check_row(row)?;

        let cells = [self.local_part, self.domain, self.mapping].map(|column| row.cell(column));
        if cells.contains(&"") || matches!(row.cell(self.mapping), "null" | "NULL" | "\\N") {
            return Err(NoEntry::rejected("expected a user, a domain and a mapping"));
        }
        if cells.iter().take(2).any(|name| name.len() > MAX_NAME_BYTES) {
            return Err(NoEntry::rejected(
                "expected a user and a domain of at most 255 bytes",
            ));
        }
        if row.cell(self.domain) == WILDCARD {
            return Err(NoEntry::rejected(
                "an alias cannot be in all domains; write a line for each domain",
            ));
        }
        Ok(())
    }

    fn add_mapping(&self, alias: &mut Alias, mapping: &str, row: &Row<'_>) -> Result<(), NoEntry> {
        let (kind, value) = mapping.split_once(':').unwrap_or(("", mapping));
        let target = match kind {
            _ if value.is_empty() => return Err(NoEntry::rejected("a mapping has no target")),
            "" | "alias" | "forward" | "group" => with_domain(value, Some(row.cell(self.domain)))?,
            "domain" | "domainAlias" => format!("{}@{value}", self.local_part(row)),
            "regex" => return Err(NoEntry::rejected("a regular expression cannot be an alias")),
            "error" => {
                return Err(NoEntry::rejected(
                    "an error cannot be a target; to refuse this mail, disable an account with \
                     this address",
                ));
            }
            _ => {
                return Err(NoEntry::rejected(
                    "unknown mapping; expected an address, alias:, forward:, group:, domain: or \
                     domainAlias:",
                ));
            }
        };

        if kind != "forward" && target.eq_ignore_ascii_case(&alias.address) {
            return Err(NoEntry::rejected(
                "James ignores all mappings of an address that is its own target; remove them",
            ));
        }
        if alias.address.starts_with('@') && !target.starts_with('@') {
            alias.warning = Some(CATCH_ALL_WARNING);
        }
        alias.is_forward |= kind == "forward";
        alias.targets.push(target);
        Ok(())
    }
}
