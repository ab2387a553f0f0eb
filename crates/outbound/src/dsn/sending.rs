//! Sends a DSN, such as a bounce: stores it in a mailbox, or queues it for another server.

use std::time::Duration;

use bytes::Bytes;
use cassmail_directory::{Resolution, is_local_user};
use cassmail_headers::SurrogateSizer;
use cassmail_mail::{
    AccountId, Address, Attributes, Delivery, Domain, MessageId, Needs, Owner, RemoteDelivery,
    RemoteReply, ReturnedPart, ReversePath, SenderOptions, TlsNeed, UnixTime,
};
use cassmail_store::directory::AliasSenders;
use cassmail_store::queue::{DueEntry, DuePosition, QueueEntry};
use cassmail_store::{BodyReader, ErrorKind, Store, StoreResult, Timeout};

use super::message::{Dsn, DsnKind, HeaderCopy, ReturnedContent, dsn_id, is_automatic};
use crate::Outbound;
use crate::deliver::outcome::AttemptOutcome;
use crate::enqueue::line_folder::LineFolder;
use crate::enqueue::remote_recipients::queue_parts;
use crate::enqueue::signing::TextToSign;
use crate::enqueue::text_scan::{OutgoingText, TextScan};
use crate::queue::retry::begun_at;

/// How long storing a DSN or a copy for the postmaster may take.
pub(crate) const STORE_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

/// The ID of a DSN has the time at which its entry was due. If that was longer ago than this, the
/// entry is first made due now, or the DSN would look old.
const MAX_DUE_AGE: Duration = Duration::from_hours(1);

/// Maximum bytes of a message that a bounce returns whole, if its sender has asked for that. Of a
/// larger one, the header is returned.
const MAX_RETURNED_SIZE: u64 = 50 * 1024;

/// The sender of a message, and where a DSN for them goes.
struct DsnRecipient {
    address: Address,
    accounts: Vec<AccountId>,
    /// The addresses at other servers.
    remote: Vec<Address>,
}

impl Outbound {
    /// Makes a DSN (a bounce, if `kind` is `Failed`) and stores it for the sender of a message.
    ///
    /// Returns false if there is no one to get it. In particular, there is never a DSN about a DSN
    /// (RFC 5321 4.5.5).
    pub(crate) async fn send_dsn(
        &self,
        entry: &mut QueueEntry,
        kind: DsnKind,
        recipients: &[(Address, RemoteReply)],
        outcome: &AttemptOutcome,
    ) -> StoreResult<bool> {
        let Some(to) = self.dsn_recipient(entry).await? else {
            return Ok(false);
        };
        let header = self.header(entry.id.message).await;
        let is_delayed = matches!(kind, DsnKind::Delayed { .. });
        if is_delayed && (is_automatic(&header) || has_unverified_sender(entry)) {
            return Ok(true);
        }

        let message = match kind {
            DsnKind::Failed => self.returned_message(entry).await,
            _ => None,
        };
        self.refresh_due_time(entry).await?;
        let id = dsn_id(entry, kind, recipients);
        let domain = self.dsn_domain(entry).await?;
        let dsn = Dsn {
            kind,
            id,
            hostname: self.options.hostname.as_str(),
            sender: &to.address,
            domain: domain.as_ref().unwrap_or(&self.options.hostname),
            accepted_at: begun_at(entry),
            options: &entry.options,
            recipients,
            server: reported_server(entry, recipients, outcome),
            is_smarthost: recipients
                .iter()
                .any(|(to, _)| !self.options.is_direct(to.domain())),
            at: outcome.attempt.at,
            returned: match &message {
                Some(message) => ReturnedContent::Message(message),
                None => ReturnedContent::Header(&header),
            },
        };

        let (body, delivery) = dsn_for_accounts(&dsn, &to.accounts, self.clock.wall());
        let remote = self
            .signed_delivery(&to.remote, &body, entry.needs.tls, domain.as_ref())
            .await;
        let delivery = Delivery {
            remote: remote.clone(),
            ..delivery
        };

        let store = || {
            store_generated_message(
                &*self.store,
                id,
                body.clone(),
                delivery.clone(),
                STORE_TIMEOUT,
            )
        };
        let stored = self.retry_store(store).await;
        match stored.map_err(|error| (error.kind(), error)) {
            // An earlier attempt has stored the DSN, and its result was not recorded.
            Ok(()) | Err((ErrorKind::Conflict, _)) => {}
            // The account does not exist any more.
            Err((ErrorKind::Missing, _)) => return Ok(false),
            Err((_, error)) => return Err(error),
        }

        if let Some(remote) = remote {
            self.accepted(id, delivery.received_at, &remote);
        }
        self.events.notified(entry, id, recipients);
        Ok(true)
    }

