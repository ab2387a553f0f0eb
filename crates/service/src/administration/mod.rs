//! What administrators see and change: accounts, quotas, mailboxes, the message trace, the audit
//! log and other administrators. The admin API and the command line both call this module.
//!
//! Read first: `accounts`, then `domains`.

mod access;
mod account_changes;
mod account_search;
mod account_status;
mod accounts;
mod acting_user;
mod admin_login;
mod administrators;
mod alias_import;
mod alias_search;
mod aliases;
mod audit_log;
mod cap_ledger;
mod caps;
mod deputies;
mod domain_figures;
mod domains;
mod error;
mod handovers;
mod inbound;
mod last_logins;
mod live_status;
mod mailboxes;
mod merge_effects;
mod message_search;
mod mta_sts;
mod name_scan;
mod name_search;
mod older_nodes;
mod password_length;
mod queue;
mod quota;
mod references;
mod rehearsal;
mod relays;
mod renaming;
mod second_factor;
mod senders;
mod sending_limits;
mod stored_passwords;
mod stuck_mail;
mod survey;
mod trace_search;
mod trace_view;
mod writes;
mod wrong_codes;

pub use account_changes::AccountChange;
pub use account_search::{AccountFilter, AccountOrder, MAX_ACCOUNT_READS, SortPosition};
pub use account_status::AccountStatus;
pub(crate) use accounts::AdminResult;
pub use accounts::{
    AccountRequest, AccountSummary, Administration, AppPasswordSummary, NewPassword,
    RetentionChange,
};
pub use acting_user::ActingUser;
pub use admin_login::{
    AdminIdentity, AdminLoginAttempt, AdminLoginFailure, AdminLogins, AdminState, PasswordVersion,
    Principal,
};
pub use administrators::{AdminAccounts, AdminAccountsError, NewToken, draw_secret};
pub use alias_import::{AliasAction, AliasPlan, AliasRefusal, AliasVerdict, ForeignAlias};
pub use alias_search::AccountAliases;
pub use aliases::{AliasChange, AliasSummary, ForwardingChange, TargetsChange};
pub use audit_log::{AuditFilter, AuditLog, AuditedChange};
pub use caps::{CapsChange, CapsReport};
pub use domain_figures::DomainFigures;
pub use domains::AddressCounts;
pub use error::AdministrationError;
pub use inbound::{
    InboundEntry, InboundStatus, MarkSetting, Marked, RuleAuthor, RulesScope, VacationPeriod,
};
pub use live_status::{LiveStatus, LoginKind, SessionSummary, ThrottleSummary, ThrottleTarget};
pub(crate) use mailboxes::Removal;
pub use mailboxes::{MailboxExport, MailboxReport, MessageHeader, MessageSummary};
pub use merge_effects::MergeEffects;
pub use message_search::MessageHistories;
pub use name_scan::{AddressSelection, ListPage, ListPosition, ListPositionError, NamePattern};
pub use name_search::{ExactName, FoundNames, NameMatches};
pub use password_length::{ADVISED_PASSWORD_LENGTH, is_short_password};
pub use queue::{
    AddressPattern, AddressPatternError, MailQueue, QueueChange, QueueEntrySummary, QueueFilter,
    QueuePage, QueueRange,
};
pub use quota::{QuotaChange, QuotaReport};
pub use references::{DeadEnd, Reference, ReferenceKind};
pub use relays::RelaySummary;
pub use renaming::RenamedDomain;
pub use second_factor::{SecondFactorKey, SecondFactorOptions, SecondFactors, UnreadableSecret};
pub use senders::SendersChange;
pub use sending_limits::{SendingLimitsChange, SendingLimitsReport};
pub use stored_passwords::StoredPassword;
pub use stuck_mail::StuckEntry;
pub use survey::AccountSurvey;
pub use trace_search::{
    MessageLocation, MessageTrace, SourceRange, SourceRangeError, TraceCriteria, TracePage,
    TraceSearch,
};
