//! Where changes deliver mail to: an administrator of some domains fills no mailbox of another
//! customer, not even by a typing error. Forwarding to other servers needs a permission of its own,
//! since their judgement of forwarded spam concerns all customers. What was set before may stay.

use cassmail_mail::Address;
use cassmail_store::directory::{Rights, Scope};
use serde_json::Value;

use crate::api::TargetFields;
use crate::problem::Problem;

impl TargetFields {
    /// The targets that a change adds.
    pub(super) fn added(self, sent: &Value, there: &Value) -> Vec<Address> {
        let known: Vec<_> = addresses(&there[self.shown])
            .map(|address| address.canonical())
            .collect();
        let sent = addresses(&sent[self.sent]);
        sent.filter(|address| !known.contains(&address.canonical()))
            .collect()
    }

    /// Refuses a target for which a login has no permission. `is_served` says whether its domain is
    /// one of this server.
    pub(crate) fn check(
        self,
        rights: &Rights,
        target: &Address,
        is_served: bool,
    ) -> Result<(), Problem> {
        let (is_allowed, reason) = if is_served {
            let domain = target.domain();
            let is_own = rights.domain_access.has(domain);
            (is_own, format!("you do not administer {domain}"))
        } else {
            let scope = Scope::ForwardsWrite;
            let may_forward = rights.scopes.contains(&scope);
            let reason = format!("only a login with {scope} may forward mail to other servers");
            (may_forward, reason)
        };
        if is_allowed {
            return Ok(());
        }
        let text = format!("{}: permission denied for {target}: {reason}", self.sent);
        Err(Problem::forbidden(text).about(self.sent))
    }
}

/// The addresses of a field that has one or several; what is none is refused by the handler.
fn addresses(field: &Value) -> impl Iterator<Item = Address> {
    let one = std::slice::from_ref(field);
    let all = field.as_array().map_or(one, Vec::as_slice);
    all.iter()
        .filter_map(Value::as_str)
        .filter_map(|text| text.parse().ok())
}

#[cfg(test)]
mod tests {
    use cassmail_mail::Domain;
    use cassmail_store::directory::DomainAccess;
    use serde_json::json;

    use super::*;

    const TARGETS: TargetFields = TargetFields {
        sent: "targets",
        shown: "targets",
    };

    #[test]
    fn targets_that_are_there_already_may_stay() {
        let there = json!({ "targets": ["x@far.example"] });
        let added = |sent: Value| {
            let added = TARGETS.added(&json!({ "targets": sent }), &there);
            added.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        let both = json!(["a@own.example", "x@FAR.example"]);
        assert_eq!(added(both), ["a@own.example"]);
        assert_eq!(added(json!("y@far.example")), ["y@far.example"]);
        assert_eq!(added(Value::Null), [""; 0]);
    }

    #[test]
    fn targets_must_be_in_own_domains_or_need_the_permission_to_forward() {
        let own: Domain = "own.example".parse().unwrap();
        let only_own = DomainAccess::Domains([own].into());
        let is_allowed = |domain_access: &DomainAccess, scope, target: &str, is_served| {
            let rights = Rights::of_scopes([scope], domain_access.clone());
            let target = target.parse().unwrap();
            TARGETS.check(&rights, &target, is_served).is_ok()
        };
        let (write, forward) = (Scope::AccountsWrite, Scope::ForwardsWrite);
        assert!(is_allowed(&only_own, write, "a@own.example", true));
        assert!(!is_allowed(&only_own, forward, "x@other.example", true));
        assert!(is_allowed(
            &DomainAccess::All,
            write,
            "x@other.example",
            true
        ));
        for domain_access in [&only_own, &DomainAccess::All] {
            assert!(!is_allowed(domain_access, write, "x@far.example", false));
            assert!(is_allowed(domain_access, forward, "x@far.example", false));
        }
    }
}
