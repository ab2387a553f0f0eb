//! The envelope: the sender and the owners of a message.

use std::fmt;

use crate::{Address, Attributes, FolderKey, RemoteDelivery, Uidl, UnixTime};

/// The address for reports about a message (RFC 5321 4.1.1.2); null for reports themselves.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ReversePath {
    /// `<>`: a report, which must never cause another report.
    Null,
    /// The sender's address.
    Mailbox(Address),
}

impl fmt::Display for ReversePath {
    /// Writes the path in its angle brackets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("<>"),
            Self::Mailbox(address) => write!(f, "<{address}>"),
        }
    }
}

/// One mail folder that owns a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    /// The folder that lists the message.
    pub folder: FolderKey,
    /// The recipient as the sender named it. The message is sent with a `Delivered-To` line for it,
    /// which counts in the size. None for imported messages, which are complete already.
    pub recipient: Option<Address>,
    /// The unique ID from another server, if the message was imported.
    pub uidl: Option<Uidl>,
    /// The flags and the date with which the folder gets the message.
    pub attributes: Attributes,
}

/// A message to commit: these mail folders will own it, and these servers will get it.
///
/// Each folder occurs once (after alias expansion, with the first recipient that led to it).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delivery {
    /// For salvage and the message trace; the `Return-Path` line is already part of the body.
    pub reverse_path: ReversePath,
    /// When the message was accepted.
    pub received_at: UnixTime,
    /// The octets of the body's surrogate (RFC 6858), if it differs from the body: the message is
    /// internationalized mail and needs one for clients that read only ASCII headers.
    pub surrogate_size: Option<u64>,
    /// The mail folders that own it.
    pub owners: Vec<Owner>,
    /// Its recipients at other servers. Without any, there is at least one owner.
    pub remote: Option<Box<RemoteDelivery>>,
}
