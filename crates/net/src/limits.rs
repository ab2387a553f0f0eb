//! Limits connections: how many are open at once, and how many a source may open per minute.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cassmail_mail::{Moment, Network};
use cassmail_telemetry::{Label as _, Limit, event};
use cassmail_wire::{ConnectionRefusal, Load, Rate, Source, Standing, TokenBucket};
use parking_lot::Mutex;

use crate::budget::Budget;

/// Limits on the connections of the process.
#[derive(Debug, Clone)]
pub struct Limits {
    /// Open connections of the whole process. Those of exempt networks and those to other servers
    /// count, too, but are not refused.
    pub connections: usize,
    /// Octets that may wait in memory for slow peers or a slow store, over all connections.
    pub octets_in_flight: usize,
    /// The length of the network prefix that makes one source of IPv4 addresses.
    pub ipv4_prefix: u8,
    /// The length of the network prefix that makes one source of IPv6 addresses: a host has a /64
    /// to itself.
    pub ipv6_prefix: u8,
    /// Open connections from one source.
    pub per_source: usize,
    /// New connections from one source per minute. All of them may come at once.
    pub per_source_and_minute: u32,
    /// The number of sources that are remembered.
    pub capacity: usize,
    /// Networks for which the limits of sources, listeners and accounts do not hold.
    pub exempt: Vec<Network>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 10_000,
            octets_in_flight: 256 * 1024 * 1024,
            ipv4_prefix: 32,
            ipv6_prefix: 64,
            per_source: 100,
            per_source_and_minute: 600,
            capacity: 100_000,
            exempt: Vec::new(),
        }
    }
}

impl Limits {
    /// The source that an address belongs to.
    pub fn source_of(&self, address: IpAddr) -> Source {
        let prefix = match address {
            IpAddr::V4(_) => self.ipv4_prefix,
            IpAddr::V6(_) => self.ipv6_prefix,
        };
        let is_exempt = self.exempt.iter().any(|network| network.contains(address));
        Source {
            network: Network::new(address, prefix).map_or(address, |network| network.bounds()[0]),
            standing: if is_exempt {
                Standing::Exempt
            } else {
                Standing::Limited
            },
        }
    }
}

const MINUTE: Duration = Duration::from_mins(1);

/// Counts connections, and accepts or refuses new ones.
#[derive(Debug)]
pub(crate) struct ConnectionLimiter {
    /// Maximum number of connections of a source that have not logged in.
    max_strangers: usize,
    limits: Limits,
    budget: Budget,
    sources: Mutex<Sources>,
}

type Sources = HashMap<Source, SourceState>;

#[derive(Debug, Default)]
struct SourceState {
    open: usize,
    /// How many of the open connections have logged in.
    logged_in: usize,
    /// New connections of the last minute.
    used: TokenBucket,
    /// When a refusal was last logged.
    logged: Option<Moment>,
    /// Refusals since then, which were not logged.
    unlogged: u64,
}

impl SourceState {
    fn is_worth_remembering(&self, now: Moment) -> bool {
        let logged_lately = self.logged.is_some_and(|then| now.since(then) < MINUTE);
        self.open > 0 || !self.used.is_nothing(now) || logged_lately
    }
}

/// Limits the connections of one listener.
#[derive(Debug)]
pub(crate) struct ListenerLimiter {
    max_open: usize,
    rate: Rate,
    state: Mutex<ListenerState>,
}

#[derive(Debug, Default)]
struct ListenerState {
    open: usize,
    used: TokenBucket,
}

impl ListenerLimiter {
    pub(crate) fn new(max_open: usize, per_minute: u32) -> Self {
        Self {
            max_open,
            rate: Rate::per_minute(per_minute),
            state: Mutex::default(),
        }
    }

    fn enter(&self, source: Source, now: Moment) -> Result<(), Limit> {
        let mut state = self.state.lock();
        if !source.is_exempt() {
            if state.open >= self.max_open {
                return Err(Limit::ConnectionsPerListener);
            }
            if !state.used.spend(&self.rate, now) {
                return Err(Limit::ConnectionRatePerListener);
            }
        }
        state.open = state.open.saturating_add(1);
        Ok(())
    }

    fn leave(&self) {
        let mut state = self.state.lock();
        state.open = state.open.saturating_sub(1);
    }
}

/// An accepted connection, for as long as it is counted. Dropping it ends that.
#[derive(Debug)]
pub(crate) struct ConnectionPermit {
    limiter: Arc<ConnectionLimiter>,
    listener: Arc<ListenerLimiter>,
    source: Source,
    is_logged_in: AtomicBool,
}

