//! What a session has done, for its log line.

/// The counts of a session.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    /// Commands that were answered.
    pub commands: u64,
    /// Commands that were answered with NO or BAD.
    pub refused: u64,
    /// Messages of which any text was sent.
    pub fetched: u64,
    /// Messages that APPEND has stored.
    pub appended: u64,
    /// Messages that EXPUNGE and CLOSE have removed.
    pub removed: u64,
}

/// Adds to a count.
pub(crate) fn count(counter: &mut u64, more: usize) {
    *counter = counter.saturating_add(more as u64);
}
