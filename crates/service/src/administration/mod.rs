//! What administrators see and change: accounts, quotas, mailboxes, the message trace, the audit
//! log and other administrators. The admin API and the command line both call this module.
//!
//! Read first: `accounts`, then `domains`.

mod accounts;
mod admin_login;
mod administrators;
mod audit_log;
mod deputies;
mod domains;
mod live_status;
mod mailboxes;
mod older_nodes;
mod password_length;
mod queue;
mod quota;
mod renaming;
mod senders;
mod stored_passwords;
mod trace_search;

pub(crate) use accounts::AdminResult;
pub use accounts::{
    AccountLine, AccountRequest, Administration, AdministrationError, AliasLine, AppPasswordLine,
    NewPassword, RetentionChange,
};
pub use admin_login::{
    AdminIdentity, AdminLoginAttempt, AdminLoginFailure, AdminLogins, AdminState, PasswordVersion,
    Principal,
};
pub use administrators::{AdminAccounts, AdminAccountsError, NewToken, draw_secret};
pub use audit_log::{AuditFilter, AuditLog, AuditedChange};
pub use live_status::{LiveStatus, LoginKind, SessionLine, ThrottleTarget, ThrottledLine};
pub use mailboxes::{MailboxReport, MessageHeader, MessageLine};
pub use password_length::{ADVISED_PASSWORD_LENGTH, is_short_password};
pub use queue::{
    AddressPattern, AddressPatternError, MailQueue, QueueChange, QueueFilter, QueueLine, QueuePage,
    QueueRange,
};
pub use quota::{QuotaChange, QuotaReport};
pub use renaming::MovedAddresses;
pub use senders::SendersChange;
pub use stored_passwords::StoredPassword;
pub use trace_search::{
    MessageLocation, MessageTrace, SourceRange, SourceRangeError, TraceCriteria, TracePage,
    TraceSearch,
};
