//! Says what the result codes of a server mean (RFC 4511 4.1.9).

use std::fmt::Display;

use cassmail_service::{LdapAnswer, LdapError, LdapResult, LdapUser, WRONG_PASSWORD};
use ldap3::LdapResult as Reply;

const SUCCESS: u32 = 0;
const CONSTRAINT_VIOLATION: u32 = 19;
const INAPPROPRIATE_AUTHENTICATION: u32 = 48;
const INVALID_CREDENTIALS: u32 = 49;
const UNWILLING_TO_PERFORM: u32 = 53;

/// Maximum number of characters of a server's text in an error.
const MAX_TEXT_LENGTH: usize = 300;

pub(crate) const DISABLED: &str = "disabled in LDAP";
pub(crate) const EXPIRED: &str = "account has expired in LDAP";

/// The Windows error codes that Active Directory adds to a refused bind, with their meanings.
const WINDOWS_REASONS: [(&str, &str); 8] = [
    ("data 52e", WRONG_PASSWORD),
    ("data 530", "LDAP allows no login at this time"),
    ("data 531", "LDAP allows no login from this machine"),
    ("data 532", "password has expired in LDAP"),
    ("data 533", DISABLED),
    ("data 701", EXPIRED),
    ("data 773", "password must be changed in LDAP"),
    ("data 775", "locked out in LDAP"),
];

/// The meaning of the reply to a bind as this user.
pub(crate) fn user_bind_answer(user: LdapUser, reply: &Reply) -> LdapResult<LdapAnswer> {
    match reply.rc {
        INVALID_CREDENTIALS => Ok(LdapAnswer::Refused(
            windows_reason(reply).unwrap_or(WRONG_PASSWORD),
        )),
        // Some servers use these codes for an entry that is locked or has no password.
        CONSTRAINT_VIOLATION | INAPPROPRIATE_AUTHENTICATION | UNWILLING_TO_PERFORM => {
            Err(LdapError::Entry(printable(format!(
                "the login of {} failed: {reply}",
                user.dn
            ))))
        }
        _ => check_success("the login of a user", reply).map(|()| LdapAnswer::Found(user)),
    }
}

fn windows_reason(reply: &Reply) -> Option<&'static str> {
    WINDOWS_REASONS
        .iter()
        .find(|(code, _)| reply.text.contains(code))
        .map(|(_, reason)| *reason)
}

/// Whether Active Directory has counted a bind toward a lockout.
pub(crate) fn is_counted_by_windows(reply: &Reply) -> bool {
    windows_reason(reply) == Some(WRONG_PASSWORD)
}

/// Turns each result code except success into an error that names the request.
pub(crate) fn check_success(request: &str, reply: &Reply) -> LdapResult<()> {
    match (reply.rc, windows_reason(reply)) {
        (SUCCESS, _) => Ok(()),
        (_, Some(reason)) => Err(failed(format!("{request} failed: {reason}"))),
        (_, None) => Err(failed(format!("{request} failed: {reply}"))),
    }
}

pub(crate) fn failed(error: impl Display) -> LdapError {
    LdapError::Server(printable(error))
}

/// The error for a request without a reply. The error of `ldap3` is dropped, since it names only
/// internal channels.
pub(crate) fn connection_lost(_: ldap3::LdapError) -> LdapError {
    failed("the server has closed the connection, or does not speak LDAP on this port")
}

/// Makes text from a server safe to show: removes control characters, and shortens it.
pub(crate) fn printable(text: impl Display) -> String {
    text.to_string()
        .chars()
        .filter(|c| !c.is_control())
        .take(MAX_TEXT_LENGTH)
        .collect()
}
