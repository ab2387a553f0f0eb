//! `domain`, `account`, `alias`: requests to the admin API.

mod forward;
mod sending_limits;
mod warnings;

use axum::Json;
use axum::extract::Query;
use cassmail_admin::api::accounts::{
    self, LoginsChange, NewAccount, NewState, PasswordChange, Renaming,
};
use cassmail_admin::api::aliases::{self, AliasTargets, NewAlias};
use cassmail_admin::api::app_passwords::{self, NewAppPassword};
use cassmail_admin::api::copies::{self, NewCopy};
use cassmail_admin::api::domains::{self, CatchAll, NewDomain, Postmaster};
use cassmail_admin::api::quota::SHOW_OF_ACCOUNT;
use cassmail_admin::api::retention::{SET_OF_ACCOUNT, SET_OF_DOMAIN};
use cassmail_admin::api::senders::{self, SendersChange};
use cassmail_admin::api::{DomainPage, Endpoint, mailboxes, sending_limits as limits_api};
use cassmail_admin::{Client, ClientError};
use cassmail_mail::{Address, Domain, Secret};
use cassmail_store::{AccountState, LoginService};
use serde_json::{Value, json};

use super::api::{self, call, refused, text};
use super::confirm::{can_ask, is_confirmed};
use super::import::secret::{PasswordValue, typed};
use super::password::PasswordSource;
use super::{account_export, dns, import, quota, retention};
use crate::cli::{self, AccountCommand, AliasCommand, AppPasswordCommand};
use crate::exit::{Failure, Outcome};
use crate::print;

/// Runs a `domain` command.
pub(crate) async fn domain(client: &Client, command: cli::DomainCommand) -> Outcome {
    match command {
        cli::DomainCommand::Add {
            name,
            postmaster,
            alias_of,
        } => {
            let new = NewDomain {
                name,
                postmaster,
                alias_of,
            };
            let name = new.name.clone();
            add_domain(client, new).await?;
            warnings::of_postmaster(client, &name).await;
        }
        cli::DomainCommand::Rename { old, new } => rename_domain(client, &old, new).await?,
        cli::DomainCommand::List { usage, json } => list_domains(client, usage, json).await?,
        cli::DomainCommand::Set {
            name,
            retention,
            old_server,
        } => {
            if let Some(server) = old_server {
                set_old_server(client, &name, server).await?;
                print_changed_domain(client, &name).await;
            }
            if !retention.is_empty() {
                let (set, show) = (&SET_OF_DOMAIN, &domains::SHOW);
                retention::set(client, set, show, &name, &retention).await?;
            }
        }
        cli::DomainCommand::Quota(command) => quota::of_domain(client, command).await?,
        cli::DomainCommand::Records { name, json } => dns::records(client, &name, json).await?,
        cli::DomainCommand::SendingLimits { name, limits } => {
            let (set, show) = (&limits_api::SET_OF_DOMAIN, &limits_api::SHOW_OF_DOMAIN);
            sending_limits::run(client, set, show, &name, limits).await?;
        }
        cli::DomainCommand::Disable { name } => {
            set_domain_state(client, &name, AccountState::Disabled).await?;
        }
        cli::DomainCommand::Enable { name } => {
            set_domain_state(client, &name, AccountState::Enabled).await?;
        }
        cli::DomainCommand::Remove {
            name,
            with_accounts,
            yes,
        } => {
            if with_accounts {
                purge_domain(client, &name, yes).await?;
            } else {
                call(client, &domains::REMOVE, [&name], &()).await?;
            }
            warnings::of_removed_domain(client, &name).await;
        }
    }
    Ok(())
}

async fn list_domains(client: &Client, with_usage: bool, json: bool) -> Outcome {
    let mut list = all_domains(client).await?;
    for domain in list.iter_mut().filter(|_| with_usage) {
        domain["usage"] = call(client, &domains::SHOW_USAGE, [text(&domain["name"])], &()).await?;
    }
    if json {
        api::print_json(list);
    } else {
        list.iter().map(domain_line).for_each(print::data);
    }
    Ok(())
}

