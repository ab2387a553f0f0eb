//! The questions that an SMTP session asks its handler, and their answers.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use cassmail_mail::{Address, Domain, LocalPart, MailOptions, RcptOptions, ReversePath, Stored};
use cassmail_wire::TlsParameters;
use cassmail_wire::sasl::scram::ScramStart;
use cassmail_wire::sasl::{LoginAttempt, LoginSuccess};

pub use cassmail_wire::sasl::LoginRefusal;

use super::future_release::Hold;

/// What the session asks its handler. Only one question is open at a time, so replies keep their
/// order and pipelined commands wait. This is the complete list.
#[derive(Debug, PartialEq, Eq)]
pub enum Question {
    /// What are the parameters of a SCRAM exchange for this user name? Answer:
    /// [`Answer::StartScram`].
    StartScram(String),
    /// Is this login attempt correct? Answer: [`Answer::LogIn`].
    LogIn(LoginAttempt),
    /// May this sender begin a transaction? Answer: [`Answer::Sender`]. An earlier open transaction
    /// has ended.
    Sender(Sender),
    /// Does this server accept this recipient? Answer: [`Answer::Recipient`]. If so, the recipient
    /// belongs to the transaction from now on, with what the sender asks for about it.
    Recipient(Recipient, RcptOptions),
    /// The message text will follow: is there room? Answer: [`Answer::Begin`].
    Begin(Hop),
    /// The text is complete and was passed on: make the message durable for all recipients. Answer:
    /// [`Answer::Commit`].
    Commit,
    /// The text is complete, and each recipient gets a reply (RFC 2033 4.2): make the message
    /// durable for all that still exist. Answer: [`Answer::CommitEach`].
    CommitEach,
    /// The transaction ended without a commit (RSET, a refused text): discard it. Answer:
    /// [`Answer::Forgotten`].
    Forget,
}

/// The sender and parameters of MAIL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sender {
    /// The address for delivery reports.
    pub reverse_path: ReversePath,
    /// The announced size (RFC 1870), in octets.
    pub size: Option<u64>,
    /// Whether addresses and header may contain UTF-8 (RFC 6531).
    pub smtputf8: bool,
    /// Whether every further hop has to use TLS (RFC 8689 4.1); clients that read the mailbox are
    /// not affected (RFC 8689 4.4).
    pub require_tls: bool,
    /// What the sender asks for besides the delivery.
    pub options: MailOptions,
    /// When the message is to be released, if not at once.
    pub hold: Option<Hold>,
    /// The account that logged in during this session; none on the MX port.
    pub user: Option<Login>,
}

/// A logged-in account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    /// The account's address.
    pub address: Address,
}

impl fmt::Display for Recipient {
    /// Writes the path, for logs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mailbox(address) => write!(f, "<{address}>"),
            Self::Name(name) => write!(f, "<{name}>"),
            Self::Postmaster => f.write_str("<postmaster>"),
        }
    }
}

/// The recipient of RCPT.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recipient {
    /// A mailbox; a source route in front of it was ignored (RFC 5321 appendix C).
    Mailbox(Address),
    /// A name without a domain, as devices, scripts and some servers write it.
    Name(LocalPart),
    /// `<Postmaster>` without a domain (RFC 5321 4.5.1).
    Postmaster,
}

/// Facts about this hop for the `Received` header (RFC 5321 4.4).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hop {
    /// The name that the client gave: recorded, never trusted.
    pub helo: Helo,
    /// The `with` keyword of RFC 3848 and RFC 6531 4.3, such as `ESMTPSA`.
    pub with: &'static str,
    /// The result of the TLS handshake, if TLS is on.
    pub tls: Option<TlsParameters>,
}

/// The argument of EHLO or HELO.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Helo {
    /// A domain.
    Domain(Domain),
    /// An address literal.
    Literal(IpAddr),
    /// Any other name, which many clients send: at most 255 printable characters without spaces,
    /// parentheses and the like, so that it is safe in a header field.
    Other(String),
}

/// The handler's answers, in the order of the questions.
#[derive(Debug, PartialEq, Eq)]
pub enum Answer {
    /// To [`Question::StartScram`]; for an unknown name it looks the same.
    StartScram(Result<ScramStart, LoginRefusal>),
    /// To [`Question::LogIn`].
    LogIn(Result<(Login, LoginSuccess), LoginRefusal>),
    /// To [`Question::Sender`].
    Sender(Result<(), SenderRefusal>),
    /// To [`Question::Recipient`].
    Recipient(Result<(), RecipientRefusal>),
    /// To [`Question::Begin`].
    Begin(Result<(), BeginRefusal>),
    /// To [`Question::Commit`]. Only a store can create the receipt.
    Commit(Result<Stored, CommitRefusal>),
    /// To [`Question::CommitEach`].
    CommitEach(Committed),
    /// To [`Question::Forget`].
    Forgotten,
}

/// The result of a message for each recipient.
#[derive(Debug, PartialEq, Eq)]
pub struct Committed {
    /// For all recipients that are not in `refused`; has no meaning if all are.
    pub stored: Result<Stored, CommitRefusal>,
    /// Recipients that RCPT accepted, and that have been removed since or could not be checked
    /// again. The key is their number in the order in which they were accepted, from zero.
    pub refused: BTreeMap<usize, LateRefusal>,
}

/// A recipient that was refused after RCPT had accepted it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LateRefusal {
    /// The recipient as the client named it.
    pub recipient: Recipient,
    /// The reason.
    pub why: RecipientRefusal,
}

