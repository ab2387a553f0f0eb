//! Measures mail to other servers, beside Postfix, which relays the same mail to the same server.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use xtask::command::say;

use super::cassmail::{Cassmail, Installation, Ports, RunningServer};
use super::certificate::Certificate;
use super::generator::{Generator, Load, MeasuredPort, RunningLoad, USERS};
use super::machine::MachineInfo;
use super::options::Options;
use super::peers::Peer;
use super::place::{Place, free_ports};
use super::receiver::{Arrivals, Manners, Receiver};
use super::report::{DETAILS, Table, median, save};
use super::smarthost::{self, Smarthost};
use super::spread::Spread;
use super::summary::{self, Figure, Quantity};

const RELAY_WAITING: Quantity = Quantity::new("CPU per local mail, full / empty queue", "times", 3);
const RELAY_ALL_DUE: Quantity = Quantity::new(
    "local mails/s after a start, empty / full queue",
    "times",
    3,
);
const RELAY_MEMORY: Quantity =
    Quantity::new("extra memory of a full queue", "MiB", 1).at_most(summary::MAX_MEMORY_MIB);

const RUN_TIMEOUT: Duration = Duration::from_mins(10);
const FIVE_USERS: &str = "user{n}@example.org --users 5";

/// Mail for other servers is accepted and not sent.
const HOLD: (&str, &str) = ("CASSMAIL_OUTBOUND__MODE", "hold");

/// The amount of work.
#[derive(Debug, Clone, Copy)]
struct RelayWorkload {
    rounds: u32,
    /// Messages that are relayed as fast as they are accepted.
    many: u32,
    /// Messages that are sent one after the other, each to an empty queue.
    single: u32,
    /// Messages that wait while others are delivered.
    waiting: u32,
    /// Starts of each server with local deliveries right afterwards.
    starts: u32,
    /// Seconds of local deliveries.
    seconds: u32,
}

const WHOLE: RelayWorkload = RelayWorkload {
    rounds: 3,
    many: 20_000,
    single: 500,
    waiting: 100_000,
    starts: 7,
    seconds: 5,
};
const QUICK: RelayWorkload = RelayWorkload {
    rounds: 1,
    many: 1_000,
    single: 50,
    waiting: 2_000,
    starts: 2,
    seconds: 2,
};

/// An installation of cassmail with a port for its users.
struct RelayInstallation {
    cassmail: Cassmail,
    submissions: u16,
}

/// A server that relays mail, and how users send to it.
struct Relay {
    port: MeasuredPort,
    /// Arguments of the generator.
    login: String,
}

/// The figures of one server in one round.
struct RelayRound {
    many: Load,
    /// The median time from the 250 to the MAIL at the next server, in milliseconds.
    onward: f64,
}

/// Local deliveries in one round.
struct LocalRound {
    empty: Load,
    waiting: Load,
}

/// Local deliveries to a server with an empty queue, and to one with a full queue.
struct LocalResults {
    /// To one server at a time, right after its start. Entries of the queue are due.
    started: Vec<LocalRound>,
    /// To both at once.
    rounds: Vec<LocalRound>,
    /// The additional memory of the server with the full queue, in MiB.
    memory: f64,
}

/// All figures.
struct OutboundResults {
    cassmail: Vec<RelayRound>,
    postfix: Vec<RelayRound>,
    local: LocalResults,
}

