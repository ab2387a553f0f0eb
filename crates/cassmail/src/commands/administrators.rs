//! `admin`, `token`, `audit`: manage administrators and API tokens, and show the audit log.

use axum::Json;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::administrators::{
    self, AdministratorInfo, Grant, NewAdminPassword, NewAdministrator, RequestedRights,
    RightsChange,
};
use cassmail_admin::api::audit::{self, AuditEntry, AuditQuery};
use cassmail_admin::api::second_factor;
use cassmail_admin::api::tokens::{self, NewToken, TokenInfo};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_store::directory::{Extra, Role, Scope};

use super::api::{call, read_all, read_pages};
use super::confirm::{can_ask, is_confirmed};
use super::message::seconds;
use super::output::{day, moment, only_if, prefixed, print_json, print_list};
use super::password::PasswordSource;
use crate::cli::{AdminCommand, AuditArgs, RightsArgs, SecondFactorCommand, TokenCommand};

/// Fails before a store is opened if the command could not ask for its password.
pub(crate) fn check(command: &AdminCommand) -> Outcome {
    match command {
        AdminCommand::Add { password_stdin, .. }
        | AdminCommand::Password { password_stdin, .. } => {
            PasswordSource::of(*password_stdin).check()
        }
        _ => Ok(()),
    }
}

/// Prints all scopes; needs no store.
pub(crate) fn scopes() {
    for scope in Scope::ALL {
        print::data(format!("{scope}\t{}", scope.meaning().trim()));
    }
}

/// Prints all roles and extras; needs no store.
pub(crate) fn roles() {
    for role in Role::ALL.into_iter().filter(|&role| role != Role::Custom) {
        print::data(format!("--role {}\t{}", role.name(), role.meaning()));
    }
    for extra in Extra::ALL {
        print::data(format!("--extra {}\t{}", extra.name(), extra.meaning()));
    }
}

/// Runs an `admin` command.
pub(crate) async fn admin(client: &Client, command: AdminCommand) -> Outcome {
    match command {
        AdminCommand::Add {
            name,
            rights,
            password_stdin,
        } => {
            let password = PasswordSource::of(password_stdin).read()?;
            let rights = requested_rights(client, rights).await?;
            let new = Json(NewAdministrator {
                name,
                password: password.expose().to_owned(),
                scopes: rights.scopes,
                domains: rights.domains,
                role: rights.role,
                extras: rights.extras,
            });
            call(client, &administrators::ADD, [], &new).await?;
            print_result(client, &new.name, "created with").await?;
        }
        AdminCommand::List { json } => {
            let list = read_all(client, &administrators::LIST, |one| &one.name).await?;
            print_list(&list, json, admin_line);
        }
        AdminCommand::Set { name, change } => {
            let change = Json(RightsChange {
                scopes: grant(change.scopes, change.all_scopes),
                domains: grant(change.domains, change.all_domains),
                role: change.role,
                extras: (change.no_extras || !change.extras.is_empty()).then_some(change.extras),
            });
            call(client, &administrators::SET_RIGHTS, [&name], &change).await?;
            print_result(client, &name, "now has").await?;
        }
        AdminCommand::Password {
            name,
            password_stdin,
        } => {
            let password = PasswordSource::of(password_stdin).read()?;
            let password = password.expose().to_owned();
            let new = Json(NewAdminPassword { password });
            call(client, &administrators::SET_PASSWORD, [&name], &new).await?;
            print::remark(format!("password of administrator {name} changed"));
        }
        AdminCommand::Remove { name } => {
            call(client, &administrators::REMOVE, [&name], &()).await?;
            print::remark(format!("administrator {name} removed, with their tokens"));
        }
        AdminCommand::Scopes => scopes(),
        AdminCommand::Roles => roles(),
        AdminCommand::SecondFactor(SecondFactorCommand::Remove { name }) => {
            call(client, &second_factor::REMOVE, [&name], &()).await?;
            print::remark(format!("administrator {name} has no second factor now"));
        }
    }
    Ok(())
}

/// Runs a `token` command.
pub(crate) async fn token(client: &Client, command: TokenCommand) -> Outcome {
    match command {
        TokenCommand::Add {
            label,
            rights,
            days,
            json,
        } => {
            let rights = requested_rights(client, rights).await?;
            let new = Json(NewToken {
                label,
                days,
                scopes: rights.scopes,
                domains: rights.domains,
                role: rights.role,
                extras: rights.extras,
            });
            let made = call(client, &tokens::ADD, [], &new).await?;
            if json {
                print_json(&made);
            } else {
                let end = day(made.expires_at);
                let (id, domains) = (&made.id, made.domains.as_deref());
                let rights = rights_in_words(&scopes_in_words(&made.scopes), domains);
                print::remark(format!("token {id} created with {rights}; expires {end}"));
                // Last, for scripts that join both streams.
                print::data(&made.token);
            }
        }
        TokenCommand::List { json } => {
            let list = read_all(client, &tokens::LIST, |one| &one.id).await?;
            print_list(&list, json, token_line);
        }
        TokenCommand::Revoke { id, yes } => revoke_token(client, &id, yes).await?,
    }
    Ok(())
}

