//! Changes the replication, as an operator does.

use std::time::Duration;

use super::faults::Recovery;
use super::{Action, World};
use crate::checker::Verdict;

/// The time from `ALTER KEYSPACE` to the operator's next command.
const TYPING_TIME: Duration = Duration::from_secs(10);

impl World {
    /// Changes the replicas of a data center. A new one gets its servers long before its data.
    pub(super) fn set_replicas(&mut self, data_center: usize, replicas: usize) {
        let is_new = self.run.cluster.replicas(data_center) == 0;
        self.run.cluster.set_replicas(data_center, replicas);

        for machine in 0..self.machines.len() {
            if is_new && self.machines[machine].data_center == data_center {
                self.schedule(TYPING_TIME, Action::Recovery(Recovery::Start(machine)));
            }
        }
    }

    pub(super) fn complete_replicas(&self) {
        let is_repaired = self.run.cluster.complete_replicas();
        let result = if is_repaired { "succeeds" } else { "fails" };
        self.run.history.note(format_args!("the repair {result}"));
    }

    pub(super) fn has_unused_data_center(&self) -> bool {
        self.growth
            .is_some_and(|growth| self.run.cluster.replicas(growth.data_center) == 0)
    }

    /// Takes the steps that are left when all faults have ended.
    pub(super) fn finish_growth(&mut self) -> Verdict {
        if let Some(growth) = self.growth {
            self.set_replicas(growth.data_center, self.run.cluster.layout().replicas);
            self.pass(TYPING_TIME)?;
            self.complete_replicas();
        }
        Ok(())
    }
}
