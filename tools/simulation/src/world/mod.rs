//! The machines of a run, and the loop that decides what happens next: a timer, a job or a fault.

mod excuses;
mod faults;
mod growth;
mod machine;

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::AccountId;
use parking_lot::Mutex;

use crate::checker::{Excuse, Verdict, Violation, require};
use crate::plan::{Growth, Plan, PlannedFault, Settings};
use crate::run::Run;
use crate::server::Server;
use crate::work::{Job, accounts, filing, settings};
use faults::Recovery;
use machine::Machine;

/// Maximum time that the world waits for a start, a stop or a command when there are no faults.
const STEP_TIMEOUT: Duration = Duration::from_mins(30);

/// The time until all nodes know a new domain: they cache what they have read.
const CACHE_TTL: Duration = Duration::from_secs(31);

/// What the agenda can have.
enum Action {
    Job(Job),
    /// A fault, with its number.
    Fault(usize, PlannedFault),
    Recovery(Recovery),
}

pub(crate) struct World {
    pub(crate) run: Arc<Run>,
    pub(crate) machines: Vec<Machine>,
    settings: Settings,
    growth: Option<Growth>,
    /// See [`Plan::loses_knowledge`].
    loses_knowledge: bool,
    /// The data center whose Cassandra nodes are lost, until empty ones take their place.
    destroyed_center: Option<usize>,
    /// Actions by their time, then by the order of their planning. Their times do not count
    /// suspensions of all machines.
    agenda: BTreeMap<(Duration, usize), Action>,
    planned_actions: usize,
    suspended: Duration,
    /// Faults that wait for their triggers, with their numbers.
    armed: Vec<(usize, PlannedFault)>,
    /// The accounts of [`Run::mailboxes`].
    accounts: Vec<AccountId>,
    /// Whether a process has ended while it knew of partitions to heal.
    pub(crate) needs_scrub_to_heal: bool,
    /// When a process has last ended, and the longest time without any process.
    last_end: Duration,
    pub(crate) longest_downtime: Duration,
}

impl World {
    pub(crate) fn new(run: Arc<Run>, plan: &Plan) -> Self {
        let machines = plan.machines.iter().enumerate();
        Self {
            run,
            machines: machines
                .map(|(number, &plan)| Machine::new(number, plan))
                .collect(),
            settings: plan.settings,
            growth: plan.growth,
            loses_knowledge: plan.loses_knowledge,
            destroyed_center: None,
            agenda: BTreeMap::new(),
            planned_actions: 0,
            suspended: Duration::ZERO,
            armed: Vec::new(),
            accounts: Vec::new(),
            needs_scrub_to_heal: false,
            last_end: Duration::ZERO,
            longest_downtime: Duration::ZERO,
        }
    }

    /// Starts all machines, and creates the accounts.
    pub(crate) fn set_up(&mut self, plan: &Plan) -> Verdict {
        for machine in 0..self.machines.len() {
            self.start(machine);
        }
        self.wait_for_servers()?;
        let (server, has_imports) = (self.servers().remove(0), plan.has_imports());
        let created = self.call(&server, async move |server| {
            let days = server.launch.settings.trash_days;
            server.services.administration.set_trash_days(days).await?;
            if has_imports {
                accounts::set_up_move(&server).await?;
            }
            accounts::set_up(&server).await
        })?;
        self.accounts = created.map_err(|error| command_failed(&error))?;
        if plan.has_settings() {
            let created = self.call(&server, async |server| settings::set_up(&server).await)?;
            created.map_err(|error| command_failed(&error))?;
        }
        if plan.has_filing() {
            let created = self.call(&server, async |server| filing::set_up(&server).await)?;
            created.map_err(|error| command_failed(&error))?;
        }
        self.pass(CACHE_TTL)
    }

