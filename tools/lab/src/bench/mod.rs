//! Benchmarks and long crash tests; each prints its result.

mod build_times;
mod cassandra;
mod cassmail;
mod certificate;
mod clock;
mod cluster;
mod contestant;
mod cpu_meter;
mod crash;
mod distance;
mod dovecot;
mod embedded;
mod evaluation;
mod faults;
mod generator;
mod hostile;
mod http;
mod imap;
mod imap_soak;
mod james;
mod loads;
mod machine;
mod mailboxes;
mod measure;
mod moving;
mod options;
mod outbound;
mod peers;
mod people;
mod place;
mod postfix;
mod process;
mod random;
mod receiver;
mod report;
mod results;
mod scale;
mod smarthost;
mod soak;
mod space;
mod spread;
mod summary;
mod tuning;

use anyhow::{Result, ensure};
use clap::{Args, Subcommand};

use hostile::Exempt;
use options::Options;
pub(crate) use report::{
    Table, current_commit, read_section, replace_section, split_at_section, write_section,
    write_section_of,
};

/// Run a benchmark or a long crash test.
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    benchmark: Benchmark,
    #[command(flatten)]
    options: Options,
}

#[derive(Subcommand)]
enum Benchmark {
    /// The embedded store, next to Postfix and Dovecot where they can be installed.
    Embedded {
        /// By default all.
        #[arg(value_parser = embedded::part_names())]
        parts: Vec<String>,
    },
    /// IMAP, next to Dovecot where it can be installed; some fifteen minutes.
    Imap {
        /// By default all.
        #[arg(value_parser = imap::part_names())]
        parts: Vec<String>,
    },
    /// IMAP and POP3 clients with caches, during kills and a cut; half an hour on each store.
    ImapSoak {
        /// By default both.
        #[arg(value_parser = imap_soak::store_names())]
        stores: Vec<String>,
    },
    /// Mail to other servers, next to Postfix; some ten minutes.
    Outbound,
    /// A move from another server, and deliveries meanwhile; some five minutes.
    Moving,
    /// 200 rounds of kill -9, and simulated power cuts.
    Crash {
        /// The number of power cuts (10 000).
        histories: Option<u32>,
    },
    /// Attackers on the loopback, next to a normal client; some six minutes.
    Hostile {
        /// The duration of each scene (20).
        seconds: Option<u32>,
        /// Exempt the attackers from the limits per source.
        #[arg(long)]
        exempt: bool,
    },
    /// The whole life of a mail on one node of Cassandra; some five minutes.
    Cassandra {
        /// The JIT compilers of the node; full takes twice as long, to warm up.
        #[arg(long, default_value = "c1", value_parser = ["c1", "full"])]
        jit: String,
    },
    /// Two data centers with a distance and a limited link between them.
    Distance(distance::Selection),
    /// Full load with a check, a backup, a kill -9 and a stop; some ninety minutes.
    Soak {
        /// Messages in the index before the load (five million).
        messages: Option<u32>,
    },
    /// The experiment of Apache James on two data centers; some twenty minutes.
    James,
    /// A provider's load and commands at 10 000 and a million mailboxes; some ninety minutes.
    ///
    /// Needs 10 GB of memory, and three nets from --net on.
    Mailboxes,
    /// Eight settings of Cassandra; up to ninety minutes.
    ///
    /// Needs 16 GB of memory, and ten nets from --net on.
    ///
    /// Results are saved in target/bench-tuning.json, and the next run continues.
    Tuning,
    /// The disk space of Cassandra while mail comes and goes; some ninety minutes.
    ///
    /// Results are saved in target/bench-space.json, and the next run continues.
    Space,
    /// Mails and polls against the number of machines; needs root and eighty minutes or more.
    ///
    /// Results are saved in target/bench-scale.json, and the next run continues.
    Scale {
        /// Measure these again: 3/1 6/1 3/3 6/3 (machines/replicas; six need 16 GB of memory),
        /// failure, growth (needs no root).
        #[arg(verbatim_doc_comment)]
        #[arg(value_parser = |word: &str| scale::Part::parse(word).ok_or("no such part"))]
        parts: Vec<scale::Part>,
        /// Use only the first JIT compiler, which warms up faster.
        #[arg(long)]
        c1: bool,
    },
    /// Two data centers that lose nodes, links and disks under load; up to an hour.
    Faults {
        /// By default all.
        names: Vec<String>,
    },
    /// The builds and `cargo test` in a fresh clone; some forty minutes.
    BuildTimes,
}

impl Benchmark {
    /// Whether a document shows the figures. The others only have to stay within their limits.
    fn has_table(&self) -> bool {
        !matches!(
            self,
            Self::Moving | Self::Hostile { .. } | Self::Soak { .. }
        )
    }
}

pub(crate) fn run(arguments: Arguments) -> Result<()> {
    let options = &arguments.options;
    ensure!(
        !options.write || arguments.benchmark.has_table(),
        "this load test has no table in the documents; leave out --write"
    );

    match arguments.benchmark {
        Benchmark::Embedded { parts } => embedded::run(options, &parts),
        Benchmark::Imap { parts } => imap::run(options, &parts),
        Benchmark::ImapSoak { stores } => imap_soak::run(options, &stores),
        Benchmark::Outbound => outbound::run(options),
        Benchmark::Moving => moving::run(options),
        Benchmark::Crash { histories } => crash::run(options, histories),
        Benchmark::Hostile { seconds, exempt } => {
            let exempt = if exempt { Exempt::All } else { Exempt::None };
            hostile::run(options, seconds, exempt)
        }
        Benchmark::Cassandra { jit } => cassandra::run(options, &jit),
        Benchmark::Distance(selection) => distance::run(options, &selection),
        Benchmark::Soak { messages } => soak::run(options, messages),
        Benchmark::James => james::run(options),
        Benchmark::Mailboxes => mailboxes::run(options),
        Benchmark::Tuning => tuning::run(options),
        Benchmark::Space => space::run(options),
        Benchmark::Scale { parts, c1 } => scale::run(options, &parts, c1),
        Benchmark::Faults { names } => faults::run(options, &names),
        Benchmark::BuildTimes => build_times::run(options),
    }
}
