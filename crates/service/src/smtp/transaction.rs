//! A mail transaction: its sender, its recipients, and the copies for their mailboxes.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_directory::{Destinations, Directory};
use cassmail_headers::SurrogateSizer;
use cassmail_mail::{
    AccountId, Address, Attributes, Delivery, MessageId, Needs, Owner, RcptOptions, RemoteDelivery,
    ReversePath, StandardFolder, TlsNeed, Uidl, UnixTime,
};
use cassmail_outbound::HeaderCopy;
use cassmail_smtp::server::{Helo, Hop, Recipient, Sender};
use cassmail_store::traces::{RemoteAttempt, SmtpDetails};
use cassmail_store::{StoreResult, delivered_size};
use cassmail_wire::Peer;

use super::SmtpService;
use super::copies::{self, RecipientCopy};
use super::sender_rules::AgentFilter;
use crate::inbound::Verdict;
use crate::policy::quota::IncomingCopy;
use crate::received_header::ReceivedHeader;
use crate::smtp::message::{IncomingMessage, OptionalSteps};
use crate::smtp::outgoing_copy::OutgoingCopy;
use crate::submission::HeaderCompletion;

/// The transaction that MAIL began.
#[derive(Clone)]
pub(crate) struct Transaction {
    pub(crate) id: MessageId,
    /// The IDs of further copies, one for each round after the first.
    pub(super) further_ids: Vec<MessageId>,
    pub(crate) sender: Sender,
    /// The account of the user who sends.
    pub(super) account: Option<AccountId>,
    pub(crate) recipients: Vec<AcceptedRecipient>,
    /// How long its recipients at other servers have waited for the DNS.
    pub(super) waited_for_dns: Duration,
    /// When the message is released, if not at once.
    pub(super) release_at: Option<UnixTime>,
    /// None until the message is checked, and if it never is.
    pub(crate) verdict: Option<Box<Verdict>>,
    /// The marks of mailboxes; `None` stands for all forwards.
    pub(super) marks: BTreeMap<Option<AccountId>, Mark>,
    /// Whether a recipient that was accepted has entries, which may block the sender or the author.
    pub(super) may_be_blocked: bool,
    /// The forwards that were left out, for the trace.
    pub(super) withheld: Vec<RemoteAttempt>,
    /// Where the recipient leads that was just refused, for the trace.
    pub(super) refused_to: Option<Box<Destinations>>,
}

/// How a copy is marked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mark {
    /// With `X-Spam-Flag`.
    Flag,
    /// Also with this tag in its subject.
    Tag(&'static str),
    /// With `X-Spam-Flag`, in the folder Junk.
    Junk,
}

impl Mark {
    pub(super) fn tag(self) -> Option<&'static str> {
        match self {
            Self::Flag | Self::Junk => None,
            Self::Tag(tag) => Some(tag),
        }
    }
}

/// What other servers get of a message.
#[derive(Clone)]
pub(super) struct OutgoingMessage {
    /// The sender, which is another one if an alias forwards the message.
    pub(super) reverse_path: ReversePath,
    pub(super) remote: Box<RemoteDelivery>,
}

/// A recipient that was accepted.
#[derive(Clone)]
pub(crate) struct AcceptedRecipient {
    /// The address from RCPT; none for `<Postmaster>`.
    pub(crate) named: Option<Address>,
    pub(super) to: Destinations,
    /// What the sender asks for besides the delivery.
    pub(super) options: RcptOptions,
    /// Whether an earlier RCPT has named the same address, so that this one costs nothing.
    pub(super) is_repeated: bool,
}

impl AcceptedRecipient {
    pub(super) fn recipient(&self) -> Recipient {
        match &self.named {
            Some(address) => Recipient::Mailbox(address.clone()),
            None => Recipient::Postmaster,
        }
    }
}

impl Transaction {
    /// Begins a message without results and marks.
    pub(super) async fn begin(
        &mut self,
        service: &SmtpService,
        peer: &Peer,
        hop: &Hop,
    ) -> StoreResult<IncomingMessage> {
        let (_, ids) = self.assign_ids(service).pop().unwrap_or_default();
        self.begin_text(service, peer, hop, &ids, "").await
    }

    /// Gives each round of copies an ID. Returns these in their order, grouped by their marks.
    pub(super) fn assign_ids(
        &mut self,
        service: &SmtpService,
    ) -> Vec<(Option<Mark>, Vec<MessageId>)> {
        let mut texts: Vec<(_, Vec<_>)> = Vec::new();
        let mut further_ids = Vec::new();
        for round in self.rounds(&service.directory) {
            let mark = self.mark_of(round.first());
            let id = if texts.is_empty() {
                self.id
            } else {
                service.mint()
            };
            further_ids.extend((id != self.id).then_some(id));
            match texts.last_mut() {
                Some((last, ids)) if *last == mark => ids.push(id),
                _ => texts.push((mark, vec![id])),
            }
        }
        self.further_ids = further_ids;
        texts
    }