async fn set_domain_state(client: &Client, name: &str, state: AccountState) -> Outcome {
    call(
        client,
        &domains::SET_STATE,
        [name],
        &Json(NewState { state }),
    )
    .await?;
    print_changed_domain(client, name).await;
    Ok(())
}

/// Removes a domain with all its addresses. On a terminal it asks first.
async fn purge_domain(client: &Client, name: &str, yes: bool) -> Outcome {
    if !yes && can_ask() {
        let usage = call(client, &domains::SHOW_USAGE, [name], &()).await?;
        let (addresses, mail) = (address_counts(&usage), quota::used(&usage["used"]));
        if !is_confirmed(&format!(
            "remove {name} with {addresses} ({mail}) permanently?"
        )) {
            return Err(Failure::failed(anyhow::anyhow!("nothing was removed")));
        }
    }
    let removed = call(client, &domains::PURGE, [name], &()).await?;
    print::remark(format!("{name} removed with {}", address_counts(&removed)));
    Ok(())
}

/// Such as "2 accounts and 1 alias".
fn address_counts(counts: &Value) -> String {
    let count = |one, many| print::count(counts[many].as_u64().unwrap_or_default(), one, many);
    format!(
        "{} and {}",
        count("account", "accounts"),
        count("alias", "aliases")
    )
}

/// Prints a domain after a change, which is made also if the domain cannot be read now.
async fn print_changed_domain(client: &Client, name: &str) {
    if let Ok(domain) = call(client, &domains::SHOW, [name], &()).await {
        let state = if domain["is_disabled"] == true {
            ""
        } else {
            "\tenabled"
        };
        print::remark(domain_line(&domain) + state);
    }
}

/// Prints an account after a change, which is made also if the account cannot be read now.
async fn print_changed_account(client: &Client, address: &str) {
    if let Ok(account) = call(client, &accounts::SHOW, [address], &()).await {
        let state = if account["state"] == "enabled" {
            "\tenabled"
        } else {
            ""
        };
        print::remark(format!(
            "{}{state}{}",
            text(&account["address"]),
            account_notes(&account, false)
        ));
    }
}

/// Adds a domain; of one that is served already, the postmaster is changed.
async fn add_domain(client: &Client, new: NewDomain) -> Outcome {
    let new = Json(new);
    let added = client.call(&domains::ADD, [], &new).await;
    let NewDomain {
        name, postmaster, ..
    } = new.0;
    let is_there = matches!(&added, Err(ClientError::Refused(problem)) if problem.status == 409);
    if is_there && postmaster.is_some() {
        let new = Json(Postmaster { postmaster });
        call(client, &domains::SET_POSTMASTER, [&name], &new).await?;
        return Ok(());
    }
    added.map(drop).map_err(refused)
}

async fn rename_domain(client: &Client, old: &str, new: String) -> Outcome {
    let to = Json(domains::Renaming { to: new });
    let moved = call(client, &domains::RENAME, [old], &to).await?;
    let domains::Renaming { to: new } = to.0;
    let counts = address_counts(&moved);
    print::remark(format!(
        "{counts} renamed; {old} stays as an alias of {new}"
    ));
    if let Some(conflicts) = moved["conflicts"].as_array() {
        let conflicts: Vec<_> = conflicts.iter().map(text).collect();
        print::remark(format!(
            "warning: {new} existed, and its own settings apply instead of those of {old}: {}",
            conflicts.join(", ")
        ));
    }
    print::remark(format!(
        "{new} needs DNS records of its own: cassmail domain records {new}"
    ));
    Ok(())
}

