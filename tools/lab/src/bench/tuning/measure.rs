//! Gives loads to clusters in turns.
//!
//! The speed of a virtual machine can change threefold within an hour, more than any setting of one
//! node changes. So the clusters of all variants run at once, and take turns of a few seconds.

use anyhow::{Context as _, Result};
use xtask::command::say;

use super::cluster::VariantCluster;
use super::figures::Turns;
use super::variant::{ALL, in_turn};
use crate::bench::place::Place;

/// The length of a turn of a variant.
const MAIL_TURN: &str = "--duration 2s";
const POLL_TURN: &str = "--duration 1s";

/// The amount of work.
#[derive(Debug, Clone, Copy)]
pub(super) struct TuningWorkload {
    pub(super) rounds: usize,
    /// Mails and polls before measuring. They are counted, not timed, since a JVM compiles code
    /// after a number of calls.
    pub(super) warm_up_mails: u32,
    pub(super) warm_up_polls: u32,
    /// The turns of each variant in a round.
    pub(super) turns: usize,
}

/// The options of all measurements.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bench {
    /// The net of the first cluster; the others have the next ones.
    pub(super) net: u8,
    pub(super) workload: TuningWorkload,
}

impl Bench {
    /// Measures a round on new clusters, one in each place. Returns the turns of [`ALL`] variants,
    /// in their order.
    pub(super) fn vary_settings(self, places: &[Place], round: usize) -> Result<Vec<Turns>> {
        let mut clusters = Vec::new();
        let indices: [usize; ALL.len()] = std::array::from_fn(|index| index);
        for (offset, index) in (0..).zip(in_turn(indices, round)) {
            let net = self.net.checked_add(offset).context("--net is too high")?;
            say(ALL[index].name);
            let cluster = VariantCluster::start(&places[index], net, &ALL[index])?;
            clusters.push((index, cluster));
        }
        for (index, cluster) in &clusters {
            say(&format!("warming up: {}", ALL[*index].name));
            cluster.poll(&format!("--count {}", self.workload.warm_up_polls))?;
            self.warm_up(cluster)?;
        }
        let mut turns = vec![Turns::default(); ALL.len()];
        for turn in 1..=self.workload.turns {
            say(&format!("turn {turn} of {}", self.workload.turns));
            for (index, cluster) in &clusters {
                turns[*index].mails.push(cluster.deliver(MAIL_TURN)?);
            }
            for (index, cluster) in &clusters {
                turns[*index].polls.push(cluster.poll(POLL_TURN)?);
            }
            // Background work of a cluster must not always disturb the same other one.
            clusters.reverse();
        }
        Ok(turns)
    }

    fn warm_up(self, cluster: &VariantCluster) -> Result<()> {
        let extent = format!("--count {} --allow-errors", self.workload.warm_up_mails);
        cluster.deliver(&extent).map(drop)
    }
}
