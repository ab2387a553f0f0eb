//! The services with logins, and how their logins differ.

use cassmail_store::directory::LoginService;

/// All services with logins, in the order in which people see them.
pub fn login_services() -> impl Iterator<Item = LoginService> {
    // A match and not an array, so that the compiler asks for the place of a new service.
    let next = |service: &LoginService| match service {
        LoginService::Pop3 => Some(LoginService::Submission),
        LoginService::Submission => None,
    };
    std::iter::successors(Some(LoginService::Pop3), next)
}

/// Whether a login asks the old server of its domain about a password that is not known here.
pub(super) fn asks_old_server(service: LoginService) -> bool {
    match service {
        LoginService::Pop3 => true,
        LoginService::Submission => false,
    }
}
