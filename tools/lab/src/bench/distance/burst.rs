//! Sends more attachments at once than the link carries within the time limit of a write.

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::ValueEnum;
use xtask::command::say;

use super::centers::Centers;
use super::stream::{SMALL_MAIL, Stream, attachments, deferrals};
use super::watch::Watch;
use super::{PartReport, THIN_LINK};
use crate::bench::contestant::{Contestant, RUN_TIMEOUT};
use crate::bench::report::{Table, real};
use crate::bench::summary::MAX_MEMORY_MIB;

/// The duration of the load of [`Case::Memory`].
const CROWD_TIME: Duration = Duration::from_mins(1);

const COLUMNS: [&str; 12] = [
    "through",
    "build",
    "seconds",
    "MB of mail",
    "MB over the link",
    "MB later",
    "small: p99 s",
    "longest wait, s",
    "deferred",
    "degraded",
    "not whole in dc2",
    "stored, times",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Case {
    /// Through one node.
    One,
    /// Through two nodes of dc1.
    Two,
    /// From strangers, whose mail is checked before it is written.
    Checked,
    /// The peak memory with 200 senders of 10 MB.
    Memory,
}

pub(super) fn measure(centers: &Centers, cases: &[Case]) -> Result<PartReport> {
    let mut report = PartReport::default();
    centers.settle()?;

    let mut table = Table::new(&COLUMNS);
    for &case in cases.iter().filter(|case| **case != Case::Memory) {
        for number in 0..centers.builds.len() {
            let row = burst(centers, number, case, &mut report)?;
            say(&row.join(" | "));
            table.row(row);
        }
    }
    report.tables.push(table);

    if cases.contains(&Case::Memory) {
        let mut table = Table::new(&["200 senders of 10 MB", "peak memory, MiB"]);
        for build in &centers.builds {
            let peak = crowd(centers, build)?;
            table.row(vec![build.name.into(), format!("{peak:.0}")]);
            report.fail_if(
                peak > MAX_MEMORY_MIB,
                build.name,
                format!("200 senders took {peak:.0} MiB"),
            );
        }
        report.tables.push(table);
    }
    Ok(report)
}

/// Sends one burst to the build with this number; returns its cells for [`COLUMNS`].
fn burst(
    centers: &Centers,
    number: usize,
    case: Case,
    report: &mut PartReport,
) -> Result<Vec<String>> {
    let build = &centers.builds[number];
    let [first, second] = [0, 1].map(|server| build.servers[server].target.smtp);
    let mut proxy_port = first;
    proxy_port.port = centers.proxy_ports[number];
    let (name, ports, client) = match case {
        Case::Two => ("two nodes", vec![first, second], ""),
        Case::Checked => (
            "one node, checked",
            vec![proxy_port],
            "--proxy-for 192.0.2.1",
        ),
        Case::One | Case::Memory => ("one node", vec![first], ""),
    };

    say(&format!("{}: a burst through {name}", build.name));
    let stream = |kind| Stream::create(build, &format!("{kind}-{case:?}").to_lowercase());
    let large_stream = stream("large")?;
    let small_stream = stream("small")?;
    let stored_before = centers.stored_bytes(build)?;
    let without_dc2_before = acknowledged_without_dc2(build)?;

    centers.slow(THIN_LINK)?;
    let megabytes_at_start = centers.megabytes()?;
    let small = small_stream.start(&ports, &format!("{SMALL_MAIL} {client}"))?;
    let arguments = attachments(&format!("--count 16 --connections 16 {client}"));
    let large = large_stream.start(&ports, &arguments)?;
    let mut watch = Watch::default();
    while !large.has_ended() {
        watch.sample(build)?;
    }
    let large = large.report(RUN_TIMEOUT)?;
    let small = small.finish(RUN_TIMEOUT)?;

    centers.cut()?;
    let megabytes_at_end = centers.megabytes()?;
    let was_degraded =
        watch.was_degraded() || acknowledged_without_dc2(build)? > without_dc2_before;
    // A missing chunk ends the session that fetches it, and so the count.
    let broken = [large_stream, small_stream]
        .iter()
        .map(Stream::count_broken)
        .sum::<Result<u64>>()
        .inspect_err(|error| say(&error.to_string()))
        .ok();
    centers.settle()?;

    let checked_mails = build
        .nodes
        .metric_sum(0, "cassmail_inbound_messages_total")?;
    ensure!(
        case != Case::Checked || checked_mails > 0.0,
        "no mail was checked"
    );

    let deferred = deferrals([&large, &small]);
    let bytes = real(large.count("octets") + small.count("octets"));
    for (has_failed, failure) in [
        (deferred > 0, "mail was deferred"),
        (was_degraded, "a server was degraded"),
        (broken != Some(0), "mail was not whole in dc2"),
    ] {
        report.fail_if(has_failed, build.name, format!("{name}: {failure}"));
    }

    Ok(vec![
        name.into(),
        build.name.into(),
        format!("{:.0}", large.seconds()),
        format!("{:.0}", bytes / 1e6),
        format!("{:.0}", megabytes_at_end - megabytes_at_start),
        format!("{:.0}", centers.megabytes()? - megabytes_at_end),
        format!("{:.2}", small.latency("mail", "p99") / 1e3),
        watch.max_wait(),
        deferred.to_string(),
        if was_degraded { "yes" } else { "never" }.into(),
        broken.map_or("unreadable".into(), |count| count.to_string()),
        format!(
            "{:.2}",
            (centers.stored_bytes(build)? - stored_before) / bytes
        ),
    ])
}

/// Counts the messages acknowledged without dc2. Unlike samples of a gauge, this counter cannot
/// miss a short degradation.
fn acknowledged_without_dc2(build: &Contestant) -> Result<f64> {
    let name = "cassmail_store_acknowledged_by_fewer_total";
    Ok(build.nodes.metric(0, name)? + build.nodes.metric(1, name)?)
}

/// The peak memory of a server with 200 senders on a full link, in MiB.
fn crowd(centers: &Centers, build: &Contestant) -> Result<f64> {
    say(&format!("{}: 200 senders", build.name));
    centers.heal()?;
    let stream = Stream::create(build, "crowd")?;
    centers.settle()?;

    centers.slow(THIN_LINK)?;
    let server = &build.servers[0];
    server.process.forget_peak()?;
    let arguments = "--size 10MB --content random --count 200 --connections 200";
    // Dropping the load aborts its senders.
    let _load = stream.start(&[server.target.smtp], arguments)?;
    thread::sleep(CROWD_TIME);
    build.peak_mib()
}
