//! Finds the accounts that a command is about, and the names that depend on them.

use std::path::{Path, PathBuf};

use cassmail_admin::Client;
use cassmail_admin::api::accounts::{self, AccountInfo};
use cassmail_server::exit::{Failure, Outcome};

use crate::cli::MailboxSelection;
use crate::commands::api::{ApiAnswer, call, each};

/// An account whose mail comes from elsewhere.
pub(super) struct MovingAccount {
    pub(super) address: String,
    /// Its address on the old server, where a new one may belong to another person.
    pub(super) old_address: String,
}

impl MovingAccount {
    fn new(address: &str, account: &AccountInfo) -> Self {
        Self {
            address: address.to_owned(),
            old_address: account.old_login.as_deref().unwrap_or(address).to_owned(),
        }
    }
}

/// The selected accounts, with their addresses on the old server.
pub(super) async fn moving_accounts(
    client: &Client,
    selection: &MailboxSelection,
) -> Outcome<Vec<MovingAccount>> {
    if let Some(address) = &selection.address {
        let account = call(client, &accounts::SHOW, [address], &()).await?;
        return Ok(vec![MovingAccount::new(address, &account)]);
    }
    let found = accounts_of_domain(client, selection).await?;
    let moving = |account: &AccountInfo| MovingAccount::new(&account.address, account);
    Ok(found.iter().map(moving).collect())
}

/// The addresses of the selected accounts.
pub(super) async fn addresses(
    client: &Client,
    selection: &MailboxSelection,
) -> Outcome<Vec<String>> {
    if let Some(address) = &selection.address {
        return Ok(vec![address.clone()]);
    }
    let found = accounts_of_domain(client, selection).await?;
    Ok(found.into_iter().map(|one| one.address).collect())
}

async fn accounts_of_domain(
    client: &Client,
    selection: &MailboxSelection,
) -> Outcome<Vec<AccountInfo>> {
    let domain = selection.domain.as_deref().unwrap_or_default();
    let (name, mut found) = (Some(domain.to_owned()), Vec::new());
    let add = |account: ApiAnswer<_>| found.push(account.typed);
    each(client, &accounts::LIST, name, |it| &it.address, add).await?;
    if found.is_empty() {
        let text = format!("{domain} has no accounts; create them first: cassmail account import");
        return Err(Failure::failed(anyhow::anyhow!(text)));
    }
    Ok(found)
}

/// Fills the variables of a name: `%u` is the address, `%n` its part before the @, and `%d` its
/// domain, as in the settings of Dovecot.
pub(super) fn filled(name: &str, address: &str) -> String {
    let (local, domain) = address.rsplit_once('@').unwrap_or((address, ""));
    let mut parts = name.split('%');
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (value, rest) = match part.chars().next() {
            Some('u') => (address, &part[1..]),
            Some('n') => (local, &part[1..]),
            Some('d') => (domain, &part[1..]),
            _ => ("%", part),
        };
        filled.push_str(value);
        filled.push_str(rest);
    }
    filled
}

/// Fills the variables of a path, as [`filled`] does. Fails for an address that could lead out of
/// the path: one with `/` or a leading dot.
pub(super) fn filled_path(path: &Path, address: &str) -> Outcome<PathBuf> {
    let Some(text) = path.to_str().filter(|text| text.contains('%')) else {
        return Ok(path.to_owned());
    };
    if address.contains('/') || address.starts_with('.') {
        let text = format!("{address} cannot be a part of a path; name the path of this account");
        return Err(Failure::usage(text));
    }
    Ok(PathBuf::from(filled(text, address)))
}

/// Fails if several mailboxes would have the same path.
pub(super) fn check_path(path: &Path, selection: &MailboxSelection) -> Outcome {
    let text = path.to_string_lossy();
    let has_name = ["%u", "%n"].iter().any(|name| text.contains(name));
    if selection.domain.is_none() || has_name {
        return Ok(());
    }
    Err(Failure::usage(
        "with --domain, the path needs %u (the address) or %n (its part before the @)",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_those_of_dovecot() {
        let filled = |name| filled(name, "ann@x.example");
        assert_eq!(
            filled("/var/vmail/%d/%n/Maildir"),
            "/var/vmail/x.example/ann/Maildir"
        );
        assert_eq!(filled("%u"), "ann@x.example");
        assert_eq!(filled("100%"), "100%");
        assert_eq!(filled("%x%%"), "%x%%");
    }

    #[test]
    fn an_address_stays_within_its_path() {
        assert!(filled_path(Path::new("/m/%n"), "a/../b@x.example").is_err());
        assert_eq!(
            filled_path(Path::new("/m"), "a/b@x").unwrap(),
            Path::new("/m")
        );
    }
}
