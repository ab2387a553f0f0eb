//! The events of a message trace, and the keys to search them.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use cassmail_mail::{
    AccountId, Address, MessageId, MessageIdError, RejectReason, ReversePath, UnixTime,
};
use xxhash_rust::xxh3::xxh3_64;

use crate::sets::SenderPattern;

/// The id of an event: of the same kind as message ids, and sorted by time like them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EventId(pub MessageId);

impl EventId {
    /// When it happened.
    pub fn at(self) -> UnixTime {
        self.0.minted_at()
    }
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for EventId {
    type Err = MessageIdError;

    fn from_str(text: &str) -> Result<Self, MessageIdError> {
        text.parse().map(Self)
    }
}

/// An event in the message trace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TraceEvent {
    /// The id, which contains the time.
    pub id: EventId,
    /// The host name of the node.
    pub node: String,
    /// The number of the session in the logs; none for an action of the server itself.
    pub session: Option<u64>,
    /// The IP address of the peer.
    pub source: Option<IpAddr>,
    /// What happened.
    pub kind: EventKind,
}

/// All kinds of events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EventKind {
    /// A message was accepted and is durable.
    Accepted(Box<AcceptedMessage>),
    /// A command was refused, and with it a recipient, a message or a session.
    Refused(Box<RefusedCommand>),
    /// A message was completely sent to its owner.
    Retrieved {
        /// The message.
        of: MailboxMessage,
        /// The size of the message in bytes.
        octets: u64,
    },
    /// Messages were removed from a maildrop.
    Removed {
        /// The messages, all of one account.
        messages: Vec<MessageId>,
        /// The account.
        account: AccountId,
        /// The account's address.
        user: Address,
        /// Why they were removed.
        by: RemovedBy,
    },
    /// Their owner has moved messages to another folder. Its name is not kept: the trace would
    /// outlive it.
    Moved {
        /// The IDs under which the messages first arrived, all of one account.
        messages: Vec<MessageId>,
        /// The account.
        account: AccountId,
        /// The account's address.
        user: Address,
    },
    /// Messages of another server were imported into a mailbox.
    Imported {
        /// Their number.
        messages: u64,
        /// The account.
        account: AccountId,
        /// The account's address.
        user: Address,
    },
    /// Another server has accepted a message.
    Sent(Box<RemoteAttempt>),
    /// An attempt to send a message failed for now.
    Deferred(Box<RemoteAttempt>),
    /// A message failed for good.
    Failed(Box<RemoteAttempt>),
    /// The sender of a message was told that it failed, still waits, or has arrived.
    Notified(Box<SenderNotice>),
}

/// An attempt to send a message to recipients at another server, with one reply for all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteAttempt {
    /// The message.
    pub message: MessageId,
    /// The sender of the message.
    pub reverse_path: ReversePath,
    /// The recipients.
    pub recipients: Vec<Address>,
    /// The server that was asked, with its address; empty if there was none.
    pub server: String,
    /// The reply of the server, or why there was none.
    pub reply: String,
    /// When it is tried again.
    pub next_at: Option<UnixTime>,
    /// The address here that has forwarded the message.
    pub alias: Option<Address>,
    /// The sender for whom `reverse_path` stands, if that is an SRS address.
    pub original_sender: Option<Address>,
}

/// What is known about a message besides its envelope.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MessageDetails {
    /// The address in `From`, if the sender was checked or is a user.
    pub author: Option<Address>,
    /// The account of the user who has sent it, which stays the same when it is renamed.
    pub sent_by: Option<AccountId>,
    /// The accounts for which it was marked or refused, by whichever address.
    pub affected: Vec<AffectedAccount>,
    /// The IDs of its additional copies. Each has events of its own.
    pub copies: Vec<MessageId>,
    /// The ID that the sender got, if this is an additional copy.
    pub copy_of: Option<MessageId>,
}

/// An account for which a message was marked or refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AffectedAccount {
    /// The account.
    pub account: AccountId,
    /// The sender whom its user could have allowed, to get the message without a mark.
    pub remedy: Option<SenderPattern>,
}

/// A report to the sender of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SenderNotice {
    /// The message that the report is about.
    pub message: MessageId,
    /// The report, which is a message itself.
    pub report: MessageId,
    /// The sender, who got it.
    pub reverse_path: ReversePath,
    /// The recipients that it is about.
    pub recipients: Vec<Address>,
    /// Whether it is a vacation reply, and not a delivery report.
    pub is_vacation: bool,
}

/// A message in the maildrop of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailboxMessage {
    /// The message.
    pub message: MessageId,
    /// The account.
    pub account: AccountId,
    /// The address of that account.
    pub user: Address,
}

/// The reason for a removal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemovedBy {
    /// The owner removed it with QUIT or EXPUNGE.
    Owner,
    /// Retention removed it.
    Retention,
    /// An administrator; which one, the audit log says.
    Administrator,
}

