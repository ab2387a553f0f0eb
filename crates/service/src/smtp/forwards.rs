//! Mail that aliases forward to other servers, and bounces to it.

use cassmail_mail::{Address, RemoteDelivery, ReversePath, SenderOptions};
use cassmail_smtp::server::{CommitRefusal, Recipient, RecipientRefusal, RemoteRefusal};
use cassmail_store::{Queue, StoreResult};

use super::SmtpService;
use super::connection::SmtpHandler;
use super::transaction::{OutgoingMessage, Transaction};
use crate::directory::{Destinations, Resolution};
use crate::outbound::forwarding::ForwardedMessage;
use crate::outbound::remote_recipients::queue_parts;
use crate::outbound::return_address::is_return_address;
use crate::outbound::text_scan::OutgoingText;

impl SmtpHandler {
    /// Where the mail for a recipient goes, here and at other servers.
    pub(super) async fn destinations(
        &mut self,
        recipient: &Recipient,
    ) -> Result<Destinations, RecipientRefusal> {
        let to = self.all_destinations(recipient).await?;
        let queue = self.service.store.queue();
        if to.remote.is_empty() || queue.is_some_and(Queue::accepts_messages) {
            return Ok(to);
        }
        Err(RecipientRefusal::Remote(RemoteRefusal::Upgrading))
    }

    async fn all_destinations(
        &mut self,
        recipient: &Recipient,
    ) -> Result<Destinations, RecipientRefusal> {
        // Work for other servers is boxed, so that local mail needs no memory for it.
        if let Recipient::Mailbox(address) = recipient
            && is_return_address(address)
            && self.is_bounce()
        {
            return Box::pin(self.original_sender(address)).await;
        }
        match self.resolve(recipient).await {
            Err(RecipientRefusal::NotLocal) => Box::pin(self.accept_remote(recipient)).await,
            resolved => resolved,
        }
    }

    /// Whether the open transaction is one of a bounce from another server.
    fn is_bounce(&self) -> bool {
        self.transaction.as_ref().is_some_and(|open| {
            open.sender.user.is_none() && open.sender.reverse_path == ReversePath::Null
        })
    }

    /// Where a bounce to forwarded mail goes: to the sender whose message was forwarded.
    async fn original_sender(
        &mut self,
        address: &Address,
    ) -> Result<Destinations, RecipientRefusal> {
        match self.service.original_sender(address).await {
            Ok(found) => found.ok_or(RecipientRefusal::Unknown),
            Err(error) => {
                self.store_failed(&error);
                Err(RecipientRefusal::Fault)
            }
        }
    }
}

impl SmtpService {
    async fn original_sender(&self, address: &Address) -> StoreResult<Option<Destinations>> {
        let is_here = self.directory.domain(address.domain()).await?.is_some();
        let original = self.forwarder.original(address).await?;
        let Some(original) = original.filter(|_| is_here) else {
            return Ok(None);
        };
        Ok(match self.directory.resolve(&original).await? {
            Resolution::Found(to) => Some(to),
            Resolution::NotLocal if self.directory.can_forward() => Some(Destinations {
                accounts: Vec::new(),
                remote: vec![original],
            }),
            Resolution::NotLocal | Resolution::Unknown | Resolution::Disabled => None,
        })
    }

    /// What is forwarded of a message that no user has sent; or why it is not. `is_trusted` says
    /// whether another server of the same operator has brought it.
    pub(super) async fn forwarded(
        &self,
        transaction: &Transaction,
        text: OutgoingText,
        is_trusted: bool,
    ) -> StoreResult<Result<OutgoingMessage, CommitRefusal>> {
        let reverse_path = &transaction.sender.reverse_path;
        let sender = match transaction.forwarding_domain() {
            Some(domain) => {
                let forwarded = ForwardedMessage {
                    reverse_path,
                    domain,
                    authors: text.authors.as_deref(),
                    is_trusted,
                };
                self.forwarder.sender(forwarded).await?
            }
            // `<Postmaster>` has no domain.
            None => Ok(reverse_path.clone()),
        };
        let needs = transaction.needs(text.needs);
        let outgoing = |reverse_path| OutgoingMessage {
            reverse_path,
            remote: Box::new(RemoteDelivery {
                account: None,
                skipped: text.skipped,
                prepended: Box::default(),
                needs,
                options: SenderOptions::default(),
                parts: queue_parts(transaction.remote_recipients(), None, needs.tls),
            }),
        };
        Ok(sender.map(outgoing).map_err(CommitRefusal::Author))
    }
}
