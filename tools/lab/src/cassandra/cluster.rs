//! Starts, stops, kills and replaces the nodes of a cluster.

use std::fs::{self, File, OpenOptions};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::process::CommandExt as _;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cassmail_testbed::{read_log, tail};
use rustix::process::Signal;

use super::configuration::{self, JoinMode, NodeStart};
use super::deadline::{Attempt, wait};
use super::encryption;
use super::keeper::{self, Owner};
use super::layout::{MAX_NODE, STORAGE_PORT};
use super::place::Place;
use super::process::Process;
use super::settings::{Encryption, Settings};
use super::{java, ready};

/// Time limit for a stop: a node flushes its commit log and says goodbye to the others.
const STOP_TIMEOUT: Duration = Duration::from_secs(45);

/// Time limit for a replacement: the others need some 20 s to notice the dead node; then the new
/// one fetches its data.
const REPLACEMENT_TIMEOUT: Duration = Duration::from_mins(5);

/// Time limit after SIGKILL.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the ports of an ended process may stay in use.
const PORT_RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

/// What Cassandra writes before the cause when a start fails.
const FAILED_START: &str = "encountered during startup: ";

/// A cluster with its settings, running or not.
pub(super) struct Cluster {
    pub(super) place: Place,
    pub(super) settings: Settings,
    /// The process for which the cluster is started; the start fails if that process ends.
    pub(super) owner: Owner,
}

impl Cluster {
    /// Opens the cluster that was started here before.
    pub(super) fn open(place: Place) -> Result<Self> {
        let text = fs::read_to_string(place.settings())
            .context("no cluster here; begin with: cargo lab cassandra start 1x1")?;
        let settings = Settings::from_json(&serde_json::from_str(&text)?)?;
        Ok(Self {
            place,
            settings,
            owner: None,
        })
    }

    /// Prepares a cluster to be started, with the data of an earlier one if there are any.
    pub(super) fn create(place: Place, mut settings: Settings, owner: Owner) -> Result<Self> {
        if keeper::find(&place).is_some() || !running(&place).is_empty() {
            bail!("the cluster runs already; end it with stop");
        }
        if let Ok(earlier) = Self::open(place.clone()) {
            let name = earlier.settings.layout.name();
            if name != settings.layout.name() {
                bail!("the data here are those of a {name} cluster; remove them with wipe");
            }
            // With the nodes that were added and removed since.
            settings.layout = earlier.settings.layout;
        }
        fs::create_dir_all(&place.cluster)?;
        let cluster = Self {
            place,
            settings,
            owner,
        };
        cluster.save()?;
        Ok(cluster)
    }

    /// Saves the settings for later commands.
    pub(super) fn save(&self) -> Result<()> {
        let saved = fs::write(self.place.settings(), self.settings.to_json().to_string());
        saved.context("failed to save the settings of the cluster")
    }

    /// Starts all nodes at once and waits until they form a cluster. After a failure, no node is
    /// left running.
    pub(super) fn start(&self) -> Result<()> {
        let nodes = self.settings.layout.nodes();
        self.check_free(&nodes)?;
        if self.settings.encryption == Encryption::Offered {
            encryption::prepare(&self.place, &self.settings)?;
        }
        let started = self.launch_all(&nodes);
        if started.is_err() {
            stop(&self.place)?;
        }
        started
    }

    fn launch_all(&self, nodes: &[usize]) -> Result<()> {
        keeper::start(&self.place, self.settings.layout, self.owner)?;
        for node in nodes {
            self.launch(*node, JoinMode::Member)?;
        }
        self.wait_until_ready(nodes)
    }

    fn wait_until_ready(&self, nodes: &[usize]) -> Result<()> {
        ready::wait_for_cql(self, nodes)?;
        if self.settings.is_stock {
            return self.check_owner();
        }
        ready::wait_for_ring(self, nodes)?;
        let is_new = !self.place.was_ready().exists();
        if is_new {
            ready::spread_system_keyspaces(self)?;
        }
        ready::wait_for_replicas(self, nodes)?;
        if is_new {
            ready::make_roles(self, nodes)?;
        }
        fs::write(self.place.was_ready(), "")?;
        self.check_owner()
    }

