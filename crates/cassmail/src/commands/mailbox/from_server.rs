//! Sends the messages of a running POP3 server to the API while they arrive.

use std::io;

use axum::body::Body;
use bytes::Bytes;
use cassmail_mail::{Uidl, UnixTime};
use cassmail_pop3::client::{Answer, ListedMessage, Note, Question, Session};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_service::{ImportSink, ServerDigests, Verification};
use cassmail_wire::{CloseReason, Handler};
use futures_util::stream;
use tokio::sync::mpsc;

use super::run::{Destination, ImportSummary, MailboxImport, SourceList, SourceMessage};

/// Number of pieces of a message that are buffered between the two servers. When the channel is
/// full, the old server has to wait.
const CHANNEL_CAPACITY: usize = 4;

/// Sends messages as the bodies of requests.
///
/// If short unique IDs are known here, a first session only computes the digests of these messages,
/// and a second one imports.
pub(super) struct UploadSink<'c> {
    destination: Destination<'c>,
    source: String,
    /// None in the first session.
    digests: Option<&'c ServerDigests>,
    verification: Option<Verification>,
    import: Option<MailboxImport<'c>>,
    /// The message that is arriving. The receiver is gone if the server has refused it.
    message: Option<mpsc::Sender<BodyPart>>,
}

/// A part of a message that is passed on. If the connection is lost, there is no end, and nothing
/// is stored.
enum BodyPart {
    Piece(Bytes),
    End,
}

/// The message as the body of a request.
fn body_of(receiver: mpsc::Receiver<BodyPart>) -> Body {
    Body::from_stream(stream::unfold(Some(receiver), async |receiver| {
        let mut receiver = receiver?;
        match receiver.recv().await {
            Some(BodyPart::Piece(piece)) => Some((Ok(piece), Some(receiver))),
            Some(BodyPart::End) => None,
            None => Some((Err(io::Error::from(io::ErrorKind::UnexpectedEof)), None)),
        }
    }))
}

/// The result of a verification; fails if the old server has refused a message.
pub(super) fn all_digests(verification: Verification) -> Outcome<ServerDigests> {
    let digests = verification.finish();
    match digests.refused.first_key_value() {
        Some((unique_id, reply)) => Err(Failure::failed(anyhow::anyhow!(
            "message {unique_id}: the old server refuses it: {reply}"
        ))),
        None => Ok(digests),
    }
}

impl<'c> UploadSink<'c> {
    pub(super) fn new(
        destination: Destination<'c>,
        source: String,
        digests: Option<&'c ServerDigests>,
    ) -> Self {
        Self {
            destination,
            source,
            digests,
            verification: None,
            import: None,
            message: None,
        }
    }

    /// The digests for a second session, if this one has only computed them.
    pub(super) fn take_digests(&mut self) -> Outcome<Option<ServerDigests>> {
        self.verification.take().map(all_digests).transpose()
    }

    /// Ends the import after the session.
    pub(super) async fn end(self, opens: bool) -> Result<ImportSummary, Failure> {
        match self.import {
            Some(import) => self.destination.end(import.finish().await?, opens).await,
            None => Err(Failure::failed(anyhow::anyhow!(
                "the old server sent no list"
            ))),
        }
    }
}

impl ImportSink for UploadSink<'_> {
    type Failure = Failure;

    async fn begin(&mut self, unique_ids: Vec<Uidl>) -> Result<Vec<usize>, Failure> {
        let messages = unique_ids.into_iter().map(|unique_id| SourceMessage {
            digest: self
                .digests
                .and_then(|all| all.found.get(&unique_id))
                .copied(),
            ..SourceMessage::from(unique_id)
        });
        let list = SourceList::inbox(self.source.clone(), messages.collect());
        let plan = self.destination.plan(&list, self.digests.is_none()).await?;
        if !plan.unverified.is_empty() {
            let unique_ids = list.messages.into_iter().map(|message| message.unique_id);
            self.verification = Some(Verification::new(unique_ids.collect()));
            return Ok(plan.unverified);
        }
        let import = MailboxImport::begin(self.destination, list, plan)?;
        let missing = import.missing();
        self.import = Some(import);
        Ok(missing)
    }

    async fn begin_message(
        &mut self,
        place: usize,
        received_at: Option<UnixTime>,
    ) -> Result<(), Failure> {
        if let Some(import) = &mut self.import {
            let (sender, receiver) = mpsc::channel(CHANNEL_CAPACITY);
            import.add(place, received_at, body_of(receiver)).await?;
            self.message = Some(sender);
        }
        Ok(())
    }

    /// Never fails: the response to the upload reports errors.
    async fn write(&mut self, piece: Bytes) -> Result<(), Failure> {
        if let Some(verification) = &mut self.verification {
            verification.feed(&piece);
        } else if let Some(message) = &self.message {
            let _ = message.send(BodyPart::Piece(piece)).await;
        }
        Ok(())
    }

    async fn end_message(
        &mut self,
        place: usize,
        result: Result<(), String>,
    ) -> Result<(), Failure> {
        if let Some(verification) = &mut self.verification {
            verification.end_message(place, result);
            return Ok(());
        }
        match (self.message.take(), result, &mut self.import) {
            (Some(message), Ok(()), _) => drop(message.send(BodyPart::End).await),
            (_, Err(reply), Some(import)) => {
                import.leave_out(place, format!("the old server refuses it: {reply}"));
            }
            _ => {}
        }
        Ok(())
    }
}

/// Answers a session that only reads the list of messages.
#[derive(Default)]
pub(super) struct ServerListing(pub(super) Vec<ListedMessage>);

impl Handler for ServerListing {
    type Session = Session;

    async fn answer(&mut self, question: Question) -> Answer {
        if let Question::Choose(messages) = question {
            self.0 = messages;
        }
        Answer::Stop
    }

    async fn body(&mut self, _: Bytes) {}

    fn note(&mut self, _: Note) {}

    fn closed(&mut self, _: &Session, _: CloseReason) {}
}
