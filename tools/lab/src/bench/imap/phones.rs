//! Phones of different accounts wait in IDLE while mail arrives. After a restart of the server, all
//! of them return at once, while more mail arrives.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use cassmail_testbed::{ImapConnection, Wait, Wire};
use xtask::command::{output, say};

use super::server::{announced_count, imap_settings, log_in_over};
use super::{Bench, PartReport};
use crate::bench::cassmail::{Cassmail, Installation, Ports, RunningServer};
use crate::bench::clock;
use crate::bench::generator::{Load, PASSWORD, RunningLoad};
use crate::bench::measure::RUN_TIMEOUT;
use crate::bench::people::{accounts, address, write_passwords};
use crate::bench::place::{Place, free_ports};
use crate::bench::process::raise_open_files;
use crate::bench::report::{Table, real};

/// Phones behind one address. These addresses are not exempt from limits.
const PHONES_PER_OFFICE: u32 = 200;

/// Mails per second.
const RATE: u32 = 300;

/// A phone that was refused or cut off tries again after at most this time, and this often.
const MAX_RETRY_DELAY_MS: u32 = 10_000;
const MAX_ATTEMPTS: u32 = 100;

/// Longer than the server is silent in IDLE.
const READ_TIMEOUT: Duration = Duration::from_mins(5);

const STACK_SIZE: usize = 512 * 1024;

/// Lines for the section `limits`, and hashes that are quick to create. Logins are checked with the
/// keys of SCRAM, which keep their usual cost.
const SETTINGS: &str = "connections = 30000\n[login]\nmemory = \"8 KiB\"\niterations = 1\n";

/// What all phones have experienced.
#[derive(Default)]
struct Tally {
    /// How often a phone has begun to idle.
    sessions: AtomicU32,
    /// Attempts that ended before that.
    failures: AtomicU32,
    /// The mails that phones were told of.
    announced: AtomicU32,
}

struct Phone {
    number: u32,
    port: u16,
    /// The number of mails that it was told of.
    known: u32,
    tally: Arc<Tally>,
}

pub(super) fn measure(bench: &Bench, place: &Place) -> Result<PartReport> {
    let count = bench.options.accounts.unwrap_or(bench.scaled(10_000));
    let [smtp, pop3, imaps] = free_ports()?;
    let installation = Installation {
        name: "cassmail",
        store: "embedded",
        accounts: Vec::new(),
        ports: Ports { smtp, pop3 },
        more: &format!("{SETTINGS}{}", imap_settings(&bench.certificate, imaps)),
    };
    let cassmail = Cassmail::install_as(place, installation)?;
    let server = start_with_accounts(&cassmail, place, count)?;
    let memory_before = server.process.resident()?;

    say("connecting");
    let tally = start_phones(imaps, count)?;
    wait_for(&tally.sessions, count, "phones idle")?;

    say("delivering");
    let before_restart = deliver_to_all(bench, &server, count)?.load(RUN_TIMEOUT)?;
    wait_for(&tally.announced, count, "mails were announced")?;
    let memory = server.process.resident()?.saturating_sub(memory_before);

    say("restarting");
    server.stop()?;
    let server = cassmail.start()?;
    tally.failures.store(0, Ordering::Relaxed);

    let started_at = clock::now();
    let deliveries = deliver_to_all(bench, &server, count)?;
    wait_for(&tally.sessions, 2 * count, "sessions have begun")?;
    let return_time = clock::now() - started_at;
    let after_restart = deliveries.load(RUN_TIMEOUT)?;
    wait_for(&tally.announced, 2 * count, "mails were announced")?;

    let mut table = Table::new(&["what", "measured"]);
    let mut row = |what: &str, measured| table.row(vec![what.to_owned(), measured]);
    let p99 = |load: &Load| format!("{:.0} ms", load.latency("mail", "p99"));
    let kibibytes = real(memory) / 1024.0 / f64::from(count);
    row("memory for each phone", format!("{kibibytes:.0} KiB"));
    row(
        "CPU for a mail and its announcement",
        format!("{:.2} ms", before_restart.cpu_per("mails")),
    );
    row("delivery, p99", p99(&before_restart));
    row(
        "after the restart: all phones idle within",
        format!("{:.0} s", return_time.as_secs_f64()),
    );
    row(
        "attempts that had to be repeated",
        tally.failures.load(Ordering::Relaxed).to_string(),
    );
    row("delivery meanwhile, p99", p99(&after_restart));

    Ok(PartReport {
        tables: vec![table],
        note: format!("{count} phones."),
    })
}

