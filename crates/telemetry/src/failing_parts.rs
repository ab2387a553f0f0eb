//! The optional parts of the process that fail now, such as a web port. Mail flows without them.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use prometheus_client::registry::Registry;

use crate::kind::{Gauge, Kind, MetricDeclaration};

/// A gauge of failing parts, with their reasons for the status.
#[derive(Debug)]
pub struct FailingParts {
    count: Gauge,
    reasons: Mutex<BTreeMap<String, String>>,
}

impl FailingParts {
    /// Records why a part fails; `None` means that it works.
    pub fn set(&self, part: &str, failure: Option<String>) {
        let mut reasons = self.reasons.lock();
        match failure {
            Some(reason) => reasons.insert(part.to_owned(), reason),
            None => reasons.remove(part),
        };
        self.count.set(reasons.len().try_into().unwrap_or(i64::MAX));
    }

    /// The reason of each part that fails.
    pub fn reasons(&self) -> BTreeMap<String, String> {
        self.reasons.lock().clone()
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
