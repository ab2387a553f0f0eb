//! Fills and empties a store day by day; a day takes about a second.

use std::collections::VecDeque;
use std::fs;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};

use super::Variant;
use crate::bench::cluster::{Nodes, Ring, Site};
use crate::bench::generator::{Generator, Target};
use crate::bench::people::address;
use crate::bench::place::Place;
use crate::bench::report::{median, real};
use crate::cassandra::{Attempt, wait};

const KEYSPACE: &str = "bench";

const STEP_TIMEOUT: Duration = Duration::from_mins(5);

/// Days until mail is removed, as in the sizing of the manual. Each day has its own mailbox, and
/// one more has the mail that stays.
const RETENTION_DAYS: u32 = 14;
const REMOVED_PER_DAY: u32 = 90;
const KEPT_PER_DAY: u32 = 10;

/// The tables with mail, and their grace periods in days, which become seconds.
const TABLES: [(&str, u32); 3] = [("mbox", 10), ("mbox_body", 10), ("blob", 3)];

/// Memtables that hold less than the mail of a day, as they do in production. Syncing the commit
/// log for each write would only take time.
const START_OPTIONS: [&str; 8] = [
    "--jit",
    "full",
    "--sync",
    "periodic",
    "--yaml",
    "memtable_offheap_space: 8MiB",
    "--yaml",
    "compaction_throughput: 0MiB/s",
];

/// The result for one variant. *Stored mail* is what the tables take without any removed mail.
#[derive(Serialize, Deserialize)]
pub(super) struct SpaceFigures {
    /// Bytes on disk for each byte of stored mail, on each day after the first filling.
    disk: Vec<f64>,
    /// Bytes that Cassandra has written to disk for each byte of mail that it has stored.
    written: f64,
}

impl SpaceFigures {
    pub(super) fn cells(&self) -> [String; 3] {
        let days = || self.disk.iter().copied();
        [
            format!("{:.2}", median(days()).unwrap_or_default()),
            format!("{:.2}", days().fold(0.0, f64::max)),
            format!("{:.1}", self.written),
        ]
    }
}

pub(super) fn measure(
    place: &Place,
    net: u8,
    variant: Variant,
    turnovers: u32,
) -> Result<SpaceFigures> {
    let mut ring = Ring::start(net, &format!("1x{}", variant.nodes), &START_OPTIONS)?;
    ring.keep_logs_in(place.path());
    let site = Site {
        ring: &ring,
        keyspace: KEYSPACE,
        centers: &["dc1"],
        users: RETENTION_DAYS + 1,
        smarthost: None,
    };
    let nodes = Nodes::install(place, site)?;
    nodes.init()?;
    ring.run(&["cql", "1", &table_options(variant)])?;
    let generator = Generator::new(place)?;
    let servers = nodes.start_first()?;

    let written_before = written_bytes(&ring)?;
    let mut mail = MailBytes::default();
    let mut disk = Vec::new();
    for day in 1..=RETENTION_DAYS * (turnovers + 1) {
        mail.pass_day(&generator, &servers[0].target, day)?;
        if day > RETENTION_DAYS {
            disk.push(table_bytes(&ring)? / mail.listed());
        }
        if day % 7 == 0 {
            for upkeep in variant.weekly {
                nodetool(&ring, upkeep.command)?;
            }
        }
    }
    let written = written_bytes(&ring)? - written_before;

    let stored_per_byte = compacted_bytes(&ring)? / mail.listed();
    Ok(SpaceFigures {
        disk: disk.iter().map(|day| day / stored_per_byte).collect(),
        written: written / (real(mail.delivered) * stored_per_byte),
    })
}

/// Compacts the tables with mail, and returns their size without any removed mail.
fn compacted_bytes(ring: &Ring) -> Result<f64> {
    nodetool(ring, "flush")?;

    // The smallest size counts, since a file that was replaced may stay for a while.
    let mut bytes = f64::MAX;
    for command in ["garbagecollect", "compact"] {
        nodetool(ring, command)?;
        bytes = bytes.min(table_bytes(ring)?);
    }
    Ok(bytes)
}

/// Bytes of mail, as they were sent.
#[derive(Default)]
struct MailBytes {
    delivered: u64,
    removed: u64,
    /// The bytes in the mailbox of each day, the oldest first.
    by_day: VecDeque<u64>,
}

