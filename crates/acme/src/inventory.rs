//! All names of a node, and which of them is next within the limits of the authority.
//!
//! The limits are those that Let's Encrypt publishes, with a margin. They are counted from the
//! records in the store, so they hold for all nodes together, and after a restart.

use std::collections::{BTreeMap, HashMap};

use cassmail_mail::{Domain, UnixTime};
use cassmail_store::sets::certificates::OrderRecord;

use crate::CertificateFacts;
use crate::name_state::{NameState, NameStatus};
use crate::names::{Kind, registered_domain};
use crate::schedule::{HOUR, WEEK, is_within};

/// The limit is 300 orders in three hours.
const MAX_ORDERS_PER_HOUR: u32 = 50;

/// Configured names have this many more, so that those of domains cannot hold them up.
const RESERVED_ORDERS: u32 = 10;

/// The limit is 50 certificates a week for a registered domain, not counting renewals. Its owner
/// may need some for other servers.
const MAX_CERTIFICATES_PER_WEEK: usize = 30;

/// What a node knows of its names.
#[derive(Default)]
pub(crate) struct Inventory {
    /// Tells this process from others in records.
    pub(crate) node: u64,
    pub(crate) names: BTreeMap<Domain, NameState>,
    /// The last orders of all nodes, also for names that this one does not have.
    pub(crate) orders: BTreeMap<Domain, OrderRecord>,
    /// Why this node orders nothing at the moment.
    pub(crate) last_error: Option<String>,
}

impl Inventory {
    /// The name to order now, if there is one.
    pub(crate) fn next_order(&self, now: UnixTime) -> Option<Domain> {
        let usage = Usage::of(&self.orders, now);
        let ready = self.names.iter().filter(|(name, state)| {
            state.is_ready(self.node, now) && usage.reached_limit(name, state).is_none()
        });
        let next = ready.min_by_key(|(_, state)| state.rank());
        next.map(|(name, _)| name.clone())
    }

    /// The most urgent names about which the DNS has to be asked.
    pub(crate) fn next_checks(&self, count: usize, now: UnixTime) -> Vec<(Domain, Kind)> {
        let names = self.names.iter();
        let mut due: Vec<_> = names
            .filter(|(_, state)| state.needs_check(self.node, now))
            .collect();
        due.sort_by_key(|(_, state)| state.rank());
        let first = due.into_iter().take(count);
        first
            .map(|(name, state)| (name.clone(), state.kind))
            .collect()
    }

    /// Some certificates about whose renewal the authority has to be asked.
    pub(crate) fn next_questions(
        &self,
        count: usize,
        now: UnixTime,
    ) -> Vec<(Domain, CertificateFacts)> {
        let due = self.names.iter().filter_map(|(name, state)| {
            let held = state.certificate.as_ref()?;
            // Nobody asks about an expired certificate (RFC 9773 4.3).
            let is_due = held.is_of_authority && (held.ask_at..held.facts.not_after).contains(&now);
            is_due.then(|| (name.clone(), held.facts.clone()))
        });
        due.take(count).collect()
    }

    /// The state of all names, the configured ones first.
    pub(crate) fn statuses(&self, now: UnixTime) -> Vec<NameStatus> {
        let usage = Usage::of(&self.orders, now);
        let status = |(name, state): (&Domain, &NameState)| {
            let mut status = state.status(name, self.last_error.as_deref(), self.node, now);
            let limit = usage.reached_limit(name, state);
            if let Some(limit) = limit.filter(|_| status.next_order_at == Some(now)) {
                status.next_order_at = None;
                status.problem.get_or_insert_with(|| limit.to_owned());
            }
            status
        };
        let mut names: Vec<_> = self.names.iter().collect();
        names.sort_by_key(|(_, state)| state.kind);
        names.into_iter().map(status).collect()
    }
}

/// How much of the limits is used.
#[derive(Default)]
struct Usage<'a> {
    orders_of_hour: u32,
    /// By registered domain.
    certificates_of_week: HashMap<&'a str, usize>,
}

impl<'a> Usage<'a> {
    fn of(orders: &'a BTreeMap<Domain, OrderRecord>, now: UnixTime) -> Self {
        let mut usage = Self::default();
        for (name, order) in orders {
            if is_within(HOUR, order.started_at, now) {
                usage.orders_of_hour = usage.orders_of_hour.saturating_add(order.recent_orders);
            }
            if is_within(WEEK, order.issued_at, now) {
                let domain = registered_domain(name);
                *usage.certificates_of_week.entry(domain).or_default() += 1;
            }
        }
        usage
    }

    /// Says why a name has to wait, if it has.
    fn reached_limit(&self, name: &Domain, state: &NameState) -> Option<&'static str> {
        let is_urgent = state.kind != Kind::OfDomain || state.is_requested;
        let reserve = if is_urgent { RESERVED_ORDERS } else { 0 };
        if self.orders_of_hour >= MAX_ORDERS_PER_HOUR + reserve {
            return Some("it waits, since the orders of this hour are used up");
        }
        if is_urgent || state.certificate.is_some() {
            return None;
        }
        let of_week = self.certificates_of_week.get(registered_domain(name))?;
        (*of_week >= MAX_CERTIFICATES_PER_WEEK)
            .then_some("it waits, since its domain has got many certificates this week")
    }
}
