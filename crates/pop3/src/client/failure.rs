//! Why a client session ended early.

/// Why a session ended before everything was retrieved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// What can be done about it.
    pub kind: FailureKind,
    /// What happened, with the server's reply if there was one.
    pub text: String,
}

/// What can be done about a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum FailureKind {
    /// The server refused the login: name or password is wrong.
    WrongLogin,
    /// The server refused the login, and does not say why. Mostly the password is wrong.
    LoginRefused,
    /// The maildrop cannot be opened now. A later attempt may succeed (RFC 2449 8, RFC 3206 4).
    TryLater,
    /// The server cannot do what is needed.
    Unsuitable,
    /// The TLS handshake failed: the certificate is not trusted, for example. Only the driver of a
    /// session learns that.
    TlsFailed,
    /// The connection was lost, or the server broke the protocol.
    Broken,
}

impl Failure {
    pub(super) fn new(kind: FailureKind, text: impl Into<String>) -> Self {
        Self {
            kind,
            text: text.into(),
        }
    }

    /// The server refused a login with this text. Only a server with `AUTH-RESP-CODE` marks each
    /// wrong password (RFC 3206 6).
    pub(super) fn of_login(reply: &str, has_auth_code: bool) -> Self {
        let code = reply
            .strip_prefix('[')
            .and_then(|rest| rest.split(']').next());
        let kind = match &*code.unwrap_or_default().to_ascii_uppercase() {
            "AUTH" => FailureKind::WrongLogin,
            "IN-USE" | "SYS/TEMP" | "LOGIN-DELAY" => FailureKind::TryLater,
            "SYS/PERM" => FailureKind::Unsuitable,
            _ if is_about_a_lock(reply) => FailureKind::TryLater,
            _ if has_auth_code => FailureKind::Unsuitable,
            _ => FailureKind::LoginRefused,
        };
        Self::new(kind, format!("login refused: {reply}"))
    }
}

/// Whether a reply says that the maildrop is locked, like the examples in RFC 1939 7. A locked
/// account is another matter.
fn is_about_a_lock(reply: &str) -> bool {
    let reply = reply.to_ascii_lowercase();
    let has = |words: [&str; 2]| {
        let mut found = reply.split(|c: char| !c.is_ascii_alphabetic());
        found.any(|word| words.contains(&word))
    };
    has(["maildrop", "mailbox"]) && has(["lock", "locked"])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_codes_say_whether_a_later_login_may_succeed() {
        let kind = |reply| Failure::of_login(reply, false).kind;
        assert_eq!(kind("[IN-USE] locked"), FailureKind::TryLater);
        assert_eq!(kind("[sys/temp] busy"), FailureKind::TryLater);
        assert_eq!(kind("[AUTH] no"), FailureKind::WrongLogin);
        assert_eq!(kind("[SYS/PERM] broken"), FailureKind::Unsuitable);
    }

    /// RFC 3206 6.
    #[test]
    fn a_refusal_without_a_code_proves_no_wrong_password() {
        for (reply, has_auth_code, kind) in [
            ("Authentication failed.", false, FailureKind::LoginRefused),
            ("account locked", false, FailureKind::LoginRefused),
            ("Maildrop is locked.", false, FailureKind::TryLater),
            ("internal error", true, FailureKind::Unsuitable),
        ] {
            assert_eq!(
                Failure::of_login(reply, has_auth_code).kind,
                kind,
                "{reply}"
            );
        }
    }
}
