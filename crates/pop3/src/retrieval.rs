//! Writes a message to the client, for RETR and TOP.

use bytes::Bytes;
use cassmail_wire::Stuffer;

use crate::note::Note;
use crate::question::Question;
use crate::reply::Reply;
use crate::state::{State, Transaction};
use crate::tally::Tally;
use crate::top::TopFilter;

/// Octets of a piece that are written at once, at most.
const MAX_WRITE_SIZE: usize = 64 * 1024;

/// The requested message, and how much of it.
#[derive(Debug)]
pub(crate) struct BodyRequest {
    pub(crate) transaction: Transaction,
    pub(crate) number: usize,
    /// The size in the listing.
    pub(crate) listed: u64,
    pub(crate) part: RequestedPart,
}

/// How much of a message is requested.
#[derive(Debug)]
pub(crate) enum RequestedPart {
    /// RETR.
    Whole,
    /// TOP.
    Top(TopFilter),
}

/// An open message that is being written.
#[derive(Debug)]
pub(crate) struct Retrieval {
    request: BodyRequest,
    stuffer: Stuffer,
    supply: Supply,
    sent: u64,
}

/// What can be written next.
#[derive(Debug)]
enum Supply {
    /// Nothing: the next piece has to be requested.
    Wanting,
    /// The rest of a piece.
    Piece(Bytes),
    /// The end: there are no more pieces.
    Exhausted,
}

/// The result of writing a portion.
pub(crate) struct Written {
    pub(crate) next: State,
    pub(crate) question: Option<Question>,
    pub(crate) note: Option<Note>,
}

impl BodyRequest {
    /// The reply in front of the message.
    pub(crate) fn reply(&self) -> Reply {
        match self.part {
            RequestedPart::Whole => Reply::message_follows(self.listed),
            RequestedPart::Top(_) => Reply::top_follows(),
        }
    }
}

impl Retrieval {
    /// Begins with the first piece; none if the message is empty.
    pub(crate) fn begin(request: BodyRequest, first: Option<Bytes>) -> Self {
        let retrieval = Self {
            request,
            stuffer: Stuffer::default(),
            supply: Supply::Wanting,
            sent: 0,
        };
        retrieval.supplied(first)
    }

    /// Continues with the next piece; none at the end.
    pub(crate) fn supplied(self, piece: Option<Bytes>) -> Self {
        Self {
            supply: piece.map_or(Supply::Exhausted, Supply::Piece),
            ..self
        }
    }

    /// The log entry for a message that cannot be sent completely.
    pub(crate) fn broken_off(&self) -> Note {
        Note::BrokenOff {
            number: self.request.number,
            sent: self.sent,
        }
    }

    /// Writes a portion or the end, or asks for the next piece.
    pub(crate) fn write(mut self, output: &mut Vec<u8>, tally: &mut Tally) -> Written {
        match &mut self.supply {
            Supply::Exhausted => self.finish(output, tally),
            Supply::Wanting => Written {
                next: State::Retrieving(self),
                question: Some(Question::NextPiece),
                note: None,
            },
            Supply::Piece(piece) => {
                let portion = piece.split_to(piece.len().min(MAX_WRITE_SIZE));
                if piece.is_empty() {
                    self.supply = Supply::Wanting;
                }
                self.write_portion(&portion, output, tally)
            }
        }
    }

    fn write_portion(mut self, portion: &[u8], output: &mut Vec<u8>, tally: &mut Tally) -> Written {
        let count = match &mut self.request.part {
            RequestedPart::Whole => portion.len(),
            RequestedPart::Top(filter) => filter.feed(portion),
        };
        self.stuffer
            .stuff(portion.get(..count).unwrap_or(portion), output);
        let count = u64::try_from(count).unwrap_or(u64::MAX);
        self.sent = self.sent.saturating_add(count);
        tally.bytes = tally.bytes.saturating_add(count);
        match &self.request.part {
            RequestedPart::Top(filter) if filter.is_enough() => self.finish(output, tally),
            _ => Written {
                next: State::Retrieving(self),
                question: None,
                note: None,
            },
        }
    }

    /// Writes the terminator. If TOP did not need the whole message, the rest is closed unread.
    fn finish(self, output: &mut Vec<u8>, tally: &mut Tally) -> Written {
        self.stuffer.finish(output);
        let BodyRequest {
            transaction,
            number,
            listed,
            part,
        } = self.request;
        let is_whole = matches!(part, RequestedPart::Whole);
        let counter = if is_whole {
            &mut tally.retrieved
        } else {
            &mut tally.topped
        };
        *counter = counter.saturating_add(1);
        let note = (is_whole && self.sent != listed).then_some(Note::SizeDiffers {
            number,
            listed,
            sent: self.sent,
        });
        let (next, question) = match self.supply {
            Supply::Exhausted => (State::Transaction(transaction), None),
            _ => (State::ClosingBody(transaction), Some(Question::CloseBody)),
        };
        Written {
            next,
            question,
            note,
        }
    }
}
