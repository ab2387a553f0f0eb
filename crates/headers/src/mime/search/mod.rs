//! Searches the decoded text of a message, for the keys of SEARCH that need more than its flags
//! and its size (RFC 3501 6.4.4).

mod body_text;
mod case_folding;
mod field_text;
mod terms;
mod transfer_decoder;
mod window;

use jiff::civil::Date;

use self::body_text::BodyText;
pub use self::terms::{SearchScope, SearchTerm, SearchTerms};
use self::window::Window;
use super::body_format::{BodyFormat, BodyKind};
use super::field_buffer::{FieldBuffer, FieldPiece};
use super::sent_date;
use super::walker::{Position, Visitor, Walker};

/// Bytes of a body that are decoded at once: this bounds the memory if pieces are large.
const MAX_STEP_SIZE: usize = 16 * 1024;

/// Maximum number of bytes of address fields that are also searched in the form of the envelope:
/// parsing them is slow, and no envelope holds more.
const MAX_PARSED_ADDRESSES_SIZE: usize = 256 * 1024;

/// Searches one message for several terms at once, piece by piece.
///
/// ```
/// use cassmail_headers::mime::{SearchScope, SearchTerm, SearchTerms, TextSearch};
///
/// let terms = SearchTerms::new(&[SearchTerm {
///     scope: SearchScope::Body,
///     text: "WORKS".to_owned(),
/// }]);
/// let mut search = TextSearch::new(&terms);
/// search.feed(b"Content-Transfer-Encoding: base64\r\n\r\nSXQgd29ya3Mu\r\n");
/// assert_eq!(search.finish().found, [true]);
/// ```
#[derive(Debug)]
pub struct TextSearch(Walker<Searcher>);

/// The result of a search in one message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchFindings {
    /// For each term, in their order, whether the message contains it.
    pub found: Vec<bool>,
    /// The day in the first Date field, disregarding time and zone. None if there is no such field,
    /// or if it has no valid day.
    pub sent: Option<Date>,
}

impl TextSearch {
    /// Creates a search at the start of a message.
    pub fn new(terms: &SearchTerms) -> Self {
        Self(Walker::new(Searcher::new(terms)))
    }

    /// Searches only for the terms that name a field, in the outermost header of a message.
    pub(super) fn of_fields(terms: &SearchTerms, header: &[u8]) -> SearchFindings {
        let mut searcher = Searcher::new(terms);
        let mut buffer = FieldBuffer::default();
        for line in header.split_inclusive(|&byte| byte == b'\n') {
            buffer.feed(line, |field| searcher.read_top_field(field));
        }
        buffer.finish(|field| searcher.read_top_field(field));
        searcher.findings
    }

    /// Takes the next piece of the message.
    pub fn feed(&mut self, piece: &[u8]) {
        for step in piece.chunks(MAX_STEP_SIZE) {
            if self.is_settled() {
                return;
            }
            self.0.feed(step);
            self.0.visitor.search_windows();
        }
    }

    /// Whether more input cannot change the findings.
    pub fn is_settled(&self) -> bool {
        let searcher = &self.0.visitor;
        self.0.has_header() && !searcher.terms.needs_body(&searcher.findings.found)
    }

    /// The findings in the bytes that were fed.
    pub fn finish(self) -> SearchFindings {
        let mut searcher = self.0.finish();
        searcher.search_windows();
        searcher.findings
    }
}

#[derive(Debug)]
struct Searcher {
    terms: SearchTerms,
    findings: SearchFindings,
    has_date: bool,
    /// Bytes of the address fields that have been searched.
    addresses_size: usize,
    is_in_top_header: bool,
    /// The decoder of the current body; None if that is not searched.
    body: Option<BodyText>,
    header_window: Window,
    body_window: Window,
    /// Set while the current body is a multipart that has no part yet.
    preamble: Option<Preamble>,
}

/// The text before the first part of a multipart. Clients show it only if no part follows, so only
/// then does it count.
#[derive(Debug)]
struct Preamble {
    window: Window,
    found: Vec<bool>,
}

impl Searcher {
    fn new(terms: &SearchTerms) -> Self {
        Self {
            terms: terms.clone(),
            findings: SearchFindings {
                found: terms.found_in_any_message(),
                sent: None,
            },
            has_date: false,
            addresses_size: 0,
            is_in_top_header: true,
            body: None,
            header_window: Window::default(),
            body_window: Window::default(),
            preamble: None,
        }
    }

    /// Searches the text that was decoded since the last call.
    fn search_windows(&mut self) {
        let found = &mut self.findings.found;
        self.header_window.search(self.terms.in_headers(), found);
        self.body_window.search(self.terms.in_bodies(), found);
        if let Some(Preamble { window, found }) = &mut self.preamble {
            window.search(self.terms.in_bodies(), found);
        }
    }

    fn read_top_field(&mut self, field: FieldPiece<'_>) {
        if field.name == b"date" && !std::mem::replace(&mut self.has_date, true) {
            self.findings.sent = sent_date::day(field.value);
        }

        let needles = self.terms.in_field(field.name);
        let found = &mut self.findings.found;
        if !needles.iter().any(|needle| needle.is_missing(found)) {
            return;
        }

        let mut window = Window::default();
        field_text::write_value(field, &mut window);

        // The search keys with these names refer to the envelope (RFC 3501 6.4.4).
        let has_addresses = matches!(field.name, b"from" | b"to" | b"cc" | b"bcc");
        if has_addresses && self.addresses_size < MAX_PARSED_ADDRESSES_SIZE {
            self.addresses_size = self.addresses_size.saturating_add(field.value.len());
            field_text::write_addresses(field, &mut window);
        }
        window.search(needles, found);
    }
}

impl Visitor for Searcher {
    /// A search keeps nothing of the parts that have ended.
    const MAX_PARTS: usize = usize::MAX;

    fn begin_part(&mut self, _: Position) {
        self.body = None;
        self.preamble = None;
    }

    fn field(&mut self, field: FieldPiece<'_>) {
        if self.is_in_top_header {
            self.read_top_field(field);
        }
        if !self.terms.in_headers().is_empty() {
            field_text::write_field(field, &mut self.header_window);
        }
    }

    fn begin_body(&mut self, _: Position, format: BodyFormat) {
        self.is_in_top_header = false;
        if self.terms.in_bodies().is_empty() {
            return;
        }

        if format.kind() == BodyKind::Multipart {
            self.body = BodyText::of(&BodyFormat::plain_text());
            self.preamble = Some(Preamble {
                window: Window::default(),
                found: self.findings.found.clone(),
            });
        } else {
            self.body = BodyText::of(&format);
        }
    }

    fn text(&mut self, text: &[u8]) {
        let preamble = self.preamble.as_mut().map(|preamble| &mut preamble.window);
        if let Some(body) = &mut self.body {
            body.feed(text, preamble.unwrap_or(&mut self.body_window));
        }
    }

    fn end_part(&mut self, _: Position) {
        let preamble = self.preamble.as_mut().map(|preamble| &mut preamble.window);
        if let Some(body) = self.body.take() {
            body.finish(preamble.unwrap_or(&mut self.body_window));
        }

        if let Some(mut preamble) = self.preamble.take() {
            preamble
                .window
                .search(self.terms.in_bodies(), &mut preamble.found);
            for (is_found, is_in_preamble) in self.findings.found.iter_mut().zip(preamble.found) {
                *is_found |= is_in_preamble;
            }
        }
    }
}
