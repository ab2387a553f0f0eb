//! Joins the lines of a header into fields (RFC 5322 2.2), in bounded memory.

use super::limits::{MAX_FIELD_SIZE, MAX_NAME_LENGTH};

/// Bytes at the end of a piece of a long field that the next piece repeats, so that a search finds
/// terms and encoded words across the cut.
const OVERLAP_SIZE: usize = 8 * 1024;

/// A field; or a piece of it, if it is longer than [`MAX_FIELD_SIZE`].
#[derive(Debug, Clone, Copy)]
pub(super) struct FieldPiece<'f> {
    /// The name in lower case; empty for a line that is no field.
    pub(super) name: &'f [u8],
    /// What follows the colon, with all line ends; all of a line that is no field.
    pub(super) value: &'f [u8],
    pub(super) is_first: bool,
    pub(super) is_last: bool,
}

/// The field that is being read.
#[derive(Debug, Default)]
pub(super) struct FieldBuffer {
    text: Vec<u8>,
    /// Where the value begins in `text`, once a piece of the field has been passed on.
    value_start: Option<usize>,
}

impl FieldBuffer {
    /// Takes a line or a piece of one, and passes on the fields that are complete by now.
    pub(super) fn feed(&mut self, line: &[u8], mut receive: impl FnMut(FieldPiece<'_>)) {
        if self.text.ends_with(b"\n") && !is_folded(line) {
            self.finish(&mut receive);
        }

        let mut rest = line;
        loop {
            let room = MAX_FIELD_SIZE.saturating_sub(self.text.len());
            let fitting = rest.split_off(..room.min(rest.len()));
            self.text.extend_from_slice(fitting.unwrap_or_default());
            if rest.is_empty() {
                return;
            }

            let value_start = self.pass_on(false, &mut receive);
            self.text.drain(value_start..MAX_FIELD_SIZE - OVERLAP_SIZE);
            self.value_start = Some(value_start);
        }
    }

    /// Whether the last line was the blank line that ends a header.
    pub(super) fn has_blank_line(&self) -> bool {
        is_blank(&self.text)
    }

    /// Passes on the last field, and empties the buffer.
    pub(super) fn finish(&mut self, mut receive: impl FnMut(FieldPiece<'_>)) {
        if !self.text.is_empty() && !self.has_blank_line() {
            self.pass_on(true, &mut receive);
        }
        self.text.clear();
        self.value_start = None;
    }

    /// Passes on the buffer, and returns where the value begins in it.
    fn pass_on(&mut self, is_last: bool, receive: &mut impl FnMut(FieldPiece<'_>)) -> usize {
        let value_start = self.value_start.unwrap_or_else(|| value_start(&self.text));
        if let Some((name, value)) = self.text.split_at_mut_checked(value_start) {
            name.make_ascii_lowercase();
            receive(FieldPiece {
                name: name.strip_suffix(b":").unwrap_or_default().trim_ascii_end(),
                value,
                is_first: self.value_start.is_none(),
                is_last,
            });
        }
        value_start
    }
}

/// Whether a line continues the previous field (RFC 5322 2.2.3).
pub(super) fn is_folded(line: &[u8]) -> bool {
    matches!(line.first(), Some(b' ' | b'\t'))
}

pub(super) fn is_blank(line: &[u8]) -> bool {
    matches!(line, b"\r\n" | b"\n")
}

/// The position after the colon; 0 if the first line has no name before a colon.
fn value_start(field: &[u8]) -> usize {
    match memchr::memchr2(b':', b'\n', field) {
        Some(end @ 1..=MAX_NAME_LENGTH) if field.get(end) == Some(&b':') => end.saturating_add(1),
        _ => 0,
    }
}
