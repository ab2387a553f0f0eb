//! Passes each limit of IMAP, on a server with the default settings and a cap on its memory.

mod commands;
mod connections;
mod mailboxes;

use std::cell::{Cell, RefCell};
use std::io;
use std::net::Ipv4Addr;
use std::ops::{Range, RangeInclusive};

use anyhow::{Context as _, Result, bail, ensure};
use cassmail_testbed::{ImapConnection, Wire};
use rustix::process::{Resource, Rlimit, prlimit};
use xtask::command::say;

use super::{Bench, PartReport};
use crate::bench::cassmail::{Cassmail, Installation, Ports, RunningServer};
use crate::bench::clock;
use crate::bench::generator::PASSWORD;
use crate::bench::measure::RUN_TIMEOUT;
use crate::bench::people::address;
use crate::bench::place::{Place, free_ports};
use crate::bench::process::raise_open_files;
use crate::bench::report::Table;

/// The cap on all writable memory of the server, also on what it has only reserved. Beyond it, an
/// allocation fails and the server ends.
const MEMORY_CAP: u64 = 1024 * 1024 * 1024;

const ACCOUNTS: u32 = 12;

/// Longer answers are cut in the table.
const MAX_ANSWER_LENGTH: usize = 72;

/// A server, and what it has answered so far.
struct Scene<'t> {
    cassmail: Cassmail,
    server: RunningServer,
    imap: u16,
    metrics: u16,
    sources: Cell<u32>,
    table: &'t RefCell<Table>,
}

/// The result of one try: nothing, or the text of a refusal.
type Attempt = io::Result<Result<(), String>>;

pub(super) fn measure(bench: &Bench, place: &Place) -> Result<PartReport> {
    raise_open_files()?;
    let table = RefCell::new(Table::new(&["limit", "answer", "ms"]));
    let scene = Scene::start(place, "cassmail", "", &table)?;

    commands::pass_all(&scene)?;
    mailboxes::pass_small_ones(&scene)?;
    if !bench.options.quick {
        connections::pass_all(&scene)?;
        mailboxes::pass_large_ones(&scene)?;
    }

    let words = format!("--to {} --count 10", address(ACCOUNTS));
    let smtp = [scene.server.target.smtp];
    bench.generator.deliver(&smtp, &words, RUN_TIMEOUT)?;
    let peak = scene.server.process.peak()?;
    drop(scene);

    // Deliveries stop at this much free space, and copies at twice as much.
    let disk = rustix::fs::statvfs(place.path())?;
    let low_water = (disk.f_bavail * disk.f_frsize * 2 / 3) >> 20;
    let settings = format!("[store.embedded]\nlow_water = \"{low_water} MiB\"\n");
    mailboxes::pass_disk_space(&Scene::start(place, "nearly-full", &settings, &table)?)?;

    let note = format!(
        "With a cap of {} MiB, cassmail took at most {} MiB.",
        MEMORY_CAP >> 20,
        peak >> 20
    );
    Ok(PartReport {
        tables: vec![table.into_inner()],
        note,
    })
}

impl<'t> Scene<'t> {
    fn start(place: &Place, name: &str, settings: &str, table: &'t RefCell<Table>) -> Result<Self> {
        let [smtp, pop3, imap, metrics] = free_ports()?;
        let more = format!(
            "[[listener]]\nname = \"imap\"\nrole = \"imap\"\naddresses = [\"127.0.0.1:{imap}\"]\n\
             [admin]\nmetrics_listen = \"127.0.0.1:{metrics}\"\n\
             [imap]\nenabled = true\nclear_text_login = true\n{settings}"
        );
        let installation = Installation {
            name,
            store: "embedded",
            accounts: (1..=ACCOUNTS).map(address).collect(),
            ports: Ports { smtp, pop3 },
            more: &more,
        };
        let cassmail = Cassmail::install_as(place, installation)?;
        let server = cassmail.start_first()?;

        let cap = Rlimit {
            current: Some(MEMORY_CAP),
            maximum: Some(MEMORY_CAP),
        };
        prlimit(Some(server.process.pid()), Resource::Data, cap)?;
        Ok(Self {
            cassmail,
            server,
            imap,
            metrics,
            sources: Cell::new(0),
            table,
        })
    }

    /// An address that is not exempt from limits, and has not been used.
    fn new_source(&self) -> Ipv4Addr {
        self.sources.update(|count| count + 1);
        Ipv4Addr::from_bits(Ipv4Addr::new(127, 1, 0, 0).to_bits() + self.sources.get())
    }

    fn wire(&self, source: Ipv4Addr) -> io::Result<Wire> {
        Wire::connect_from(source, self.imap)
    }

    fn connect(&self) -> io::Result<ImapConnection> {
        ImapConnection::greeted(self.wire(self.new_source())?)
    }

    fn log_in(&self, user: u32) -> io::Result<ImapConnection> {
        let mut session = self.connect()?;
        session.command(login_command(user))?;
        Ok(session)
    }

    /// Expects that a command is refused with these words.
    fn refuse(
        &self,
        limit: &str,
        words: &str,
        session: &mut ImapConnection,
        command: &str,
    ) -> Result<()> {
        self.pass(limit, words, 0..=0, |_| attempt(session, command))
    }

    /// Tries with 0, 1 and so on. One of the tries in `expected` has to be the first that is
    /// refused, and with these words.
    fn pass(
        &self,
        limit: &str,
        words: &str,
        expected: RangeInclusive<u32>,
        mut attempt: impl FnMut(u32) -> Attempt,
    ) -> Result<()> {
        say(limit);
        for number in 0..=*expected.end() {
            let began_at = clock::now();
            let Err(answer) = attempt(number).context(limit.to_owned())? else {
                continue;
            };
            let time = clock::now() - began_at;

            let is_expected = expected.contains(&number) && answer.contains(words);
            ensure!(is_expected, "{limit}, try {number}: {answer}");
            let answer = answer.trim_end_matches("\\r\\n");
            self.table.borrow_mut().row(vec![
                limit.to_owned(),
                format!("`{answer:.MAX_ANSWER_LENGTH$}`"),
                format!("{:.1}", time.as_secs_f64() * 1e3),
            ]);
            return Ok(());
        }
        bail!("{limit}: nothing was refused")
    }
}

fn attempt(session: &mut ImapConnection, command: &str) -> Attempt {
    Ok(session.try_command(command)?.map(drop))
}

fn login_command(user: u32) -> String {
    format!("LOGIN {} {PASSWORD}", address(user))
}

fn append_command(folder: &str, text: &str) -> String {
    format!("APPEND {folder} {{{}+}}\r\n{text}", text.len())
}

/// Words such as `a0 a1 a2`.
fn numbered(prefix: &str, numbers: Range<u32>) -> String {
    let words: Vec<_> = numbers.map(|number| format!("{prefix}{number}")).collect();
    words.join(" ")
}
