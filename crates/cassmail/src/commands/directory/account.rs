//! `account`: creates, changes, lists and removes accounts.

use std::collections::HashMap;

use axum::Json;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::accounts::{
    self, AccountInfo, LoginsChange, NewAccount, NewState, PasswordChange, Renaming,
};
use cassmail_admin::api::copies::{self, NewCopy};
use cassmail_admin::api::ldap::{PasswordSourceChange, SET_SOURCE};
use cassmail_admin::api::quota::SHOW_OF_ACCOUNT;
use cassmail_admin::api::senders::{self, SendersChange};
use cassmail_admin::api::trash::SIZE as TRASH_SIZE;
use cassmail_admin::api::{app_passwords, mailboxes, sending_limits as limits_api};
use cassmail_mail::Secret;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_store::directory::AccountState;

use super::app_password::app_password;
use super::{bulk, forward, search, sending_limits, show, vacation, warnings};
use crate::cli::{self, AccountCommand};
use crate::commands::api::{ApiAnswer, call, each};
use crate::commands::confirm::{can_ask, confirm_removal};
use crate::commands::import::secret::{PasswordValue, typed};
use crate::commands::inbound;
use crate::commands::output::{only_if, prefixed, print_json, print_list};
use crate::commands::password::{PasswordSource, warn_of_length};
use crate::commands::trash::{self, trash_clause};
use crate::commands::{account_export, import, ldap, quota, retention};

/// Prints an account after a change. Errors are ignored, since the change has been made.
async fn print_changed_account(client: &Client, address: &str) {
    if let Ok(account) = call(client, &accounts::SHOW, [address], &()).await {
        let state = only_if(account.state == AccountState::Enabled, "\tenabled");
        let notes = account_notes(&account, false);
        print::remark(format!("{}{state}{notes}", account.address));
    }
}

/// Fails before a store is opened if the command could not ask for its password.
pub(crate) fn check(command: &AccountCommand) -> Outcome {
    match command {
        AccountCommand::Add {
            password_stdin,
            ldap: false,
            ..
        }
        | AccountCommand::Password {
            password_stdin,
            ldap: false,
            ..
        } => PasswordSource::of(*password_stdin).check(),
        _ => Ok(()),
    }
}

/// Runs an `account` command.
pub(crate) async fn account(client: &Client, command: AccountCommand) -> Outcome {
    match command {
        AccountCommand::Add {
            address,
            ldap: true,
            ..
        } => add_ldap_account(client, address).await,
        AccountCommand::Add {
            address,
            password_stdin,
            ..
        } => add_account(client, address, PasswordSource::of(password_stdin)).await,
        AccountCommand::Show { address, json } => show::account(client, &address, json).await,
        AccountCommand::Bulk(command) => bulk::run(client, command).await,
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
            list_accounts(client, domain, filter, listing).await
        }
        AccountCommand::Password {
            address,
            ldap: true,
            ..
        } => use_ldap_password(client, &address).await,
        AccountCommand::Password {
            address,
            password_stdin,
            local,
            ..
        } => set_password(client, &address, PasswordSource::of(password_stdin), local).await,
        AccountCommand::Rename { old, new } => rename_account(client, &old, new).await,
        AccountCommand::Disable { address } => disable_account(client, &address).await,
        AccountCommand::Enable { address } => {
            set_state(client, &address, AccountState::Enabled).await
        }
        AccountCommand::Set {
            address,
            retention,
            logins,
            marked,
        } => set_account(client, &address, &retention, logins, marked).await,
        AccountCommand::Forward(args) => forward::run(client, args).await,
        AccountCommand::Vacation(args) => vacation::run(client, args).await,
        AccountCommand::SendingLimits { address, limits } => {
            sending_limits::run(
                client,
                &limits_api::SET_OF_ACCOUNT,
                &limits_api::SHOW_OF_ACCOUNT,
                &address,
                limits,
            )
            .await
        }
        AccountCommand::Quota(command) => quota::of_account(client, command).await,
        AccountCommand::Remove { address, yes } => remove_account(client, &address, yes).await,
        AccountCommand::AppPassword(command) => app_password(client, command).await,
        AccountCommand::Senders {
            address,
            add,
            remove,
            json,
        } => show_senders(client, &address, SendersChange { add, remove }, json).await,
        AccountCommand::Copies {
            address,
            to,
            until,
            remove,
            json,
        } => {
            let add = to.map(|to| NewCopy { to, until });
            change_deputies(client, &address, add, remove).await?;
            list_deputies(client, &address, json).await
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
            import::import(client, &file, &options).await
        }
        AccountCommand::Export { file, domain } => {
            account_export::export(client, &file, domain).await
        }
    }
}