/// Measures, prints the tables, and fails if memory is not bounded.
pub(super) fn run(options: &Options) -> Result<()> {
    let mut workload = if options.quick { QUICK } else { WHOLE };
    workload.rounds = options.rounds.unwrap_or(workload.rounds);
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    let benchmark = RelayBenchmark {
        generator: Generator::new(&place)?,
        receiver: Receiver::start(Manners::Obliging),
        place: &place,
        workload,
    };
    let certificate = Certificate::create(place.path());
    let next = benchmark.receiver.port();
    let relaying = RelayInstallation::create(&place, "relaying", next, &certificate, options)?;
    let server = relaying.cassmail.start_first()?;
    let peer = Peer::relay(options, &place, next, &certificate)?;
    let version = peer.as_ref().map(|peer| peer.version.clone());
    let (cassmail, postfix) = benchmark.relay_all(&relaying.relay(&server), peer.as_ref())?;
    drop(peer);
    server.stop()?;
    // No server listens there, so all mail for other servers waits.
    let [closed] = free_ports()?;
    let install = |name| RelayInstallation::create(&place, name, closed, &certificate, options);
    let local = benchmark.deliver_all(&install("empty")?, &install("full")?)?;

    let figures = OutboundResults {
        cassmail,
        postfix,
        local,
    };
    let lines = figures.lines();
    let text = figures.text(&lines, &workload, &machine, version.as_deref(), options);
    say(&format!("\n{text}"));
    let json = json!({
        "store": options.store,
        "quick": options.quick,
        "machine": machine.json(),
        "peer": version,
        "summary": lines.iter().map(Figure::json).collect::<Vec<_>>(),
        "loads": figures.json(),
    });
    save(&place, options, "outbound", &json, &text)?;
    summary::check(&lines)
}

impl RelayInstallation {
    /// Installs a cassmail that sends all mail for other servers to this port of the loopback.
    fn create(
        place: &Place,
        name: &str,
        next: u16,
        certificate: &Certificate,
        options: &Options,
    ) -> Result<Self> {
        let [smtp, pop3, submissions] = free_ports()?;
        let smarthost = Smarthost {
            port: next,
            certificate,
        };
        let installation = Installation {
            name,
            store: &options.store,
            accounts: USERS.map(str::to_owned).to_vec(),
            ports: Ports { smtp, pop3 },
            more: &smarthost.configuration(submissions),
        };
        Ok(Self {
            cassmail: Cassmail::install_as(place, installation)?,
            submissions,
        })
    }

    fn relay(&self, server: &RunningServer) -> Relay {
        Relay {
            port: MeasuredPort {
                port: self.submissions,
                ..server.target.smtp
            },
            login: smarthost::login(USERS[0]),
        }
    }
}

/// What all measurements of relaying share.
struct RelayBenchmark<'a> {
    generator: Generator,
    receiver: Receiver,
    place: &'a Place,
    workload: RelayWorkload,
}

