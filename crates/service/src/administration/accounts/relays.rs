//! Lists and changes relays: the accounts as which networks and local users send without a login.

use cassmail_mail::{AccountId, Address};

use crate::administration::{AdminResult, Administration, AdministrationError};
use crate::relays::RelayClient;

/// A relay as an administrator sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RelaySummary {
    /// The network or the local user.
    pub client: RelayClient,
    /// The account as which the client sends.
    pub account: Address,
    /// False while the account or its domain is disabled.
    pub may_send: bool,
}

impl Administration {
    /// All relays, networks first.
    pub async fn relays(&self) -> AdminResult<Vec<RelaySummary>> {
        let mut summaries = Vec::new();
        for (client, id) in &*self.relays.read().await? {
            summaries.extend(self.relays.account(*id).await?.map(|account| RelaySummary {
                client: client.clone(),
                account: account.address,
                may_send: account.may_send,
            }));
        }
        Ok(summaries)
    }

    /// Lets a client send as an account, in place of the one that it may have had.
    pub async fn set_relay(&self, client: &RelayClient, account: &Address) -> AdminResult<()> {
        if let RelayClient::Network(network) = client
            && self.relays.is_of_proxies(*network)
        {
            return Err(AdministrationError::ProxyAsRelay(network.to_string()));
        }
        let (id, ..) = self.account(account).await?;
        Ok(self.relays.put(client, Some(id)).await?)
    }

    /// Removes the relay of exactly this client.
    pub async fn remove_relay(&self, client: &RelayClient) -> AdminResult<()> {
        let relays = self.relays.read().await?;
        if relays.iter().all(|(known, _)| known != client) {
            let name = client.key().replacen('/', " ", 1);
            return Err(AdministrationError::NoSuchRelay(name));
        }
        Ok(self.relays.put(client, None).await?)
    }

    /// Removes the relays of an account that was removed. If that fails, they stay without an
    /// account, and their clients send as none.
    pub(super) async fn forget_relays(&self, removed: AccountId) {
        let relays = self.relays.read().await.unwrap_or_default();
        for (client, account) in &*relays {
            if *account == removed {
                let _ = self.relays.put(client, None).await;
            }
        }
    }
}