impl ConnectionPermit {
    /// Where the connection comes from.
    pub(crate) fn source(&self) -> Source {
        self.source
    }

    /// Stops counting the connection among the strangers of its source.
    pub(crate) fn note_login(&self) {
        if !self.is_logged_in.swap(true, Ordering::Relaxed)
            && let Some(state) = self.limiter.sources.lock().get_mut(&self.source)
        {
            state.logged_in = state.logged_in.saturating_add(1);
        }
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.listener.leave();
        self.limiter.budget.close_one();
        if let Some(state) = self.limiter.sources.lock().get_mut(&self.source) {
            let logins = usize::from(*self.is_logged_in.get_mut());
            state.open = state.open.saturating_sub(1);
            state.logged_in = state.logged_in.saturating_sub(logins);
        }
    }
}

/// A connection that was refused.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RefusedConnection {
    pub(crate) why: ConnectionRefusal,
    /// The limit that was reached, for the log.
    pub(crate) limit: Limit,
    pub(crate) log: Log,
}

impl RefusedConnection {
    /// Writes the line for the log, if one is due.
    pub(crate) fn log(&self, listener: &str, client: IpAddr) {
        if let Log::Now { unlogged } = self.log {
            tracing::info!(
                event = event::CONNECTION_TURNED_AWAY,
                listener,
                client.address = %client,
                limit = self.limit.text(),
                unlogged
            );
        }
    }
}

/// Whether to log a refusal: one line per source and minute is enough.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Log {
    Now {
        /// Refusals of this source since the last line.
        unlogged: u64,
    },
    Later,
}

impl ConnectionLimiter {
    pub(crate) fn new(limits: Limits, budget: Budget) -> Self {
        Self {
            max_strangers: limits.per_source,
            limits,
            budget,
            sources: Mutex::default(),
        }
    }

    /// Allows a source only this many connections that have not logged in.
    pub(crate) fn with_max_strangers(self, max_strangers: usize) -> Self {
        Self {
            max_strangers,
            ..self
        }
    }

    pub(crate) fn limits(&self) -> &Limits {
        &self.limits
    }

    /// Accepts or refuses a connection.
    pub(crate) fn admit(
        self: &Arc<Self>,
        listener: &Arc<ListenerLimiter>,
        address: IpAddr,
        now: Moment,
    ) -> Result<ConnectionPermit, RefusedConnection> {
        self.decide(listener, self.limits.source_of(address), now)
    }

    /// Accepts or refuses a connection over a Unix socket, whose mode says who may connect: only
    /// the limits of the whole process hold.
    pub(crate) fn admit_local(
        self: &Arc<Self>,
        listener: &Arc<ListenerLimiter>,
        now: Moment,
    ) -> Result<ConnectionPermit, RefusedConnection> {
        let this_machine = Source {
            network: IpAddr::V4(Ipv4Addr::LOCALHOST),
            standing: Standing::Exempt,
        };
        self.decide(listener, this_machine, now)
    }

    fn decide(
        self: &Arc<Self>,
        listener: &Arc<ListenerLimiter>,
        source: Source,
        now: Moment,
    ) -> Result<ConnectionPermit, RefusedConnection> {
        let mut sources = self.sources.lock();
        make_room(&mut sources, self.limits.capacity, now);
        let state = sources.entry(source).or_default();
        match self.judge(state, source, listener, now) {
            Ok(()) => {
                state.open = state.open.saturating_add(1);
                Ok(ConnectionPermit {
                    limiter: Arc::clone(self),
                    listener: Arc::clone(listener),
                    source,
                    is_logged_in: AtomicBool::new(false),
                })
            }
            Err(limit) => Err(RefusedConnection {
                why: refusal_for(limit),
                limit,
                log: state.log(now),
            }),
        }
    }

    fn judge(
        &self,
        state: &mut SourceState,
        source: Source,
        listener: &ListenerLimiter,
        now: Moment,
    ) -> Result<(), Limit> {
        let per_minute = Rate::per_minute(self.limits.per_source_and_minute);
        if self.budget.load() == Load::Full {
            return Err(Limit::OctetsInFlight);
        }
        if !source.is_exempt() {
            let strangers = state.open.saturating_sub(state.logged_in);
            if state.open >= self.limits.per_source || strangers >= self.max_strangers {
                return Err(Limit::ConnectionsPerSource);
            }
            if !state.used.has_room(&per_minute, now) {
                return Err(Limit::ConnectionRatePerSource);
            }
        }
        listener.enter(source, now)?;
        if !self.budget.open_one() {
            listener.leave();
            return Err(Limit::Connections);
        }
        if !source.is_exempt() {
            state.used.spend(&per_minute, now);
        }
        Ok(())
    }
}

