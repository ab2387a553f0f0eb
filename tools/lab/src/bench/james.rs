//! Repeats the experiment of Apache James: two data centers, a hundred mails per second for ten
//! minutes to 80 users, then STAT of all mailboxes, DELE and QUIT, and STAT again.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use cassmail_testbed::usage::cpu_of;
use serde_json::{Value, json};
use xtask::command::say;

use super::cassmail::RunningServer;
use super::clock;
use super::cluster::{Nodes, Ring, Site};
use super::generator::{Generator, Load, MeasuredPort};
use super::machine::{self, MachineInfo};
use super::options::Options;
use super::place::Place;
use super::report::{Table, save};

const RUN_TIMEOUT: Duration = Duration::from_mins(30);
const USER_COUNT: u32 = 80;
/// The data centers of the servers, in their order.
const CENTERS: [&str; 4] = ["dc1", "dc1", "dc2", "dc2"];
const SERVERS_IN_FIRST_CENTER: usize = 2;

/// The amount of work.
#[derive(Debug, Clone, Copy)]
struct JamesWorkload {
    /// Seconds of load before measuring: six JVMs compile on the same processors.
    warm_up: u32,
    minutes: u32,
    /// Mails per second.
    rate: u32,
}

const WHOLE: JamesWorkload = JamesWorkload {
    warm_up: 240,
    minutes: 10,
    rate: 100,
};
const QUICK: JamesWorkload = JamesWorkload {
    warm_up: 10,
    minutes: 1,
    rate: 10,
};

/// Runs the experiment, prints the tables, and fails if a mail is missing or comes back.
pub(super) fn run(options: &Options) -> Result<()> {
    let mut workload = if options.quick { QUICK } else { WHOLE };
    workload.minutes = options.minutes.unwrap_or(workload.minutes);
    workload.rate = options.rate.unwrap_or(workload.rate);
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    let ring = Ring::start(options.net, "2x3", &["--jit", "full"])?;
    let figures = JamesSetup::new(&place, &ring)?.experiment(&workload)?;

    let text = format!("{}\n{}", comparison(&figures), machine.line(options));
    say(&format!("\n{text}"));
    let json = json!({
        "quick": options.quick,
        "machine": machine.json(),
        "figures": figures.json(),
    });
    save(&place, options, "james", &json, &text)?;
    match figures.faults() {
        0 => Ok(()),
        faults => bail!("{faults} mails are missing or came back"),
    }
}

/// Four servers on six nodes.
struct JamesSetup {
    generator: Generator,
    services: Vec<RunningServer>,
    /// The process IDs of the Cassandra nodes.
    ring: Vec<u32>,
}

/// Mails at a fixed rate, the result, and the CPU shares.
struct RateResult {
    rate: u32,
    load: Load,
    shares: CpuShares,
}

/// Shares of the time of all processors.
#[derive(Debug, Clone, Copy)]
struct CpuShares {
    cassandra: f64,
    cassmail: f64,
    generator: f64,
    others: f64,
}

struct JamesResults {
    sent: RateResult,
    /// By the servers of each data center.
    listed: Vec<Load>,
    removed: Load,
    listed_again: Vec<Load>,
}

/// The CPU time that was used until a moment.
struct CpuTimes {
    at: Instant,
    busy: Duration,
    cassandra: Duration,
    cassmail: Duration,
}

impl JamesSetup {
    fn new(place: &Place, ring: &Ring) -> Result<Self> {
        let site = Site {
            ring,
            keyspace: "bench",
            centers: &CENTERS,
            users: USER_COUNT,
            smarthost: None,
        };
        let nodes = Nodes::install(place, site)?;
        nodes.init()?;
        Ok(Self {
            generator: Generator::new(place)?,
            services: nodes.start_first()?,
            ring: ring.processes()?,
        })
    }

    fn experiment(&self, workload: &JamesWorkload) -> Result<JamesResults> {
        let JamesWorkload {
            warm_up,
            minutes,
            rate,
        } = *workload;
        say(&format!("{warm_up} s to warm up"));
        self.send(&format!("--connections 32 --duration {warm_up}s"))?;
        if self.remove()?.number("failed") > 0 {
            bail!("the mail of the warm-up could not be removed");
        }
        say(&format!("{rate} mails a second for {minutes} minutes"));
        Ok(JamesResults {
            sent: self.send_at(rate, rate * 60 * minutes)?,
            listed: self.list()?,
            removed: self.remove()?,
            listed_again: self.list()?,
        })
    }