    /// Fails if the addresses are in use. This error has one line, while that of a node has a page.
    /// A node that has just ended may hold its ports a little longer, until its last thread has
    /// ended.
    pub(super) fn check_free(&self, nodes: &[usize]) -> Result<()> {
        for node in nodes {
            let outer = self.place.net.outer(*node);
            let jmx = (Ipv4Addr::LOCALHOST, self.place.net.jmx_port(*node)).into();
            for address in [self.place.net.cql(*node), (outer, STORAGE_PORT).into(), jmx] {
                let free = || Ok(Attempt::of(TcpListener::bind(address)));
                wait("a free address", PORT_RELEASE_TIMEOUT, free).with_context(|| {
                    format!("{address} is taken; stop the cluster there, or take another --net")
                })?;
            }
        }
        Ok(())
    }

    /// Starts one node with a new configuration, and does not wait.
    pub(super) fn launch(&self, node: usize, join_mode: JoinMode) -> Result<()> {
        if self.process(node).is_some() {
            bail!("node {node} runs already");
        }
        let start = NodeStart {
            place: &self.place,
            settings: &self.settings,
            node,
            join_mode,
        };
        configuration::write(&start)?;
        let folder = self.place.node(node);
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(folder.log())?;
        let java = java::node(&start)?
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .process_group(0)
            .spawn()
            .context("failed to start java")?;
        let process = Process::find(java.id()).context("java ended at once")?;
        process.write(&folder.process())
    }

    /// The process of a node, if it runs.
    pub(super) fn process(&self, node: usize) -> Option<Process> {
        Process::read(&self.place.node(node).process())
    }

    pub(super) fn check_running(&self, node: usize) -> Result<()> {
        if self.process(node).is_some() {
            return Ok(());
        }
        let log = self.place.node(node).log();
        // The lines of the shutdown push the cause out of the log's tail.
        let text = read_log(&log);
        let failed_start = text.lines().rfind(|line| line.contains(FAILED_START));
        bail!(
            "node {node} ended; {} ends so:\n{}\nits last failed start: {}",
            log.display(),
            tail(&log),
            failed_start.unwrap_or("none")
        )
    }

    /// Fails if the process for which the cluster is started has ended.
    pub(super) fn check_owner(&self) -> Result<()> {
        match self.owner {
            Some(owner) if !owner.is_alive() => bail!("process {} has ended", owner.id),
            _ => Ok(()),
        }
    }

    /// Sends a signal to nodes; all of them have to run.
    pub(super) fn signal(&self, nodes: &[usize], signal: Signal) -> Result<()> {
        for node in nodes {
            let process = self.process(*node);
            process
                .with_context(|| format!("node {node} does not run"))?
                .signal(signal)?;
        }
        Ok(())
    }

    /// Kills nodes, and waits until they have ended.
    pub(super) fn kill(&self, nodes: &[usize]) -> Result<()> {
        self.signal(nodes, Signal::KILL)?;
        wait("the end of the nodes", KILL_TIMEOUT, || {
            Ok(self.look_for(nodes))
        })
    }

    fn look_for(&self, nodes: &[usize]) -> Attempt {
        let running = nodes.iter().find(|node| self.process(**node).is_some());
        running.map_or(Attempt::Done, |node| {
            Attempt::NotYet(format!("node {node} runs"))
        })
    }

    /// Starts nodes that had ended, and waits until they have joined the ring again.
    pub(super) fn up(&self, nodes: &[usize]) -> Result<()> {
        if keeper::find(&self.place).is_none() {
            bail!("the cluster is stopped; begin with start");
        }
        for node in nodes {
            self.launch(*node, JoinMode::Member)?;
        }
        ready::wait_for_cql(self, nodes)?;
        if self.is_whole() {
            ready::wait_for_replicas(self, nodes)?;
        }
        Ok(())
    }

    /// Kills a node, removes all its data, and starts it as its own replacement: it serves after it
    /// has fetched its data.
    pub(super) fn replace(&self, node: usize) -> Result<()> {
        self.make_seed(node)?;
        if self.process(node).is_some() {
            self.kill(&[node])?;
        }
        wait(
            "a replacement that the others let in",
            REPLACEMENT_TIMEOUT,
            || {
                let folder = self.place.node(node);
                fs::remove_dir_all(folder.path()).context("failed to remove the data")?;
                self.launch(node, JoinMode::Replacement)?;
                match ready::wait_for_cql(self, &[node]) {
                    Ok(()) => Ok(Attempt::Done),
                    // Until the others notice its end, they consider it alive, and the replacement
                    // gives up.
                    Err(error) if self.process(node).is_none() => {
                        Ok(Attempt::NotYet(error.to_string()))
                    }
                    Err(error) => Err(error),
                }
            },
        )?;
        ready::wait_for_replicas(self, &[node])
    }

