//! Makes senders who do not log in users. From MAIL on, their mail follows the rules for users.

use cassmail_smtp::server::{Login, Sender, SenderRefusal};

use super::connection::SmtpHandler;
use super::transaction::Transaction;
use crate::relays::{RelayAccount, is_local_user};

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

impl SmtpHandler {
    /// Lets the client send as an account if its address is in the network of a relay. Only for
    /// listeners that offer no login, and that do not get their mail from another mail server.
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
