//! Reads the lines of a message up to its end.

use std::io::{self, BufRead, Read as _};

use crate::header::MAX_HEADER_SIZE;

/// A longer line is read in pieces of this size in bytes, and is too long for a header.
const MAX_PIECE_SIZE: u64 = MAX_HEADER_SIZE as u64 + 4;

/// What ends a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum InputEnd {
    /// A line with a single dot, or the end of the input.
    #[default]
    Dot,
    /// Only the end of the input.
    EndOfFile,
    /// Only a line with a single dot; other lines lose a leading dot (RFC 5321 4.5.2).
    Smtp,
}

/// The lines of a message, with their line ends as they come.
#[derive(Debug)]
pub struct Lines<R> {
    input: R,
    end: InputEnd,
    is_at_line_start: bool,
    has_ended: bool,
}

impl<R: BufRead> Lines<R> {
    /// Reads no more of `input` than the message.
    pub fn new(input: R, end: InputEnd) -> Self {
        Self {
            input,
            end,
            is_at_line_start: true,
            has_ended: false,
        }
    }

    /// The next line, or a piece of a long one; none after the message.
    pub(crate) fn next_piece(&mut self) -> io::Result<Option<Vec<u8>>> {
        if self.has_ended {
            return Ok(None);
        }
        let mut piece = Vec::new();
        let mut input = self.input.by_ref().take(MAX_PIECE_SIZE);
        if input.read_until(b'\n', &mut piece)? == 0 && self.end == InputEnd::Smtp {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let begins_line = std::mem::replace(&mut self.is_at_line_start, piece.ends_with(b"\n"));
        self.has_ended = match (self.end, piece.as_slice()) {
            (_, b"") => true,
            (InputEnd::Dot | InputEnd::Smtp, b".\n" | b".\r\n") | (InputEnd::Dot, b".") => {
                begins_line
            }
            _ => false,
        };
        if begins_line && self.end == InputEnd::Smtp && piece.starts_with(b".") {
            piece.remove(0);
        }
        Ok((!self.has_ended).then_some(piece))
    }
}