impl RelayBenchmark<'_> {
    /// Both servers relay in turns, so that other work of the machine affects both.
    fn relay_all(
        &self,
        cassmail: &Relay,
        peer: Option<&Peer>,
    ) -> Result<(Vec<RelayRound>, Vec<RelayRound>)> {
        let postfix = peer.map(|peer| Relay {
            port: peer.measured_port(),
            // Postfix relays for the loopback without a login.
            login: format!("--from {} --tls starttls", USERS[0]),
        });
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        let rounds = self.workload.rounds;
        for number in 1..=rounds {
            say(&format!("round {number} of {rounds}: cassmail relays"));
            ours.push(self.relay(cassmail)?);
            if let Some(postfix) = &postfix {
                say(&format!("round {number} of {rounds}: Postfix relays"));
                theirs.push(self.relay(postfix)?);
            }
        }
        Ok((ours, theirs))
    }

    fn relay(&self, relay: &Relay) -> Result<RelayRound> {
        // Processes and connections that exist afterwards do not count.
        self.send(relay, "--connections 32 --count 200")?;
        let words = format!("--connections 32 --count {}", self.workload.many);
        let (many, _) = self.send(relay, &words)?;
        let ledger = self.place.path().join("single.ledger");
        let words = format!(
            "--connections 1 --rate 20 --count {} --ledger {}",
            self.workload.single,
            ledger.display()
        );
        let (_, arrivals) = self.send(relay, &words)?;
        let onward = onward(&ledger, &arrivals)?;
        fs::remove_file(&ledger)?;
        Ok(RelayRound { many, onward })
    }

    /// Sends mail for another server, and waits until it is there.
    fn send(&self, relay: &Relay, words: &str) -> Result<(Load, Arrivals)> {
        let load = self.submit(relay, words)?;
        let arrivals = self.receiver.take(load.count("mails"), RUN_TIMEOUT)?;
        Ok((load, arrivals))
    }

    fn submit(&self, relay: &Relay, words: &str) -> Result<Load> {
        let words = format!(
            "--to ann@far.example --size 10KiB --idle-wait 300 {} {words}",
            relay.login
        );
        self.generator.deliver(&[relay.port], &words, RUN_TIMEOUT)
    }

    /// Local deliveries, to a server with an empty queue and to one whose queue is full.
    fn deliver_all(
        &self,
        empty: &RelayInstallation,
        full: &RelayInstallation,
    ) -> Result<LocalResults> {
        let count = self.workload.waiting;
        empty.cassmail.start_first()?.stop()?;
        full.cassmail.start_first()?.stop()?;
        say(&format!("{count} messages that have to wait"));
        let filled = full.cassmail.start_with(&[HOLD])?;
        let words = format!("--connections 32 --count {count}");
        self.submit(&full.relay(&filled), &words)?;
        filled.stop()?;

        let started = (1..=self.workload.starts).map(|number| {
            say(&format!(
                "start {number}: local deliveries, one server at a time"
            ));
            self.deliver_in_turn(empty, full, number)
        });
        let started = started.collect::<Result<_>>()?;
        let (empty, full) = (empty.cassmail.start()?, full.cassmail.start()?);
        let rounds = (1..=self.workload.rounds).map(|number| {
            say(&format!("round {number}: local deliveries to both at once"));
            self.deliver_concurrently(&empty, &full)
        });
        let rounds = rounds.collect::<Result<_>>()?;
        let memory = mebibytes(&full)? - mebibytes(&empty)?;
        empty.stop()?;
        full.stop()?;
        Ok(LocalResults {
            started,
            rounds,
            memory,
        })
    }

    /// Each server has the machine to itself. They take turns at being first, so that a machine
    /// that gets faster or slower favors none.
    fn deliver_in_turn(
        &self,
        empty: &RelayInstallation,
        full: &RelayInstallation,
        number: u32,
    ) -> Result<LocalRound> {
        let (empty, waiting) = if number.is_multiple_of(2) {
            let waiting = self.deliver_after_start(full)?;
            (self.deliver_after_start(empty)?, waiting)
        } else {
            let empty = self.deliver_after_start(empty)?;
            (empty, self.deliver_after_start(full)?)
        };
        Ok(LocalRound { empty, waiting })
    }

    /// The mail stays: while it was removed, the server would defer the entries that are due.
    fn deliver_after_start(&self, installation: &RelayInstallation) -> Result<Load> {
        let server = installation.cassmail.start()?;
        let load = self.start_deliveries(&server, "")?.load(RUN_TIMEOUT)?;
        server.stop()?;
        Ok(load)
    }

    /// Both servers have the same processors at the same moments, so their CPU times can be
    /// compared on a machine whose speed changes.
    fn deliver_concurrently(
        &self,
        empty: &RunningServer,
        full: &RunningServer,
    ) -> Result<LocalRound> {
        let until_idle = "--idle-wait 60";
        let to_empty = self.start_deliveries(empty, until_idle)?;
        let to_full = self.start_deliveries(full, until_idle)?;
        Ok(LocalRound {
            empty: to_empty.load(RUN_TIMEOUT)?,
            waiting: to_full.load(RUN_TIMEOUT)?,
        })
    }

    fn start_deliveries(&self, server: &RunningServer, more: &str) -> Result<RunningLoad> {
        let words = format!(
            "--to {FIVE_USERS} --size 10KiB --connections 32 --duration {}s {more}",
            self.workload.seconds
        );
        self.generator.start_delivery(&[server.target.smtp], &words)
    }
}

