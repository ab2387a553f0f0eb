//! Measures the store on Cassandra, on one node that syncs its commit log.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use xtask::command::say;

use super::cassmail::RunningServer;
use super::cluster::{Nodes, Ring, Site};
use super::generator::Generator;
use super::loads::{Cost, DRAIN, Loads};
use super::machine::MachineInfo;
use super::options::Options;
use super::place::Place;
use super::report::{Table, median, write_json, write_section};
use super::summary::{self, Figure, Quantity};

const CLUSTER_ACCEPT_CPU: Quantity = Quantity::new(
    "SMTP accept to 250, 10 KiB, 32 open connections, pipelined: CPU of cassmail per mail",
    "ms",
    3,
);
const CLUSTER_WHOLE_CPU: Quantity =
    Quantity::new("the same with Cassandra's: CPU per mail", "ms", 3);
const CLUSTER_ACCEPT_REQUESTS: Quantity =
    Quantity::new("the same: requests to Cassandra per mail", "", 2);
const CLUSTER_POLL_REQUESTS: Quantity = Quantity::new(
    "POP3 poll of a new mailbox (connect, login, STAT, UIDL, QUIT): requests per session",
    "",
    2,
);
const CLUSTER_RETRIEVE_REQUESTS: Quantity =
    Quantity::new("RETR of all, 10 KiB each: requests per message", "", 2);
const CLUSTER_REMOVE_REQUESTS: Quantity =
    Quantity::new("what DELE of all adds to that: requests per message", "", 2);
const CLUSTER_MEMORY_IDLE: Quantity = Quantity::new(
    "memory of cassmail, idle, with its connections to Cassandra",
    "MiB",
    1,
);
const CLUSTER_MEMORY_LOAD: Quantity = Quantity::new(
    "memory of cassmail under all these loads, and while 1000 connections deliver",
    "MiB",
    1,
)
.at_most(summary::MAX_MEMORY_MIB);

const FIVE_USERS: &str = "user{n}@example.org --users 5";
/// Other accounts for polling: no real mailbox has received ten thousand mails in the last minute.
const POLLED_USERS: &str = "user{n}@example.org --users 5 --first 6";
const USER_COUNT: u32 = 10;
/// As many threads as connections. They wait for the commit log. For two processors, the node's 128
/// request threads are too many: each mail costs a quarter more.
const THREADS: [&str; 4] = [
    "--yaml",
    "native_transport_max_threads: 32",
    "--yaml",
    "concurrent_writes: 32",
];
/// Long enough for the background work after a start.
const WARM_UP_DELAY: Duration = Duration::from_secs(5);

/// The amount of work.
#[derive(Debug, Clone, Copy)]
struct CassandraWorkload {
    rounds: u32,
    /// Seconds of load before measuring: the JVM compiles code that runs often.
    warm_up: u32,
    /// Seconds of load that are measured.
    seconds: u32,
    /// Messages that are fetched and removed.
    drained: u32,
    /// Mails that a thousand connections deliver.
    crowd: u32,
}

const WHOLE: CassandraWorkload = CassandraWorkload {
    rounds: 3,
    warm_up: 60,
    seconds: 10,
    drained: 10_000,
    crowd: 10_000,
};
const QUICK: CassandraWorkload = CassandraWorkload {
    rounds: 1,
    warm_up: 2,
    seconds: 2,
    drained: 1_000,
    crowd: 2_000,
};

/// Measures, prints the tables, and fails if memory is not bounded.
pub(super) fn run(options: &Options) -> Result<()> {
    let mut workload = if options.quick { QUICK } else { WHOLE };
    workload.rounds = options.rounds.unwrap_or(workload.rounds);
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    let started = [&["--jit", "full"], &THREADS[..]].concat();
    let ring = Ring::start(options.net, "1x1", &started)?;
    let setup = CassandraSetup::new(&place, &ring)?;
    let figures = setup.measure_all(&workload)?;

    let lines = figures.lines();
    let text = tables(&lines, &figures, &machine, options);
    say(&format!("\n{text}"));
    let json = json!({
        "quick": options.quick,
        "machine": machine.json(),
        "summary": lines.iter().map(Figure::json).collect::<Vec<_>>(),
        "figures": figures.json(),
    });
    let beside = place.target.join("bench-cassandra.json");
    write_json(options.json.as_deref().unwrap_or(&beside), &json)?;
    if options.write {
        write_section("cassandra", &text)?;
    }
    summary::check(&lines)
}

/// One server on one node.
struct CassandraSetup {
    generator: Generator,
    nodes: Nodes,
    /// The process ID of the node.
    ring: Vec<u32>,
}

