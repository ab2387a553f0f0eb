//! The tests that need a real Cassandra, on clusters that are started for them and end with them.

use std::process::Command;

use anyhow::{Result, ensure};
use xtask::command::{SKIPPED, binary, root, run as run_command, say};

use super::programs::{Programs, TestProgram};
use super::runner::TestRunner;
use super::{BINARY, END_TO_END, SIMULATION};

/// A net of its own: other clusters on this machine are not touched.
const NET: &str = "247";

/// The name of the test program of each package that needs Cassandra.
const CLUSTER: &str = "cluster";

const STORE: &str = "crates/store-cassandra";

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

/// The store, the simulation's model of Cassandra and the program, on one node. Without Java and
/// Maven these tests are skipped.
pub(super) fn on_one_node(runner: &mut TestRunner, programs: &Programs) -> Result<()> {
    let store = programs.test(STORE, CLUSTER)?;
    let program = programs.test(BINARY, CLUSTER)?;
    let transcripts = programs.test(BINARY, "e2e")?;
    let steps = [
        (store, &[][..]),
        (programs.test(SIMULATION, CLUSTER)?, &[]),
        (program, &["--skip", "secured::"]),
        (transcripts, &["transcripts::"]),
    ];
    let cassandra = Cassandra::install(runner)?;
    cassandra.test(runner, &ONE, &steps)?;
    cassandra.test(runner, &SECURED, &[(program, &["secured::"])])
}

/// A rolling upgrade from the last released version, on one node.
pub(super) fn with_released_version(runner: &mut TestRunner, programs: &Programs) -> Result<()> {
    let mixed = programs.test(BINARY, "mixed")?;
    let cassandra = Cassandra::install(runner)?;
    let released = cassandra
        .is_installed
        .then(|| super::released::binary(runner));
    let Some(released) = released.transpose()?.flatten() else {
        return runner.skip(mixed, &[]);
    };
    cassandra.test_and(runner, &ONE, &[], |runner| {
        runner.test(mixed, &[], |tests| {
            ONE.describe_to(tests);
            tests.env("CASSMAIL_RELEASED_BINARY", released);
        })
    })
}

/// The service with its clients on two data centers of three nodes; then the tests that kill, pause
/// and cut off nodes.
pub(super) fn on_six_nodes(runner: &mut TestRunner, programs: &Programs) -> Result<()> {
    let steps = [
        (programs.test(BINARY, "e2e")?, &["transcripts::"][..]),
        (programs.test(END_TO_END, "clients")?, &[]),
    ];
    let cassandra = Cassandra::install(runner)?;
    cassandra.test_and(runner, &TWO_BY_THREE, &steps, cut_apart)?;
    let store = programs.test(STORE, CLUSTER)?;
    let model = programs.test(SIMULATION, CLUSTER)?;
    let clients = programs.test(END_TO_END, "clients")?;
    let steps = [
        (model, &["--ignored"][..]),
        (store, &["--ignored"]),
        (clients, &["browser::attention::outages::"]),
    ];
    cassandra.test(runner, &DISTURBED, &steps)
}

/// Cuts the data centers apart under load. `cargo lab bench faults` has more faults, which take
/// some minutes each.
fn cut_apart(runner: &mut TestRunner) -> Result<()> {
    let mut faults = binary("lab")?;
    faults.args(["bench", "faults", "cut", "--quick", "--built"]);
    faults.args(["--running", NET]);
    runner.task(faults)
}

/// A test program, and the filters that select its tests.
type Step<'p> = (&'p TestProgram, &'p [&'p str]);

/// The installation of Cassandra.
struct Cassandra {
    /// False if something is missing for it, or the time was over.
    is_installed: bool,
}

impl Cassandra {
    /// Fetches Cassandra, and prepares it for quick starts.
    fn install(runner: &mut TestRunner) -> Result<Self> {
        let Some(ended) = runner.prepare(lab(&["install"])?)? else {
            return Ok(Self {
                is_installed: false,
            });
        };
        if ended.has_failed() {
            say(&ended.output.join("\n"));
            let code = ended.status.and_then(|status| status.code());
            ensure!(
                code == Some(SKIPPED.into()),
                "Cassandra could not be installed"
            );
        }
        Ok(Self {
            is_installed: !ended.has_failed(),
        })
    }