    /// Performs the jobs and faults of the plan, then ends all faults.
    pub(crate) fn work_under_faults(&mut self, plan: &Plan, without: &BTreeSet<usize>) -> Verdict {
        for job in &plan.jobs {
            self.schedule(job.at, Action::Job(job.clone()));
        }
        let faults = (1..).zip(&plan.faults);
        for (number, fault) in faults.filter(|(number, _)| !without.contains(number)) {
            self.schedule(fault.at, Action::Fault(number, fault.clone()));
        }
        self.pass(plan.duration)?;
        self.run.history.note("calm: all faults end");
        self.armed.clear();
        self.run.cluster.calm();
        self.run.checker().outages.end(self.run.now());
        self.run.checker().settings.cuts.end(None, self.run.now());
        for action in std::mem::take(&mut self.agenda).into_values() {
            if let Action::Recovery(recovery) = action {
                self.recover(recovery);
            }
        }
        for running in self
            .machines
            .iter_mut()
            .filter_map(|machine| machine.running.as_mut())
        {
            running.restart_after = running.restart_after.map(|_| Duration::ZERO);
        }
        self.finish_growth()?;
        self.wait_for_servers()
    }

    /// The servers that take clients.
    pub(crate) fn servers(&self) -> Vec<Arc<Server>> {
        self.machines
            .iter()
            .filter_map(Machine::server)
            .cloned()
            .collect()
    }

    /// Lets time pass.
    pub(crate) fn pass(&mut self, duration: Duration) -> Verdict {
        self.pass_until(duration, |_| false).map(drop)
    }

    /// Waits until no process is starting or stopping.
    pub(crate) fn wait_for_servers(&mut self) -> Verdict {
        let is_steady = |machine: &Machine| machine.running.is_none() || machine.server().is_some();
        let are_steady =
            |world: &Self| world.agenda.is_empty() && world.machines.iter().all(is_steady);
        let are_steady = self.pass_until(STEP_TIMEOUT, are_steady)?;
        require(
            are_steady,
            "without faults, a server starts and stops",
            String::new,
        )
    }