async fn add_account(client: &Client, address: String, source: PasswordSource) -> Outcome {
    let password = source.read()?;

    let account = Json(NewAccount {
        address,
        password: Some(clear_password(&password)?.to_owned()),
        password_hash: None,
        state: None,
        quota: None,
        awaits_import: false,
        logins_disabled: false,
    });
    create(client, &account).await?;

    warn_of_length(client, &password).await;
    Ok(())
}

async fn add_ldap_account(client: &Client, address: String) -> Outcome {
    let account = Json(NewAccount {
        password_hash: Some(ldap::marker_of(client, &address).await?),
        address,
        ..NewAccount::default()
    });
    create(client, &account).await
}

/// Creates an account, and names the mail that it inherits with its address.
async fn create(client: &Client, account: &Json<NewAccount>) -> Outcome {
    let sources = call(client, &accounts::ADD, [], account).await?.typed;
    warnings::of_sources(&account.address, &sources.unwrap_or_default());
    Ok(())
}

async fn use_ldap_password(client: &Client, address: &str) -> Outcome {
    let change = Json(PasswordSourceChange {
        ldap: true,
        password: None,
    });
    set_password_source(client, address, &change).await?;

    print_changed_password(client, address).await;
    Ok(())
}

/// Moves the password of an account to or from LDAP, and names the app passwords that this revokes.
async fn set_password_source(
    client: &Client,
    address: &str,
    change: &Json<PasswordSourceChange>,
) -> Outcome {
    let before = app_password_names(client, address).await;
    call(client, &SET_SOURCE, [address], change).await?;
    let after = app_password_names(client, address).await;

    if let Some((mut revoked, remaining)) = before.zip(after) {
        revoked.retain(|name| !remaining.contains(name));
        if !revoked.is_empty() {
            print::remark(format!("app passwords revoked: {}", revoked.join(", ")));
        }
    }
    Ok(())
}

/// The names of the app passwords of an account; `None` if they cannot be listed.
async fn app_password_names(client: &Client, address: &str) -> Option<Vec<String>> {
    let listed = call(client, &app_passwords::LIST, [address], &())
        .await
        .ok()?;
    Some(
        listed
            .iter()
            .map(|password| password.name.clone())
            .collect(),
    )
}

/// Sets a local password. With `leaves_ldap`, it takes the place of the account's LDAP password.
async fn set_password(
    client: &Client,
    address: &str,
    source: PasswordSource,
    leaves_ldap: bool,
) -> Outcome {
    let secret = source.read()?;
    let password = Some(clear_password(&secret)?.to_owned());

    if leaves_ldap {
        let change = Json(PasswordSourceChange {
            ldap: false,
            password,
        });
        set_password_source(client, address, &change).await?;
    } else {
        let change = Json(PasswordChange {
            password,
            password_hash: None,
        });
        call(client, &accounts::SET_PASSWORD, [address], &change).await?;
    }

    print_changed_password(client, address).await;
    warn_of_length(client, &secret).await;
    Ok(())
}

async fn rename_account(client: &Client, old: &str, new: String) -> Outcome {
    let sources = warnings::sources_of(client, &new).await;
    let renaming = Json(Renaming { to: new });
    let account = call(client, &accounts::RENAME, [old], &renaming).await?;

    print::remark(format!(
        "{old} still receives mail, and mail programs can still log in with it"
    ));
    warnings::of_sources(&account.address, &sources);
    if account.ldap {
        print::remark(format!(
            "warning: logins need the new address in LDAP; try: cassmail ldap check {}",
            account.address
        ));
    }
    Ok(())
}

async fn disable_account(client: &Client, address: &str) -> Outcome {
    set_state(client, address, AccountState::Disabled).await?;
    warnings::of_disabled(client, address).await;
    Ok(())
}