    /// The queue entries for a message that this server has written, signed for `domain`; none
    /// without recipients. Call [`Outbound::accepted`] when it is stored.
    pub async fn signed_delivery(
        &self,
        recipients: &[Address],
        body: &Bytes,
        need: TlsNeed,
        domain: Option<&Domain>,
    ) -> Option<Box<RemoteDelivery>> {
        let mut remote = Box::new(generated_remote_delivery(recipients, body, need)?);
        if let Some(domain) = domain {
            let signature = self.sign_generated_message(domain, body).await;
            remote.prepended = signature.unwrap_or_default();
        }
        Some(remote)
    }

    /// The DKIM signature of a DSN or TLS report. Without one, large providers refuse mail with a
    /// null sender.
    pub(crate) async fn sign_generated_message(
        &self,
        domain: &Domain,
        dsn: &Bytes,
    ) -> Option<Box<[u8]>> {
        // `Return-Path` is not sent, and not signed.
        let text = TextToSign {
            signer: Box::default(),
            rest: dsn.clone(),
        };
        let signature = self.signer.as_ref()?.sign(domain, text).await;
        signature.map(Box::from)
    }

    /// The recipient of a DSN: the account that has sent the message, or the original sender of
    /// forwarded mail. None if there is no address for it.
    async fn dsn_recipient(&self, entry: &QueueEntry) -> StoreResult<Option<DsnRecipient>> {
        let ReversePath::Mailbox(sender) = &entry.reverse_path else {
            return Ok(None);
        };
        if let Some(account) = entry.account {
            if is_local_user(account, sender) {
                return self.dsn_recipient_for_local_user(sender).await;
            }
            return Ok(Some(DsnRecipient {
                address: sender.clone(),
                accounts: vec![account],
                remote: Vec::new(),
            }));
        }
        let original = self.forwarder.original(sender).await?;
        let address = original.unwrap_or_else(|| sender.clone());
        Ok(match self.router.directory.resolve(&address).await? {
            // Anyone can name a list as the sender of a message that is forwarded.
            Resolution::Found(to) if to.senders == AliasSenders::LoggedIn => None,
            Resolution::Found(to) => Some(DsnRecipient {
                address,
                accounts: to.accounts.iter().map(|to| to.account).collect(),
                remote: to.remote,
            }),
            Resolution::NotLocal => Some(DsnRecipient {
                remote: vec![address.clone()],
                address,
                accounts: Vec::new(),
            }),
            Resolution::Unknown | Resolution::Disabled => None,
        })
    }

    /// The mailbox with the address of a local user, or else the postmaster.
    async fn dsn_recipient_for_local_user(
        &self,
        user: &Address,
    ) -> StoreResult<Option<DsnRecipient>> {
        let directory = &self.router.directory;
        let to = match directory.resolve(user).await? {
            Resolution::Found(to) => Some(to),
            _ => directory.find_postmaster().await?.map(|(_, to)| to),
        };
        Ok(to.map(|to| DsnRecipient {
            address: user.clone(),
            accounts: to.accounts.iter().map(|to| to.account).collect(),
            remote: to.remote,
        }))
    }

    /// The domain whose postmaster sends the DSN: the one that has sent or forwarded the message.
    /// None if that is not served here.
    async fn dsn_domain(&self, entry: &QueueEntry) -> StoreResult<Option<Domain>> {
        let domain = match (entry.forward(), &entry.reverse_path) {
            (Some(forward), _) => forward.alias.domain(),
            (None, ReversePath::Mailbox(sender)) => sender.domain(),
            (None, ReversePath::Null) => return Ok(None),
        };
        let served = self.router.directory.domain(domain).await?;
        Ok(served.map(|_| domain.clone()))
    }

    /// Makes the entry due now, unless it has become due within [`MAX_DUE_AGE`].
    pub(crate) async fn refresh_due_time(&self, entry: &mut QueueEntry) -> StoreResult<()> {
        let now = self.time();
        if entry.due <= now && now.since(entry.due) <= MAX_DUE_AGE {
            return Ok(());
        }
        let position = DuePosition {
            at: now,
            id: entry.id,
        };
        let due = DueEntry {
            position,
            hint: entry.hint,
        };
        self.retry_store(|| async { self.queue()?.postpone(vec![due]).await })
            .await?;
        entry.due = now;
        Ok(())
    }

