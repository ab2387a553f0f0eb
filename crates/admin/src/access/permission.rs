//! Decides which calls an administrator may make.

use cassmail_mail::Domain;
use cassmail_service::administration::administrators::Principal;
use cassmail_store::directory::{DomainAccess, Scope};

use crate::api::{About, Definition};
use crate::problem::Problem;

impl Definition {
    /// Whether the call is about administrators or tokens.
    pub(super) fn is_about_logins(&self) -> bool {
        self.scope == Some(Scope::AdminsWrite) || self.path.starts_with("/v1/self/")
    }

    /// Refuses logins without the scope, and those of single domains if the call is about the whole
    /// server.
    pub(crate) fn check_login(&self, login: &Principal) -> Result<(), Problem> {
        if let Some(scope) = self.scope
            && !login.rights.has(scope)
        {
            let identity = &login.identity;
            let text = format!("permission denied: {identity} needs the scope {scope}");
            return Err(Problem::forbidden(text));
        }
        match (self.about, &login.rights.domain_access) {
            (About::Server, DomainAccess::Domains(_)) => Err(Problem::forbidden(
                "permission denied: only for administrators of the whole server",
            )),
            _ => Ok(()),
        }
    }

    /// Refuses logins of single domains if a request is about others, or about none.
    pub(crate) fn check_domains(
        &self,
        login: &Principal,
        domains: &[Domain],
    ) -> Result<(), Problem> {
        let access = &login.rights.domain_access;
        if self.about == About::Caller || *access == DomainAccess::All {
            return Ok(());
        }
        if domains.is_empty() {
            let text = "permission denied: expected a domain that you administer";
            return Err(Problem::forbidden(text));
        }
        match domains.iter().find(|one| !access.has(one)) {
            None => Ok(()),
            Some(other) => {
                let text = format!("permission denied: you do not administer {other}");
                Err(Problem::forbidden(text))
            }
        }
    }
}
