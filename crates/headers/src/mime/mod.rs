//! The MIME structure of a message, its sections and its text, as IMAP needs them for FETCH and
//! SEARCH (RFC 3501 6.4.4, RFC 3501 6.4.5, RFC 3501 7.4.2).
//!
//! [`StructureReader`] finds the envelope and the parts, [`FieldFilter`] selects fields of a
//! header, and [`TextSearch`] finds terms in the decoded text. Each is a filter over the pieces of
//! a message: it accepts any bytes, its result does not depend on where the pieces are cut, and
//! `limits.rs` bounds its memory.
//!
//! Clients cache structures, so **the same message should give the same structure forever**;
//! `tests/mime/golden.rs` pins them. Where the RFCs leave a choice, the result is that of Dovecot.
//! Stores cache them too, as part of a [`Summary`].
//!
//! Read first: `structure.rs`, then `walker.rs`.

mod address_list;
mod body_format;
mod budget;
mod delimiter;
mod envelope;
mod field_buffer;
mod field_filter;
mod limits;
mod parameter_list;
mod part_fields;
mod reader;
mod search;
mod sent_date;
mod sort_keys;
mod structure;
mod summary;
mod walker;
mod words;

pub use address_list::Address;
pub use envelope::Envelope;
pub use field_filter::FieldFilter;
pub use parameter_list::Parameter;
pub use reader::StructureReader;
pub use search::{SearchFindings, SearchScope, SearchTerm, SearchTerms, TextSearch};
pub use sort_keys::address_sort_key;
pub use structure::{Content, Disposition, Part, SectionText, Structure};
pub use summary::{EncodedSummary, Extent, ShortHeader, Summary, SummaryReader};