async fn set_old_server(client: &Client, name: &str, server: cli::OldServer) -> Outcome {
    let url = match server {
        cli::OldServer::Is(url) => Some(url.to_string()),
        cli::OldServer::None => None,
    };
    let new = Json(domains::OldServer { url });
    let changed = call(client, &domains::SET_OLD_SERVER, [name], &new).await;
    changed.map(drop)
}

/// A domain as a listing shows it.
fn domain_line(domain: &Value) -> String {
    if let Some(original) = domain["alias_of"].as_str() {
        return format!("{}\talias of {original}", text(&domain["name"]));
    }
    let notes = [("postmaster", "postmaster"), ("catch-all", "catch_all")];
    let notes = notes.iter().filter_map(|(name, key)| {
        let address = domain[key].as_str()?;
        Some(format!("\t{name} {}", with_doubt(address, domain)))
    });
    let old_server = domain["old_server"].as_str();
    let old_server = old_server.map(|url| format!("\told-server {url}"));
    let usage = domain.get("usage");
    let usage = usage.map(|usage| {
        format!(
            "\t{}\t{}",
            address_counts(usage),
            quota::used(&usage["used"])
        )
    });
    [
        text(&domain["name"]).to_owned(),
        notes.collect(),
        old_server.unwrap_or_default(),
        retention::note(domain),
        quota::note(domain),
        sending_limits::note(domain),
        if domain["is_disabled"] == true {
            "\tdisabled"
        } else {
            ""
        }
        .to_owned(),
        usage.unwrap_or_default(),
    ]
    .concat()
}

/// A target, with a remark if it gets no mail.
fn with_doubt(address: &str, listed: &Value) -> String {
    let mut remarks = DEAD_ENDS.iter();
    match remarks.find(|(field, _)| is_among(address, &listed[field])) {
        Some((_, remark)) => format!("{address} ({remark})"),
        None => address.to_owned(),
    }
}

/// The fields that list targets without mail, each with its remark.
const DEAD_ENDS: [(&str, &str); 2] = [("missing", "no such account"), ("disabled", "disabled")];

fn is_among(address: &str, list: &Value) -> bool {
    list.as_array()
        .is_some_and(|list| list.iter().any(|one| one == address))
}

/// The form in which all spellings of an address are equal.
fn comparable(address: &str) -> String {
    let parsed = address.to_lowercase().parse::<Address>();
    parsed.map_or_else(|_| address.to_owned(), |one| one.canonical().to_string())
}

/// Refuses what needs no store to be refused, before a store is opened.
pub(crate) fn check(command: &AccountCommand) -> Outcome {
    match command {
        AccountCommand::Add { password_stdin, .. }
        | AccountCommand::Password { password_stdin, .. } => {
            PasswordSource::of(*password_stdin).check()
        }
        _ => Ok(()),
    }
}

