//! Compares a link that stays full with one that is cut.

use std::time::Duration;

use anyhow::{Result, ensure};
use xtask::command::say;

use super::centers::Centers;
use super::stream::{SMALL_MAIL, Stream, attachments, deferrals};
use super::watch::{Changes, Watch};
use super::{ATTACHMENT_SIZE, PartReport, THIN_LINK, THIN_MEGABITS};
use crate::bench::clock;
use crate::bench::contestant::{Contestant, RUN_TIMEOUT};
use crate::bench::report::Table;

/// The part of an attachment's size that crosses the link: base64 has six bits in a byte.
const COMPRESSION: f64 = 0.76;

/// Enough senders that each can wait for five minutes while new mail keeps arriving.
const SENDERS: u32 = 400;

/// Time limit until a server is degraded after a cut.
const CUT_TIMEOUT: Duration = Duration::from_mins(5);

/// Cuts the link for each build, and then overloads it with the main one.
pub(super) fn measure(centers: &Centers, minutes: u32) -> Result<PartReport> {
    let mut report = PartReport::default();
    let mut table = Table::new(&["a cut", "degraded after, s", "slowest 250, s", "failed"]);
    for build in &centers.builds {
        table.row(cut(centers, build)?);
    }
    report.tables.push(table);

    if minutes > 0 {
        overload(centers, minutes, &mut report)?;
    }
    Ok(report)
}

fn cut(centers: &Centers, build: &Contestant) -> Result<Vec<String>> {
    say(&format!("{}: a cut", build.name));
    centers.settle()?;
    let stream = Stream::create(build, "cut")?;
    centers.slow(THIN_LINK)?;
    let load = stream.start(&[build.servers[0].target.smtp], SMALL_MAIL)?;
    std::thread::sleep(Duration::from_secs(3));

    centers.cut()?;
    let began_at = clock::now();
    let mut watch = Watch::default();
    while !watch.degraded[0].is_set() {
        ensure!(began_at.elapsed() < CUT_TIMEOUT, "the cut was not noticed");
        watch.sample(build)?;
    }
    let seconds_to_notice = began_at.elapsed().as_secs_f64();

    let load = load.finish(RUN_TIMEOUT)?;
    Ok(vec![
        build.name.into(),
        format!("{seconds_to_notice:.1}"),
        format!("{:.1}", load.latency("mail", "max") / 1e3),
        load.number("failed").to_string(),
    ])
}

fn overload(centers: &Centers, minutes: u32, report: &mut PartReport) -> Result<()> {
    let build = &centers.builds[0];
    centers.settle()?;
    let large_stream = Stream::create(build, "large")?;
    let small_stream = Stream::create(build, "small")?;
    let bytes_per_second = f64::from(THIN_MEGABITS) * 1e6 / 8.0;
    let rate = 2.0 * bytes_per_second / (COMPRESSION * f64::from(ATTACHMENT_SIZE));
    say(&format!("{rate:.2} attachments a second for {minutes} min"));

    centers.slow(THIN_LINK)?;
    let ports = [build.servers[0].target.smtp];
    let arguments = format!("--rate {rate} --duration {minutes}m --connections {SENDERS}");
    let small = small_stream.start(&ports, SMALL_MAIL)?;
    let large = large_stream.start(&ports, &attachments(&arguments))?;
    let watch = follow(build, minutes)?;

    // The exit code is ignored: `status` fails whenever something needs attention.
    let status = build.nodes.command(0, &["status"])?.output()?.stdout;
    let status = String::from_utf8_lossy(&status);
    say(&format!("$ cassmail status\n{status}"));

    let large = large.report(RUN_TIMEOUT)?;
    let small = small.finish(RUN_TIMEOUT)?;
    let deferred = deferrals([&large, &small]);

    say("healing on a free link");
    let freed_at = clock::now();
    centers.heal()?;
    let seconds_to_heal = freed_at.elapsed().as_secs();

    centers.cut()?;
    let broken = large_stream.count_broken()? + small_stream.count_broken()?;
    report.fail_if(
        broken > 0,
        build.name,
        format!("{broken} mails were not whole in dc2"),
    );

    let changes = watch.degraded.map(|changes| changes.0.to_string());
    let says_why = if status.contains("the link to dc2 is full") {
        "yes"
    } else {
        "no"
    };
    let seconds = |milliseconds: f64| format!("{:.1}", milliseconds / 1e3);
    let mut table = Table::new(&[&format!("overload for {minutes} min"), "measured"]);
    for (label, cell) in [
        ("attachments accepted", large.count("mails").to_string()),
        (
            "not sent, since all senders waited",
            large.number("missed").to_string(),
        ),
        ("deferred", deferred.to_string()),
        ("slowest 250, s", seconds(large.latency("mail", "max"))),
        ("small: p99 s", seconds(small.latency("mail", "p99"))),
        ("longest wait for the link, s", watch.max_wait()),
        (
            "changes of degraded: loaded node, other, dc2",
            changes.join(", "),
        ),
        ("changes of link full", watch.link_full.0.to_string()),
        ("status says that the link is full", says_why.into()),
        (
            "healed on a free link after, s",
            seconds_to_heal.to_string(),
        ),
        ("not whole in dc2", broken.to_string()),
    ] {
        table.row(vec![label.into(), cell]);
    }
    report.tables.push(table);
    Ok(())
}

/// Watches the servers, and prints each change of their states.
fn follow(build: &Contestant, minutes: u32) -> Result<Watch> {
    let began_at = clock::now();
    let mut watch = Watch::default();
    while began_at.elapsed() < Duration::from_mins(minutes.into()) {
        let before = watch.degraded.map(Changes::is_set);
        watch.sample(build)?;
        let after = watch.degraded.map(Changes::is_set);
        let second = began_at.elapsed().as_secs();
        if after != before {
            say(&format!("degraded after {second} s: {after:?}"));
        }
    }
    Ok(watch)
}