async fn remove_account(client: &Client, address: &str, is_confirmed: bool) -> Outcome {
    warnings::before_removal(client, &[address.to_owned()]).await;
    if !is_confirmed && can_ask() {
        let mailbox = call(
            client,
            &mailboxes::SHOW,
            [address],
            &mailboxes::FolderQuery::inbox(),
        )
        .await?;
        let messages = print::count(mailbox.usage().messages, "message", "messages");
        let trash = trash_clause(client, Some(address)).await;
        confirm_removal(&format!("{address} and {messages}{trash}"))?;
    }

    call(client, &accounts::REMOVE, [address], &()).await?;
    warnings::of_removed_account(client, address).await;
    Ok(())
}

async fn change_deputies(
    client: &Client,
    address: &str,
    add: Option<NewCopy>,
    remove: Option<String>,
) -> Outcome {
    if let Some(deputy) = remove {
        call(client, &copies::REMOVE, [address, &deputy], &()).await?;
    }
    if let Some(deputy) = add {
        call(client, &copies::ADD, [address], &Json(deputy)).await?;
    }
    Ok(())
}

async fn list_deputies(client: &Client, address: &str, json: bool) -> Outcome {
    let deputies = call(client, &copies::LIST, [address], &()).await?;
    print_list(&deputies, json, |deputy| {
        deputy.to.clone() + &prefixed("\tuntil ", deputy.until.as_ref())
    });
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
        retention::set_of_account(client, address, retention).await?;
    }
    if let Some(logins) = logins {
        let enabled = logins == cli::Switch::On;
        let change = Json(LoginsChange { enabled });
        call(client, &accounts::SET_LOGINS, [address], &change).await?;
        print_changed_account(client, address).await;
    }
    Ok(())
}

/// Confirms a new password, and names what a thief may have left: app passwords and a forward.
async fn print_changed_password(client: &Client, address: &str) {
    print::remark(format!("password of {address} changed, its sessions ended"));
    let names = app_password_names(client, address)
        .await
        .unwrap_or_default();
    if !names.is_empty() {
        print::remark(format!(
            "app passwords that stay valid: {}; to remove one: cassmail account app-password \
             remove {address} NAME",
            names.join(", ")
        ));
    }
    let account = call(client, &accounts::SHOW, [address], &()).await;
    if account.as_ref().is_ok_and(|account| account.awaits_import) {
        print::remark(
            "the mailbox awaits its import; if a login is to fetch it, set this password on the \
             old server, too",
        );
    }
    if let Some(forward) = account.ok().as_deref().and_then(forward::described) {
        print::remark(format!(
            "{address} still {forward}; to end that: cassmail account forward {address} --remove"
        ));
    }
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
        print_json(&shown);
        return Ok(());
    }
    shown.senders.iter().for_each(print::data);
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
    let line =
        |account: &AccountInfo| account.address.clone() + &account_notes(account, old_hashes);
    let mut gathered = Vec::new();
    let show = |account: ApiAnswer<AccountInfo>| match !old_hashes || account.old_hash.is_some() {
        true if json || usage => gathered.push(account),
        true => print::data(line(&account)),
        false => {}
    };
    each(client, &accounts::LIST, domain, |it| &it.address, show).await?;

    let has_trash = match gathered.first() {
        Some(account) if usage => trash::was_on(client, &account.address).await,
        _ => false,
    };
    let mut trash_sizes = HashMap::new();
    for account in &mut gathered {
        if has_trash {
            let size = call(client, &TRASH_SIZE, [&account.address], &Query::default()).await?;
            account.set_json("trash", &size);
            trash_sizes.insert(account.address.clone(), size.typed);
        }
        if usage && account.used.is_none() {
            let counted = call(client, &SHOW_OF_ACCOUNT, [&account.address], &()).await?;
            account.set_json("used", &counted.used);
            account.typed.used = Some(counted.typed.used);
        }
    }
    print_list(&gathered, json, |account| {
        line(account) + &trash::column(trash_sizes.get(&account.address).copied())
    });
    Ok(())
}

/// What a listing shows after the address of an account, each part after a tab.
pub(super) fn account_notes(account: &AccountInfo, with_old_hash: bool) -> String {
    [
        only_if(account.state == AccountState::Disabled, "\tdisabled"),
        only_if(account.awaits_import, "\tawaits its import"),
        only_if(account.logins_disabled, "\tlogins off"),
        only_if(account.ldap, "\tLDAP"),
        &prefixed("\t", forward::described(account)),
        &prefixed("\t", account.old_hash.as_ref().filter(|_| with_old_hash)),
        &retention::note(account.retention.as_ref()),
        &sending_limits::note(account.sending_limits.as_ref()),
        &quota::fill(account),
    ]
    .concat()
}
