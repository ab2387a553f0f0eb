//! `/v1/accounts/import-file`, `/v1/aliases/import-file`: imports of the files of other servers.

use std::collections::BTreeMap;

use axum::Json;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Endpoint;

pub const OF_ACCOUNTS: Endpoint<(), Json<ImportFile>, Json<ImportReport>> =
    Endpoint::post("/v1/accounts/import-file", Scope::AccountsWrite)
        .summary("Creates the accounts of a table or a passwd file, with a result for each line.")
        .makes_calls();

pub const OF_ALIASES: Endpoint<(), Json<ImportFile>, Json<ImportReport>> =
    Endpoint::post("/v1/aliases/import-file", Scope::AccountsWrite)
        .summary("Creates the aliases of a table or an alias file, with a result for each line.")
        .makes_calls();

/// Maximum size of a file in bytes, so that it fits into a request as Base64.
pub const MAX_FILE_SIZE: usize = 5 << 20;

/// Maximum number of lines in a file: the answer has a result for each.
pub const MAX_LINES: usize = 10_000;

/// Maximum number of characters in a file that can separate columns: 50 for each line.
pub const MAX_SEPARATORS: usize = 50 * MAX_LINES;

/// Maximum number of targets in a line of aliases.
pub const MAX_TARGETS_OF_LINE: usize = 1000;

/// Maximum number of targets in a file of aliases.
pub const MAX_TARGETS: usize = 30_000;

/// A file to import.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportFile {
    /// The bytes of the file in Base64; at most 5 MiB before they are encoded, and 10,000 lines.
    pub content: String,
    /// The domain of names without one. The caller has to administer it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
    /// For accounts: the unit of quotas without one, such as `MiB`. Omitted: bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quota_unit: Option<String>,
    /// For accounts: whether mail can be fetched only after their mailboxes were imported.
    #[serde(default)]
    pub awaits_import: bool,
    /// Change nothing, and report what the import would do.
    #[serde(default)]
    pub check: bool,
}

impl ImportFile {
    /// A file with these bytes, and no options.
    pub fn of(bytes: &[u8]) -> Self {
        Self {
            content: BASE64_STANDARD.encode(bytes),
            ..Self::default()
        }
    }
}

/// What an import has done, or would do.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = FileImportReport)]
pub struct ImportReport {
    /// What the file has. The alias table of PostfixAdmin is recognized by both calls.
    pub kind: ImportKind,
    /// The number of lines that are not empty, comments or headings.
    pub read: u64,
    /// The entries that were created, or would be.
    pub created: Vec<CreatedEntry>,
    /// The number of entries that exist already, exactly as their lines describe them.
    pub existing: u64,
    /// The lines that were rejected, each with the reason.
    pub rejected: Vec<LineRemark>,
    /// The lines that need no entry here, each with the reason.
    pub left_out: Vec<LineRemark>,
    /// Warnings and remarks about the other lines.
    pub notes: Vec<LineRemark>,
    /// Columns that have no meaning here.
    pub ignored_columns: Vec<String>,
    /// Fields of a passwd file that have no meaning here.
    pub ignored_fields: Vec<String>,
    /// Whether the file is not UTF-8, and was read as Windows-1252.
    pub is_windows_1252: bool,
    /// The number of created accounts that keep a password hash, by its scheme.
    pub schemes: BTreeMap<String, u64>,
    /// The number of created accounts whose value was taken as a password in clear.
    #[serde(default)]
    pub clear_passwords: u64,
    /// The number of created accounts that are disabled.
    pub disabled: u64,
    /// The number of created accounts without a password.
    pub without_password: u64,
    /// The number of created accounts with a short password.
    pub short_passwords: u64,
    /// The number of created accounts that refuse clients which choose the announced SCRAM.
    #[serde(default)]
    pub without_scram_keys: u64,
}

/// What a file has.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ImportKind {
    #[default]
    Accounts,
    Aliases,
}

/// An account or an alias that an import creates.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CreatedEntry {
    /// The number of its line; the first is 1.
    pub line: usize,
    /// `@DOMAIN` for a catch-all, or for an alias of a domain.
    pub address: String,
    /// Where an alias delivers to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub targets: Vec<String>,
}

/// A remark about a line of a file.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LineRemark {
    /// The number of the line; the first is 1.
    pub line: usize,
    pub text: String,
}