#[derive(Debug)]
struct CassandraRound {
    accept: Cost,
    retrieve: Cost,
    drain: Cost,
    poll: Cost,
    /// The server's, in MiB.
    peak: f64,
}

/// All measured figures.
struct CassandraResults {
    /// For mailboxes without removed mail.
    fresh: Cost,
    rounds: Vec<CassandraRound>,
    /// The server's, in MiB.
    idle: f64,
    crowd: f64,
    receiving: f64,
}

impl CassandraSetup {
    fn new(place: &Place, ring: &Ring) -> Result<Self> {
        let site = Site {
            ring,
            keyspace: "bench",
            centers: &["dc1"],
            users: USER_COUNT,
            smarthost: None,
        };
        let nodes = Nodes::install(place, site)?;
        nodes.init()?;
        Ok(Self {
            generator: Generator::new(place)?,
            nodes,
            ring: ring.processes()?,
        })
    }

    fn measure_all(&self, workload: &CassandraWorkload) -> Result<CassandraResults> {
        let mut services = self.nodes.start_first()?;
        let service = services.pop().context("no server runs")?;
        let loads = self.loads(&service);
        say("polls before anything was removed");
        let fresh = loads.poll(POLLED_USERS, 1)?;
        say(&format!("{} s to warm up", workload.warm_up));
        let words = format!("--duration {}s", workload.warm_up);
        loads.deliver(FIVE_USERS, &words)?;
        loads.visit(FIVE_USERS, DRAIN)?;
        loads.poll(POLLED_USERS, workload.warm_up.div_ceil(10))?;
        let mut rounds = Vec::new();
        for number in 1..=workload.rounds {
            say(&format!("round {number} of {}", workload.rounds));
            rounds.push(self.round(&service, workload)?);
        }
        service.stop()?;
        say("memory");
        let service = self.nodes.start(0)?;
        thread::sleep(WARM_UP_DELAY);
        let idle = mebibytes(service.process.resident()?);
        let words = format!("--connections 1000 --size 10KiB --count {}", workload.crowd);
        let crowd = self.peak_of(&service, &words)?;
        let receiving = self.peak_of(&service, "--connections 32 --size 25MB --count 32")?;
        service.stop()?;
        Ok(CassandraResults {
            fresh,
            rounds,
            idle,
            crowd,
            receiving,
        })
    }

    fn round(
        &self,
        service: &RunningServer,
        workload: &CassandraWorkload,
    ) -> Result<CassandraRound> {
        let loads = self.loads(service);
        service.process.forget_peak()?;
        let words = format!("--duration {}s", workload.seconds);
        let accept = loads.deliver(FIVE_USERS, &words)?;
        loads.visit(FIVE_USERS, DRAIN)?;
        let words = format!("--count {}", workload.drained);
        loads.deliver(FIVE_USERS, &words)?;
        let retrieve = loads.visit(FIVE_USERS, "--mode retrieve --pipeline --connections 5")?;
        let drain = loads.visit(FIVE_USERS, DRAIN)?;
        retrieve.expect("messages", workload.drained.into())?;
        drain.expect("removed", workload.drained.into())?;
        Ok(CassandraRound {
            accept,
            retrieve,
            drain,
            poll: loads.poll(POLLED_USERS, workload.seconds)?,
            peak: mebibytes(service.process.peak()?),
        })
    }

    fn loads<'a>(&'a self, service: &'a RunningServer) -> Loads<'a> {
        Loads {
            generator: &self.generator,
            nodes: &self.nodes,
            services: std::slice::from_ref(service),
            ring: &self.ring,
            waits_until_idle: true,
        }
    }

    /// The peak memory of the server while it receives these mails.
    fn peak_of(&self, service: &RunningServer, words: &str) -> Result<f64> {
        service.process.forget_peak()?;
        self.loads(service).deliver(FIVE_USERS, words)?;
        Ok(mebibytes(service.process.peak()?))
    }
}

#[expect(clippy::cast_precision_loss, reason = "memory in MiB has few digits")]
fn mebibytes(octets: u64) -> f64 {
    octets as f64 / 1_048_576.0
}