/// Runs an `account` command.
pub(crate) async fn account(client: &Client, command: AccountCommand) -> Outcome {
    match command {
        AccountCommand::Add {
            address,
            password_stdin,
        } => {
            let password = PasswordSource::of(password_stdin).read()?;
            let new = Json(NewAccount {
                address,
                password: Some(clear(&password)?.to_owned()),
                password_hash: None,
                state: None,
                quota: None,
                awaits_import: false,
                logins_disabled: false,
            });
            call(client, &accounts::ADD, [], &new).await?;
            super::password::warn_if_short(client, &password).await;
        }
        AccountCommand::List {
            domain,
            old_hashes,
            usage,
            json,
        } => {
            let listing = AccountListing {
                old_hashes,
                usage,
                json,
            };
            list_accounts(client, domain, listing).await?;
        }
        AccountCommand::Password {
            address,
            password_stdin,
        } => {
            let password = PasswordSource::of(password_stdin).read()?;
            let new = Json(PasswordChange {
                password: Some(clear(&password)?.to_owned()),
                password_hash: None,
            });
            call(client, &accounts::SET_PASSWORD, [&address], &new).await?;
            print_changed_password(client, &address).await;
            super::password::warn_if_short(client, &password).await;
        }
        AccountCommand::Rename { old, new } => {
            let to = Json(Renaming { to: new });
            call(client, &accounts::RENAME, [&old], &to).await?;
            print::remark(format!(
                "{old} still receives mail, and mail programs can still log in with it"
            ));
        }
        AccountCommand::Disable { address } => {
            set_state(client, &address, AccountState::Disabled).await?;
            warnings::of_disabled(client, &address).await;
        }
        AccountCommand::Enable { address } => {
            set_state(client, &address, AccountState::Enabled).await?;
        }
        AccountCommand::Set {
            address,
            retention,
            logins,
        } => set_account(client, &address, &retention, logins).await?,
        AccountCommand::Forward(args) => forward::run(client, args).await?,
        AccountCommand::SendingLimits { address, limits } => {
            let (set, show) = (&limits_api::SET_OF_ACCOUNT, &limits_api::SHOW_OF_ACCOUNT);
            sending_limits::run(client, set, show, &address, limits).await?;
        }
        AccountCommand::Quota(command) => quota::of_account(client, command).await?,
        AccountCommand::Remove { address, yes } => {
            if !yes {
                confirm_removal(client, &address).await?;
            }
            call(client, &accounts::REMOVE, [&address], &()).await?;
            warnings::of_removed(client, &address).await;
        }
        AccountCommand::AppPassword(command) => app_password(client, command).await?,
        AccountCommand::Senders {
            address,
            add,
            remove,
            json,
        } => show_senders(client, &address, SendersChange { add, remove }, json).await?,
        AccountCommand::Copies {
            address,
            to,
            until,
            remove,
            json,
        } => {
            if let Some(deputy) = remove {
                call(client, &copies::REMOVE, [&address, &deputy], &()).await?;
            }
            if let Some(to) = to {
                let new = Json(NewCopy { to, until });
                call(client, &copies::ADD, [&address], &new).await?;
            }
            show_copies(client, &address, json).await?;
        }
        AccountCommand::Import {
            file,
            domain,
            quota_unit,
            check: is_check,
            await_import: awaits_import,
        } => {
            let options = import::ImportOptions {
                domain,
                quota_unit,
                is_check,
                awaits_import,
            };
            import::import(client, &file, &options).await?;
        }
        AccountCommand::Export { file, domain } => {
            account_export::export(client, &file, domain).await?;
        }
    }
    Ok(())
}

async fn set_account(
    client: &Client,
    address: &str,
    retention: &cli::RetentionArgs,
    logins: Option<cli::Switch>,
) -> Outcome {
    if !retention.is_empty() {
        retention::set(client, &SET_OF_ACCOUNT, &accounts::SHOW, address, retention).await?;
    }
    if let Some(logins) = logins {
        let enabled = logins == cli::Switch::On;
        call(
            client,
            &accounts::SET_LOGINS,
            [address],
            &Json(LoginsChange { enabled }),
        )
        .await?;
        print_changed_account(client, address).await;
    }
    Ok(())
}

/// Names the app passwords too: a thief who has one can still log in.
async fn print_changed_password(client: &Client, address: &str) {
    print::remark(format!("password of {address} changed, its sessions ended"));
    let listed = call(client, &app_passwords::LIST, [address], &()).await;
    let listed = listed.map(api::items).unwrap_or_default();
    let names: Vec<_> = listed.iter().map(|one| text(&one["name"])).collect();
    if !names.is_empty() {
        print::remark(format!(
            "app passwords that stay valid: {}; to remove one: cassmail account app-password \
             remove {address} NAME",
            names.join(", ")
        ));
    }
}

/// Asks for confirmation on a terminal, since the mail is removed at once.
async fn confirm_removal(client: &Client, address: &str) -> Outcome {
    if !can_ask() {
        return Ok(());
    }
    let mailbox = call(client, &mailboxes::SHOW, [address], &()).await?;
    let messages = mailbox["messages"].as_u64().unwrap_or_default();
    let messages = print::count(messages, "message", "messages");
    if is_confirmed(&format!("remove {address} and {messages} permanently?")) {
        return Ok(());
    }
    Err(Failure::failed(anyhow::anyhow!("nothing was removed")))
}

