//! Caches which servers do not answer, and which do not have the TLS that mail needs.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use cassmail_mail::{LruMap, Moment, RemoteReply};
use cassmail_wire::ConnectFailure;

use crate::backoff::Backoff;

/// After this time, IPv6 is tried again on a machine without it.
const IPV6_RETRY_DELAY: Duration = Duration::from_hours(1);

/// The port for mail between servers. Many hosting companies block it.
const SMTP_PORT: u16 = 25;

/// This machine counts as cut off when servers in this many different networks have failed, and
/// none has answered for [`MIN_UNREACHABLE_TIME`].
const MIN_UNREACHABLE_NETWORKS: usize = 5;

/// How long no server must have answered before this machine counts as cut off.
pub(crate) const MIN_UNREACHABLE_TIME: Duration = Duration::from_mins(10);

/// The recent failures of other servers, by address.
#[derive(Debug)]
pub(crate) struct HostStatusCache {
    hosts: LruMap<SocketAddr, Pause>,
    /// The servers that lack the TLS that some mail requires, by address and by the name that was
    /// verified. A domain with a wrong policy must not delay the mail of other domains on the same
    /// server.
    tls_failures: LruMap<(SocketAddr, String), Pause>,
    /// The networks whose servers have failed since one has last answered.
    failed: BTreeSet<IpAddr>,
    failing_since: Moment,
    /// Until when this machine is assumed to have no route for IPv6.
    without_ipv6_until: Moment,
}

/// Why a server is not tried for a while.
#[derive(Debug, Default)]
struct Pause {
    backoff: Backoff,
    failure: Option<RemoteReply>,
}

impl HostStatusCache {
    pub(crate) fn new(capacity: usize) -> Self {
        Self {
            hosts: LruMap::with_capacity(capacity),
            tls_failures: LruMap::with_capacity(capacity),
            failed: BTreeSet::new(),
            failing_since: Moment::default(),
            without_ipv6_until: Moment::default(),
        }
    }

    /// Records that no connection to a server could be opened.
    pub(crate) fn fail_to_connect(
        &mut self,
        address: SocketAddr,
        (cause, reply): (ConnectFailure, &RemoteReply),
        now: Moment,
    ) {
        match cause {
            ConnectFailure::Local => return,
            ConnectFailure::NoRoute if address.is_ipv6() => {
                self.without_ipv6_until = now.after(IPV6_RETRY_DELAY);
            }
            ConnectFailure::NoRoute => {}
            ConnectFailure::Refused | ConnectFailure::TimedOut => {
                self.count_unreachable(address, now);
            }
        }
        self.fail(address, reply, now);
    }

    fn count_unreachable(&mut self, address: SocketAddr, now: Moment) {
        if address.port() != SMTP_PORT {
            return;
        }
        if self.failed.is_empty() {
            self.failing_since = now;
        }
        if self.failed.len() < MIN_UNREACHABLE_NETWORKS {
            self.failed.insert(network(address.ip()));
        }
    }

    /// Pauses a server that accepts no mail at all.
    pub(crate) fn fail(&mut self, address: SocketAddr, reply: &RemoteReply, now: Moment) {
        self.hosts.entry(&address).begin(reply, now);
    }

    /// Pauses a server for mail that requires TLS under this name. It still gets other mail.
    pub(crate) fn fail_tls(
        &mut self,
        address: SocketAddr,
        name: &str,
        reply: &RemoteReply,
        now: Moment,
    ) {
        let server = (address, name.to_owned());
        self.tls_failures.entry(&server).begin(reply, now);
    }

    /// Whether this machine seems to have IPv6.
    pub(crate) fn has_ipv6(&self, now: Moment) -> bool {
        now >= self.without_ipv6_until
    }

    /// Ends the pause of a server that answers, and its pause for `verified_name`.
    pub(crate) fn succeed(&mut self, address: SocketAddr, verified_name: Option<&str>) {
        if let Some(pause) = self.hosts.peek_mut(&address) {
            *pause = Pause::default();
        }
        let server = verified_name.map(|name| (address, name.to_owned()));
        if let Some(pause) = server.and_then(|server| self.tls_failures.peek_mut(&server)) {
            *pause = Pause::default();
        }
        if address.port() == SMTP_PORT {
            self.failed.clear();
        }
    }

    /// Ends the pauses of all servers.
    pub(crate) fn end_pauses(&mut self) {
        for (_, pause) in self.hosts.iter_mut() {
            *pause = Pause::default();
        }
        for (_, pause) in self.tls_failures.iter_mut() {
            *pause = Pause::default();
        }
    }

