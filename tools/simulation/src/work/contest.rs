//! Administrators compete for a few addresses: they create, rename and remove at the same time.
//!
//! Which of them wins is not promised. But afterwards, mail and logins must reach only the account
//! that administrators see at an address.

use std::collections::BTreeSet;

use cassmail_directory::{Prefetch, Resolution};
use cassmail_mail::{AccountId, Address};
use cassmail_store::directory::AddressEntry;
use cassmail_store::{Accounts as _, StoreResult};

use super::accounts::{address, password};
use super::{DOMAIN, PASSWORD, outcome};
use crate::checker::{Verdict, require};
use crate::random::Random;
use crate::server::Server;

/// The number of groups of addresses. The first account of an address is found in a way of its
/// own, so several short contests show more than a long one.
pub(crate) const GROUPS: usize = 6;

const NAMES: [&str; 3] = ["a", "b", "c"];

#[derive(Debug, Clone)]
enum Command {
    CreateAccount,
    RenameFrom(Address),
    RemoveAccount,
    CreateAlias(Address),
    RemoveAlias,
}

/// The contested address with this number in a group.
fn contested(group: usize, number: usize) -> Address {
    address(&format!("{}{group}@{DOMAIN}", NAMES[number % NAMES.len()]))
}

/// Gives a random command for an address. Then mail arrives for it.
pub(super) async fn compete(server: &Server, group: usize, number: usize, random: &mut Random) {
    let wanted = contested(group, number);
    let other = contested(group, number + random.between(1, NAMES.len() - 1));
    let command = random.weighted(&[
        (4, Command::CreateAccount),
        (4, Command::RenameFrom(other.clone())),
        (1, Command::RemoveAccount),
        (1, Command::CreateAlias(other)),
        (2, Command::RemoveAlias),
    ]);

    let administration = &server.services.administration;
    let result = match &command {
        Command::CreateAccount => {
            administration
                .add_account(&wanted, password(PASSWORD))
                .await
        }
        Command::RenameFrom(old) => administration.rename_account(old, &wanted).await,
        Command::RemoveAccount => administration.remove_account(&wanted).await,
        Command::CreateAlias(target) => {
            let alias = vec![target.clone()].into();
            server
                .store
                .put_alias(wanted.clone(), alias)
                .await
                .map_err(Into::into)
        }
        Command::RemoveAlias => administration.remove_alias(&wanted).await,
    };
    server
        .run()
        .history
        .note(format_args!("{wanted}, {command:?}: {}", outcome(&result)));

    // Only for what a look-up writes.
    let _ = server.services.live_status.directory.resolve(&wanted).await;
}

/// Checks all contested addresses, when no command runs any more.
pub(crate) async fn check(server: &Server) -> StoreResult<Verdict> {
    let mut misdirected = Vec::new();
    for group in 0..GROUPS {
        for number in 0..NAMES.len() {
            let address = contested(group, number);

            // A write that has failed may still take effect, by the repair of any of these reads.
            let before = owners(server, &address).await?;
            let reached = reached_accounts(server, &address).await?;
            let after = owners(server, &address).await?;

            if !reached.is_subset(&(&before | &after)) {
                misdirected.push(address);
            }
        }
    }

    let rule = "mail and logins reach the account of their address";
    Ok(require(misdirected.is_empty(), rule, || {
        format!("{misdirected:?}")
    }))
}

/// The accounts to which an address leads, by the records that administrators see.
async fn owners(server: &Server, address: &Address) -> StoreResult<BTreeSet<AccountId>> {
    let mut accounts = BTreeSet::new();
    let mut level = vec![address.clone()];
    for _ in NAMES {
        for address in std::mem::take(&mut level) {
            match server.store.resolve(address).await? {
                Some(AddressEntry::Account { id, .. }) => accounts.extend([id]),
                Some(AddressEntry::Alias { targets, .. }) => level.extend(targets),
                Some(AddressEntry::Removed { .. }) | None => {}
            }
        }
    }
    Ok(accounts)
}

/// The accounts that a login opens, or that get mail.
async fn reached_accounts(server: &Server, address: &Address) -> StoreResult<BTreeSet<AccountId>> {
    let directory = &server.services.live_status.directory;
    let login = directory.login_account(address, Prefetch::Account).await?;

    let mut accounts = BTreeSet::from_iter(login.map(|(id, _)| id));
    if let Resolution::Found(destinations) = directory.resolve(address).await? {
        accounts.extend(
            destinations
                .accounts
                .iter()
                .map(|receiver| receiver.account),
        );
    }
    Ok(accounts)
}
