//! The tests that need a real Cassandra, on clusters that are started for them and end with them.

use std::process::Command;

use anyhow::{Context as _, Result, bail};
use xtask::command::{SKIPPED, binary, root, run as run_command, say};

use super::END_TO_END;
use super::runner::TestRunner;
use crate::programs::{Programs, TestProgram};

/// A net of its own: other clusters on this machine are not touched.
const NET: &str = "247";

/// The folder and target of the test program that does nothing without a cluster.
pub(super) const CONTRACT: (&str, &str) = ("crates/store-cassandra", "contract");

/// Nodes need not sync their system tables at each change of the schema and each TRUNCATE, which
/// takes longer than all else: none of them is killed in these tests. It also keeps Cassandra 5.0
/// from a deadlock: a TRUNCATE that syncs them waits for a change of the schema, and that for it.
const SYSTEM_TABLES_IN_MEMORY: &[&str] = &[
    "--jvm",
    "-Dcassandra.test.flush_local_schema_changes=false",
    "--jvm",
    "-Dcassandra.unsafesystem=true",
];

/// Each node has a thread that reads the clock, by default 500 times a second. With six nodes that
/// takes a tenth of a processor.
const COARSE_CLOCK: &[&str] = &["--jvm", "-Dcassandra.approximate_time_precision_ms=20"];

/// In a virtual machine, each small page that is touched for the first time is expensive.
const HUGE_PAGES: &[&str] = &["--jvm", "-XX:+UseTransparentHugePages"];

/// Each node would register all metrics of each new table. The price: nodetool does not work.
const NO_JMX: &[&str] = &[
    "--jvm",
    "-Dorg.apache.cassandra.disable_mbean_registration=true",
];

/// For tests that turn the clock by a month.
const ANY_TIMESTAMP: &[&str] = &["--yaml", "maximum_timestamp_fail_threshold:"];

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
    on("1x1", &[SYSTEM_TABLES_IN_MEMORY], runner, |runner| {
        test(runner, programs.test(END_TO_END, "upgrade")?, ON_ONE)?;
        test(runner, programs.test(CONTRACT.0, CONTRACT.1)?, ONE)?;
        test(runner, programs.test("crates/cassmail", "copy")?, ONE)
    })?;
    on("1x1", &[&["--tls"]], runner, |runner| {
        test(runner, programs.test("crates/cassmail", "cli")?, SECURED)
    })?;
    let options = [SYSTEM_TABLES_IN_MEMORY, NO_JMX];
    on("2x3", &options, runner, |runner| {
        let transcripts = programs.test(END_TO_END, "transcripts")?;
        test(runner, transcripts, TWO_BY_THREE)?;
        test(runner, programs.test(END_TO_END, "clients")?, clients)?;
        cut_apart(runner)
    })
}

/// The tests of the store that kill, pause and cut off nodes. They take too long for CI.
pub(super) fn disturb(runner: &mut TestRunner, programs: &Programs) -> Result<()> {
    let contract = programs.test(CONTRACT.0, CONTRACT.1)?;
    if !install()? {
        return runner.skip(contract, &["--ignored"]);
    }
    on("2x3", &[ANY_TIMESTAMP], runner, |runner| {
        runner.test(contract, &["--ignored"], |tests| {
            tests.env("CASSMAIL_CASSANDRA_FAULTS", NET);
        })
    })
}

fn test(runner: &mut TestRunner, program: &TestProgram, cluster: ClusterEnvironment) -> Result<()> {
    runner.test(program, cluster.tests, |tests| cluster.tell(tests))
}

/// The other faults are for the long form: each takes some minutes, with all that is read
/// afterwards.
fn cut_apart(runner: &mut TestRunner) -> Result<()> {
    let mut faults = binary("lab")?;
    faults.args(["bench", "faults", "cut", "--quick", "--built"]);
    faults.args(["--running", NET]);
    runner.task(faults)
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
    options: &[&[&str]],
    runner: &mut TestRunner,
    tests: impl FnOnce(&mut TestRunner) -> Result<()>,
) -> Result<()> {
    let is_needed = !runner.is_over();
    if is_needed {
        let id = std::process::id().to_string();
        let mut start = cassandra(&["start", layout, "--net", NET, "--for", &id])?;
        start.args(COARSE_CLOCK).args(HUGE_PAGES);
        start.args(options.concat());
        run_command(cassandra(&["wipe", "--net", NET])?)?;
        run_command(start)?;
    }
    let done = tests(runner);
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
