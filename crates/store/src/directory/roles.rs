//! Roles: named sets of permissions. A login stores the name, so it gets the scopes that a later
//! version adds to its role.

use std::collections::BTreeSet;
use std::str::FromStr;

use crate::directory::{DomainAccess, Rights, Scope};

/// The role of an administrator or a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// All permissions for the whole server.
    Full,
    /// A customer.
    DomainAdministrator,
    /// Helps users.
    HelpDesk,
    /// Changes nothing.
    ReadOnly,
    /// Scopes that were chosen one by one.
    Custom,
}

/// A permission that no role but [`Role::Full`] includes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extra {
    /// Read and remove mail.
    Mail,
    /// Forward to other servers.
    Forwards,
    /// Allow sender addresses in foreign domains.
    Senders,
}

/// The text names no role, or no extra.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected one of {0}")]
pub struct RoleError(String);

impl Role {
    /// All roles.
    pub const ALL: [Self; 5] = [
        Self::Full,
        Self::DomainAdministrator,
        Self::HelpDesk,
        Self::ReadOnly,
        Self::Custom,
    ];

    /// The name in the API, in commands and in the store.
    pub fn name(self) -> &'static str {
        match self {
            Self::Full => "full",
            Self::DomainAdministrator => "domain-admin",
            Self::HelpDesk => "help-desk",
            Self::ReadOnly => "read-only",
            Self::Custom => "custom",
        }
    }

    /// The name for people.
    pub fn title(self) -> &'static str {
        match self {
            Self::Full => "Full access",
            Self::DomainAdministrator => "Domain administrator",
            Self::HelpDesk => "Help desk",
            Self::ReadOnly => "Read only",
            Self::Custom => "Custom",
        }
    }

    /// The permissions in words.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Full => "Everything, in all domains and on the server.",
            Self::DomainAdministrator => {
                "Manage the accounts, aliases, queue and administrators of some domains."
            }
            Self::HelpDesk => {
                "View accounts, reset passwords, unblock logins, search messages and the queue."
            }
            Self::ReadOnly => "View everything except the mail in mailboxes.",
            Self::Custom => "Only the permissions that you select.",
        }
    }

    /// Whether it is only for single domains.
    pub fn needs_domains(self) -> bool {
        self == Self::DomainAdministrator
    }

    /// Whether it can be limited to single domains.
    pub fn allows_domains(self) -> bool {
        self != Self::Full
    }

    /// Whether a login with these domains can have it.
    pub fn fits(self, access: &DomainAccess) -> bool {
        match access {
            DomainAccess::All => !self.needs_domains(),
            DomainAccess::Domains(_) => self.allows_domains(),
        }
    }

    /// Its scopes for a login with these domains.
    pub fn scopes(self, access: &DomainAccess) -> BTreeSet<Scope> {
        let all = Scope::ALL.iter().copied();
        all.filter(|&scope| self.includes(scope, access)).collect()
    }

    /// The match is complete, so that each new scope needs a decision.
    fn includes(self, scope: Scope, access: &DomainAccess) -> bool {
        use Role::{DomainAdministrator, HelpDesk, ReadOnly};
        let roles: &[Self] = match scope {
            Scope::DomainsRead
            | Scope::AccountsRead
            | Scope::TraceRead
            | Scope::LimitsRead
            | Scope::QueueRead => &[DomainAdministrator, HelpDesk, ReadOnly],
            Scope::PasswordsWrite | Scope::LimitsWrite => &[DomainAdministrator, HelpDesk],
            Scope::AdminsRead | Scope::AuditRead => &[DomainAdministrator, ReadOnly],
            Scope::DomainsWrite | Scope::AccountsWrite | Scope::AdminsWrite | Scope::QueueWrite => {
                &[DomainAdministrator]
            }
            // Customers do not have it, and have to be able to grant the role.
            Scope::ServiceRead if *access == DomainAccess::All => &[ReadOnly],
            Scope::ServiceRead
            | Scope::ServiceWrite
            | Scope::MailRead
            | Scope::MailWrite
            | Scope::ForwardsWrite => &[],
        };
        self == Self::Full || roles.contains(&self)
    }
}

impl Extra {
    /// All extras.
    pub const ALL: [Self; 3] = [Self::Mail, Self::Forwards, Self::Senders];

    /// The name in the API and in commands.
    pub fn name(self) -> &'static str {
        match self {
            Self::Mail => "mail",
            Self::Forwards => "forwards",
            Self::Senders => "senders",
        }
    }

    /// The permission in words.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Mail => "May read and remove mail in mailboxes.",
            Self::Forwards => "May forward mail to other servers.",
            Self::Senders => "May let accounts send as addresses of foreign domains.",
        }
    }

    /// Its scopes. Foreign senders have none: customers with all scopes would get that by an
    /// upgrade.
    pub fn scopes(self) -> &'static [Scope] {
        match self {
            Self::Mail => &[Scope::MailRead, Scope::MailWrite],
            Self::Forwards => &[Scope::ForwardsWrite],
            Self::Senders => &[],
        }
    }
}

impl Rights {
    /// The permissions of a role, without extras.
    pub fn of_role(role: Role, domain_access: DomainAccess) -> Self {
        Self {
            role,
            ..Self::of_scopes(role.scopes(&domain_access), domain_access)
        }
    }

    /// The role to show: all scopes for the whole server are full access, however they were given.
    pub fn shown_role(&self) -> Role {
        if Self::all().are_within(self) {
            Role::Full
        } else {
            self.role
        }
    }

    /// Whether they include an extra.
    pub fn has_extra(&self, extra: Extra) -> bool {
        match extra {
            Extra::Senders => {
                self.allows_foreign_senders
                    || (self.domain_access == DomainAccess::All && self.has(Scope::AccountsWrite))
            }
            Extra::Mail | Extra::Forwards => extra.scopes().iter().all(|&scope| self.has(scope)),
        }
    }

    /// Adds an extra.
    pub fn add_extra(&mut self, extra: Extra) {
        self.scopes.extend(extra.scopes());
        self.allows_foreign_senders |= extra == Extra::Senders;
    }

    /// Removes an extra, as far as it was granted by itself.
    pub fn remove_extra(&mut self, extra: Extra) {
        self.scopes.retain(|scope| !extra.scopes().contains(scope));
        self.allows_foreign_senders &= extra != Extra::Senders;
    }
}

fn named<T: Copy>(all: &[T], name: fn(T) -> &'static str, text: &str) -> Result<T, RoleError> {
    let found = all.iter().copied().find(|&one| name(one) == text);
    found.ok_or_else(|| {
        let names: Vec<_> = all.iter().copied().map(name).collect();
        RoleError(names.join(", "))
    })
}

impl FromStr for Role {
    type Err = RoleError;

    fn from_str(text: &str) -> Result<Self, RoleError> {
        named(&Self::ALL, Self::name, text)
    }
}

impl FromStr for Extra {
    type Err = RoleError;

    fn from_str(text: &str) -> Result<Self, RoleError> {
        named(&Self::ALL, Self::name, text)
    }
}
