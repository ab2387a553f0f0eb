//! The services with logins, and how their logins differ.

use cassmail_store::directory::LoginService;

/// All services with logins, in the order in which people see them.
pub fn login_services() -> impl Iterator<Item = LoginService> {
    // A match and not an array, so that the compiler asks for the place of a new service.
    let next = |service: &LoginService| match service {
        LoginService::Pop3 => Some(LoginService::Imap),
        LoginService::Imap => Some(LoginService::Submission),
        LoginService::Submission => None,
    };
    std::iter::successors(Some(LoginService::Pop3), next)
}

/// Whether a login asks the old server of its domain about a password that is not known here.
pub(super) fn asks_old_server(service: LoginService) -> bool {
    match service {
        LoginService::Pop3 | LoginService::Imap => true,
        LoginService::Submission => false,
    }
}

/// What the operator reads if a client logs in with an app password that does not open its
/// service. The users' page is no service: it takes only the account's own password.
pub(super) fn other_service_reason(service: Option<LoginService>) -> &'static str {
    match service {
        Some(LoginService::Pop3) => {
            "app password of another service; create a new one that opens POP3"
        }
        Some(LoginService::Imap) => {
            "app password of another service, or from before IMAP; create a new one that opens IMAP"
        }
        Some(LoginService::Submission) => {
            "app password of another service; create a new one that opens submission"
        }
        None => "app password of another service; use the password of the account",
    }
}
