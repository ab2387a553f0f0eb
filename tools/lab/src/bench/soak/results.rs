//! The figures of a soak, their budgets and their tables.

use std::time::Duration;

use serde_json::{Value, json};

use super::watch::PeakValues;
use super::{SoakWorkload, USER_COUNT};
use crate::bench::budgets::{self, BudgetLine};
use crate::bench::generator::{BROKEN, Load};
use crate::bench::machine::MachineInfo;
use crate::bench::options::Options;
use crate::bench::report::Table;

/// Bytes of its tables that the index may keep in memory: `index_cache` of the embedded store.
const INDEX_CACHE_SIZE: u64 = 8 * 1024 * 1024;

/// A part of the run.
pub(super) struct SoakPart {
    pub(super) what: &'static str,
    pub(super) load: Load,
    pub(super) lasted: Duration,
    pub(super) seen: PeakValues,
}

pub(super) struct SoakResults {
    pub(super) filled: SoakPart,
    /// Mail comes half as fast as while the mailboxes were filled.
    pub(super) half_load: SoakPart,
    /// Half the load, during a check and a backup.
    pub(super) half_load_upkeep: SoakPart,
    pub(super) before_kill: SoakPart,
    pub(super) after_kill: SoakPart,
    /// The time from the kill to the first 220.
    pub(super) started_in: Duration,
    pub(super) stopped_in: Duration,
    pub(super) verified: Load,
}

impl SoakResults {
    pub(super) fn parts(&self) -> [&SoakPart; 5] {
        [
            &self.filled,
            &self.half_load,
            &self.half_load_upkeep,
            &self.before_kill,
            &self.after_kill,
        ]
    }

    /// The additional memory during a check and a backup, in MiB.
    fn upkeep_memory(&self) -> f64 {
        let (without, with) = (self.half_load.seen, self.half_load_upkeep.seen);
        mebibytes(with.memory.saturating_sub(without.memory))
    }

    /// The percentage of deliveries that a check and a backup cost.
    fn upkeep_deliveries(&self) -> f64 {
        let without = self.half_load.load.rate("mails");
        let with = self.half_load_upkeep.load.rate("mails");
        (100.0 * (without - with) / without).max(0.0)
    }
}

impl SoakPart {
    /// The longest delivery in seconds, which shows pauses: some delivery is always under way.
    fn pause(&self) -> f64 {
        self.load.latency("mail", "max") / 1e3
    }

    fn cells(&self) -> Vec<String> {
        vec![
            self.what.to_owned(),
            format!("{:.0} s", self.lasted.as_secs_f64()),
            format!("{}", self.load.count("mails")),
            format!("{:.0}", self.load.rate("mails")),
            format!("{:.1} ms", self.load.latency("mail", "p99")),
            format!("{:.2} s", self.pause()),
            format!("{:.0} MiB", mebibytes(self.seen.memory)),
            format!("{:.0} MB", megabytes(self.seen.journal)),
            format!("{:.0} s", self.seen.merging.as_secs_f64()),
        ]
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "what": self.what,
            "seconds": self.lasted.as_secs_f64(),
            "longest_pause_seconds": self.pause(),
            "memory_bytes": self.seen.memory,
            "journal_bytes": self.seen.journal,
            "merging_seconds": self.seen.merging.as_secs_f64(),
            "deliveries": self.load.0,
        })
    }
}

#[expect(clippy::cast_precision_loss, reason = "memory in MiB has few digits")]
fn mebibytes(octets: u64) -> f64 {
    octets as f64 / 1_048_576.0
}

#[expect(clippy::cast_precision_loss, reason = "a journal in MB has few digits")]
fn megabytes(octets: u64) -> f64 {
    octets as f64 / 1e6
}

/// The number of lost or wrong mails.
#[expect(clippy::cast_precision_loss, reason = "none is none")]
fn broken(verified: &Load) -> f64 {
    BROKEN.iter().map(|what| verified.number(what)).sum::<u64>() as f64
}

pub(super) fn lines(figures: &SoakResults) -> Vec<BudgetLine> {
    let max_of =
        |figure: fn(&SoakPart) -> f64| figures.parts().into_iter().map(figure).fold(0.0, f64::max);
    let measured = [
        (
            budgets::SOAK_MEMORY,
            max_of(|part| mebibytes(part.seen.memory.saturating_sub(INDEX_CACHE_SIZE))),
        ),
        (
            budgets::SOAK_JOURNAL,
            max_of(|part| megabytes(part.seen.journal)),
        ),
        (budgets::SOAK_MAX_LATENCY, max_of(SoakPart::pause)),
        (budgets::SOAK_UPKEEP_MEMORY, figures.upkeep_memory()),
        (budgets::SOAK_UPKEEP_RATE, figures.upkeep_deliveries()),
        (budgets::SOAK_STOP, figures.stopped_in.as_secs_f64()),
        (budgets::SOAK_START, figures.started_in.as_secs_f64()),
        (budgets::SOAK_BROKEN, broken(&figures.verified)),
    ];
    let line = |(budget, measured)| BudgetLine {
        budget,
        measured: Some(measured),
    };
    measured.into_iter().map(line).collect()
}

pub(super) fn text(
    lines: &[BudgetLine],
    figures: &SoakResults,
    (machine, options, workload): (&MachineInfo, &Options, &SoakWorkload),
) -> String {
    let mut parts = Table::new(&[
        "part", "time", "mails", "mails/s", "p99", "longest", "memory", "journal", "merging",
    ]);
    for part in figures.parts() {
        parts.row(part.cells());
    }
    format!(
        "Store {}{}; {} messages of 600 octets in {USER_COUNT} mailboxes, then load; \
         {} acknowledged, {} removed.\n\n{}\n{}\n{}",
        options.store,
        options.doubt(),
        workload.messages,
        figures.verified.number("acknowledged"),
        figures.verified.number("removed"),
        budgets::table(lines).text(),
        parts.text(),
        machine.table().text(),
    )
}
