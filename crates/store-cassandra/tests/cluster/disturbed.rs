//! A cluster of two data centers that a test disturbs, and that is always put right afterwards.

use std::collections::BTreeSet;
use std::io::Write;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock, IdMinter, MessageId, NodeId};
use cassmail_store::{Accounts, Health, Store};
use cassmail_store_cassandra::{Cassandra, CommitLog, Options, Replication, init};
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::policies::load_balancing::DefaultPolicy;
use tokio::sync::{Mutex, MutexGuard, OnceCell};

use crate::support::{OffsetClock, new_account, options_for, session_builder, with_ids_of};

/// The net of a cluster that `cargo lab cassandra start 2x3 --net NET` has started.
const VARIABLE: &str = "CASSMAIL_CASSANDRA_FAULTS";

/// One disturbance at a time.
static DISTURBANCE_LOCK: Mutex<()> = Mutex::const_new(());

static KEYSPACE: OnceCell<String> = OnceCell::const_new();

/// A disturbance that has to be ended.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Disturbance {
    Cut,
    Killed(String),
    Paused(String),
    NoHints,
}

pub(crate) struct DisturbedCluster {
    net: u8,
    disturbances: BTreeSet<Disturbance>,
    _alone: MutexGuard<'static, ()>,
}

/// A server in one data center.
pub(crate) struct Side {
    pub(crate) name: &'static str,
    pub(crate) store: Cassandra,
    minter: IdMinter,
    pub(crate) clock: Arc<OffsetClock>,
}

impl DisturbedCluster {
    /// The cluster that the environment names, when no other test uses it.
    pub(crate) async fn named() -> Self {
        Self {
            net: named_net(),
            disturbances: BTreeSet::new(),
            _alone: DISTURBANCE_LOCK.lock().await,
        }
    }

    fn options(&self, center: usize, keyspace: &str) -> Options {
        let first = (center - 1) * 3 + 1;
        let points = (first..first + 3).map(|node| format!("127.0.{}.{node}:9042", self.net));
        let clock = Arc::new(OffsetClock::default());
        let options = options_for(points.collect(), &format!("dc{center}"), keyspace, clock);
        Options {
            commit_log: CommitLog::MustBeSynced,
            ..options
        }
    }

    async fn keyspace(&self) -> String {
        let make = || async {
            let name = format!("faults_{}", std::process::id());
            let centers = ["dc1", "dc2"].map(|center| (center.to_owned(), 3));
            let options = self.options(1, &name);
            let made = init(&options, &Replication(centers.to_vec())).await;
            made.expect("a schema");
            name
        };
        KEYSPACE.get_or_init(make).await.clone()
    }

    /// For queries about the tables, as the first data center has them.
    pub(crate) async fn session(&self) -> Session {
        let keyspace = self.keyspace().await;
        let node = format!("127.0.{}.1:9042", self.net);
        let routes = DefaultPolicy::builder().prefer_datacenter("dc1".to_owned());
        let profile = ExecutionProfile::builder().load_balancing_policy(routes.build());
        let builder = session_builder(&[node])
            .default_execution_profile_handle(profile.build().into_handle())
            .use_keyspace(keyspace, true);
        builder.build().await.expect("a session")
    }

    /// A server in each data center.
    pub(crate) async fn sides(&self) -> [Side; 2] {
        [self.side(1).await, self.side(2).await]
    }

    pub(crate) async fn side(&self, center: usize) -> Side {
        let keyspace = self.keyspace().await;
        let clock = Arc::new(OffsetClock::default());
        let node = NodeId::from_random(getrandom::u64().expect("random bits"));
        let options = Options {
            clock: clock.clone(),
            ..with_ids_of(node, self.options(center, &keyspace))
        };
        Side {
            name: ["dc1", "dc2"][center - 1],
            store: Cassandra::open(&options).await.expect("opening"),
            minter: IdMinter::new(node),
            clock,
        }
    }

