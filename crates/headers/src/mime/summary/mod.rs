//! The summary of a message: its structure, and its header without trace fields and signatures. A
//! store caches it, so that lists of messages and searches in headers need no bodies.
//!
//! An answer from a summary equals the answer from its message, byte for byte. A question about a
//! field that summaries omit has to be answered from the message.

mod decoding;
mod encoding;

use std::sync::LazyLock;

use super::{FieldFilter, SearchFindings, SearchTerms, Structure, StructureReader, TextSearch};

/// The first byte of an encoded summary. Raise it whenever a message would get another summary: if
/// the encoding, the omitted fields or the results of [`StructureReader`] change.
const VERSION: u8 = 1;

/// Maximum size of an encoded summary in bytes: a session holds a hundred. Most take 1 to 3 KiB.
const MAX_ENCODED_SIZE: usize = 16 * 1024;

/// Maximum size of a header that is summarized, in bytes, including the omitted fields.
const MAX_HEADER_SIZE: usize = 64 * 1024;

/// A reader looks for the end of the header after this many bytes.
const HEADER_STEP: usize = 4096;

/// The fields that summaries omit. They are most of a header, and few clients ask for them.
const OMITTED_FIELDS: &[&[u8]] = &[
    b"arc-authentication-results",
    b"arc-message-signature",
    b"arc-seal",
    b"autocrypt",
    b"dkim-signature",
    b"domainkey-signature",
    b"received",
    b"x-forefront-antispam-report",
    b"x-gm-message-state",
    b"x-google-dkim-signature",
    b"x-microsoft-antispam-message-info",
    b"x-ms-exchange-antispam-messagedata-0",
    b"x-received",
];

/// How much of a message was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Extent {
    /// Only the envelope and the range of the header are valid in the structure.
    Header,
    /// All of the structure is valid.
    Whole,
}

/// What is known of a message after it was read once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// How much of the message was read.
    pub extent: Extent,
    /// The envelope and the parts.
    pub structure: Structure,
    /// None if the header is too large; such a summary cannot be encoded.
    pub header: Option<ShortHeader>,
}

/// A summary in the form for a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedSummary {
    /// Of two summaries of a message, the one with the higher rank is more useful.
    pub rank: u8,
    /// The input of [`Summary::decode`].
    pub bytes: Vec<u8>,
}

/// The header of a message without the fields that summaries omit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShortHeader(Vec<u8>);

impl ShortHeader {
    fn of(header: &[u8]) -> Self {
        static FILTER: LazyLock<FieldFilter> = LazyLock::new(|| {
            let names: Vec<_> = OMITTED_FIELDS.iter().map(|name| name.to_vec()).collect();
            FieldFilter::except(&names)
        });
        Self(FILTER.clone().apply(header))
    }

    /// Whether a filter gives the same for each short header as for its complete one.
    pub fn suffices_for(filter: &FieldFilter) -> bool {
        !OMITTED_FIELDS.iter().any(|name| filter.copies(name))
    }

    /// What a filter gives for the complete header; none if it may need an omitted field.
    pub fn select(&self, filter: &FieldFilter) -> Option<Vec<u8>> {
        Self::suffices_for(filter).then(|| filter.clone().apply(&self.0))
    }

    /// Searches the header. The day and the terms for which [`SearchTerms::is_in_summary`] holds
    /// have the same findings as in the message.
    pub fn search(&self, terms: &SearchTerms) -> SearchFindings {
        TextSearch::of_fields(terms, &terms.field_filter().apply(&self.0))
    }
}

/// Whether summaries have the fields with this name.
pub(super) fn has_field(name: &[u8]) -> bool {
    let is_named = |omitted: &&[u8]| omitted.eq_ignore_ascii_case(name);
    !OMITTED_FIELDS.iter().any(is_named)
}

/// Reads the summary of one message, piece by piece.
///
/// ```
/// use cassmail_headers::mime::{Extent, Summary, SummaryReader};
///
/// let message = b"Subject: Hello\r\n\r\nIt works.\r\n";
/// let mut reader = SummaryReader::new(Extent::Whole);
/// reader.feed(message);
/// let summary = reader.finish();
///
/// let size = message.len() as u64;
/// let encoded = summary.encode(size).unwrap();
/// assert_eq!(Summary::decode(&encoded.bytes, size), Some(summary));
/// ```
#[derive(Debug)]
pub struct SummaryReader {
    extent: Extent,
    structure: StructureReader,
    /// The first bytes of the message, with its header unless that is too large.
    start: Vec<u8>,
}

impl SummaryReader {
    /// Creates a reader at the start of a message.
    pub fn new(extent: Extent) -> Self {
        Self {
            extent,
            structure: StructureReader::new(),
            start: Vec::new(),
        }
    }

    /// Takes the next piece of the message.
    pub fn feed(&mut self, piece: &[u8]) {
        let mut rest = piece;
        while !self.structure.has_header() && !rest.is_empty() {
            let step = rest.split_off(..HEADER_STEP.min(rest.len()));
            let step = step.unwrap_or_default();
            self.structure.feed(step);

            let room = MAX_HEADER_SIZE.saturating_sub(self.start.len());
            self.start
                .extend_from_slice(step.get(..room).unwrap_or(step));
        }

        if self.extent == Extent::Whole {
            self.structure.feed(rest);
        }
    }

    /// Whether the rest of the message is not needed.
    pub fn has_enough(&self) -> bool {
        self.extent == Extent::Header && self.structure.has_header()
    }

    /// The summary. Call it when the reader has enough, or the message has ended.
    pub fn finish(self) -> Summary {
        let structure = self.structure.finish();
        let header_size = usize::try_from(structure.root.header.end).ok();
        let header = header_size.and_then(|size| self.start.get(..size));
        Summary {
            extent: self.extent,
            structure,
            header: header.map(ShortHeader::of),
        }
    }
}
