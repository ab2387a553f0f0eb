//! The states of an SMTP session.

use bytes::Bytes;
use cassmail_mail::{RejectReason, ReversePath};
use cassmail_wire::sasl::scram::Starting;
use cassmail_wire::sasl::{Conclusion, Exchange};
use cassmail_wire::{CloseReason, Load, TextFault, TextStep, TlsParameters, Unstuffer};

use super::future_release::FutureRelease;
use super::limits::{Limits, Options};
use super::question::{Helo, Login, LoginRefusal, Question, Recipient};
use crate::command::Terms;
use crate::reply::Reply;

/// The state of a session.
///
/// ```text
///           EHLO          MAIL          DATA          CRLF.CRLF
///  Start ---------> Ready -----> Open --------> Text ----------> Ready
///    ^               |  ^          |   BDAT            LAST
///    |      STARTTLS |  |          +---------> Chunk ----------> Ready
///    +---------------+  |                      |   ^
///                       | RSET        its end  v   | BDAT
///                       +------------------- Chunked
///                       |                      | refused
///                       +---- RSET -- Broken <-+
/// ```
///
/// Between any two of them, `Asked` waits for an answer. `Discarding` reads the octets of a refused
/// chunk. `Login` reads responses of AUTH and returns to `Ready`. The data of a transaction exist
/// only in its states, so leaving them discards the data.
#[derive(Debug)]
pub(crate) enum State {
    Start,
    Ready(Hello),
    Open(Transaction),
    Text(Text),
    Chunked(Chunked),
    Chunk(Chunk),
    Discarding(Discarding),
    Broken(Broken),
    Login(LoginExchange),
    Asked(OpenQuestion),
    StartingTls,
    Closed(CloseReason),
}

/// Facts that do not depend on the state; the start of TLS resets them.
#[derive(Debug, Default)]
pub(crate) struct Facts {
    pub(crate) tls: Option<TlsParameters>,
    pub(crate) user: Option<Login>,
    pub(crate) helo: Option<Helo>,
    pub(crate) errors: u32,
    pub(crate) junk_commands: u32,
    pub(crate) refused_logins: u32,
    pub(crate) messages: u64,
    pub(crate) load: Load,
    /// None if messages are not held back.
    pub(crate) future_release: Option<FutureRelease>,
}

/// What a verb may read and change besides the state.
pub(crate) struct Context<'a> {
    pub(crate) options: &'a Options,
    pub(crate) facts: &'a mut Facts,
}

/// The result of a verb: the next state, and what happens.
#[derive(Debug)]
pub(crate) struct Turn {
    pub(crate) next: State,
    pub(crate) outcome: CommandOutcome,
}

impl Turn {
    pub(crate) fn new(next: State, outcome: CommandOutcome) -> Self {
        Self { next, outcome }
    }
}

/// The effect of a command. Each leads to exactly one reply, at once or after an answer; the
/// exception is the end of a message in LMTP, see [`Replies`].
#[derive(Debug)]
pub(crate) enum CommandOutcome {
    Reply(Reply),
    Refuse(Refusal),
    /// One reply for each accepted recipient, in their order; LMTP only.
    ReplyToEach(Vec<ReplyTo>),
    Ask(Question),
    Close(Reply, CloseReason),
    /// The last refusal of a session, with its subject for the log.
    RefuseAndClose(Reply, String, CloseReason),
    StartTls(Reply),
    /// Read the octets that belong to the command first.
    Read,
}

/// A refusal, with its subject for the log.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) reply: Reply,
    pub(crate) about: Option<String>,
    pub(crate) weight: Weight,
}

/// A reply about one recipient.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ReplyTo {
    pub(crate) reply: Reply,
    pub(crate) about: Option<String>,
}

/// The number of replies to the end of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replies {
    /// One (RFC 5321).
    One,
    /// One for each accepted recipient; the number of them (RFC 2033 4.2).
    ForEach(usize),
}

impl Replies {
    /// Gives all recipients this reply.
    pub(crate) fn all(self, reply: Reply) -> CommandOutcome {
        match self {
            Self::One => CommandOutcome::Reply(reply),
            Self::ForEach(recipients) => {
                let reply = ReplyTo { reply, about: None };
                CommandOutcome::ReplyToEach(vec![reply; recipients])
            }
        }
    }
}

