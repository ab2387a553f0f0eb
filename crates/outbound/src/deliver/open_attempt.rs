//! Chooses the next MX during an attempt (RFC 5321 5), the recipients for which it is asked, and
//! the result when all hosts have refused.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Address, EnhancedStatus, Moment, RecipientResult, RemoteReply, UnixTime};
use cassmail_smtp::client::Stage;

use super::outcome::{AttemptFacts, Results};
use super::verdict::{Action, Verdict};
use crate::queue::batch::Batch;
use crate::route::host::Host;
use crate::route::host_status::HostStatusCache;

/// Maximum number of addresses in the first attempt, so that a dead destination does not hold its
/// connection for long. Each later attempt tries as many more, up to [`MAX_ADDRESSES`].
const INITIAL_MAX_ADDRESSES: usize = 5;
const MAX_ADDRESSES: usize = 15;

/// Maximum number of hosts to which the first attempt offers the message; most deferrals are the
/// same at all hosts of a domain. Each later attempt asks one more, up to [`MAX_SESSIONS`].
const INITIAL_MAX_SESSIONS: usize = 2;
const MAX_SESSIONS: usize = 5;

/// After this many addresses of one host name have failed, the other names are tried first.
const MAX_ADDRESSES_PER_NAME: usize = 2;

/// How long a rejection over IPv4 waits for an answer over IPv6, which is broken on many machines.
/// A rejection over IPv6 waits for IPv4 until the message expires.
const IPV6_TIMEOUT: Duration = Duration::from_mins(15);

/// The state of one attempt for a batch.
#[derive(Debug)]
pub(crate) struct OpenAttempt {
    pub(crate) batch: Batch,
    /// The hosts of the route, in their order.
    hosts: Arc<[Host]>,
    /// The positions in `hosts` of those that were tried; the last one is the current host.
    tried: Vec<usize>,
    /// The recipients without a final result.
    open: Vec<OpenRecipient>,
}

#[derive(Debug)]
struct OpenRecipient {
    address: Address,
    refusals: Vec<HostRefusal>,
}

#[derive(Debug, Clone)]
struct HostRefusal {
    /// The position of the host in the route.
    host: usize,
    stage: Stage,
    reply: RemoteReply,
    verdict: Verdict,
}

/// The cached status of hosts at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KnownHosts<'a> {
    pub(crate) cache: &'a HostStatusCache,
    pub(crate) now: Moment,
}

impl KnownHosts<'_> {
    fn is_paused(self, host: &Host) -> bool {
        let failure =
            self.cache
                .failure(host.address, host.required_tls_name().as_deref(), self.now);
        failure.is_some()
    }
}

impl OpenAttempt {
    pub(crate) fn new(batch: Batch, hosts: Arc<[Host]>) -> Self {
        let open = batch.recipients().map(|address| OpenRecipient {
            address: address.clone(),
            refusals: Vec::new(),
        });
        Self {
            open: open.collect(),
            batch,
            hosts,
            tried: Vec::new(),
        }
    }

    /// Continues at the host with this position in the route.
    pub(crate) fn go_to(&mut self, host: usize) {
        self.tried.push(host);
    }

    /// The recipients for which the current host has still to be asked.
    pub(crate) fn recipients(&self) -> impl Iterator<Item = &Address> {
        let may_go = |to: &&OpenRecipient| {
            let current = self.tried.last();
            current.is_some_and(|&host| to.may_go_to(host, &self.hosts))
        };
        self.open.iter().filter(may_go).map(|to| &to.address)
    }

    /// Whether a host has refused a recipient that is still open.
    pub(crate) fn has_refusals(&self) -> bool {
        self.refusals().next().is_some()
    }

    /// A refusal of the current host.
    pub(crate) fn current_refusal(&self) -> Option<&RemoteReply> {
        let current = *self.tried.last()?;
        let refusal = self.refusals().find(|refusal| refusal.host == current);
        refusal.map(|refusal| &refusal.reply)
    }

    fn refusals(&self) -> impl Iterator<Item = &HostRefusal> {
        self.open.iter().flat_map(|to| &to.refusals)
    }

    /// Records that the current host has refused a recipient, without a final result.
    pub(crate) fn refuse(
        &mut self,
        to: &Address,
        stage: Stage,
        reply: RemoteReply,
        verdict: Verdict,
    ) {
        let recipient = self.open.iter_mut().find(|open| open.address == *to);
        if let (Some(recipient), Some(&host)) = (recipient, self.tried.last()) {
            recipient.refusals.push(HostRefusal {
                host,
                stage,
                reply,
                verdict,
            });
        }
    }

    /// Removes a recipient that has its final result.
    pub(crate) fn complete(&mut self, to: &Address) {
        self.open.retain(|open| open.address != *to);
    }

    /// Forgets the recipients of entries that have left the batch.
    pub(crate) fn follow_batch(&mut self) {
        let batch = &self.batch;
        self.open
            .retain(|open| batch.recipients().any(|to| *to == open.address));
    }

