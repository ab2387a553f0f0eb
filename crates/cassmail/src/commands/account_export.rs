//! `account export`: writes the accounts with their password hashes to a passwd file.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::anyhow;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::ListRange;
use cassmail_admin::api::accounts::{LIST_PASSWORDS, StoredPasswordInfo};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_store::directory::AccountState;

use super::api::{call, domain_names, read_pages};
use super::output::only_if;

/// Exports the accounts of one domain or of all. Accounts that a passwd file cannot have are named.
pub(super) async fn export(client: &Client, file: &Path, domain: Option<String>) -> Outcome {
    let mut lines = String::new();
    let (mut exported, mut left_out) = (0, 0);
    for domain in domain_names(client, domain).await? {
        let page = async |after| {
            let range = Query(ListRange { after, limit: None });
            call(client, &LIST_PASSWORDS, [&domain], &range).await
        };
        for account in read_pages(page, |one| &one.address, usize::MAX).await? {
            let address = &account.address;
            if let Some(line) = passwd_line(&account) {
                lines += &line;
                exported += 1;
                if !is_known_to_dovecot(account.password_hash.as_deref().unwrap_or_default()) {
                    print::remark(format!(
                        "{address}: Dovecot cannot read the password hash, which is from \
                         hMailServer, Mailu or Apache James; cassmail can"
                    ));
                }
            } else {
                print::remark(format!(
                    "{address}: not exported, since a passwd file cannot have it"
                ));
                left_out += 1;
            }
        }
    }
    if file == Path::new("-") {
        print::octets(lines.as_bytes());
    } else {
        write(file, &lines)?;
    }
    let accounts = print::count(exported, "account", "accounts");
    print::remark(format!("{accounts} exported"));
    if left_out == 0 {
        return Ok(());
    }
    let accounts = print::count(left_out, "account", "accounts");
    Err(Failure::failed(anyhow!("{accounts} not exported")))
}

/// A line of a passwd file, as Dovecot and `account import` read it. An exclamation mark before the
/// hash disables the account in both. None if the address contains a separator, or would begin a
/// comment.
fn passwd_line(account: &StoredPasswordInfo) -> Option<String> {
    let address = &account.address;
    if address.contains([':', '\n', '\r']) || address.starts_with('#') {
        return None;
    }
    let lock = only_if(account.state == AccountState::Disabled, "!");
    let hash = account.password_hash.as_deref().unwrap_or_default();
    let extra_fields = only_if(account.logins_disabled, "nologin=y");
    Some(format!("{address}:{lock}{hash}::::::{extra_fields}\n"))
}

/// Whether Dovecot has a scheme for this hash. Those of Mailu and James, and the salted ones of
/// hMailServer, have none.
fn is_known_to_dovecot(hash: &str) -> bool {
    hash.is_empty() || hash.starts_with('{') && !hash.starts_with("{JAMES}")
}

/// Writes a new file that only its owner can read. An existing one is not replaced.
fn write(file: &Path, lines: &str) -> Outcome {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true).mode(0o600);
    let written = options
        .open(file)
        .and_then(|mut file| file.write_all(lines.as_bytes()));
    written.map_err(|error| {
        let text = format!("failed to write {}", file.display());
        Failure::failed(anyhow::Error::new(error).context(text))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn line(address: &str, state: &str, hash: Option<&str>) -> Option<String> {
        let account = json!({ "address": address, "state": state, "password_hash": hash });
        passwd_line(&serde_json::from_value(account).unwrap())
    }

    #[test]
    fn a_line_has_the_hash_and_the_state_of_an_account() {
        for (state, hash, expected) in [
            ("enabled", Some("{SHA}x="), "a@b.example:{SHA}x=::::::\n"),
            ("disabled", Some("{SHA}x="), "a@b.example:!{SHA}x=::::::\n"),
            ("enabled", None, "a@b.example:::::::\n"),
            ("disabled", None, "a@b.example:!::::::\n"),
        ] {
            assert_eq!(line("a@b.example", state, hash).as_deref(), Some(expected));
        }
    }

    #[test]
    fn hashes_without_a_scheme_are_unknown_to_dovecot() {
        assert!(is_known_to_dovecot("") && is_known_to_dovecot("{SHA}x="));
        assert!(!is_known_to_dovecot("a1b2c3ed52d25f"));
    }

    #[test]
    fn addresses_that_would_change_their_line_are_left_out() {
        for address in ["\"a:b\"@b.example", "#a@b.example"] {
            assert_eq!(line(address, "enabled", None), None, "{address}");
        }
    }
}
