//! Counts the connections to other servers, and knows which of them are idle.

use std::collections::{BTreeMap, HashMap};

use crate::route::servers::Servers;

/// Identifies a connection, from the decision to open it until it has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ConnectionId(u64);

/// All connections.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    all: BTreeMap<ConnectionId, Connection>,
    of_provider: HashMap<u64, usize>,
    last: u64,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Connection {
    pub(crate) servers: Servers,
    pub(crate) state: ConnectionState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConnectionState {
    /// Being opened for an entry, or sending one. `has_failed` says whether that is a retry.
    Busy { has_failed: bool },
    /// Waiting for the next entry.
    Idle,
    /// About to end.
    Closing,
}

impl Connections {
    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// The number of connections to a provider.
    pub(crate) fn of_provider(&self, provider: u64) -> usize {
        self.of_provider.get(&provider).copied().unwrap_or(0)
    }

    /// The number of connections to a provider that are being opened, or send.
    pub(crate) fn busy_of_provider(&self, provider: u64) -> usize {
        let is_busy = |one: &&Connection| {
            one.servers.provider == provider && matches!(one.state, ConnectionState::Busy { .. })
        };
        self.all.values().filter(is_busy).count()
    }

    /// The number of connections that send retries.
    pub(crate) fn retries(&self) -> usize {
        let retries = ConnectionState::Busy { has_failed: true };
        let all = self.all.values();
        all.filter(|one| one.state == retries).count()
    }

    pub(crate) fn get(&self, id: ConnectionId) -> Option<Connection> {
        self.all.get(&id).copied()
    }

    pub(crate) fn open(&mut self, servers: Servers, has_failed: bool) -> ConnectionId {
        self.last += 1;
        let id = ConnectionId(self.last);
        let state = ConnectionState::Busy { has_failed };
        self.insert(id, Connection { servers, state });
        id
    }

    fn insert(&mut self, id: ConnectionId, connection: Connection) {
        let provider = connection.servers.provider;
        *self.of_provider.entry(provider).or_default() += 1;
        self.all.insert(id, connection);
    }

    pub(crate) fn close(&mut self, id: ConnectionId) {
        let Some(connection) = self.all.remove(&id) else {
            return;
        };
        let provider = connection.servers.provider;
        let left = self.of_provider(provider).saturating_sub(1);
        if left == 0 {
            self.of_provider.remove(&provider);
        } else {
            self.of_provider.insert(provider, left);
        }
    }

    /// Counts a connection for other servers than it was opened for.
    pub(crate) fn redirect(&mut self, id: ConnectionId, servers: Servers) {
        if let Some(connection) = self.get(id) {
            self.close(id);
            let connection = Connection {
                servers,
                ..connection
            };
            self.insert(id, connection);
        }
    }

    pub(crate) fn set_state(&mut self, id: ConnectionId, state: ConnectionState) {
        if let Some(connection) = self.all.get_mut(&id) {
            connection.state = state;
        }
    }

    /// An idle connection to servers for which `fits` is true.
    pub(crate) fn idle(&self, fits: impl Fn(Servers) -> bool) -> Option<ConnectionId> {
        self.find(ConnectionState::Idle, fits)
    }

    /// Marks an idle connection to matching servers as closing, and returns it; none if one of them
    /// is closing already.
    pub(crate) fn close_idle(&mut self, of: impl Fn(Servers) -> bool) -> Option<ConnectionId> {
        if self.find(ConnectionState::Closing, &of).is_some() {
            return None;
        }
        let id = self.idle(of)?;
        self.set_state(id, ConnectionState::Closing);
        Some(id)
    }

    fn find(&self, state: ConnectionState, fits: impl Fn(Servers) -> bool) -> Option<ConnectionId> {
        let mut all = self.all.iter();
        let found = all.find(|(_, one)| one.state == state && fits(one.servers));
        found.map(|(&id, _)| id)
    }
}
