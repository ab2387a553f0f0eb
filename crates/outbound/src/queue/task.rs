//! The background tasks that wait for their turn. `deliver/tasks.rs` runs them.

use cassmail_mail::{AccountId, Address, EntryId, RemoteReply, ReversePath};

use super::connections::ConnectionId;
use crate::abuse::sender_watch::Suspicion;

/// Background work that needs no open connection.
#[derive(Debug)]
pub(crate) enum Task {
    /// Open a connection for these entries.
    Open(ConnectionId, Vec<EntryId>),
    /// Hold the mail of this account, which has used this sender.
    HoldSender(AccountId, ReversePath, Suspicion),
    /// Suppress this address, which its server has rejected with this reply.
    Suppress(Address, RemoteReply),
}
