//! Computes the digests of messages on a POP3 server, whose unique IDs do not identify them.

use std::collections::{BTreeMap, HashMap};

use cassmail_formats::{Digester, MessageDigest};
use cassmail_mail::Uidl;

/// Reads the messages of a session, and stores none of them.
#[derive(Default)]
pub struct Verification {
    unique_ids: Vec<Uidl>,
    digester: Box<Digester>,
    digests: ServerDigests,
}

/// The result of a [`Verification`], by unique IDs.
#[derive(Debug, Default)]
pub struct ServerDigests {
    /// The digests of the messages that were read.
    pub found: HashMap<Uidl, MessageDigest>,
    /// The messages that the server has refused, with its replies.
    pub refused: BTreeMap<Uidl, String>,
}

impl Verification {
    /// Begins with all unique IDs of the mailbox, in its order.
    pub fn new(unique_ids: Vec<Uidl>) -> Self {
        Self {
            unique_ids,
            ..Self::default()
        }
    }

    /// Adds a piece of the current message.
    pub fn feed(&mut self, piece: &[u8]) {
        self.digester.feed(piece);
    }

    /// Ends the message at this place, which the server may have refused with a reply.
    pub fn end_message(&mut self, place: usize, result: Result<(), String>) {
        let unique_id = self.unique_ids[place].clone();
        let digest = std::mem::take(&mut *self.digester).finish();
        if let Err(reply) = result {
            self.digests.refused.insert(unique_id, reply);
        } else {
            self.digests.found.insert(unique_id, digest);
        }
    }

    /// The digests of the messages that have ended.
    pub fn finish(self) -> ServerDigests {
        self.digests
    }
}
