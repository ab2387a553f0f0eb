//! What a load has cost.

use serde::{Deserialize, Serialize};

use crate::bench::loads::Cost;
use crate::bench::report::median;

/// The figures of a load, for each operation.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Figures {
    pub(super) per_second: f64,
    pub(super) p99_ms: f64,
    pub(super) cassmail_cpu_ms: f64,
    pub(super) cassandra_cpu_ms: f64,
    pub(super) requests: f64,
}

/// The turns of a variant in one round.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Turns {
    pub(super) mails: Vec<Figures>,
    pub(super) polls: Vec<Figures>,
}

impl Figures {
    /// `operations` and `latency` are names in the generator's report.
    pub(super) fn of(cost: &Cost, operations: &str, latency: &str) -> Self {
        Self {
            per_second: cost.load.rate(operations),
            p99_ms: cost.load.latency(latency, "p99"),
            cassmail_cpu_ms: cost.own_cpu(operations),
            cassandra_cpu_ms: cost.store_cpu(operations),
            requests: cost.requests(operations),
        }
    }

    /// Combines turns of equal length. Each operation has the same weight, so the rare turns with a
    /// flush or a collection count. The latency is that of the median turn.
    #[expect(clippy::cast_precision_loss, reason = "there are few")]
    pub(super) fn combined(turns: &[Self]) -> Self {
        let rates: f64 = turns.iter().map(|it| it.per_second).sum();
        let mean = |figure: fn(&Self) -> f64| {
            let weighted = turns.iter().map(|it| figure(it) * it.per_second);
            weighted.sum::<f64>() / rates
        };
        Self {
            per_second: rates / turns.len() as f64,
            p99_ms: median(turns.iter().map(|it| it.p99_ms)).unwrap_or_default(),
            cassmail_cpu_ms: mean(|it| it.cassmail_cpu_ms),
            cassandra_cpu_ms: mean(|it| it.cassandra_cpu_ms),
            requests: mean(|it| it.requests),
        }
    }

    /// The CPU time of cassmail and Cassandra together.
    pub(super) fn cpu_ms(&self) -> f64 {
        self.cassmail_cpu_ms + self.cassandra_cpu_ms
    }
}

#[cfg(test)]
mod tests {
    use super::Figures;

    #[test]
    fn combined_turns_cost_their_whole_time_for_all_their_operations() {
        let turn = |per_second, cassandra_cpu_ms| Figures {
            per_second,
            cassandra_cpu_ms,
            ..Figures::default()
        };
        let both = Figures::combined(&[turn(300.0, 1.0), turn(100.0, 3.0)]);
        let figures = format!("{:.0} {:.2}", both.per_second, both.cpu_ms());
        assert_eq!(figures, "200 1.50");
    }
}
