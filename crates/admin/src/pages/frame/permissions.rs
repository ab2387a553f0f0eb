//! What the user of a page may do, so that it offers nothing else. The API decides.

use cassmail_store::directory::{DomainAccess, Extra};

use super::PageUser;
use crate::api::{Definition, Endpoint};
use crate::pages::parts::domain_of;
use crate::problem::Problem;

impl PageUser {
    /// Refuses to show a form whose call would be refused.
    pub(in crate::pages) fn needs<At, In, Out>(
        &self,
        call: &Endpoint<At, In, Out>,
    ) -> Result<(), Problem> {
        call.definition.check_login(&self.caller.principal)
    }

    pub(in crate::pages) fn may<At, In, Out>(&self, call: &Endpoint<At, In, Out>) -> bool {
        self.may_make(&call.definition)
    }

    pub(super) fn may_make(&self, call: &Definition) -> bool {
        call.check_login(&self.caller.principal).is_ok()
    }

    /// Whether the user may make this call for a domain, or for an address in it.
    pub(in crate::pages) fn may_for<At, In, Out>(
        &self,
        call: &Endpoint<At, In, Out>,
        name: &str,
    ) -> bool {
        let domain = domain_of(name).parse().ok();
        let access = &self.caller.principal.rights.domain_access;
        self.may(call) && domain.is_some_and(|domain| access.has(&domain))
    }

    /// The path of the form for a call, if the user may make it.
    pub(in crate::pages) fn offer<At, In, Out>(
        &self,
        call: &Endpoint<At, In, Out>,
        path: impl Into<String>,
    ) -> Option<String> {
        self.may(call).then(|| path.into())
    }

    pub(in crate::pages) fn has_extra(&self, extra: Extra) -> bool {
        self.caller.principal.rights.has_extra(extra)
    }

    pub(in crate::pages) fn has_all_domains(&self) -> bool {
        self.caller.principal.rights.domain_access == DomainAccess::All
    }

    /// The domain of a user who administers no other.
    pub(in crate::pages) fn only_domain(&self) -> Option<String> {
        match &self.caller.principal.rights.domain_access {
            DomainAccess::Domains(own) if own.len() == 1 => own.first().map(ToString::to_string),
            _ => None,
        }
    }
}
