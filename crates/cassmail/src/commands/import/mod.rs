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
mod table_file;

use std::path::Path;

use cassmail_admin::Client;
use cassmail_tables::AliasTable;

use self::table_file::read;
use crate::exit::Outcome;
pub(crate) use account::ImportOptions;
pub(crate) use passwords::PasswordTable;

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
