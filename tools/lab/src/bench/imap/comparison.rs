//! Runs all operations on cassmail and on Dovecot in turns, and compares their CPU time.

use std::path::PathBuf;
use std::thread;

use anyhow::{Result, anyhow};
use xtask::command::say;

use super::operations::{Inbox, Operation, Turn, USER};
use super::{Bench, PartReport};
use crate::bench::cassmail::RunningServer;
use crate::bench::cluster::Nodes;
use crate::bench::cpu_meter::CpuMeter;
use crate::bench::peers::Peer;
use crate::bench::place::Place;
use crate::bench::report::{Table, median, real};

/// One of the servers.
pub(super) struct Subject<'a> {
    pub(super) port: u16,
    /// The processes whose CPU time counts, with their descendants.
    pub(super) processes: Vec<u32>,
    /// Set if the requests to Cassandra are counted.
    pub(super) nodes: Option<&'a Nodes>,
}

/// Two mailboxes with the same messages.
pub(super) struct Comparison<'b> {
    bench: &'b Bench<'b>,
    messages: u32,
    dovecot_mail: PathBuf,
}

/// The cost of running an operation once.
#[derive(Debug, Clone, Copy)]
struct Cost {
    cpu_ms: f64,
    requests: f64,
}

/// The costs of one operation on one server: of its first run, and in each later round.
struct Costs {
    first: Cost,
    later: Vec<Cost>,
}

impl<'b> Comparison<'b> {
    /// Stores the messages in cassmail, which has this port for IMAP, and in a Dovecot that is
    /// stopped afterwards.
    pub(super) fn fill(
        bench: &'b Bench,
        place: &Place,
        cassmail: &RunningServer,
        port: u16,
        messages: u32,
    ) -> Result<Self> {
        let comparison = Self {
            bench,
            messages,
            dovecot_mail: place.folder("mdbox")?,
        };

        say(&format!("storing {messages} messages"));
        let dovecot_place = place.another()?;
        let dovecot = comparison.start_dovecot(&dovecot_place)?;
        let peer_inbox = dovecot
            .as_ref()
            .map(|peer| comparison.inbox(peer.measured_port().port));

        let peer_upload = thread::spawn(move || peer_inbox.map_or(Ok(()), Inbox::fill_by_imap));
        comparison
            .inbox(port)
            .fill_by_smtp(cassmail.target.smtp.port)?;
        let joined = peer_upload.join();
        joined.map_err(|_| anyhow!("the upload to Dovecot has panicked"))??;
        Ok(comparison)
    }

    /// Measures a cassmail that has just started, beside a Dovecot that has, too.
    pub(super) fn measure(&self, place: &Place, cassmail: Subject) -> Result<PartReport> {
        let dovecot_place = place.another()?;
        let dovecot = self.start_dovecot(&dovecot_place)?;
        let has_requests = cassmail.nodes.is_some();

        let mut subjects = vec![cassmail];
        subjects.extend(dovecot.iter().map(|peer| Subject {
            port: peer.measured_port().port,
            processes: vec![peer.measured_port().process],
            nodes: None,
        }));

        let mut rows = Vec::new();
        for operation in Operation::ALL {
            say(operation.name());
            rows.push((operation, self.costs(operation, &subjects)?));
        }

        let table = table(&rows);
        let unused: &[&str] = if has_requests { &[] } else { &REQUEST_COLUMNS };
        let peer = dovecot.map_or_default(|peer| format!(" Peer: {}.", peer.version));
        Ok(PartReport {
            tables: vec![table.without(unused)],
            note: format!("{} messages.{peer}", self.messages),
        })
    }

    fn start_dovecot(&self, place: &Place) -> Result<Option<Peer>> {
        let Bench {
            options,
            certificate,
            ..
        } = self.bench;
        Peer::imap_server(options, place, &self.dovecot_mail, USER, certificate)
    }

    fn inbox(&self, port: u16) -> Inbox {
        Inbox {
            port,
            messages: self.messages,
            selection: self.bench.scaled(1000),
        }
    }

