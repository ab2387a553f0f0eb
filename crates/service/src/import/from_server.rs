//! Reads a mailbox of a running POP3 server, message by message while they arrive.

use std::collections::VecDeque;
use std::future::Future;

use bytes::Bytes;
use cassmail_formats::{UniqueIds, end_of_header, mbox, receipt_time};
use cassmail_mail::{Uidl, UnixTime};
use cassmail_pop3::client::{Answer, ListedMessage, Note, Question, Session};
use cassmail_wire::{CloseReason, Handler};

/// Stores the messages that a session with an old server retrieves. After a failure, the session
/// ends.
pub trait ImportSink: Send {
    /// Why it can store nothing more.
    type Failure: Send;

    /// Begins with the unique IDs of the old mailbox, in its order. Returns the places of the
    /// messages that have to be retrieved.
    fn begin(
        &mut self,
        unique_ids: Vec<Uidl>,
    ) -> impl Future<Output = Result<Vec<usize>, Self::Failure>> + Send;

    /// Begins the message at this place. Called in the order of the mailbox.
    fn begin_message(
        &mut self,
        place: usize,
        received_at: Option<UnixTime>,
    ) -> impl Future<Output = Result<(), Self::Failure>> + Send;

    /// Appends a piece to the message.
    fn write(&mut self, piece: Bytes) -> impl Future<Output = Result<(), Self::Failure>> + Send;

    /// Ends the message at this place, or leaves it out, since the old server has refused it with
    /// this reply.
    fn end_message(
        &mut self,
        place: usize,
        result: Result<(), String>,
    ) -> impl Future<Output = Result<(), Self::Failure>> + Send;
}

/// Answers a session with an old server: retrieves what is missing here.
pub struct ServerImport<S: ImportSink> {
    sink: S,
    /// The places of the messages that are still to come.
    needed: VecDeque<usize>,
    /// The header of the current message until it is complete, since the time of receipt is in it.
    /// None while the rest arrives.
    header: Option<Vec<u8>>,
    changed: Vec<Uidl>,
    failure: Option<S::Failure>,
}

/// The unique IDs of a mailbox in its order, and those that replace unusable ones.
pub fn unique_ids(messages: &[ListedMessage]) -> (Vec<Uidl>, Vec<Uidl>) {
    let mut ids = UniqueIds::default();
    let unique = messages.iter().map(|message| ids.add(&message.unique_id));
    let unique = unique.collect();
    (unique, ids.changed().to_vec())
}

impl<S: ImportSink> ServerImport<S> {
    /// An import that stores messages here.
    pub fn new(sink: S) -> Self {
        Self {
            sink,
            needed: VecDeque::new(),
            header: Some(Vec::new()),
            changed: Vec::new(),
            failure: None,
        }
    }

    /// The unique IDs that replace unusable ones.
    pub fn changed(&self) -> &[Uidl] {
        &self.changed
    }

    /// The sink after the session, and its failure if it had one.
    pub fn into_sink(self) -> (S, Result<(), S::Failure>) {
        (self.sink, self.failure.map_or(Ok(()), Err))
    }

    async fn choose(&mut self, messages: Vec<ListedMessage>) -> Result<Answer, S::Failure> {
        let (unique_ids, changed) = unique_ids(&messages);
        self.changed = changed;
        let missing = self.sink.begin(unique_ids).await?;
        let needed = missing.iter().filter_map(|&place| messages.get(place));
        let needed = needed.map(|message| message.number).collect();
        self.needed = missing.into();
        Ok(Answer::Needed(needed))
    }

    async fn feed(&mut self, piece: Bytes) -> Result<(), S::Failure> {
        let Some(header) = &mut self.header else {
            return self.sink.write(piece).await;
        };
        header.extend_from_slice(&piece);
        if end_of_header(header).is_some() || header.len() >= mbox::MAX_HEADER_SIZE {
            return self.begin_message().await;
        }
        Ok(())
    }

    /// Passes the header on, and what has arrived with it.
    async fn begin_message(&mut self) -> Result<(), S::Failure> {
        if let (Some(header), Some(&place)) = (self.header.take(), self.needed.front()) {
            let received_at = receipt_time(&header);
            self.sink.begin_message(place, received_at).await?;
            self.sink.write(header.into()).await?;
        }
        Ok(())
    }

    async fn end_message(&mut self, result: Result<(), String>) -> Result<Answer, S::Failure> {
        if result.is_ok() && self.header.is_some() {
            self.begin_message().await?;
        }
        self.header = Some(Vec::new());
        if let Some(place) = self.needed.pop_front() {
            self.sink.end_message(place, result).await?;
        }
        Ok(Answer::Continue)
    }
}

impl<S: ImportSink> Handler for ServerImport<S> {
    type Session = Session;

    async fn answer(&mut self, question: Question) -> Answer {
        if self.failure.is_some() {
            return Answer::Stop;
        }
        let answer = match question {
            Question::Choose(messages) => self.choose(messages).await,
            Question::Retrieved(result) => self.end_message(result).await,
        };
        answer.unwrap_or_else(|failure| {
            self.failure = Some(failure);
            Answer::Stop
        })
    }

    async fn body(&mut self, piece: Bytes) {
        if self.failure.is_none() {
            self.failure = self.feed(piece).await.err();
        }
    }

    fn buffered(&self) -> usize {
        self.header.as_ref().map_or(0, Vec::len)
    }

    fn note(&mut self, _: Note) {}

    fn closed(&mut self, _: &Session, _: CloseReason) {}
}
