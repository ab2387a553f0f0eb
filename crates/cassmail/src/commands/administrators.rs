//! `admin`, `token`, `audit`: manage administrators and API tokens, and show the audit log.

use axum::Json;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::administrators::{
    self, Grant, NewAdminPassword, NewAdministrator, RequestedRights, RightsChange,
};
use cassmail_admin::api::audit::{self, AuditQuery};
use cassmail_admin::api::second_factor;
use cassmail_admin::api::tokens::{self, NewToken};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_store::directory::{Extra, Role, Scope};
use serde_json::Value;

use super::api::{self, call, text};
use super::confirm::{can_ask, is_confirmed};
use super::message::seconds;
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
            let RequestedRights {
                role,
                extras,
                scopes,
                domains,
            } = requested_rights(client, rights).await?;
            let new = Json(NewAdministrator {
                name,
                password: password.expose().to_owned(),
                scopes,
                domains,
                role,
                extras,
            });
            call(client, &administrators::ADD, [], &new).await?;
            print_result(client, &new.name, "created with").await?;
        }
        AdminCommand::List { json } => {
            let list = api::all(client, &administrators::LIST, "name").await?;
            if json {
                api::print_json(list);
            } else {
                list.iter().for_each(show_admin);
            }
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
            let RequestedRights {
                role,
                extras,
                scopes,
                domains,
            } = requested_rights(client, rights).await?;
            let new = Json(NewToken {
                label,
                days,
                scopes,
                domains,
                role,
                extras,
            });
            let made = call(client, &tokens::ADD, [], &new).await?;
            if json {
                print::data(format!("{made:#}"));
            } else {
                let end = day(made["expires_at"].as_i64().unwrap_or_default());
                let (id, rights) = (text(&made["id"]), rights_in_words(&made));
                print::remark(format!("token {id} created with {rights}; expires {end}"));
                // Last, for scripts that join both streams.
                print::data(text(&made["token"]));
            }
        }
        TokenCommand::List { json } => {
            let list = api::all(client, &tokens::LIST, "id").await?;
            if json {
                api::print_json(list);
            } else {
                list.iter().for_each(show_token);
            }
        }
        TokenCommand::Revoke { id } => revoke_token(client, &id).await?,
    }
    Ok(())
}

/// Revokes a token. Those that it has created stay unless a person says otherwise: scripts renew
/// their token in this way.
async fn revoke_token(client: &Client, id: &str) -> Outcome {
    call(client, &tokens::REVOKE, [id], &()).await?;
    print::remark(format!("token {id} revoked"));
    let mut created = api::all(client, &tokens::LIST, "id")
        .await
        .unwrap_or_default();
    created.retain(|token| {
        token["created_by"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|one| one == id)
    });
    for token in &created {
        let (id, label) = (text(&token["id"]), text(&token["label"]));
        print::remark(format!(
            "warning: it has created token {id} ({label}), which still works"
        ));
    }
    if !created.is_empty() && can_ask() && is_confirmed("Revoke what it has created, too?") {
        for id in created.iter().map(|token| text(&token["id"])) {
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
    let list = api::read_pages("id", asked.limit, page).await?;
    if asked.json {
        api::print_json(list);
    } else if asked.sentences {
        list.iter().for_each(show_sentence);
    } else {
        list.iter().for_each(show_change);
    }
    Ok(())
}

fn show_sentence(change: &Value) {
    let at = jiff::Timestamp::from_microsecond(change["at"].as_i64().unwrap_or_default());
    let at = at.unwrap_or_default().strftime("%Y-%m-%d %H:%M:%S");
    print::data(format!("{at}\t{}", text(&change["sentence"])));
}

/// The permissions to give: all scopes of the caller if no role and no scope is named.
async fn requested_rights(client: &Client, rights: RightsArgs) -> Outcome<RequestedRights> {
    let scopes = if rights.scopes.is_empty() && rights.role.is_none() {
        let own = call(client, &administrators::SHOW_SELF, [], &()).await?;
        let scopes = own["scopes"].as_array().into_iter().flatten();
        scopes.map(|scope| text(scope).to_owned()).collect()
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
    let (name, rights) = (text(&one["name"]), rights_in_words(&one));
    print::remark(format!("administrator {name} {verb} {rights}"));
    Ok(())
}

fn rights_in_words(login: &Value) -> String {
    let domains = login["domains"].as_array();
    let domains = domains.map_or_else(|| "the whole server".to_owned(), |names| joined(names));
    format!("{} for {domains}", scopes_of(login))
}

fn show_admin(one: &Value) {
    let name = text(&one["name"]);
    print::data(format!("{name}\t{}\t{}", domains(one), scopes_of(one)));
}

fn show_token(token: &Value) {
    let end = token["expires_at"].as_i64().map_or("never".into(), day);
    let creator = token["created_by"][0]
        .as_str()
        .map(|id| format!("\tcreated by token {id}"))
        .unwrap_or_default();
    print::data(format!(
        "{}\t{end}\t{}\t{}\t{}\t{}{creator}",
        text(&token["id"]),
        token["owner"].as_str().unwrap_or("owner"),
        text(&token["label"]),
        domains(token),
        scopes_of(token)
    ));
}

fn show_change(change: &Value) {
    let at = change["at"].as_i64().unwrap_or_default();
    let at = jiff::Timestamp::from_microsecond(at).unwrap_or_default();
    let outcome = match change["status"].as_u64() {
        None => "outcome unknown".to_owned(),
        Some(status) => status.to_string(),
    };
    let problem = change["problem"].as_str().map(|why| format!("\t{why}"));
    print::data(format!(
        "{}\t{}\t{}\t{} {}\t{outcome}{}",
        at.strftime("%Y-%m-%d %H:%M:%S"),
        text(&change["who"]),
        text(&change["from"]),
        text(&change["action"]),
        text(&change["resource"]),
        problem.unwrap_or_default()
    ));
}

fn domains(one: &Value) -> String {
    match one["domains"].as_array() {
        None => "everything".to_owned(),
        Some(domains) if domains.is_empty() => "no domain".to_owned(),
        Some(domains) => joined(domains),
    }
}

fn scopes_of(one: &Value) -> String {
    let list = |field: &str| one[field].as_array().map_or(&[][..], Vec::as_slice);
    let (scopes, extras) = (list("scopes"), list("extras"));
    let role = text(&one["role"]).parse().unwrap_or(Role::Custom);
    if !matches!(role, Role::Full | Role::Custom) {
        let extras = extras.iter().flat_map(|extra| [" +", text(extra)]);
        return format!("role {}{}", role.name(), extras.collect::<String>());
    }
    let has_senders = one["domains"].is_array() && extras.contains(&Extra::Senders.name().into());
    let senders = if has_senders { " +senders" } else { "" };
    if scopes.len() == Scope::ALL.len() {
        format!("all scopes{senders}")
    } else {
        format!("{}{senders}", joined(scopes))
    }
}

fn joined(list: &[Value]) -> String {
    list.iter().map(text).collect::<Vec<_>>().join(" ")
}

fn day(seconds: i64) -> String {
    let time = jiff::Timestamp::from_second(seconds).unwrap_or_default();
    time.strftime("%Y-%m-%d").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_days_or_as_timestamps() {
        assert_eq!(seconds("from", Some("1970-01-02")).unwrap(), Some(86400));
        assert_eq!(
            seconds("from", Some("1970-01-01T00:01:00Z")).unwrap(),
            Some(60)
        );
        assert!(seconds("from", Some("yesterday")).is_err());
    }
}
