//! Delivers mail with a ledger of all acknowledgements, and compares the mailboxes with it.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use anyhow::Result;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::cluster::{Cluster, RUN_TIMEOUT};
use crate::bench::generator::{BROKEN, Load, MeasuredPort, RunningLoad};
use crate::bench::people::accounts;
use crate::bench::place::Place;

/// The findings that are errors even if mail arrives during the check. Such mail is not in the
/// checked ledger, so it would count as phantom or duplicate.
const BROKEN_UNDER_LOAD: [&str; 5] = [
    "lost",
    "corrupt",
    "unreadable",
    "resurrected",
    "misdelivered",
];

/// The ledger of some mailboxes that were empty.
#[derive(Debug)]
pub(super) struct Ledger {
    file: PathBuf,
    mailboxes: RangeInclusive<u32>,
}

/// The result of comparing all mailboxes with the ledger.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Check {
    pub(super) acknowledged: u64,
    pub(super) removed: u64,
    /// Messages that are missing, changed, duplicated, or back after their removal.
    pub(super) broken: u64,
    /// Some of the broken messages, by kind.
    pub(super) examples: Value,
}

/// The mails of a load over time.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Timeline {
    /// The start of the load, in seconds since 1970.
    pub(super) begin: f64,
    /// For each whole second: mails that were acknowledged, and mails that failed in all attempts.
    pub(super) seconds: Vec<(u32, u32)>,
    /// Attempts that were repeated after a 4xx or a lost connection.
    pub(super) retries: u64,
    pub(super) errors: Value,
}

impl Ledger {
    pub(super) fn new(place: &Place, mailboxes: RangeInclusive<u32>) -> Self {
        let file = place.path().join("mail.ledger");
        Self { file, mailboxes }
    }

    /// Starts to deliver mail. As a mail server does, it repeats a failed mail at the next node.
    pub(super) fn start_delivery(
        &self,
        cluster: &Cluster,
        ports: &[MeasuredPort],
        words: &str,
    ) -> Result<RunningLoad> {
        let words = format!(
            "--to {} --size 10KiB --per-connection 20 --retry 5 --allow-errors --ledger {} {words}",
            accounts(&self.mailboxes),
            self.file.display()
        );
        cluster.generator.start_delivery(ports, &words)
    }

    /// Fetches and removes the mail of a quarter of the mailboxes.
    pub(super) fn drain_some(&self, cluster: &Cluster) -> Result<()> {
        let (first, last) = (*self.mailboxes.start(), *self.mailboxes.end());
        let words = format!(
            "--login {} --mode drain --pipeline --connections 4 --allow-errors --ledger {}",
            accounts(&(first..=first + (last - first) / 4)),
            self.file.display()
        );
        let drained = cluster
            .generator
            .visit(&cluster.pop3(), &words, RUN_TIMEOUT);
        drained.map(drop)
    }

    /// Reads every message through these nodes, after the deliveries have ended.
    pub(super) fn check(&self, cluster: &Cluster, ports: &[MeasuredPort]) -> Result<Check> {
        let report = cluster.generator.verify(ports, &self.file, RUN_TIMEOUT)?;
        Ok(Check::of(&report, &BROKEN))
    }

    /// Reads every message that was acknowledged until now, while more arrive.
    pub(super) fn check_under_load(&self, cluster: &Cluster) -> Result<Check> {
        let snapshot = snapshot(&self.file)?;
        let report = cluster
            .generator
            .verify(&cluster.pop3(), &snapshot, RUN_TIMEOUT)?;
        Ok(Check::of(&report, &BROKEN_UNDER_LOAD))
    }
}

/// Copies the complete lines of a ledger that is being written; returns the path of the copy.
fn snapshot(file: &Path) -> Result<PathBuf> {
    let text = fs::read_to_string(file)?;
    let copy = file.with_extension("snapshot");
    fs::write(&copy, &text[..text.rfind('\n').map_or(0, |end| end + 1)])?;
    Ok(copy)
}

impl Check {
    fn of(report: &Load, errors: &[&str]) -> Self {
        let broken = errors.iter().map(|kind| report.number(kind)).sum();
        Self {
            acknowledged: report.number("acknowledged"),
            removed: report.number("removed"),
            broken,
            examples: match broken {
                0 => Value::Null,
                _ => report.0["examples"].clone(),
            },
        }
    }
}

impl Timeline {
    pub(super) fn of(load: &Load) -> Result<Self> {
        let mut seconds: Vec<(u32, u32)> = Vec::deserialize(&load.0["timeline"])?;
        // The last entry is for a part of a second.
        seconds.pop();
        Ok(Self {
            begin: load.0["begun_unix_micros"].as_f64().unwrap_or_default() / 1e6,
            seconds,
            retries: load.count("retries"),
            errors: load.0["errors"].clone(),
        })
    }

    /// The entries of the seconds that begin in this time, which is in seconds since 1970.
    pub(super) fn between(&self, from: f64, until: f64) -> Vec<(u32, u32)> {
        let is_within = |second: u32| (from..until).contains(&(self.begin + f64::from(second)));
        let entries = (0..).zip(&self.seconds).filter(|(it, _)| is_within(*it));
        entries.map(|(_, entry)| *entry).collect()
    }
}

/// The mean number of acknowledged mails in these seconds.
pub(super) fn mean_rate(seconds: &[(u32, u32)]) -> f64 {
    let add = |(mails, count), entry: &(u32, u32)| (mails + f64::from(entry.0), count + 1.0);
    let (mails, count): (f64, f64) = seconds.iter().fold((0.0, 0.0), add);
    mails / count.max(1.0)
}

/// The number of mails that failed in these seconds.
pub(super) fn failures(seconds: &[(u32, u32)]) -> u32 {
    seconds.iter().map(|(_, failed)| failed).sum()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_snapshot_has_only_complete_lines() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("mail.ledger");
        fs::write(&file, "{}\n{}\n{\"ki").unwrap();
        assert_eq!(fs::read(snapshot(&file).unwrap()).unwrap(), b"{}\n{}\n");
    }

    #[test]
    fn under_load_a_lost_mail_is_an_error_and_a_new_one_is_not() {
        let report = Load(json!({ "acknowledged": 9, "lost": 1, "phantom": 2 }));
        assert_eq!(Check::of(&report, &BROKEN_UNDER_LOAD).broken, 1);
        assert_eq!(Check::of(&report, &BROKEN).broken, 3);
    }

    #[test]
    fn a_part_of_the_timeline_is_found_by_the_time_of_day() {
        let load = Load(json!({
            "begun_unix_micros": 100_000_000,
            "timeline": [[10, 0], [20, 1], [40, 2], [3, 9]],
        }));
        let seconds = Timeline::of(&load).unwrap().between(100.5, 200.0);
        assert_eq!(seconds, [(20, 1), (40, 2)]);
        assert!((mean_rate(&seconds) - 30.0).abs() < 1e-9);
        assert_eq!(failures(&seconds), 3);
    }
}