/// Whether a permanent refusal counts as an error of the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Weight {
    Counts,
    Forgiven,
}

/// The client's EHLO or HELO.
#[derive(Debug, Clone)]
pub(crate) struct Hello {
    pub(crate) helo: Helo,
    pub(crate) kind: HelloKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HelloKind {
    /// EHLO.
    Extended,
    /// HELO: no extension is available.
    Plain,
}

/// A transaction, which begins when MAIL is accepted.
#[derive(Debug)]
pub(crate) struct Transaction {
    pub(crate) hello: Hello,
    pub(crate) terms: Terms,
    pub(crate) accepted: usize,
    pub(crate) refused: usize,
    /// Why the last recipient was refused.
    pub(crate) last_refusal: RejectReason,
    /// Whether a recipient was refused since the last text.
    pub(crate) text_is_excused: bool,
}

impl Transaction {
    /// A client that pipelines sends DATA before it learns that no recipient was accepted. That
    /// counts as one error, not as two.
    pub(crate) fn weight_of_refused_text(&mut self) -> Weight {
        if std::mem::take(&mut self.text_is_excused) {
            Weight::Forgiven
        } else {
            Weight::Counts
        }
    }
}

/// A chunk was refused: until RSET, no other command is certain.
#[derive(Debug)]
pub(crate) struct Broken {
    pub(crate) hello: Hello,
    pub(crate) replies: Replies,
}

/// The text behind DATA is being read.
#[derive(Debug)]
pub(crate) struct Text {
    pub(crate) hello: Hello,
    pub(crate) replies: Replies,
    pub(crate) body: Body,
    pub(crate) ended: bool,
}

/// Some chunks were received; the last one is missing.
#[derive(Debug)]
pub(crate) struct Chunked {
    pub(crate) hello: Hello,
    pub(crate) replies: Replies,
    pub(crate) body: Body,
}

/// A chunk is being read.
#[derive(Debug)]
pub(crate) struct Chunk {
    pub(crate) message: Chunked,
    pub(crate) octets: u64,
    pub(crate) remaining: u64,
    pub(crate) last: bool,
}

/// The octets of a refused chunk are being read and discarded.
#[derive(Debug)]
pub(crate) struct Discarding {
    pub(crate) remaining: u64,
    pub(crate) then: Box<Turn>,
}

/// AUTH waits for a response.
#[derive(Debug)]
pub(crate) struct LoginExchange {
    pub(crate) hello: Hello,
    pub(crate) stage: LoginStage,
}

/// The purpose of the response.
#[derive(Debug)]
pub(crate) enum LoginStage {
    /// The response belongs to the mechanism.
    Exchange(Exchange),
    /// The result is known. Its last part was sent as a challenge, which the client confirms with
    /// an empty response or by cancelling.
    Concluded {
        user: String,
        verdict: Result<Login, LoginRefusal>,
    },
}

/// The handler verifies a login.
#[derive(Debug)]
pub(crate) struct PendingLogin {
    pub(crate) hello: Hello,
    pub(crate) user: String,
    pub(crate) conclusion: Conclusion,
}

/// A question is open. Each variant holds what is needed when the answer arrives.
#[derive(Debug)]
pub(crate) enum OpenQuestion {
    StartScram {
        hello: Hello,
        starting: Starting,
    },
    LogIn(PendingLogin),
    Sender {
        hello: Hello,
        terms: Terms,
        reverse_path: ReversePath,
    },
    Recipient {
        transaction: Transaction,
        recipient: Recipient,
    },
    BeginText(Transaction),
    BeginChunk {
        transaction: Transaction,
        octets: u64,
        last: bool,
    },
    Commit {
        hello: Hello,
        replies: Replies,
    },
    Forget(Box<Turn>),
}

impl From<Reply> for CommandOutcome {
    fn from(reply: Reply) -> Self {
        Self::Reply(reply)
    }
}

impl CommandOutcome {
    /// A refusal without a subject.
    pub(crate) fn weighed(reply: Reply, weight: Weight) -> Self {
        Self::Refuse(Refusal {
            reply,
            about: None,
            weight,
        })
    }

