//! Lists and unblocks failed logins on all nodes. Each node counts them for itself, so it reports
//! them to the others, and follows their orders to unblock.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use axum::http::StatusCode;
use cassmail_mail::{Address, UnixTime};
use cassmail_service::administration::mail::LiveStatus;
use cassmail_store::directory::{AdminName, DomainAccess};
use cassmail_store::sets::ItemSet;

use super::node_reports::{self, NodeReport};
use crate::api::limits::ThrottledInfo;
use crate::problem::Problem;
use crate::server::{Api, ApiResult};

/// How long an order is kept for nodes that have not read it yet.
const ORDER_TTL: Duration = Duration::from_mins(10);

/// Maximum number of open orders for the accounts of one domain: every node reads all orders.
const MAX_ORDERS_OF_DOMAIN: usize = 200;

/// The same for an account without known failed logins, so that room is left for the others.
const MAX_PRECAUTIONS_OF_DOMAIN: usize = 20;

/// When orders to unblock were given, in microseconds since 1970, by the keys of their targets.
pub(crate) type Orders = BTreeMap<String, u64>;

/// What is to be unblocked.
pub(crate) enum Target {
    Source(IpAddr),
    /// An account by its stored address.
    Account(Address),
    Administrator(AdminName),
}

impl Target {
    fn key(&self) -> String {
        match self {
            Self::Source(network) => format!("source/{network}"),
            Self::Account(address) => format!("account/{address}"),
            Self::Administrator(name) => format!("administrator/{name}"),
        }
    }

    fn of_key(key: &str) -> Option<Self> {
        match key.split_once('/')? {
            ("source", network) => network.parse().ok().map(Self::Source),
            ("account", address) => address.parse().ok().map(Self::Account),
            ("administrator", name) => name.parse().ok().map(Self::Administrator),
            _ => None,
        }
    }

    /// Unblocks it on this node; returns whether it had failed logins.
    async fn unblock_here(&self, live: &LiveStatus) -> ApiResult<bool> {
        Ok(match self {
            Self::Source(network) => live.unblock_source(*network),
            Self::Account(address) => live.unblock_account(address).await?,
            Self::Administrator(name) => live.unblock_administrator(name),
        })
    }
}

/// The keys of the targets whose unblocking resets this count.
fn keys_of(line: &ThrottledInfo) -> Vec<String> {
    let Some(of) = &line.of else {
        return vec![format!("{}/{}", line.kind, line.name)];
    };
    let kind = if line.at == "mail" {
        "account"
    } else {
        "administrator"
    };
    vec![format!("source/{}", line.name), format!("{kind}/{of}")]
}

fn is_visible(line: &ThrottledInfo, visible: &DomainAccess) -> bool {
    let is_own = |key: &String| match Target::of_key(key) {
        Some(Target::Account(address)) => visible.has(address.domain()),
        _ => false,
    };
    *visible == DomainAccess::All || keys_of(line).iter().any(is_own)
}

pub(crate) async fn of_this_node(
    api: &Api,
    visible: &DomainAccess,
) -> ApiResult<Vec<ThrottledInfo>> {
    let Some(live) = &api.live_status else {
        return Ok(Vec::new());
    };
    let now = api.clock.wall();
    let summaries = live.throttled(visible).await?.into_iter();
    Ok(summaries
        .map(|summary| ThrottledInfo::of(summary, now))
        .collect())
}

/// What the living ones of these nodes have reported, except for what was unblocked since.
pub(crate) async fn reported(
    api: &Api,
    reports: &[NodeReport],
    visible: &DomainAccess,
) -> ApiResult<Vec<ThrottledInfo>> {
    if reports.iter().all(|report| report.throttled.is_empty()) {
        return Ok(Vec::new());
    }
    let orders: Orders = ItemSet::Unblocks.all(&*api.monitoring.store).await?;
    let mut lines = Vec::new();
    for report in reports.iter().filter(|report| !report.is_silent(api)) {
        let is_ordered = |key: &String| {
            orders
                .get(key)
                .is_some_and(|at| report.followed.get(key) != Some(at))
        };
        let shown = report
            .throttled
            .iter()
            .filter(|line| is_visible(line, visible) && !keys_of(line).iter().any(is_ordered));
        lines.extend(shown.map(|line| ThrottledInfo {
            node: Some(report.name.clone()),
            ..line.clone()
        }));
    }
    Ok(lines)
}

