//! The interface of a mail store: a few operations in terms of mail, each with exact promises.
//!
//! A back-end implements [`Accounts`], [`RecordRows`], [`ItemSets`], [`Maildrops`], [`Audit`],
//! [`Seen`], [`traces::Traces`], [`trash::Trash`], [`Usages`], [`Store`] and, if it can,
//! [`queue::Queue`] and [`folders::MailFolders`]; the service uses it as `Arc<dyn Store>`.
//!
//! Each operation's comment has five parts: *Promise*, *Retry* (what a second call with the same
//! ids does), *Crash* (what may be found afterwards), *Errors* (beside `Unavailable` and `Corrupt`,
//! which every operation may return), *Cancel* (what dropping the future leaves). The suite in
//! `cassmail-store-contract` has at least one test for each sentence.
//!
//! | question | file |
//! |---|---|
//! | what waits for other servers? | `queue/` |
//! | what is kept of removed mail? | `trash.rs` |
//! | where are UIDs and flags? | `folders/` |
//! | how is stored mail encrypted? | `encryption/` |
//! | how is a setting changed? | `directory/changes/` |
//! | where is data that several nodes change? | `traits/item_sets.rs`, `sets/set_kinds.rs` |
//! | where are DKIM keys, and how are they encrypted? | `sets/signing_keys.rs`, `sealing.rs` |
//! | where are the certificates that were ordered? | `sets/certificates.rs` |
//! | whose mail is allowed or blocked? | `sets/inbound_rules.rs` |
//! | who may not send? | `sets/sending_stops.rs` |
//! | which events does the message trace have? | `traces/event.rs` |
//! | how is one store copied into another? | `copy/` |
//!
//! Not in this crate, on purpose: transactions (Cassandra cannot keep that promise across
//! partitions), details of a storage engine, a clock. Ids and times come from the caller, so every
//! write can be repeated. Addresses must be in the directory's canonical form: here they are
//! compared byte by byte.
//!
//! Read first: [`Maildrops`], [`StoreError`], [`directory::AddressEntry`]; for tests
//! [`MemoryStore`].

pub mod compression;
pub mod copy;
mod delivered;
pub mod directory;
pub mod encoding;
pub mod encryption;
mod error;
pub mod folders;
mod memory;
pub mod queue;
mod sealing;
pub mod sets;
mod shared_secrets;
pub mod traces;
mod traits;
pub mod trash;

pub use delivered::{DeliveredBody, delivered_size, delivered_surrogate_size};
pub use error::{ErrorKind, Reason, StoreError, StoreFuture, StoreResult};
pub use memory::MemoryStore;
pub use sealing::{SealingError, StoreSecret, seal, unseal};
pub use shared_secrets::{is_shared_secret, note_shared_secret};
pub use traits::accounts::{Accounts, AddressName, AddressNames, NewAccount, NewAlias};
pub use traits::audit::{Audit, AuditOutcome, AuditRecord, AuditSpan};
pub use traits::features::Feature;
pub use traits::health::{Health, Store};
pub use traits::item_sets::{ItemSets, Items, ReadScope, apply_item_changes, item_changes};
pub use traits::lookup::{AccountLookup, AddressLookup, MailboxView};
pub use traits::maildrops::{
    BodyReader, InboxListing, ListingPin, Maildrops, MessageWriter, Timeout,
};
pub use traits::seen::{Seen, SeenKey};
pub use traits::small_records::{ListedKind, Record, RecordKind, RecordRows, Records};
pub use traits::usage_records::{RecordedCount, UsageRecords};
pub use traits::usages::{MailboxCount, Usage, Usages, count_usage};
