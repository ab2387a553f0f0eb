//! How long deliveries and NOOPs take while other users search and move much mail.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use xtask::command::say;

use super::server::{EmbeddedServer, announced_count, open_inbox};
use super::{Bench, PartReport};
use crate::bench::clock;
use crate::bench::generator::{Load, MeasuredPort};
use crate::bench::measure::RUN_TIMEOUT;
use crate::bench::place::Place;
use crate::bench::report::{Table, median, real};

const SEARCHER: &str = "searcher@example.org";
const MOVER: &str = "mover@example.org";
const READER: &str = "reader@example.org";

/// Deliveries per second, and about as many NOOPs.
const RATE: u32 = 100;

/// The servers and users of a measurement.
struct Scene<'b> {
    bench: &'b Bench<'b>,
    smtp: MeasuredPort,
    imaps: u16,
}

/// What the reader has experienced.
struct Latencies {
    deliveries: Load,
    noops_ms: Vec<f64>,
}

pub(super) fn measure(bench: &Bench, place: &Place) -> Result<PartReport> {
    let users = [SEARCHER, MOVER, READER];
    let EmbeddedServer { cassmail, imaps } = EmbeddedServer::install(bench, place, &users)?;
    let server = cassmail.start_first()?;
    let scene = Scene {
        bench,
        smtp: server.target.smtp,
        imaps,
    };

    say("delivering");
    let searched = scene.fill(SEARCHER, bench.scaled(90_000))?;
    let moved = bench.scaled(10_000);
    scene.fill(MOVER, moved)?;
    rustix::fs::sync();

    say("measuring");
    let alone = scene.serve_reader()?;
    let is_over = AtomicBool::new(false);
    let (beside, searches, moves) = thread::scope(|scope| {
        let searches = scope.spawn(|| search_until(imaps, &is_over));
        let moves = scope.spawn(|| move_until(imaps, moved, &is_over));
        let latencies = scene.serve_reader();
        is_over.store(true, Ordering::Relaxed);
        anyhow::Ok((latencies?, join(searches)?, join(moves)?))
    })?;

    let mut table = Table::new(&["ms", "delivery: p50", "p99", "NOOP: p50", "p99"]);
    table.row(alone.cells("alone"));
    table.row(beside.cells("beside SEARCH and MOVE"));

    let seconds = |times: Vec<Duration>| median(times.iter().map(Duration::as_secs_f64));
    let note = format!(
        "A search of {:.1} GB took {:.1} s, and a MOVE of {moved} messages {:.1} s.",
        searched / 1e9,
        seconds(searches).unwrap_or_default(),
        seconds(moves).unwrap_or_default(),
    );
    Ok(PartReport {
        tables: vec![table],
        note,
    })
}

impl Scene<'_> {
    /// Delivers text of real sizes, gives it UIDs, and returns its size in bytes.
    fn fill(&self, user: &str, count: u32) -> Result<f64> {
        let words = format!("--to {user} --size spec --count {count} --connections 32");
        let generator = &self.bench.generator;
        let load = generator.deliver(&[self.smtp], &words, RUN_TIMEOUT)?;

        open_inbox(self.imaps, user)?;
        Ok(real(load.count("octets")))
    }

    fn serve_reader(&self) -> Result<Latencies> {
        let mut session = open_inbox(self.imaps, READER)?;
        let seconds = if self.bench.options.quick { 2 } else { 20 };
        let words = format!(
            "--to {READER} --size spec --rate {RATE} --duration {seconds} --connections 32"
        );
        let deliveries = self.bench.generator.start_delivery(&[self.smtp], &words)?;

        let mut noops_ms = Vec::new();
        let end = clock::now() + Duration::from_secs(seconds);
        while clock::now() < end {
            let time = timed(|| Ok(session.command("NOOP").map(drop)?))?;
            noops_ms.push(time.as_secs_f64() * 1e3);
            thread::sleep(Duration::from_secs(1) / RATE);
        }

        noops_ms.sort_by(f64::total_cmp);
        Ok(Latencies {
            deliveries: deliveries.load(RUN_TIMEOUT)?,
            noops_ms,
        })
    }
}

impl Latencies {
    fn cells(&self, name: &str) -> Vec<String> {
        let of_noops = |percent: usize| self.noops_ms[self.noops_ms.len() * percent / 100];
        let figures = [
            self.deliveries.latency("mail", "p50"),
            self.deliveries.latency("mail", "p99"),
            of_noops(50),
            of_noops(99),
        ];

        let mut cells = vec![name.to_owned()];
        cells.extend(figures.map(|figure| format!("{figure:.1}")));
        cells
    }
}

/// Searches all bodies again and again, and returns the time of each search.
fn search_until(imaps: u16, is_over: &AtomicBool) -> Result<Vec<Duration>> {
    let mut session = open_inbox(imaps, SEARCHER)?;
    let mut times = Vec::new();
    while !is_over.load(Ordering::Relaxed) {
        times.push(timed(|| {
            let answer = session.command("SEARCH BODY 0marmalade0")?;
            ensure!(answer.contains(&b"* SEARCH\r\n".to_vec()), "a false match");
            Ok(())
        })?);
    }
    Ok(times)
}

/// Moves all messages to another folder and back, and returns the time of each MOVE.
fn move_until(imaps: u16, messages: u32, is_over: &AtomicBool) -> Result<Vec<Duration>> {
    let mut session = open_inbox(imaps, MOVER)?;
    let mut times = Vec::new();
    for target in ["Archive", "INBOX"].iter().cycle() {
        times.push(timed(|| {
            Ok(session.command(format!("MOVE 1:* {target}")).map(drop)?)
        })?);

        let count = announced_count(&session.command(format!("SELECT {target}"))?);
        ensure!(count == Some(messages), "{target} has {count:?}");
        if is_over.load(Ordering::Relaxed) {
            break;
        }
    }
    Ok(times)
}

fn timed(work: impl FnOnce() -> Result<()>) -> Result<Duration> {
    let began_at = clock::now();
    work()?;
    Ok(clock::now() - began_at)
}

fn join<T>(user: ScopedJoinHandle<'_, Result<T>>) -> Result<T> {
    user.join().map_err(|_| anyhow!("a user has panicked"))?
}
