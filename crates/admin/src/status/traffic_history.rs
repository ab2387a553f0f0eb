//! Stores the traffic of this process in bars, and adds up the bars of all processes.
//!
//! A process writes all its bars of a period as one item, so a write can be repeated, and a chart
//! needs one read. Items are removed when their last bar has left the period.

use std::collections::BTreeMap;

use cassmail_service::administration::mail::LiveStatus;
use cassmail_store::sets::ItemSet;
use cassmail_telemetry::{
    DeliveryResult, InboundAction, InboundRule, Label as _, Outcome, Protocol,
};

use crate::api::traffic::{Period, TrafficBar, TrafficHistory};
use crate::server::{Api, ApiResult};

const PERIODS: [Period; 4] = [Period::Hour, Period::Day, Period::Week, Period::Month];

/// The beginning of the names of rejections in [`Counts`]; the reason follows.
const REJECTED: &str = "rejected/";

/// Counters by their stored names.
type Counts = BTreeMap<String, u64>;

/// Counts by the time at which their bar begins, in seconds since 1970.
type Bars = BTreeMap<u64, Counts>;

/// The traffic of this process.
#[derive(Debug, Default)]
pub(super) struct OwnTraffic {
    /// The counters at the last sample.
    totals: Counts,
    /// The bars by the length of a bar.
    bars: BTreeMap<u64, Bars>,
    /// The number of samples that have found traffic.
    changes: u64,
    /// The value of `changes` that the store has.
    saved_changes: u64,
}

/// Where and how the bars of a period are stored.
struct Layout {
    set: ItemSet,
    bar_seconds: u64,
    bar_count: u64,
}

impl Layout {
    fn of(period: Period) -> Self {
        let (set, bar_seconds, bar_count) = match period {
            Period::Hour => (ItemSet::TrafficOfHour, 60, 60),
            Period::Day => (ItemSet::TrafficOfDay, 15 * 60, 96),
            Period::Week => (ItemSet::TrafficOfWeek, 2 * 3600, 84),
            Period::Month => (ItemSet::TrafficOfMonth, 24 * 3600, 31),
        };
        Self {
            set,
            bar_seconds,
            bar_count,
        }
    }

    fn last_bar(&self, now: u64) -> u64 {
        now - now % self.bar_seconds
    }

    fn first_bar(&self, now: u64) -> u64 {
        self.last_bar(now)
            .saturating_sub((self.bar_count - 1) * self.bar_seconds)
    }
}

/// The counters of this process since its start.
fn totals(api: &Api) -> Counts {
    let metrics = &api.monitoring.metrics;
    let marked = |rule: &InboundRule| {
        metrics
            .inbound_messages_total
            .of(InboundAction::Marked, *rule)
            .get()
    };
    let failed = |protocol: &Protocol| metrics.logins_total.of(*protocol, Outcome::Failed).get();
    let attempts = |result| metrics.outbound_attempts_total.of(result).get();
    let named = [
        ("received", metrics.messages_total.of(Outcome::Ok).get()),
        ("marked", InboundRule::ALL.iter().map(marked).sum()),
        ("sent", attempts(DeliveryResult::Sent)),
        ("failed", attempts(DeliveryResult::Rejected)),
        ("fetched", metrics.pop3_retrieved_total.get()),
        ("fetched_by_imap", metrics.imap_fetched_total.get()),
        ("failed_logins", Protocol::ALL.iter().map(failed).sum()),
    ];
    let mut totals: Counts = named.map(|(name, count)| (name.to_owned(), count)).into();
    for (reason, count) in api.live_status.iter().flat_map(LiveStatus::rejections) {
        totals.insert(format!("{REJECTED}{reason}"), count);
    }
    totals
}

fn add(sum: &mut Counts, counts: &Counts) {
    for (name, count) in counts {
        let sum = sum.entry(name.clone()).or_default();
        *sum = sum.saturating_add(*count);
    }
}

