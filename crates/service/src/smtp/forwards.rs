//! Mail that aliases forward to other servers, and bounces to it.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, HashSet};

use cassmail_directory::{Destinations, Resolution};
use cassmail_mail::{
    AccountId, Address, Forward, QueuePart, RemoteDelivery, ReversePath, SenderOptions,
};
use cassmail_outbound::{
    ForwardedMessage, OutgoingText, forwarded_by_value, is_return_address, queue_parts,
};
use cassmail_smtp::server::{CommitRefusal, Recipient, RecipientRefusal, RemoteRefusal};
use cassmail_store::StoreResult;
use cassmail_store::directory::AliasSenders;
use cassmail_store::queue::Queue;

use super::SmtpService;
use super::connection::SmtpHandler;
use super::transaction::{AcceptedRecipient, OutgoingMessage, Transaction};
use crate::inbound::InboundMode;

/// Whether mail that arrives by this protocol (RFC 3848) comes from another server of the same
/// operator, which authenticates its users.
pub(super) fn is_from_own_server(protocol: &str) -> bool {
    protocol.contains("LMTP")
}

impl AcceptedRecipient {
    /// The address that was named, if it leads to other servers, with whether it is an alias.
    pub(super) fn forwarding_address(&self) -> Option<(bool, &Address)> {
        let named = self.named.as_ref().filter(|_| !self.to.remote.is_empty())?;
        Some((self.alias().is_some(), named))
    }

    /// The address that was named, if it is an alias or an account that forwards to other servers.
    fn alias(&self) -> Option<&Address> {
        let targets = &self.to.remote;
        let is_alias = |named: &&Address| {
            !targets.is_empty() && !targets.contains(named) && !is_return_address(named)
        };
        self.named.as_ref().filter(is_alias)
    }

    /// Whether it is an alias that has forwarded this message before (RFC 5321 6.3). The limit of
    /// hops alone would let a loop with two targets double a message fifty times.
    pub(super) fn is_loop(&self, text: &OutgoingText) -> bool {
        self.alias().map(forwarded_by_value).is_some_and(|own| {
            let mut marks = text.forwarded_by.iter();
            marks.any(|mark| mark.trim_ascii() == own.as_bytes())
        })
    }
}

impl Transaction {
    /// Whether an alias of another domain forwards to one of these targets already. A target is in
    /// one entry of a message, and an entry belongs to one domain.
    pub(super) fn shares_target(&self, named: Option<&Address>, targets: &[Address]) -> bool {
        let domain = named.map(Address::domain);
        let is_elsewhere = |recipient: &&AcceptedRecipient| {
            recipient.named.as_ref().map(Address::domain) != domain
        };
        let others = self.distinct_recipients().filter(is_elsewhere);
        let others: HashSet<_> = others
            .flat_map(|recipient| &recipient.to.remote)
            .map(Address::canonical)
            .collect();
        targets.iter().any(|to| others.contains(&to.canonical()))
    }

    /// The entries for other servers, with those of each alias apart, and the aliases by target.
    /// An alias does not forward a message twice.
    pub(super) fn queue_parts(
        &self,
        sender: Option<AccountId>,
        text: &OutgoingText,
    ) -> (Vec<QueuePart>, BTreeMap<Address, Forward>) {
        let need = self.needs(text.needs).tls;
        let without_alias = self
            .recipients
            .iter()
            .filter(|recipient| recipient.alias().is_none());
        let direct = without_alias.flat_map(|recipient| &recipient.to.remote);
        let mut parts = queue_parts(direct.clone(), sender, need);

        let mut aliases: Vec<_> = self
            .recipients
            .iter()
            .filter_map(|recipient| Some((recipient, recipient.alias()?)))
            .collect();
        // Of two aliases with one target, the one that depends on it gets it.
        aliases.sort_by_key(|(recipient, _)| !recipient.to.accounts.is_empty());

        let mut forwards = BTreeMap::new();
        let mut seen: Option<HashSet<Address>> = None;
        for (recipient, alias) in aliases
            .into_iter()
            .filter(|(recipient, _)| !recipient.is_loop(text))
        {
            let seen = seen.get_or_insert_with(|| direct.clone().map(Address::canonical).collect());
            let targets = recipient.to.remote.iter();
            let targets: Vec<_> = targets.filter(|to| seen.insert(to.canonical())).collect();
            let forward = Forward {
                alias: alias.clone(),
                has_local_copy: !recipient.to.accounts.is_empty(),
                sender: None,
                is_sender_unverified: false,
            };
            forwards.extend(targets.iter().map(|&to| (to.clone(), forward.clone())));
            parts.extend(queue_parts(targets.into_iter(), sender, need));
        }
        (parts, forwards)
    }

