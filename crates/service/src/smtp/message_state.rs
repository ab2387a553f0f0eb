//! The states of a message between DATA (or the first BDAT) and its commit, and all transitions.
//!
//! ```text
//! None --+--> AwaitingChecks --+--> Streaming
//!        +--> AwaitingHeader --+
//!        |      '--> Failed    |
//!        '---------------------'
//! ```
//!
//! Each state returns to `None` when the message ends or is discarded. A message that is still
//! awaiting its checks at its end is checked and written then.

use std::mem;

use bytes::Bytes;
use cassmail_headers::Field;
use cassmail_outbound::TextScan;
use cassmail_smtp::server::{BeginRefusal, CommitRefusal, Hop};
use cassmail_store::{ErrorKind, Reason};

use super::connection::SmtpHandler;
use super::forwards::is_from_own_server;
use super::message::IncomingMessage;
use super::transaction::Transaction;
use crate::inbound::HeldMessage;

/// Where the text of the open transaction's message goes.
#[derive(Default)]
#[expect(
    clippy::large_enum_variant,
    reason = "a box would cost each streamed message an allocation"
)]
pub(super) enum MessageState {
    /// No message has begun.
    #[default]
    None,
    /// The whole text is buffered, since the checks decide which copies are written.
    AwaitingChecks(Box<Held>),
    /// The header is buffered, since its authors decide whether the message may be forwarded.
    AwaitingHeader(Box<MessageStart>),
    /// The text goes to the store as it arrives.
    Streaming(IncomingMessage),
    /// The store could not begin the message. The rest is read and dropped, and the reply is 451.
    Failed,
}

/// A message that waits for its checks.
pub(super) struct Held {
    message: HeldMessage,
    hop: Hop,
}

/// The beginning of a message that is forwarded without checks.
pub(super) struct MessageStart {
    text: Vec<u8>,
    hop: Hop,
}

impl MessageState {
    /// Whether a message is being buffered or written.
    pub(super) fn is_in_progress(&self) -> bool {
        !matches!(self, Self::None | Self::Failed)
    }

    /// The bytes of the message that are in memory.
    pub(super) fn buffered(&self) -> usize {
        match self {
            Self::None | Self::Failed => 0,
            Self::AwaitingChecks(held) => held.message.buffered(),
            Self::AwaitingHeader(start) => start.text.len(),
            Self::Streaming(message) => message.buffered(),
        }
    }

    /// Writes the rest of a streaming message, and returns its stored size; 0 in other states.
    pub(super) async fn complete(&mut self) -> u64 {
        let Self::Streaming(message) = self else {
            return 0;
        };
        message.complete().await;
        message.sizes().next().unwrap_or_default()
    }

    /// From any state to `None`: drops the message without a commit.
    pub(super) fn discard(&mut self) {
        *self = Self::None;
    }
}

impl SmtpHandler {
    /// From `None` to the first state of a message. After a refusal, the state is still `None`.
    pub(super) async fn begin_message(&mut self, hop: &Hop) -> Result<(), BeginRefusal> {
        if let Some(scope) = self.scope() {
            self.message = MessageState::AwaitingChecks(Box::new(Held {
                message: HeldMessage::new(scope, self.peer.source),
                hop: hop.clone(),
            }));
            return Ok(());
        }

        let transaction = self.transaction.as_mut().ok_or(BeginRefusal::Fault)?;
        if transaction.is_forwarded() && !is_from_own_server(hop.with) {
            self.message = MessageState::AwaitingHeader(Box::new(MessageStart {
                text: Vec::new(),
                hop: hop.clone(),
            }));
            return Ok(());
        }

        match transaction.begin(&self.service, &self.peer, hop).await {
            Ok(message) => {
                self.message = MessageState::Streaming(message);
                Ok(())
            }
            Err(error) if error.kind() == ErrorKind::Unavailable(Reason::Full) => {
                Err(BeginRefusal::Full)
            }
            Err(error) => {
                self.store_failed(&error);
                Err(BeginRefusal::Fault)
            }
        }
    }

    /// Buffers or writes the next piece of the text. The client learns of a failure at the end.
    pub(super) async fn feed_message(&mut self, piece: Bytes) {
        match &mut self.message {
            MessageState::None | MessageState::Failed => {}
            MessageState::AwaitingChecks(_) => self.feed_held(piece).await,
            MessageState::AwaitingHeader(start) => {
                start.text.extend_from_slice(&piece);
                if start.text.len() > TextScan::MAX_HEADER_SIZE {
                    Box::pin(self.write_start()).await;
                }
            }
            MessageState::Streaming(message) => message.feed(piece).await,
        }
    }

    /// Buffers a piece in `AwaitingChecks`. If no buffer file can be created, the message continues
    /// unchecked in `Streaming`: otherwise an upgrade could stop all large mail.
    async fn feed_held(&mut self, piece: Bytes) {
        let service = &self.service;
        let MessageState::AwaitingChecks(held) = &mut self.message else {
            return;
        };
        let Some(inbound) = &service.inbound else {
            return;
        };
        let Some(transaction) = &mut self.transaction else {
            return;
        };

        held.message.feed(piece, inbound).await;
        let Some(start) = held.message.take_if_unbufferable() else {
            return;
        };

        let begin_streaming = Box::pin(async {
            let is_forged = inbound.forged_fields().await?;
            let is_stranger = transaction.user().is_none();
            let removes = |field: Field<'_>| is_stranger && is_forged(field);
            let mut message = service
                .begin_unchecked(transaction, &self.peer, &held.hop, start, &removes)
                .await?;
            message.size = held.message.size;
            Ok(message)
        });
        match begin_streaming.await {
            Ok(message) => self.message = MessageState::Streaming(message),
            // The held message remembers that it is incomplete, and is deferred at its end.
            Err(error) => self.store_failed(&error),
        }
    }

    /// From `AwaitingHeader` to `Streaming`, or to `Failed` after an error or a cancellation.
    async fn write_start(&mut self) {
        let state = mem::replace(&mut self.message, MessageState::Failed);
        let MessageState::AwaitingHeader(start) = state else {
            return;
        };
        let Some(transaction) = &mut self.transaction else {
            return;
        };

        let MessageStart { text, hop } = *start;
        let result = self
            .service
            .begin_unchecked(transaction, &self.peer, &hop, text.into(), &|_| false)
            .await;
        match result {
            Ok(message) => self.message = MessageState::Streaming(message),
            Err(error) => self.store_failed(&error),
        }
    }

    /// Leaves `AwaitingHeader` at the end of a message that was too short to leave it earlier.
    pub(super) async fn end_header(&mut self) {
        if matches!(self.message, MessageState::AwaitingHeader(_)) {
            Box::pin(self.write_start()).await;
        }
    }

    /// From any state to `None`: returns the written message for its commit. A held message is
    /// checked first. Call [`Self::end_header`] before.
    pub(super) async fn take_message(
        &mut self,
        transaction: &mut Transaction,
    ) -> Result<IncomingMessage, CommitRefusal> {
        let held = match mem::take(&mut self.message) {
            MessageState::AwaitingChecks(held) => held,
            MessageState::Streaming(message) => return Ok(message),
            MessageState::None | MessageState::AwaitingHeader(_) | MessageState::Failed => {
                return Err(CommitRefusal::Fault);
            }
        };
        Box::pin(self.release(transaction, held.message, &held.hop)).await
    }
}
