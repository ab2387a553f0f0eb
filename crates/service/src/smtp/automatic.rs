//! Sends the messages that the server writes for an account, such as vacation replies. They have
//! the null sender, so nothing answers them (RFC 3834 3.3).

use std::time::Duration;

use bytes::Bytes;
use cassmail_directory::{Destinations, Resolution};
use cassmail_headers::SurrogateSizer;
use cassmail_mail::{
    AccountId, Address, Attributes, Delivery, Domain, MessageId, Owner, ReversePath, TlsNeed,
};
use cassmail_outbound::mark_as_notice;
use cassmail_store::directory::AliasSenders;
use cassmail_store::{StoreResult, Timeout};

use super::SmtpService;

/// How long the store may take for a message. A client waits for its answer meanwhile.
const STORE_TIMEOUT: Timeout = Timeout(Duration::from_secs(10));

/// A message that the server has written.
pub(crate) struct AutomaticMessage<'a> {
    pub(crate) id: MessageId,
    /// Header and body.
    pub(crate) text: Bytes,
    pub(crate) to: &'a Address,
    /// Where the mail for `to` goes.
    pub(crate) destinations: Destinations,
    /// The domain whose key signs it for other servers.
    pub(crate) signing_domain: &'a Domain,
    /// Its sender for a smarthost, since many refuse the null sender. None if its text must not
    /// come back in a bounce.
    pub(crate) smarthost_sender: Option<&'a Address>,
    pub(crate) tls: TlsNeed,
    /// Whether it tells an administrator of a problem: it causes no DSN, and a full store takes it.
    pub(crate) is_notice: bool,
}

impl SmtpService {
    /// Where an automatic message of an account to an address goes. None if the address gets no
    /// mail from everyone, if it leads back to the account, or if that may not send there.
    pub(crate) async fn automatic_destinations(
        &self,
        account: AccountId,
        to: &Address,
    ) -> StoreResult<Option<Destinations>> {
        let is_held = self.outbound.get().is_some_and(|all| all.is_held(account));
        Ok(match self.directory.resolve(to).await? {
            Resolution::Found(to) if to.senders == AliasSenders::Anyone && !to.include(account) => {
                Some(to)
            }
            Resolution::NotLocal if self.directory.can_forward() && !is_held => {
                Some(Destinations::remote(to.clone()))
            }
            _ => None,
        })
    }

    /// Stores a message in mailboxes and in the queue; false if there is nobody to get it.
    pub(crate) async fn send_automatic(&self, message: AutomaticMessage<'_>) -> StoreResult<bool> {
        let AutomaticMessage {
            id,
            text,
            destinations,
            ..
        } = message;

        let outbound = self.outbound.get();
        let mut remote = None;
        let mut reverse_path = ReversePath::Null;
        if let Some(outbound) = outbound {
            if let Some(sender) = message.smarthost_sender
                && destinations
                    .remote
                    .iter()
                    .any(|to| outbound.uses_smarthost(to.domain()))
            {
                reverse_path = ReversePath::Mailbox(sender.canonical());
            }
            let domain = Some(message.signing_domain);
            let signed = outbound.signed_delivery(&destinations.remote, &text, message.tls, domain);
            remote = signed.await;
        }
        if let Some(remote) = remote.as_mut().filter(|_| message.is_notice) {
            mark_as_notice(remote, message.to);
        }

        let mut sizer = SurrogateSizer::default();
        sizer.feed(&text);
        let owners = destinations.accounts.iter().map(|receiver| Owner {
            folder: receiver.account.inbox(),
            recipient: Some(message.to.clone()),
            uidl: None,
            attributes: Attributes::of_new_mail(),
        });
        let now = self.clock.wall();
        let delivery = Delivery {
            reverse_path,
            received_at: now,
            surrogate_size: sizer.finish(),
            owners: owners.collect(),
            remote: remote.clone(),
        };
        if delivery.owners.is_empty() && remote.is_none() {
            return Ok(false);
        }

        let mut writer = if message.is_notice {
            self.store.begin_in_reserve(id).await?
        } else {
            self.store.begin(id).await?
        };
        writer.write(text).await?;
        let _receipt = writer.commit(delivery, STORE_TIMEOUT).await?;

        if let Some((outbound, remote)) = outbound.zip(remote) {
            outbound.accepted(id, now, &remote);
        }
        Ok(true)
    }
}
