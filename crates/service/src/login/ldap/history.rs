//! Remembers what LDAP has said about one name, and decides whether it is asked again.
//!
//! A directory locks a person out of everything after a few wrong passwords, so neither a stranger
//! nor a phone with an old password may send it many.

use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_telemetry::Limit;

use super::server::WRONG_PASSWORD;
use crate::login::LoginFailure;

/// How long an answer is used, from the time of its question.
const ANSWER_TTL: Duration = Duration::from_mins(5);

/// Maximum number of strangers' wrong passwords that are passed on.
pub(super) const MAX_GUESSES: u32 = 3;

/// The count begins again this long after the last of them, as that of Active Directory does. A
/// steady rate, however slow, would reach its limit.
const GUESS_TTL: Duration = Duration::from_mins(30);

/// The pause before a refused password is tried again. It grows so that the third one is longer
/// than [`GUESS_TTL`].
const MIN_PAUSE: Duration = Duration::from_mins(1);
const MAX_PAUSE: Duration = Duration::from_hours(1);
const PAUSE_GROWTH: u32 = 6;

/// Maximum number of refusals that are remembered.
const MAX_REFUSALS: usize = 8;

/// A question for LDAP.
#[derive(Clone, Copy)]
pub(super) struct Question {
    /// A keyed digest of the address, the session epoch and the password.
    pub(super) digest: [u8; 32],
    /// Without a password, it asks whether the user may use an app password.
    pub(super) has_password: bool,
    pub(super) is_from_stranger: bool,
}

/// The answers about one name.
#[derive(Default)]
pub(super) struct History {
    /// The last accepted question without a password, and the last with one.
    accepted: [Option<([u8; 32], Moment)>; 2],
    /// The latest is last.
    refusals: Vec<Refusal>,
    guesses: u32,
    guesses_end: Moment,
}

struct Refusal {
    digest: [u8; 32],
    /// None if the server has got the password, but has not answered.
    reason: Option<&'static str>,
    at: Moment,
    pause: Duration,
}

impl History {
    /// The result of a login; none if LDAP has to be asked.
    pub(super) fn recall(
        &self,
        question: Question,
        now: Moment,
    ) -> Option<Result<(), LoginFailure>> {
        let last = self.last_refusal(question);
        // The password that was right last time is no guess, wherever its owner is now.
        if let Some((digest, at)) = self.accepted[usize::from(question.has_password)]
            && digest == question.digest
        {
            if now.since(at) < ANSWER_TTL {
                return Some(Ok(()));
            }
            // It does not wait after an outage, but it may have become wrong.
            let waits =
                |last: &&Refusal| last.pause > ANSWER_TTL && now.since(last.at) < last.pause;
            return last.filter(waits).map(|last| Err(last.failure()));
        }
        let guesses = if question.is_guess() {
            self.guesses(now)
        } else {
            0
        };
        match last {
            Some(last) => {
                // An old password leaves the last guess to the new one.
                let is_spent = last.reason == Some(WRONG_PASSWORD) && guesses + 1 >= MAX_GUESSES;
                (now.since(last.at) < last.pause || is_spent).then(|| Err(last.failure()))
            }
            None => (guesses >= MAX_GUESSES)
                .then_some(Err(LoginFailure::TooMany(Limit::GuessesPerAccount))),
        }
    }

    /// Counts a guess before it is sent: its client may hang up before the answer.
    pub(super) fn begin(&mut self, question: Question, now: Moment) -> (u32, Moment) {
        let before = (self.guesses, self.guesses_end);
        if question.is_guess() {
            (self.guesses, self.guesses_end) = (self.guesses(now) + 1, now.after(GUESS_TTL));
        }
        before
    }

    /// Undoes [`Self::begin`], since the password was not refused.
    pub(super) fn take_back(&mut self, before: (u32, Moment)) {
        (self.guesses, self.guesses_end) = before;
    }

    pub(super) fn accept(&mut self, question: Question, asked_at: Moment) {
        self.refusals.retain(|one| one.digest != question.digest);
        self.accepted[usize::from(question.has_password)] = Some((question.digest, asked_at));
    }

    pub(super) fn refuse(&mut self, question: Question, reason: &'static str, at: Moment) {
        self.pause(question, Some(reason), reason == WRONG_PASSWORD, at);
    }

    /// A domain controller may be slow only for wrong passwords, which it passes to another one. So
    /// silence pauses like a refusal if that server has accepted others since the last try.
    pub(super) fn note_silence(&mut self, question: Question, last_success: Moment, at: Moment) {
        let seems_wrong = self
            .last_refusal(question)
            .is_some_and(|last| last.at < last_success || last.pause > ANSWER_TTL);
        self.pause(question, None, seems_wrong, at);
    }

    fn last_refusal(&self, question: Question) -> Option<&Refusal> {
        self.refusals
            .iter()
            .find(|one| one.digest == question.digest)
    }

    fn pause(
        &mut self,
        question: Question,
        reason: Option<&'static str>,
        may_lock_out: bool,
        at: Moment,
    ) {
        let digest = question.digest;
        self.accepted[usize::from(question.has_password)]
            .take_if(|known| known.0 == digest && reason.is_some());
        let last = self
            .refusals
            .extract_if(.., |one| one.digest == digest)
            .next();
        // A user who is enabled again must not wait for an hour.
        let max_pause = if may_lock_out { MAX_PAUSE } else { ANSWER_TTL };
        let pause = last.map_or(MIN_PAUSE, |last| max_pause.min(last.pause * PAUSE_GROWTH));
        if self.refusals.len() >= MAX_REFUSALS {
            self.refusals.remove(0);
        }
        self.refusals.push(Refusal {
            digest,
            reason,
            at,
            pause,
        });
    }

    /// Whether the right password would be accepted without a question.
    pub(super) fn knows_password(&self, now: Moment) -> bool {
        let [_, password] = self.accepted;
        password.is_some_and(|(_, at)| now.since(at) < ANSWER_TTL)
    }

    /// For how long strangers are refused; none if they are not.
    pub(super) fn blocked_for(&self, now: Moment) -> Option<Duration> {
        (self.guesses(now) >= MAX_GUESSES).then(|| self.guesses_end.since(now))
    }

    /// Forgets refusals and guesses; returns whether there were any.
    pub(super) fn unblock(&mut self) -> bool {
        let before = std::mem::take(self);
        self.accepted = before.accepted;
        before.guesses > 0 || !before.refusals.is_empty()
    }

    fn guesses(&self, now: Moment) -> u32 {
        if now < self.guesses_end {
            self.guesses
        } else {
            0
        }
    }
}

impl Refusal {
    fn failure(&self) -> LoginFailure {
        let unanswered =
            || LoginFailure::Ldap("LDAP has just failed to check this password".to_owned());
        self.reason.map_or_else(unanswered, LoginFailure::Wrong)
    }
}

impl Question {
    fn is_guess(self) -> bool {
        self.has_password && self.is_from_stranger
    }
}
