//! Creates, renames and removes accounts, and changes their passwords.

use cassmail_mail::{AccountId, Address, Secret};
use cassmail_service::AdministrationError;
use cassmail_service::administration::accounts::{AccountRequest, NewPassword};
use cassmail_store::directory::{AccountState, Quota};

use super::settings::{Setting, Subject, password_text};
use super::{DOMAIN, MOVING_MAILBOX, PASSWORD, poll};
use crate::checker::settings::{Change, Values, key};
use crate::checker::{NameChange, NamedAccount};
use crate::random::Random;
use crate::server::Server;

pub(super) fn address(text: &str) -> Address {
    text.parse().expect("a valid address")
}

pub(super) fn password(text: &str) -> NewPassword {
    NewPassword::Clear(Secret::new(text.to_owned()))
}

/// Adds the domain and the accounts with mailboxes; returns their IDs.
pub(crate) async fn set_up(server: &Server) -> Result<Vec<AccountId>, AdministrationError> {
    let administration = &server.services.administration;
    let mailboxes = server
        .run()
        .mailboxes()
        .iter()
        .map(|mailbox| address(mailbox));
    administration
        .add_domain(DOMAIN.parse().expect("a valid name"), None)
        .await?;
    let mut ids = Vec::new();
    for mailbox in mailboxes {
        administration
            .add_account(&mailbox, password(PASSWORD))
            .await?;
        ids.push(AccountId::of(&mailbox, 1));
    }
    Ok(ids)
}

/// Adds a domain with an old server, and an account whose first login imports its mailbox.
pub(crate) async fn set_up_move(server: &Server) -> Result<(), AdministrationError> {
    let (administration, address) = (&server.services.administration, address(MOVING_MAILBOX));
    let (domain, url) = (address.domain(), "pop3s://pop.old.example".parse().ok());
    administration.add_domain(domain.clone(), None).await?;
    administration.set_old_server(domain.clone(), url).await?;
    let request = AccountRequest {
        address,
        password: NewPassword::Hash("*".to_owned()),
        state: AccountState::Enabled,
        quota: Quota::default(),
        awaits_import: true,
        logins_disabled: false,
    };
    administration.create_account(request).await
}

/// Creates an account, or changes the latest one. These accounts get no mail.
pub(super) async fn change_an_account(server: &Server, random: &mut Random) {
    let run = server.run();
    let new_address = format!("u{}@{DOMAIN}", run.next_number());
    let accounts = run.checker().accounts.clone();
    let latest = accounts.iter().rposition(|it| it.exists != Some(false));
    let Some(number) = latest.filter(|_| random.percent(70)) else {
        run.checker().accounts.push(NamedAccount::new(new_address));
        return change_name(server, accounts.len(), NameChange::Create).await;
    };
    let account = &accounts[number];
    if account.is_busy || random.percent(40) {
        return set_password(server, number, &address(&account.address)).await;
    }
    let change = account.pending.clone().unwrap_or_else(|| {
        random.weighted(&[
            (4, NameChange::Create),
            (2, NameChange::Rename(new_address)),
            (1, NameChange::Remove),
        ])
    });
    change_name(server, number, change).await;
}

async fn set_password(server: &Server, number: usize, account: &Address) {
    let value = server.run().next_number().to_string();
    let new = password(&password_text(&value));
    let values = Values::from([(key(Setting::Password), value)]);
    let change = Change::new(server, Subject::NamedAccount(number), values);
    change
        .make(
            server,
            server.services.administration.set_password(account, new),
        )
        .await;
}

async fn change_name(server: &Server, number: usize, change: NameChange) {
    let (run, administration) = (server.run(), &server.services.administration);
    let before = run.checker().accounts[number].change_begun(&change);
    let account = address(&before.address);
    run.history
        .note(format_args!("account {account}: {change:?}"));
    let call = async {
        match &change {
            NameChange::Create => {
                administration
                    .add_account(&account, password(PASSWORD))
                    .await
            }
            NameChange::Rename(to) => administration.rename_account(&account, &address(to)).await,
            NameChange::Remove => administration.remove_account(&account).await,
        }
    };
    let no_setting = Change::new(server, Subject::NamedAccount(number), Values::new());
    let (_, command) = no_setting.make(server, call).await;
    run.check(|checker| {
        checker.settings.check_needs_all(&command)?;
        checker.accounts[number].change_ended(before, command.fate)
    });
}

pub(super) async fn can_log_in(server: &Server, account: &str, password: &str) -> bool {
    let Ok(mut dialogue) = poll::log_in(server, account, password).await else {
        return false;
    };
    dialogue.say("QUIT").await;
    true
}
