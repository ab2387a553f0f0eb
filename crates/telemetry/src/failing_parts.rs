//! The optional parts of the process that fail now, such as a web port. Mail flows without them.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use prometheus_client::registry::Registry;

use crate::kind::{Gauge, Kind, MetricDeclaration};

/// A gauge of failing parts, with their reasons for the status.
#[derive(Debug)]
pub struct FailingParts {
    count: Gauge,
    reasons: Mutex<BTreeMap<String, Failure>>,
}

#[derive(Debug)]
struct Failure {
    reason: String,
    is_of_account: bool,
}

impl FailingParts {
    /// Records why a part fails; `None` means that it works.
    pub fn set(&self, part: &str, failure: Option<String>) {
        self.record(part, failure, false);
    }

    /// Like [`Self::set`], for a part that only one account needs.
    pub fn set_for_account(&self, part: &str, failure: Option<String>) {
        self.record(part, failure, true);
    }

    /// Whether only one account needs a part that fails.
    pub fn is_of_account(&self, part: &str) -> bool {
        self.reasons
            .lock()
            .get(part)
            .is_some_and(|failure| failure.is_of_account)
    }

    fn record(&self, part: &str, failure: Option<String>, is_of_account: bool) {
        let mut reasons = self.reasons.lock();
        match failure {
            Some(reason) => reasons.insert(
                part.to_owned(),
                Failure {
                    reason,
                    is_of_account,
                },
            ),
            None => reasons.remove(part),
        };
        self.count.set(reasons.len().try_into().unwrap_or(i64::MAX));
    }

    /// The reason of each part that fails.
    pub fn reasons(&self) -> BTreeMap<String, String> {
        self.reasons
            .lock()
            .iter()
            .map(|(part, failure)| (part.clone(), failure.reason.clone()))
            .collect()
    }
}

impl Kind for FailingParts {
    const NAME: &'static str = Gauge::NAME;

    fn register(registry: &mut Registry, declared: &MetricDeclaration) -> Self {
        Self {
            count: Gauge::register(registry, declared),
            reasons: Mutex::default(),
        }
    }
}