    pub(crate) async fn cut(&mut self) {
        self.run(&["cut", "dc2"]).await;
        self.disturbances.insert(Disturbance::Cut);
    }

    pub(crate) async fn heal(&mut self) {
        self.run(&["heal"]).await;
        self.disturbances.remove(&Disturbance::Cut);
    }

    pub(crate) async fn kill(&mut self, nodes: &str) {
        self.disturbances
            .insert(Disturbance::Killed(nodes.to_owned()));
        self.run(&["kill", nodes]).await;
    }

    pub(crate) async fn start(&mut self, nodes: &str) {
        self.run(&["up", nodes]).await;
        self.disturbances
            .remove(&Disturbance::Killed(nodes.to_owned()));
    }

    pub(crate) async fn pause(&mut self, nodes: &str) {
        self.disturbances
            .insert(Disturbance::Paused(nodes.to_owned()));
        self.run(&["pause", nodes]).await;
    }

    pub(crate) async fn resume(&mut self, nodes: &str) {
        self.run(&["resume", nodes]).await;
        self.disturbances
            .remove(&Disturbance::Paused(nodes.to_owned()));
    }

    /// From now on a data center gets what it has missed only by the healing of cassmail.
    pub(crate) async fn without_hints(&mut self) {
        self.disturbances.insert(Disturbance::NoHints);
        for node in ["1", "2", "3", "4", "5", "6"] {
            self.run(&["nodetool", node, "disablehandoff"]).await;
        }
    }

    async fn run(&self, words: &[&str]) {
        let mut command = self.command(words);
        let ended = tokio::task::spawn_blocking(move || command.output()).await;
        let output = ended.expect("a task").expect("a command");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{words:?}: {said}");
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO"));
        command.current_dir(env!("CARGO_MANIFEST_DIR"));
        let (verb, rest) = words.split_first().expect("a verb");
        let net = self.net.to_string();
        command.args(["lab", "cassandra", verb, "--net", &net]);
        command.args(rest);
        command
    }
}

impl Drop for DisturbedCluster {
    fn drop(&mut self) {
        for disturbance in std::mem::take(&mut self.disturbances) {
            let mut commands = match &disturbance {
                Disturbance::Cut => vec![self.command(&["heal"])],
                Disturbance::Killed(nodes) => vec![self.command(&["up", nodes])],
                Disturbance::Paused(nodes) => vec![self.command(&["resume", nodes])],
                Disturbance::NoHints => {
                    let nodes = ["1", "2", "3", "4", "5", "6"];
                    let words = |node| ["nodetool", node, "enablehandoff"];
                    nodes.map(|node| self.command(&words(node))).into()
                }
            };
            for command in &mut commands {
                // The next test fails if this did not work.
                let _ = command.output();
            }
        }
    }
}

impl Side {
    pub(crate) async fn account(&self, name: &str) -> AccountId {
        let made = self.store.create_account(new_account(name)).await;
        made.expect("an account")
    }

    pub(crate) fn mint(&self) -> MessageId {
        self.minter.mint(self.clock.wall())
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.clock.now().0
    }

    /// Waits until the health of the store is as expected, and returns how long that took.
    pub(crate) async fn until(
        &self,
        what: &str,
        timeout: Duration,
        is_so: impl Fn(&Health) -> bool,
    ) -> Duration {
        let start = self.elapsed();
        loop {
            let so_far = self.elapsed().saturating_sub(start);
            let health = self.store.health();
            if is_so(&health) {
                return so_far;
            }
            assert!(
                so_far < timeout,
                "{}: not {what}, but {health:?}",
                self.name
            );
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "tests have no configuration")]
fn named_net() -> u8 {
    let net = std::env::var(VARIABLE).expect(VARIABLE);
    net.parse().expect("the number of a net")
}

/// Prints figures of a run, to be read with `--nocapture`.
pub(crate) fn say(text: &str) {
    let _ = std::io::stderr().write_all(format!("{text}\n").as_bytes());
}
