//! Lets the faults of a plan happen, and ends them.

use std::time::Duration;

use super::machine::Machine;
use super::{Action, World};
use crate::cassandra::{Failure, Fault, Link, NodeState};
use crate::plan::{FaultKind, MachinePlan, PlannedFault, RequestScope};
use crate::process::{ProcessId, machine_name};

/// The end of a fault.
pub(super) enum Recovery {
    Start(usize),
    Resume(ProcessId),
    ReplicasUp(Vec<usize>),
    /// Empty nodes take the place of those of a data center.
    EmptyNodes {
        data_center: usize,
        has_canaries: bool,
    },
    Reconnect(usize),
    FastLink,
}

impl World {
    pub(super) fn strike(&mut self, number: usize, fault: &PlannedFault, machine: usize) {
        let (name, kind) = (machine_name(machine), &fault.kind);
        let moment = fault
            .after
            .map_or_default(|trigger| format!(" after {trigger:?}"));
        self.run
            .history
            .note(format_args!("FAULT {number} at {name}{moment}: {kind:?}"));
        let data_center = self.machines[machine].data_center;
        self.excuse_fault(kind);
        match *kind {
            FaultKind::SetReplicas {
                data_center,
                replicas,
            } => self.set_replicas(data_center, replicas),
            FaultKind::CompleteReplicas => self.complete_replicas(),
            FaultKind::Destruction {
                data_center,
                lasting,
                has_canaries,
            } => {
                self.destroy_nodes(data_center);
                let recovery = Recovery::EmptyNodes {
                    data_center,
                    has_canaries,
                };
                self.schedule(lasting, Action::Recovery(recovery));
            }
            FaultKind::Comment => self.run.cluster.replace_comment(),
            FaultKind::OpenBucket => self.run.cluster.open_bucket(self.accounts[0].inbox()),
            // The checker takes both sides of a cut to have replicas.
            FaultKind::Cut { .. } if self.has_unused_data_center() => {}
            FaultKind::Kill { restart_after } => self.kill(machine, restart_after),
            FaultKind::Stop { restart_after } => self.stop(machine, restart_after),
            FaultKind::Pause { lasting } => self.pause(machine, lasting),
            FaultKind::SwitchMode(mode) => {
                self.machines[machine].mode = mode;
                self.stop(machine, Some(Duration::ZERO));
            }
            FaultKind::AddMachine => {
                let (added, mode) = (self.machines.len(), self.machines[machine].mode);
                let plan = MachinePlan {
                    data_center,
                    mode,
                    clock_offset: 0,
                };
                self.machines.push(Machine::new(added, plan));
                self.start(added);
            }
            FaultKind::SetClock(offset) => self.machines[machine].set_clock(offset),
            FaultKind::Replicas {
                ref nodes,
                state,
                lasting,
            } => {
                self.set_nodes(nodes, state);
                self.schedule(
                    lasting,
                    Action::Recovery(Recovery::ReplicasUp(nodes.clone())),
                );
            }
            FaultKind::Cut { lasting } => {
                let now = self.run.now();
                self.run.cluster.cut(data_center);
                self.run.checker().settings.cuts.begin(data_center, now);
                self.run.checker().disturbances.cut(now..=now + lasting);
                self.schedule(lasting, Action::Recovery(Recovery::Reconnect(data_center)));
            }
            FaultKind::SlowLink { link, lasting } => {
                self.run.cluster.set_link(link);
                self.schedule(lasting, Action::Recovery(Recovery::FastLink));
            }
            FaultKind::Requests {
                scope,
                failure,
                percent,
                lasting,
            } => {
                let fault = self.request_fault(scope, failure).percent(percent);
                if let Some(running) = &self.machines[machine].running {
                    running.launch.client.inject(fault.lasting(lasting));
                }
            }
            FaultKind::SuspendAll { lasting } => self.suspend_all(lasting),
        }
    }

