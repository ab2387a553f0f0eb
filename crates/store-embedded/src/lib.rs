//! The store for one machine: keeps the promises of the store traits in one local folder.
//!
//! The text of a message never changes. So bodies are written once, to append-only
//! files, the [`segment`]s; everything else is in an [`index`], whose atomic batches are the truth.
//! Both are synced in parallel, once per group of mails, by the one [`writer`].
//!
//! | question | file |
//! |---|---|
//! | what is on disk? | `folder.rs`, `format.rs`, `segment/record.rs`, `rows.rs` |
//! | what is done before a 250? | the steps at the top of `writer/mod.rs` |
//! | what does a crash leave, and how is it fixed? | `recovery.rs` |
//! | what frees disk space? | `writer/cleaning.rs` |
//! | when is removed mail gone from the disk? | `erasure/` |
//! | how does an older version get its store back? | `format_backup.rs` |
//! | where is the message trace? | `traces/`, in files of its own |
//! | what implements the promises? | `accounts.rs`, `maildrops.rs`, `delivery.rs`, `reading.rs` |
//! | where are UIDs and flags? | `folders/` |
//! | where is mail for other servers? | `queue/` |
//!
//! Files and index are reached through two small traits ([`disk`], [`index`]), so that the tests in
//! `histories` can lose power at every operation, in thousands of histories.
//!
//! Not in this crate, on purpose: a clock (ids and times come from the caller), protocols, a second
//! writer.
//!
//! Read first: [`Embedded`], [`Options`], then `writer/mod.rs`.

mod accounts;
mod audit;
mod background;
mod backup;
mod check;
mod delivery;
mod diagnosis;
mod disk;
mod embedded;
mod encryption;
mod erasure;
mod error;
mod exact_usage;
mod folder;
mod folders;
mod format;
mod format_backup;
#[cfg(test)]
mod histories;
mod index;
pub mod inspect;
mod item_sets;
mod known_backups;
mod listing_cache;
mod maildrop_row;
mod maildrops;
mod options;
mod queue;
mod read_ahead;
mod reading;
mod recovery;
mod rows;
mod salvage;
mod seen;
mod segment;
mod segment_cache;
mod shared;
mod small_records;
mod target_index;
#[cfg(test)]
mod testing;
mod traces;
mod trash;
mod usages;
mod watchdog;
mod write_queue;
mod writer;

use cassmail_store::encoding as decode;

pub use backup::BackupReport;
pub use check::{CheckFault, CheckReport, MessageOwner};
pub use diagnosis::{Diagnosis, diagnose, restore_format};
pub use disk::create_private_folder;
pub use embedded::Embedded;
pub use erasure::{ErasureError, ErasureReport};
pub use error::OpenError;
pub use folder::is_open;
pub use known_backups::KnownBackup;
pub use options::{Codec, Options, Pace};
pub use salvage::{
    SALVAGED_FOLDER, SalvageDestination, SalvageReport, may_have_mail_folders, salvage,
};
pub use segment::Damage;

/// The name of this crate's log events, as in the event catalogue.
const MAINTAINED: &str = "store.maintained";
