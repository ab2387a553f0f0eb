//! Compares the operations on one node of Cassandra with those of Dovecot, and opens a large folder
//! of which the server has no view.

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use xtask::command::say;

use super::comparison::{Comparison, Subject};
use super::server::{announced_count, imap_settings, log_in};
use super::{Bench, PartReport};
use crate::bench::cassandra::THREADS;
use crate::bench::cassmail::RunningServer;
use crate::bench::clock;
use crate::bench::cluster::{Nodes, Overrides, Ring, Site};
use crate::bench::contestant::RUN_TIMEOUT;
use crate::bench::place::{Place, free_ports};
use crate::bench::report::Table;

/// The owner of the large folder.
const COLLECTOR: &str = "user2@example.org";

/// For this long after mail has filled a bucket, each command reads that bucket again.
const BUCKET_CLOSING_TIME: Duration = Duration::from_secs(130);

pub(super) fn measure(bench: &Bench, place: &Place) -> Result<PartReport> {
    let jit = if bench.options.quick { "c1" } else { "full" };
    let arguments = [&["--jit", jit], &THREADS[..]].concat();
    let ring = Ring::start(bench.options.net, "1x1", &arguments)?;
    let site = Site {
        ring: &ring,
        keyspace: "cassmail",
        centers: &["dc1"],
        users: 2,
        smarthost: None,
    };
    let [imaps] = free_ports()?;
    let overrides = Overrides {
        more: &imap_settings(&bench.certificate, imaps),
        ..Overrides::default()
    };
    let nodes = Nodes::install_with(place, site, overrides)?;
    nodes.init()?;

    let server = nodes.start_first()?.remove(0);
    let comparison = Comparison::fill(bench, place, &server, imaps, bench.scaled(10_000))?;
    let filled_at = clock::now();
    let selects = measure_selects(bench, &nodes, server, imaps)?;

    if !bench.options.quick {
        thread::sleep(BUCKET_CLOSING_TIME.saturating_sub(clock::now() - filled_at));
    }
    let server = nodes.start(0)?;
    let subject = Subject {
        port: imaps,
        processes: [vec![server.process.id()], ring.processes()?].concat(),
        nodes: Some(&nodes),
    };
    let mut report = comparison.measure(place, subject)?;
    report.tables.push(selects);
    Ok(report)
}

/// Stops the server.
fn measure_selects(
    bench: &Bench,
    nodes: &Nodes,
    server: RunningServer,
    imaps: u16,
) -> Result<Table> {
    let messages = bench.scaled(100_000);
    say(&format!("delivering {messages} messages"));
    let words = format!("--to {COLLECTOR} --size 1KiB --count {messages} --connections 64");
    let smtp = [server.target.smtp];
    bench.generator.deliver(&smtp, &words, RUN_TIMEOUT)?;

    let heading = format!("SELECT of {messages} messages");
    let mut table = Table::new(&[&heading, "seconds", "requests"]);
    let mut select = |name: &str| {
        let requests = || nodes.metric(0, "cassmail_store_requests_total");
        let mut session = log_in(imaps, COLLECTOR)?;

        let requests_before = requests()?;
        let began_at = clock::now();
        let count = announced_count(&session.command("SELECT INBOX")?);
        let time = clock::now() - began_at;
        ensure!(count == Some(messages), "INBOX has {count:?}");

        table.row(vec![
            name.to_owned(),
            format!("{:.2}", time.as_secs_f64()),
            format!("{:.0}", requests()? - requests_before),
        ]);
        Ok(())
    };

    select("the first, which gives the UIDs")?;
    server.stop()?;
    let server = nodes.start(0)?;
    select("on a node without a view")?;
    server.stop()?;
    Ok(table)
}
