//! Writes an incoming message to the store.

use bytes::Bytes;
use cassmail_headers::{HeaderScan, SurrogateSizer};
use cassmail_mail::{Address, Delivery, FolderKey, MessageId, Stored, UnixTime};
use cassmail_outbound::{HeaderCopy, OutgoingText, TextScan};
use cassmail_store::traces::SmtpDetails;
use cassmail_store::{ErrorKind, MessageWriter, Reason, Store, StoreError, StoreResult, Timeout};
use futures_util::future::try_join_all;

use crate::mailbox::remove_unaccepted;
use crate::smtp::header_end::HeaderEnd;
use crate::smtp::outgoing_copy::{OutgoingCopy, OutgoingTexts};
use crate::smtp::sender_rules::AgentFilter;
use crate::submission::{HeaderCompletion, author_of, header_in};

/// An incoming message: what is written, and what is still to be written.
pub(crate) struct IncomingMessage {
    /// One for each round of copies; none after a failure.
    writers: Vec<(MessageId, Box<dyn MessageWriter>)>,
    /// Further rounds, whose texts have other marks.
    added: Vec<WrittenRound>,
    /// None after the header.
    header_end: Option<HeaderEnd>,
    pub(crate) scan: HeaderScan,
    /// The author of a submission.
    pub(super) author: Option<Address>,
    completion: Option<HeaderCompletion>,
    agent_filter: Option<Box<AgentFilter>>,
    sizer: Option<SurrogateSizer>,
    text_scan: Option<Box<TextScan>>,
    outgoing_copy: Option<OutgoingCopy>,
    header_copy: Option<HeaderCopy>,
    failure: Option<StoreError>,
    /// Octets received.
    pub(crate) size: u64,
    /// Octets written, including the fields in front.
    kept: u64,
    pub(crate) received_at: UnixTime,
    pub(crate) smtp_details: SmtpDetails,
}

/// A round of copies whose text is complete.
struct WrittenRound {
    id: MessageId,
    writer: Box<dyn MessageWriter>,
    kept: u64,
    surrogate_size: Option<u64>,
}

/// Steps that only some messages need.
pub(crate) struct OptionalSteps {
    /// Completes the header of a submission; none on the MX port, where messages are not changed.
    pub(crate) completion: Option<HeaderCompletion>,
    /// Filters the header of a submission, if other servers get it.
    pub(crate) agent_filter: Option<Box<AgentFilter>>,
    /// Computes the size of the surrogate of internationalized mail.
    pub(crate) sizer: Option<SurrogateSizer>,
    /// Notes what other servers need, if they get the message.
    pub(crate) text_scan: Option<Box<TextScan>>,
    /// Keeps what other servers get.
    pub(super) outgoing_copy: Option<OutgoingCopy>,
    /// Copies the header for a report or a vacation reply.
    pub(crate) header_copy: Option<HeaderCopy>,
}

impl IncomingMessage {
    /// Begins one message in the store for each ID, all with the same text, and writes the trace
    /// fields.
    pub(crate) async fn begin(
        store: &dyn Store,
        ids: &[MessageId],
        fields: String,
        steps: OptionalSteps,
        (received_at, smtp_details): (UnixTime, SmtpDetails),
    ) -> StoreResult<Self> {
        let mut writers = Vec::with_capacity(ids.len());
        for &id in ids {
            writers.push((id, store.begin(id).await?));
        }

        let mut message = Self {
            writers,
            added: Vec::new(),
            header_end: Some(HeaderEnd::default()),
            scan: HeaderScan::default(),
            author: None,
            completion: steps.completion,
            agent_filter: steps.agent_filter,
            sizer: steps.sizer,
            text_scan: steps.text_scan,
            outgoing_copy: steps.outgoing_copy,
            header_copy: steps.header_copy,
            failure: None,
            size: 0,
            kept: 0,
            received_at,
            smtp_details,
        };
        message.write(fields.into()).await?;
        Ok(message)
    }

