//! Retrieves messages, with several commands in flight if the server allows that.

use std::collections::VecDeque;

use cassmail_wire::{BareLf, Lines, TextStep, Unstuffer};

/// The octets of a piece, at most.
const MAX_PIECE_SIZE: usize = 64 * 1024;

/// The messages that are still needed.
#[derive(Debug)]
pub(super) struct Retrieval {
    needed: VecDeque<u32>,
    /// The number of commands without a complete reply.
    in_flight: usize,
    /// The most there may be (RFC 2449 6.6).
    window: usize,
    text: Option<Text>,
}

/// The text of the current message.
#[derive(Debug)]
enum Text {
    Arriving(Unstuffer),
    Complete,
}

/// The next thing that the server has sent of a message.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum TextPart {
    Piece(Vec<u8>),
    End,
    /// More has to arrive.
    None,
}

impl Retrieval {
    pub(super) fn new(needed: Vec<u32>, window: usize) -> Self {
        Self {
            needed: needed.into(),
            in_flight: 0,
            window,
            text: None,
        }
    }

    /// Sends as many commands as may be in flight; false if everything has arrived.
    pub(super) fn request(&mut self, output: &mut Vec<u8>) -> bool {
        while self.in_flight < self.window
            && let Some(number) = self.needed.pop_front()
        {
            output.extend_from_slice(format!("RETR {number}\r\n").as_bytes());
            self.in_flight = self.in_flight.saturating_add(1);
        }
        self.in_flight > 0
    }

    /// Whether the text of a message is arriving, and no reply.
    pub(super) fn is_within_text(&self) -> bool {
        self.text.is_some()
    }

    pub(super) fn begin_text(&mut self) {
        self.text = Some(Text::Arriving(Unstuffer::new(BareLf::Keep)));
    }

    /// The current message is complete or was refused.
    pub(super) fn end_message(&mut self) {
        self.text = None;
        self.in_flight = self.in_flight.saturating_sub(1);
    }

    /// Reads on in the text of the current message.
    pub(super) fn read_text(&mut self, lines: &mut Lines) -> TextPart {
        let unstuffer = match &mut self.text {
            Some(Text::Arriving(unstuffer)) => unstuffer,
            Some(Text::Complete) => return TextPart::End,
            None => return TextPart::None,
        };
        let unread = lines.unread();
        let input = unread.get(..MAX_PIECE_SIZE).unwrap_or(unread);
        let mut piece = Vec::with_capacity(input.len());
        let used = match unstuffer.read(input, &mut piece) {
            TextStep::More => input.len(),
            TextStep::Ended(used) => {
                self.text = Some(Text::Complete);
                used
            }
        };
        lines.consume(used);
        match self.text {
            _ if !piece.is_empty() => TextPart::Piece(piece),
            Some(Text::Complete) => TextPart::End,
            // A dot or a CR may be held back.
            _ => TextPart::None,
        }
    }
}
