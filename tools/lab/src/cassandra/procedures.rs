//! Tests the manual's procedures for a node that was down, on real nodes.

use std::fs;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, ensure};

use super::cluster::{self, Cluster};
use super::{java, ready};

/// The command with which such a node gets everything that it missed.
const REPAIR: [&str; 2] = ["repair", "--full"];

/// Keys of the test rows: enough that every node is the first replica of some and not of others.
const ROWS: std::ops::Range<usize> = 1000..1100;

const DAY: Duration = Duration::from_hours(24);

/// A single node that was down for a weekend starts again, although some of cassmail's tables keep
/// tombstones for a day only. A node that was down for longer than the tables with mail keep theirs
/// does not start.
pub(super) fn try_long_absence(cluster: &Cluster) -> Result<()> {
    let mut connection = ready::connect(cluster, 1)?;
    let replication = ready::replication(cluster.settings.layout);
    for statement in [
        format!("CREATE KEYSPACE cassmail WITH replication = {replication}"),
        "CREATE TABLE cassmail.mbox (a int PRIMARY KEY) WITH gc_grace_seconds = 864000".to_owned(),
        "CREATE TABLE cassmail.spool (a int PRIMARY KEY) WITH gc_grace_seconds = 86400".to_owned(),
    ] {
        connection.query(&statement, "ONE")?;
    }
    cluster::stop(&cluster.place)?;
    was_last_seen(cluster, 3 * DAY)?;
    cluster.start().context("after three days")?;
    cluster::stop(&cluster.place)?;
    was_last_seen(cluster, 11 * DAY)?;
    let error = format!(
        "{:#}",
        cluster.start().err().context("it starts after 11 days")?
    );
    ensure!(error.contains("cassmail.mbox"), "{error}");
    ensure!(!error.contains("cassmail.spool"), "{error}");
    was_last_seen(cluster, Duration::ZERO)?;
    cluster.start()
}

/// Writes the time at which the node was last alive, as the node does every minute.
#[expect(
    clippy::disallowed_methods,
    reason = "Cassandra compares it with the clock of the machine"
)]
fn was_last_seen(cluster: &Cluster, ago: Duration) -> Result<()> {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?;
    let at = since.saturating_sub(ago).as_secs();
    let file = cluster
        .place
        .node(1)
        .path()
        .join("data/cassandra-heartbeat");
    fs::write(&file, format!("{{\"last_heartbeat\": {at}}}")).context("no heartbeat")
}

/// The last node is down while rows are written, and the hints for it are lost. After the repair of
/// the manual it has all rows.
pub(super) fn try_repair(cluster: &Cluster) -> Result<()> {
    let nodes = cluster.settings.layout.nodes();
    let (last, others) = nodes.split_last().context("no nodes")?;
    for node in others {
        nodetool(cluster, *node, &["disablehandoff"])?;
    }
    cluster.kill(&[*last])?;
    let mut connection = ready::connect(cluster, 1)?;
    for row in ROWS {
        let insert = format!("INSERT INTO t.t (a, b) VALUES ({row}, 0)");
        connection.query(&insert, "LOCAL_QUORUM")?;
    }
    cluster.up(&[*last])?;
    nodetool(cluster, *last, &[&REPAIR[..], &["t"]].concat())?;
    let found = rows_of(cluster, *last)?;
    ensure!(found == ROWS.len(), "{found} of {} rows", ROWS.len());
    for node in others {
        nodetool(cluster, *node, &["enablehandoff"])?;
    }
    ready::wait_for_replicas(cluster, &nodes)
}

/// How many of the rows a node has. At ONE it reads its own copy, and without speculative retries
/// it does not ask other nodes.
fn rows_of(cluster: &Cluster, node: usize) -> Result<usize> {
    let mut connection = ready::connect(cluster, node)?;
    connection.query("ALTER TABLE t.t WITH speculative_retry = 'NEVER'", "ONE")?;
    ready::agree(&mut connection)?;
    let mut found = 0;
    for row in ROWS {
        let select = format!("SELECT a FROM t.t WHERE a = {row}");
        found += connection.query(&select, "ONE")?.values.len();
    }
    Ok(found)
}

fn nodetool(cluster: &Cluster, node: usize, words: &[&str]) -> Result<()> {
    let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
    let output = java::nodetool(cluster, node, &words)?.output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "nodetool {words:?}: {said}");
    Ok(())
}
