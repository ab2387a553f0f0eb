//! The steps of a part, and which of them may run side by side.

use std::sync::{Mutex, PoisonError};
use std::thread;

use anyhow::Result;

use super::clusters::Cluster;
use super::runner::TestRunner;
use super::step::Step;

/// Runs in two lanes, since most tests wait more than they compute.
#[derive(Debug, Default)]
pub(super) struct Plan {
    /// Runs in the first lane: no two of these can share the machine.
    pub(super) in_turn: Vec<Job>,
    /// Runs in the second lane, and in the first one once that is free.
    pub(super) anywhere: Vec<Step>,
}

/// What one lane runs in one piece.
#[derive(Debug)]
pub(super) enum Job {
    Step(Box<Step>),
    /// Steps on a cluster that is started for them.
    OnCluster(&'static Cluster, Vec<Step>),
}

impl From<Step> for Job {
    fn from(step: Step) -> Self {
        Self::Step(Box::new(step))
    }
}

impl Plan {
    /// A plan in which only one thing runs at a time.
    pub(super) fn serial(jobs: impl IntoIterator<Item = impl Into<Job>>) -> Self {
        Self {
            in_turn: jobs.into_iter().map(Into::into).collect(),
            anywhere: Vec::new(),
        }
    }

    pub(super) fn steps(&self) -> impl Iterator<Item = &Step> {
        let steps_in_turn = self.in_turn.iter().flat_map(|job| match job {
            Job::Step(step) => std::slice::from_ref(&**step),
            Job::OnCluster(_, steps) => steps,
        });
        steps_in_turn.chain(&self.anywhere)
    }

    /// # Errors
    /// When a step cannot be run; failed tests are counted.
    pub(super) fn run(self, runner: &TestRunner) -> Result<()> {
        let waiting = Mutex::new(self.anywhere.into_iter());
        let next_step = || {
            waiting
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .next()
        };
        let run_waiting_steps =
            || std::iter::from_fn(next_step).try_for_each(|step| runner.run(step).map(drop));

        thread::scope(|scope| {
            let second_lane = scope.spawn(run_waiting_steps);

            for job in self.in_turn {
                match job {
                    Job::Step(step) => runner.run(*step).map(drop)?,
                    Job::OnCluster(cluster, steps) => cluster.test(runner, steps)?,
                }
            }
            run_waiting_steps()?;

            second_lane.join().expect("a lane does not panic")
        })
    }
}