/// The server is started again, so that it holds nothing of the import.
fn start_with_accounts(cassmail: &Cassmail, place: &Place, count: u32) -> Result<RunningServer> {
    say(&format!("hashing {count} passwords"));
    let server = cassmail.start_first()?;
    let file = place.path().join("accounts.csv");
    let file = write_passwords(&file, (1..=count).map(address), PASSWORD)?;
    output(cassmail.command(&["account", "import", &file]))?;

    server.stop()?;
    cassmail.start()
}

fn start_phones(port: u16, count: u32) -> Result<Arc<Tally>> {
    raise_open_files()?;

    let tally = Arc::default();
    for number in 1..=count {
        let phone = Phone {
            number,
            port,
            known: 0,
            tally: Arc::clone(&tally),
        };
        let builder = thread::Builder::new().stack_size(STACK_SIZE);
        builder.spawn(move || phone.run())?;
    }
    Ok(tally)
}

/// Begins to deliver one mail to each account.
fn deliver_to_all(bench: &Bench, server: &RunningServer, count: u32) -> Result<RunningLoad> {
    let to = accounts(&(1..=count));
    let words = format!("--to {to} --size spec --count {count} --rate {RATE} --connections 64");
    let smtp = [server.target.smtp];
    bench.generator.start_delivery(&smtp, &words)
}

fn wait_for(counter: &AtomicU32, expected: u32, what: &str) -> Result<()> {
    let count = || counter.load(Ordering::Relaxed);
    let is_reached = Wait::up_to(RUN_TIMEOUT).is_met(|| count() >= expected);
    ensure!(is_reached, "only {} of {expected} {what}", count());
    Ok(())
}

impl Phone {
    /// Stays connected until the server stops after the second mail.
    fn run(mut self) {
        for attempt in 1..=MAX_ATTEMPTS {
            match self.connect() {
                Ok(mut session) => {
                    self.tally.sessions.fetch_add(1, Ordering::Relaxed);
                    while let Ok(response) = session.response() {
                        self.note(&[response]);
                    }
                }
                Err(_) => _ = self.tally.failures.fetch_add(1, Ordering::Relaxed),
            }
            if self.known == 2 {
                return;
            }

            let delay_ms = (self.number + attempt) * 7919 % MAX_RETRY_DELAY_MS;
            thread::sleep(Duration::from_millis(delay_ms.into()));
        }
    }

    fn connect(&mut self) -> io::Result<ImapConnection> {
        let office = (self.number - 1) / PHONES_PER_OFFICE;
        let source = Ipv4Addr::from_bits(Ipv4Addr::new(127, 1, 0, 1).to_bits() + office);
        let wire = Wire::connect_from(source, self.port)?;
        wire.read_within(READ_TIMEOUT)?;

        let mut session = log_in_over(wire, &address(self.number))?;
        let mut responses = session.command("SELECT INBOX")?;
        responses.extend(session.begin_idle()?);
        self.note(&responses);
        Ok(session)
    }

    fn note(&mut self, responses: &[Vec<u8>]) {
        let count = announced_count(responses).unwrap_or(self.known);
        let new = count.saturating_sub(std::mem::replace(&mut self.known, count));
        self.tally.announced.fetch_add(new, Ordering::Relaxed);
    }
}
