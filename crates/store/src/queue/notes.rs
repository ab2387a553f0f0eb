//! What the nodes that share a store tell each other about their queues.

use crate::StoreFuture;

/// The notes of all nodes, one for each. They are shown, and save attempts that would fail; nothing
/// is lost without them.
pub trait NodeStatuses: Send + Sync {
    /// Replaces the note of this node.
    ///
    /// *Promise*: the other nodes read it soon, and for some minutes, or as long as it is written
    /// again. *Retry*: harmless. *Cancel*: it may have happened.
    fn put_note(&self, note: Vec<u8>) -> StoreFuture<'_, ()>;

    /// Reads the notes of the other nodes.
    ///
    /// *Promise*: each node that may have mail has one or is counted as missing; none is from a
    /// node whose queue another one has taken over. *Cancel*: harmless.
    fn other_notes(&self) -> StoreFuture<'_, OtherStatuses>;
}

/// What a node knows of the others.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OtherStatuses {
    /// Their notes, always in the same order.
    pub notes: Vec<Vec<u8>>,
    /// The number of nodes that may have mail and have written no note lately.
    pub missing: usize,
}
