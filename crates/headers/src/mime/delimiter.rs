//! Recognizes the lines between the parts of a multipart (RFC 2046 5.1.1).

use super::limits::MAX_BOUNDARY_LENGTH;

/// Bytes at the start of a line that decide whether it is a delimiter: a boundary, four hyphens
/// and the line end.
pub(super) const MAX_DELIMITER_LENGTH: usize = MAX_BOUNDARY_LENGTH + 6;

/// A line that ends a part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Delimiter {
    /// The number of parts around its multipart.
    pub(super) depth: usize,
    /// Whether it ends the last part of its multipart.
    pub(super) is_closing: bool,
}

impl Delimiter {
    /// Compares a line with the boundaries of the open parts, which come outermost first.
    ///
    /// A line only has to begin with a boundary (RFC 2046 5.1.1). Some programs extend the outer
    /// boundary to get an inner one, so the longest counts, and of equal ones the innermost.
    pub(super) fn find<'b>(
        line: &[u8],
        boundaries: impl DoubleEndedIterator<Item = (usize, &'b [u8])>,
    ) -> Option<Self> {
        let text = line.strip_prefix(b"--")?;

        let mut best: Option<(usize, &[u8])> = None;
        for (depth, boundary) in boundaries.rev() {
            let Some(rest) = text.strip_prefix(boundary) else {
                continue;
            };
            if best.is_none_or(|(_, shortest)| rest.len() < shortest.len()) {
                best = Some((depth, rest));
            }
            if matches!(rest.trim_ascii_end(), b"" | b"--") {
                break;
            }
        }

        best.map(|(depth, rest)| Self {
            depth,
            is_closing: rest.starts_with(b"--"),
        })
    }
}
