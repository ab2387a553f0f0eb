//! Counts what became of mail from other servers, for each day and process.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::directory::record::encode;
use crate::sets::ItemSet;
use crate::{ItemSets, Items, ReadScope, StoreResult};

/// Numbers of messages.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct InboundCounts {
    /// Stored, with or without a mark.
    pub accepted: u64,
    /// Stored with a mark, or that would have one unless the mode were `observe`.
    pub marked: u64,
    /// Attempts that were deferred.
    pub deferred: u64,
    /// Refused at their end.
    pub refused: u64,
    /// Stored, but `enforce` would have refused them.
    pub would_refuse: u64,
    /// Stored, but `enforce` would have greylisted them.
    pub would_greylist: u64,
    /// Stored, from some of the clients whose addresses are not checked.
    pub by_local_client: BTreeMap<IpAddr, u64>,
}

impl InboundCounts {
    /// Adds other counts.
    pub fn add(&mut self, other: &Self) {
        let add = |sum: &mut u64, count: u64| *sum = sum.saturating_add(count);
        add(&mut self.accepted, other.accepted);
        add(&mut self.marked, other.marked);
        add(&mut self.deferred, other.deferred);
        add(&mut self.refused, other.refused);
        add(&mut self.would_refuse, other.would_refuse);
        add(&mut self.would_greylist, other.would_greylist);
        for (&client, &count) in &other.by_local_client {
            add(self.by_local_client.entry(client).or_default(), count);
        }
    }
}

/// The day of an item, since 1970.
fn day_of(key: &str) -> Option<u64> {
    key.split_once('/')?.0.parse().ok()
}

/// The sum of all processes, from this day on. Damaged items are left out.
pub async fn inbound_counts(
    store: &(impl ItemSets + ?Sized),
    first_day: u64,
) -> StoreResult<InboundCounts> {
    let mut sum = InboundCounts::default();
    for (key, value) in store
        .items(ItemSet::InboundCounts, ReadScope::Local)
        .await?
    {
        if day_of(&key) >= Some(first_day) {
            sum.add(&serde_json::from_slice(&value).unwrap_or_default());
        }
    }
    Ok(sum)
}

/// Replaces the counts of a process on a day. Harmless to repeat.
pub async fn put_inbound_counts(
    store: &(impl ItemSets + ?Sized),
    (day, process): (u64, u64),
    counts: &InboundCounts,
) -> StoreResult<()> {
    let change = Items::from([(format!("{day}/{process:x}"), encode(counts))]);
    ItemSet::InboundCounts.write(store, change).await
}

/// Removes the counts of all processes before a day.
pub async fn expire_inbound_counts(
    store: &(impl ItemSets + ?Sized),
    first_day: u64,
) -> StoreResult<()> {
    let items = store
        .items(ItemSet::InboundCounts, ReadScope::Local)
        .await?;
    let old = items
        .into_keys()
        .filter(|key| day_of(key) < Some(first_day));
    let removals = old.map(|key| (key, Vec::new())).collect();
    ItemSet::InboundCounts.write(store, removals).await
}
