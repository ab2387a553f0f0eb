//! Counts what becomes of mail from other servers, in metrics and for `cassmail inbound status`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use cassmail_mail::{Clock, UnixTime};
use cassmail_store::sets::{
    InboundCounts, expire_inbound_counts, inbound_counts, put_inbound_counts,
};
use cassmail_store::{Store, StoreResult};
use cassmail_telemetry::{InboundAction, Metrics};
use parking_lot::Mutex;

use super::decision::Action;
use super::verdict::Verdict;

/// The number of days that are counted, with today.
pub const COUNTED_DAYS: u64 = 7;

/// Maximum number of local clients that are counted in a day. A proxy is among the first.
const MAX_LOCAL_CLIENTS: usize = 16;

/// The counts of this process. Those of the last minute are lost in a crash.
pub(crate) struct Counts {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    process: u64,
    days: Mutex<BTreeMap<u64, InboundCounts>>,
    /// What the store has. Locked while saving, so that older counts never replace newer ones.
    saved: tokio::sync::Mutex<BTreeMap<u64, InboundCounts>>,
}

fn day_of(time: UnixTime) -> u64 {
    time.as_secs() / (24 * 60 * 60)
}

fn first_counted_day(now: UnixTime) -> u64 {
    day_of(now).saturating_sub(COUNTED_DAYS - 1)
}

/// The saved counts of all nodes.
pub(crate) async fn recent_counts(store: &dyn Store, now: UnixTime) -> StoreResult<InboundCounts> {
    inbound_counts(store, first_counted_day(now)).await
}

impl Counts {
    pub(super) fn new(
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
        process: u64,
    ) -> Self {
        Self {
            store,
            clock,
            metrics,
            process,
            days: Mutex::default(),
            saved: tokio::sync::Mutex::default(),
        }
    }

    /// Counts a message that was stored, or that the checks have not accepted.
    pub(crate) fn checked(&self, verdict: &Verdict, client: IpAddr) {
        let action = verdict.action();
        self.metrics
            .inbound_messages_total
            .of(action, verdict.rule)
            .inc();
        let Some(results) = &verdict.results else {
            return;
        };
        self.today(|counts| match action {
            InboundAction::Deferred => counts.deferred += 1,
            InboundAction::Refused => counts.refused += 1,
            InboundAction::Accepted | InboundAction::Marked => {
                add_accepted(counts, results.client.is_none().then_some(client));
                counts.marked += u64::from(verdict.is_doubtful);
                counts.would_refuse += u64::from(verdict.waived == Some(Action::Refuse));
                counts.would_greylist += u64::from(verdict.waived == Some(Action::Greylist));
            }
        });
    }

    /// Counts a message that was stored without checks.
    pub(crate) fn unchecked(&self, client: IpAddr) {
        self.today(|counts| add_accepted(counts, Some(client)));
    }

    fn today(&self, count: impl FnOnce(&mut InboundCounts)) {
        count(
            self.days
                .lock()
                .entry(day_of(self.clock.wall()))
                .or_default(),
        );
    }

    /// Saves what has changed. After an error, the next call tries again.
    pub(crate) async fn save(&self) {
        let mut saved = self.saved.lock().await;
        let first_day = first_counted_day(self.clock.wall());
        saved.retain(|&day, _| day >= first_day);
        self.days.lock().retain(|&day, _| day >= first_day);
        let days = self.days.lock().clone();
        for (day, counts) in days {
            if saved.get(&day) != Some(&counts)
                && put_inbound_counts(&*self.store, (day, self.process), &counts)
                    .await
                    .is_ok()
                && saved.insert(day, counts).is_none()
            {
                // What stays is removed on the next day.
                let _ = expire_inbound_counts(&*self.store, first_day).await;
            }
        }
    }
}

fn add_accepted(counts: &mut InboundCounts, local_client: Option<IpAddr>) {
    counts.accepted += 1;
    let clients = &mut counts.by_local_client;
    if let Some(client) = local_client
        && (clients.len() < MAX_LOCAL_CLIENTS || clients.contains_key(&client))
    {
        *clients.entry(client).or_default() += 1;
    }
}