/// An accepted message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcceptedMessage {
    /// The message's id, which its sender got with the 250.
    pub message: MessageId,
    /// Details of the SMTP session.
    pub smtp_details: SmtpDetails,
    /// The account that had logged in.
    pub user: Option<Address>,
    /// The sender, to which bounces go.
    pub reverse_path: ReversePath,
    /// The message's size in bytes, as received.
    pub size: u64,
    /// The value of its header `Message-ID`, without the angle brackets.
    pub header_id: Option<String>,
    /// The accepted recipients, with the accounts that they deliver to.
    pub recipients: Vec<ResolvedRecipient>,
    /// The results of the checks of its sender and what was decided, such as `spf=pass ...`.
    pub checks: Vec<String>,
    /// None in the events of versions before 0.4.
    pub details: Option<MessageDetails>,
}

/// Details of an SMTP session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SmtpDetails {
    /// The name in EHLO or HELO.
    pub helo: String,
    /// The keyword of RFC 3848, such as `ESMTPS`.
    pub with: String,
    /// The TLS version, if TLS was on.
    pub tls: Option<String>,
}

/// A recipient and the accounts that it delivers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResolvedRecipient {
    /// The address from RCPT; none is `<Postmaster>` without a domain.
    pub named: Option<Address>,
    /// The accounts that it delivers to.
    pub accounts: Vec<AccountId>,
    /// Further accounts, which got a copy as deputies of these.
    pub copies: Vec<AccountId>,
    /// The accounts behind the address that forward their mail, and keep none.
    pub forwarders: Vec<AccountId>,
}

impl ResolvedRecipient {
    /// All accounts that got the message, with those that got a copy.
    pub fn receivers(&self) -> impl Iterator<Item = AccountId> {
        self.accounts.iter().chain(&self.copies).copied()
    }
}

/// A refused command and the reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedCommand {
    /// The command, such as `RCPT`.
    pub command: String,
    /// The id that the message would have had, if one was begun.
    pub message: Option<MessageId>,
    /// The account that had logged in.
    pub user: Option<Address>,
    /// The sender, if one was given.
    pub reverse_path: Option<ReversePath>,
    /// Recipients that were accepted before, at most a few.
    pub recipients: Vec<Address>,
    /// The subject of the refusal, as the log shows it.
    pub about: Option<String>,
    /// The subject of the refusal as an address, if it is one.
    pub recipient: Option<Address>,
    /// The reply.
    pub reply: String,
    /// The reason.
    pub reason: RejectReason,
    /// As in [`AcceptedMessage`], if a message was refused.
    pub checks: Vec<String>,
    /// None in the events of versions before 0.4.
    pub details: Option<MessageDetails>,
}

/// A key by which events are found.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum TraceKey {
    /// A message's id.
    Message(MessageId),
    /// An address of a sender, a recipient or an account that fetched mail; case does not matter.
    Address(Address),
    /// An account that a message was delivered to, by any address.
    Account(AccountId),
    /// The value of a header `Message-ID`, without angle brackets.
    HeaderId(String),
    /// The first address of the peer's network, see [`TraceKey::source`].
    Source(IpAddr),
}

impl TraceKey {
    /// The network of an address: 24 bits of IPv4, 64 of IPv6.
    pub fn source(address: IpAddr) -> Self {
        Self::Source(match address {
            IpAddr::V4(v4) => Ipv4Addr::from(u32::from(v4) & 0xFFFF_FF00).into(),
            IpAddr::V6(v6) => Ipv6Addr::from(u128::from(v6) >> 64 << 64).into(),
        })
    }

    /// An address in lower case, as it is compared.
    pub fn address(address: &Address) -> Self {
        Self::Address(address.with_local(address.local().to_lowercase()))
    }

    /// A Message-ID without the spaces and brackets that people may type around it.
    pub fn header_id(text: &str) -> Self {
        let bare = text.trim().trim_start_matches('<').trim_end_matches('>');
        Self::HeaderId(bare.to_owned())
    }

    /// A short hash of the key: equal keys have equal digests, and most different ones do not.
    pub fn digest(&self) -> u32 {
        let (tag, octets) = match self {
            Self::Message(id) => (1, id.to_key().to_vec()),
            Self::Address(address) => (2, address.to_string().into_bytes()),
            Self::Account(id) => (3, id.to_key().to_vec()),
            Self::HeaderId(text) => (4, text.clone().into_bytes()),
            Self::Source(address) => (5, address.to_string().into_bytes()),
        };
        let hash = xxh3_64(&octets).wrapping_add(xxh3_64(&[tag]));
        u32::try_from(hash >> 32).unwrap_or_default()
    }
}

impl TraceEvent {
    /// When it happened.
    pub fn at(&self) -> UnixTime {
        self.id.at()
    }