    /// The octets in memory that the store's engine does not have yet.
    pub(crate) fn buffered(&self) -> usize {
        let by_writers: usize = self
            .writers
            .iter()
            .map(|(_, writer)| writer.buffered())
            .sum();
        let of_line = self.header_end.as_ref().map_or(0, HeaderEnd::buffered);
        let for_completion = self
            .completion
            .as_ref()
            .map_or(0, HeaderCompletion::buffered);
        let for_scan = self.text_scan.as_ref().map_or(0, |scan| scan.buffered());

        let in_copy = self
            .outgoing_copy
            .as_ref()
            .map_or(0, OutgoingCopy::buffered);
        let of_header = self.header_copy.as_ref().map_or(0, HeaderCopy::buffered);
        let copied = in_copy + of_header;

        by_writers + of_line + for_completion + for_scan + copied
    }

    /// Takes a piece as it was received; [`IncomingMessage::finish`] returns a failure.
    pub(crate) async fn feed(&mut self, piece: Bytes) {
        self.size += piece.len() as u64;
        let taken = self.take_piece(piece).await;
        self.keep_error(taken);
    }

    async fn take_piece(&mut self, piece: Bytes) -> StoreResult<()> {
        let Some(header_end) = &mut self.header_end else {
            return self.take_text(piece).await;
        };
        let ready = header_end.feed(piece);
        if header_end.is_reached() {
            self.header_end = None;
        }
        self.take_all(ready).await
    }

    async fn take_all(&mut self, pieces: impl IntoIterator<Item = Bytes>) -> StoreResult<()> {
        for piece in pieces.into_iter().filter(|piece| !piece.is_empty()) {
            self.take_text(piece).await?;
        }
        Ok(())
    }

    async fn take_text(&mut self, piece: Bytes) -> StoreResult<()> {
        let header_end = self.scan.feed(&piece);
        let Some(completion) = &mut self.completion else {
            return self.write(piece).await;
        };
        let Some(ready) = completion.feed(piece, header_end, self.scan.seen()) else {
            return Ok(());
        };
        self.completion = None;
        self.write_completed(ready).await
    }

    /// Writes the beginning of a submission, with its whole header.
    async fn write_completed(&mut self, mut ready: Vec<Bytes>) -> StoreResult<()> {
        let start = ready.concat();
        self.author = author_of(&header_in(&start));
        if let Some(filter) = self.agent_filter.take().filter(|_| self.scan.seen().agent) {
            ready = Box::pin(filter.apply(start.into())).await?.into();
            ready.retain(|piece| !piece.is_empty());
        }
        for piece in ready {
            self.write(piece).await?;
        }
        Ok(())
    }

    /// Writes a piece as it is to be stored, if the message can still be committed.
    async fn write(&mut self, piece: Bytes) -> StoreResult<()> {
        if self.writers.is_empty() {
            return Ok(());
        }

        if let Some(sizer) = &mut self.sizer {
            sizer.feed(&piece);
        }
        if let Some(text_scan) = &mut self.text_scan {
            text_scan.feed(&piece);
        }
        // The first line, `Return-Path`, is not sent. It does not matter here: trace fields are not
        // signed.
        if let Some(copy) = &mut self.outgoing_copy {
            copy.feed(&piece);
        }
        if let Some(header) = &mut self.header_copy {
            header.feed(&piece);
        }

        self.kept += piece.len() as u64;
        if let [(_, only)] = &mut self.writers[..] {
            return only.write(piece).await;
        }
        // Together, so that the store sees how long the sender waits for all copies.
        let writes = self
            .writers
            .iter_mut()
            .map(|(_, writer)| writer.write(piece.clone()));
        try_join_all(writes).await.map(drop)
    }

    fn keep_error(&mut self, result: StoreResult<()>) {
        if let Err(error) = result {
            self.failure = Some(error);
            self.writers.clear();
        }
    }

    /// Writes what was held back, and the missing fields of a submission whose header did not end;
    /// [`IncomingMessage::finish`] returns a failure.
    pub(crate) async fn complete(&mut self) {
        let written = self.write_rest().await;
        self.keep_error(written);
    }

    async fn write_rest(&mut self) -> StoreResult<()> {
        if let Some(header_end) = self.header_end.take() {
            self.take_all(header_end.finish()).await?;
        }
        if let Some(completion) = self.completion.take() {
            self.write_completed(completion.finish(self.scan.seen()))
                .await?;
        }
        Ok(())
    }

