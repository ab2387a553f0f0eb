//! `account import`: sends the accounts of a table to the server, and reports the results.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::Path;

use cassmail_admin::Client;
use cassmail_admin::api::{List, accounts, import_checks};
use cassmail_mail::Address;
use cassmail_net::ProcessClock;
use cassmail_service::is_short_password;
use cassmail_tables::{AccountTable, Line, Text};

use super::account::{ImportOptions, ImportedAccount, ImportedPassword, RowRules};
use super::report::{Noun, Report};
use super::table_file::refused_file;
use crate::commands::api::{call, items};
use crate::commands::password::warn_of_short;
use crate::exit::Outcome;
use crate::print;

/// Number of accounts in one request.
const BATCH_SIZE: usize = 1000;

const MICROS_PER_DAY: u64 = 24 * 60 * 60 * 1_000_000;

const NOUN: Noun = Noun {
    one: "account",
    several: "accounts",
};

/// Counts of the created accounts, for the summary.
#[derive(Debug, Default)]
struct AccountCounts {
    /// Accounts with a hash, by its scheme.
    schemes: BTreeMap<&'static str, u64>,
    disabled: u64,
    without_password: u64,
    short_passwords: u64,
}

/// An import in progress.
struct Import<'a> {
    client: &'a Client,
    options: &'a ImportOptions,
    report: Report<'a>,
    counts: AccountCounts,
    /// The canonical addresses of all accounts so far. A check does not create them, so the server
    /// cannot know those of earlier batches.
    created: HashSet<String>,
}

/// Creates the accounts of all correct lines, and names the other lines.
pub(super) async fn import(
    client: &Client,
    file: &Path,
    text: &Text,
    options: &ImportOptions,
) -> Outcome {
    let table = AccountTable::of(text).map_err(|reason| refused_file(file, reason))?;
    if has_aliases(&table) {
        let reason = "the passwords are addresses, as in a table of aliases; import that with: \
                      cassmail alias import FILE";
        return Err(refused_file(file, reason));
    }
    let mut import = Import {
        client,
        options,
        report: Report::new(file, NOUN),
        counts: AccountCounts::default(),
        created: HashSet::new(),
    };
    import.send_all(&table).await?;
    let outcome = import.report.finish(options.is_check);
    import.counts.print();
    warn_of_short(client, import.counts.short_passwords).await;
    outcome
}

/// Whether the table seems to list aliases: it has several rows, and each password is a list of
/// addresses. With such passwords the owners could not log in, but others could.
fn has_aliases(table: &AccountTable<'_>) -> bool {
    let rows = || table.lines().filter_map(|line| line.entry.ok());
    let are_addresses = |text: &str| {
        text.split(',')
            .all(|one| one.trim().parse::<Address>().is_ok())
    };
    rows().nth(1).is_some() && rows().all(|row| are_addresses(&row.password))
}

impl Import<'_> {
    async fn send_all(&mut self, table: &AccountTable<'_>) -> Outcome {
        let today = ProcessClock::system().wall_micros() / MICROS_PER_DAY;
        let rules = RowRules::new(table, self.options, today);
        let (mut batch, mut ignored_fields) = (Vec::new(), BTreeSet::new());
        for Line { number, entry } in table.lines() {
            let fields = entry.iter().flat_map(|row| &row.passwd);
            ignored_fields.extend(fields.flat_map(|fields| fields.ignored.iter().cloned()));
            let entry = entry.and_then(|row| rules.account(number, &row));
            batch.extend(self.report.read(Line { number, entry }));
            if batch.len() == BATCH_SIZE {
                self.send(&std::mem::take(&mut batch)).await?;
            }
        }
        if !batch.is_empty() {
            self.send(&batch).await?;
        }
        self.report.ignored("columns", &table.ignored_columns());
        self.report
            .ignored("fields", &Vec::from_iter(ignored_fields));
        Ok(())
    }

    async fn send(&mut self, batch: &[ImportedAccount]) -> Outcome {
        let endpoint = if self.options.is_check {
            &import_checks::OF_ACCOUNTS
        } else {
            &accounts::IMPORT
        };
        let request = |account: &ImportedAccount| account.request(self.options.awaits_import);
        let sent = List(batch.iter().map(request).collect());
        let results = call(self.client, endpoint, [], &sent).await;
        let results = results.map_err(|failure| {
            if self.options.is_check {
                return failure;
            }
            self.report.interrupted(&imported_lines(batch), failure)
        })?;
        for (account, result) in batch.iter().zip(items(results)) {
            let address = result["canonical_address"].as_str();
            if address.is_some_and(|address| self.created.contains(address)) {
                self.report.rejected(account.line, accounts::DUPLICATE);
            } else if let Some(problem) = result["problem"].as_str() {
                self.report.rejected(account.line, problem);
            } else {
                self.created.extend(address.map(str::to_owned));
                self.record(account);
            }
        }
        Ok(())
    }

    fn record(&mut self, account: &ImportedAccount) {
        self.report.created();
        self.counts.add(account);
        for note in &account.notes {
            self.report.note(account.line, *note);
        }
    }
}

/// Says which lines were imported, after the request for this batch has failed.
fn imported_lines(batch: &[ImportedAccount]) -> String {
    let line = |account: Option<&ImportedAccount>| account.map_or(0, |account| account.line);
    let (first, last) = (line(batch.first()), line(batch.last()));
    format!(
        " from the lines before {first}; lines {first} to {last} may have been imported, later \
         ones were not"
    )
}

impl AccountCounts {
    fn add(&mut self, account: &ImportedAccount) {
        self.disabled += u64::from(account.is_disabled);
        match &account.password {
            ImportedPassword::Hash { scheme, .. } => *self.schemes.entry(*scheme).or_default() += 1,
            ImportedPassword::Missing => self.without_password += 1,
            ImportedPassword::Clear(text) => {
                self.short_passwords += u64::from(is_short_password(text));
            }
        }
    }

    /// Says which accounts keep their passwords, and which need attention.
    fn print(&self) {
        if !self.schemes.is_empty() {
            let schemes = self.schemes.iter();
            let schemes = schemes.map(|(scheme, number)| format!("{number} {scheme}"));
            let schemes = schemes.collect::<Vec<_>>().join(", ");
            print::remark(format!("passwords kept: {schemes}"));
        }
        if self.disabled > 0 {
            let accounts = print::count(self.disabled, "account is", "accounts are");
            print::remark(format!("{accounts} disabled, as before"));
        }
        if self.without_password > 0 {
            let accounts = print::count(self.without_password, "account has", "accounts have");
            print::remark(format!(
                "{accounts} no password; set one with: cassmail account password ADDRESS"
            ));
        }
    }
}