impl MailBytes {
    fn listed(&self) -> f64 {
        real(self.delivered - self.removed)
    }

    /// Empties the mailbox with the oldest mail, and delivers the mail of one day.
    fn pass_day(&mut self, generator: &Generator, target: &Target, day: u32) -> Result<()> {
        let mailbox = address(day % RETENTION_DAYS + 1);
        if day > RETENTION_DAYS {
            let arguments = format!("--login {mailbox} --mode remove --pipeline");
            generator.visit(&[target.pop3], &arguments, STEP_TIMEOUT)?;
            self.removed += self.by_day.pop_front().unwrap_or_default();
        }

        let deliver = |to: &str, count: u32, seed: u32| {
            let arguments = format!(
                "--to {to} --count {count} --seed {seed} --size mix --content random \
                 --connections 4 --retry 5"
            );
            generator
                .deliver(&[target.smtp], &arguments, STEP_TIMEOUT)
                .map(|load| load.count("octets"))
        };
        let bytes_to_remove = deliver(&mailbox, REMOVED_PER_DAY, 2 * day)?;
        let bytes_to_keep = deliver(&address(RETENTION_DAYS + 1), KEPT_PER_DAY, 2 * day + 1)?;

        self.by_day.push_back(bytes_to_remove);
        self.delivered += bytes_to_remove + bytes_to_keep;
        Ok(())
    }
}

fn table_options(variant: Variant) -> String {
    let compaction = format!(
        "AND compaction = {{'class': 'UnifiedCompactionStrategy', 'scaling_parameters': '{}', \
         'provide_overlapping_tombstones': '{}'}}",
        variant.scaling, variant.tombstones
    );
    let alter = |(table, grace)| {
        let options = if table == "mbox" { "" } else { &compaction };
        format!("ALTER TABLE {KEYSPACE}.{table} WITH gc_grace_seconds = {grace} {options};")
    };
    TABLES.map(alter).concat()
}

/// Runs a command for the tables with mail, on one node after the other.
fn nodetool(ring: &Ring, arguments: &str) -> Result<()> {
    let tables = TABLES.map(|(table, _)| table).join(" ");
    ring.nodes()?.iter().try_for_each(|node| {
        let command = format!("nodetool {} {arguments} {KEYSPACE} {tables}", node.number);
        ring.run(&command.split(' ').collect::<Vec<_>>())
    })
}

/// The size of the files of the tables with mail on all nodes, when no compaction runs.
fn table_bytes(ring: &Ring) -> Result<f64> {
    const BUSY: &str = "system_views.thread_pools WHERE name IN \
        ('CompactionExecutor', 'MemtableFlushWriter', 'NonPeriodicTasks')";

    let mut previous = None;
    wait("the end of compactions", STEP_TIMEOUT, || {
        // A compaction removes files while they are listed.
        let bytes = file_bytes(ring).ok();
        let is_steady = std::mem::replace(&mut previous, bytes) == bytes && bytes.is_some();
        Ok(if is_steady && ring.sum("active_tasks", BUSY)? < 1.0 {
            Attempt::Done
        } else {
            Attempt::NotYet("the files change".to_owned())
        })
    })?;
    Ok(real(previous.unwrap_or_default()))
}

fn file_bytes(ring: &Ring) -> Result<u64> {
    let mut bytes = 0;
    for node in ring.nodes()? {
        for folder in fs::read_dir(node.log.with_file_name("data").join(KEYSPACE))? {
            let folder = folder?;
            let name = folder.file_name();
            let table = name.to_str().and_then(|name| name.split('-').next());
            if TABLES.iter().any(|(name, _)| table == Some(name)) {
                for file in fs::read_dir(folder.path())? {
                    bytes += file?.metadata()?.len();
                }
            }
        }
    }
    Ok(bytes)
}

/// The bytes that all nodes have written to disk, as the kernel counts them.
fn written_bytes(ring: &Ring) -> Result<f64> {
    let of_process = |id| {
        let counters = fs::read_to_string(format!("/proc/{id}/io"))?;
        let bytes = counters
            .lines()
            .find_map(|line| line.strip_prefix("write_bytes: "))
            .context("the kernel counts no writes")?;
        Ok(bytes.parse::<f64>()?)
    };
    ring.processes()?.into_iter().map(of_process).sum()
}