/// The refusal that a peer gets because of this limit.
fn refusal_for(limit: Limit) -> ConnectionRefusal {
    match limit {
        Limit::ConnectionsPerSource | Limit::ConnectionRatePerSource => {
            ConnectionRefusal::TooManyFromSource
        }
        _ => ConnectionRefusal::TooManyConnections,
    }
}

/// At the maximum, forgets sources without open connections. A peer that can connect from that many
/// sources is not held back by a limit per source anyway.
fn make_room(sources: &mut Sources, capacity: usize, now: Moment) {
    if sources.len() < capacity {
        return;
    }
    sources.retain(|_, state| state.is_worth_remembering(now));
    if sources.len() >= capacity {
        sources.retain(|_, state| state.open > 0);
    }
}

impl SourceState {
    fn log(&mut self, now: Moment) -> Log {
        if self.logged.is_some_and(|then| now.since(then) < MINUTE) {
            self.unlogged = self.unlogged.saturating_add(1);
            return Log::Later;
        }
        self.logged = Some(now);
        Log::Now {
            unlogged: std::mem::take(&mut self.unlogged),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use cassmail_telemetry::Gauge;

    use super::*;
    use crate::shutdown::LoadSender;

    const START: Moment = Moment(Duration::from_secs(1000));

    fn limiter(limits: Limits) -> Arc<ConnectionLimiter> {
        let (connections, octets) = (limits.connections, limits.octets_in_flight);
        let budget = Budget::new(connections, octets, Gauge::default(), LoadSender::default());
        Arc::new(ConnectionLimiter::new(limits, budget))
    }

    fn roomy() -> Arc<ListenerLimiter> {
        Arc::new(ListenerLimiter::new(1000, 1_000_000))
    }

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn why(outcome: Result<ConnectionPermit, RefusedConnection>) -> Option<ConnectionRefusal> {
        outcome.err().map(|refusal| refusal.why)
    }

    #[test]
    fn a_source_gets_room_again_when_its_connection_ends() {
        let limiter = limiter(Limits {
            per_source: 1,
            ..Limits::default()
        });
        let listener = roomy();
        let first = limiter.admit(&listener, ip("192.0.2.1"), START).unwrap();
        let second = limiter.admit(&listener, ip("192.0.2.1"), START);
        assert_eq!(why(second), Some(ConnectionRefusal::TooManyFromSource));
        let neighbour = limiter.admit(&listener, ip("192.0.2.2"), START).unwrap();
        drop(first);
        assert_eq!(limiter.budget.open(), 1);
        assert!(limiter.admit(&listener, ip("192.0.2.1"), START).is_ok());
        drop(neighbour);
        assert_eq!(limiter.budget.open(), 0);
    }

    #[test]
    fn a_network_of_64_bits_is_one_source() {
        let limiter = limiter(Limits {
            per_source: 1,
            ..Limits::default()
        });
        let listener = roomy();
        let _first = limiter
            .admit(&listener, ip("2001:db8:0:1::1"), START)
            .unwrap();
        let same = limiter.admit(&listener, ip("2001:db8:0:1:ffff::2"), START);
        assert_eq!(why(same), Some(ConnectionRefusal::TooManyFromSource));
        assert!(
            limiter
                .admit(&listener, ip("2001:db8:0:2::1"), START)
                .is_ok()
        );
    }

    #[test]
    fn a_rate_allows_a_burst_and_then_its_pace() {
        let limiter = limiter(Limits {
            per_source_and_minute: 3,
            ..Limits::default()
        });
        let listener = roomy();
        let admit = |now| why(limiter.admit(&listener, ip("192.0.2.1"), now));
        for _ in 0..3 {
            assert_eq!(admit(START), None);
        }
        assert_eq!(admit(START), Some(ConnectionRefusal::TooManyFromSource));
        let later = START.after(Duration::from_secs(20));
        assert_eq!(admit(later), None);
        assert_eq!(admit(later), Some(ConnectionRefusal::TooManyFromSource));
    }

    #[test]
    fn exempt_networks_have_only_the_limits_of_the_process() {
        let limiter = limiter(Limits {
            connections: 3,
            per_source: 1,
            per_source_and_minute: 1,
            exempt: Network::LOOPBACK.to_vec(),
            ..Limits::default()
        });
        let narrow = Arc::new(ListenerLimiter::new(1, 1000));
        let admit = || limiter.admit(&narrow, ip("127.0.0.1"), START);
        let _inside = [admit().unwrap(), admit().unwrap(), admit().unwrap()];
        assert_eq!(why(admit()), Some(ConnectionRefusal::TooManyConnections));
    }

    #[test]
    fn a_full_listener_leaves_room_at_others() {
        let limiter = limiter(Limits::default());
        let (narrow, other) = (Arc::new(ListenerLimiter::new(1, 1000)), roomy());
        let _inside = limiter.admit(&narrow, ip("192.0.2.1"), START).unwrap();
        let refused = limiter.admit(&narrow, ip("192.0.2.2"), START);
        assert_eq!(why(refused), Some(ConnectionRefusal::TooManyConnections));
        assert!(limiter.admit(&other, ip("192.0.2.2"), START).is_ok());
    }

    #[test]
    fn refusals_of_a_source_are_logged_once_a_minute_with_the_number_between() {
        let limiter = limiter(Limits {
            connections: 0,
            ..Limits::default()
        });
        let listener = roomy();
        let refuse = |now| {
            limiter
                .admit(&listener, ip("192.0.2.1"), now)
                .unwrap_err()
                .log
        };
        assert_eq!(refuse(START), Log::Now { unlogged: 0 });
        assert_eq!(refuse(START), Log::Later);
        assert_eq!(refuse(START), Log::Later);
        assert_eq!(refuse(START.after(MINUTE)), Log::Now { unlogged: 2 });
    }

    #[test]
    fn the_number_of_remembered_sources_is_limited() {
        let limiter = limiter(Limits {
            capacity: 1000,
            ..Limits::default()
        });
        let listener = roomy();
        for number in 0..2000 {
            let address = IpAddr::V4(Ipv4Addr::from_bits(number));
            drop(limiter.admit(&listener, address, START).unwrap());
            assert!(limiter.sources.lock().len() <= 1000);
        }
    }

    fn limit(outcome: Result<ConnectionPermit, RefusedConnection>) -> Option<Limit> {
        outcome.err().map(|refusal| refusal.limit)
    }

    #[test]
    fn the_prefix_length_decides_which_addresses_are_one_source() {
        let limiter = limiter(Limits {
            per_source: 1,
            ipv4_prefix: 24,
            ipv6_prefix: 48,
            ..Limits::default()
        });
        let listener = roomy();
        let admit = |address| limiter.admit(&listener, ip(address), START);
        let _inside = [
            admit("192.0.2.1").unwrap(),
            admit("2001:db8::1").unwrap(),
            admit("192.0.3.1").unwrap(),
            admit("2001:db8:1::1").unwrap(),
        ];
        let same = [admit("192.0.2.255"), admit("2001:db8:0:ffff::1")];
        for refused in same.map(limit) {
            assert_eq!(refused, Some(Limit::ConnectionsPerSource));
        }
    }

    #[test]
    fn a_listener_limits_new_connections_per_minute_of_all_sources() {
        let limiter = limiter(Limits::default());
        let listener = Arc::new(ListenerLimiter::new(1000, 2));
        let admit = |address, now| limit(limiter.admit(&listener, ip(address), now));
        assert_eq!(admit("192.0.2.1", START), None);
        assert_eq!(admit("192.0.2.2", START), None);
        let refused = admit("192.0.2.3", START);
        assert_eq!(refused, Some(Limit::ConnectionRatePerListener));
        let later = START.after(Duration::from_secs(30));
        assert_eq!(admit("192.0.2.3", later), None);
    }

    #[test]
    fn connections_are_refused_while_the_budget_of_octets_is_used_up() {
        let limiter = limiter(Limits {
            octets_in_flight: 100_000,
            exempt: Network::LOOPBACK.to_vec(),
            ..Limits::default()
        });
        let listener = roomy();
        let mut share = limiter.budget.share();
        share.hold(100_000);
        for address in ["192.0.2.1", "127.0.0.1"] {
            let refused = limiter.admit(&listener, ip(address), START).unwrap_err();
            assert_eq!(refused.limit, Limit::OctetsInFlight);
            assert_eq!(refused.why, ConnectionRefusal::TooManyConnections);
        }
        drop(share);
        assert!(limiter.admit(&listener, ip("192.0.2.1"), START).is_ok());
    }
}
