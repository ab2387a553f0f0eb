//! Asks the DNS block lists about clients, and ignores lists that fail their test.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cassmail_dns::RecordSource;
use cassmail_mail::Domain;
use cassmail_sender_auth::{BlockList, BlockListFault};
use cassmail_telemetry::InboundPart;
use futures_util::future::join_all;
use tokio::sync::OnceCell;

use super::alerts::Alerts;

/// Time between two tests, and after one that has failed.
const TEST_INTERVAL: Duration = Duration::from_hours(1);
const RETEST_INTERVAL: Duration = Duration::from_mins(1);

/// The configured lists, each with whether it has passed its test.
pub(crate) struct BlockLists {
    lists: Vec<(BlockList, AtomicBool)>,
    /// Set by the first test, for which the first message after a start waits.
    tested: OnceCell<()>,
    /// Whether a look-up has failed since the last test.
    has_failed: AtomicBool,
}

impl BlockLists {
    pub(super) fn new(zones: &[Domain]) -> Self {
        let untested = |zone| (BlockList::new(zone), AtomicBool::new(false));
        Self {
            lists: zones.iter().map(untested).collect(),
            tested: OnceCell::new(),
            has_failed: AtomicBool::new(false),
        }
    }

    /// The names of the lists, without keys.
    pub(crate) fn names(&self) -> Vec<String> {
        self.lists
            .iter()
            .map(|(list, _)| list.to_string())
            .collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lists.is_empty()
    }

    /// The first list that has the client. One that does not answer has no one.
    pub(super) async fn listing(
        &self,
        dns: &dyn RecordSource,
        client: IpAddr,
        alerts: &Alerts,
    ) -> Option<&BlockList> {
        self.tested
            .get_or_init(|| async {
                Box::pin(self.test(dns, alerts)).await;
            })
            .await;
        let usable = self
            .lists
            .iter()
            .filter(|(_, is_usable)| is_usable.load(Ordering::Relaxed));
        let mut lookups = Vec::new();
        for (list, _) in usable {
            lookups.push(async move {
                let is_listed = list.lists(dns, client).await;
                self.has_failed
                    .fetch_or(is_listed.is_err(), Ordering::Relaxed);
                (is_listed == Ok(true)).then_some(list)
            });
        }
        join_all(lookups).await.into_iter().flatten().next()
    }

    /// Whether the lists should be tested before their time.
    pub(super) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    /// Tests all lists; returns when they should be tested again.
    pub(super) async fn test(&self, dns: &dyn RecordSource, alerts: &Alerts) -> Duration {
        self.has_failed.store(false, Ordering::Relaxed);
        let tests: Vec<_> = self.lists.iter().map(|(list, _)| list.test(dns)).collect();
        let mut faults = Vec::new();
        for ((list, is_usable), result) in self.lists.iter().zip(join_all(tests).await) {
            // A failed look-up says nothing about what the list answers.
            if !matches!(result, Err(BlockListFault::Dns(_))) {
                is_usable.store(result.is_ok(), Ordering::Relaxed);
            }
            faults.extend(
                result
                    .err()
                    .map(|fault| format!("block list {list} fails its test: {fault}")),
            );
        }
        let _ = self.tested.set(());
        let has_faults = !faults.is_empty();
        alerts.set(
            InboundPart::BlockList,
            has_faults.then(|| faults.join("; ")),
        );
        if has_faults {
            RETEST_INTERVAL
        } else {
            TEST_INTERVAL
        }
    }
}
