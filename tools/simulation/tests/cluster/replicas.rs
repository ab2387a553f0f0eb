//! The facts about replicas, on a real cluster of two data centers.

use std::process::Command;
use std::sync::{Arc, LazyLock};

use cassmail_store_cassandra::connection::Driver;

use crate::facts::{self, Fact, Phase, Sides, for_all_facts};
use crate::support::{SystemClock, create_keyspace, options, variable};

/// The nodes of the first data center, and the one of them that is paused.
const FIRST_CENTER: [&str; 3] = ["1", "2", "3"];
const DEAD: &str = "2";

macro_rules! tests {
    ($($fact:ident),+) => {
        const NAMES: &[&str] = &[$(stringify!($fact)),+];
        const FACTS: &[Fact] = &[$(|stage| Box::pin(facts::$fact(stage))),+];

        $(#[test]
        #[ignore = "needs two data centers for itself: cargo xtask ci faults"]
        fn $fact() {
            let index = NAMES.iter().position(|name| *name == stringify!($fact));
            assert!(RESULTS[index.expect("its name")], "see the output of the first test");
        })+
    };
}
for_all_facts!(tests);

/// Whether each fact holds. The first test checks all of them.
static RESULTS: LazyLock<Vec<bool>> = LazyLock::new(|| {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.expect("a runtime").block_on(check_all())
});

async fn check_all() -> Vec<bool> {
    let lab = Lab(variable("CASSMAIL_CASSANDRA_FAULTS"));
    let [here, there] = [(1, "dc1"), (4, "dc2")]
        .map(|(node, center)| options("replicas", format!("127.0.{}.{node}:9042", lab.0), center));
    create_keyspace(&here, &["dc1", "dc2"], 3).await;
    let open = async |options| Driver::open(options).await.expect("a connection");
    let sides = Sides {
        connections: [open(&here).await, open(&there).await],
        clock: Arc::new(SystemClock),
    };
    facts::check(FACTS, &sides, async |phase| lab.disturb(phase).await).await
}

/// The cluster on a net. Dropping it ends all disturbances.
struct Lab(String);

impl Lab {
    async fn disturb(&self, phase: Phase) {
        match phase {
            Phase::JustCut => self.run("cut", &["dc2"]).await,
            Phase::Cut => {}
            Phase::CutWithoutHints => {
                for node in FIRST_CENTER {
                    self.run("nodetool", &[node, "disablehandoff"]).await;
                }
            }
            Phase::Healed => self.run("heal", &[]).await,
            Phase::NodeDead => self.run("pause", &[DEAD]).await,
        }
    }

    async fn run(&self, verb: &str, words: &[&str]) {
        let mut command = self.command(verb, words);
        let ended = tokio::task::spawn_blocking(move || command.output()).await;
        let output = ended.expect("a task").expect("a command");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{verb} {words:?}: {said}");
    }

    fn command(&self, verb: &str, words: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO"));
        command.current_dir(env!("CARGO_MANIFEST_DIR"));
        command.args(["lab", "cassandra", verb, "--net", &self.0]);
        command.args(words);
        command
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        let whole = [self.command("heal", &[]), self.command("resume", &[DEAD])];
        let hints = FIRST_CENTER.map(|node| self.command("nodetool", &[node, "enablehandoff"]));
        for mut command in whole.into_iter().chain(hints) {
            // Some have nothing to undo. The next test fails if one did not work.
            let _ = command.output();
        }
    }
}
