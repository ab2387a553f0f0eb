//! Connects to a cluster, finds the local data center, and says why a connection fails.

use std::collections::BTreeSet;
use std::net::{IpAddr, ToSocketAddrs as _};
use std::sync::Arc;
use std::time::Duration;

use scylla::client::PoolSize;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::cluster::metadata::PeriodicFetchMode;

use super::credentials::PasswordLogin;
use super::profiles::{ConsistencyProfile, Profiles};
use crate::{OpenError, Options};

/// Time between two keepalive requests on a connection.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(2);

/// A node that does not answer a keepalive within this time counts as down.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(3);

/// Phrases in the driver's errors, each with its explanation. The driver has no types for them.
const REFUSALS: [(&str, &str); 6] = [
    (
        NO_LOGIN,
        "Cassandra requires a login (store.cassandra.user and password_file)",
    ),
    (
        NO_ROLES,
        "Cassandra cannot read its roles: too few nodes of this data center respond, or the \
         keyspace system_auth lacks replicas here",
    ),
    ("password are incorrect", REFUSED_LOGIN),
    ("not permitted to log in", REFUSED_LOGIN),
    (
        "invalid peer certificate",
        "the certificate of Cassandra is not valid (store.cassandra.ca_certificate)",
    ),
    (
        "received fatal alert",
        "Cassandra refuses the certificate of cassmail (store.cassandra.certificate)",
    ),
];
const NO_ROLES: &str = "Unable to perform auth";
const NO_LOGIN: &str = "Authentication is required";
const REFUSED_LOGIN: &str = "Cassandra refuses the login (store.cassandra.user and password_file)";

/// Why a login or a certificate is refused, according to the text of an error.
pub(super) fn refusal(error: &str) -> Option<&'static str> {
    REFUSALS
        .iter()
        .find(|(phrase, _)| error.contains(phrase))
        .map(|(_, meaning)| *meaning)
}

/// Like [`refusal`], but none for a node that cannot read the roles, and so refuses everyone.
pub(crate) fn refused_credentials(error: &str) -> Option<&'static str> {
    refusal(error).filter(|_| !error.contains(NO_ROLES))
}

impl OpenError {
    /// Whether Cassandra requires a login, and the options have none.
    pub fn needs_login(&self) -> bool {
        matches!(self, Self::Connect { source, .. } if source.to_string().contains(NO_LOGIN))
    }
}

/// Connects to the nodes of the local data center.
pub(crate) async fn connect(options: &Options) -> Result<Session, OpenError> {
    let connections = std::num::NonZeroUsize::MIN.saturating_add(1);
    let profile = Profiles::new(options, Arc::default()).handle(ConsistencyProfile::Write);
    let mut builder = SessionBuilder::new()
        .known_nodes(&options.contact_points)
        .pool_size(PoolSize::PerHost(connections))
        .default_execution_profile_handle(profile)
        .keyspaces_to_fetch([options.keyspace.clone()])
        // Routing needs the replication and the names of the tables, not their columns.
        .fetch_full_schema_metadata(false)
        // By default the driver reads only what an event has named, so a lost event would leave the
        // nodes or the replication outdated permanently.
        .periodic_metadata_fetch_mode(PeriodicFetchMode::FullMetadata)
        .connection_timeout(Duration::from_secs(5))
        .keepalive_interval(KEEPALIVE_INTERVAL)
        .keepalive_timeout(KEEPALIVE_TIMEOUT)
        .schema_agreement_interval(Duration::from_millis(50))
        .tcp_nodelay(true)
        .tls_context(
            options
                .encryption
                .as_ref()
                .map(|encryption| Arc::clone(&encryption.config)),
        );
    if let Some(login) = PasswordLogin::of(options) {
        builder = builder.authenticator_provider(Arc::new(login));
    }

    let session = builder.build().await.map_err(|error| OpenError::Connect {
        contact_points: options.contact_points.join(", "),
        // The text already names the causes, so they are not shown again.
        source: explain(&error.to_string(), options).into(),
    })?;

    // If the driver's first read of the nodes fails, it starts with placeholders for them.
    let state = session.get_cluster_state();
    let mut nodes = state.get_nodes_info().iter();
    if nodes.any(|node| node.datacenter.is_none())
        && let Err(error) = session.refresh_metadata().await
    {
        tracing::debug!(%error, "reading the nodes of Cassandra failed");
    }
    Ok(session)
}

/// The error of the driver in one line, with a hint that the driver cannot give: a node that
/// requires encryption or a certificate just ends the connection.
fn explain(error: &str, options: &Options) -> String {
    let lines: Vec<&str> = error.lines().map(str::trim).collect();
    let error = lines.join(" ");
    // Keep only the cause: strip the driver's context before it, and its API advice after it.
    let error = error
        .rsplit("connection failed with: ")
        .next()
        .unwrap_or(&error);
    let error = error.split(". You can use").next().unwrap_or(error);

    if let Some(refusal) = refusal(error) {
        return format!("{refusal}: {error}");
    }

    let is_disconnect = error.contains("Connection broken");
    let hint = match &options.encryption {
        None if is_disconnect => {
            "; this is no CQL port of Cassandra (usually 9042), or if the nodes require \
             encryption, set store.cassandra.ca_certificate"
        }
        Some(encryption) if is_disconnect && !encryption.shows_certificate => {
            "; if the nodes require client certificates (require_client_auth), set \
             store.cassandra.certificate and key"
        }
        _ => "",
    };
    format!("{error}{hint}")
}

/// Fails if the contact points answer, but no node does at the address that it announces.
pub(crate) fn check_reachable(session: &Session, options: &Options) -> Result<(), OpenError> {
    let state = session.get_cluster_state();
    let nodes = state.get_nodes_info();
    if nodes.iter().any(|node| node.is_connected()) {
        return Ok(());
    }

    let addresses: Vec<_> = nodes.iter().map(|node| node.address.to_string()).collect();
    let reason = format!(
        "its nodes announce the addresses {}, which this machine cannot reach; open them, or set \
         broadcast_rpc_address in cassandra.yaml",
        addresses.join(", ")
    );
    Err(OpenError::Connect {
        contact_points: options.contact_points.join(", "),
        source: reason.into(),
    })
}

impl Options {
    /// Fills in the data center of the contact points, unless one is configured.
    pub async fn located(mut self) -> Result<Self, OpenError> {
        if !self.data_center.is_empty() {
            return Ok(self);
        }

        let state = connect(&self).await?.get_cluster_state();
        let addresses: Vec<_> = self
            .contact_points
            .iter()
            .flat_map(|point| addresses_of(point))
            .collect();
        let mut nodes = state.get_nodes_info().to_vec();
        // Behind a forwarded port, no node has the address of a contact point.
        if nodes
            .iter()
            .any(|node| addresses.contains(&node.address.ip()))
        {
            nodes.retain(|node| addresses.contains(&node.address.ip()));
        }

        let centers: BTreeSet<_> = nodes
            .iter()
            .filter_map(|node| node.datacenter.clone())
            .collect();
        match &Vec::from_iter(centers)[..] {
            [only] => self.data_center.clone_from(only),
            several => return Err(OpenError::UnclearCenter(several.join(", "))),
        }
        Ok(self)
    }
}

/// Resolves a contact point. Blocking is harmless: nothing is served before the store is open.
fn addresses_of(point: &str) -> impl Iterator<Item = IpAddr> + use<> {
    point
        .to_socket_addrs()
        .or_else(|_| (point, 0).to_socket_addrs())
        .into_iter()
        .flatten()
        .map(|address| address.ip())
}
