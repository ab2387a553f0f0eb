//! The questions that a client session asks its handler, and their answers.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{Address, Needs, RecipientResult, RemoteReply, ReversePath, SenderOptions};

use super::capabilities::Capabilities;

/// What the session asks its handler; this is the complete list. Only one question is open at a
/// time.
#[derive(Debug, PartialEq, Eq)]
pub enum Question {
    /// Which transaction is next for a server with these capabilities? Answer: [`Answer::Next`].
    /// Meanwhile the connection is idle, so the handler should answer within seconds.
    Next(Arc<Capabilities>),
    /// What is the next piece of the message? Answer: [`Answer::Body`].
    Body,
    /// The text is complete. May the final dot be sent? From its first byte on, the message may be
    /// delivered. Answer: [`Answer::EndOfData`].
    EndOfData,
    /// The transaction is over: record its results. Answer: [`Answer::Recorded`].
    ///
    /// It is asked once for each transaction, unless the driver ends the connection first, see
    /// [`Session::unrecorded`](super::Session::unrecorded). Recipients without a result were not
    /// tried: they belong to the next transaction, on this or another connection.
    Record(Vec<Outcome>),
}

/// What a transaction has achieved for one recipient.
#[derive(Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The recipient.
    pub to: Address,
    /// The stage at which the server decided, or the connection ended.
    pub stage: Stage,
    /// The result, by the class of the reply alone.
    pub result: RecipientResult,
}

/// The handler's answers, in the order of the questions.
#[derive(Debug, PartialEq, Eq)]
pub enum Answer {
    /// To [`Question::Next`]; after none, the session says QUIT.
    Next(Option<Transaction>),
    /// To [`Question::Body`]; none at the end. After an error, the connection is closed without the
    /// final dot, so that the server does not take what was sent for the whole message.
    Body(Result<Option<Bytes>, BodyError>),
    /// To [`Question::EndOfData`].
    EndOfData(Permission),
    /// To [`Question::Record`].
    Recorded,
}

/// A message for some recipients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    /// The address for delivery reports.
    pub sender: ReversePath,
    /// The recipients, at least one.
    pub recipients: Vec<Address>,
    /// The octets of the message as it is sent, without stuffed dots (RFC 1870 5).
    pub size: u64,
    /// The extensions that the message needs.
    pub needs: Needs,
    /// What the sender asks for besides the delivery; passed on to servers that know it.
    pub options: SenderOptions,
}

/// The message cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct BodyError;

/// Whether the final dot may be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Permission {
    /// The final dot may be sent.
    Granted,
    /// The final dot must not be sent: the connection is closed without it, and nothing is
    /// delivered.
    Denied,
}

/// Why a connection was of no use: no transaction could begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// How far the session came.
    pub stage: Stage,
    /// What the server replied, or why it did not.
    pub reply: RemoteReply,
}

/// The steps of the dialogue, in their order. A reply means little without the step that it
/// answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Stage {
    /// The driver opens the connection.
    Connect,
    /// The session waits for the greeting.
    Greeting,
    /// EHLO or HELO.
    Hello,
    /// STARTTLS and the handshake.
    StartTls,
    /// AUTH.
    Login,
    /// The message is compared with the extensions of the server, which is not asked.
    Extensions,
    /// MAIL, and the RSET before it.
    Mail,
    /// RCPT.
    Rcpt,
    /// DATA.
    Data,
    /// The text is being sent.
    Text,
    /// The final dot was sent.
    FinalDot,
}
