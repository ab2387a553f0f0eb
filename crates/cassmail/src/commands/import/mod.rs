//! `account import` and `alias import`: create the accounts and aliases of another server from its
//! tables. `cassmail_admin::import` does the work in this process, so a file can be larger than a
//! request.

mod passwords;
mod report;
mod table_file;

use std::path::Path;

use cassmail_admin::Client;
use cassmail_admin::api::file_imports::{ImportKind, ImportReport};
use cassmail_admin::import::{Import, ImportError};
use cassmail_mail::UnixTime;
use cassmail_net::ProcessClock;
use cassmail_server::exit::Outcome;
use cassmail_store::directory::DomainAccess;

use self::table_file::{read, refused_file};
use super::api::refused;
use super::password::warn_of_short;
pub(crate) use cassmail_admin::import::{ImportOptions, secret};
pub(crate) use passwords::PasswordTable;

/// Creates the accounts of a file, or the aliases if it is that table of PostfixAdmin.
pub(super) async fn import(client: &Client, file: &Path, options: &ImportOptions) -> Outcome {
    run(client, file, ImportKind::Accounts, options).await
}

/// Creates the aliases of a file.
pub(super) async fn import_aliases(
    client: &Client,
    file: &Path,
    domain: Option<&str>,
    is_check: bool,
) -> Outcome {
    let options = ImportOptions {
        domain: domain.map(str::to_owned),
        is_check,
        ..ImportOptions::default()
    };
    run(client, file, ImportKind::Aliases, &options).await
}

async fn run(client: &Client, file: &Path, kind: ImportKind, options: &ImportOptions) -> Outcome {
    let import = Import {
        client,
        options,
        domain_access: &DomainAccess::All,
        now: UnixTime::from_micros(ProcessClock::system().wall_micros()),
    };
    let mut done = ImportReport::default();
    match import.run(kind, &read(file)?, &mut done).await {
        Ok(()) => report::print_remarks(file, &done),
        Err(ImportError::File(reason)) => return Err(refused_file(file, reason)),
        Err(ImportError::Check(error)) => return Err(refused(error)),
        Err(ImportError::Interrupted { state, error }) => {
            report::print_remarks(file, &done);
            return Err(refused(error).about(&format!("{}: {state}:", file.display())));
        }
    }
    report::print_totals(&done, options.is_check);
    if done.kind == ImportKind::Accounts {
        warn_of_short(client, done.short_passwords).await;
    }
    report::outcome(file, &done, options.is_check)
}
