//! Copies the header of a message while the message passes, so that a DSN can return it.

/// Maximum bytes of a header that a DSN returns.
const MAX_HEADER_SIZE: usize = 32 * 1024;

/// The header of a message that is fed in pieces, without the empty line after it. Of a header that
/// is too long, the first lines are kept.
#[derive(Debug, Default)]
pub struct HeaderCopy {
    buffered: Vec<u8>,
    is_complete: bool,
}

impl HeaderCopy {
    /// Feeds the next piece; returns whether more are needed.
    pub fn feed(&mut self, piece: &[u8]) -> bool {
        if self.is_complete {
            return false;
        }
        self.buffered.extend_from_slice(piece);
        let end = header_end(&self.buffered);
        if end.is_some() || self.buffered.len() >= MAX_HEADER_SIZE {
            self.end(end);
        }
        !self.is_complete
    }

    /// The bytes in memory.
    pub fn buffered(&self) -> usize {
        self.buffered.len()
    }

    /// Returns the header, as far as it was fed.
    pub fn finish(mut self) -> Vec<u8> {
        if !self.is_complete {
            self.end(None);
        }
        self.buffered
    }

    fn end(&mut self, end: Option<usize>) {
        let end = end.filter(|end| *end <= MAX_HEADER_SIZE);
        let end = end.unwrap_or_else(|| last_line(&self.buffered));
        self.buffered.truncate(end);
        self.is_complete = true;
    }
}

/// Where the header of a message ends, without the empty line.
fn header_end(message: &[u8]) -> Option<usize> {
    if message.starts_with(b"\r\n") {
        return Some(0);
    }
    let empty = memchr::memmem::find(message, b"\r\n\r\n");
    empty.map(|line_end| line_end + 2)
}

/// Where the last whole line within [`MAX_HEADER_SIZE`] ends.
fn last_line(header: &[u8]) -> usize {
    let kept = &header[..header.len().min(MAX_HEADER_SIZE)];
    memchr::memrchr(b'\n', kept).map_or(0, |end| end + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(pieces: &[&[u8]]) -> Vec<u8> {
        let mut copy = HeaderCopy::default();
        for piece in pieces {
            copy.feed(piece);
        }
        copy.finish()
    }

    #[test]
    fn a_header_ends_at_the_empty_line_in_every_cut() {
        const MESSAGE: &[u8] = b"A: b\r\nC: d\r\n\r\nE: text\r\n\r\n";
        for cut in 0..MESSAGE.len() {
            assert_eq!(
                copy(&[&MESSAGE[..cut], &MESSAGE[cut..]]),
                b"A: b\r\nC: d\r\n"
            );
        }
        assert_eq!(copy(&[b"\r\ntext"]), b"");
    }

    #[test]
    fn a_header_that_does_not_end_is_cut_between_lines() {
        assert_eq!(copy(&[b"A: b\r\nC: d"]), b"A: b\r\n");
        let line = [&b"A: "[..], &[b'x'; 997], b"\r\n"].concat();
        let lines = vec![&line[..]; 50];
        assert_eq!(
            copy(&lines).len(),
            MAX_HEADER_SIZE / line.len() * line.len()
        );
        let mut endless = HeaderCopy::default();
        assert!(endless.feed(b"A"));
        assert!(!endless.feed(&vec![b'x'; MAX_HEADER_SIZE]));
        assert!(endless.finish().is_empty());
    }
}
