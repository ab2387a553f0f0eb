//! Reads the permissions that are requested for a login, and shows roles and extras.

use cassmail_store::directory::{DomainAccess, Extra, Rights, Role};

use super::ApiResult;
use super::administrators::{domains_of, scopes_of};
use crate::api::administrators::{ExtraInfo, RequestedRights, RightsChange, RoleInfo};
use crate::api::{field, optional};
use crate::problem::Problem;

impl RequestedRights {
    /// Reads permissions. Without a role and scopes, all scopes of `by` are granted; without
    /// domains, all of its domains.
    pub(super) fn read(&self, by: &Rights) -> ApiResult<Rights> {
        let access = access_of(self.domains.as_deref(), by)?;
        let role = optional("role", self.role.as_deref())?;
        let mut rights = match (role, &self.scopes) {
            (None, None) => Rights::of_scopes(by.scopes.clone(), access),
            (None | Some(Role::Custom), Some(names)) => {
                let scopes = names.iter().map(|name| field("scopes", name));
                Rights::of_scopes(scopes.collect::<ApiResult<Vec<_>>>()?, access)
            }
            (Some(Role::Custom), None) => {
                return Err(Problem::invalid(
                    "scopes",
                    "expected the scopes of a custom role",
                ));
            }
            (Some(_), Some(_)) => {
                return Err(Problem::invalid(
                    "scopes",
                    "expected a role or scopes, not both",
                ));
            }
            (Some(role), None) if role.fits(&access) => Rights::of_role(role, access),
            (Some(role), None) => {
                let expected = if role.needs_domains() {
                    "at least one"
                } else {
                    "none"
                };
                let text = format!("expected {expected} for the role {}", role.name());
                return Err(Problem::invalid("domains", text));
            }
        };
        for name in self.extras.iter().flatten() {
            rights.add_extra(field("extras", name)?);
        }
        Ok(rights)
    }
}

impl RightsChange {
    /// The permissions after this change; what it does not name stays.
    pub(super) fn apply(self, present: &Rights, by: &Rights) -> ApiResult<Rights> {
        let mut kept = present.clone();
        if self.extras.is_some() {
            for extra in Extra::ALL {
                kept.remove_extra(extra);
            }
        }
        let domains = self.domains.unwrap_or_else(|| domains_of(present));
        let role = match self.role {
            None if self.scopes.is_none() && present.role != Role::Custom => {
                let fits = present.role.fits(&access_of(domains.as_deref(), by)?);
                fits.then(|| present.role.name().to_owned())
            }
            role => role,
        };
        let is_custom = role
            .as_deref()
            .is_none_or(|name| name == Role::Custom.name());
        let kept_scopes = || is_custom.then(|| scopes_of(&kept));
        let requested = RequestedRights {
            scopes: self.scopes.unwrap_or_else(kept_scopes),
            role,
            extras: self.extras,
            domains,
        };
        let mut rights = requested.read(by)?;
        if requested.extras.is_none() {
            rights.allows_foreign_senders = present.allows_foreign_senders;
            // A new role starts without what the old one has included.
            let has_ticks = !is_custom && !matches!(present.role, Role::Full | Role::Custom);
            for extra in [Extra::Mail, Extra::Forwards] {
                if has_ticks && present.has_extra(extra) {
                    rights.add_extra(extra);
                }
            }
        }
        Ok(rights)
    }
}

fn access_of(names: Option<&[String]>, by: &Rights) -> ApiResult<DomainAccess> {
    let Some(names) = names else {
        return Ok(by.domain_access.clone());
    };
    let domains = names.iter().map(|name| field("domains", name));
    Ok(DomainAccess::Domains(domains.collect::<ApiResult<_>>()?))
}

/// The name of the role, as it is shown.
pub(super) fn role_of(rights: &Rights) -> String {
    rights.shown_role().name().to_owned()
}

/// The names of the extras, as they are shown.
pub(super) fn extras_of(rights: &Rights) -> Vec<String> {
    let extras = Extra::ALL
        .into_iter()
        .filter(|&extra| rights.has_extra(extra));
    extras.map(|extra| extra.name().to_owned()).collect()
}

/// All roles, for a login with these permissions.
pub(super) fn all_roles(by: &Rights) -> Vec<RoleInfo> {
    let access = &by.domain_access;
    let info = |role: Role| RoleInfo {
        name: role.name().to_owned(),
        title: role.title().to_owned(),
        meaning: role.meaning().to_owned(),
        needs_domains: role.needs_domains(),
        allows_domains: role.allows_domains(),
        may_grant: (role.allows_domains() || *access == DomainAccess::All)
            && role.scopes(access).into_iter().all(|scope| by.has(scope)),
    };
    Role::ALL.map(info).into()
}

/// All extras, for a login with these permissions.
pub(super) fn all_extras(by: &Rights) -> Vec<ExtraInfo> {
    let info = |extra: Extra| ExtraInfo {
        name: extra.name().to_owned(),
        meaning: extra.meaning().to_owned(),
        may_grant: by.has_extra(extra),
    };
    Extra::ALL.map(info).into()
}
