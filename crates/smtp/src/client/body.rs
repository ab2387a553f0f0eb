//! Sends the text of a message.

use bytes::Bytes;
use cassmail_wire::Stuffer;

use super::recipients::Recipients;

/// Octets that are written at once, at most.
const MAX_WRITE_SIZE: usize = 64 * 1024;

/// A message whose text is being sent.
#[derive(Debug)]
pub(super) struct Body {
    pub(super) recipients: Recipients,
    stuffer: Stuffer,
    /// The rest of the last piece.
    piece: Bytes,
    /// Octets since the last pause.
    written: usize,
}

/// The next step of sending.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyStep {
    /// Some text was written.
    Written,
    /// Much was written: send it, and see whether the server has refused the message already.
    Pause,
    /// The next piece is needed.
    NeedsPiece,
}

impl Body {
    pub(super) fn new(recipients: Recipients) -> Self {
        Self {
            recipients,
            stuffer: Stuffer::default(),
            piece: Bytes::new(),
            written: 0,
        }
    }

    /// Continues with the next piece.
    pub(super) fn supply(&mut self, piece: Bytes) {
        self.piece = piece;
    }

    /// Writes a portion of the text.
    pub(super) fn write(&mut self, output: &mut Vec<u8>) -> BodyStep {
        if self.written >= MAX_WRITE_SIZE {
            self.written = 0;
            return BodyStep::Pause;
        }
        if self.piece.is_empty() {
            return BodyStep::NeedsPiece;
        }
        let portion = self.piece.split_to(self.piece.len().min(MAX_WRITE_SIZE));
        self.stuffer.stuff(&portion, output);
        self.written = self.written.saturating_add(portion.len());
        BodyStep::Written
    }

    /// Writes the final dot.
    pub(super) fn finish(self, output: &mut Vec<u8>) -> Recipients {
        self.stuffer.finish(output);
        self.recipients
    }
}
