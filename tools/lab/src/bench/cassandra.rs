//! Measures the whole life of a mail on one node of Cassandra: accepted, fetched and removed.

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use cassmail_testbed::usage::cpu_of;
use serde::Serialize;
use serde_json::json;
use xtask::command::say;

use super::cluster::{Ring, Site};
use super::contestant::Contestant;
use super::generator::Load;
use super::machine::MachineInfo;
use super::measure::expect;
use super::options::Options;
use super::place::Place;
use super::report::{DETAILS, Table, real, save};
use super::spread::Spread;
use super::summary::MAX_MEMORY_MIB;

/// As many threads as connections. They wait for the commit log. For two processors, the node's 128
/// request threads are too many: each mail costs a quarter more.
pub(super) const THREADS: [&str; 4] = [
    "--yaml",
    "native_transport_max_threads: 32",
    "--yaml",
    "concurrent_writes: 32",
];

/// Longer than a server trusts what it knows of a mailbox (ADR 40).
const COOLING_TIME: Duration = Duration::from_millis(1100);

/// Passes over all mailboxes before they are emptied, and so the messages of a POP3 session.
const PASSES: u32 = 4;

/// A row of the table.
struct Case {
    name: &'static str,
    /// The generator's options for the mail; none for polls of empty mailboxes.
    mail: Option<&'static str>,
    /// The mails or polls that reach each of 100 mailboxes once.
    per_hundred: u32,
}

const CASES: [Case; 4] = [
    Case {
        name: "10 KiB, one recipient",
        mail: Some("--size 10KiB"),
        per_hundred: 100,
    },
    Case {
        name: "10 KiB, two recipients",
        mail: Some("--size 10KiB --recipients 2"),
        per_hundred: 50,
    },
    Case {
        name: "the mix",
        mail: Some("--size mix --recipients mix --content random"),
        per_hundred: 60,
    },
    Case {
        name: "an empty poll",
        mail: None,
        per_hundred: 100,
    },
];

/// The cost of one mail or poll in one turn.
#[derive(Debug, Clone, Default, Serialize)]
struct Turn {
    case: &'static str,
    build: &'static str,
    requests_in: f64,
    requests_out: f64,
    cassmail_ms: f64,
    cassandra_ms: f64,
    per_second: f64,
}

/// A build with its mailboxes.
struct Subject<'a> {
    build: &'a Contestant,
    ring: &'a Ring,
    accounts: String,
    mailboxes: u32,
}

/// Measures, prints the table, and fails if mail is lost or memory is not bounded.
pub(super) fn run(options: &Options, jit: &str) -> Result<()> {
    let (mailboxes, rounds) = if options.quick { (100, 1) } else { (600, 3) };
    let rounds = options.rounds.unwrap_or(rounds);
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    let ring = Ring::start(
        options.net,
        "1x1",
        &[&["--jit", jit], &THREADS[..]].concat(),
    )?;
    let site = Site {
        ring: &ring,
        keyspace: Contestant::MAIN,
        centers: &["dc1"],
        users: 0,
        smarthost: None,
    };
    let builds = Contestant::start_all(options, &place, site, &mut || Ok(String::new()))?;
    let mut subjects = Vec::new();
    for build in &builds {
        let accounts = build.create_accounts("user", mailboxes)?;
        subjects.push(Subject {
            build,
            ring: &ring,
            accounts,
            mailboxes,
        });
    }
    say("warming up");
    measure(&mut subjects, if jit == "full" { 5 } else { 1 })?;
    builds[0].servers[0].process.forget_peak()?;
    say("measuring");
    let turns = measure(&mut subjects, rounds)?;
    let peak = builds[0].peak_mib()?;

    let names: Vec<&str> = builds.iter().map(|build| build.name).collect();
    let table = table(&turns, &names);
    let text = format!(
        "{}\n{}{rounds} rounds, --jit {jit}; cassmail took at most {peak:.0} MiB.\n{DETAILS}{}",
        table.without(&["build"]).text(),
        machine.line(options),
        table.text()
    );
    say(&format!("\n{text}"));
    let json = json!({ "machine": machine.json(), "turns": turns, "peak_mib": peak });
    save(&place, options, "cassandra", &json, &text)?;
    ensure!(peak <= MAX_MEMORY_MIB, "cassmail took {peak:.0} MiB");
    Ok(())
}

