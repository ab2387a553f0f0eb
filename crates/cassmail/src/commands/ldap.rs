//! `ldap`: tries the servers, and imports their users.

use anyhow::anyhow;
use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::ldap::{CHECK, IMPORT, LdapImport, LdapQuestion};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;

use super::api::call;
use super::output::{only_if, prefixed};
use super::password::PasswordSource;
use crate::cli::LdapCommand;

/// Runs an `ldap` command.
pub(crate) async fn run(client: &Client, command: LdapCommand) -> Outcome {
    match command {
        LdapCommand::Check {
            address,
            password_stdin,
        } => {
            let password = password_stdin
                .then(|| PasswordSource::StandardInput.read())
                .transpose()?
                .map(|password| password.expose().to_owned());
            check(client, Json(LdapQuestion { address, password })).await
        }
        LdapCommand::Import {
            domain,
            convert,
            check,
        } => import(client, &domain, Json(LdapImport { convert, check })).await,
    }
}

async fn check(client: &Client, question: Json<LdapQuestion>) -> Outcome {
    let answers = call(client, &CHECK, [], &question).await?;

    for answer in &answers {
        let results = [
            prefixed("ok\tfound ", answer.found.as_ref()),
            prefixed("refused\t", answer.refused.as_ref()),
            prefixed("failed\t", answer.failed.as_ref()),
        ];
        print::data(format!("{}\t{}", answer.url, results.concat()));
    }

    if answers.iter().all(|answer| answer.found.is_some()) {
        return Ok(());
    }
    Err(Failure::failed(anyhow!(
        "not every server has accepted {}",
        question.address
    )))
}

async fn import(client: &Client, domain: &str, options: Json<LdapImport>) -> Outcome {
    let report = call(client, &IMPORT, [domain], &options).await?;

    let accounts = |number: usize| print::count(number as u64, "account", "accounts");
    let would = only_if(options.check, "would be ");
    print::data(format!(
        "{} {would}created, {} converted, {} unchanged",
        accounts(report.created.len()),
        report.converted.len(),
        report.unchanged
    ));

    for (label, addresses) in [
        (&*format!("{would}converted"), &report.converted),
        ("keeps its local password", &report.local),
        ("no longer in LDAP", &report.missing),
    ] {
        for address in addresses {
            print::data(format!("{label}: {address}"));
        }
    }
    for (label, notes) in [("skipped", &report.skipped), ("failed", &report.failed)] {
        for note in notes {
            print::data(format!("{label}: {}: {}", note.address, note.reason));
        }
    }

    match report.failed.len() {
        0 if report.unchanged == 0 && !report.missing.is_empty() => Err(Failure::failed(anyhow!(
            "none of the earlier users was found; check base and filter of [[login.ldap]]"
        ))),
        0 => Ok(()),
        failures => Err(Failure::failed(anyhow!(
            "{} cannot be imported",
            accounts(failures)
        ))),
    }
}