/// Revokes a token. Those that it has created stay unless a person says otherwise: scripts renew
/// their token in this way.
async fn revoke_token(client: &Client, id: &str, yes: bool) -> Outcome {
    call(client, &tokens::REVOKE, [id], &()).await?;
    print::remark(format!("token {id} revoked"));
    let mut created = read_all(client, &tokens::LIST, |one| &one.id)
        .await
        .unwrap_or_default();
    created.retain(|token| token.created_by.iter().any(|one| one == id));
    for token in &created {
        let (id, label) = (&token.id, &token.label);
        print::remark(format!(
            "warning: it has created token {id} ({label}), which still works"
        ));
    }
    if !created.is_empty() && !yes && can_ask() && is_confirmed("Revoke what it has created, too?")
    {
        for id in created.iter().map(|token| &token.id) {
            call(client, &tokens::REVOKE, [id], &()).await?;
            print::remark(format!("token {id} revoked"));
        }
    }
    Ok(())
}

/// Prints the audit log.
pub(crate) async fn audit(client: &Client, asked: AuditArgs) -> Outcome {
    let from = seconds("from", asked.from.as_deref())?;
    let until = seconds("until", asked.until.as_deref())?;
    let page = async |after| {
        let query = Query(AuditQuery {
            from,
            until,
            who: asked.who.clone(),
            resource: asked.resource.clone(),
            domain: asked.domain.clone(),
            after,
            limit: Some(asked.limit.clamp(1, 1000)),
        });
        call(client, &audit::LIST, [], &query).await
    };
    let list = read_pages(page, |one| &one.id, asked.limit).await?;
    print_list(&list, asked.json, |change| {
        let at = moment(change.at / 1_000_000);
        if asked.sentences {
            format!("{at}\t{}", change.sentence)
        } else {
            format!("{at}\t{}", change_columns(change))
        }
    });
    Ok(())
}

/// The permissions to give: all scopes of the caller if no role and no scope is named.
async fn requested_rights(client: &Client, rights: RightsArgs) -> Outcome<RequestedRights> {
    let scopes = if rights.scopes.is_empty() && rights.role.is_none() {
        let own = call(client, &administrators::SHOW_SELF, [], &()).await?;
        own.typed.scopes
    } else {
        rights.scopes
    };
    Ok(RequestedRights {
        scopes: Some(scopes).filter(|scopes| rights.role.is_none() || !scopes.is_empty()),
        role: rights.role,
        extras: Some(rights.extras).filter(|extras| !extras.is_empty()),
        domains: Some(rights.domains).filter(|domains| !domains.is_empty()),
    })
}

/// The grant for options such as `--scope` (`names`) and `--all-scopes` (`all`); none if neither is
/// given.
fn grant(names: Vec<String>, all: bool) -> Option<Grant> {
    if all {
        return Some(None);
    }
    (!names.is_empty()).then_some(Some(names))
}

/// Says what an administrator may do after a change.
async fn print_result(client: &Client, name: &str, verb: &str) -> Outcome {
    let one = call(client, &administrators::SHOW, [name], &()).await?;
    let (name, domains) = (&one.name, one.domains.as_deref());
    let role = role_in_words(&one.role, &one.extras, &one.scopes, domains);
    let rights = rights_in_words(&role, domains);
    print::remark(format!("administrator {name} {verb} {rights}"));
    Ok(())
}

fn rights_in_words(role: &str, domains: Option<&[String]>) -> String {
    let domains = domains.map_or_else(|| "the whole server".to_owned(), |names| names.join(" "));
    format!("{role} for {domains}")
}

fn admin_line(one: &AdministratorInfo) -> String {
    let domains = one.domains.as_deref();
    let role = role_in_words(&one.role, &one.extras, &one.scopes, domains);
    format!("{}\t{}\t{role}", one.name, domains_column(domains))
}

fn token_line(token: &TokenInfo) -> String {
    let domains = token.domains.as_deref();
    format!(
        "{}\t{}\t{}\t{}\t{}\t{}{}",
        token.id,
        token.expires_at.map_or("never".into(), day),
        token.owner.as_deref().unwrap_or("owner"),
        token.label,
        domains_column(domains),
        role_in_words(&token.role, &token.extras, &token.scopes, domains),
        prefixed("\tcreated by token ", token.created_by.first())
    )
}

fn change_columns(change: &AuditEntry) -> String {
    let outcome = change.status.map(|status| status.to_string());
    let outcome = outcome.as_deref().unwrap_or("outcome unknown");
    let problem = prefixed("\t", change.problem.as_ref());
    format!(
        "{}\t{}\t{} {}\t{outcome}{problem}",
        change.who, change.from, change.action, change.resource
    )
}

fn domains_column(domains: Option<&[String]>) -> String {
    match domains {
        None => "everything".to_owned(),
        Some([]) => "no domain".to_owned(),
        Some(domains) => domains.join(" "),
    }
}

/// The role of a login with its extras; for the full and the custom role, its scopes.
fn role_in_words(
    role: &str,
    extras: &[String],
    scopes: &[String],
    domains: Option<&[String]>,
) -> String {
    let role = role.parse().unwrap_or(Role::Custom);
    if !matches!(role, Role::Full | Role::Custom) {
        let extras = extras.iter().flat_map(|extra| [" +", extra]);
        return format!("role {}{}", role.name(), extras.collect::<String>());
    }
    let has_senders = domains.is_some() && extras.contains(&Extra::Senders.name().into());
    scopes_in_words(scopes) + only_if(has_senders, " +senders")
}

fn scopes_in_words(scopes: &[String]) -> String {
    if scopes.len() == Scope::ALL.len() {
        "all scopes".to_owned()
    } else {
        scopes.join(" ")
    }
}
