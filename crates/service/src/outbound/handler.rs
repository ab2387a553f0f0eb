//! Answers the questions of an SMTP client session: which message is next, what is its text, may it
//! be delivered.

mod connecting;
mod tls_outcome;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{Domain, EnhancedStatus, RecipientResult, RemoteReply, TlsNeed};
use cassmail_smtp::client::{
    Answer, BodyError, Capabilities, Extension, Note, Permission, Question, Results, Session,
    Transaction,
};
use cassmail_store::{BodyReader, ErrorKind, StoreError, StoreResult};
use cassmail_wire::{CloseReason, Handler, Moment};

use super::Outbound;
use super::batch::Batch;
use super::conclusion::{AttemptFacts, is_policy};
use super::connections::ConnectionId;
use super::events::{connection_note, queue_failed};
use super::route::{Host, HostKind, looped};
use super::scheduler::Servers;
use super::signing::text_for;

/// A connection takes messages for this time, and as many. A number alone would let the slowest of
/// several hosts collect all connections.
const LONGEST: Duration = Duration::from_mins(5);
const MESSAGES: usize = 100;

/// The code of a server that is about to close, mostly since it has too much to do.
const CLOSING: u16 = 421;

/// Answers one client session after the other, until one of the servers takes the first message.
pub struct OutboundHandler {
    outbound: Arc<Outbound>,
    id: ConnectionId,
    servers: Servers,
    /// Where this session is connected.
    host: Option<Host>,
    /// The domain that learns from reports how TLS has worked. None if the first message does not
    /// need TLS: nothing follows from the policies of its domain then.
    reported_to: Option<Domain>,
    /// The servers that follow if there is no connection.
    others: VecDeque<Host>,
    useless_sessions: usize,
    /// This server does not pass REQUIRETLS on, which the next transaction needs.
    ignores_require_tls: bool,
    /// The entries for the next transaction.
    next: Option<Batch>,
    /// Those of the current one.
    current: Option<Batch>,
    body: Option<Box<dyn BodyReader>>,
    /// Why the text of the current one cannot be read.
    body_error: Option<StoreError>,
    has_both_families: bool,
    /// What the server of the current transaction can do.
    capabilities: Arc<Capabilities>,
    /// When the first transaction began.
    began: Option<Moment>,
    messages: usize,
}

impl Handler for OutboundHandler {
    type Session = Session;

    async fn answer(&mut self, question: Question) -> Answer {
        match question {
            Question::Next(server) => Answer::Next(self.next_transaction(server).await),
            Question::Body => Answer::Body(self.next_piece().await),
            Question::EndOfData => {
                let may_finish = match &self.current {
                    Some(batch) => self.outbound.may_finish(batch).await,
                    None => false,
                };
                Answer::EndOfData(if may_finish {
                    Permission::Granted
                } else {
                    Permission::Denied
                })
            }
            Question::Record(results) => {
                self.record(results).await;
                Answer::Recorded
            }
        }
    }

    /// A server sends no messages here.
    async fn body(&mut self, _piece: Bytes) {}

    fn note(&mut self, note: Note) {
        connection_note(&self.label(), &note);
    }

    /// What the session leaves is recorded in [`OutboundHandler::ended`].
    fn closed(&mut self, _session: &Session, _reason: CloseReason) {}
}

impl OutboundHandler {
    pub(super) fn new(
        outbound: Arc<Outbound>,
        id: ConnectionId,
        servers: Servers,
        first: Batch,
        has_both_families: bool,
    ) -> Self {
        let recipient = first.recipient();
        let recipient = recipient.filter(|_| first.tls_need() != TlsNeed::Optional);
        Self {
            outbound,
            id,
            servers,
            host: None,
            reported_to: recipient.map(|to| to.domain().clone()),
            others: VecDeque::new(),
            useless_sessions: 0,
            ignores_require_tls: false,
            next: Some(first),
            current: None,
            body: None,
            body_error: None,
            has_both_families,
            capabilities: Arc::default(),
            began: None,
            messages: 0,
        }
    }

    /// The handler for a session that is connected already.
    pub(super) fn at(self, host: Host) -> Self {
        Self {
            host: Some(host),
            ..self
        }
    }

    fn label(&self) -> String {
        self.host.as_ref().map(Host::label).unwrap_or_default()
    }
}

/// Transactions.
impl OutboundHandler {
    async fn next_transaction(&mut self, server: Arc<Capabilities>) -> Option<Transaction> {
        if self.began.is_none() {
            self.began = Some(self.outbound.now());
            self.answered();
            if self.is_loop(&server) {
                self.refuse_loop().await;
                return None;
            }
        }
        let batch = match self.next.take() {
            Some(first) => first,
            None => self.next_batch().await?,
        };
        if batch.tls_need() == TlsNeed::Required && !self.keeps_require_tls(&server) {
            // It is for the next server.
            self.ignores_require_tls = true;
            self.next = Some(batch);
            self.began = None;
            return None;
        }
        let transaction = batch.transaction(self.outbound.time())?;
        self.capabilities = server;
        self.messages += 1;
        self.body = None;
        self.body_error = None;
        self.current = Some(batch);
        Some(transaction)
    }