fn measure(subjects: &mut [Subject], rounds: u32) -> Result<Vec<Turn>> {
    let mut turns = Vec::new();
    for round in 1..=rounds {
        say(&format!("round {round} of {rounds}"));
        for case in &CASES {
            for subject in &*subjects {
                turns.push(subject.turn(case, round)?);
            }
        }
        // A flush that follows a turn must not always burden the same build.
        subjects.reverse();
    }
    Ok(turns)
}

impl Subject<'_> {
    fn turn(&self, case: &Case, round: u32) -> Result<Turn> {
        let (at_start, cpu_before) = (self.requests()?, self.cpu_ms()?);
        let deliveries = self.deliver(case, round)?;
        let after_delivery = self.requests()?;
        let mode = case.mail.map_or("poll", |_| "drain --pipeline");
        let words = format!("--login {} --mode {mode} --connections 16", self.accounts);
        let sessions = self.build.visit(&words)?;
        thread::sleep(COOLING_TIME);
        let (at_end, cpu_after) = (self.requests()?, self.cpu_ms()?);

        let sum = |what| deliveries.iter().map(|load| load.count(what)).sum();
        expect("removed", sessions.count("removed"), sum("copies"))?;
        let count = real(case.mail.map_or(self.mailboxes.into(), |_| sum("mails")));
        let seconds = deliveries.iter().map(Load::seconds).sum::<f64>() + sessions.seconds();
        Ok(Turn {
            case: case.name,
            build: self.build.name,
            requests_in: (after_delivery - at_start) / count,
            requests_out: (at_end - after_delivery) / count,
            cassmail_ms: (cpu_after[0] - cpu_before[0]) / count,
            cassandra_ms: (cpu_after[1] - cpu_before[1]) / count,
            per_second: count / seconds,
        })
    }

    /// Delivers the passes of a turn. All builds get the same mails in a round.
    fn deliver(&self, case: &Case, round: u32) -> Result<Vec<Load>> {
        let Some(mail) = case.mail else {
            return Ok(Vec::new());
        };
        let (to, count) = (&self.accounts, self.mailboxes * case.per_hundred / 100);
        let words = format!("--to {to} --pick coldest {mail} --count {count} --connections 32");
        let pass = |seed| {
            let load = self.build.deliver(&format!("{words} --seed {seed}"));
            thread::sleep(COOLING_TIME);
            load
        };
        (round * PASSES..(round + 1) * PASSES).map(pass).collect()
    }

    fn requests(&self) -> Result<f64> {
        self.build.nodes.metric(0, "cassmail_store_requests_total")
    }

    /// The CPU time so far of cassmail, and of Cassandra.
    fn cpu_ms(&self) -> Result<[f64; 2]> {
        let nodes = self.ring.processes()?.into_iter().map(cpu_of);
        let times = [
            self.build.servers[0].process.cpu()?,
            nodes.sum::<Result<_>>()?,
        ];
        Ok(times.map(|time| time.as_secs_f64() * 1e3))
    }
}

fn table(turns: &[Turn], builds: &[&str]) -> Table {
    let mut table = Table::new(&[
        "mail",
        "build",
        "requests: in",
        "out",
        "CPU ms: cassmail",
        "Cassandra",
        "both",
        "per second",
    ]);
    for case in &CASES {
        for &build in builds {
            let is_own = |turn: &&Turn| (turn.case, turn.build) == (case.name, build);
            let of = |figure: fn(&Turn) -> f64| Spread::of(turns.iter().filter(is_own).map(figure));
            table.row(vec![
                case.name.to_owned(),
                build.to_owned(),
                format!("{:.1}", of(|it| it.requests_in).median),
                format!("{:.1}", of(|it| it.requests_out).median),
                format!("{:.2}", of(|it| it.cassmail_ms).median),
                format!("{:.2}", of(|it| it.cassandra_ms).median),
                of(|it| it.cassmail_ms + it.cassandra_ms).cell(2),
                of(|it| it.per_second).cell(0),
            ]);
        }
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_only_the_turns_of_its_build() {
        let turn = |(build, cassandra_ms)| Turn {
            case: CASES[0].name,
            build,
            cassmail_ms: 1.0,
            cassandra_ms,
            ..Turn::default()
        };
        let turns = [("a", 1.0), ("b", 9.0), ("a", 3.0), ("a", 2.0)].map(turn);
        let text = table(&turns, &["a", "b"]).text();
        assert!(text.contains("| 3.00 (2.00 to 4.00) "), "{text}");
    }
}