/// Changes the further senders of an account if something is to be changed, and prints them.
async fn show_senders(
    client: &Client,
    address: &str,
    change: SendersChange,
    json: bool,
) -> Outcome {
    let shown = if change.add.is_empty() && change.remove.is_empty() {
        call(client, &senders::SHOW, [address], &()).await?
    } else {
        call(client, &senders::CHANGE, [address], &Json(change)).await?
    };
    if json {
        print::data(format!("{shown:#}"));
        return Ok(());
    }
    let senders = shown["senders"].as_array().into_iter().flatten();
    senders.map(text).for_each(print::data);
    Ok(())
}

async fn show_copies(client: &Client, address: &str, json: bool) -> Outcome {
    let listed = api::items(call(client, &copies::LIST, [address], &()).await?);
    if json {
        api::print_json(listed);
        return Ok(());
    }
    for copy in &listed {
        let until = copy["until"].as_str();
        let until = until.map_or_else(String::new, |day| format!("\tuntil {day}"));
        print::data(format!("{}{until}", text(&copy["to"])));
    }
    Ok(())
}

/// Refuses a hash as a password: its owner could not log in with their own password, and everyone
/// with a copy of the old table could log in with the hash.
fn clear(password: &Secret) -> Outcome<&str> {
    match typed(password.expose()) {
        Ok(PasswordValue::Password(password)) => Ok(password),
        Ok(_) => Err(Failure::usage(
            "expected a password, got a hash; to create an account with a hash, use: cassmail \
             account import",
        )),
        Err(why) => Err(Failure::usage(why.to_string())),
    }
}

async fn app_password(client: &Client, command: AppPasswordCommand) -> Outcome {
    match command {
        AppPasswordCommand::Add {
            address,
            name,
            service,
        } => {
            let (pop3, submission) = (LoginService::Pop3, LoginService::Submission);
            let services = match service {
                None => vec![pop3, submission],
                Some(cli::LoginService::Pop3) => vec![pop3],
                Some(cli::LoginService::Submission) => vec![submission],
            };
            let new = Json(NewAppPassword { name, services });
            let created = call(client, &app_passwords::ADD, [&address], &new).await?;
            print::data(text(&created["password"]));
        }
        AppPasswordCommand::List { address, json } => {
            let listed = call(client, &app_passwords::LIST, [&address], &()).await?;
            let listed = api::items(listed);
            if json {
                api::print_json(listed);
            } else {
                listed.iter().for_each(show_app_password);
            }
        }
        AppPasswordCommand::Remove { address, name } => {
            call(client, &app_passwords::REMOVE, [&address, &name], &()).await?;
        }
    }
    Ok(())
}

fn show_app_password(one: &Value) {
    let services = one["services"].as_array().map(Vec::as_slice);
    let services: Vec<_> = services.unwrap_or_default().iter().map(text).collect();
    print::data(format!(
        "{}\t{}\t{}",
        text(&one["name"]),
        services.join(" "),
        day(one["created_at"].as_i64().unwrap_or_default())
    ));
}

/// A time in seconds since 1970, as a date (UTC).
fn day(seconds: i64) -> String {
    let time = jiff::Timestamp::from_second(seconds).unwrap_or_default();
    time.strftime("%Y-%m-%d").to_string()
}

