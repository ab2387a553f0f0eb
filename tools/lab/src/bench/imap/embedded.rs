//! Compares the operations on the embedded store with those of Dovecot.

use anyhow::Result;

use super::comparison::{Comparison, Subject};
use super::operations::USER;
use super::server::EmbeddedServer;
use super::{Bench, PartReport};
use crate::bench::place::Place;

pub(super) fn measure_usual_folder(bench: &Bench, place: &Place) -> Result<PartReport> {
    measure(bench, place, bench.scaled(10_000))
}

pub(super) fn measure_large_folder(bench: &Bench, place: &Place) -> Result<PartReport> {
    measure(bench, place, bench.scaled(100_000))
}

fn measure(bench: &Bench, place: &Place, messages: u32) -> Result<PartReport> {
    let EmbeddedServer { cassmail, imaps } = EmbeddedServer::install(bench, place, &[USER])?;
    let server = cassmail.start_first()?;
    let comparison = Comparison::fill(bench, place, &server, imaps, messages)?;

    server.stop()?;
    let server = cassmail.start()?;
    let subject = Subject {
        port: imaps,
        processes: vec![server.process.id()],
        nodes: None,
    };
    let mut report = comparison.measure(place, subject)?;

    let peak = server.process.peak()? >> 20;
    report.note = format!("{} cassmail took at most {peak} MiB.", report.note);
    Ok(report)
}
