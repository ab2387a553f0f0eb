//! The interface of a mail store: a few operations in terms of mail, each with exact promises.
//!
//! A back-end implements [`Accounts`], [`RecordRows`], [`ItemSets`], [`Maildrops`], [`Audit`],
//! [`Seen`], [`Traces`], [`Usages`], [`Store`] and, if it can, [`Queue`]; the service uses it as
//! `Arc<dyn Store>`. Each operation's comment has five parts: *Promise*, *Retry* (what a second
//! call with the same ids does), *Crash* (what may be found afterwards), *Errors* (beside
//! `Unavailable` and `Corrupt`, which every operation may return), *Cancel* (what dropping the
//! future leaves). The suite in `cassmail-store-contract` has at least one test for each sentence.
//!
//! | question | file |
//! |---|---|
//! | what waits for other servers? | `queue.rs` |
//! | how is a setting changed? | `changes/` |
//! | where is data that several nodes change? | `item_sets.rs`, `set_kinds.rs` |
//! | where are DKIM keys, and how are they encrypted? | `signing_keys.rs`, `sealing.rs` |
//! | where are the certificates that were ordered? | `certificates.rs` |
//! | whose mail is allowed or blocked? | `inbound_rules.rs` |
//! | who may not send? | `sending_stops.rs` |
//! | which events does the message trace have? | `traces/event.rs` |
//! | how is one store copied into another? | `copy/` |
//!
//! Not in this crate, on purpose: transactions (Cassandra cannot keep that promise across
//! partitions), details of a storage engine, a clock. Ids and times come from the caller, so every
//! write can be repeated. Addresses must be in the directory's canonical form: here they are
//! compared byte by byte.
//!
//! Read first: [`Maildrops`], [`StoreError`], [`AddressEntry`]; for tests [`MemoryStore`].

mod accounts;
mod administrators;
mod adoption;
mod audit;
mod caps;
pub mod certificates;
mod changes;
pub mod copy;
mod delivered;
mod domain_handover;
pub mod encoding;
mod error;
mod features;
mod forwarding_keys;
mod health;
mod import_origins;
mod imports;
mod inbound_counts;
mod inbound_rules;
mod item_sets;
mod last_logins;
mod login_notes;
mod lookup;
mod maildrops;
mod memory;
mod queue;
mod quota;
mod record;
mod relays;
mod renaming;
mod retention;
mod roles;
mod sealing;
mod seen;
mod self_service;
mod sender_pattern;
mod senders;
mod sending_limits;
mod sending_stops;
mod set_kinds;
mod shared_secrets;
mod signing_keys;
mod small_records;
mod sts_policies;
mod sts_setting;
mod tls_sessions;
mod traces;
mod usage_records;
mod usages;
mod user_page;
pub mod zstd;

pub use accounts::{Accounts, AddressName, AddressNames, NewAccount, NewAlias};
pub use administrators::{
    AdminName, AdminNameError, Administrator, DomainAccess, Rights, Scope, ScopeError,
    SecondFactor, Token, TokenId, TokenIdError,
};
pub use adoption::Adoption;
pub use audit::{Audit, AuditOutcome, AuditRecord, AuditSpan};
pub use caps::Caps;
pub use changes::{
    Author, Change, Changeable, Edit, MailboxSettings, Members, RowChange, Setting, StoredValue,
};
pub use delivered::{DeliveredBody, delivered_size, delivered_surrogate_size};
pub use domain_handover::{
    domain_handover, put_domain_handover, put_removed_in_cut, was_removed_in_cut,
};
pub use error::{ErrorKind, Reason, StoreError, StoreFuture, StoreResult};
pub use features::Feature;
pub use forwarding_keys::{ForwardingKey, forwarding_keys, put_forwarding_keys};
pub use health::{Health, Store};
pub use import_origins::{
    ImportOrigin, count_import_withdrawal, import_origins, import_withdrawals, put_import_origins,
    remove_import_origins,
};
pub use imports::{
    ImportDigest, ImportedMessages, forget_imported_messages, imported_messages,
    put_imported_messages, put_removed_imports, removed_imports, removed_imports_among,
};
pub use inbound_counts::{
    InboundCounts, expire_inbound_counts, inbound_counts, put_inbound_counts,
};
pub use inbound_rules::{
    Access, InboundRules, MarkStyle, RuleChange, Vacation, change_inbound_rules, inbound_rules,
};
pub use item_sets::{ItemSets, Items, ReadScope, apply_item_changes, item_changes};
pub use last_logins::{
    LoginDay, last_login, logins_recorded_since, put_last_logins, put_logins_recorded_since,
};
pub use login_notes::LoginNote;
pub use lookup::{AccountLookup, MailboxView};
pub use maildrops::{BodyReader, Maildrops, MessageWriter, Timeout};
pub use memory::MemoryStore;
pub use queue::{
    Attempt, AttemptRecord, DueEntry, DuePosition, EntryState, NodeStatuses, Notify, OtherStatuses,
    Queue, QueueEntry, QueueExpiry, QueuedBody, QueuedRecipient, RecipientState, StoredAttempt,
};
pub use quota::Quota;
pub use record::{
    AccountState, AddressEntry, AddressFilter, AliasSenders, AppPassword, Credentials, Deputy,
    DomainEntry, FormerPassword, Forwarding, LoginService, Profile, RecordError,
};
pub use relays::{put_relay, relays};
pub use renaming::Renaming;
pub use retention::{Bound, Retention};
pub use roles::{Extra, Role, RoleError};
pub use sealing::{SealingError, StoreSecret, seal, unseal};
pub use seen::{Seen, SeenKey};
pub use self_service::SelfService;
pub use sender_pattern::{SenderPattern, SenderPatternError};
pub use senders::{FurtherSenders, change_further_senders, further_senders, put_further_senders};
pub use sending_limits::SendingLimits;
pub use sending_stops::{
    HeldSender, SendingStops, SuppressedRecipient, change_sending_stops, put_pause,
    put_sending_stops, sending_stops,
};
pub use set_kinds::{DomainGeneration, ItemSet, SetKind, SetOwner};
pub use shared_secrets::{is_shared_secret, note_shared_secret};
pub use signing_keys::{
    StoredKey, put_signing_keys, remove_signing_keys, signing_keys, signing_keys_everywhere,
};
pub use small_records::{ListedKind, Record, RecordKind, RecordRows, Records};
pub use sts_policies::{StoredStsPolicy, change_sts_policies, put_sts_policies, sts_policies};
pub use sts_setting::{OwnStsMode, StsSetting};
pub use tls_sessions::{TlsDay, TlsFailures, TlsSessions, add_tls_sessions, tls_sessions};
pub use traces::{
    AcceptedMessage, AffectedAccount, EventId, EventKind, MailboxMessage, MessageDetails, Page,
    RefusedCommand, RejectReason, RemoteAttempt, RemovedBy, ResolvedRecipient, Search,
    SenderNotice, SmtpDetails, TraceEvent, TraceKey, TraceQuery, Traces, pack, unpack,
};
pub use usage_records::{RecordedCount, UsageRecords};
pub use usages::{MailboxCount, Usage, Usages};
pub use user_page::{
    StoredCode, StoredRenaming, StoredSession, UserPageItem, put_user_page_items, user_page_items,
};
