//! The tests that need a real Cassandra, on clusters that are started for them and end with them.

use std::process::Command;

use anyhow::{Context as _, Result, bail};
use xtask::command::{SKIPPED, binary, root, run as run_command, say};

use super::runner::TestRunner;
use crate::programs::Programs;

/// A net of its own: other clusters on this machine are not touched.
const NET: &str = "247";

/// The folder and target of the test program that does nothing without a cluster.
pub(super) const CONTRACT: (&str, &str) = ("crates/store-cassandra", "contract");

/// Nodes need not sync their system tables at each change of the schema and each TRUNCATE, which
/// takes longer than all else: none of them is killed in these tests. It also keeps Cassandra 5.0
/// from a deadlock: a TRUNCATE that syncs them waits for a change of the schema, and that for it.
const SYSTEM_TABLES_IN_MEMORY: [&str; 4] = [
    "--jvm",
    "-Dcassandra.test.flush_local_schema_changes=false",
    "--jvm",
    "-Dcassandra.unsafesystem=true",
];

/// Each node has a thread that reads the clock, by default 500 times a second. With six nodes that
/// takes a tenth of a processor.
const COARSE_CLOCK: [&str; 2] = ["--jvm", "-Dcassandra.approximate_time_precision_ms=20"];

/// How many of the service's tests with clients run on two data centers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClientTests {
    /// Those in which the store matters. What each client makes of the service is the same with any
    /// store, and is tried with the embedded one.
    OfTheStore,
    All,
}

/// A store on one node first, which proves most; then the service with its clients on two data
/// centers of three; then what such a cluster goes through, in its short form. Without Java and
/// Maven they are left out, and said to be.
pub(super) fn run(runner: &mut TestRunner, programs: &Programs, extent: ClientTests) -> Result<()> {
    if !runner.is_over() && !install()? {
        say("left out: all tests on Cassandra");
        return runner.skip(programs.test(CONTRACT.0, CONTRACT.1)?, &[]);
    }
    let clients = match extent {
        ClientTests::OfTheStore => ClusterEnvironment {
            tests: &["centers::", "crash::", "maildrop::", "another_node_sends"],
            at_once: 2,
            ..TWO_BY_THREE
        },
        ClientTests::All => ClusterEnvironment {
            at_once: 4,
            ..TWO_BY_THREE
        },
    };
    on(
        "1x1",
        &SYSTEM_TABLES_IN_MEMORY,
        runner,
        programs,
        &[
            ("tests/e2e", "upgrade", ON_ONE),
            (CONTRACT.0, CONTRACT.1, ONE),
            ("crates/cassmail", "copy", ONE),
        ],
    )?;
    on(
        "1x1",
        &["--tls"],
        runner,
        programs,
        &[("crates/cassmail", "cli", SECURED)],
    )?;
    on(
        "2x3",
        &[&SYSTEM_TABLES_IN_MEMORY[..], &COARSE_CLOCK].concat(),
        runner,
        programs,
        &[
            ("tests/e2e", "transcripts", TWO_BY_THREE),
            ("tests/e2e", "clients", clients),
        ],
    )?;
    let mut faults = binary("lab")?;
    // The others are for the long form: each takes some minutes, with all that is read afterwards.
    faults.args(["bench", "faults", "--quick", "--built", "cut"]);
    runner.task(faults)?;
    Ok(())
}

/// Fetches Cassandra, and prepares it for quick starts. Gives whether that is possible here; if
/// not, the program says what is missing.
fn install() -> Result<bool> {
    let ended = cassandra(&["install"])?.status();
    let ended = ended.context("failed to start lab")?;
    if ended.code() == Some(SKIPPED.into()) {
        return Ok(false);
    }
    if !ended.success() {
        bail!("Cassandra could not be installed: {ended}");
    }
    Ok(true)
}

/// A command of `cargo lab cassandra`, in the program that was built with the tests.
fn cassandra(words: &[&str]) -> Result<Command> {
    let mut command = binary("lab")?;
    command.arg("cassandra").args(words);
    Ok(command)
}

/// Runs tests on a cluster, which ends whatever comes of them. When no time is left for any, none
/// is started.
fn on(
    layout: &str,
    more: &[&str],
    runner: &mut TestRunner,
    programs: &Programs,
    tests: &[(&str, &str, ClusterEnvironment)],
) -> Result<()> {
    let is_needed = !runner.is_over();
    if is_needed {
        let id = std::process::id().to_string();
        let start = [&["start", layout, "--net", NET, "--for", &id], more].concat();
        run_command(cassandra(&["wipe", "--net", NET])?)?;
        run_command(cassandra(&start)?)?;
    }
    let run = |(folder, target, setting): &(&str, &str, ClusterEnvironment)| {
        let program = programs.test(folder, target)?;
        runner.test(program, setting.tests, |tests| setting.tell(tests))
    };
    let done = tests.iter().try_for_each(run);
    if is_needed {
        run_command(cassandra(&["wipe", "--net", NET])?)?;
    }
    done
}

/// What the tests are told of a cluster.
#[derive(Debug, Clone, Copy)]
struct ClusterEnvironment {
    replication: &'static str,
    /// The store of the service.
    store: &'static str,
    /// Which tests, by parts of their names; all, if there are none.
    tests: &'static [&'static str],
    /// The number of tests that run at the same time. Each of them needs a keyspace.
    at_once: u8,
}

const ONE: ClusterEnvironment = ClusterEnvironment {
    replication: "{ dc1 = 1 }",
    store: "embedded",
    tests: &[],
    // They wait more than they compute.
    at_once: 4,
};

const ON_ONE: ClusterEnvironment = ClusterEnvironment {
    store: "cassandra",
    tests: &["cassandra"],
    ..ONE
};

/// With logins and certificates.
const SECURED: ClusterEnvironment = ClusterEnvironment {
    tests: &["secured"],
    ..ONE
};

const TWO_BY_THREE: ClusterEnvironment = ClusterEnvironment {
    replication: "{ dc1 = 3, dc2 = 3 }",
    store: "cassandra",
    tests: &[],
    // On six nodes, creating a keyspace takes more processor time than most tests.
    at_once: 1,
};

impl ClusterEnvironment {
    fn tell(&self, tests: &mut Command) {
        let certificates = format!("target/cassandra/net-{NET}/encryption");
        tests
            .env("RUST_TEST_THREADS", self.at_once.to_string())
            .env("CASSMAIL_CASSANDRA", format!("127.0.{NET}.1:9042"))
            .env("CASSMAIL_CASSANDRA_OTHERS", self.others())
            .env("CASSMAIL_CASSANDRA_REPLICATION", self.replication)
            .env("CASSMAIL_STORE", self.store)
            .env("CASSMAIL_CASSANDRA_CERTIFICATES", root().join(certificates));
    }

    /// The first node of the second data center, if there is one.
    fn others(&self) -> String {
        if self.replication.contains("dc2") {
            format!("127.0.{NET}.4:9042")
        } else {
            String::new()
        }
    }
}
