//! The types that all other crates share: addresses, message IDs, envelopes, receipts.
//!
//! Plain values with their grammar and their order. This crate does no I/O and knows no storage
//! format. It has the trait [`Clock`] and the generator [`Random`], but callers bring the real time
//! and the seed.
//!
//! Read first: [`Address`], [`MessageId`], the receipts [`Stored`] and [`Removed`], which are
//! required to create a 250 or a +OK to QUIT, and [`Sent`], the proof that another server has a
//! message.

#![cfg_attr(
    not(test),
    deny(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::panic,
        clippy::indexing_slicing,
        clippy::arithmetic_side_effects
    )
)]

mod address;
mod attributes;
mod base32;
mod change_log;
mod clock;
mod deliver_by;
mod domain;
mod entry;
mod envelope;
mod flags;
mod folder_key;
mod folder_name;
mod folder_view;
mod hex;
mod id;
mod lru;
mod network;
mod priority;
mod queue;
mod random;
mod receipt;
mod recipient_list;
mod reject_reason;
mod remote;
mod secret;
mod sender_options;
mod standard_folder;
mod time;
mod tlsa;
mod uid;
mod uidl;
mod xtext;

pub use address::{Address, AddressError, LocalPart};
pub use attributes::{Attributes, InternalDate};
pub use change_log::UidSpan;
pub use clock::{Clock, ManualClock, Sleep};
pub use deliver_by::{DeliverBy, LateMail};
pub use domain::{Domain, DomainError};
pub use entry::{MaildropEntry, SurrogateSize, delivered_to_length, delivered_to_line};
pub use envelope::{Delivery, Owner, ReversePath};
pub use flags::{FlagChange, FlagError, Flags, MAX_KEYWORD_LENGTH, MAX_KEYWORDS, SystemFlag};
pub use folder_key::{FolderKey, FolderKeyError};
pub use folder_name::{FolderName, FolderNameError, MAX_FOLDER_NAME_LENGTH};
pub use folder_view::{FolderMessage, FolderView};
pub use hex::hex;
pub use id::{AccountId, IdMinter, MessageId, MessageIdError, NodeId};
pub use lru::LruMap;
pub use network::{Network, NetworkError};
pub use priority::Priority;
pub use queue::{EntryId, EntryIdError, QueueHint, QueuePart, RemoteDelivery};
pub use random::Random;
pub use receipt::{Removed, Stored};
pub use recipient_list::{MAX_LISTED_RECIPIENTS, recipient_list};
pub use reject_reason::RejectReason;
pub use remote::{
    EnhancedStatus, EnhancedStatusError, Needs, RecipientResult, RemoteReply, Sent, TlsNeed,
};
pub use secret::Secret;
pub use sender_options::{
    EnvelopeId, Forward, MailOptions, NotifyOn, OriginalRecipient, ParameterError, RcptOptions,
    ReturnedPart, SenderOptions,
};
pub use standard_folder::StandardFolder;
pub use time::{Moment, UnixTime};
pub use tlsa::{TlsaMatching, TlsaRecord, TlsaSelector, TlsaUsage};
pub use uid::{Uid, UidValidity};
pub use uidl::{Uidl, UidlError};
pub use xtext::from_xtext;
