//! Makes senders who do not log in users. From MAIL on, their mail follows the rules for users.

use cassmail_directory::is_local_user;
use cassmail_smtp::server::{Login, Sender, SenderRefusal};

use super::connection::SmtpHandler;
use super::transaction::Transaction;
use crate::relays::RelayAccount;

/// What makes a client a user if it does not log in.
#[derive(Debug, Default)]
pub(super) enum WithoutLogin {
    /// Nothing does.
    #[default]
    Stranger,
    /// Its address does, if that is in the network of a relay.
    ByNetwork,
    /// The client is the pickup, with a file of this user.
    LocalUser(Box<RelayAccount>),
}

/// What the rate limits have counted of a session.
#[derive(Debug, Default)]
pub(super) struct RateUsage {
    pub(super) messages: usize,
    pub(super) recipients: usize,
}

impl SmtpHandler {
    /// Lets the client send as an account if its address is in the network of a relay, unless it
    /// logs in. Only for listeners that do not get their mail from another mail server.
    #[must_use]
    pub fn with_relay_networks(mut self) -> Self {
        self.without_login = WithoutLogin::ByNetwork;
        self
    }

    /// Lets the pickup send as the owner of a file.
    pub(crate) fn with_local_user(mut self, user: RelayAccount) -> Self {
        self.without_login = WithoutLogin::LocalUser(Box::new(user));
        self
    }

    /// Ends the one transaction of the pickup, which was stored for `stored` recipients. The rate
    /// limits get the rest back: the retries are the server's, not the user's.
    pub(crate) fn count_only_stored(&mut self, stored: usize) {
        let WithoutLogin::LocalUser(user) = &self.without_login else {
            return;
        };
        let mail_source = self.mail_source(Some(&user.address));
        let used = std::mem::take(&mut self.rate_usage);
        let messages = if stored == 0 { used.messages } else { 0 };
        let recipients = used.recipients.saturating_sub(stored);
        let rates = &self.service.rates;
        rates.give_back(&mail_source, messages, recipients);
    }

    /// Whether the transaction is one of an account. That of a local user without a relay is not.
    pub(super) fn sends_as_account(&self) -> bool {
        let user = self.transaction.as_ref().and_then(Transaction::user);
        let user = self.account.zip(user);
        user.is_some_and(|(id, address)| !is_local_user(id, address))
    }

    /// Names the user of a new transaction. A relay is looked up each time, so that its removal
    /// also reaches open sessions.
    pub(super) async fn identify(&mut self, sender: &mut Sender) -> Result<(), SenderRefusal> {
        let account = match &self.without_login {
            WithoutLogin::Stranger => return Ok(()),
            WithoutLogin::LocalUser(user) => Some(RelayAccount::clone(user)),
            WithoutLogin::ByNetwork if sender.user.is_some() => return Ok(()),
            WithoutLogin::ByNetwork => {
                // Boxed, so that other sessions need no memory for it.
                let relay = Box::pin(self.service.relays.of_address(self.peer.address.ip()));
                relay.await.map_err(|error| {
                    self.store_failed(&error);
                    SenderRefusal::Fault
                })?
            }
        };

        let account = account.filter(|account| account.may_send);
        self.account = account.as_ref().map(|account| account.id);
        sender.user = account.map(|account| Login {
            address: account.address,
        });
        Ok(())
    }
}