    /// Adds the rounds of another complete text, behind those that it has.
    pub(super) fn add_rounds(&mut self, mut other: Self) {
        self.added.extend(other.take_rounds());
        self.keep_error(other.failure.map_or(Ok(()), Err));
    }

    /// The octets that are written in each round.
    pub(super) fn sizes(&self) -> impl Iterator<Item = u64> {
        let own = self.writers.iter().map(|_| self.kept);
        own.chain(self.added.iter().map(|round| round.kept))
    }

    fn take_rounds(&mut self) -> Vec<WrittenRound> {
        let surrogate_size = self.sizer.take().and_then(SurrogateSizer::finish);
        let own = self.writers.drain(..).map(|(id, writer)| WrittenRound {
            id,
            writer,
            kept: self.kept,
            surrogate_size,
        });
        own.chain(self.added.drain(..)).collect()
    }

    /// What other servers need to know of a complete message; none if they do not get it, or after
    /// a failure, which [`IncomingMessage::finish`] returns.
    pub(crate) fn outgoing_text(&mut self) -> Option<OutgoingText> {
        let text_scan = self.text_scan.take().filter(|_| self.failure.is_none());
        text_scan.map(|scan| scan.finish())
    }

    /// All that was written of a complete message, if other servers get it.
    pub(super) fn outgoing_texts(&mut self) -> OutgoingTexts {
        let copy = self.outgoing_copy.take();
        copy.map_or_else(OutgoingTexts::default, OutgoingCopy::finish)
    }

    /// The header of a complete message, if a report returns it: without `Return-Path`, its first
    /// line, which only mailboxes have.
    pub(crate) fn header(&mut self) -> Option<Vec<u8>> {
        let mut header = self.header_copy.take()?.finish();
        let first_line = memchr::memchr(b'\n', &header).map_or(0, |end| end + 1);
        header.drain(..first_line);
        Some(header)
    }

    /// Commits a complete message, one delivery for each round of copies. It is accepted only if
    /// all owners have it that still exist, and there is at least one. If one round fails, those
    /// stored before are removed again, so that the next try of the sender causes no second copy if
    /// that can be avoided.
    ///
    /// The first round is the last one to be stored: what it puts into the queue for other servers
    /// may be sent at once, so it cannot be removed again.
    pub(crate) async fn finish(
        &mut self,
        store: &dyn Store,
        deliveries: Vec<Delivery>,
        timeout: Timeout,
    ) -> StoreResult<Stored> {
        if let Some(error) = self.failure.take() {
            return Err(error);
        }

        let mut receipt = None;
        let mut missing = None;
        let mut stored: Vec<(MessageId, Vec<FolderKey>)> = Vec::new();
        for (round, mut delivery) in self.take_rounds().into_iter().zip(deliveries).rev() {
            // The round of a forward is empty if the message has been forwarded before.
            if delivery.owners.is_empty() && delivery.remote.is_none() {
                continue;
            }
            delivery.surrogate_size = round.surrogate_size;
            let owners: Vec<_> = delivery.owners.iter().map(|owner| owner.folder).collect();
            let is_local = delivery.remote.is_none();

            match round.writer.commit(delivery, timeout).await {
                Ok(committed) => {
                    stored.push((round.id, owners));
                    receipt = Some(committed);
                }
                // This copy was only for mailboxes that have been removed since RCPT.
                Err(error) if is_local && error.kind() == ErrorKind::Missing => {
                    missing = Some(error);
                }
                Err(error) => {
                    // Some of several owners may have it, and would get one more with each try.
                    if is_local && owners.len() > 1 && error.kind() == ErrorKind::Indeterminate {
                        stored.push((round.id, owners));
                    }
                    remove_unaccepted(store, stored, timeout).await;
                    return Err(error);
                }
            }
        }

        let closed = || StoreError::new(ErrorKind::Unavailable(Reason::Engine), "store a message");
        receipt.ok_or_else(|| missing.unwrap_or_else(closed))
    }
}