    /// The remaining time and the reason of a server's pause; none if it may be tried.
    /// `required_tls_name` is the name for which the mail requires TLS.
    pub(crate) fn failure(
        &self,
        address: SocketAddr,
        required_tls_name: Option<&str>,
        now: Moment,
    ) -> Option<(Duration, &RemoteReply)> {
        let host = self.hosts.peek(&address);
        let tls_failures = || {
            let server = (address, required_tls_name?.to_owned());
            self.tls_failures.peek(&server)?.remaining(now)
        };
        host.and_then(|pause| pause.remaining(now))
            .or_else(tls_failures)
    }

    /// Whether this machine can reach no other server, mostly since its port 25 is blocked.
    pub(crate) fn is_cut_off(&self, min_time: Duration, now: Moment) -> bool {
        let is_long = now.since(self.failing_since) >= min_time;
        self.failed.len() >= MIN_UNREACHABLE_NETWORKS && is_long
    }
}

impl Pause {
    fn begin(&mut self, reply: &RemoteReply, now: Moment) {
        self.backoff.fail(now);
        self.failure = Some(reply.clone());
    }

    fn remaining(&self, now: Moment) -> Option<(Duration, &RemoteReply)> {
        let failure = self.failure.as_ref()?;
        let remaining = self.backoff.remaining(now);
        self.backoff.is_pausing(now).then_some((remaining, failure))
    }
}

/// The network of an address, as large as that of a provider.
fn network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(address) => Ipv4Addr::from(u32::from(address) & 0xFFFF_0000).into(),
        IpAddr::V6(address) => Ipv6Addr::from(u128::from(address) >> 96 << 96).into(),
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::EnhancedStatus;

    use super::*;

    fn timeout() -> RemoteReply {
        RemoteReply::missing(EnhancedStatus::new(4, 4, 1), "timeout")
    }

    fn address(network: u8) -> SocketAddr {
        SocketAddr::from(([192, network, 2, 1], 25))
    }

    #[test]
    fn a_silent_server_is_tried_again_after_a_pause() {
        let mut cache = HostStatusCache::new(10);
        let now = Moment::default();
        cache.fail(address(0), &timeout(), now);
        let minute = Duration::from_mins(1);
        let failure = cache.failure(address(0), None, now);
        assert_eq!(failure, Some((minute, &timeout())));
        assert_eq!(cache.failure(address(1), None, now), None);
        assert_eq!(cache.failure(address(0), None, now.after(minute)), None);
        cache.fail(address(0), &timeout(), now.after(minute));
        cache.succeed(address(0), None);
        assert_eq!(cache.failure(address(0), None, now.after(minute)), None);
    }

    #[test]
    fn a_server_without_the_required_tls_still_gets_other_mail() {
        let mut cache = HostStatusCache::new(10);
        let now = Moment::default();
        let (wrong, other) = (Some("mx.wrong.example"), Some("mx.other.example"));
        cache.fail_tls(address(0), "mx.wrong.example", &timeout(), now);
        cache.succeed(address(0), None);
        cache.succeed(address(0), other);
        assert!(cache.failure(address(0), wrong, now).is_some());
        assert_eq!(cache.failure(address(0), other, now), None);
        assert_eq!(cache.failure(address(0), None, now), None);
        cache.succeed(address(0), wrong);
        assert_eq!(cache.failure(address(0), wrong, now), None);
    }

    #[test]
    fn a_machine_is_cut_off_if_no_server_of_several_networks_answers_for_long() {
        let mut cache = HostStatusCache::new(10);
        let now = Moment::default().after(MIN_UNREACHABLE_TIME);
        let later = now.after(MIN_UNREACHABLE_TIME);
        let failure = (ConnectFailure::TimedOut, &timeout());
        for _ in 0..9 {
            cache.fail_to_connect(address(1), failure, now);
        }
        assert!(
            !cache.is_cut_off(MIN_UNREACHABLE_TIME, later),
            "it may be the fault of one network"
        );
        for network in 2..9 {
            cache.fail_to_connect(address(network), failure, now);
        }
        assert!(!cache.is_cut_off(MIN_UNREACHABLE_TIME, now));
        assert!(cache.is_cut_off(MIN_UNREACHABLE_TIME, later));
        cache.succeed(address(3), None);
        assert!(!cache.is_cut_off(MIN_UNREACHABLE_TIME, later));
    }

    #[test]
    fn a_machine_without_ipv6_is_not_cut_off() {
        let mut cache = HostStatusCache::new(10);
        let now = Moment::default();
        for network in 0..9 {
            let address = SocketAddr::from(([0x2a00, network, 0, 0, 0, 0, 0, 1], 25));
            let failure = (ConnectFailure::NoRoute, &timeout());
            cache.fail_to_connect(address, failure, now);
        }
        assert!(!cache.is_cut_off(MIN_UNREACHABLE_TIME, now.after(MIN_UNREACHABLE_TIME)));
        assert!(!cache.has_ipv6(now));
        assert!(cache.has_ipv6(now.after(IPV6_RETRY_DELAY)));
    }
}