    /// The mark of a copy, or of the forwards.
    fn mark_of(&self, copy: Option<&RecipientCopy<'_>>) -> Option<Mark> {
        self.marks
            .get(&copy.map(|(receiver, _)| receiver.account))
            .copied()
    }

    /// Begins the rounds with these IDs, which have `results` above their `Received`.
    pub(super) async fn begin_text(
        &self,
        service: &SmtpService,
        peer: &Peer,
        hop: &Hop,
        ids: &[MessageId],
        results: &str,
    ) -> StoreResult<IncomingMessage> {
        let received_at = service.clock.wall();
        let header = ReceivedHeader {
            reverse_path: &self.sender.reverse_path,
            results,
            hop,
            client: self.sender.user.is_none().then(|| peer.address.ip()),
            hostname: &service.options.hostname,
            id: self.id,
            only_recipient: self.only_recipient(),
            require_tls: self.sender.require_tls,
            priority: self.sender.options.priority,
            received_at,
        };
        let fields = header.fields();

        let is_first = ids.first() == Some(&self.id);
        let is_remote = is_first && self.remote_recipients().next().is_some();
        let needs_header = is_first && (self.reports_arrival() || self.may_get_reply());
        let steps = OptionalSteps {
            sizer: self.sender.smtputf8.then(SurrogateSizer::default),
            completion: self.sender.user.as_ref().map(|user| {
                let hostname = &service.options.hostname;
                HeaderCompletion::new(&user.address, self.id, hostname, received_at)
            }),
            agent_filter: self.account.filter(|_| is_remote).map(|account| {
                Box::new(AgentFilter {
                    account,
                    directory: service.directory.clone(),
                    store: service.store.clone(),
                })
            }),
            text_scan: is_remote.then(Box::default),
            header_copy: needs_header.then(HeaderCopy::default),
            outgoing_copy: is_remote.then(|| {
                // What others have written is forwarded as it is.
                let may_be_signed = !self.is_forwarded() && service.signer.is_some();
                OutgoingCopy::new(may_be_signed)
            }),
        };

        let arrival = (received_at, smtp_details(hop));
        IncomingMessage::begin(&*service.store, ids, fields, steps, arrival).await
    }

    pub(crate) fn user(&self) -> Option<&Address> {
        self.sender.user.as_ref().map(|user| &user.address)
    }

    /// Whether this address is a recipient already; none stands for `<Postmaster>`.
    pub(super) fn has_recipient(&self, named: Option<&Address>, directory: &Directory) -> bool {
        self.recipients
            .iter()
            .any(|other| match (&other.named, named) {
                // The first comparison is cheap, and nearly always fails.
                (Some(other), Some(named)) => {
                    other
                        .local()
                        .as_str()
                        .eq_ignore_ascii_case(named.local().as_str())
                        && directory.canonical(other) == directory.canonical(named)
                }
                (other, named) => other.is_none() && named.is_none(),
            })
    }

    /// Whether an accepted recipient is an address of this server.
    pub(crate) fn has_local_recipient(&self) -> bool {
        self.recipients
            .iter()
            .any(|recipient| self.is_local(&recipient.to))
    }

    /// Whether the recipient that was just refused is an address of this server.
    pub(crate) fn has_refused_local_recipient(&self) -> bool {
        self.refused_to
            .as_deref()
            .is_some_and(|to| self.is_local(to))
    }

    /// Only users can name a recipient at another server.
    fn is_local(&self, to: &Destinations) -> bool {
        !to.accounts.is_empty() || self.user().is_none()
    }

    /// The recipients without repetitions.
    pub(super) fn distinct_recipients(&self) -> impl Iterator<Item = &AcceptedRecipient> {
        self.recipients
            .iter()
            .filter(|recipient| !recipient.is_repeated)
    }

    /// The recipients at other servers, as often as they were named.
    pub(super) fn remote_recipients(&self) -> impl Iterator<Item = &Address> {
        self.recipients
            .iter()
            .flat_map(|recipient| &recipient.to.remote)
    }

