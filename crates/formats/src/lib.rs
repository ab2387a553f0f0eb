//! Reads and writes mailboxes in the files of other programs, with the unique IDs that their POP3
//! servers have shown.
//!
//! A mail program downloads a message again if its unique ID changes, and some programs download
//! everything again if the order changes. So each format gives both as the old server did:
//! [`maildir::list`] for Maildir, with the list of Dovecot ([`UidList`]) or Courier
//! ([`CourierList`]), and [`mbox::index`] for mbox. [`UniqueIds`] ensures that IDs are unique and
//! that POP3 can send them.
//!
//! For IMAP, [`maildir_import`] and [`maildir_export`] have the folders, flags and UIDs of Dovecot.
//!
//! Messages keep every byte, except for their line ends: [`CrLf`] writes those of POP3, [`Lf`]
//! those of files. A [`MessageDigest`] recognizes a message in any of these forms.
//!
//! Not in this crate, on purpose: the file system, clocks, decisions about what is imported.
//!
//! Read first: [`maildir`].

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

mod courier;
mod digest;
mod header;
mod line_ends;
mod lines;
pub mod maildir;
pub mod maildir_export;
pub mod maildir_import;
pub mod mbox;
mod receipt_time;
mod uid_list;
mod uidl_format;
mod unique_ids;

pub use courier::CourierList;
pub use digest::{Digester, MessageDigest};
pub use header::end_of_header;
pub use line_ends::{CrLf, Lf};
pub use lines::ListError;
pub use receipt_time::receipt_time;
pub use uid_list::{ListedMessage, UidList};
pub use uidl_format::{MessageNumbers, UidlFormat, UidlFormatError};
pub use unique_ids::UniqueIds;