/// Runs an `alias` command.
pub(crate) async fn alias(client: &Client, command: AliasCommand) -> Outcome {
    match command {
        AliasCommand::Add {
            address,
            targets,
            senders,
        } => {
            let senders = senders.map(Into::into);
            add_alias(
                client,
                NewAlias {
                    address,
                    targets,
                    senders,
                },
            )
            .await?;
        }
        AliasCommand::Change {
            address,
            add,
            remove,
            senders,
        } => change_alias(client, &address, add, &remove, senders).await?,
        AliasCommand::Import {
            file,
            domain,
            check,
        } => import::import_aliases(client, &file, domain.as_deref(), check).await?,
        AliasCommand::List { domain, json } => list_aliases(client, domain, json).await?,
        AliasCommand::Remove { address } => match address.strip_prefix('@') {
            Some(domain) => set_catch_all(client, domain, None).await?,
            None => {
                call(client, &aliases::REMOVE, [&address], &()).await?;
                warnings::of_removed(client, &address).await;
            }
        },
    }
    Ok(())
}

async fn add_alias(client: &Client, new: NewAlias) -> Outcome {
    let address = new.address.clone();
    let Some(domain) = address.strip_prefix('@') else {
        call(client, &aliases::ADD, [], &Json(new)).await?;
        warnings::of_delivery(client, &address, &address).await;
        return Ok(());
    };
    let [target] = new.targets.as_slice() else {
        return Err(Failure::usage("a catch-all has exactly one target"));
    };
    if new.senders.is_some() {
        return Err(Failure::usage("--senders is not possible for a catch-all"));
    }
    set_catch_all(client, domain, Some(target.clone())).await?;
    warnings::of_delivery(client, target, &address).await;
    Ok(())
}

async fn change_alias(
    client: &Client,
    address: &str,
    add: Vec<String>,
    remove: &[String],
    senders: Option<cli::AliasSenders>,
) -> Outcome {
    let alias = call(client, &aliases::SHOW, [address], &()).await?;
    let mut targets: Vec<String> = alias["targets"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|target| text(target).to_owned())
        .collect();
    for gone in remove {
        let before = targets.len();
        targets.retain(|target| comparable(target) != comparable(gone));
        if targets.len() == before {
            let text = format!("{gone} is not a target of {address}; nothing was changed");
            return Err(Failure::failed(anyhow::anyhow!(text)));
        }
    }
    for new in add {
        if !targets
            .iter()
            .any(|target| comparable(target) == comparable(&new))
        {
            targets.push(new);
        }
    }
    let senders = senders.map(Into::into);
    call(
        client,
        &aliases::PUT,
        [address],
        &Json(AliasTargets { targets, senders }),
    )
    .await?;
    if let Ok(alias) = call(client, &aliases::SHOW, [address], &()).await {
        print::remark(alias_line(&alias));
    }
    warnings::of_delivery(client, address, address).await;
    Ok(())
}

async fn set_state(client: &Client, address: &str, state: AccountState) -> Outcome {
    let new = Json(NewState { state });
    call(client, &accounts::SET_STATE, [address], &new).await?;
    print_changed_account(client, address).await;
    Ok(())
}

async fn set_catch_all(client: &Client, domain: &str, target: Option<String>) -> Outcome {
    let new = Json(CatchAll { target });
    let changed = call(client, &domains::SET_CATCH_ALL, [domain], &new).await;
    changed.map(drop)
}

/// The options of `account list`.
#[derive(Clone, Copy)]
struct AccountListing {
    old_hashes: bool,
    usage: bool,
    json: bool,
}

async fn list_accounts(
    client: &Client,
    domain: Option<String>,
    listing: AccountListing,
) -> Outcome {
    let AccountListing {
        old_hashes,
        usage,
        json,
    } = listing;
    let print_line = |account: &Value| {
        print::data(text(&account["address"]).to_owned() + &account_notes(account, old_hashes));
    };
    let mut gathered = Vec::new();
    each(client, &accounts::LIST, domain, |account| {
        match !old_hashes || account["old_hash"].is_string() {
            true if json || usage => gathered.push(account.clone()),
            true => print_line(account),
            false => {}
        }
    })
    .await?;
    for account in &mut gathered {
        if usage && account["used"].is_null() {
            let mut counted =
                call(client, &SHOW_OF_ACCOUNT, [text(&account["address"])], &()).await?;
            account["used"] = counted["used"].take();
        }
    }
    if json {
        api::print_json(gathered);
    } else {
        gathered.iter().for_each(print_line);
    }
    Ok(())
}

