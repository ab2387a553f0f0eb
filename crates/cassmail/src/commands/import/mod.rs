//! `account import` and `alias import`: create the accounts and aliases of another server from its
//! tables. The crate `cassmail-tables` reads the files.
//!
//! Read first: `accounts`, `aliases`, then `report`.

mod account;
mod accounts;
mod aliases;
mod passwords;
mod report;
pub(crate) mod secret;

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context as _, anyhow};
use cassmail_admin::Client;
use cassmail_admin::api::Size;
use cassmail_tables::{AliasTable, Text};

use crate::exit::{Failure, Outcome};
use crate::print;
pub(crate) use passwords::PasswordTable;

/// Maximum size of a table, which is read into memory: that of several million accounts.
const MAX_FILE_SIZE: Size = Size(1 << 30);

/// What the command line says about an import of accounts.
#[derive(Debug, Default)]
pub(super) struct ImportOptions {
    /// The domain of names without one.
    pub(super) domain: Option<String>,
    /// The unit of quotas without one.
    pub(super) quota_unit: Option<Size>,
    /// Change nothing, and report what the import would do.
    pub(super) is_check: bool,
    /// Mail can be fetched only after the mailboxes were imported.
    pub(super) awaits_import: bool,
}

/// Creates the accounts of a file, or the aliases if it is that table of PostfixAdmin.
pub(super) async fn import(client: &Client, file: &Path, options: &ImportOptions) -> Outcome {
    let text = read(file)?;
    if AliasTable::is_of_postfixadmin(&text) {
        let table = AliasTable::read(&text, options.domain.as_deref());
        return aliases::import(client, file, table, options.is_check).await;
    }
    accounts::import(client, file, &text, options).await
}

/// Creates the aliases of a file.
pub(super) async fn import_aliases(
    client: &Client,
    file: &Path,
    domain: Option<&str>,
    is_check: bool,
) -> Outcome {
    let table = AliasTable::read(&read(file)?, domain);
    aliases::import(client, file, table, is_check).await
}

/// Reads a text file; `-` is standard input.
fn read(file: &Path) -> Outcome<Text> {
    let bytes = if file == Path::new("-") {
        read_limited(std::io::stdin().lock())
    } else {
        File::open(file).and_then(read_limited)
    };
    let bytes = bytes.with_context(|| format!("failed to read {}", file.display()));
    let bytes = bytes.map_err(Failure::failed)?;
    if bytes.len() as u64 > MAX_FILE_SIZE.0 {
        let reason = format!("expected at most {MAX_FILE_SIZE}; split the file");
        return Err(refused_file(file, reason));
    }
    let text = Text::decode(&bytes).map_err(|reason| refused_file(file, reason))?;
    if text.is_windows_1252() {
        print::remark(format!(
            "{}: not UTF-8, so it is read as Windows-1252, which Excel writes",
            file.display()
        ));
    }
    Ok(text)
}

/// Reads at most one byte more than [`MAX_FILE_SIZE`].
fn read_limited(source: impl Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(MAX_FILE_SIZE.0 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn refused_file(file: &Path, reason: impl std::fmt::Display) -> Failure {
    Failure::failed(anyhow!("{}: {reason}; nothing was changed", file.display()))
}