    /// Offers exactly `count` mails, at random moments with this mean rate.
    fn send_at(&self, rate: u32, count: u32) -> Result<RateResult> {
        let before = self.moment()?;
        // Enough connections that no mail has to wait for one: 100 mails per second, each within a
        // second.
        let load = self.send(&format!("--rate {rate} --count {count} --connections 100"))?;
        let shares = CpuShares::between(&before, &self.moment()?, &load);
        Ok(RateResult { rate, load, shares })
    }

    fn send(&self, words: &str) -> Result<Load> {
        let words = format!("--to user{{n}}@example.org --users {USER_COUNT} --size 10KiB {words}");
        let words = self.watched(&words);
        let measured_ports = self.measured_ports(|service| service.target.smtp);
        self.generator
            .start_delivery(&measured_ports, &words)?
            .report(RUN_TIMEOUT)
    }

    /// STAT of all mailboxes, by the servers of the first and then of the second data center.
    fn list(&self) -> Result<Vec<Load>> {
        let measured_ports = self.measured_ports(|service| service.target.pop3);
        let (first, second) = measured_ports.split_at(SERVERS_IN_FIRST_CENTER);
        [first, second]
            .iter()
            .map(|measured_ports| self.visit(measured_ports, "--mode stat --connections 8"))
            .collect()
    }

    /// Deletes all mail, with DELE and QUIT.
    fn remove(&self) -> Result<Load> {
        let measured_ports = self.measured_ports(|service| service.target.pop3);
        self.visit(&measured_ports, "--mode remove --pipeline --connections 8")
    }

    fn visit(&self, measured_ports: &[MeasuredPort], words: &str) -> Result<Load> {
        let words = format!("--login user{{n}}@example.org --users {USER_COUNT} {words}");
        let words = self.watched(&words);
        self.generator
            .start_visits(measured_ports, &words)?
            .report(RUN_TIMEOUT)
    }

    /// Counts the CPU time of Cassandra as that of the server, too.
    fn watched(&self, words: &str) -> String {
        let pids = self.ring.iter().map(|pid| format!(" --pid {pid}"));
        format!("{words}{}", pids.collect::<String>())
    }

    fn measured_ports(
        &self,
        measured_port: impl Fn(&RunningServer) -> MeasuredPort,
    ) -> Vec<MeasuredPort> {
        self.services.iter().map(measured_port).collect()
    }

    fn moment(&self) -> Result<CpuTimes> {
        let mut cassandra = Duration::ZERO;
        for process in &self.ring {
            cassandra += cpu_of(*process)?;
        }
        let mut cassmail = Duration::ZERO;
        for service in &self.services {
            cassmail += service.process.cpu()?;
        }
        Ok(CpuTimes {
            at: clock::now(),
            busy: machine::busy(),
            cassandra,
            cassmail,
        })
    }
}

impl CpuShares {
    #[expect(clippy::cast_precision_loss, reason = "there are few")]
    fn between(before: &CpuTimes, after: &CpuTimes, load: &Load) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from) as f64;
        let all = after.at.duration_since(before.at).as_secs_f64() * cores;
        let of = |part: fn(&CpuTimes) -> Duration| {
            part(after).saturating_sub(part(before)).as_secs_f64() / all
        };
        let per_mail = load.0["generator_cpu_ms_per_operation"].as_f64();
        let generator = per_mail.unwrap_or_default() * load.number("succeeded") as f64 / 1e3 / all;
        let (cassandra, cassmail) = (of(|it| it.cassandra), of(|it| it.cassmail));
        Self {
            cassandra,
            cassmail,
            generator,
            others: (of(|it| it.busy) - cassandra - cassmail - generator).max(0.0),
        }
    }

    fn words(&self) -> String {
        let percent = |share: f64| format!("{:.0} %", share * 100.0);
        format!(
            "{} / {} / {} / {}",
            percent(self.cassandra),
            percent(self.cassmail),
            percent(self.generator),
            percent(self.others)
        )
    }
}

impl RateResult {
    fn json(&self) -> Value {
        json!({
            "rate": self.rate,
            "load": self.load.0,
            "shares": {
                "cassandra": self.shares.cassandra,
                "cassmail": self.shares.cassmail,
                "generator": self.shares.generator,
                "others": self.shares.others,
            },
        })
    }
}

