//! Keeps what the Cassandra nodes have last said about their disks, clocks and repairs, and finds
//! what needs an administrator there.

use std::time::Duration;

use super::attention::{item, named_item};
use super::node_reports::NodeReport;
use crate::api::cluster::DiskInfo;
use crate::api::status::{AttentionItem, AttentionKind as Kind};
use crate::control::CassandraCondition;
use crate::server::Api;

/// A disk needs attention this many percentage points before mail stops.
const WARNING_MARGIN: u64 = 10;

/// The advised threshold, for nodes that have none.
const DEFAULT_LIMIT_PERCENT: u64 = 80;

/// A clock is wrong from this many seconds on. NTP keeps it far closer.
const WRONG_CLOCK_SECONDS: i64 = 10;

const FREE_SPACE: &str = "Run cassmail-cassandra reclaim there, which frees the space of removed \
    mail. If that is not enough, clear its snapshots, or add nodes.";

/// Asks all Cassandra nodes. Returns the time until that is due again, which grows with their
/// number, since each node of cassmail asks each of them.
pub(super) async fn measure(api: &Api) -> Duration {
    let mut new = api.store_control.condition().await.unwrap_or_default();
    let mut last = api.monitoring.status.cassandra.lock();
    new.is_repair_overdue = new.is_repair_overdue.or(last.is_repair_overdue.take());
    if new.clocks.is_empty() {
        new.clocks = std::mem::take(&mut last.clocks);
    }
    *last = new;
    let (metrics, disk) = (&api.monitoring.metrics, last.fullest_disk());
    let gauge = |figure: Option<u64>| figure.unwrap_or(0).try_into().unwrap_or(i64::MAX);
    metrics
        .store_fullest_disk_bytes
        .set(gauge(disk.as_ref().map(|it| it.used_bytes)));
    metrics
        .store_fullest_disk_percent
        .set(gauge(disk.and_then(|it| it.used_percent)));
    metrics
        .store_repair_overdue
        .set((last.is_repair_overdue == Some(Ok(true))).into());
    Duration::from_secs((10 * last.clocks.len() as u64).clamp(30, 600))
}

impl CassandraCondition {
    pub(crate) fn fullest_disk(&self) -> Option<DiskInfo> {
        let disks = self.disks.iter();
        disks
            .max_by_key(|it| (it.used_percent, it.used_bytes))
            .cloned()
    }

    /// The seconds to add to the clock of this process to get that of most Cassandra nodes; zero
    /// unless it is wrong.
    pub(super) fn clock_error(&self) -> i64 {
        let mut clocks: Vec<_> = self.clocks.values().copied().collect();
        // Of two Cassandra nodes that disagree, the one that agrees with this process is right.
        clocks.extend(clocks.len().is_multiple_of(2).then_some(0));
        clocks.sort_unstable();
        let median = clocks[clocks.len() / 2];
        if median.abs() < WRONG_CLOCK_SECONDS {
            0
        } else {
            median
        }
    }
}

impl DiskInfo {
    /// Whether mail is deferred soon, or already.
    pub(crate) fn is_filling(&self) -> bool {
        let limit = self.limit_percent.unwrap_or(DEFAULT_LIMIT_PERCENT);
        self.used_percent >= Some(limit.saturating_sub(WARNING_MARGIN))
    }
}

/// Why new mail is deferred in a cluster with these full nodes.
pub(super) fn deferral_item(full_nodes: &[String]) -> AttentionItem {
    let full = "the disk is full on the Cassandra";
    let (why, remedy) = match full_nodes {
        [] => (
            "an administrator has deferred it".to_owned(),
            "Run cassmail store defer off.",
        ),
        [node] => (format!("{full} node {node}"), FREE_SPACE),
        nodes => (format!("{full} nodes {}", nodes.join(", ")), FREE_SPACE),
    };
    with_remedy(
        item(Kind::StorageFull, format!("No mail is accepted: {why}.")),
        remedy,
    )
}

/// The items about disks, repairs and clocks. `reports` are those of all nodes of cassmail.
pub(super) fn items(api: &Api, reports: &[NodeReport]) -> Vec<AttentionItem> {
    let last = api.monitoring.status.cassandra.lock();
    let disks = last.disks.iter().filter(|disk| disk.is_filling());
    let names: Vec<_> = disks.map(|disk| &disk.node).collect();
    let words = [
        "Cassandra node has little disk space left",
        "Cassandra nodes have little disk space left",
    ];
    let disks = named_item(Kind::FillingDisks, words, &names, names.len() as u64);

    let error = last.clock_error();
    let wrong = last
        .clocks
        .iter()
        .filter(|(_, it)| (**it - error).abs() >= WRONG_CLOCK_SECONDS);
    let own = reports
        .iter()
        .filter(|it| it.has_wrong_clock)
        .map(|it| &it.name);
    let names: Vec<_> = own.chain(wrong.map(|(node, _)| node)).collect();
    let words = [
        "node has another time than most Cassandra nodes",
        "nodes have another time than most Cassandra nodes",
    ];
    let clocks = named_item(Kind::WrongClocks, words, &names, names.len() as u64);

    let items = [
        disks.map(|it| with_remedy(it, FREE_SPACE)),
        clocks.map(|it| with_remedy(it, "Synchronize all clocks with NTP.")),
        repair_item(&last),
    ];
    items.into_iter().flatten().collect()
}

fn repair_item(condition: &CassandraCondition) -> Option<AttentionItem> {
    let (kind, sentence, remedy) = match condition.is_repair_overdue.as_ref()? {
        Ok(false) => return None,
        Ok(true) => (
            Kind::OverdueRepair,
            "The weekly repair of Cassandra is overdue, so removed mail can come back.",
            "Run cassmail-cassandra repair on each Cassandra node, and check its timer.",
        ),
        Err(grant) => (
            Kind::NotChecked,
            "The repairs of Cassandra could not be checked.",
            &**grant,
        ),
    };
    Some(with_remedy(item(kind, sentence.to_owned()), remedy))
}

fn with_remedy(item: AttentionItem, remedy: &str) -> AttentionItem {
    AttentionItem {
        remedy: Some(remedy.to_owned()),
        ..item
    }
}