    /// Makes a node a seed of all others; one that was added after their start is none yet.
    ///
    /// A replacement at the old address hibernates, and the others gossip to such a node only if it
    /// is their seed. Otherwise it may never hear of them, however often it starts
    /// (CASSANDRA-19580).
    fn make_seed(&self, seed: usize) -> Result<()> {
        for node in self.settings.layout.nodes() {
            if node == seed || self.process(node).is_none() {
                continue;
            }
            configuration::write(&NodeStart {
                place: &self.place,
                settings: &self.settings,
                node,
                join_mode: JoinMode::Member,
            })?;
            java::run_nodetool(self, node, &["reloadseeds".to_owned()])?;
        }
        Ok(())
    }

    /// Whether all nodes run and none is cut off.
    fn is_whole(&self) -> bool {
        let runs = |process: Process| !process.is_paused();
        let nodes = self.settings.layout.nodes();
        let all_run = nodes
            .iter()
            .all(|node| self.process(*node).is_some_and(runs));
        all_run && keeper::away(&self.place).is_ok_and(|away| away.is_empty())
    }

    /// Cuts these nodes off from the others; without nodes, ends the cut.
    pub(super) fn cut(&self, nodes: &[usize]) -> Result<()> {
        if !self.settings.layout.is_linked() {
            bail!("only a cluster of two data centers has a link that can be cut");
        }
        keeper::cut(&self.place, nodes)
    }
}

/// Locks the cluster, so that only one command at a time changes it. Dropping the file unlocks it.
pub(super) fn lock(place: &Place) -> Result<File> {
    fs::create_dir_all(&place.cluster)?;
    let file = File::create(place.cluster.join("lock"))?;
    file.try_lock()
        .context("another command changes this cluster")?;
    Ok(file)
}

/// Stops all nodes that run here; returns their number.
pub(super) fn stop(place: &Place) -> Result<usize> {
    stop_within(place, STOP_TIMEOUT)
}

/// Stops all nodes that run here, and kills those that outlast the limit; returns their number.
pub(super) fn stop_within(place: &Place, limit: Duration) -> Result<usize> {
    let nodes = running(place);
    // A node takes too long to stop if it cannot reach the others, so a cut is ended first. Without
    // a keeper there is none.
    drop(keeper::cut(place, &[]));
    for process in &nodes {
        // A paused process does not react to SIGTERM.
        process.signal(Signal::CONT)?;
        process.signal(Signal::TERM)?;
    }
    if wait_for_end(place, limit).is_err() {
        kill_all(place)?;
    }
    end_keeper(place)?;
    Ok(nodes.len())
}

fn end_keeper(place: &Place) -> Result<()> {
    if let Some(keeper) = keeper::find(place) {
        keeper.signal(Signal::KILL)?;
        wait("the end of the keeper", KILL_TIMEOUT, || {
            Ok(match keeper::find(place) {
                None => Attempt::Done,
                Some(_) => Attempt::NotYet("it runs".to_owned()),
            })
        })?;
    }
    Ok(())
}

/// Kills all nodes after the process that owns the cluster has ended: its data are no longer
/// needed. A start that is in progress notices the same and ends, but may have launched one more
/// node.
pub(super) fn end_for_lost_owner(place: &Place) -> Result<()> {
    for _ in 0..3 {
        kill_all(place)?;
        std::thread::sleep(Duration::from_secs(1));
    }
    kill_all(place)
}

fn kill_all(place: &Place) -> Result<()> {
    for process in running(place) {
        process.signal(Signal::KILL)?;
    }
    wait_for_end(place, KILL_TIMEOUT)
}

fn wait_for_end(place: &Place, limit: Duration) -> Result<()> {
    wait("the end of the nodes", limit, || {
        Ok(match running(place).len() {
            0 => Attempt::Done,
            count => Attempt::NotYet(format!("{count} run")),
        })
    })
}

/// All nodes that run here, in any layout.
fn running(place: &Place) -> Vec<Process> {
    let processes = (1..=MAX_NODE).map(|node| Process::read(&place.node(node).process()));
    processes.flatten().collect()
}

/// Kills the nodes, since a clean stop is not needed, and removes the data.
pub(super) fn wipe(place: &Place) -> Result<usize> {
    let count = running(place).len();
    kill_all(place)?;
    end_keeper(place)?;
    match fs::remove_dir_all(&place.cluster) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(error).context("failed to remove the data")
        }
        _ => Ok(count),
    }
}