/// What a listing shows after the address of an account, each part after a tab.
fn account_notes(account: &Value, with_old_hash: bool) -> String {
    let state = Some(text(&account["state"])).filter(|state| *state != "enabled");
    let forward = forward::described(account);
    let notes = [
        state,
        (account["awaits_import"] == true).then_some("awaits its import"),
        (account["logins_disabled"] == true).then_some("logins off"),
        forward.as_deref(),
        account["old_hash"].as_str().filter(|_| with_old_hash),
    ];
    let notes: String = notes
        .into_iter()
        .flatten()
        .flat_map(|note| ["\t", note])
        .collect();
    [
        notes,
        retention::note(account),
        sending_limits::note(account),
        quota::fill(account),
    ]
    .concat()
}

/// Lists the aliases of one domain or of all, the catch-alls first.
async fn list_aliases(client: &Client, domain: Option<String>, json: bool) -> Outcome {
    let canonical = |name: &str| name.parse::<Domain>().ok().map(|name| name.canonical());
    let wanted = domain.as_deref().map(canonical);
    let mut all = Vec::new();
    for found in all_domains(client).await? {
        let name = text(&found["name"]);
        let is_wanted = wanted
            .as_ref()
            .is_none_or(|wanted| *wanted == canonical(name));
        if let (true, Some(target)) = (is_wanted, found["catch_all"].as_str()) {
            let mut catch_all = json!({ "address": format!("@{name}"), "targets": [target] });
            for (field, _) in DEAD_ENDS {
                if is_among(target, &found[field]) {
                    catch_all[field] = json!([target]);
                }
            }
            all.push(catch_all);
        }
    }
    each(client, &aliases::LIST, domain, |alias| {
        all.push(alias.clone());
    })
    .await?;
    if json {
        api::print_json(all);
        return Ok(());
    }
    all.iter().map(alias_line).for_each(print::data);
    Ok(())
}

/// An alias as a listing shows it.
fn alias_line(alias: &Value) -> String {
    let targets = alias["targets"].as_array().into_iter().flatten().map(text);
    let targets: Vec<_> = targets.map(|target| with_doubt(target, alias)).collect();
    let senders = alias["senders"]
        .as_str()
        .map(|who| format!("\tsenders {who}"));
    format!(
        "{}\t{}{}",
        text(&alias["address"]),
        targets.join(" "),
        senders.unwrap_or_default()
    )
}

/// Shows every item of a list, page by page, of one domain or of all.
pub(super) async fn each<Out>(
    client: &Client,
    endpoint: &Endpoint<(), Query<DomainPage>, Out>,
    domain: Option<String>,
    mut show: impl FnMut(&Value),
) -> Outcome {
    for domain in domain_names(client, domain).await? {
        let mut page = Query(DomainPage {
            domain,
            after: None,
            limit: None,
        });
        loop {
            let read = api::items(call(client, endpoint, [], &page).await?);
            read.iter().for_each(&mut show);
            let Some(last) = read.last() else { break };
            let (local, _) = text(&last["address"]).rsplit_once('@').unwrap_or_default();
            page.0.after = Some(local.to_owned());
        }
    }
    Ok(())
}

/// This domain, or all.
pub(super) async fn domain_names(client: &Client, domain: Option<String>) -> Outcome<Vec<String>> {
    if let Some(domain) = domain {
        return Ok(vec![domain]);
    }
    let domains = all_domains(client).await?;
    let names = domains.iter().map(|found| text(&found["name"]));
    Ok(names.map(str::to_owned).collect())
}

async fn all_domains(client: &Client) -> Outcome<Vec<Value>> {
    api::all(client, &domains::LIST, "name").await
}
