//! Adds IMAP clients to half of the plans, with the races and faults that numbering has to survive.

use std::ops::Range;
use std::time::Duration;

use super::{FaultKind, Plan, PlannedFault, RequestScope, Trigger};
use crate::cassandra::{Cql, Failure};
use crate::random::Random;
use crate::work::JobKind;
use crate::work::imap::ImapSession;

/// Writes after which the next step of a numbering or of a change is still to come.
const CRITICAL_WRITES: &[Cql] = &[
    Cql::PutClaim,
    Cql::PutClaim,
    Cql::PutUid,
    Cql::PutUid,
    Cql::PutNext,
    Cql::PutFlag,
];

/// The times after which another node may begin to take a stalled claim over.
const FENCE_DELAYS: Range<Duration> = Duration::from_millis(300)..Duration::from_millis(1200);

/// Delays that outlast those of a fence, but not the time limit of a request.
const TAKEOVER_DELAYS: Range<Duration> = Duration::from_secs(1)..Duration::from_secs(3);

/// How IMAP is used in a run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ImapSettings {
    /// Whether no node can write the rows that wake idling sessions.
    pub(crate) loses_hints: bool,
    /// Whether all wall clocks are right. Nodes look for hints by the time of day.
    pub(crate) has_true_clocks: bool,
    /// Whether POP3 leaves the oldest mail in the mailbox, so that old buckets stay in use.
    pub(crate) keeps_old_mail: bool,
}

impl ImapSettings {
    /// Whether hints reach all nodes as long as nothing fails.
    pub(crate) fn has_timely_hints(self) -> bool {
        !self.loses_hints && self.has_true_clocks
    }
}

impl Plan {
    pub(super) fn add_imap(&mut self, random: &mut Random) {
        if random.percent(50) {
            return;
        }

        let sets_clock = |fault: &PlannedFault| matches!(fault.kind, FaultKind::SetClock(_));
        let has_offset = self
            .machines
            .iter()
            .any(|machine| machine.clock_offset != 0);
        self.settings.imap = Some(ImapSettings {
            loses_hints: random.percent(20),
            has_true_clocks: !has_offset && !self.faults.iter().any(sets_clock),
            keeps_old_mail: random.percent(70),
        });

        self.add_sessions(random);
        for _ in 0..random.between(1, 4) {
            self.add_race(random);
        }
        if self.layout.data_centers > 1 && random.percent(50) {
            self.add_long_cut(random);
        }
        if random.percent(30) {
            self.add_failing_changes(random);
        }
        if random.percent(60) {
            self.add_old_buckets(random);
        }
        if random.percent(30) {
            self.add_slow_takeovers(random);
        }
    }

    fn add_sessions(&mut self, random: &mut Random) {
        self.add_mail_and_sessions(Duration::ZERO, self.duration, random.between(6, 16), random);

        for _ in 0..random.between(1, 3) {
            let lasting = self.duration / 2 + random.up_to(self.duration);
            let session = random.weighted(&[
                (2, ImapSession::Long(lasting)),
                (1, ImapSession::Idle(lasting + Duration::from_mins(10))),
            ]);
            let at = random.up_to(self.duration / 3);
            self.add_job(at, JobKind::Imap(session), random);
        }
    }

    /// Adds this many deliveries and as many short sessions within a period.
    fn add_mail_and_sessions(
        &mut self,
        start: Duration,
        period: Duration,
        count: usize,
        random: &mut Random,
    ) {
        for _ in 0..count {
            for kind in [
                JobKind::DeliverForImap,
                JobKind::Imap(ImapSession::Short(4)),
            ] {
                self.add_job(start + random.up_to(period), kind, random);
            }
        }
    }

    /// Several nodes find new mail within some round trips, and often one of them stalls or dies.
    fn add_race(&mut self, random: &mut Random) {
        let start = random.up_to(self.duration);
        let period = Duration::from_millis(random.pick(&[100, 300, 1000]));
        self.add_mail_and_sessions(start, period, random.between(3, 5), random);

        let restart_after = Some(random.near(&[0, 20]));
        let stall = random.duration(FENCE_DELAYS);
        let long_stall = random.near(&[2, 10, 45]);
        let fault = random.weighted(&[
            (2, None),
            (4, Some(FaultKind::Pause { lasting: stall })),
            (
                1,
                Some(FaultKind::Pause {
                    lasting: long_stall,
                }),
            ),
            (1, Some(FaultKind::Kill { restart_after })),
        ]);
        if let Some(kind) = fault {
            let after = Trigger::Write(random.pick(CRITICAL_WRITES));
            self.add_fault(start, Some(after), kind, random);
        }
    }

    /// Publications are so late that others take their claims over, and listings so slow that a
    /// publication arrives in the middle of a takeover.
    fn add_slow_takeovers(&mut self, random: &mut Random) {
        let lasting = random.near(&[10, 20]);
        let start = random.up_to(self.duration);
        self.add_mail_and_sessions(start, lasting, random.between(4, 8), random);

        for machine in 0..self.machines.len() {
            for statement in [Cql::PutNext, Cql::ListMessages] {
                let kind = FaultKind::Requests {
                    scope: RequestScope::Statement(statement),
                    failure: Failure::Late(random.duration(TAKEOVER_DELAYS)),
                    percent: random.pick(&[50, 100]),
                    lasting,
                };
                self.faults.push(PlannedFault {
                    at: start,
                    after: None,
                    machine,
                    kind,
                });
            }
        }
    }

    /// A cut in which nodes degrade, while clients change sides.
    fn add_long_cut(&mut self, random: &mut Random) {
        let lasting = random.near(&[60, 120, 240]);
        let start = random.up_to(self.duration.saturating_sub(lasting));
        let after = Trigger::Write(random.pick(CRITICAL_WRITES));
        let after = random.percent(40).then_some(after);
        self.add_fault(start, after, FaultKind::Cut { lasting }, random);

        let period = lasting + Duration::from_secs(40);
        self.add_mail_and_sessions(start, period, random.between(4, 10), random);
    }

    /// Some writes of a node fail, so that a change may be made without its stamp.
    fn add_failing_changes(&mut self, random: &mut Random) {
        let lasting = random.near(&[20, 75, 110]);
        let start = random.up_to(self.duration);
        let kind = FaultKind::Requests {
            scope: RequestScope::WritesTo(random.pick(&["mbox", "mbox_head"])),
            failure: random.pick(&[Failure::TimedOut, Failure::Lost, Failure::Unavailable]),
            percent: random.pick(&[50, 100]),
            lasting,
        };
        self.add_fault(start, None, kind, random);
        self.add_mail_and_sessions(start, lasting, 4, random);
    }

    /// Leaves the first mail in buckets that take no more. After some minutes, a node that has a
    /// view reads those only if a stamp says so.
    fn add_old_buckets(&mut self, random: &mut Random) {
        let period = self.duration / 12;
        for number in 0..3 {
            self.add_mail_and_sessions(period * number, period, 2, random);
            self.add_fault(period * (number + 1), None, FaultKind::OpenBucket, random);
        }
    }

    pub(super) fn add_job(&mut self, at: Duration, kind: JobKind, random: &mut Random) {
        self.jobs
            .push(self.job(at.min(self.duration), kind, random));
    }

    pub(super) fn add_fault(
        &mut self,
        at: Duration,
        after: Option<Trigger>,
        kind: FaultKind,
        random: &mut Random,
    ) {
        self.faults.push(PlannedFault {
            at,
            after,
            machine: random.below(self.machines.len()),
            kind,
        });
    }
}
