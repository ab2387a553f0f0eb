//! Draws the faults of a run.
//!
//! Errors hide just after a write of a protocol and near its time limits, so faults prefer those
//! moments and durations.

use std::time::Duration;

use cassmail_outbound::OutboundMode;

use super::{Length, Plan, RUSH_DURATION, any_mode, clock_error};
use crate::cassandra::{Cql, Failure, Link, NodeState};
use crate::random::Random;

/// Seconds near which something changes: beats, time limits, the fence, the silence of the dead.
const SHORT_FAULT_SECONDS: &[u64] = &[1, 5, 10, 20, 25, 45, 65, 75, 90, 110, 200];

/// Seconds near which buckets are retired, and data centers take over from each other.
const LONG_FAULT_SECONDS: &[u64] = &[1800, 3000, 3300, 3300, 3600, 3900];

/// Writes after which the next step of a protocol is still to come.
const CRITICAL_WRITES: &[Cql] = &[
    Cql::PutSpool,
    Cql::PutSpool,
    Cql::MarkDone,
    Cql::PutHead,
    Cql::PutRow,
    Cql::DropRow,
    Cql::PutTrashDay,
    Cql::PutBucket,
    Cql::PutQueued,
    Cql::PutQueued,
    Cql::PutDue,
    Cql::PutDue,
    Cql::PutQueueMark,
    Cql::PutAddress,
];

/// Tables whose requests can fail alone.
const TABLES: &[&str] = &[
    "mbox",
    "mbox",
    "mbox_dir",
    "trash_dir",
    "blob",
    "spool",
    "node",
    "outbound",
    "outbound",
    "outbound_due",
    "outbound_mark",
];

/// The step of a process after which a fault strikes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trigger {
    /// The process has sent this statement to Cassandra.
    Write(Cql),
    /// The same, outside of the first data center.
    RemoteWrite(Cql),
    /// The process has sent DATA to another server, but not yet the message.
    DataCommand,
}

impl Trigger {
    /// Whether it is one of the `steps` that a process in this data center has taken.
    pub(crate) fn is_among(self, steps: &[Self], data_center: usize) -> bool {
        match self {
            Self::RemoteWrite(cql) => data_center > 0 && steps.contains(&Self::Write(cql)),
            _ => steps.contains(&self),
        }
    }
}

/// A fault and its moment.
#[derive(Debug, Clone)]
pub(crate) struct PlannedFault {
    pub(crate) at: Duration,
    /// If set, the fault waits from `at` on for this step, and strikes the machine that takes it.
    pub(crate) after: Option<Trigger>,
    /// The machine that it strikes, modulo their number.
    pub(crate) machine: usize,
    pub(crate) kind: FaultKind,
}

/// What goes wrong.
#[derive(Debug, Clone)]
pub(crate) enum FaultKind {
    /// `kill -9`. Without `restart_after` the machine stays off.
    Kill { restart_after: Option<Duration> },
    /// SIGTERM.
    Stop { restart_after: Option<Duration> },
    /// SIGSTOP, and later SIGCONT.
    Pause { lasting: Duration },
    /// A restart with another `outbound.mode`.
    SwitchMode(OutboundMode),
    /// Another machine starts in the same data center.
    AddMachine,
    /// The wall clock is set to this many milliseconds ahead of the true time.
    SetClock(i64),
    /// Nodes of Cassandra fail.
    Replicas {
        nodes: Vec<usize>,
        state: NodeState,
        lasting: Duration,
    },
    /// `ALTER KEYSPACE` gives a data center this many replicas.
    SetReplicas { data_center: usize, replicas: usize },
    /// The operator repairs the keyspace, and says so if that succeeds.
    CompleteReplicas,
    /// All Cassandra nodes of a data center are lost, and after this time empty ones take their
    /// place. With `has_canaries`, a rebuild has brought them these rows, and nothing else.
    Destruction {
        data_center: usize,
        lasting: Duration,
        has_canaries: bool,
    },
    /// Somebody sets a comment on the table that has the record of replicas.
    Comment,
    /// A writer opens a new bucket in the mailbox of the IMAP clients, as it does by chance after
    /// hundreds of messages.
    OpenBucket,
    /// The data center of the machine is cut off from the others.
    Cut { lasting: Duration },
    /// The links between data centers are long and thin.
    SlowLink { link: Link, lasting: Duration },
    /// Requests of the process fail.
    Requests {
        scope: RequestScope,
        failure: Failure,
        percent: u8,
        lasting: Duration,
    },
    /// All machines are suspended. Other faults continue, and this time does not count for them.
    SuspendAll { lasting: Duration },
}

