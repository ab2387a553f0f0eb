//! The figures of a soak and their tables.

use std::time::Duration;

use serde_json::{Value, json};

use super::watch::PeakValues;
use super::{SoakWorkload, USER_COUNT};
use crate::bench::generator::{BROKEN, Load};
use crate::bench::machine::MachineInfo;
use crate::bench::options::Options;
use crate::bench::report::{DETAILS, Table};
use crate::bench::summary::{self, Figure, Quantity};

const SOAK_MEMORY: Quantity = Quantity::new("peak memory, without the index cache", "MiB", 0)
    .at_most(summary::MAX_MEMORY_MIB);
const SOAK_JOURNAL: Quantity = Quantity::new("largest journal", "MB", 0).at_most(128.0);
const SOAK_MAX_LATENCY: Quantity = Quantity::new("slowest delivery", "s", 2);
const SOAK_UPKEEP_MEMORY: Quantity =
    Quantity::new("check and backup at half load: extra memory", "MiB", 0);
const SOAK_UPKEEP_RATE: Quantity =
    Quantity::new("check and backup at half load: lost throughput", "%", 1);
const SOAK_STOP: Quantity = Quantity::new("orderly stop", "s", 2);
const SOAK_START: Quantity = Quantity::new("start after kill -9", "s", 2);
const SOAK_BROKEN: Quantity =
    Quantity::new("messages lost, duplicated, damaged or resurrected", "", 0).at_most(0.0);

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

pub(super) fn lines(figures: &SoakResults) -> Vec<Figure> {
    let max_of =
        |figure: fn(&SoakPart) -> f64| figures.parts().into_iter().map(figure).fold(0.0, f64::max);
    let measured = [
        (
            SOAK_MEMORY,
            max_of(|part| mebibytes(part.seen.memory.saturating_sub(INDEX_CACHE_SIZE))),
        ),
        (SOAK_JOURNAL, max_of(|part| megabytes(part.seen.journal))),
        (SOAK_MAX_LATENCY, max_of(SoakPart::pause)),
        (SOAK_UPKEEP_MEMORY, figures.upkeep_memory()),
        (SOAK_UPKEEP_RATE, figures.upkeep_deliveries()),
        (SOAK_STOP, figures.stopped_in.as_secs_f64()),
        (SOAK_START, figures.started_in.as_secs_f64()),
        (SOAK_BROKEN, broken(&figures.verified)),
    ];
    let line = |(quantity, measured)| Quantity::of(quantity, measured);
    measured.into_iter().map(line).collect()
}

pub(super) fn text(
    lines: &[Figure],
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
        "{}\n{}Store {}, filled with {} messages in {USER_COUNT} mailboxes.\n\
         {DETAILS}{}\n{} acknowledged, {} removed.",
        summary::table(lines).text(),
        machine.line(options),
        options.store,
        workload.messages,
        parts.text(),
        figures.verified.number("acknowledged"),
        figures.verified.number("removed"),
    )
}