    pub(super) fn recover(&mut self, recovery: Recovery) {
        match recovery {
            Recovery::Start(machine) => self.start(machine),
            Recovery::Resume(process) => self.resume(process),
            Recovery::ReplicasUp(nodes) => {
                self.run
                    .history
                    .note(format_args!("Cassandra nodes {nodes:?} are up"));
                self.set_nodes(&nodes, NodeState::Up);
            }
            Recovery::EmptyNodes {
                data_center,
                has_canaries,
            } => self.start_empty_nodes(data_center, has_canaries),
            Recovery::FastLink => {
                self.run.history.note(format_args!("the links are fast"));
                self.run.cluster.set_link(Link::default());
            }
            Recovery::Reconnect(data_center) => {
                self.run
                    .history
                    .note(format_args!("the cut of dc{} ends", data_center + 1));
                self.run.cluster.heal(data_center);
                let now = self.run.now();
                self.run.checker().settings.cuts.end(Some(data_center), now);
            }
        }
    }

    /// Changes the condition of Cassandra nodes. A destroyed node stays down.
    fn set_nodes(&self, nodes: &[usize], state: NodeState) {
        let layout = self.run.cluster.layout();
        for &node in nodes {
            if self.destroyed_center != Some(layout.data_center_of(node)) {
                self.run.cluster.set_node(node, state);
            }
        }
    }

    fn kill(&mut self, machine: usize, restart_after: Option<Duration>) {
        if let Some(running) = &mut self.machines[machine].running {
            running.restart_after = restart_after;
            let since = running.paused_at.unwrap_or(self.run.now());
            self.run
                .checker()
                .disturbances
                .halted(running.launch.id, since..=Duration::MAX);
            self.end_process(machine);
        }
    }

    /// Sends SIGTERM to the process of a machine.
    pub(crate) fn stop(&mut self, machine: usize, restart_after: Option<Duration>) {
        if let Some(running) = &mut self.machines[machine].running {
            (running.is_stopping, running.restart_after) = (true, restart_after);
            self.run.checker().disturbances.stopping(running.launch.id);
            running.launch.stop.notify_one();
            self.step(machine);
        }
    }

    fn pause(&mut self, machine: usize, lasting: Duration) {
        let running = self.machines[machine].running.as_mut();
        if let Some(running) = running.filter(|running| running.paused_at.is_none()) {
            running.paused_at = Some(self.run.now());
            let process = running.launch.id;
            self.schedule(lasting, Action::Recovery(Recovery::Resume(process)));
            // Others may repeat its work before the end of the pause is known.
            let now = self.run.now();
            self.run.checker().disturbances.halted(process, now..=now);
        }
    }

    fn resume(&mut self, process: ProcessId) {
        let running = self.machines[process.machine].running.as_mut();
        let running = running.filter(|running| running.launch.id == process);
        if let Some(since) = running.and_then(|running| running.paused_at.take()) {
            self.run.history.note(format_args!("{process} continues"));
            self.run
                .checker()
                .disturbances
                .halted(process, since..=self.run.now());
            self.step(process.machine);
        }
    }

    pub(crate) fn suspend_all(&mut self, lasting: Duration) {
        let period = self.run.now()..=self.run.now() + lasting;
        self.run
            .checker()
            .outages
            .suspended(self.run.now(), lasting);
        let disturbances = &mut self.run.checker().disturbances;
        disturbances.suspended(&period);
        for running in self
            .machines
            .iter()
            .filter_map(|machine| machine.running.as_ref())
        {
            disturbances.halted(running.launch.id, period.clone());
        }
        self.run.timeline.skip(lasting);
        self.suspended += lasting;
    }

    fn request_fault(&self, scope: RequestScope, failure: Failure) -> Fault {
        let fault = Fault::new(failure);
        match scope {
            RequestScope::All => fault,
            RequestScope::Reads => fault.reads(),
            RequestScope::Writes => fault.writes(),
            RequestScope::Table(table) => fault.table(table),
            RequestScope::WritesTo(table) => fault.writes().table(table),
            RequestScope::Statement(statement) => fault.statement(statement),
            RequestScope::Mailbox(mailbox) => fault.partition(self.accounts[mailbox].to_key()),
        }
    }
}
