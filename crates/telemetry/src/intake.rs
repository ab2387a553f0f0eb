//! When a message was last accepted, and how much mail for existing addresses was refused since.

use parking_lot::Mutex;

use crate::flow::RESULT_TTL;

/// Minimum number of consecutive refusals that the status reports. Shorter runs are usually spam.
const MIN_REFUSALS: u64 = 50;

/// The answers to mail from all sources. Times are in seconds since 1970.
#[derive(Debug, Default)]
pub struct Intake(Mutex<LastAnswers>);

#[derive(Debug, Default)]
struct LastAnswers {
    accepted_at: Option<u64>,
    /// The number of refusals since then.
    refusals: u64,
    refused_at: u64,
    refusal: String,
}

impl Intake {
    /// Records that a message was accepted.
    pub fn accept(&self, at: u64) {
        let mut answers = self.0.lock();
        answers.accepted_at = Some(at);
        answers.refusals = 0;
    }

    /// Records that mail for an existing address was refused with this reply.
    pub fn refuse(&self, at: u64, reply: String) {
        let mut answers = self.0.lock();
        answers.refusals += 1;
        answers.refused_at = at;
        answers.refusal = reply;
    }

    /// Whether a message was accepted within a day.
    pub fn has_accepted(&self, now: u64) -> bool {
        let accepted_at = self.0.lock().accepted_at;
        accepted_at.is_some_and(|at| now.abs_diff(at) < RESULT_TTL)
    }

    /// The last reply of a long run of refusals; `None` without one, or a day after that reply.
    pub fn repeated_refusal(&self, now: u64) -> Option<String> {
        let answers = self.0.lock();
        let is_recent = now.abs_diff(answers.refused_at) < RESULT_TTL;
        (answers.refusals >= MIN_REFUSALS && is_recent).then(|| answers.refusal.clone())
    }
}
