//! `account import`: sends the accounts of a table to the server, and reports the results.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cassmail_admin::Client;
use cassmail_admin::api::{List, accounts};
use cassmail_mail::Address;
use cassmail_net::Clock;
use cassmail_tables::{AccountTable, Line, Text};

use super::account::{ImportedAccount, ImportedPassword, RowRules};
use super::report::{Noun, Report};
use super::{ImportOptions, refused_file};
use crate::commands::api::{call, items};
use crate::exit::Outcome;
use crate::print;

/// Number of accounts in one request.
const BATCH_SIZE: usize = 1000;

const MICROS_PER_DAY: u64 = 24 * 60 * 60 * 1_000_000;

const NOUN: Noun = Noun {
    one: "account",
    several: "accounts",
};

/// What the accounts that were created have.
#[derive(Debug, Default)]
struct AccountCounts {
    /// Accounts with a hash, by its scheme.
    schemes: BTreeMap<&'static str, u64>,
    disabled: u64,
    without_password: u64,
}

/// Creates the accounts of all correct lines, and names the other lines.
pub(super) async fn import(
    client: &Client,
    file: &Path,
    text: Text,
    options: &ImportOptions,
) -> Outcome {
    let mut report = Report::new(file, NOUN);
    let table = AccountTable::of(&text).map_err(|reason| refused_file(file, reason))?;
    let found = read_accounts(&table, options, &mut report);
    drop(text);
    if are_aliases(&found) {
        let reason = "the passwords are addresses, as in a table of aliases; import that with: \
                      cassmail alias import FILE";
        return Err(refused_file(file, reason));
    }
    let mut counts = AccountCounts::default();
    for batch in found.chunks(BATCH_SIZE) {
        let problems = send(client, batch, options).await;
        let problems = problems.map_err(|failure| report.interrupted(&state(batch), failure))?;
        for (account, problem) in batch.iter().zip(problems) {
            if let Some(problem) = problem {
                report.rejected(account.line, problem);
                continue;
            }
            report.created();
            counts.add(account);
            for note in &account.notes {
                report.note(account.line, *note);
            }
        }
    }
    let outcome = report.finish(options.is_check);
    counts.print();
    outcome
}

/// The accounts of all lines that are understood.
fn read_accounts(
    table: &AccountTable<'_>,
    options: &ImportOptions,
    report: &mut Report<'_>,
) -> Vec<ImportedAccount> {
    let today = Clock::system().wall_micros() / MICROS_PER_DAY;
    let rules = RowRules::new(table, options, today);
    let (mut accounts, mut ignored_fields) = (Vec::new(), BTreeSet::new());
    for Line { number, entry } in table.lines() {
        let fields = entry.iter().flat_map(|row| &row.passwd);
        ignored_fields.extend(fields.flat_map(|fields| fields.ignored.iter().cloned()));
        let entry = entry.and_then(|row| rules.account(number, &row));
        accounts.extend(report.read(Line { number, entry }));
    }
    report.ignored("columns", &table.ignored_columns());
    report.ignored("fields", &Vec::from_iter(ignored_fields));
    accounts
}

/// Whether all passwords are addresses. Their owners could not log in, but others could.
fn are_aliases(found: &[ImportedAccount]) -> bool {
    let is_address = |account: &ImportedAccount| match &account.password {
        ImportedPassword::Clear(text) => text
            .split(',')
            .all(|one| one.trim().parse::<Address>().is_ok()),
        _ => false,
    };
    found.len() > 1 && found.iter().all(is_address)
}

/// Creates accounts; returns for each one why it was not created.
async fn send(
    client: &Client,
    batch: &[ImportedAccount],
    options: &ImportOptions,
) -> Outcome<Vec<Option<String>>> {
    if options.is_check {
        return Ok(vec![None; batch.len()]);
    }
    let request = |account: &ImportedAccount| account.request(options.awaits_import);
    let sent = List(batch.iter().map(request).collect());
    let results = items(call(client, &accounts::IMPORT, [], &sent).await?);
    let problems = results.iter().map(|result| result["problem"].as_str());
    Ok(problems.map(|problem| problem.map(str::to_owned)).collect())
}

/// Which lines were imported, if the request for this batch has failed.
fn state(batch: &[ImportedAccount]) -> String {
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
        match account.password {
            ImportedPassword::Hash { scheme, .. } => *self.schemes.entry(scheme).or_default() += 1,
            ImportedPassword::Missing => self.without_password += 1,
            ImportedPassword::Clear(_) => {}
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
