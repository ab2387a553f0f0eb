//! What nodes store about the state of the server: traffic, node reports and results of jobs.
//!
//! Nothing here is needed for mail, so damaged items are left out, and `copy` does not copy them.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::record::encode;
use crate::{ItemSet, ItemSets, Items, ReadScope, StoreResult};

/// A set of items in JSON about the state of the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum StatusSet {
    /// An item for each process, with its traffic in the last hour.
    TrafficOfHour,
    /// An item for each process, with its traffic in the last day.
    TrafficOfDay,
    /// An item for each process, with its traffic in the last week.
    TrafficOfWeek,
    /// An item for each process, with its traffic in the last month.
    TrafficOfMonth,
    /// An item for each process in a cluster, with its name, version and failed logins.
    Nodes,
    /// An item for each source, account and administrator that all nodes have to unblock.
    Unblocks,
    /// An item for each job, with its last run.
    Jobs,
    /// An item for each domain whose DNS records are not known to be right.
    DnsFindings,
}

impl StatusSet {
    pub(crate) const ALL: [Self; 8] = [
        Self::TrafficOfHour,
        Self::TrafficOfDay,
        Self::TrafficOfWeek,
        Self::TrafficOfMonth,
        Self::Nodes,
        Self::Unblocks,
        Self::Jobs,
        Self::DnsFindings,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::TrafficOfHour => "traffic-of-hour",
            Self::TrafficOfDay => "traffic-of-day",
            Self::TrafficOfWeek => "traffic-of-week",
            Self::TrafficOfMonth => "traffic-of-month",
            Self::Nodes => "node-reports",
            Self::Unblocks => "unblocks",
            Self::Jobs => "job-runs",
            Self::DnsFindings => "dns-findings",
        }
    }

    /// All items by their keys.
    pub async fn read<T: DeserializeOwned>(
        self,
        store: &(impl ItemSets + ?Sized),
    ) -> StoreResult<BTreeMap<String, T>> {
        let items = store.items(ItemSet::Status(self), ReadScope::Local).await?;
        Ok(decoded(items))
    }

    /// The items with these keys.
    pub async fn find<T: DeserializeOwned>(
        self,
        store: &(impl ItemSets + ?Sized),
        keys: BTreeSet<String>,
    ) -> StoreResult<BTreeMap<String, T>> {
        Ok(decoded(
            store.find_items(ItemSet::Status(self), keys).await?,
        ))
    }

    /// The item with this key.
    pub async fn get<T: DeserializeOwned>(
        self,
        store: &(impl ItemSets + ?Sized),
        key: &str,
    ) -> StoreResult<Option<T>> {
        Ok(self.find(store, [key.to_owned()].into()).await?.remove(key))
    }

    /// Adds or replaces an item. Harmless to repeat.
    pub async fn put(
        self,
        store: &(impl ItemSets + ?Sized),
        key: &str,
        value: &(impl Serialize + Sync),
    ) -> StoreResult<()> {
        let change = Items::from([(key.to_owned(), encode(value))]);
        ItemSet::Status(self).write(store, change).await
    }

    /// Removes the items with these keys.
    pub async fn remove(
        self,
        store: &(impl ItemSets + ?Sized),
        keys: Vec<String>,
    ) -> StoreResult<()> {
        let removals = keys.into_iter().map(|key| (key, Vec::new())).collect();
        ItemSet::Status(self).write(store, removals).await
    }
}

fn decoded<T: DeserializeOwned>(items: Items) -> BTreeMap<String, T> {
    let decode = |(key, value): (_, Vec<u8>)| Some((key, serde_json::from_slice(&value).ok()?));
    items.into_iter().filter_map(decode).collect()
}
