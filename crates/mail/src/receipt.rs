//! Receipts: without one, no reply can confirm that mail is stored or removed.
//!
//! The reply 250 to a message needs a [`Stored`], the +OK to QUIT a [`Removed`]. Only stores create
//! them: `cargo xtask check` searches for the two constructors and fails if other code calls them.
//! To audit this guarantee, search for `asserted_durable` and `asserted_removed`.

use crate::MessageId;

/// The message is as durable as the store guarantees, and listed for every owner.
#[derive(Debug, PartialEq, Eq)]
#[must_use = "a stored message must be acknowledged"]
pub struct Stored {
    id: MessageId,
}

impl Stored {
    /// Asserts that the message is durable and listed. For stores only.
    pub fn asserted_durable(id: MessageId) -> Self {
        Self { id }
    }

    /// The ID of the message.
    pub fn id(&self) -> MessageId {
        self.id
    }
}

/// The messages are removed permanently: no crash restores them.
#[derive(Debug, PartialEq, Eq)]
#[must_use = "a removal must be acknowledged"]
pub struct Removed {
    count: usize,
}

impl Removed {
    /// Asserts that the removal is durable. For stores only.
    pub fn asserted_removed(count: usize) -> Self {
        Self { count }
    }

    /// The number of messages that were to be removed.
    pub fn count(&self) -> usize {
        self.count
    }
}
