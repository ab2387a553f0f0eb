//! `account`: creates, changes, lists and removes accounts.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::accounts::{
    self, LoginsChange, NewAccount, NewState, PasswordChange, Renaming,
};
use cassmail_admin::api::copies::{self, NewCopy};
use cassmail_admin::api::quota::SHOW_OF_ACCOUNT;
use cassmail_admin::api::retention::SET_OF_ACCOUNT;
use cassmail_admin::api::senders::{self, SendersChange};
use cassmail_admin::api::{app_passwords, mailboxes, sending_limits as limits_api};
use cassmail_mail::Secret;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_store::directory::AccountState;
use serde_json::Value;

use super::app_password::app_password;
use super::{bulk, forward, search, sending_limits, show, vacation, warnings};
use crate::cli::{self, AccountCommand};
use crate::commands::api::{self, call, each, text};
use crate::commands::confirm::{can_ask, is_confirmed};
use crate::commands::import::secret::{PasswordValue, typed};
use crate::commands::inbound;
use crate::commands::password::PasswordSource;
use crate::commands::{account_export, import, quota, retention};

/// Prints an account after a change. Errors are ignored, since the change has been made.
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

/// Fails before a store is opened if the command could not ask for its password.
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
                password: Some(clear_password(&password)?.to_owned()),
                password_hash: None,
                state: None,
                quota: None,
                awaits_import: false,
                logins_disabled: false,
            });
            call(client, &accounts::ADD, [], &new).await?;
            crate::commands::password::warn_if_short(client, &password).await;
        }
        AccountCommand::Show { address, json } => show::account(client, &address, json).await?,
        AccountCommand::Bulk(command) => bulk::run(client, command).await?,
        AccountCommand::List {
            domain,
            filter,
            old_hashes,
            usage,
            json,
        } => {
            let listing = AccountListing {
                old_hashes,
                usage,
                json,
            };
            list_accounts(client, domain, filter, listing).await?;
        }
        AccountCommand::Password {
            address,
            password_stdin,
        } => {
            let password = PasswordSource::of(password_stdin).read()?;
            let new = Json(PasswordChange {
                password: Some(clear_password(&password)?.to_owned()),
                password_hash: None,
            });
            call(client, &accounts::SET_PASSWORD, [&address], &new).await?;
            print_changed_password(client, &address).await;
            crate::commands::password::warn_if_short(client, &password).await;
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
            marked,
        } => set_account(client, &address, &retention, logins, marked).await?,
        AccountCommand::Forward(args) => forward::run(client, args).await?,
        AccountCommand::Vacation(args) => vacation::run(client, args).await?,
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
    marked: Option<String>,
) -> Outcome {
    if marked.is_some() {
        inbound::marked(client, inbound::Scope::Account(address), marked).await?;
    }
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

/// Confirms a new password, and names what a thief may have left: app passwords and a forward.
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
    let account = call(client, &accounts::SHOW, [address], &()).await;
    if let Some(forward) = account.ok().as_ref().and_then(forward::described) {
        print::remark(format!(
            "{address} still {forward}; to end that: cassmail account forward {address} --remove"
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

/// Applies a change to the additional sender addresses of an account, if there is one, and prints
/// them.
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
fn clear_password(password: &Secret) -> Outcome<&str> {
    match typed(password.expose()) {
        Ok(PasswordValue::Password(password)) => Ok(password),
        Ok(_) => Err(Failure::usage(
            "expected a password, got a hash; to create an account with a hash, use: cassmail \
             account import",
        )),
        Err(why) => Err(Failure::usage(why.to_string())),
    }
}

async fn set_state(client: &Client, address: &str, state: AccountState) -> Outcome {
    let new = Json(NewState { state });
    call(client, &accounts::SET_STATE, [address], &new).await?;
    print_changed_account(client, address).await;
    Ok(())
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
    filter: cli::AccountFilterArgs,
    listing: AccountListing,
) -> Outcome {
    let AccountListing {
        old_hashes,
        usage,
        json,
    } = listing;
    if filter != cli::AccountFilterArgs::default() {
        return search::list_accounts(client, domain, filter, old_hashes, json).await;
    }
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
pub(super) fn account_notes(account: &Value, with_old_hash: bool) -> String {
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