    /// The server can be reached.
    fn answered(&self) {
        if let Some(host) = &self.host {
            let mut state = self.outbound.state();
            state.hosts.answer(host.address, host.to_prove());
        }
    }

    /// Whether the server sends a message with REQUIRETLS only to servers that do the same (RFC
    /// 8689 4.2.1). In this server, it is on no further way.
    fn keeps_require_tls(&self, server: &Capabilities) -> bool {
        server.offers(Extension::RequireTls) || self.is_at(&HostKind::Local)
    }

    /// Whether the server is this one, by its name. A smarthost may be another program on the same
    /// machine, with the same name.
    fn is_loop(&self, server: &Capabilities) -> bool {
        let own_name = self.outbound.options.hostname.canonical();
        let has_own_name = server.server_name.eq_ignore_ascii_case(own_name.as_str());
        has_own_name && self.is_at(&HostKind::MailHost)
    }

    fn is_at(&self, kind: &HostKind) -> bool {
        self.host.as_ref().is_some_and(|host| host.kind == *kind)
    }

    async fn refuse_loop(&mut self) {
        let Some(batch) = self.next.take() else {
            return;
        };
        if let Some(reply) = batch.recipient().map(|to| looped(to.domain())) {
            let results = batch.all(|| RecipientResult::Rejected(reply.clone()));
            self.settle(batch, results).await;
        }
    }

    /// Waits for further entries for the same servers.
    async fn next_batch(&mut self) -> Option<Batch> {
        loop {
            let since = self.outbound.now().since(self.began.unwrap_or_default());
            if since >= LONGEST || self.messages >= MESSAGES || self.is_at(&HostKind::Local) {
                return None;
            }
            let entries = self.outbound.next_entries(self.id).await?;
            let Some(batch) = self.outbound.read_batch(entries).await else {
                continue;
            };
            let servers = Some(self.servers);
            let batch = self.outbound.keep_routed(batch, servers, None).await;
            if batch.is_some() {
                return batch;
            }
        }
    }

    async fn next_piece(&mut self) -> Result<Option<Bytes>, BodyError> {
        self.read_piece().await.map_err(|error| {
            queue_failed(&error);
            self.body_error = Some(error);
            BodyError
        })
    }

    async fn read_piece(&mut self) -> StoreResult<Option<Bytes>> {
        let mut body = match (self.body.take(), &self.current) {
            (Some(body), _) => body,
            (None, Some(batch)) => {
                let first = batch.entries.first().map(|entry| entry.id.message);
                let missing = || StoreError::new(ErrorKind::Missing, "open the message");
                let message = first.ok_or_else(missing)?;
                let new = self.outbound.state().new_messages.text(message);
                let text = match new {
                    Some(text) => Box::new(text) as Box<dyn BodyReader>,
                    None => self.outbound.queue()?.open_queued(message).await?,
                };
                text_for(self.host.as_ref(), text)
            }
            (None, None) => return Ok(None),
        };
        let piece = body.next().await?;
        self.body = Some(body);
        Ok(piece)
    }

    /// Records the results of the current transaction.
    async fn record(&mut self, results: Results) {
        self.body = None;
        let Some(batch) = self.current.take() else {
            return;
        };
        let results = match self.body_error.take() {
            Some(error) if results.is_empty() => match error.kind() {
                // Trying again at once would not help.
                ErrorKind::Corrupt => {
                    let status = EnhancedStatus::new(4, 3, 0);
                    let reply = RemoteReply::missing(status, "the stored message is damaged");
                    batch.all(|| RecipientResult::Deferred(reply.clone()))
                }
                _ => return self.outbound.leave_in_store(&batch.ids()),
            },
            _ => results,
        };
        self.learn(&results);
        self.settle(batch, results).await;
    }

    /// Lets the provider have more or fewer connections.
    fn learn(&self, results: &Results) {
        let mut state = self.outbound.state();
        // A server that rejects a single recipient takes mail.
        let is_taken = |result: &RecipientResult| match result {
            RecipientResult::Sent(_) => true,
            RecipientResult::Rejected(reply) => !is_policy(reply),
            _ => false,
        };
        if results.iter().any(|(_, result)| is_taken(result)) {
            return state.scheduler.accepted(self.servers.provider);
        }
        let mut refusals = results.iter().filter_map(|(_, result)| match result {
            RecipientResult::Deferred(reply) => Some(reply),
            _ => None,
        });
        if let Some(reply) = refusals.find(|reply| wants_less(reply)) {
            let now = self.outbound.now();
            let flow = state.scheduler.flow(self.servers.provider);
            flow.refuse(reply, now);
        }
    }

    async fn settle(&mut self, batch: Batch, results: Results) {
        let facts = AttemptFacts {
            server: self.label(),
            has_other_family: self.has_both_families,
            is_local: self.is_at(&HostKind::Local),
            capabilities: self.capabilities.clone(),
            ..AttemptFacts::default()
        };
        self.outbound.settle(batch, results, &facts).await;
    }
}

/// Whether a server refuses mail because it gets too much of this server (RFC 3463 3.8, 3.5).
fn wants_less(reply: &RemoteReply) -> bool {
    match reply.code() {
        Some(CLOSING) => true,
        Some(450 | 451) => is_policy(reply),
        _ => false,
    }
}