/// Unblocks on this node, and orders all others to; returns whether failed logins were known.
pub(crate) async fn unblock(api: &Api, live: &LiveStatus, target: Target) -> ApiResult<bool> {
    let was_here = target.unblock_here(live).await?;
    if !api.is_in_cluster() {
        return Ok(was_here);
    }
    let (key, now) = (target.key(), api.clock.wall().as_micros());
    let order = async {
        let reports = node_reports::of_other_nodes(api).await?;
        let lines = reported(api, &reports, &DomainAccess::All).await?;
        let was_elsewhere = lines.iter().any(|line| keys_of(line).contains(&key));
        if may_order(api, &target, was_here || was_elsewhere).await? {
            ItemSet::Unblocks
                .put(&*api.monitoring.store, &key, &now)
                .await?;
        } else if was_elsewhere {
            let text = "too many accounts of this domain were unblocked; try again in ten minutes";
            return Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, text));
        }
        Ok(was_elsewhere)
    };
    match order.await {
        Ok(was_elsewhere) => Ok(was_here || was_elsewhere),
        // Unblocking on this node has to work while the store is away.
        Err(problem) if was_here => {
            super::log_failure("unblock on other nodes", Err(problem));
            Ok(true)
        }
        Err(problem) => Err(problem),
    }
}

/// Whether an order can matter, and its domain has room for it. It can also if no failed logins
/// are known: reports are some seconds old, and limited in length.
async fn may_order(api: &Api, target: &Target, is_known: bool) -> ApiResult<bool> {
    // Only administrators of the whole server unblock the others.
    let Target::Account(address) = target else {
        return Ok(true);
    };
    let limit = if is_known {
        MAX_ORDERS_OF_DOMAIN
    } else if has_account(api, address).await? {
        MAX_PRECAUTIONS_OF_DOMAIN
    } else {
        return Ok(false);
    };
    let orders: Orders = ItemSet::Unblocks.all(&*api.monitoring.store).await?;
    let domain = address.domain().canonical();
    let of_domain = orders.keys().filter(|key| match Target::of_key(key) {
        Some(Target::Account(other)) => other.domain().canonical() == domain,
        _ => false,
    });
    Ok(orders.contains_key(&target.key()) || of_domain.count() < limit)
}

async fn has_account(api: &Api, address: &Address) -> ApiResult<bool> {
    match api
        .administration
        .account_summary(address)
        .await
        .map_err(Problem::from)
    {
        Err(problem) if problem.status >= 500 => Err(problem),
        found => Ok(found.is_ok()),
    }
}

/// Those of the orders that concern these lines; a report needs no others.
pub(super) fn orders_about(lines: &[ThrottledInfo], orders: &Orders) -> Orders {
    let keys = lines.iter().flat_map(keys_of);
    keys.filter_map(|key| orders.get(&key).map(|at| (key, *at)))
        .collect()
}

/// Follows the orders that are not in `followed` yet, and removes expired ones.
pub(super) async fn follow_orders(api: &Api, followed: &mut Orders) -> ApiResult<()> {
    let (Some(live), store) = (&api.live_status, &*api.monitoring.store) else {
        return Ok(());
    };
    let orders: Orders = ItemSet::Unblocks.all(store).await?;
    followed.retain(|key, _| orders.contains_key(key));
    let mut expired = Vec::new();
    for (key, at) in orders {
        if api.clock.wall().since(UnixTime::from_micros(at)) >= ORDER_TTL {
            expired.push(key);
        } else if followed.get(&key) != Some(&at) {
            if let Some(target) = Target::of_key(&key) {
                target.unblock_here(live).await?;
            }
            followed.insert(key, at);
        }
    }
    Ok(ItemSet::Unblocks.remove(store, expired).await?)
}