    /// What a message with this text needs from other servers, also if it is forwarded (RFC 8689
    /// 6). REQUIRETLS goes before what its header says (RFC 8689 4.1). Raw UTF-8 in a header is
    /// older than SMTPUTF8, so it needs that only if the client has asked for it.
    pub(super) fn needs(&self, text: Needs) -> Needs {
        Needs {
            tls: if self.sender.require_tls {
                TlsNeed::Required
            } else {
                text.tls
            },
            utf8_header: text.utf8_header && self.sender.smtputf8,
            ..text
        }
    }

    /// Whether other servers get the message although no user has sent it: an alias forwards it.
    pub(super) fn is_forwarded(&self) -> bool {
        self.sender.user.is_none() && self.remote_recipients().next().is_some()
    }

    /// UTF-8 in the header would keep a message from servers without SMTPUTF8.
    fn only_recipient(&self) -> Option<&Address> {
        let [only] = self.recipients.as_slice() else {
            return None;
        };
        let is_shown = |named: &&Address| only.to.remote.is_empty() || named.is_ascii();
        only.named.as_ref().filter(is_shown)
    }

    pub(super) fn rounds(&self, directory: &Directory) -> Vec<Vec<RecipientCopy<'_>>> {
        let recipients = self.recipients.iter();
        let recipients =
            recipients.map(|recipient| (&recipient.to.accounts[..], recipient.named.as_ref()));
        let mut rounds = copies::rounds(recipients, |address| directory.canonical(address));
        if !self.marks.is_empty() {
            rounds = copies::split_by(rounds, |copy| self.mark_of(Some(copy)));
        }
        // Other servers get a message of its own if it has another sender, or lacks a mark.
        let differs = self.sender.user.is_none() || !self.marks.is_empty();
        if differs
            && self.remote_recipients().next().is_some()
            && rounds.iter().any(|round| !round.is_empty())
        {
            rounds.insert(0, Vec::new());
        }
        rounds
    }

    /// One delivery for each round of copies. Other servers get the first message, whose ID the
    /// client gets in the 250.
    pub(super) fn deliveries(
        &self,
        rounds: &[Vec<RecipientCopy<'_>>],
        received_at: UnixTime,
        mut outgoing: Option<OutgoingMessage>,
    ) -> Vec<Delivery> {
        let delivery = |(round, id): (&Vec<RecipientCopy<'_>>, MessageId)| {
            let (reverse_path, remote) = match outgoing.take() {
                Some(outgoing) => (outgoing.reverse_path, Some(outgoing.remote)),
                None => (self.sender.reverse_path.clone(), None),
            };
            Delivery {
                reverse_path,
                received_at,
                surrogate_size: None,
                remote,
                owners: owners(round, id, self.mark_of(round.first())),
            }
        };
        rounds.iter().zip(self.ids()).map(delivery).collect()
    }

    /// One ID for each round of copies.
    pub(super) fn ids(&self) -> impl Iterator<Item = MessageId> {
        std::iter::once(self.id).chain(self.further_ids.iter().copied())
    }
}

/// Gives each mailbox its own unique IDs: programs that poll several mailboxes keep one list of
/// known IDs, and would skip the second copy.
fn owners(round: &[RecipientCopy<'_>], id: MessageId, mark: Option<Mark>) -> Vec<Owner> {
    let folder_of = |account: AccountId| match mark {
        Some(Mark::Junk) => StandardFolder::Junk.key(account),
        Some(Mark::Flag | Mark::Tag(_)) | None => account.inbox(),
    };
    let owner = |(number, (receiver, named)): (usize, &RecipientCopy<'_>)| Owner {
        folder: folder_of(receiver.account),
        recipient: named.cloned(),
        uidl: (number > 0).then(|| Uidl::of(id.separate_copy_id(receiver.account))),
        attributes: Attributes::of_new_mail(),
    };
    round.iter().enumerate().map(owner).collect()
}

/// The size of each owner's copy; `sizes` are the octets that are written in each round.
pub(super) fn incoming(
    rounds: &[Vec<RecipientCopy<'_>>],
    sizes: impl Iterator<Item = u64>,
) -> Vec<IncomingCopy> {
    let mut copies = Vec::new();
    for (round, kept) in rounds.iter().zip(sizes) {
        copies.extend(round.iter().map(|&(receiver, named)| IncomingCopy {
            receiver,
            octets: delivered_size(kept, named),
        }));
    }
    copies
}

/// How a client connected, as it is recorded.
pub(super) fn smtp_details(hop: &Hop) -> SmtpDetails {
    SmtpDetails {
        helo: match &hop.helo {
            Helo::Domain(domain) => domain.to_string(),
            Helo::Literal(address) => format!("[{address}]"),
            Helo::Other(text) => text.clone(),
        },
        with: hop.with.to_owned(),
        tls: hop.tls.as_ref().map(|tls| tls.version.to_string()),
    }
}
