//! The steps of docs/manual/cassandra-growth.md that add a node, remove one, and add a data
//! center. A test compares their commands with the manual.

use anyhow::{Context as _, Result};

use crate::bench::cluster::Ring;

/// One step of an administrator.
#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    /// Starts a node in this data center, and waits until it has joined.
    Start(&'static str),
    /// Runs `nodetool decommission` on the oldest node, and stops it.
    Decommission,
    /// Runs a command on these nodes, one after the other.
    Nodetool(Selection, &'static str),
    /// Gives these keyspaces three replicas in both data centers.
    Replicate(&'static [&'static str]),
}

/// The nodes on which a command runs.
#[derive(Debug, Clone, Copy)]
pub(super) enum Selection {
    All,
    AllButNewest,
    Center(&'static str),
}

/// The steps in their order, each with its name in the table.
pub(super) const STEPS: [(&str, Step); 10] = [
    ("add a fourth node", Step::Start("dc1")),
    (
        "clean up the others",
        Step::Nodetool(Selection::AllButNewest, "cleanup"),
    ),
    ("decommission the first node", Step::Decommission),
    ("start a node in dc2", Step::Start("dc2")),
    ("start a second one", Step::Start("dc2")),
    ("start a third one", Step::Start("dc2")),
    (
        "give dc2 replicas",
        Step::Replicate(&[
            "system_auth",
            "system_distributed",
            "system_traces",
            "cassmail",
        ]),
    ),
    (
        "rebuild",
        Step::Nodetool(Selection::Center("dc2"), "rebuild -- dc1"),
    ),
    (
        "repair the roles",
        Step::Nodetool(Selection::All, "repair --full system_auth"),
    ),
    (
        "repair the mail",
        Step::Nodetool(Selection::All, "repair --full -pr cassmail"),
    ),
];

impl Step {
    pub(super) fn run(self, ring: &Ring) -> Result<()> {
        let oldest = || {
            let node = ring.nodes()?.into_iter().next();
            anyhow::Ok(node.context("there is no node")?.number.to_string())
        };
        match self {
            Self::Start(center) => ring.run(&["add", center]),
            Self::Decommission => ring.run(&["decommission", &oldest()?]),
            Self::Nodetool(selection, words) => nodetool(ring, selection, words),
            Self::Replicate(keyspaces) => {
                let statements: String = keyspaces.iter().map(|it| alter(it)).collect();
                ring.run(&["cql", &oldest()?, &statements])
            }
        }
    }
}

fn nodetool(ring: &Ring, selection: Selection, words: &str) -> Result<()> {
    let mut nodes = ring.nodes()?;
    match selection {
        Selection::All => {}
        Selection::AllButNewest => drop(nodes.pop()),
        Selection::Center(center) => nodes.retain(|node| node.center == center),
    }
    for node in nodes {
        let number = node.number.to_string();
        let command = ["nodetool", &number].into_iter().chain(words.split(' '));
        let done = ring.run(&command.collect::<Vec<_>>());
        done.with_context(|| format!("nodetool {words} on node {number}"))?;
    }
    Ok(())
}

fn alter(keyspace: &str) -> String {
    format!(
        "ALTER KEYSPACE {keyspace} WITH replication = \
         {{'class': 'NetworkTopologyStrategy', 'dc1': 3, 'dc2': 3}};"
    )
}

#[cfg(test)]
mod tests {
    use xtask::command::root;

    use super::{STEPS, Step, alter};

    fn commands(step: Step) -> Vec<String> {
        match step {
            Step::Start(_) => Vec::new(),
            Step::Decommission => vec!["nodetool decommission".to_owned()],
            Step::Nodetool(_, words) => vec![format!("nodetool {words}")],
            Step::Replicate(keyspaces) => keyspaces.iter().map(|it| alter(it)).collect(),
        }
    }

    #[test]
    fn each_command_is_in_the_manual_or_in_the_script_that_it_calls() {
        let read = |file| std::fs::read_to_string(root().join(file)).unwrap();
        let script =
            read("deploy/cassandra/cassmail-cassandra").replace("\"$keyspace\"", "cassmail");
        let documented = read("docs/manual/cassandra-growth.md") + &script;

        for command in STEPS.iter().flat_map(|(_, step)| commands(*step)) {
            assert!(documented.contains(&format!(" {command}")), "{command}");
        }
    }
}
