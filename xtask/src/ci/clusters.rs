//! The tests that need a real Cassandra, on clusters that are started for them and end with them.

use std::process::Command;

use anyhow::Result;
use xtask::command::{binary, root, run as run_command};

use super::plan::Job;
use super::programs::Programs;
use super::runner::TestRunner;
use super::step::Step;
use super::watchdog::HANG_TIMEOUT;
use super::{BINARY, END_TO_END, SIMULATION, released};

/// A net of its own: other clusters on this machine are not touched.
const NET: &str = "247";

/// The name of the test program of each package that needs Cassandra.
const CLUSTER: &str = "cluster";

const STORE: &str = "crates/store-cassandra";

/// The store contract with encryption on.
const ENCRYPTED_SUITE: &str = "encrypted::suite::";
const ENCRYPTED_FOLDERS: &str = "encrypted::folders::";

/// Mail that IMAP numbers during a cut, and while one replica is away.
const UIDS_IN_CUT: &str = "imap::outages::mail_of_a_cut";
const UIDS_WITHOUT_REPLICA: &str = "imap::outages::no_uid_changes";

/// Servers restart in turns, before, during and after the takeover of their queues.
const RESTARTS: &str = "sending::after_six_restarts";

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

/// With the usual heap, some thirty keyspaces leave a node no time for anything but its garbage.
const LARGER_HEAP: &[&str] = &["--heap", "1024"];

/// For tests that turn the clock by a month.
const ANY_TIMESTAMP: &[&str] = &["--yaml", "maximum_timestamp_fail_threshold:"];

/// The oldest supported version. It needs Java 11, so the ordinary run does not use it.
const VERSION_4_1: &[&str] = &["--version", "4.1"];

/// Fetches Cassandra, and prepares it for quick starts.
///
/// # Errors
/// Also when only Java or Maven is missing.
pub(super) fn install(runner: &TestRunner) -> Result<()> {
    let ended = runner.prepare(lab(&["install"])?, HANG_TIMEOUT)?;
    ended.check("Cassandra could not be installed")
}

/// Fetches Cassandra 4.1, and its Java.
pub(super) fn install_4_1(runner: &TestRunner) -> Result<()> {
    let ended = runner.prepare(lab(&[&["install"], VERSION_4_1].concat())?, HANG_TIMEOUT)?;
    ended.check("Cassandra 4.1 could not be installed")
}

/// The store, the simulation's model of Cassandra and the program, on one node.
pub(super) fn on_one_node(programs: &Programs) -> Result<Vec<Job>> {
    let store = programs.test(STORE, CLUSTER)?;
    let program = programs.test(BINARY, CLUSTER)?;
    let of_store = vec![
        Step::tests(
            store,
            &["--skip", ENCRYPTED_SUITE, "--skip", ENCRYPTED_FOLDERS],
        )?,
        Step::tests(programs.test(SIMULATION, CLUSTER)?, &[])?,
        Step::tests(programs.test(BINARY, "e2e")?, &["transcripts::"])?,
    ];

    let secured = Step::tests(program, &["secured::"])?;
    Ok(vec![ONE.job(of_store), SECURED.job(vec![secured])])
}

/// The commands and the sending of the program, on a node of their own: tests leave their keyspaces
/// behind, and each slows down the creation of the next, and takes heap.
pub(super) fn with_commands(programs: &Programs) -> Result<Job> {
    let program = programs.test(BINARY, CLUSTER)?;
    let filters = &["--skip", "secured::", "--skip", RESTARTS];
    Ok(ONE.job(vec![Step::tests(program, filters)?]))
}

/// The store contract with encryption on, on one node.
pub(super) fn with_encryption(programs: &Programs) -> Result<Job> {
    let store = programs.test(STORE, CLUSTER)?;
    Ok(ONE.job(vec![Step::tests(
        store,
        &[ENCRYPTED_SUITE, ENCRYPTED_FOLDERS],
    )?]))
}

/// Rolling upgrades from released versions, on one node.
pub(super) fn with_released_versions(programs: &Programs) -> Result<Vec<Job>> {
    let mut jobs = Vec::new();
    for commit in released::COMMITS {
        let mixed = Step::tests(programs.test(BINARY, "mixed")?, &[])?.with(commit, |tests| {
            tests.env("CASSMAIL_RELEASED_BINARY", released::binary(commit));
        });
        jobs.push(ONE.job(vec![mixed]));
    }
    Ok(jobs)
}

/// Two servers with passwords from a domain controller, on one node.
pub(super) fn with_ldap(programs: &Programs) -> Result<Job> {
    let servers = programs.test(END_TO_END, "servers")?;
    Ok(ONE.job(vec![Step::tests(
        servers,
        &["--ignored", "ldap::cluster::"],
    )?]))
}

/// IMAP next to Dovecot and with Thunderbird, on two data centers of one node; at last in a cut.
pub(super) fn with_imap_programs(programs: &Programs) -> Result<Job> {
    let servers = programs.test(END_TO_END, "servers")?;
    Ok(TWO_BY_ONE.job(vec![
        Step::tests(servers, &["compared::imap::", "thunderbird::imap::"])?,
        Step::tests(
            servers,
            &["folders::clients_notice_nothing", "moving::imap::"],
        )?,
        Step::tests(servers, &["--ignored", "thunderbird::cut::"])?,
    ]))
}

/// The service with its clients on two data centers of three nodes.
pub(super) fn on_six_nodes(programs: &Programs) -> Result<Job> {
    Ok(TWO_BY_THREE.job(vec![
        Step::tests(programs.test(BINARY, "e2e")?, &["transcripts::"])?,
        Step::tests(programs.test(END_TO_END, "clients")?, &[])?,
        cut_apart()?,
    ]))
}

