//! Adds an account with folders to half of the plans with IMAP.

use std::time::Duration;

use super::{FaultKind, Plan, Trigger};
use crate::cassandra::Cql;
use crate::random::Random;
use crate::work::JobKind;
use crate::work::filing::FilingJob;

/// Writes between which a MOVE, or the creation of a folder, can be interrupted.
const CRITICAL_WRITES: &[Cql] = &[
    Cql::PutRow,
    Cql::PutUid,
    Cql::PutNext,
    Cql::DropRow,
    Cql::PutItem,
];

impl Plan {
    pub(super) fn add_filing(&mut self, random: &mut Random) {
        if self.settings.imap.is_none() || random.percent(50) {
            return;
        }

        let count = random.between(6, 14);
        self.add_filing_jobs(Duration::ZERO, self.duration, count, random);
        for _ in 0..random.between(1, 3) {
            self.add_interrupted_filing(random);
        }
        if self.layout.data_centers > 1 && random.percent(40) {
            let lasting = random.near(&[60, 120, 240]);
            let start = random.up_to(self.duration.saturating_sub(lasting));
            self.add_fault(start, None, FaultKind::Cut { lasting }, random);
            self.add_filing_jobs(start, lasting, random.between(3, 6), random);
        }
    }

    pub(crate) fn has_filing(&self) -> bool {
        let mut jobs = self.jobs.iter();
        jobs.any(|job| matches!(job.kind, JobKind::Filing(_)))
    }

    /// Adds this many deliveries and as many sessions of IMAP, and some of POP3, within a period.
    fn add_filing_jobs(
        &mut self,
        start: Duration,
        period: Duration,
        count: usize,
        random: &mut Random,
    ) {
        for _ in 0..count {
            let poll = random.percent(30).then_some(FilingJob::Poll);
            for job in [FilingJob::Deliver, FilingJob::File]
                .into_iter()
                .chain(poll)
            {
                self.add_job(start + random.up_to(period), JobKind::Filing(job), random);
            }
        }
    }

    /// Sessions overlap, and one of their nodes stalls or dies.
    fn add_interrupted_filing(&mut self, random: &mut Random) {
        let start = random.up_to(self.duration);
        let period = Duration::from_millis(random.pick(&[300, 1000, 3000]));
        self.add_filing_jobs(start, period, random.between(2, 4), random);

        let lasting = random.near(&[2, 10, 45]);
        let restart_after = Some(random.near(&[0, 20]));
        let kind = random.weighted(&[
            (1, FaultKind::Pause { lasting }),
            (2, FaultKind::Kill { restart_after }),
        ]);
        let after = Trigger::Write(random.pick(CRITICAL_WRITES));
        self.add_fault(start, Some(after), kind, random);
    }
}
