//! Selects fields of a header by name, for `HEADER.FIELDS` and `HEADER.FIELDS.NOT`
//! (RFC 3501 6.4.5).

use std::cmp::Ordering;
use std::sync::Arc;

use super::field_buffer::{is_blank, is_folded};
use super::limits::MAX_NAME_LENGTH;
use super::walker::take_through;

/// Copies some fields of one header unchanged, piece by piece. Names match in any case, and a line
/// without a name matches none. The blank line is copied if the header has one (RFC 3501 6.4.5).
///
/// ```
/// use cassmail_headers::mime::FieldFilter;
///
/// let mut filter = FieldFilter::only(&[b"subject".to_vec()]);
/// let mut output = Vec::new();
/// filter.feed(b"To: ann@example.org\r\nSubject: Hello\r\n\r\n", &mut output);
/// filter.finish(&mut output);
/// assert_eq!(output, b"Subject: Hello\r\n\r\n");
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldFilter {
    /// The listed names in lower case, sorted by [`compare_names`]. Clones share them.
    names: Arc<[Vec<u8>]>,
    copies_listed: bool,
    /// Whether the current field is copied.
    is_copying: bool,
    state: State,
    /// The start of a line, until its name is complete.
    name: Vec<u8>,
}

/// The position of the next byte in its line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Name,
    Value,
}

impl FieldFilter {
    /// Copies only the fields with these names.
    pub fn only(names: &[Vec<u8>]) -> Self {
        Self::new(names, true)
    }

    /// Copies everything but the fields with these names.
    pub fn except(names: &[Vec<u8>]) -> Self {
        Self::new(names, false)
    }

    fn new(names: &[Vec<u8>], copies_listed: bool) -> Self {
        let mut names: Vec<_> = names.iter().map(|name| name.to_ascii_lowercase()).collect();
        names.sort_by(|first, second| compare_names(first, second));
        names.dedup();
        Self {
            names: names.into(),
            copies_listed,
            is_copying: !copies_listed,
            state: State::Name,
            name: Vec::new(),
        }
    }

    /// Takes the next piece of the header, and appends the selected bytes that are known by now.
    pub fn feed(&mut self, header_piece: &[u8], output: &mut Vec<u8>) {
        let mut rest = header_piece;
        while !rest.is_empty() {
            match self.state {
                State::Name => self.take_name(&mut rest, output),
                State::Value => self.take_value(&mut rest, output),
            }
        }
    }

    /// Ends the header: appends what is still buffered.
    pub fn finish(mut self, output: &mut Vec<u8>) {
        self.end_name(output);
    }

    /// The selected bytes of a whole header.
    pub(super) fn apply(mut self, header: &[u8]) -> Vec<u8> {
        let mut output = Vec::with_capacity(header.len());
        self.feed(header, &mut output);
        self.finish(&mut output);
        output
    }

    /// Whether the fields with this name in lower case are copied.
    pub(super) fn copies(&self, name: &[u8]) -> bool {
        self.is_listed(name) == self.copies_listed
    }

    fn is_listed(&self, name: &[u8]) -> bool {
        let found = self
            .names
            .binary_search_by(|listed| compare_names(listed, name));
        found.is_ok()
    }

    fn take_name(&mut self, rest: &mut &[u8], output: &mut Vec<u8>) {
        if self.name.is_empty() && is_folded(rest) {
            self.state = State::Value;
            return;
        }

        // The colon may follow a name of the maximum length.
        let last_allowed = MAX_NAME_LENGTH.saturating_sub(self.name.len());
        let allowed = rest.get(..=last_allowed);
        let end = memchr::memchr2(b':', b'\n', allowed.unwrap_or(rest));
        let end = end.or(allowed.map(|_| last_allowed));

        self.name.extend_from_slice(take_through(rest, end));
        if end.is_some() {
            self.end_name(output);
        }
    }

    fn end_name(&mut self, output: &mut Vec<u8>) {
        let name = self.name.strip_suffix(b":").map(<[u8]>::trim_ascii_end);
        let is_listed = name.is_some_and(|name| self.is_listed(name));
        self.is_copying = is_listed == self.copies_listed || is_blank(&self.name);
        if self.is_copying {
            output.extend_from_slice(&self.name);
        }

        if !self.name.ends_with(b"\n") {
            self.state = State::Value;
        }
        self.name.clear();
    }

    fn take_value(&mut self, rest: &mut &[u8], output: &mut Vec<u8>) {
        let line_feed = memchr::memchr(b'\n', rest);
        let line = take_through(rest, line_feed);
        if self.is_copying {
            output.extend_from_slice(line);
        }
        if line_feed.is_some() {
            self.state = State::Name;
        }
    }
}

/// Orders a name in lower case and one in any case. Most differ in their lengths.
fn compare_names(listed: &[u8], name: &[u8]) -> Ordering {
    let by_letters = || {
        listed
            .iter()
            .copied()
            .cmp(name.iter().map(u8::to_ascii_lowercase))
    };
    listed.len().cmp(&name.len()).then_with(by_letters)
}
