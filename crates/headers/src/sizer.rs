//! Computes the size of a surrogate without keeping it.

use crate::filter::Surrogate;

/// Computes the size of a message's surrogate while the message comes in.
#[derive(Default)]
pub struct SurrogateSizer {
    surrogate: Surrogate,
    size: u64,
    /// The converted piece, of which only the length is used.
    scratch: Vec<u8>,
}

impl SurrogateSizer {
    /// Counts the next piece of the message.
    pub fn feed(&mut self, piece: &[u8]) {
        self.surrogate.feed(piece, &mut self.scratch);
        self.count();
    }

    /// The size, if the surrogate differs from the message.
    pub fn finish(mut self) -> Option<u64> {
        let size = self.total();
        self.surrogate.has_changed().then_some(size)
    }

    /// Ends the message, and returns the size even if nothing was changed.
    pub fn total(&mut self) -> u64 {
        self.surrogate.finish(&mut self.scratch);
        self.count();
        self.size
    }

    fn count(&mut self) {
        self.size = self.size.saturating_add(self.scratch.len() as u64);
        self.scratch.clear();
    }
}