    /// The header of a message, as far as it can be read.
    async fn header(&self, message: MessageId) -> Vec<u8> {
        let mut header = HeaderCopy::default();
        if let Ok(mut body) = self.open_message(message).await {
            let mut needs_more = true;
            while needs_more && let Ok(Some(piece)) = body.next().await {
                needs_more = header.feed(&piece);
            }
        }
        header.finish()
    }

    /// The whole message, if its sender wants it back and it is small (RFC 3461 4.3). The text of a
    /// message that requires TLS is in no DSN (RFC 8689 5).
    async fn returned_message(&self, entry: &QueueEntry) -> Option<Vec<u8>> {
        let is_wanted = entry.options.message.returned == Some(ReturnedPart::Full);
        let is_protected = entry.needs.tls == TlsNeed::Required;
        if !is_wanted || is_protected || entry.size > MAX_RETURNED_SIZE {
            return None;
        }
        let mut body = self.open_message(entry.id.message).await.ok()?;
        let mut message = Vec::new();
        while let Some(piece) = body.next().await.ok()? {
            message.extend_from_slice(&piece);
        }
        Some(message)
    }

    async fn open_message(&self, message: MessageId) -> StoreResult<Box<dyn BodyReader>> {
        self.queue()?.open_queued(message).await
    }
}

/// The remote server that a DSN names; empty if there is none. An entry that has failed without a
/// connection of its own has the last reply of its servers, so earlier attempts are searched, too.
fn reported_server<'a>(
    entry: &'a QueueEntry,
    recipients: &[(Address, RemoteReply)],
    outcome: &'a AttemptOutcome,
) -> &'a str {
    let has_reply = recipients.iter().any(|(_, reply)| reply.code().is_some());
    let earlier_servers = entry.history.iter().rev().map(|attempt| &attempt.server);
    std::iter::once(&outcome.attempt.server)
        .chain(earlier_servers)
        .find(|server| !has_reply || !server.is_empty())
        .map_or("", String::as_str)
}

/// Whether an entry is a forward whose sender may be forged.
pub(super) fn has_unverified_sender(entry: &QueueEntry) -> bool {
    entry
        .forward()
        .is_some_and(|forward| forward.is_sender_unverified)
}

/// The text of a DSN, and its delivery to these accounts.
pub fn dsn_for_accounts(
    dsn: &Dsn<'_>,
    accounts: &[AccountId],
    received_at: UnixTime,
) -> (Bytes, Delivery) {
    let body = LineFolder::fold(dsn.compose().into());
    let surrogate_size = dsn.is_international().then(|| surrogate_size(&body));
    let owner = |account: &AccountId| Owner {
        folder: account.inbox(),
        recipient: Some(dsn.sender.clone()),
        uidl: None,
        attributes: Attributes::of_new_mail(),
    };
    let delivery = Delivery {
        reverse_path: ReversePath::Null,
        received_at,
        surrogate_size: surrogate_size.flatten(),
        owners: accounts.iter().map(owner).collect(),
        remote: None,
    };
    (body, delivery)
}

/// Stores a DSN or a TLS report. Quotas do not apply: a full mailbox must not hide that mail was
/// lost.
pub async fn store_generated_message(
    store: &dyn Store,
    id: MessageId,
    body: Bytes,
    delivery: Delivery,
    timeout: Timeout,
) -> StoreResult<()> {
    let mut writer = store.begin(id).await?;
    writer.write(body).await?;
    writer.commit(delivery, timeout).await.map(drop)
}

/// The queue entries for a DSN or a TLS report; none without recipients. A DSN gets the TLS `need`
/// of the original message, whose header it contains (RFC 8689 5).
pub(crate) fn generated_remote_delivery(
    recipients: &[Address],
    dsn: &[u8],
    need: TlsNeed,
) -> Option<RemoteDelivery> {
    let parts = queue_parts(recipients.iter(), None, need);
    let mut text = TextScan::default();
    text.feed(dsn);
    let OutgoingText { skipped, needs, .. } = text.finish();
    // A DSN needs SMTPUTF8 only for its addresses.
    let needs = Needs {
        tls: need,
        utf8_header: false,
        ..needs
    };
    (!parts.is_empty()).then(|| RemoteDelivery {
        account: None,
        skipped,
        prepended: Box::default(),
        needs,
        options: SenderOptions::default(),
        parts,
    })
}

fn surrogate_size(body: &[u8]) -> Option<u64> {
    let mut sizer = SurrogateSizer::default();
    sizer.feed(body);
    sizer.finish()
}
