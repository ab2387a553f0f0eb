//! What erasure writes on the embedded store when one in a thousand old messages is removed.

use std::fs;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use anyhow::{Context as _, Result};
use xtask::command::{output, say};

use super::operations::USER;
use super::server::{EmbeddedServer, open_inbox};
use super::{Bench, PartReport};
use crate::bench::measure::RUN_TIMEOUT;
use crate::bench::place::Place;
use crate::bench::report::{Table, real};

const WEEKS: u32 = 4;

pub(super) fn measure(bench: &Bench, place: &Place) -> Result<PartReport> {
    let EmbeddedServer { cassmail, imaps } = EmbeddedServer::install(bench, place, &[USER])?;
    let server = cassmail.start_first()?;

    let messages = bench.scaled(50_000);
    let words = format!("--to {USER} --size spec --count {messages} --connections 32");
    let smtp = [server.target.smtp];
    let load = bench.generator.deliver(&smtp, &words, RUN_TIMEOUT)?;
    let size = real(load.count("octets"));
    let mut session = open_inbox(imaps, USER)?;

    let mut table = Table::new(&["week", "written, % of the mail"]);
    for week in 1..=WEEKS {
        say(&format!("week {week}"));
        for removal in 0..messages.div_ceil(1000) {
            let random = BuildHasherDefault::<DefaultHasher>::new().hash_one([week, removal]);
            let uid = random % u64::from(messages) + 1;
            session.command(format!("UID STORE {uid} +FLAGS (\\Deleted)"))?;
        }
        session.command("EXPUNGE")?;

        let before = written_bytes(server.process.id())?;
        output(cassmail.command(&["store", "erase"]))?;
        let written = written_bytes(server.process.id())? - before;

        let percent = 100.0 * real(written) / size;
        table.row(vec![week.to_string(), format!("{percent:.0}")]);
    }

    Ok(PartReport {
        tables: vec![table],
        note: format!("{messages} messages of {:.1} GB.", size / 1e9),
    })
}

/// The bytes that a process has written so far, also to its index and its log. proc_pid_io(5).
fn written_bytes(process: u32) -> Result<u64> {
    let counters = fs::read_to_string(format!("/proc/{process}/io"))?;
    let mut lines = counters.lines();
    let written = lines.find_map(|line| line.strip_prefix("wchar: "));
    Ok(written.context("no count of written bytes")?.parse()?)
}