    /// The keys by which it is found.
    pub fn keys(&self) -> Vec<TraceKey> {
        let mut keys: Vec<_> = self.source.map(TraceKey::source).into_iter().collect();
        match &self.kind {
            EventKind::Accepted(accepted) => accepted.put_keys(&mut keys),
            EventKind::Refused(refused) => refused.put_keys(&mut keys),
            EventKind::Retrieved { of, .. } => keys.extend([
                TraceKey::Message(of.message),
                TraceKey::Account(of.account),
                TraceKey::address(&of.user),
            ]),
            EventKind::Removed {
                messages,
                account,
                user,
                ..
            }
            | EventKind::Moved {
                messages,
                account,
                user,
            } => {
                keys.extend(messages.iter().copied().map(TraceKey::Message));
                keys.extend([TraceKey::Account(*account), TraceKey::address(user)]);
            }
            EventKind::Imported { account, user, .. } => {
                keys.extend([TraceKey::Account(*account), TraceKey::address(user)]);
            }
            EventKind::Sent(of) | EventKind::Deferred(of) | EventKind::Failed(of) => {
                keys.push(TraceKey::Message(of.message));
                put_path_keys(&mut keys, &of.reverse_path, &of.recipients);
                keys.extend(
                    of.alias
                        .iter()
                        .chain(&of.original_sender)
                        .map(TraceKey::address),
                );
            }
            EventKind::Notified(notice) => {
                keys.extend([notice.message, notice.report].map(TraceKey::Message));
                put_path_keys(&mut keys, &notice.reverse_path, &notice.recipients);
            }
        }
        if let Some(details) = self.details() {
            keys.extend(details.sent_by.map(TraceKey::Account));
            keys.extend(details.author.as_ref().map(TraceKey::address));
            keys.extend(
                details
                    .affected
                    .iter()
                    .map(|one| TraceKey::Account(one.account)),
            );
        }
        keys
    }

    /// The message that has come or gone by SMTP, or was meant to.
    pub fn transferred(&self) -> Option<MessageId> {
        match &self.kind {
            EventKind::Accepted(accepted) => Some(accepted.message),
            EventKind::Refused(refused) => refused.message,
            EventKind::Sent(of) | EventKind::Deferred(of) | EventKind::Failed(of) => {
                Some(of.message)
            }
            _ => None,
        }
    }

    /// The details of a message that was accepted or refused.
    pub fn details(&self) -> Option<&MessageDetails> {
        match &self.kind {
            EventKind::Accepted(accepted) => accepted.details.as_ref(),
            EventKind::Refused(refused) => refused.details.as_ref(),
            _ => None,
        }
    }

    /// Whether the event is found by this key.
    pub fn has(&self, key: &TraceKey) -> bool {
        self.keys().contains(key)
    }
}

impl AcceptedMessage {
    fn put_keys(&self, keys: &mut Vec<TraceKey>) {
        keys.push(TraceKey::Message(self.message));
        keys.extend(self.user.as_ref().map(TraceKey::address));
        keys.extend(sender(&self.reverse_path));
        keys.extend(self.header_id.clone().map(TraceKey::HeaderId));
        for recipient in &self.recipients {
            keys.extend(recipient.named.as_ref().map(TraceKey::address));
            keys.extend(recipient.receivers().map(TraceKey::Account));
            keys.extend(recipient.forwarders.iter().copied().map(TraceKey::Account));
        }
    }
}

impl RefusedCommand {
    fn put_keys(&self, keys: &mut Vec<TraceKey>) {
        keys.extend(self.message.map(TraceKey::Message));
        keys.extend(self.user.as_ref().map(TraceKey::address));
        keys.extend(self.reverse_path.as_ref().and_then(sender));
        keys.extend(self.recipients.iter().map(TraceKey::address));
        keys.extend(self.recipient.as_ref().map(TraceKey::address));
    }
}

fn put_path_keys(keys: &mut Vec<TraceKey>, from: &ReversePath, recipients: &[Address]) {
    keys.extend(sender(from));
    keys.extend(recipients.iter().map(TraceKey::address));
}

fn sender(path: &ReversePath) -> Option<TraceKey> {
    match path {
        ReversePath::Null => None,
        ReversePath::Mailbox(address) => Some(TraceKey::address(address)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_is_found_by_its_network() {
        let key = |text: &str| TraceKey::source(text.parse().unwrap());
        assert_eq!(key("192.0.2.77"), key("192.0.2.1"));
        assert_ne!(key("192.0.2.77"), key("192.0.3.77"));
        assert_eq!(key("2001:db8::1:2:3:4"), key("2001:db8::"));
        assert_ne!(key("2001:db8:0:1::1"), key("2001:db8::1"));
    }

    #[test]
    fn addresses_and_message_ids_are_found_as_people_type_them() {
        let key = |text: &str| TraceKey::address(&text.parse().unwrap());
        assert_eq!(key("Bob@Example.org"), key("bob@example.org"));
        let bare = TraceKey::HeaderId("x@y".to_owned());
        for text in ["x@y", "<x@y>", " <x@y> "] {
            assert_eq!(TraceKey::header_id(text), bare);
        }
    }
}