/// The resident memory of a server.
fn mebibytes(server: &RunningServer) -> Result<f64> {
    let kibibytes = u32::try_from(server.process.resident()? / 1024)?;
    Ok(f64::from(kibibytes) / 1024.0)
}

/// The median time from a 250 in the ledger until its message began to arrive, in milliseconds.
fn onward(ledger: &Path, arrivals: &Arrivals) -> Result<f64> {
    let ledger = fs::read_to_string(ledger).context("there is no ledger")?;
    let times = ledger.lines().filter_map(|line| {
        let entry: Value = serde_json::from_str(line).ok()?;
        let arrived = arrivals.get(entry["token"].as_str()?)?.began;
        // The next server may know a message before the sender has read the 250.
        let micros = arrived.saturating_sub(entry["at"].as_u64()?);
        Some(Duration::from_micros(micros).as_secs_f64() * 1e3)
    });
    median(times).context("no message of the ledger has arrived")
}

impl LocalResults {
    fn table(&self) -> Table {
        let mut table = Table::new(&[
            "local deliveries",
            "mails/s, empty queue",
            "full queue",
            "CPU per mail, empty queue",
            "full queue",
        ]);
        for (how, rounds) in [("after a start", &self.started), ("at once", &self.rounds)] {
            for LocalRound { empty, waiting } in rounds {
                let rates = [empty, waiting].map(|load| format!("{:.0}", load.rate("mails")));
                let cpu = [empty, waiting].map(|load| format!("{:.3} ms", load.cpu_per("mails")));
                table.row([&[how.to_owned()][..], &rates, &cpu].concat());
            }
        }
        table
    }
}

impl OutboundResults {
    fn lines(&self) -> Vec<Figure> {
        let rounds = self.local.rounds.iter();
        let waiting = rounds
            .map(|round| round.waiting.cpu_per("mails") / round.empty.cpu_per("mails").max(1e-9));
        let started = self.local.started.iter();
        let started =
            started.map(|round| round.empty.rate("mails") / round.waiting.rate("mails").max(1e-9));
        vec![
            RELAY_WAITING.of(median(waiting)),
            RELAY_ALL_DUE.of(median(started)),
            RELAY_MEMORY.of(self.local.memory),
        ]
    }

    fn text(
        &self,
        lines: &[Figure],
        workload: &RelayWorkload,
        machine: &MachineInfo,
        peer: Option<&str>,
        options: &Options,
    ) -> String {
        let mut relayed = Table::new(&["server", "mails/s", "CPU ms per mail", "ms in the queue"]);
        let servers = [("cassmail", &self.cassmail)].into_iter();
        for (server, rounds) in servers.chain(peer.map(|peer| (peer, &self.postfix))) {
            let spread = |figure: fn(&RelayRound) -> f64| Spread::of(rounds.iter().map(figure));
            relayed.row(vec![
                server.to_owned(),
                spread(|round| round.many.rate("mails")).cell(0),
                spread(|round| round.many.cpu_per("mails")).cell(3),
                spread(|round| round.onward).cell(1),
            ]);
        }
        format!(
            "{}\n{}\n{}Store {}, {} messages in each round, {} in a full queue.\n{DETAILS}{}",
            relayed.text(),
            summary::table(lines).text(),
            machine.line(options),
            options.store,
            workload.many,
            workload.waiting,
            self.local.table().text(),
        )
    }

    fn json(&self) -> Value {
        let relayed = |rounds: &[RelayRound]| {
            let round =
                |round: &RelayRound| json!({ "many": round.many.0, "onward_ms": round.onward });
            rounds.iter().map(round).collect::<Vec<_>>()
        };
        let local = |round: &LocalRound| json!({ "empty": round.empty.0, "full": round.waiting.0 });
        json!({
            "cassmail": relayed(&self.cassmail),
            "postfix": relayed(&self.postfix),
            "local_after_start": self.local.started.iter().map(local).collect::<Vec<_>>(),
            "local": self.local.rounds.iter().map(local).collect::<Vec<_>>(),
            "more_memory_mib": self.local.memory,
        })
    }
}