    /// The costs on each server.
    fn costs(&self, operation: Operation, subjects: &[Subject]) -> Result<Vec<Costs>> {
        let mut all_costs = Vec::new();
        for subject in subjects {
            all_costs.push(Costs {
                first: self.turn(operation, subject, 1)?,
                later: Vec::new(),
            });
        }

        let repetitions = self.bench.scaled(operation.repetitions()).max(1);
        for _ in 0..self.bench.rounds() {
            for (subject, costs) in subjects.iter().zip(&mut all_costs) {
                costs
                    .later
                    .push(self.turn(operation, subject, repetitions)?);
            }
        }
        Ok(all_costs)
    }

    fn turn(&self, operation: Operation, subject: &Subject, repetitions: u32) -> Result<Cost> {
        let mut turn = Turn::prepare(operation, self.inbox(subject.port), repetitions)?;

        let requests_before = subject.requests()?;
        let meter = CpuMeter::start(&subject.processes);
        turn.run()?;
        let cpu = meter.finish();
        let requests = subject.requests()? - requests_before;

        turn.finish()?;
        Ok(Cost {
            cpu_ms: cpu.as_secs_f64() * 1e3 / f64::from(repetitions),
            requests: requests / f64::from(repetitions),
        })
    }
}

impl Subject<'_> {
    fn requests(&self) -> Result<f64> {
        let count = |nodes: &Nodes| nodes.metric(0, "cassmail_store_requests_total");
        self.nodes.map_or(Ok(0.0), count)
    }
}

impl Costs {
    fn later_median(&self, figure: fn(&Cost) -> f64) -> f64 {
        median(self.later.iter().map(figure)).unwrap_or_default()
    }

    /// The median of the ratios of all later rounds.
    fn times(&self, other: &Self) -> Option<f64> {
        let pairs = self.later.iter().zip(&other.later);
        median(pairs.map(|(own, other)| own.cpu_ms / other.cpu_ms))
    }
}

const REQUEST_COLUMNS: [&str; 2] = ["requests: first", "requests: later"];

/// `rows` have the costs of cassmail, and those of Dovecot if it has run.
fn table(rows: &[(Operation, Vec<Costs>)]) -> Table {
    let cpu_columns = [
        "CPU ms",
        "first: cassmail",
        "Dovecot",
        "later: cassmail",
        "Dovecot",
        "times",
    ];
    let mut table = Table::new(&[&cpu_columns[..], &REQUEST_COLUMNS].concat());

    let mut logarithms = Vec::new();
    for (operation, costs) in rows {
        let own = &costs[0];
        let peer = costs.get(1);
        let times = peer.and_then(|peer| peer.times(own));
        logarithms.extend(times.map(f64::ln));

        table.row(vec![
            operation.name().to_owned(),
            rounded(own.first.cpu_ms),
            peer.map_or_default(|peer| rounded(peer.first.cpu_ms)),
            rounded(own.later_median(|cost| cost.cpu_ms)),
            peer.map_or_default(|peer| rounded(peer.later_median(|cost| cost.cpu_ms))),
            times.map_or_default(|times| format!("{times:.2}")),
            format!("{:.0}", own.first.requests),
            format!("{:.0}", own.later_median(|cost| cost.requests)),
        ]);
    }

    if !logarithms.is_empty() {
        let mean = logarithms.iter().sum::<f64>() / real(logarithms.len() as u64);
        let mut cells = vec![String::new(); cpu_columns.len() + REQUEST_COLUMNS.len()];
        "geometric mean".clone_into(&mut cells[0]);
        cells[cpu_columns.len() - 1] = format!("{:.2}", mean.exp());
        table.row(cells);
    }
    table
}

/// About three digits.
fn rounded(figure: f64) -> String {
    let decimals = [100.0, 10.0, 1.0].iter().filter(|&&bound| figure < bound);
    format!("{figure:.*}", decimals.count())
}