    /// Runs a task in the process of a server, and lets time pass until it has ended.
    pub(crate) fn call<T, F>(
        &mut self,
        server: &Arc<Server>,
        task: impl FnOnce(Arc<Server>) -> F,
    ) -> Result<T, Violation>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let result = Arc::new(Mutex::new(None));
        let (task, slot) = (task(Arc::clone(server)), Arc::clone(&result));
        self.spawn(server, async move {
            let value = task.await;
            *slot.lock() = Some(value);
        });
        self.pass_until(STEP_TIMEOUT, |_| result.lock().is_some())?;
        let value = result.lock().take();
        value.ok_or_else(|| command_failed(&"it has not ended"))
    }

    /// Lets at most `limit` pass; returns whether the condition was reached.
    fn pass_until(
        &mut self,
        limit: Duration,
        is_reached: impl Fn(&Self) -> bool,
    ) -> Result<bool, Violation> {
        let end = self.active_time() + limit;
        loop {
            self.run.verdict()?;
            if is_reached(self) {
                return Ok(true);
            }
            let next_action = self
                .agenda
                .keys()
                .next()
                .map(|&(at, _)| at)
                .filter(|&at| at <= end);
            let timer = self
                .run
                .timeline
                .fire_next(next_action.unwrap_or(end) + self.suspended);
            match (timer, next_action) {
                (Some(process), _) => self.step(process.machine),
                (None, Some(_)) => self.perform_next_action(),
                (None, None) => return Ok(false),
            }
        }
    }

    /// The time since the start of the run, without the suspensions of all machines.
    fn active_time(&self) -> Duration {
        self.run.now().saturating_sub(self.suspended)
    }

    fn schedule(&mut self, delay: Duration, action: Action) {
        self.planned_actions += 1;
        let key = (self.active_time() + delay, self.planned_actions);
        self.agenda.insert(key, action);
    }

    fn perform_next_action(&mut self) {
        match self.agenda.pop_first().map(|(_, action)| action) {
            Some(Action::Job(mut job)) => {
                let mut servers = self.servers();
                let is_preferred =
                    |server: &Arc<Server>| job.data_center == Some(server.launch.data_center);
                if servers.iter().any(is_preferred) {
                    servers.retain(is_preferred);
                }
                if let Some(server) = servers.get(job.random.below(servers.len())) {
                    self.spawn(server, job.perform(Arc::clone(server)));
                }
            }
            Some(Action::Fault(number, fault)) if fault.after.is_some() => {
                self.armed.push((number, fault));
            }
            Some(Action::Fault(number, fault)) => {
                self.strike(number, &fault, fault.machine % self.machines.len());
            }
            Some(Action::Recovery(recovery)) => self.recover(recovery),
            None => {}
        }
    }

    /// Starts a task in the process of a server.
    pub(crate) fn spawn(
        &mut self,
        server: &Server,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let machine = server.launch.id.machine;
        if let Some(running) = &self.machines[machine].running {
            running.process.spawn(task);
        }
        self.step(machine);
    }

    /// Lets the process of a machine run until it waits, unless it is paused.
    fn step(&mut self, machine: usize) {
        let running = self.machines[machine].running.as_ref();
        let Some(running) = running.filter(|running| running.paused_at.is_none()) else {
            return;
        };
        self.run.history.set_running(Some(running.launch.id));
        running.process.step();
        self.run.history.set_running(None);
        let has_exited = running.progress.has_exited.get().is_some();
        self.watch_degradation(machine);
        if has_exited {
            self.end_process(machine);
        }
        let triggers = std::mem::take(&mut *self.run.triggers.lock());
        let data_center = self.machines[machine].data_center;
        let is_due = |(_, fault): &(usize, PlannedFault)| {
            fault
                .after
                .is_some_and(|it| it.is_among(&triggers, data_center))
        };
        if let Some(due) = self.armed.iter().position(is_due) {
            let (number, fault) = self.armed.remove(due);
            self.strike(number, &fault, machine);
        }
    }

    /// Tells the checker when a process begins to give provisional UIDs, before any client can see
    /// one.
    fn watch_degradation(&mut self, machine: usize) {
        let Some(running) = &mut self.machines[machine].running else {
            return;
        };
        let server = running.progress.server.get();
        let is_degraded = server.is_some_and(|server| server.gives_provisional_uids());
        let was_degraded = std::mem::replace(&mut running.gives_provisional_uids, is_degraded);
        if is_degraded && !was_degraded {
            self.run.check(|checker| checker.degraded(self.run.now()));
        }
    }

    /// Starts a process on a machine that has none, if its data center has replicas.
    pub(crate) fn start(&mut self, machine: usize) {
        if self
            .run
            .cluster
            .replicas(self.machines[machine].data_center)
            == 0
        {
            return;
        }
        // A new process has to watch the others for a while before it finishes their work.
        if !self.accounts.is_empty() {
            self.excuse(Excuse::Delay, Duration::ZERO);
        }

        if self.machines.iter().all(|it| it.running.is_none()) {
            let downtime = self.run.now().saturating_sub(self.last_end);
            self.longest_downtime = self.longest_downtime.max(downtime);
        }
        if self.machines[machine].running.is_none() {
            self.machines[machine].start(&self.run, self.settings);
            self.step(machine);
        }
    }

    /// Drops the process of a machine with all its tasks.
    fn end_process(&mut self, machine: usize) {
        let Some(running) = self.machines[machine].running.take() else {
            return;
        };
        self.run
            .history
            .note(format_args!("{} has ended", running.launch.id));
        self.last_end = self.run.now();
        self.excuse(Excuse::Delay, Duration::ZERO);
        let server = running.progress.server.get();
        self.needs_scrub_to_heal |= server.is_some_and(|server| server.is_degraded());
        if let Some(delay) = running.restart_after {
            self.schedule(delay, Action::Recovery(Recovery::Start(machine)));
        }
    }
}

/// The violation of a command that has failed although there are no faults.
pub(crate) fn command_failed(error: &impl std::fmt::Display) -> Violation {
    Violation {
        rule: "without faults, each command succeeds",
        detail: error.to_string(),
    }
}
