//! `ldap`: tries the servers, and imports their users.

use anyhow::anyhow;
use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::ldap::{CHECK, IMPORT, LdapImport, LdapQuestion};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_store::directory::LDAP_MARKER;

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
            new_directory,
            await_import: awaits_import,
            check,
        } => {
            let options = LdapImport {
                convert,
                check,
                new_directory,
                awaits_import,
            };
            import(client, &domain, Json(options)).await
        }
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

    if let Some(remark) = answers.first().and_then(|answer| answer.remark.as_ref()) {
        print::remark(format!("logins do not ask LDAP: {remark}"));
    }

    if answers.iter().all(|answer| answer.found.is_some()) {
        return Ok(());
    }
    Err(Failure::failed(anyhow!(
        "not every server has accepted {}",
        question.address
    )))
}

/// What a new account of the user with this address has in place of a password hash.
pub(super) async fn marker_of(client: &Client, address: &str) -> Outcome<String> {
    let question = Json(LdapQuestion {
        address: address.to_owned(),
        password: None,
    });
    let answers = call(client, &CHECK, [], &question).await?;

    match answers.iter().find(|answer| answer.failed.is_none()) {
        Some(answer) if answer.found.is_some() => {
            // The address may still be that of the predecessor.
            let entry = answer.found.as_deref().unwrap_or_default();
            print::remark(format!("the user of {address} is {entry}"));
            Ok([LDAP_MARKER, answer.entry_id.as_deref().unwrap_or_default()].concat())
        }
        _ => Err(Failure::failed(anyhow!(
            "no account was created, since LDAP does not accept {address}; to see why: cassmail \
             ldap check {address}"
        ))),
    }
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
        ("not in LDAP, keeps its local password", &report.not_in_ldap),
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

    for note in &report.notes {
        print::remark(format!("{} {}", note.address, note.reason));
    }
    for address in &report.bound {
        print::remark(format!(
            "{would}bound to its present entry, with its app passwords: {address}"
        ));
    }
    if report.unbound > 0 {
        // A failed address may have a new holder, whom `--new-directory` would let in.
        let advice = only_if(
            report.failed.is_empty(),
            "; if none has changed hands, bind them with --new-directory",
        );
        print::remark(format!(
            "accounts that any entry with their address can open: {}{advice}",
            report.unbound
        ));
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
