//! Finds where a command ends. A command is one line, or several with a literal between each two
//! (RFC 3501 2.2.1, 4.3).
//!
//! The bytes of a literal are never taken for a command, also if their command is refused: they
//! may be a message from a stranger.

use bytes::Bytes;
use cassmail_wire::Lines;

/// The announcement at the end of a line that a literal follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Literal {
    pub(crate) size: u64,
    /// Whether the client waits for a continuation; not after `{5+}` (RFC 7888 3).
    pub(crate) is_synchronizing: bool,
}

/// How far a command has arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Framing {
    /// More input is needed.
    Incomplete,
    /// The command is complete.
    Complete,
    /// A line has ended with the announcement of a literal.
    Literal(Literal),
    /// The command is longer than the limit.
    TooLong,
}

/// The input of a session.
#[derive(Default)]
pub(crate) struct Input {
    buffer: Lines,
    /// How much of the buffer is known to belong to the command; beyond its end during a literal.
    scanned: usize,
    /// Where the last line of the command begins.
    line_start: usize,
    /// The number of literals that the command has so far.
    literals: usize,
    /// What remains of a refused command.
    refused: Option<Refused>,
}

enum Refused {
    Line(LineEnd),
    /// The bytes that remain of a literal.
    Literal(u64),
}

impl Input {
    pub(crate) fn receive(&mut self, bytes: &[u8]) {
        self.buffer.receive(bytes);
    }

    /// Forgets all input.
    pub(crate) fn clear(&mut self) {
        self.buffer.clear();
        self.begin_command();
        self.refused = None;
    }

    pub(crate) fn buffered(&self) -> usize {
        self.buffer.buffered()
    }

    /// Discards what has arrived of a refused command, and returns the input after it.
    pub(crate) fn unread(&mut self) -> &[u8] {
        while let Some(refused) = &mut self.refused
            && !self.buffer.unread().is_empty()
        {
            let (count, rest) = refused.discard(self.buffer.unread());
            self.buffer.consume(count);
            self.refused = rest;
        }
        self.buffer.unread()
    }

    /// Looks for the end of the command's next line. Unless the result is `Incomplete`, the caller
    /// has to accept the literal, or to finish or refuse the command.
    pub(crate) fn frame(&mut self, limit: usize) -> Framing {
        let scanned = self.scanned;
        let Some(rest) = self.unread().get(scanned..) else {
            return Framing::Incomplete;
        };

        let line_end = memchr::memchr(b'\n', rest);
        let count = line_end.map_or(rest.len(), |at| at.saturating_add(1));
        self.scanned = scanned.saturating_add(count);
        if self.scanned > limit {
            return Framing::TooLong;
        }
        if line_end.is_none() {
            return Framing::Incomplete;
        }

        let line = self.text().get(self.line_start..).unwrap_or_default();
        announced_literal(line).map_or(Framing::Complete, Framing::Literal)
    }

    /// The command as far as it is framed, with its line ends.
    pub(crate) fn text(&self) -> &[u8] {
        self.buffer.unread().get(..self.scanned).unwrap_or_default()
    }

    /// The number of literals that the command has so far.
    pub(crate) fn literals(&self) -> usize {
        self.literals
    }

    /// Makes the announced literal a part of the command. False if that would exceed the limit.
    pub(crate) fn accept_literal(&mut self, literal: Literal, limit: usize) -> bool {
        let size = usize::try_from(literal.size).unwrap_or(usize::MAX);
        let end = self.scanned.saturating_add(size);
        if end > limit {
            return false;
        }

        self.scanned = end;
        self.line_start = end;
        self.literals = self.literals.saturating_add(1);
        true
    }

    /// Drops the framed text. If it announces a literal, [`Input::take_bytes`] has to take that.
    pub(crate) fn finish(&mut self) {
        self.buffer.consume(self.scanned);
        self.begin_command();
    }

    /// Drops the command, also the part that the client sends without waiting for an answer.
    pub(crate) fn refuse(&mut self) {
        self.buffer.consume(self.line_start);
        self.begin_command();
        self.refused = Some(Refused::Line(LineEnd::Text));
    }

    /// Takes at most `max_size` bytes of a literal that is not kept with its command.
    pub(crate) fn take_bytes(&mut self, max_size: u64) -> Bytes {
        let unread = self.buffer.unread();
        let piece = Bytes::copy_from_slice(first_bytes(unread, max_size));
        self.buffer.consume(piece.len());
        piece
    }

    fn begin_command(&mut self) {
        self.scanned = 0;
        self.line_start = 0;
        self.literals = 0;
    }
}

impl Refused {
    /// Returns how many of these bytes belong to the refused command, and what remains of it.
    fn discard(&mut self, bytes: &[u8]) -> (usize, Option<Self>) {
        match *self {
            Self::Literal(size) => {
                let count = first_bytes(bytes, size).len();
                let rest = match size.saturating_sub(count as u64) {
                    0 => Self::Line(LineEnd::Text),
                    size => Self::Literal(size),
                };
                (count, Some(rest))
            }
            Self::Line(end) => {
                let text = bytes.split(|&byte| byte == b'\n').next().unwrap_or(bytes);
                let end = end.after(text);
                if text.len() == bytes.len() {
                    return (text.len(), Some(Self::Line(end)));
                }

                // The client sends a synchronizing literal only when it is asked to.
                let literal = end.literal().filter(|literal| !literal.is_synchronizing);
                let rest = literal.map(|literal| Self::Literal(literal.size));
                (text.len().saturating_add(1), rest)
            }
        }
    }
}

fn first_bytes(bytes: &[u8], count: u64) -> &[u8] {
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    bytes.get(..count).unwrap_or(bytes)
}

fn announced_literal(line: &[u8]) -> Option<Literal> {
    let line = line.strip_suffix(b"\n")?;
    let announcement = line.get(memchr::memrchr(b'{', line)?..)?;
    LineEnd::Text.after(announcement).literal()
}

/// How much of the announcement of a literal a line has at its end so far. It needs no buffer, so
/// it also works for a line that is too long to keep.
#[derive(Debug, Clone, Copy)]
enum LineEnd {
    Text,
    Brace,
    Size(u64),
    Plus(u64),
    Announcement(Literal),
}

impl LineEnd {
    fn after(self, bytes: &[u8]) -> Self {
        bytes.iter().fold(self, |end, &byte| end.after_byte(byte))
    }

    fn after_byte(self, byte: u8) -> Self {
        let digit = u64::from(byte.wrapping_sub(b'0'));
        let announcement = |size, is_synchronizing| {
            Self::Announcement(Literal {
                size,
                is_synchronizing,
            })
        };

        match (self, byte) {
            (_, b'{') => Self::Brace,
            (Self::Brace, b'0'..=b'9') => Self::Size(digit),
            (Self::Size(size), b'0'..=b'9') => {
                Self::Size(size.saturating_mul(10).saturating_add(digit))
            }
            (Self::Size(size), b'+') => Self::Plus(size),
            (Self::Size(size), b'}') => announcement(size, true),
            (Self::Plus(size), b'}') => announcement(size, false),
            (Self::Announcement(_), b'\r') => self,
            _ => Self::Text,
        }
    }

    fn literal(self) -> Option<Literal> {
        match self {
            Self::Announcement(literal) => Some(literal),
            Self::Text | Self::Brace | Self::Size(_) | Self::Plus(_) => None,
        }
    }
}
