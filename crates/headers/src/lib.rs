//! Reads and writes header fields (RFC 5322), and creates the surrogate of an internationalized
//! message for clients that read only ASCII headers.
//!
//! [`HeaderScan`] finds the fields of a message while it passes, and [`HeaderEditor`] changes
//! them. [`Fields`] splits a header that is in memory. [`addresses()`] and [`mailboxes`] read the
//! addresses of a field, and [`date()`] writes a date. For people, [`decoded()`] decodes a field,
//! and [`PlainText`] the text of a message. For IMAP, [`mime`] finds the parts of a message and
//! searches its text.
//!
//! [`Surrogate`] is a filter over the pieces of a message, which may be split anywhere. It follows
//! RFC 6858: non-ASCII addresses become invalid ones whose name shows the original, a Subject
//! becomes encoded words, and parameters of MIME fields and whole fields that cannot be rewritten
//! are left out. Names of attachments are kept, encoded by RFC 2231. This holds for the header of
//! the message, of its parts, and of embedded messages. ASCII fields and all bodies stay unchanged,
//! octet by octet.
//!
//! The size of a surrogate is stored with each message, and the surrogate is created again for each
//! client, so **the same message must give the same octets forever**. A change here needs a new
//! variant beside the existing ones, see [`Names`]; `tests/golden.rs` fails if that was forgotten.
//!
//! Not in this crate, on purpose: a whole header in memory while mail passes; the decision
//! which messages need a surrogate, which is up to `service`; I/O, clocks, stores, protocols.
//!
//! Read first: [`Surrogate`], then `field.rs`.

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

mod addresses;
mod author_domains;
mod charset;
mod date;
mod decoded;
mod editor;
mod encoded;
mod entity;
mod field;
mod fields;
mod filter;
mod marks;
pub mod mime;
mod parameters;
mod plain_text;
mod scan;
mod sizer;

pub use addresses::{addresses, mailboxes};
pub use author_domains::domains_in;
pub use date::date;
pub use decoded::decoded;
pub use editor::HeaderEditor;
pub use fields::{Field, Fields};
pub use filter::{Names, Surrogate};
pub use marks::{SPAM_FLAG, SPAM_TAG, UNVERIFIED_TAG};
pub use plain_text::PlainText;
pub use scan::{AGENT_FIELDS, HeaderScan, SeenFields, is_for_senders};
pub use sizer::SurrogateSizer;