    fn test(&self, runner: &mut TestRunner, cluster: &Cluster, steps: &[Step<'_>]) -> Result<()> {
        self.test_and(runner, cluster, steps, |_| Ok(()))
    }

    /// Runs the steps and then `last` on a new cluster, which is removed whatever their result.
    /// Without an installation or without time, the steps count as skipped.
    fn test_and(
        &self,
        runner: &mut TestRunner,
        cluster: &Cluster,
        steps: &[Step<'_>],
        last: impl FnOnce(&mut TestRunner) -> Result<()>,
    ) -> Result<()> {
        let mut steps = steps.iter();
        if !self.is_installed || runner.is_over() {
            return steps.try_for_each(|(program, filters)| runner.skip(program, filters));
        }
        wipe()?;
        cluster.start()?;
        let tested = steps.try_for_each(|(program, filters)| {
            runner.test(program, filters, |tests| cluster.describe_to(tests))
        });
        let tested = tested.and_then(|()| last(runner));
        wipe()?;
        tested
    }
}

/// A command of `cargo lab cassandra`, in the program that was built with the tests.
fn lab(words: &[&str]) -> Result<Command> {
    let mut command = binary("lab")?;
    command.arg("cassandra").args(words);
    Ok(command)
}

fn wipe() -> Result<()> {
    run_command(lab(&["wipe", "--net", NET])?)
}

/// A kind of cluster.
#[derive(Debug)]
struct Cluster {
    /// Six nodes in two data centers, instead of one node.
    has_two_centers: bool,
    /// For `cargo lab cassandra start`.
    options: &'static [&'static [&'static str]],
    /// Whether tests may kill and pause nodes.
    may_be_disturbed: bool,
}

const ONE: Cluster = Cluster {
    has_two_centers: false,
    options: &[SYSTEM_TABLES_IN_MEMORY],
    may_be_disturbed: false,
};

/// With certificates.
const SECURED: Cluster = Cluster {
    options: &[&["--tls"]],
    ..ONE
};

const TWO_BY_THREE: Cluster = Cluster {
    has_two_centers: true,
    options: &[SYSTEM_TABLES_IN_MEMORY, NO_JMX],
    may_be_disturbed: false,
};

const DISTURBED: Cluster = Cluster {
    has_two_centers: true,
    options: &[ANY_TIMESTAMP],
    may_be_disturbed: true,
};

impl Cluster {
    fn start(&self) -> Result<()> {
        let layout = if self.has_two_centers { "2x3" } else { "1x1" };
        let id = std::process::id().to_string();
        let mut start = lab(&["start", layout, "--net", NET, "--for", &id])?;
        start.args(COARSE_CLOCK).args(HUGE_PAGES);
        start.args(self.options.concat());
        run_command(start)
    }

    /// Sets the variables in which tests look for their cluster.
    fn describe_to(&self, tests: &mut Command) {
        let certificates = format!("target/cassandra/net-{NET}/encryption");
        tests
            .env("CASSMAIL_STORE", "cassandra")
            .env("CASSMAIL_CASSANDRA", format!("127.0.{NET}.1:9042"))
            .env("CASSMAIL_CASSANDRA_CERTIFICATES", root().join(certificates));
        if self.has_two_centers {
            tests
                .env("CASSMAIL_CASSANDRA_OTHERS", format!("127.0.{NET}.4:9042"))
                .env("CASSMAIL_CASSANDRA_REPLICATION", "{ dc1 = 3, dc2 = 3 }")
                // Each thread needs a keyspace, and on six nodes creating one takes more processor
                // time than most tests.
                .env("RUST_TEST_THREADS", "2");
        } else {
            tests
                .env("CASSMAIL_CASSANDRA_OTHERS", "")
                .env("CASSMAIL_CASSANDRA_REPLICATION", "{ dc1 = 1 }")
                // The tests wait more than they compute.
                .env("RUST_TEST_THREADS", "4");
        }
        if self.may_be_disturbed {
            tests.env("CASSMAIL_CASSANDRA_FAULTS", NET);
        }
    }
}