    /// The addresses that lead to other servers, each with whether it is an alias. The others are
    /// return addresses, and come first.
    fn forwarding_addresses(&self) -> Vec<(bool, &Address)> {
        let mut addresses: Vec<_> = self
            .recipients
            .iter()
            .filter_map(AcceptedRecipient::forwarding_address)
            .collect();
        addresses.sort_by_key(|&(is_alias, _)| is_alias);
        addresses
    }
}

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

    /// `<Postmaster>`, by its address if that is an alias which forwards: a forward needs a domain.
    pub(super) async fn postmaster(&mut self) -> Result<Recipient, RecipientRefusal> {
        match self.service.directory.find_postmaster().await {
            Ok(Some((address, to))) if !to.remote.is_empty() => Ok(Recipient::Mailbox(address)),
            Ok(_) => Ok(Recipient::Postmaster),
            Err(error) => {
                self.store_failed(&error);
                Err(RecipientRefusal::Fault)
            }
        }
    }

    async fn all_destinations(
        &mut self,
        recipient: &Recipient,
    ) -> Result<Destinations, RecipientRefusal> {
        // Work for other servers is boxed, so that local mail needs no memory for it.
        if let Recipient::Mailbox(address) = recipient
            && is_return_address(address)
            && let Some(to) = Box::pin(self.original_sender(address)).await?
        {
            return Ok(to);
        }
        match self.resolve(recipient).await {
            Err(RecipientRefusal::NotLocal) => Box::pin(self.accept_remote(recipient)).await,
            resolved => resolved,
        }
    }

    /// Where mail for a return address goes: to the sender whose message was forwarded. It is
    /// accepted from every sender, since servers verify such an address with a sender of their own,
    /// and automatic replies may have one (RFC 3834 3.3). None if it is an ordinary address.
    async fn original_sender(
        &mut self,
        address: &Address,
    ) -> Result<Option<Destinations>, RecipientRefusal> {
        let Some(open) = self
            .transaction
            .as_ref()
            .filter(|open| open.user().is_none())
        else {
            return Ok(None);
        };

        match self.service.original_sender(address).await {
            // A catch-all does not get the bounces of forged mail.
            Ok(None) if open.sender.reverse_path == ReversePath::Null => {
                Err(RecipientRefusal::Unknown)
            }
            Ok(found) => Ok(found),
            Err(error) => {
                self.store_failed(&error);
                Err(RecipientRefusal::Fault)
            }
        }
    }

    /// Counts a message for each return address through which it goes to another server. Returns
    /// whether one of them has had too many.
    pub(super) fn is_returned_too_often(&self, transaction: &Transaction) -> bool {
        let rates = &self.service.rates;
        let now = self.service.clock.now();
        let is_returned = |recipient: &&AcceptedRecipient| {
            transaction.user().is_none() && recipient.named.as_ref().is_some_and(is_return_address)
        };
        let returned = transaction.distinct_recipients().filter(is_returned);
        let mut originals = returned.flat_map(|recipient| &recipient.to.remote);
        originals.any(|original| self.is_over_rate(rates.returned_message(original, now)))
    }
}

