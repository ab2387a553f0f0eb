//! The calls for passwords that are in LDAP or Active Directory.

use axum::Json;
use axum::http::StatusCode;
use cassmail_mail::{Address, Domain, Secret};
use cassmail_service::administration::accounts::{LdapImportOptions, LdapImportOutcome as Outcome};
use cassmail_service::{LdapAnswer, OTHER_ENTRY};
use cassmail_store::directory::DomainAccess;
use futures_util::future::{join_all, try_join_all};

use super::file_imports::{internal, problem_of};
use super::{Api, ApiResult, Call, Routes};
use crate::api::accounts::{ADD, NewAccount};
use crate::api::ldap::{
    CHECK, IMPORT, LdapImport, LdapImportNote, LdapImportReport, LdapQuestion, LdapServerAnswer,
    PasswordSourceChange, SET_SOURCE,
};
use crate::api::{List, Maybe, field};
use crate::client::Client;
use crate::problem::Problem;

/// Maximum number of accounts that an import changes at once: each conversion searches LDAP, and
/// logins need some of the connections.
const MAX_CONCURRENT_CHANGES: usize = 8;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(CHECK, check)
        .serve(IMPORT, import)
        .serve(SET_SOURCE, set_source)
}

async fn check(api: Api, call: Call<(), Json<LdapQuestion>>) -> ApiResult<List<LdapServerAnswer>> {
    let address = field("address", &call.input.address)?;
    let password = call.input.0.password.map(Secret::new);

    // The login throttle does not apply here, and an LDAP password opens more than mail.
    if password.is_some() && call.by.rights.domain_access != DomainAccess::All {
        let text = "only an administrator of the whole server may try a password";
        return Err(Problem::new(StatusCode::FORBIDDEN, text));
    }

    let results = api
        .administration
        .check_ldap(&address, password.as_ref())
        .await?;

    let mut answers = Vec::new();
    for (url, result) in results.answers {
        let mut answer = LdapServerAnswer {
            url,
            remark: results.remark.map(str::to_owned),
            ..LdapServerAnswer::default()
        };
        match result {
            Ok(LdapAnswer::Found(user)) => {
                answer.found = Some(user.dn);
                answer.entry_id = user.id;
            }
            Ok(LdapAnswer::Refused(reason) | LdapAnswer::Inactive(_, reason)) => {
                answer.refused = Some(reason.to_owned());
            }
            Ok(LdapAnswer::OtherEntry) => answer.refused = Some(OTHER_ENTRY.to_owned()),
            Err(error) => answer.failed = Some(error.to_string()),
        }
        answers.push(answer);
    }
    Ok(List(answers))
}

async fn import(
    api: Api,
    call: Call<Domain, Json<LdapImport>>,
) -> ApiResult<Json<LdapImportReport>> {
    let calls = api
        .own_calls
        .ok_or_else(|| internal("imports cannot make calls"))?;
    let options = LdapImportOptions {
        converts: call.input.convert,
        is_new_directory: call.input.new_directory,
    };
    let mut plan = api
        .administration
        .plan_ldap_import(&call.at, options)
        .await?;
    let mut report = LdapImportReport {
        bound: plan
            .bindings
            .iter()
            .filter_map(|binding| Some(binding.newly_bound()?.to_string()))
            .collect(),
        unbound: plan.unbound,
        ..LdapImportReport::default()
    };
    report.bound.sort();

    if !call.input.check {
        for batch in plan.bindings.chunks(MAX_CONCURRENT_CHANGES) {
            try_join_all(
                batch
                    .iter()
                    .map(|binding| api.administration.bind_to_ldap_entry(binding)),
            )
            .await?;
        }
        for batch in plan.outcomes.chunks_mut(MAX_CONCURRENT_CHANGES) {
            let changes = batch
                .iter_mut()
                .map(|(address, outcome)| apply(&calls.client, &call.input, address, outcome));
            for note in join_all(changes).await {
                report.notes.extend(note?);
            }
        }
    }

    for (address, outcome) in plan.outcomes {
        match outcome {
            Outcome::Created(_) => report.created.push(address),
            Outcome::Converted => report.converted.push(address),
            Outcome::Local => report.local.push(address),
            Outcome::NotInLdap => report.not_in_ldap.push(address),
            Outcome::Unchanged => report.unchanged += 1,
            Outcome::Missing => report.missing.push(address),
            Outcome::Skipped(reason) => report.skipped.push(LdapImportNote { address, reason }),
            Outcome::Failed(reason) => report.failed.push(LdapImportNote { address, reason }),
        }
    }
    Ok(Json(report))
}

/// Makes a planned change through its own API call, so that the audit log names the account before
/// it changes. A refusal is recorded in `outcome`; only a server error is returned.
async fn apply(
    client: &Client,
    options: &LdapImport,
    address: &str,
    outcome: &mut Outcome,
) -> ApiResult<Option<LdapImportNote>> {
    let result = match outcome {
        Outcome::Created(marker) => {
            let account = NewAccount {
                address: address.to_owned(),
                password: None,
                password_hash: Some(marker.clone()),
                state: None,
                quota: None,
                logins_disabled: false,
                awaits_import: options.awaits_import,
            };
            client.ask(&ADD, [], Json(account)).await
        }
        Outcome::Converted => {
            let change = PasswordSourceChange {
                ldap: true,
                password: None,
            };
            client
                .ask(&SET_SOURCE, [address], Json(change))
                .await
                .map(|()| Maybe(None))
        }
        _ => return Ok(None),
    };

    match result.map_err(problem_of) {
        Ok(Maybe(sources)) => {
            Ok(sources
                .and_then(|sources| sources.remark())
                .map(|reason| LdapImportNote {
                    address: address.to_owned(),
                    reason,
                }))
        }
        Err(refusal) if refusal.status < 500 => {
            *outcome = Outcome::Failed(refusal.detail);
            Ok(None)
        }
        Err(problem) => Err(problem),
    }
}

async fn set_source(api: Api, call: Call<Address, Json<PasswordSourceChange>>) -> ApiResult<()> {
    let accounts = &api.administration;
    let Json(change) = call.input;
    match (change.ldap, change.password.map(Secret::new)) {
        (true, None) => Ok(accounts.use_ldap_password(&call.at).await?),
        (false, Some(password)) => Ok(accounts.use_local_password(&call.at, password).await?),
        _ => Err(Problem::invalid("password", "expected either this or ldap")),
    }
}