/// Two servers that restart while mail waits, on one node.
pub(super) fn with_restarts(programs: &Programs) -> Result<Job> {
    let program = programs.test(BINARY, CLUSTER)?;
    Ok(ONE.job(vec![Step::tests(program, &[RESTARTS])?]))
}

/// The tests that kill, pause and cut off some of six nodes.
pub(super) fn with_faults(programs: &Programs) -> Result<Job> {
    let clients = programs.test(END_TO_END, "clients")?;
    Ok(DISTURBED.job(vec![
        Step::tests(programs.test(SIMULATION, CLUSTER)?, &["--ignored"])?,
        Step::tests(programs.test(STORE, CLUSTER)?, &["--ignored"])?,
        Step::tests(clients, &["browser::attention::outages::"])?,
        Step::tests(clients, &["cut::"])?,
        Step::tests(clients, &[UIDS_IN_CUT])?,
        Step::tests(clients, &[UIDS_WITHOUT_REPLICA])?,
    ]))
}

/// The store on one node of Cassandra 4.1; then cuts between two of its data centers.
pub(super) fn on_version_4_1(programs: &Programs) -> Result<[Job; 2]> {
    let filters = &[
        "contract::",
        "folders::",
        "checking::",
        "a_migration_can_apply_every",
        "--skip",
        "encrypted::",
    ];
    let store = Step::tests(programs.test(STORE, CLUSTER)?, filters)?;

    let clients = programs.test(END_TO_END, "clients")?;
    let cuts = vec![
        cut_apart()?.with(SIX_OF_4_1.name, |_| ()),
        Step::tests(clients, &["cut::"])?,
        Step::tests(clients, &[UIDS_IN_CUT])?,
    ];
    Ok([ONE_OF_4_1.job(vec![store]), SIX_OF_4_1.job(cuts)])
}

/// Cuts the data centers apart under load. `cargo lab bench faults` has more faults, which take
/// some minutes each.
fn cut_apart() -> Result<Step> {
    let mut faults = binary("lab")?;
    faults.args(["bench", "faults", "cut", "--quick", "--built"]);
    faults.args(["--running", NET]);
    Ok(Step::task(faults))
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
pub(super) struct Cluster {
    name: &'static str,
    has_two_centers: bool,
    /// The nodes of each data center. Each has a replica of everything.
    nodes_per_center: u8,
    /// For `cargo lab cassandra start`.
    options: &'static [&'static [&'static str]],
    /// Whether tests may kill and pause nodes.
    may_be_disturbed: bool,
}

const ONE: Cluster = Cluster {
    name: "one node",
    has_two_centers: false,
    nodes_per_center: 1,
    options: &[SYSTEM_TABLES_IN_MEMORY, LARGER_HEAP],
    may_be_disturbed: false,
};

/// With certificates.
const SECURED: Cluster = Cluster {
    name: "one node with TLS",
    options: &[&["--tls"]],
    ..ONE
};

const TWO_BY_ONE: Cluster = Cluster {
    name: "two nodes",
    has_two_centers: true,
    nodes_per_center: 1,
    options: &[SYSTEM_TABLES_IN_MEMORY, NO_JMX],
    may_be_disturbed: true,
};

const TWO_BY_THREE: Cluster = Cluster {
    name: "six nodes",
    has_two_centers: true,
    nodes_per_center: 3,
    options: &[SYSTEM_TABLES_IN_MEMORY, NO_JMX],
    may_be_disturbed: false,
};

const DISTURBED: Cluster = Cluster {
    name: "six nodes with faults",
    has_two_centers: true,
    nodes_per_center: 3,
    options: &[ANY_TIMESTAMP],
    may_be_disturbed: true,
};

const ONE_OF_4_1: Cluster = Cluster {
    name: "one node of 4.1",
    options: &[VERSION_4_1, SYSTEM_TABLES_IN_MEMORY],
    ..ONE
};

const SIX_OF_4_1: Cluster = Cluster {
    name: "six nodes of 4.1",
    options: &[VERSION_4_1, SYSTEM_TABLES_IN_MEMORY, NO_JMX],
    ..DISTURBED
};

impl Cluster {
    /// Tells the steps where to find the cluster.
    fn job(&'static self, steps: Vec<Step>) -> Job {
        // A task names its cluster itself, and its servers would take the variables for settings.
        let steps = steps.into_iter().map(|step| {
            if step.has_harness {
                step.with(self.name, |tests| self.describe_to(tests))
            } else {
                step
            }
        });
        Job::OnCluster(self, steps.collect())
    }

    /// Runs the steps on a new cluster, which is removed whatever their result.
    pub(super) fn test(&self, runner: &TestRunner, steps: Vec<Step>) -> Result<()> {
        wipe()?;
        self.start()?;

        let tested = steps
            .into_iter()
            .try_for_each(|step| runner.run(step).map(drop));
        wipe()?;
        tested
    }

    fn start(&self) -> Result<()> {
        let centers = if self.has_two_centers { 2 } else { 1 };
        let layout = format!("{centers}x{}", self.nodes_per_center);
        let id = std::process::id().to_string();
        let mut start = lab(&["start", &layout, "--net", NET, "--for", &id])?;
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
            let nodes = self.nodes_per_center;
            let far_node = format!("127.0.{NET}.{}:9042", nodes + 1);
            let replication = format!("{{ dc1 = {nodes}, dc2 = {nodes} }}");
            tests
                .env("CASSMAIL_CASSANDRA_OTHERS", far_node)
                .env("CASSMAIL_CASSANDRA_REPLICATION", replication)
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
