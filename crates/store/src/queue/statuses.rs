//! The statuses that the nodes of a shared store tell each other about their queues.

use crate::StoreFuture;

/// The statuses of all nodes, one for each. They are shown to administrators, and save attempts
/// that would fail; no mail is lost without them.
pub trait NodeStatuses: Send + Sync {
    /// Replaces the status of this node.
    ///
    /// *Promise*: the other nodes read it soon, and for some minutes, or as long as it is written
    /// again. *Retry*: harmless. *Cancel*: it may have happened.
    fn put_status(&self, status: Vec<u8>) -> StoreFuture<'_, ()>;

    /// Reads the statuses of the other nodes.
    ///
    /// *Promise*: each node that may have mail has one or is counted as missing; none is from a
    /// node whose queue another one has taken over. *Cancel*: harmless.
    fn other_statuses(&self) -> StoreFuture<'_, OtherStatuses>;
}

/// The statuses of the other nodes, as one node has read them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OtherStatuses {
    /// One encoded status for each node, always in the same order.
    pub statuses: Vec<Vec<u8>>,
    /// The number of nodes that may have mail and have written no status recently.
    pub missing: usize,
}
