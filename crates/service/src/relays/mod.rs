//! Relays: finds the account as which a network or a local user sends without a login.
//!
//! A relay names its account by ID. So it follows the account to a new address, and never passes to
//! a later account at the same address.

mod client;

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use cassmail_directory::{CacheTtl, Directory, LookupCache, local_user_id};
use cassmail_mail::{AccountId, Address, Clock, LocalPart};
use cassmail_store::sets::{put_relay, relays};
use cassmail_store::{Store, StoreResult};
use parking_lot::Mutex;

pub use client::{LocalUser, RelayClient, RelayClientError, RelayNetwork};

/// Every relay client with its account.
type RelayTable = Arc<[(RelayClient, AccountId)]>;

/// The addresses of proxies. They never relay, since all their clients would.
#[derive(Clone)]
pub struct Proxies(Arc<dyn Fn(IpAddr) -> bool + Send + Sync>);

impl Proxies {
    /// The addresses for which `is_proxy` is true.
    pub fn new(is_proxy: impl Fn(IpAddr) -> bool + Send + Sync + 'static) -> Self {
        Self(Arc::new(is_proxy))
    }
}

impl fmt::Debug for Proxies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proxies").finish_non_exhaustive()
    }
}

/// The account of a relay client.
#[derive(Debug, Clone)]
pub(crate) struct RelayAccount {
    pub(crate) id: AccountId,
    pub(crate) address: Address,
    /// False if the account or its domain is disabled.
    pub(crate) may_send: bool,
}

impl RelayAccount {
    /// A local user without a relay, at USER@hostname. They have an ID like an account, by which
    /// the queue watches and holds their mail.
    pub(crate) fn local_user(address: Address) -> Self {
        Self {
            id: local_user_id(&address),
            address,
            may_send: true,
        }
    }
}

/// Reads and changes relays.
pub(crate) struct Relays {
    store: Arc<dyn Store>,
    directory: Directory,
    clock: Arc<dyn Clock>,
    proxies: Proxies,
    cache: LookupCache<RelayTable, ()>,
    /// Used while the store fails to read the table: all incoming mail asks for it.
    last_read: Mutex<Option<RelayTable>>,
}

impl Relays {
    pub(crate) fn new(
        store: Arc<dyn Store>,
        directory: Directory,
        clock: Arc<dyn Clock>,
        proxies: Proxies,
        cache_ttl: CacheTtl,
    ) -> Self {
        Self {
            store,
            directory,
            clock,
            proxies,
            cache: LookupCache::new(cache_ttl),
            last_read: Mutex::default(),
        }
    }

    /// The account of the smallest network with this address; none if the address does not relay.
    pub(crate) async fn of_address(&self, address: IpAddr) -> StoreResult<Option<RelayAccount>> {
        let address = address.to_canonical();
        if (self.proxies.0)(address) {
            return Ok(None);
        }
        let table = self.table().await?;
        let networks = table.iter().filter_map(|(client, account)| match client {
            RelayClient::Network(network) if network.0.contains(address) => {
                Some((network, *account))
            }
            _ => None,
        });
        match networks.max_by_key(|(network, _)| network.0.prefix()) {
            Some((_, account)) => self.account(account).await,
            None => Ok(None),
        }
    }

    /// The account of a local user; none if they have no relay.
    pub(crate) async fn of_user(&self, name: &LocalPart) -> StoreResult<Option<RelayAccount>> {
        let user = RelayClient::User(LocalUser(name.clone()));
        match self
            .table()
            .await?
            .iter()
            .find(|(client, _)| *client == user)
        {
            Some((_, account)) => self.account(*account).await,
            None => Ok(None),
        }
    }

    /// Whether a network begins and ends with the address of a proxy.
    pub(crate) fn is_of_proxies(&self, network: RelayNetwork) -> bool {
        network.0.bounds().into_iter().all(&*self.proxies.0)
    }

    /// Reads an account; none if it was removed.
    pub(crate) async fn account(&self, id: AccountId) -> StoreResult<Option<RelayAccount>> {
        let Some((profile, _)) = self.store.account(id).await? else {
            return Ok(None);
        };
        Ok(Some(RelayAccount {
            id,
            may_send: self.directory.is_in_service(&profile).await?,
            address: profile.address,
        }))
    }

    /// Reads all relays from the store, networks first.
    pub(crate) async fn read(&self) -> StoreResult<RelayTable> {
        let stored = relays(&*self.store).await?.into_iter();
        let known = stored.filter_map(|(key, id)| Some((RelayClient::from_key(&key)?, id)));
        Ok(known.collect())
    }

    /// Lets a client send as this account, or as none.
    pub(crate) async fn put(
        &self,
        client: &RelayClient,
        account: Option<AccountId>,
    ) -> StoreResult<()> {
        let put = put_relay(&*self.store, client.key(), account).await;
        self.cache.clear();
        put
    }

    async fn table(&self) -> StoreResult<RelayTable> {
        let now = self.clock.now();
        let generation = match self.cache.get(&(), now) {
            Ok(table) => return Ok(table),
            Err(generation) => generation,
        };
        let read = self.read().await;
        let mut last_read = self.last_read.lock();
        match read {
            Ok(table) => {
                self.cache.put(generation, &(), &table, true, now);
                Ok(last_read.insert(table).clone())
            }
            Err(error) => last_read.clone().ok_or(error),
        }
    }
}