/// Why a sender may not begin a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SenderRefusal {
    /// The address does not belong to the logged-in account: 553 5.7.1.
    NotYours,
    /// Too many messages from this source or account: 450 4.7.1.
    TooMany,
    /// The message cannot be held back until that time: 501 5.5.4.
    BadRelease,
    /// No room for messages: 452 4.3.1.
    Full,
    /// An internal error: 451 4.3.0.
    Fault,
}

/// Why a recipient is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RecipientRefusal {
    /// The domain is hosted here, but has no such address: 550 5.1.1.
    Unknown,
    /// The domain is not hosted here, and this client may not relay: 550 5.7.1.
    NotLocal,
    /// The domain is not hosted here, but that of the sender is, who has not logged in: 550 5.7.1.
    RelayNeedsLogin,
    /// The server has no domain yet, so it cannot tell whether the address is its own.
    NoDomains,
    /// The account or its domain is disabled: 550 5.2.1.
    Disabled,
    /// The alias is only for users who have logged in: 550 5.7.2.
    Restricted,
    /// A block entry of the recipient names the client or the sender: 550 5.7.1.
    Blocked,
    /// Too many recipients from this source or account: 450 4.7.1.
    TooMany,
    /// This mailbox already gets the maximum number of copies of this message: 452 4.5.3.
    AnotherMessage,
    /// The mailbox has no room.
    NoRoom(NoRoom),
    /// A user cannot send to this address at another server.
    Remote(RemoteRefusal),
    /// An internal error: 451 4.3.0.
    Fault,
}

/// Why a user cannot send to an address at another server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RemoteRefusal {
    /// The domain does not exist, or has no server that receives mail: 550 5.1.2.
    NoSuchDomain,
    /// The domain says that it accepts no mail: 556 5.1.10 (RFC 7504 4).
    NullMx,
    /// Its server has rejected it several times, since it does not exist: 550 5.1.1.
    Suppressed,
    /// The address has an address literal, not a domain: 550 5.1.2.
    AddressLiteral,
    /// The sender demands TLS on the whole way, which cannot be guaranteed: 550 5.7.30.
    RequireTls,
    /// The account has as many recipients at other servers as it may have in a day: 450 4.7.1.
    TooMany,
    /// The mail of the logged-in account is held, since other servers rejected much of it: 450
    /// 4.7.1.
    Held,
    /// An older server on the same store could not send the message if this one died: 451 4.3.2.
    Upgrading,
}

/// Why an existing mailbox refuses a message (RFC 3463 3.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum NoRoom {
    /// The mailbox is full, or would be with this message: 452 4.2.2. The owner can remove
    /// messages.
    Full,
    /// The mailbox has been full for a long time: 552 5.2.2.
    FullForLong,
    /// The message is larger than the whole quota: 552 5.2.3.
    MessageTooLarge,
}

/// Why a message text is refused before it is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum BeginRefusal {
    /// No room for messages: 452 4.3.1.
    Full,
    /// An internal error: 451 4.3.0.
    Fault,
}

/// Why a message was not stored.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum CommitRefusal {
    /// Too many `Received` headers, or an alias has forwarded it before: a loop,
    /// 554 5.4.6 (RFC 5321 6.3).
    Loop,
    /// No room for messages: 452 4.3.1.
    Full,
    /// No mailbox of its recipients has room; nothing was stored.
    NoRoom(NoRoom),
    /// The mailboxes of all recipients have been removed since RCPT; nothing was stored: 450 4.1.1.
    NoMailbox,
    /// The account has too many recipients at other servers today: 450 4.7.1.
    TooManyRemote,
    /// Other servers must not get a message with this `From`: 550 5.7.1.
    Author(AuthorRefusal),
    /// The checks of incoming mail refuse or defer it; the postmaster of this domain can help.
    Inbound(Box<(InboundRefusal, Option<Domain>)>),
    /// An internal error; nothing was stored: 451 4.3.0.
    Fault,
    /// An internal error; the message may have been stored: 451 4.3.0.
    Indeterminate,
}

/// Why the checks of incoming mail do not accept a message.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum InboundRefusal {
    /// A block entry of the recipient names its sender: 550 5.7.1.
    Blocked,
    /// Neither SPF nor DKIM confirms its author: 550 5.7.26 (RFC 7372 3.3).
    Unverified,
    /// The client is on the block list with this name: 550 5.7.1.
    Listed(String),
    /// The content filter rejects it, perhaps with a text: 550 5.7.1.
    FilterRejects(Option<String>),
    /// The content filter defers it, perhaps with a text: 451 4.7.1.
    FilterDefers(Option<String>),
    /// The content filter does not answer: 451 4.3.0.
    FilterDown,
    /// The DNS does not say whether its author is confirmed: 451 4.4.3.
    DnsFailure,
    /// It is the first attempt of an anonymous client: 451 4.7.1 (RFC 6647 5).
    Greylisted,
}

/// Why the `From` header of a message to other servers is refused.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum AuthorRefusal {
    /// The field is missing, or a part of it is no address.
    Malformed,
    /// The field with this name has an address of this server that does not deliver to the account.
    NotYours(&'static str),
    /// The field has an address in another domain that the account may not use.
    NotAllowed(Box<ForeignAuthor>),
    /// The author is in another domain, and `Resent-From` or `Sender` names the account.
    Redirected,
}

/// An address in `From` that an administrator has to allow.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ForeignAuthor {
    /// The account that sends.
    pub account: Address,
    /// The address in `From`.
    pub author: Address,
}