impl CassandraResults {
    fn lines(&self) -> Vec<Figure> {
        let of = |figure: fn(&CassandraRound) -> f64| median(self.rounds.iter().map(figure));
        let peaks = self.rounds.iter().map(|round| round.peak);
        let remove = |round: &CassandraRound| {
            round.drain.requests("messages") - round.retrieve.requests("messages")
        };
        let measured = [
            (
                CLUSTER_ACCEPT_CPU,
                of(|round| round.accept.own_cpu("mails")),
            ),
            (
                CLUSTER_WHOLE_CPU,
                of(|round| round.accept.load.cpu_per("mails")),
            ),
            (
                CLUSTER_ACCEPT_REQUESTS,
                of(|round| round.accept.requests("mails")),
            ),
            (CLUSTER_POLL_REQUESTS, Some(self.fresh.requests("sessions"))),
            (
                CLUSTER_RETRIEVE_REQUESTS,
                of(|round| round.retrieve.requests("messages")),
            ),
            (CLUSTER_REMOVE_REQUESTS, of(remove)),
            (CLUSTER_MEMORY_IDLE, Some(self.idle)),
            (
                CLUSTER_MEMORY_LOAD,
                peaks.chain([self.crowd]).max_by(f64::total_cmp),
            ),
        ];
        let line = |(quantity, measured)| Quantity::of(quantity, measured);
        measured.into_iter().map(line).collect()
    }

    fn json(&self) -> Value {
        let round = |round: &CassandraRound| {
            json!({
                "accept": round.accept.json(),
                "retrieve": round.retrieve.json(),
                "drain": round.drain.json(),
                "poll": round.poll.json(),
                "peak_mib": round.peak,
            })
        };
        json!({
            "fresh_poll": self.fresh.json(),
            "rounds": self.rounds.iter().map(round).collect::<Vec<_>>(),
            "idle_mib": self.idle,
            "thousand_connections_mib": self.crowd,
            "receiving_large_mib": self.receiving,
        })
    }
}

fn tables(
    lines: &[Figure],
    figures: &CassandraResults,
    machine: &MachineInfo,
    options: &Options,
) -> String {
    let held = summary::table(lines);
    let mut details = Table::new(&["what", "measured"]);
    for (what, decimals, figure) in DETAILS {
        let figure = median(figures.rounds.iter().map(figure)).unwrap_or_default();
        details.row(vec![what.to_owned(), format!("{figure:.decimals$}")]);
    }
    details.row(vec![
        "memory while receiving 32 mails of 25 MB at once, MiB".to_owned(),
        format!("{:.0}", figures.receiving),
    ]);
    let rounds = figures.rounds.len();
    let mut note = format!(
        "Medians of {rounds} rounds. The node has 32 threads for requests and 32 for writes."
    );
    if options.quick {
        note += " A quick run, on a Java machine that is cold, which proves nothing.";
    }
    format!(
        "{}\n{note}\n\n{}\n{}",
        held.text(),
        details.text(),
        machine.table().text()
    )
}

/// A figure of a round, with its decimals.
type Detail = (&'static str, usize, fn(&CassandraRound) -> f64);

const DETAILS: [Detail; 17] = [
    ("accept: mails/s", 0, |it| it.accept.load.rate("mails")),
    ("accept: CPU ms per mail, cassmail", 3, |it| {
        it.accept.own_cpu("mails")
    }),
    ("accept: CPU ms per mail, Cassandra", 3, |it| {
        it.accept.store_cpu("mails")
    }),
    ("accept: ms per mail, p50", 1, |it| {
        it.accept.load.latency("mail", "p50")
    }),
    ("accept: ms per mail, p99", 1, |it| {
        it.accept.load.latency("mail", "p99")
    }),
    ("poll: sessions/s", 0, |it| it.poll.load.rate("sessions")),
    ("poll: CPU ms per session, cassmail", 3, |it| {
        it.poll.own_cpu("sessions")
    }),
    ("poll: CPU ms per session, Cassandra", 3, |it| {
        it.poll.store_cpu("sessions")
    }),
    ("poll: requests per session", 1, |it| {
        it.poll.requests("sessions")
    }),
    ("poll: ms per session, p50", 1, |it| {
        it.poll.load.latency("session", "p50")
    }),
    ("poll: ms per session, p99", 1, |it| {
        it.poll.load.latency("session", "p99")
    }),
    ("retrieve: messages/s", 0, |it| {
        it.retrieve.load.rate("messages")
    }),
    ("drain: messages/s", 0, |it| it.drain.load.rate("messages")),
    ("drain: CPU ms per message, cassmail", 3, |it| {
        it.drain.own_cpu("messages")
    }),
    ("drain: CPU ms per message, Cassandra", 3, |it| {
        it.drain.store_cpu("messages")
    }),
    ("drain: requests per message", 2, |it| {
        it.drain.requests("messages")
    }),
    ("memory of cassmail at most, MiB", 0, |it| it.peak),
];