impl SmtpService {
    async fn original_sender(&self, address: &Address) -> StoreResult<Option<Destinations>> {
        let is_here = self
            .directory
            .cached_domain(address.domain())
            .await?
            .is_some();
        let original = self.forwarder.original(address).await?;
        let Some(original) = original.filter(|_| is_here) else {
            return Ok(None);
        };
        Ok(match self.directory.resolve(&original).await? {
            Resolution::Found(to) => Some(to).filter(|to| to.senders == AliasSenders::Anyone),
            Resolution::NotLocal if self.directory.can_forward() => {
                Some(Destinations::remote(original))
            }
            Resolution::NotLocal | Resolution::Unknown | Resolution::Disabled => None,
        })
    }

    /// The message of a stranger, as an alias or a return address forwards it.
    pub(super) fn forwarded_message<'a>(
        &'a self,
        (is_alias, address): (bool, &'a Address),
        original: &'a ReversePath,
        text: &'a OutgoingText,
    ) -> ForwardedMessage<'a> {
        ForwardedMessage {
            // A return address is valid in each domain, so it lends its mail the name of none.
            reverse_path: if is_alias {
                original
            } else {
                &ReversePath::Null
            },
            domain: address.domain(),
            author_domains: text.author_domains.as_deref(),
            hostname: &self.options.hostname,
            is_trusted: false,
            is_disowned: false,
        }
    }

    /// What is forwarded of a message that no user has sent; or why it is not. `is_trusted` says
    /// whether another server of the same operator has brought it.
    pub(super) async fn forwarded(
        &self,
        transaction: &Transaction,
        text: OutgoingText,
        is_trusted: bool,
    ) -> StoreResult<Result<OutgoingMessage, CommitRefusal>> {
        let verdict = transaction.verdict.as_ref();
        let original = &transaction.sender.reverse_path;
        let is_trusted = is_trusted || verdict.is_some_and(|verdict| verdict.is_genuine(original));
        let acts = self
            .inbound
            .as_ref()
            .is_some_and(|inbound| inbound.mode != InboundMode::Observe);
        let is_unverified = acts && verdict.is_some_and(|verdict| verdict.is_unverified(original));
        let is_marked = transaction.marks.contains_key(&None);
        let is_disowned = match (original, self.outbound.get()) {
            (ReversePath::Mailbox(sender), Some(outbound)) if is_marked => {
                !Box::pin(outbound.may_pass_spf(sender)).await
            }
            _ => is_marked,
        };

        let addresses = transaction.forwarding_addresses();
        let mut senders = HashMap::new();
        for &(is_alias, address) in &addresses {
            let Entry::Vacant(unknown) = senders.entry((is_alias, address.domain())) else {
                continue;
            };
            let forwarded = ForwardedMessage {
                is_trusted,
                is_disowned,
                ..self.forwarded_message((is_alias, address), original, &text)
            };
            match self.forwarder.sender(forwarded).await? {
                Ok(sender) => unknown.insert(sender),
                Err(refusal) => return Ok(Err(CommitRefusal::Author(refusal))),
            };
        }

        let first = addresses.first();
        let first =
            first.and_then(|&(is_alias, address)| senders.get(&(is_alias, address.domain())));
        let reverse_path = first.unwrap_or(&ReversePath::Null);

        let needs = transaction.needs(text.needs);
        let (parts, mut forwards) = transaction.queue_parts(None, &text);
        for forward in forwards.values_mut() {
            forward.is_sender_unverified = is_unverified;
            let alias = forward.alias.clone();
            let own = senders.get(&(true, alias.domain()));
            if let Some(ReversePath::Mailbox(own)) = own.filter(|own| *own != reverse_path) {
                forward.sender = Some(own.clone());
            }
        }

        Ok(Ok(OutgoingMessage {
            reverse_path: reverse_path.clone(),
            remote: Box::new(RemoteDelivery {
                account: None,
                skipped: text.skipped,
                prepended: Box::default(),
                needs,
                options: SenderOptions {
                    forwards,
                    ..SenderOptions::default()
                },
                parts,
            }),
        }))
    }
}