/// Which requests of a process fail.
#[derive(Debug, Clone, Copy)]
pub(crate) enum RequestScope {
    All,
    Reads,
    Writes,
    Table(&'static str),
    WritesTo(&'static str),
    Statement(Cql),
    /// The partitions of one mailbox, as when two nodes of a large ring are down.
    Mailbox(usize),
}

/// Adds one fault, or several that belong together.
type Pattern = fn(&mut FaultDraw<'_>);

/// The faults of a plan, in the order of their times.
pub(super) fn draw(plan: &Plan, random: &mut Random) -> Vec<PlannedFault> {
    let all: [Pattern; 16] = [
        |draw| draw.end_process(true),
        |draw| draw.end_process(false),
        |draw| draw.restart_in_turns(),
        |draw| draw.pause(),
        |draw| draw.pause_while_sending(),
        |draw| draw.change_machine(),
        |draw| draw.set_clock(),
        |draw| draw.fail_replicas(),
        |draw| draw.cut(),
        |draw| draw.cut(),
        |draw| draw.slow_link(),
        |draw| draw.fail_requests(),
        |draw| draw.fail_requests(),
        |draw| draw.overload(),
        |draw| draw.disturb_takeover(),
        |draw| draw.kill_during_outage(),
    ];
    let chance = random.pick(&[15, 30, 50]);
    let patterns: Vec<_> = all.into_iter().filter(|_| random.percent(chance)).collect();
    // A restart forgets which buckets are to be retired.
    let is_quiet = plan.length == Length::Hours && random.percent(70);
    let count = if patterns.is_empty() || is_quiet {
        0
    } else {
        random.between(2, 8)
    };
    let mut draw = FaultDraw {
        plan,
        random,
        at: Duration::ZERO,
        faults: Vec::new(),
    };
    for _ in 0..count {
        draw.at = draw.random.up_to(plan.duration);
        draw.random.pick(&patterns)(&mut draw);
    }
    match plan.length {
        Length::Minutes => {}
        Length::Hours => draw.add_long_faults(),
        Length::Days => draw.add_days(),
        Length::WeeksOnHold => draw.suspend_all(17),
    }
    draw.faults.sort_by_key(|fault| fault.at);
    draw.faults
}

struct FaultDraw<'a> {
    plan: &'a Plan,
    random: &'a mut Random,
    /// The time of the next fault.
    at: Duration,
    faults: Vec<PlannedFault>,
}

impl FaultDraw<'_> {
    fn push(&mut self, machine: usize, after: Option<Trigger>, kind: FaultKind) {
        let at = self.at;
        self.faults.push(PlannedFault {
            at,
            after,
            machine,
            kind,
        });
    }

    /// Adds a fault for any machine, in half of the cases just after a write.
    fn push_anywhere(&mut self, kind: FaultKind) {
        let after = self
            .random
            .percent(50)
            .then(|| Trigger::Write(self.random.pick(CRITICAL_WRITES)));
        let machine = self.random.below(60);
        self.push(machine, after, kind);
    }

    fn push_everywhere(&mut self, kind: &FaultKind) {
        for machine in 0..self.plan.machines.len() {
            self.push(machine, None, kind.clone());
        }
    }

    fn any_machine(&mut self) -> usize {
        self.random.below(self.plan.machines.len())
    }

    fn ending(&mut self, is_kill: bool) -> FaultKind {
        let downtime = self.random.near(&[0, 0, 1, 10, 20, 45, 90, 120, 200]);
        let restart_after = self.random.percent(90).then_some(downtime);
        if is_kill {
            FaultKind::Kill { restart_after }
        } else {
            FaultKind::Stop { restart_after }
        }
    }

    fn end_process(&mut self, is_kill: bool) {
        let kind = self.ending(is_kill);
        self.push_anywhere(kind);
    }

    fn restart_in_turns(&mut self) {
        for machine in 0..self.random.between(2, 6) {
            let restart_after = Some(self.random.near(&[0, 1, 5, 15]));
            self.push(machine, None, FaultKind::Stop { restart_after });
            self.at += self.random.near(&[5, 15, 30, 60]);
        }
    }

    fn pause(&mut self) {
        let lasting = self.random.near(SHORT_FAULT_SECONDS);
        self.push_anywhere(FaultKind::Pause { lasting });
    }

    /// A process sleeps in the middle of a message for long enough that another one sends it.
    fn pause_while_sending(&mut self) {
        let lasting = self.random.near(&[45, 110, 200, 300]);
        self.push(0, Some(Trigger::DataCommand), FaultKind::Pause { lasting });
    }

    fn change_machine(&mut self) {
        let kind = match self.plan.length {
            Length::WeeksOnHold => FaultKind::SwitchMode(OutboundMode::Off),
            _ if self.random.percent(40) => FaultKind::AddMachine,
            _ => FaultKind::SwitchMode(any_mode(self.random)),
        };
        self.push_anywhere(kind);
    }

    fn set_clock(&mut self) {
        let kind = FaultKind::SetClock(clock_error(self.random));
        self.push_anywhere(kind);
    }

    fn fail_replicas(&mut self) {
        let layout = &self.plan.layout;
        let first = self.random.below(layout.data_centers) * layout.nodes;
        let count = self.random.between(1, 3);
        let nodes = (0..count).map(|_| first + self.random.below(layout.nodes));
        let nodes = nodes.collect();
        let slow = NodeState::Slow(self.random.near(&[1, 3, 10]));
        let state = self
            .random
            .pick(&[NodeState::Down, NodeState::CutOff, slow]);
        let lasting = self.random.near(SHORT_FAULT_SECONDS);
        self.push_anywhere(FaultKind::Replicas {
            nodes,
            state,
            lasting,
        });
    }

    fn cut(&mut self) {
        if self.plan.layout.data_centers == 1 {
            return self.fail_requests();
        }
        let lasting = self.random.near(&[5, 20, 45, 90, 200, 300]);
        self.push_anywhere(FaultKind::Cut { lasting });
    }

    /// The rates are near the little mail of a run, so that it fills them.
    fn slow_link(&mut self) {
        let link = Link {
            round_trip: Duration::from_millis(self.random.pick(&[0, 30, 200, 1200])),
            rate: Some(self.random.pick(&[3_000, 10_000, 30_000, 100_000])),
        };
        let lasting = self.random.near(&[20, 90, 200, 300]);
        self.push_anywhere(FaultKind::SlowLink { link, lasting });
    }

    fn fail_requests(&mut self) {
        let table = self.random.pick(TABLES);
        let mailbox = self.random.below(self.plan.mailboxes);
        let late = Failure::Late(self.random.near(&[1, 4, 15, 60]));
        let kind = FaultKind::Requests {
            scope: self.random.weighted(&[
                (2, RequestScope::All),
                (1, RequestScope::Reads),
                (2, RequestScope::Writes),
                (2, RequestScope::Table(table)),
                (3, RequestScope::WritesTo(table)),
                (2, RequestScope::Mailbox(mailbox)),
            ]),
            failure: self.random.weighted(&[
                (2, Failure::Lost),
                (2, late),
                (3, Failure::Unavailable),
                (1, Failure::Overloaded),
                (3, Failure::TimedOut),
            ]),
            percent: self.random.pick(&[10, 50, 100, 100, 100]),
            lasting: self.random.near(&[5, 25, 45, 75, 110, 200, 300]),
        };
        self.push_anywhere(kind);
    }

    /// Cassandra answers writes too late, for longer than clients wait. They take effect.
    fn overload(&mut self) {
        let kind = FaultKind::Requests {
            scope: self
                .random
                .pick(&[RequestScope::Writes, RequestScope::WritesTo("mbox")]),
            failure: Failure::TimedOut,
            percent: 100,
            lasting: self.random.near(&[75, 110, 200]),
        };
        self.push_everywhere(&kind);
    }

    /// A process ends, and the writes of its successor to the queue fail.
    fn disturb_takeover(&mut self) {
        let (ended, is_kill) = (self.any_machine(), self.random.percent(30));
        let kind = self.ending(is_kill);
        self.push(ended, None, kind);
        let table = self
            .random
            .pick(&["outbound", "outbound", "outbound_due", "outbound_mark"]);
        let kind = FaultKind::Requests {
            scope: RequestScope::WritesTo(table),
            failure: self
                .random
                .pick(&[Failure::TimedOut, Failure::TimedOut, Failure::Lost]),
            percent: self.random.pick(&[50, 100, 100]),
            lasting: self.random.near(&[25, 45, 75]) + Duration::from_secs(90) * is_kill.into(),
        };
        self.push_everywhere(&kind);
    }

    /// A process cannot finish what it has accepted, and is killed.
    fn kill_during_outage(&mut self) {
        let (machine, lasting) = (self.any_machine(), self.random.near(&[75, 110, 200]));
        let kind = FaultKind::Requests {
            scope: RequestScope::WritesTo(self.random.pick(&[
                "mbox",
                "blob",
                "outbound",
                "outbound_due",
            ])),
            failure: Failure::Unavailable,
            percent: 100,
            lasting,
        };
        self.push(machine, None, kind);
        self.at += lasting;
        let kind = self.ending(true);
        self.push(machine, None, kind);
    }

    /// Faults that outlast the retirement of a bucket, or the takeover delay of another data
    /// center.
    fn add_long_faults(&mut self) {
        let has_other_centers = self.plan.layout.data_centers > 1;
        self.at = self.plan.rush_at.unwrap_or_default();
        let (machine, lasting) = (self.any_machine(), self.random.near(LONG_FAULT_SECONDS));
        match self.random.below(if has_other_centers { 6 } else { 2 }) {
            0 | 1 => {
                let after = self
                    .random
                    .pick(&[Cql::PutHead, Cql::PutHead, Cql::PutSpool]);
                self.push(
                    machine,
                    Some(Trigger::Write(after)),
                    FaultKind::Pause { lasting },
                );
            }
            2 | 3 => self.hide_late_row(lasting),
            4 => self.push(
                machine,
                Some(Trigger::Write(Cql::PutBucket)),
                FaultKind::Cut { lasting },
            ),
            _ => {
                let lost = self.plan.machines[machine].data_center;
                let restart_after = self.random.percent(50).then_some(lasting);
                self.kill_data_center(lost, restart_after);
            }
        }
    }

    /// A writer sleeps while its bucket is superseded, and puts its row during a cut. Then it is
    /// killed, so that only hints can bring the row to the data center that retires the bucket.
    fn hide_late_row(&mut self, lasting: Duration) {
        let pause = FaultKind::Pause {
            lasting: RUSH_DURATION,
        };
        self.push(0, Some(Trigger::RemoteWrite(Cql::PutHead)), pause);
        self.at += RUSH_DURATION * 2 / 3;
        self.push(0, None, FaultKind::Cut { lasting });
        self.at += RUSH_DURATION * 2;
        self.kill_data_center(1, Some(Duration::ZERO));
    }

    fn kill_data_center(&mut self, data_center: usize, restart_after: Option<Duration>) {
        for (machine, plan) in self.plan.machines.iter().enumerate() {
            if plan.data_center == data_center {
                self.push(machine, None, FaultKind::Kill { restart_after });
            }
        }
    }

    fn add_days(&mut self) {
        if self.plan.layout.data_centers > 1 {
            self.at = self.random.up_to(self.plan.duration / 2);
            let (machine, lasting) = (self.any_machine(), self.random.up_to(self.plan.duration));
            self.push(machine, None, FaultKind::Cut { lasting });
        }
        self.suspend_all(5);
    }

    /// Lets this many days pass. Between two days the machines run for a few minutes.
    fn suspend_all(&mut self, days: u32) {
        for day in 1..=days {
            self.at = self.plan.duration * day / (days + 1);
            let lasting = Duration::from_hours(21) + self.random.up_to(Duration::from_hours(2));
            self.push(0, None, FaultKind::SuspendAll { lasting });
        }
    }
}