impl JamesResults {
    /// The number of acknowledged mails that are not listed, in the data center that lists fewer,
    /// and of those that are listed again after all were removed.
    fn faults(&self) -> u64 {
        let acknowledged = self.sent.load.count("mails");
        let listed = self.listed.iter().map(|load| load.count("listed"));
        let missing = listed.map(|listed| acknowledged.saturating_sub(listed));
        let again = self.listed_again.iter().map(|load| load.count("listed"));
        let sessions = self.listed.iter().chain(&self.listed_again);
        let failed = sessions
            .chain([&self.removed])
            .map(|it| it.number("failed"));
        missing.max().unwrap_or(0) + again.max().unwrap_or(0) + failed.sum::<u64>()
    }

    fn json(&self) -> Value {
        let loads = |loads: &[Load]| loads.iter().map(|load| load.0.clone()).collect::<Vec<_>>();
        json!({
            "sent": self.sent.json(),
            "listed": loads(&self.listed),
            "removed": self.removed.0,
            "listed_again": loads(&self.listed_again),
        })
    }
}

/// A row of the comparison, with the known result of James.
type JamesLine = (
    &'static str,
    &'static str,
    &'static str,
    fn(&JamesResults) -> String,
);

const LINES: [JamesLine; 12] = [
    ("offered, mails/s", "100", "12, 24", |it| {
        it.sent.rate.to_string()
    }),
    (
        "taken, mails/s",
        "73 with lightweight transactions, 85 without",
        "24 at most, 12 without falling behind",
        |it| format!("{:.1}", it.sent.load.rate("mails")),
    ),
    ("errors", "476 timeouts of reads, 0", "", |it| {
        it.sent.load.number("failed").to_string()
    }),
    ("ms per mail, p50 / p99", "", "", |it| {
        latencies(&it.sent.load, "mail")
    }),
    ("CPU ms per mail", "", "78 to 126", |it| {
        format!("{:.1}", it.sent.load.cpu_per("mails"))
    }),
    (
        "processors: Cassandra / cassmail / generator / others",
        "",
        "",
        |it| it.sent.shares.words(),
    ),
    ("acknowledged", "", "", |it| {
        it.sent.load.count("mails").to_string()
    }),
    ("listed in dc1, in dc2", "", "", |it| {
        counts(&it.listed, "listed")
    }),
    ("login to STAT, ms, p50 / p99", "", "", |it| {
        let first = it.listed.first();
        first.map_or_else(String::new, |load| latencies(load, "login to STAT"))
    }),
    ("DELE and QUIT, messages/s", "", "40 to 50", |it| {
        format!("{:.0}", it.removed.rate("removed"))
    }),
    ("CPU ms per removed message", "", "44 to 47", |it| {
        format!("{:.2}", it.removed.cpu_per("removed"))
    }),
    ("listed afterwards in dc1, in dc2", "", "", |it| {
        counts(&it.listed_again, "listed")
    }),
];

fn comparison(figures: &JamesResults) -> String {
    let mut table = Table::new(&[
        "what",
        "James, as published",
        "James 3.8.1, on such a machine",
        "cassmail",
    ]);
    for (what, published, here, figure) in LINES {
        table.row(vec![
            what.into(),
            published.into(),
            here.into(),
            figure(figures),
        ]);
    }
    table.text()
}

fn latencies(load: &Load, of: &str) -> String {
    let at = |which| format!("{:.0}", load.latency(of, which));
    format!("{} / {}", at("p50"), at("p99"))
}

fn counts(loads: &[Load], of: &str) -> String {
    let counts = loads.iter().map(|load| load.count(of).to_string());
    counts.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{CpuShares, JamesResults, Load, RateResult};

    fn results(listed: [u64; 2], again: [u64; 2]) -> JamesResults {
        let load = |count: u64| Load(json!({ "counts": { "listed": count } }));
        let shares = CpuShares {
            cassandra: 0.5,
            cassmail: 0.1,
            generator: 0.0,
            others: 0.0,
        };
        JamesResults {
            sent: RateResult {
                rate: 1,
                load: Load(json!({ "counts": { "mails": 10 } })),
                shares,
            },
            listed: listed.map(load).to_vec(),
            removed: load(10),
            listed_again: again.map(load).to_vec(),
        }
    }

    #[test]
    fn lost_and_resurrected_mail_is_an_error_in_each_data_center() {
        assert_eq!(results([10, 10], [0, 0]).faults(), 0);
        assert_eq!(results([10, 8], [0, 0]).faults(), 2);
        assert_eq!(results([10, 10], [0, 1]).faults(), 1);
    }
}
