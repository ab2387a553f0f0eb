//! Counts what machines use: processor time by process, throttled periods, and requests.

use anyhow::Result;
use cassmail_testbed::usage::{cpu_of, cpu_of_threads};
use serde::{Deserialize, Serialize};

use super::cluster::Cluster;
use super::control_group::{ControlGroup, Throttling};
use crate::bench::{clock, machine};

/// The names of the JVM's compiler threads, cut to the 15 characters that the kernel keeps.
const COMPILER_THREADS: [&str; 2] = ["C1 CompilerThre", "C2 CompilerThre"];

/// The processor time of all machines. All times are in seconds.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Usage {
    /// The time that has passed.
    pub(super) seconds: f64,
    /// The processor time of the whole computer, with the generator and the kernel's threads.
    pub(super) host: f64,
    pub(super) machines: Vec<MachineUsage>,
}

/// The processor time of one machine, in seconds.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct MachineUsage {
    pub(super) cassmail: f64,
    pub(super) cassandra: f64,
    /// The part of Cassandra's time that its JIT compilers took.
    pub(super) compilers: f64,
    pub(super) throttling: Throttling,
}

/// The messages in a cluster.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Traffic {
    /// Requests as cassmail counts them.
    pub(super) requested: f64,
    /// Requests as Cassandra counts them: also those that the driver repeats on a second node
    /// because the first is slow, and its keepalives.
    pub(super) received: f64,
    /// Messages between Cassandra nodes.
    pub(super) internode: f64,
}

impl MachineUsage {
    /// Reads the counters of a group and of the processes with these IDs.
    pub(super) fn read(group: &ControlGroup, cassandra: u32, cassmail: u32) -> Result<Self> {
        let mut compilers = 0.0;
        for name in COMPILER_THREADS {
            compilers += cpu_of_threads(cassandra, name)?.as_secs_f64();
        }
        Ok(Self {
            cassmail: cpu_of(cassmail)?.as_secs_f64(),
            cassandra: cpu_of(cassandra)?.as_secs_f64(),
            compilers,
            throttling: group.throttling()?,
        })
    }

    pub(super) fn total(&self) -> f64 {
        self.cassmail + self.cassandra
    }

    fn since(&self, before: &Self) -> Self {
        let (now, then) = (self.throttling, before.throttling);
        Self {
            cassmail: self.cassmail - before.cassmail,
            cassandra: self.cassandra - before.cassandra,
            // The JVM may have ended a compiler thread.
            compilers: (self.compilers - before.compilers).max(0.0),
            throttling: Throttling {
                periods: now.periods.saturating_sub(then.periods),
                throttled: now.throttled.saturating_sub(then.throttled),
            },
        }
    }
}

impl Usage {
    /// Adds the time and the counter of the computer to the counters of the machines.
    pub(super) fn now(machines: Vec<MachineUsage>) -> Self {
        Self {
            seconds: clock::unix_seconds(),
            host: machine::busy().as_secs_f64(),
            machines,
        }
    }

    pub(super) fn since(&self, before: &Self) -> Self {
        let pairs = self.machines.iter().zip(&before.machines);
        Self {
            seconds: self.seconds - before.seconds,
            host: self.host - before.host,
            machines: pairs.map(|(now, then)| now.since(then)).collect(),
        }
    }

    pub(super) fn sum(&self, figure: impl Fn(&MachineUsage) -> f64) -> f64 {
        self.machines.iter().map(figure).sum()
    }
}

impl Traffic {
    /// The counters since the start of the nodes.
    pub(super) fn read(clusters: &[Cluster]) -> Result<Self> {
        let mut sum = Self::default();
        for cluster in clusters {
            let Cluster { nodes, ring, .. } = cluster;
            for number in 0..cluster.servers.len() {
                sum.requested += nodes.metric(number, "cassmail_store_requests_total")?;
            }
            sum.received += ring.sum("request_count", "system_views.clients")?;
            sum.internode += ring.sum("sent_count", "system_views.internode_outbound")?;
        }
        Ok(sum)
    }

    pub(super) fn since(self, before: Self) -> Self {
        Self {
            requested: self.requested - before.requested,
            received: self.received - before.received,
            internode: self.internode - before.internode,
        }
    }
}
