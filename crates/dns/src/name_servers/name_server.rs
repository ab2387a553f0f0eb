//! Sends queries to one name server, so that no query affects another.
//!
//! hickory's `NameServerPool` adapts to the responses: after many negative ones it no longer
//! retransmits a lost packet, and after a timeout it sends everything over one TCP connection. So
//! each query gets a new pool.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};

use hickory_resolver::config::{ConnectionConfig, NameServerConfig, ResolverOpts};
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::net::xfer::{DnsHandle as _, FirstAnswer as _};
use hickory_resolver::proto::op::{DnsRequestOptions, DnsResponse, Query};
use hickory_resolver::{NameServerPool, PoolContext, TlsConfig};
use parking_lot::Mutex;

type Pool = NameServerPool<TokioRuntimeProvider>;

/// A name server, and its outstanding queries.
pub(super) struct NameServer {
    pub(super) address: SocketAddr,
    context: Arc<PoolContext>,
    /// Identical queries share a pool, which sends the query only once: duplicates in flight would
    /// make a response easier to forge (RFC 5452).
    pools: Mutex<HashMap<Query, Weak<Pool>>>,
}

impl NameServer {
    pub(super) fn new(address: SocketAddr, options: &ResolverOpts) -> Option<Self> {
        Some(Self {
            address,
            context: Arc::new(PoolContext::new(options.clone(), TlsConfig::new().ok()?)),
            pools: Mutex::default(),
        })
    }

    /// Asks over UDP, and over TCP if the answer is truncated.
    pub(super) async fn ask(
        self: Arc<Self>,
        query: Query,
        options: DnsRequestOptions,
    ) -> Result<DnsResponse, NetError> {
        let pool = self.pool_for(&query);
        pool.lookup(query, options).first_answer().await
    }

    fn pool_for(&self, query: &Query) -> Arc<Pool> {
        let mut pools = self.pools.lock();
        if let Some(pool) = pools.get(query).and_then(Weak::upgrade) {
            return pool;
        }

        // Before the map grows, drop the entries of finished queries.
        if pools.len() == pools.capacity() {
            pools.retain(|_, pool| pool.strong_count() > 0);
        }

        let mut connections = vec![ConnectionConfig::udp(), ConnectionConfig::tcp()];
        for connection in &mut connections {
            connection.port = self.address.port();
        }
        let config = NameServerConfig::new(self.address.ip(), true, connections);

        let provider = TokioRuntimeProvider::default();
        let pool = Arc::new(Pool::from_config([config], self.context.clone(), provider));
        pools.insert(query.clone(), Arc::downgrade(&pool));
        pool
    }
}
