//! `cargo lab simulate --cost`: what a mail, a poll and an idle node cost as a cluster grows.
//!
//! The simulation measures one scenario in each process (`tools/simulation/src/cost`). This module
//! runs all scenarios, and `report.rs` shows the figures.

mod report;

use std::ffi::OsStr;
use std::num::NonZeroUsize;
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, value_parser};
use serde_json::Value;
use xtask::command::{root, say};

use super::Build;
use crate::bench::write_section_of;

const DOCUMENT: &str = "docs/engineering/evaluation.md";

/// The name of the section in [`DOCUMENT`], and of the plot.
const SECTION: &str = "cost";

#[derive(Debug, Args)]
#[group(requires = "cost")]
pub(super) struct Options {
    /// With --cost: the sizes of the clusters.
    #[arg(long, default_value = "1,10,50,200", value_delimiter = ',')]
    #[arg(value_parser = value_parser!(u16).range(1..))]
    nodes: Vec<u16>,
    /// With --cost: sessions that begin on each node in a second.
    #[arg(long, default_value_t = 100, value_parser = value_parser!(u16).range(1..))]
    rate: u16,
    /// With --cost: show each statement.
    #[arg(long = "statements")]
    shows_statements: bool,
    /// With --cost: write the figures to their page in docs/engineering.
    #[arg(long = "write")]
    writes: bool,
}

/// What the nodes do while their requests are counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Work {
    Mails,
    MailsWithQuota,
    Polls,
    PollsWithQuota,
    Idle,
}

/// The results for one size of the cluster.
struct Measurement {
    nodes: u16,
    /// As the simulation prints them, in the order of [`Work::ALL`].
    costs: Vec<Value>,
}

pub(super) fn run(options: &Options, build: Build) -> Result<()> {
    let simulation = build.program_of(&root())?;
    let measure = |&nodes| Measurement::take(simulation.get_program(), nodes, options.rate);
    let all: Vec<_> = options.nodes.iter().map(measure).collect::<Result<_>>()?;
    if options.shows_statements {
        for work in Work::ALL {
            say(&report::by_statement(&all, work));
        }
    }
    let summary = report::summary(&all, options.rate);
    say(&summary);
    if options.writes {
        let picture = report::plot(&all).write(SECTION)?;
        write_section_of(DOCUMENT, SECTION, &format!("{picture}\n{summary}"))?;
    }
    Ok(())
}

impl Work {
    const ALL: [Self; 5] = [
        Self::Mails,
        Self::MailsWithQuota,
        Self::Polls,
        Self::PollsWithQuota,
        Self::Idle,
    ];

    /// The kinds of work with sessions.
    fn loads() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().filter(|work| *work != Self::Idle)
    }

    /// What the figures of this work are for.
    fn unit(self) -> &'static str {
        match self {
            Self::Mails => "mail",
            Self::MailsWithQuota => "mail with a quota",
            Self::Polls => "empty poll",
            Self::PollsWithQuota => "empty poll with a quota",
            Self::Idle => "minute of an idle node",
        }
    }

    /// The arguments of the simulation.
    fn arguments(self, nodes: u16, rate: u16) -> String {
        match self {
            Self::Mails => format!("--cost {nodes} mails {rate}"),
            Self::MailsWithQuota => format!("--cost {nodes} mails {rate} quota"),
            Self::Polls => format!("--cost {nodes} polls {rate}"),
            Self::PollsWithQuota => format!("--cost {nodes} polls {rate} quota"),
            Self::Idle => format!("--cost {nodes} idle"),
        }
    }
}

impl Measurement {
    /// Measures each kind of work, as many at once as there are processors.
    fn take(simulation: &OsStr, nodes: u16, rate: u16) -> Result<Self> {
        say(&format!("measuring a cluster of {nodes}"));
        let start = |work: &Work| {
            let mut command = Command::new(simulation);
            command.args(work.arguments(nodes, rate).split(' '));
            command.stdout(Stdio::piped()).spawn()
        };
        let processors = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let mut costs = Vec::new();
        for some in Work::ALL.chunks(processors) {
            let children: Vec<_> = some.iter().map(start).collect();
            // All of them are awaited before an error is returned, so that none stays behind.
            let results: Vec<_> = children.into_iter().map(|child| cost_of(child?)).collect();
            for (work, result) in some.iter().zip(results) {
                costs.push(result.with_context(|| work.arguments(nodes, rate))?);
            }
        }
        Ok(Self { nodes, costs })
    }

    fn cost(&self, work: Work) -> &Value {
        &self.costs[work as usize]
    }
}

fn cost_of(simulation: Child) -> Result<Value> {
    let output = simulation.wait_with_output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(
        output.status.success(),
        "{}: {}",
        output.status,
        text.trim_end()
    );
    serde_json::from_str(&text).context("the simulation has printed no figures")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_document_has_a_place_for_the_figures() {
        let document = std::fs::read_to_string(root().join(DOCUMENT)).unwrap();
        assert!(document.contains(&format!("<!-- begin {SECTION} -->\n")));
    }
}
