//! Applies the verdicts on the replies of a host, and records the results.

use cassmail_mail::{Address, EnhancedStatus, RecipientResult, RemoteReply};
use cassmail_smtp::client::{Outcome, Stage};
use cassmail_store::ErrorKind;

use super::{Ending, Interruption, OutboundHandler};
use crate::deliver::open_attempt::KnownHosts;
use crate::deliver::outcome::{AttemptFacts, Results};
use crate::deliver::verdict::{Action, Blame, Pause, Refusal, Verdict};
use crate::events::tls_failed;
use crate::route::host::HostKind;

impl OutboundHandler {
    /// Records the final results of the current transaction, and ends the attempt unless recipients
    /// are left for this host or another one.
    pub(super) async fn record(&mut self, outcomes: Vec<Outcome>) {
        let transaction = self.session.transaction.take();
        if let Some(interruption) = transaction.and_then(|open| open.interruption) {
            return self.break_off(interruption).await;
        }
        if outcomes.is_empty() {
            self.session.ending = Some(Ending::Useless);
            return;
        }
        let mut facts = self.attempt_facts();
        let results = self.final_results(outcomes, &mut facts);
        let has_more = self.has_recipients() || self.next_host().is_some();
        if !has_more || self.outbound.is_stopping() {
            return self.finish_attempt_with(results, facts).await;
        }
        if let Some(attempt) = self.attempt.as_mut().filter(|_| !results.is_empty()) {
            self.outbound
                .record_partial_results(&mut attempt.batch, results, &facts)
                .await;
            attempt.follow_batch();
        }
    }

    /// Judges the outcomes of a transaction. Refusals that are not final stay with the attempt.
    fn final_results(&mut self, outcomes: Vec<Outcome>, facts: &mut AttemptFacts) -> Results {
        let mut results = Results::with_capacity(outcomes.len());
        let (mut takes_mail, mut pause) = (false, None);
        for Outcome { to, stage, result } in outcomes {
            let (RecipientResult::Rejected(reply)
            | RecipientResult::Deferred(reply)
            | RecipientResult::Unanswered(reply)) = result
            else {
                takes_mail = true;
                results.push((to, result));
                continue;
            };
            let verdict = self.judge(stage, &reply);
            // A server that rejects an unknown recipient takes mail.
            takes_mail |= verdict.blame == Blame::Recipient;
            if verdict.pause != Pause::None {
                pause = Some((verdict.pause, reply.clone()));
            }
            match (verdict.action, &mut self.attempt) {
                (Action::Bounce, _) => {
                    facts.blames.insert(to.clone(), verdict.blame);
                    results.push((to, RecipientResult::Rejected(reply)));
                }
                (Action::Reconnect, _) => self.session.ending = Some(Ending::Reconnect),
                (Action::ReconnectInClear, _) => {
                    let before = self.session.ending.replace(Ending::ReconnectInClear);
                    if before != self.session.ending {
                        tls_failed(&self.label(), reply.text(), true);
                    }
                }
                (_, Some(attempt)) => attempt.refuse(&to, stage, reply, verdict),
                (_, None) => {}
            }
        }
        if let Some((pause, reply)) = pause {
            self.pause(pause, &reply);
        } else if takes_mail {
            let provider = self.route.servers.provider;
            self.outbound.state().scheduler.count_accepted(provider);
        }
        if let Some(attempt) = &mut self.attempt {
            for (to, _) in &results {
                attempt.complete(to);
            }
        }
        results
    }

    fn judge(&self, stage: Stage, reply: &RemoteReply) -> Verdict {
        let connection = self.session.facts;
        Refusal {
            stage,
            reply,
            connection,
        }
        .judge()
    }

    /// Records that the current host has refused all recipients. Returns what has to be paused.
    pub(super) fn refuse_all(&mut self, stage: Stage, reply: &RemoteReply) -> Pause {
        let verdict = self.judge(stage, reply);
        if let Some(attempt) = &mut self.attempt {
            let recipients: Vec<Address> = attempt.recipients().cloned().collect();
            for to in &recipients {
                attempt.refuse(to, stage, reply.clone(), verdict);
            }
        }
        verdict.pause
    }

    pub(super) fn pause(&self, pause: Pause, reply: &RemoteReply) {
        let (now, mut state) = (self.outbound.now(), self.outbound.state());
        match (pause, &self.session.host) {
            (Pause::Provider, _) => {
                let window = state.scheduler.window(self.route.servers.provider);
                window.refuse(reply, now);
            }
            (Pause::Host, Some(host)) => state.hosts.fail(host.address, reply, now),
            (Pause::None | Pause::Host, _) => {}
        }
    }

    /// Whether the current host has still to be asked for a recipient.
    pub(super) fn has_recipients(&self) -> bool {
        let attempt = self.attempt.as_ref();
        attempt.is_some_and(|attempt| attempt.recipients().next().is_some())
    }

    /// The position of the next MX in the route; none if the attempt is over.
    pub(super) fn next_host(&self) -> Option<usize> {
        let (now, state) = (self.outbound.now(), self.outbound.state());
        let cache = &state.hosts;
        self.attempt.as_ref()?.next_host(KnownHosts { cache, now })
    }

    /// Ends the attempt with the results that follow from the refusals of all hosts.
    pub(super) async fn finish_attempt(&mut self) {
        self.finish_attempt_with(Results::new(), self.attempt_facts())
            .await;
    }

    /// Ends the attempt. `results` are the final results of the current host that are not recorded
    /// yet.
    async fn finish_attempt_with(&mut self, mut results: Results, mut facts: AttemptFacts) {
        let Some(attempt) = self.attempt.take() else {
            return;
        };
        let (now, time) = (self.outbound.now(), self.outbound.time());
        let batch = {
            let state = self.outbound.state();
            let known = KnownHosts {
                cache: &state.hosts,
                now,
            };
            attempt.finish(&mut results, &mut facts, known, time)
        };
        self.outbound.finish_attempt(batch, results, &facts).await;
    }

    /// Ends an attempt whose transaction this server has aborted before the final dot.
    async fn break_off(&mut self, interruption: Interruption) {
        let Some(attempt) = self.attempt.take() else {
            return;
        };
        let batch = attempt.batch;
        let Interruption::Unreadable(error) = interruption else {
            return self.outbound.put_back(&batch.ids());
        };

        // An immediate retry would not help with these causes.
        let text = match error.missing_key() {
            Some(id) => format!("key {id} for the stored message is missing"),
            None if error.kind() == ErrorKind::Corrupt => {
                "the stored message is damaged".to_owned()
            }
            None => return self.outbound.leave_in_store(&batch.ids()),
        };

        let reply = RemoteReply::missing(EnhancedStatus::new(4, 3, 0), &text);
        let results = batch.all(|| RecipientResult::Deferred(reply.clone()));
        let facts = self.attempt_facts();
        self.outbound.finish_attempt(batch, results, &facts).await;
    }

    fn attempt_facts(&self) -> AttemptFacts {
        AttemptFacts {
            server: self.label(),
            is_local: self.is_at(&HostKind::Local),
            capabilities: self.session.capabilities.clone(),
            ..AttemptFacts::default()
        }
    }
}