    /// A refusal with its subject, such as an address.
    pub(crate) fn refuse(reply: Reply, about: &impl ToString) -> Self {
        Self::Refuse(Refusal {
            reply,
            about: Some(about.to_string()),
            weight: Weight::Counts,
        })
    }
}

impl State {
    /// The client's EHLO or HELO, in the states between commands.
    pub(crate) fn hello(&self) -> Option<&Hello> {
        match self {
            Self::Ready(hello) => Some(hello),
            Self::Broken(broken) => Some(&broken.hello),
            Self::Open(transaction) => Some(&transaction.hello),
            Self::Chunked(message) => Some(&message.hello),
            _ => None,
        }
    }

    /// Whether a transaction is open that the handler would have to discard.
    pub(crate) fn has_transaction(&self) -> bool {
        matches!(self, Self::Open(_) | Self::Chunked(_))
    }

    /// Whether the session can close now without losing anything: a message whose text is arriving
    /// is finished first.
    pub(crate) fn may_stop(&self) -> bool {
        matches!(
            self,
            Self::Start | Self::Ready(_) | Self::Open(_) | Self::Broken(_) | Self::Login(_)
        )
    }
}

/// The part of a message's text that was received.
#[derive(Debug)]
pub(crate) struct Body {
    unstuffer: Unstuffer,
    /// Octets as they are passed on.
    octets: u64,
    /// Octets as they were received.
    received: u64,
    /// The last octets received. They show why a client waits.
    last: [u8; 4],
}

impl Body {
    pub(crate) fn new(unstuffer: Unstuffer) -> Self {
        Self {
            unstuffer,
            octets: 0,
            received: 0,
            last: [0; 4],
        }
    }

    /// Whether the client has sent the end of a message with bare LF as line ends. It is not
    /// accepted as the end, since that would allow smuggling.
    pub(crate) fn seems_to_end_with_lf(&self) -> bool {
        self.last.ends_with(b"\n.\n") || self.last == *b"\n.\r\n"
    }

    fn remember_end(&mut self, input: &[u8]) {
        let kept = self.last.len();
        let end = input
            .get(input.len().saturating_sub(kept)..)
            .unwrap_or_default();
        self.last.rotate_left(end.len());
        let from = kept.saturating_sub(end.len());
        if let Some(place) = self.last.get_mut(from..) {
            place.copy_from_slice(end);
        }
    }

    /// Takes input of at most 64 KiB; returns its text, unless the message is refused already.
    pub(crate) fn feed(&mut self, input: &[u8], limits: &Limits) -> (TextStep, Option<Bytes>) {
        let mut text = Vec::with_capacity(input.len());
        let step = self.unstuffer.read(input, &mut text);
        let used = match step {
            TextStep::More => input.len(),
            TextStep::Ended(used) => used,
        };
        self.received = self.received.saturating_add(length(used));
        self.remember_end(input);
        (step, self.hand_on(text, limits))
    }

    /// Ends the text after the last chunk.
    pub(crate) fn finish(&mut self, limits: &Limits) -> Option<Bytes> {
        let mut text = Vec::new();
        self.unstuffer.finish(&mut text);
        self.hand_on(text, limits)
    }

    /// The reason to refuse the message, if any. A text fault comes before the size: after a fault,
    /// octets are not counted, so their number would depend on how the input was split.
    pub(crate) fn refusal(&self, limits: &Limits) -> Option<Reply> {
        let too_large = self.octets > limits.message_octets;
        let fault = self.fault().map(Reply::bad_text);
        fault.or_else(|| too_large.then(Reply::too_large))
    }

    /// Whether the text is so far over the size limit that its end is not worth waiting for.
    pub(crate) fn is_overrun(&self, limits: &Limits) -> bool {
        self.received > limits.message_octets.saturating_add(limits.overrun_octets)
    }

    /// The octets of text so far.
    pub(crate) fn octets(&self) -> u64 {
        self.octets
    }

    fn fault(&self) -> Option<TextFault> {
        self.unstuffer.fault()
    }

    fn hand_on(&mut self, text: Vec<u8>, limits: &Limits) -> Option<Bytes> {
        self.octets = self.octets.saturating_add(length(text.len()));
        let wanted = !text.is_empty() && self.refusal(limits).is_none();
        wanted.then(|| Bytes::from(text))
    }
}

fn length(octets: usize) -> u64 {
    u64::try_from(octets).unwrap_or(u64::MAX)
}
