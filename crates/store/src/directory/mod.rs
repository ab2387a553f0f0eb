//! The records of domains, addresses, accounts and administrators, and their changes.

mod administrators;
pub(crate) mod adoption;
mod caps;
pub(crate) mod changes;
mod domain_handover;
mod forwards;
mod login_records;
mod login_services;
pub(crate) mod quota;
pub(crate) mod record;
mod renaming;
mod retention;
mod roles;
mod self_service;
mod sending_limits;
mod sts_setting;
mod targets;

pub use administrators::{
    AdminName, AdminNameError, Administrator, DomainAccess, Rights, Scope, ScopeError,
    SecondFactor, Token, TokenId, TokenIdError,
};
pub use adoption::Adoption;
pub use caps::Caps;
pub use changes::{
    Author, Change, Changeable, Edit, MailboxSettings, Members, RowChange, Setting, StoredValue,
};
pub use domain_handover::{
    domain_handover, put_domain_handover, put_removed_in_cut, was_removed_in_cut,
};
pub use forwards::{Binding, Deputy, Forwarding, Target};
pub use login_records::LoginRecord;
pub use login_services::{ListedService, LoginService, ServiceSet};
pub use quota::Quota;
pub use record::{
    AccountState, AddressEntry, AddressFilter, AliasSenders, AppPassword, Credentials, DomainEntry,
    FormerPassword, LDAP_MARKER, Profile, RecordError, ldap_entry_id,
};
pub use renaming::Renaming;
pub use retention::{Bound, Retention};
pub use roles::{Extra, Role, RoleError};
pub use self_service::SelfService;
pub use sending_limits::SendingLimits;
pub use sts_setting::{OwnStsMode, StsSetting};
pub use targets::{Referrer, TargetPattern};