impl OwnTraffic {
    /// Adds what has happened since the last sample to the current bars.
    fn sample(&mut self, api: &Api) {
        let (totals, now) = (totals(api), api.now());
        let mut new = totals.clone();
        new.retain(|name, count| {
            *count = count.saturating_sub(self.totals.get(name).copied().unwrap_or_default());
            *count > 0
        });
        self.totals = totals;
        if new.is_empty() {
            return;
        }
        self.changes += 1;
        for layout in PERIODS.map(Layout::of) {
            let bars = self.bars.entry(layout.bar_seconds).or_default();
            add(bars.entry(layout.last_bar(now)).or_default(), &new);
            bars.retain(|at, _| *at >= layout.first_bar(now));
        }
    }

    fn bars(&self, layout: &Layout) -> Bars {
        self.bars
            .get(&layout.bar_seconds)
            .cloned()
            .unwrap_or_default()
    }
}

/// Saves the bars of this process if they have changed.
pub(super) async fn save(api: &Api) -> ApiResult<()> {
    let (state, store) = (&api.monitoring.status, &*api.monitoring.store);
    let (changes, is_first) = {
        let mut own = state.traffic.lock();
        own.sample(api);
        if own.changes == own.saved_changes {
            return Ok(());
        }
        (own.changes, own.saved_changes == 0)
    };
    for layout in PERIODS.map(Layout::of) {
        let bars = state.traffic.lock().bars(&layout);
        layout.set.put(store, &state.process, &bars).await?;
        // Only a start adds an item, so removing old ones then keeps their number bounded.
        if is_first {
            let first = layout.first_bar(api.now());
            let mut old = layout.set.all::<Bars>(store).await?;
            old.retain(|_, bars| bars.keys().all(|at| *at < first));
            layout.set.remove(store, old.into_keys().collect()).await?;
        }
    }
    state.traffic.lock().saved_changes = changes;
    Ok(())
}

/// The traffic of all processes: of this one until now, of others until their last write.
pub(crate) async fn history(api: &Api, period: Period) -> ApiResult<TrafficHistory> {
    let (state, layout) = (&api.monitoring.status, Layout::of(period));
    let mut processes = layout.set.all::<Bars>(&*api.monitoring.store).await?;
    {
        let mut own = state.traffic.lock();
        own.sample(api);
        processes.insert(state.process.clone(), own.bars(&layout));
    }
    let from = layout.first_bar(api.now());
    let (mut bars, mut total) = (Vec::new(), Counts::new());
    for at in (0..layout.bar_count).map(|index| from + index * layout.bar_seconds) {
        let mut sum = Counts::new();
        for counts in processes.values().filter_map(|bars| bars.get(&at)) {
            add(&mut sum, counts);
        }
        add(&mut total, &sum);
        bars.push(bar(&sum));
    }
    let reasons = rejections(&total).map(|(reason, count)| (reason.to_owned(), count));
    Ok(TrafficHistory {
        period,
        from,
        bar_seconds: layout.bar_seconds,
        bars,
        total: bar(&total),
        rejected_by_reason: reasons.collect(),
    })
}

fn rejections(counts: &Counts) -> impl Iterator<Item = (&str, u64)> {
    counts
        .iter()
        .filter_map(|(name, count)| Some((name.strip_prefix(REJECTED)?, *count)))
}

fn bar(counts: &Counts) -> TrafficBar {
    let count = |name: &str| counts.get(name).copied().unwrap_or_default();
    TrafficBar {
        received: count("received"),
        marked: count("marked"),
        rejected: rejections(counts).fold(0, |sum, (_, count)| sum.saturating_add(count)),
        sent: count("sent"),
        failed: count("failed"),
        fetched: count("fetched"),
        fetched_by_imap: count("fetched_by_imap"),
        failed_logins: count("failed_logins"),
    }
}