    /// Chooses the next MX or smarthost address, and returns its position in the route; none if the
    /// attempt is over.
    pub(crate) fn next_host(&self, known: KnownHosts<'_>) -> Option<usize> {
        let earlier = self.batch.attempts();
        let max_addresses = INITIAL_MAX_ADDRESSES.saturating_mul(earlier.saturating_add(1));
        let max_sessions = INITIAL_MAX_SESSIONS.saturating_add(earlier);
        let sessions = self.tried.iter().filter(|&&host| self.had_session(host));
        if self.tried.len() >= max_addresses.min(MAX_ADDRESSES)
            || sessions.count() >= max_sessions.min(MAX_SESSIONS)
        {
            return None;
        }
        let mut candidates = self.untried().filter(|&host| {
            self.open.iter().any(|to| to.may_go_to(host, &self.hosts))
                && !known.is_paused(&self.hosts[host])
        });
        let first = candidates.next()?;
        let mut all = std::iter::once(first).chain(candidates);
        Some(
            all.find(|&host| !self.has_had_its_turn(host))
                .unwrap_or(first),
        )
    }

    fn untried(&self) -> impl Iterator<Item = usize> {
        (0..self.hosts.len()).filter(|host| !self.tried.contains(host))
    }

    /// Whether a host has refused at the login or later, and not just the connection, the greeting
    /// or TLS.
    fn had_session(&self, host: usize) -> bool {
        let mut refusals = self.refusals();
        refusals.any(|refusal| refusal.host == host && refusal.stage >= Stage::Login)
    }

    /// Whether other hosts are tried before this one: other addresses of the same name have failed,
    /// or its connection broke in an earlier attempt, which may happen each time after the final
    /// dot.
    fn has_had_its_turn(&self, host: usize) -> bool {
        let has_its_name = |&&other: &&usize| self.hosts[other].name == self.hosts[host].name;
        let namesakes = || self.tried.iter().filter(has_its_name);
        namesakes().count() >= MAX_ADDRESSES_PER_NAME
            || namesakes().any(|&one| self.had_session(one))
            || self.batch.has_lost_connection_to(&self.hosts[host])
    }

    /// Ends the attempt, and adds the results of the open recipients. If no host has refused any,
    /// they get none: they count as not tried.
    pub(crate) fn finish(
        self,
        results: &mut Results,
        facts: &mut AttemptFacts,
        known: KnownHosts<'_>,
        time: UnixTime,
    ) -> Batch {
        if !self.has_refusals() {
            return self.batch;
        }
        let is_host_paused = self
            .untried()
            .any(|host| known.is_paused(&self.hosts[host]));
        let waits_for_ipv6 = known.cache.has_ipv6(known.now) && self.batch.age(time) < IPV6_TIMEOUT;
        for to in &self.open {
            let Some(refusal) = to.decisive_refusal() else {
                let reason = "the connection ended before this recipient was tried";
                let reply = RemoteReply::missing(EnhancedStatus::new(4, 4, 2), reason);
                results.push((to.address.clone(), RecipientResult::Deferred(reply)));
                continue;
            };
            let is_rejected = match refusal.verdict.action {
                Action::OtherFamily => {
                    !to.awaits_other_family(refusal, &self.hosts, waits_for_ipv6)
                }
                Action::NextHostOrBounce => !is_host_paused,
                _ => false,
            };
            // The caller has set `facts.server` to the current host.
            if results.is_empty() && self.tried.last() != Some(&refusal.host) {
                facts.server = self.hosts[refusal.host].label();
            }
            let reply = refusal.reply.clone();
            let result = if is_rejected {
                facts
                    .blames
                    .insert(to.address.clone(), refusal.verdict.blame);
                RecipientResult::Rejected(reply)
            } else if refusal.verdict.action == Action::Defer {
                RecipientResult::Unanswered(reply)
            } else {
                RecipientResult::Deferred(reply)
            };
            results.push((to.address.clone(), result));
        }
        self.batch
    }
}

impl OpenRecipient {
    fn may_go_to(&self, host: usize, hosts: &[Host]) -> bool {
        self.refusals.iter().all(|refusal| {
            let (refuser, next) = (&hosts[refusal.host], &hosts[host]);
            match refusal.verdict.action {
                Action::Defer => false,
                Action::OtherFamily => refuser.is_other_family_of(next),
                // A smarthost has two ports, and the same answer at both.
                _ if refusal.stage >= Stage::Mail => refuser.address.ip() != next.address.ip(),
                _ => refusal.host != host,
            }
        })
    }

    /// The refusal that decides the result, and explains it best.
    fn decisive_refusal(&self) -> Option<&HostRefusal> {
        self.refusals.iter().max_by_key(|refusal| {
            let weight = match refusal.verdict.action {
                Action::Defer => 3,
                Action::OtherFamily => 2,
                Action::NextHostOrBounce => 0,
                Action::NextHost
                | Action::Reconnect
                | Action::ReconnectInClear
                | Action::Bounce => 1,
            };
            (weight, refusal.stage)
        })
    }

    /// Whether the host that has rejected has an address of the other family, whose answer is still
    /// awaited.
    fn awaits_other_family(
        &self,
        rejection: &HostRefusal,
        hosts: &[Host],
        waits_for_ipv6: bool,
    ) -> bool {
        let refuser = &hosts[rejection.host];
        let has_rejected = |refusal: &HostRefusal| {
            refusal.verdict.action == Action::OtherFamily
                && refuser.is_other_family_of(&hosts[refusal.host])
        };
        hosts.iter().any(|host| refuser.is_other_family_of(host))
            && !self.refusals.iter().any(has_rejected)
            && (refuser.address.is_ipv6() || waits_for_ipv6)
    }
}

#[cfg(test)]
mod tests;
