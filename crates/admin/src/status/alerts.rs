//! Evaluates the alerts of `deploy/prometheus-rules.yaml` that no other item covers, for servers
//! without Prometheus. They are about this process.

use std::collections::VecDeque;

use cassmail_telemetry::ClientTlsSetting::RevocationLists;
use cassmail_telemetry::DeliveryResult::{self, Deferred, Rejected};
use cassmail_telemetry::StoreFault::{Corrupt, Engine, Indeterminate, Overloaded};
use cassmail_telemetry::{Duty, Gauge, Label, Limit, Metrics, Protocol, TraceFate};

use self::Condition::{Above, AlwaysAbove, Hourly, Lost, OlderThan, ShareOfAttempts};
use super::attention::item;
use crate::api::status::{AttentionItem, AttentionKind};
use crate::server::Api;

const DAY: u64 = 24 * 3600;

/// The samples of an hour, one for each minute.
const MAX_SAMPLES: usize = 60;

/// A share of this many attempts or fewer may be chance.
const FEW_ATTEMPTS: u64 = 20;

struct Alert {
    name: &'static str,
    value: fn(&Metrics) -> u64,
    condition: Condition,
    sentence: &'static str,
}

#[derive(Clone, Copy)]
enum Condition {
    Above(u64),
    /// The value has been above this for an hour.
    AlwaysAbove(u64),
    /// A counter has grown by more than this in the last hour.
    Hourly(u64),
    /// A counter has grown by more than this percentage of the last hour's attempts to send.
    ShareOfAttempts(u64),
    /// A time, unless it is zero, was more than these seconds ago.
    OlderThan(u64),
    /// The value is zero, and has not always been.
    Lost,
}

const ALERTS: [Alert; 28] = [
    Alert {
        name: "CassmailStoreFaults",
        value: |of| {
            [Engine, Corrupt, Overloaded]
                .map(|fault| of.store_faults_total.of(fault).get())
                .iter()
                .sum()
        },
        condition: Hourly(60),
        sentence: "Many operations of the storage have failed",
    },
    Alert {
        name: "CassmailCorrupt",
        value: |of| of.store_faults_total.of(Corrupt).get(),
        condition: Hourly(0),
        sentence: "Damaged data was found",
    },
    Alert {
        name: "CassmailUncertain",
        value: |of| of.store_faults_total.of(Indeterminate).get(),
        condition: Hourly(20),
        sentence: "Many operations of the storage had an unknown outcome",
    },
    Alert {
        name: "CassmailMailStranded",
        value: |of| level(&of.store_stranded_messages),
        condition: Above(0),
        sentence: "Mail for other servers is stranded: no node sends it",
    },
    Alert {
        name: "CassmailMailStranded",
        value: |of| of.store_rescued_messages_total.get(),
        condition: Hourly(0),
        sentence: "Stranded mail was found and taken over",
    },
    Alert {
        name: "CassmailQueueOld",
        value: |of| level(&of.store_oldest_queued_seconds),
        condition: Above(6 * DAY),
        sentence: "Mail for other servers has waited for more than six days",
    },
    Alert {
        name: "CassmailHealingLong",
        value: |of| level(&of.store_waiting_for_healing),
        condition: Above(50_000),
        sentence: "A data center lacks so much that it will soon need a repair",
    },
    Alert {
        name: "CassmailPeriodicCommitLog",
        value: |of| level(&of.store_periodic_commit_logs),
        condition: Above(0),
        sentence: "Cassandra acknowledges writes before they are on disk",
    },
    Alert {
        name: "CassmailUnknownCommitLog",
        value: |of| level(&of.store_unknown_commit_logs),
        condition: Above(0),
        sentence: "Cassandra does not show whether it syncs its commit log",
    },
    Alert {
        name: "CassmailAcceptSlow",
        value: |of| of.smtp_accept_duration_seconds.slow_count(),
        condition: Hourly(10),
        sentence: "Many messages took more than five seconds to accept",
    },
    Alert {
        name: "CassmailOurRefusals",
        value: |of| sum(|protocol: Protocol| of.refusals_total.of(protocol, Duty::Us).get()),
        condition: Hourly(120),
        sentence: "Many commands were refused because of errors of this server",
    },
    Alert {
        name: "CassmailGuessing",
        value: |of| {
            sum(|limit: Limit| {
                u64::from(limit.text().starts_with("guesses"))
                    * of.limit_refusals_total.of(limit).get()
            })
        },
        condition: Hourly(18_000),
        sentence: "Passwords were guessed at a high rate",
    },
    Alert {
        name: "CassmailTurnedAway",
        value: |of| of.connections_turned_away_total.get(),
        condition: Hourly(18_000),
        sentence: "Limits have closed many connections",
    },
    Alert {
        name: "CassmailRevocationListOverdue",
        value: |of| level(of.tls_client_not_after_seconds.of(RevocationLists)),
        condition: OlderThan(0),
        sentence: "A revocation list is overdue, so newly revoked clients can still connect",
    },
    Alert {
        name: "CassmailMemory",
        value: |of| level(&of.resident_memory_bytes),
        condition: AlwaysAbove(1_000_000_000),
        sentence: "The server has used more than 1 GB of memory for an hour",
    },
    Alert {
        name: "CassmailFiles",
        value: |of| {
            (100 * level(&of.open_fds))
                .checked_div(level(&of.max_fds))
                .unwrap_or(0)
        },
        condition: Above(80),
        sentence: "The server is near its limit of open files",
    },
    Alert {
        name: "CassmailRetentionStands",
        value: |of| level(&of.retention_last_pass_seconds),
        condition: OlderThan(3 * DAY),
        sentence: "Automatic deletion has not finished for three days",
    },
    Alert {
        name: "CassmailClockDoubted",
        value: |of| level(&of.clock_doubted),
        condition: Above(0),
        sentence: "The clock contradicts the storage, so automatic deletion waits",
    },
    Alert {
        name: "CassmailPanicked",
        value: |of| of.panics_total.get(),
        condition: Hourly(0),
        sentence: "An internal error has happened",
    },
    Alert {
        name: "CassmailLogsDropped",
        value: |of| of.log_lines_dropped_total.get(),
        condition: Hourly(0),
        sentence: "Lines of the log were dropped",
    },
    Alert {
        name: "CassmailTraceStands",
        value: |of| level(&of.trace_backlog),
        condition: Above(10_000),
        sentence: "The message trace is not being written",
    },
    Alert {
        name: "CassmailTraceLost",
        value: |of| of.trace_events_total.of(TraceFate::Dropped).get(),
        condition: Hourly(0),
        sentence: "Events of the message trace were dropped",
    },
    Alert {
        name: "CassmailDaneOff",
        value: |of| level(&of.outbound_dane),
        condition: Lost,
        sentence: "DANE is off: the name server no longer validates DNSSEC",
    },
    Alert {
        name: "CassmailKeyUnreadable",
        value: |of| level(&of.outbound_keys_unreadable),
        condition: Above(0),
        sentence: "Mail is sent unsigned, since a DKIM key cannot be read",
    },
    Alert {
        name: "CassmailOutboundWaits",
        value: |of| of.outbound_attempts_total.of(Deferred).get(),
        condition: ShareOfAttempts(80),
        sentence: "Other servers have deferred most of the mail",
    },
    Alert {
        name: "CassmailOutboundRejected",
        value: |of| of.outbound_attempts_total.of(Rejected).get(),
        condition: ShareOfAttempts(20),
        sentence: "Other servers have rejected much of the mail",
    },
    Alert {
        name: "CassmailOutboundTwice",
        value: |of| of.outbound_unanswered_total.get(),
        condition: Hourly(10),
        sentence: "Other servers may have got messages twice",
    },
    Alert {
        name: "CassmailQuotaUnknown",
        value: |of| of.quota_unknown_total.get(),
        condition: Hourly(20),
        sentence: "Mail was accepted without a check of quotas",
    },
];

fn level(gauge: &Gauge) -> u64 {
    gauge.get().try_into().unwrap_or(0)
}

fn sum<L: Label>(count: impl Fn(L) -> u64) -> u64 {
    L::ALL.iter().copied().map(count).sum()
}

/// The values of all alerts at one time.
#[derive(Debug, Clone, Copy, Default)]
struct Sample {
    values: [u64; ALERTS.len()],
    attempts: u64,
}

impl Sample {
    fn of(metrics: &Metrics) -> Self {
        Self {
            values: ALERTS.map(|alert| (alert.value)(metrics)),
            attempts: sum(|result: DeliveryResult| {
                metrics.outbound_attempts_total.of(result).get()
            }),
        }
    }

    fn now(api: &Api) -> Self {
        let metrics = &api.monitoring.metrics;
        metrics.read_process();
        api.monitoring.store_control.count(metrics);
        Self::of(metrics)
    }
}

/// The values of the last hour.
#[derive(Debug, Default)]
pub(super) struct Samples {
    /// The newest first.
    recent: VecDeque<Sample>,
    was_set: [bool; ALERTS.len()],
}

impl Samples {
    fn push(&mut self, sample: &Sample) {
        for (was_set, value) in self.was_set.iter_mut().zip(sample.values) {
            *was_set |= value > 0;
        }
        self.recent.push_front(*sample);
        self.recent.truncate(MAX_SAMPLES);
    }

    fn firing(&self, current: &Sample, now: u64) -> impl Iterator<Item = &'static Alert> {
        // In its first hour, the process is compared with its start.
        let first = self
            .recent
            .get(MAX_SAMPLES - 1)
            .copied()
            .unwrap_or_default();
        let attempts = current.attempts.saturating_sub(first.attempts);
        ALERTS.iter().enumerate().filter_map(move |(at, alert)| {
            let value = current.values[at];
            let increase = value.saturating_sub(first.values[at]);
            let mut all = self.recent.iter().chain([&first, current]);
            let is_firing = match alert.condition {
                Above(limit) => value > limit,
                AlwaysAbove(limit) => all.all(|sample| sample.values[at] > limit),
                Hourly(limit) => increase > limit,
                ShareOfAttempts(percent) => increase > FEW_ATTEMPTS.max(attempts * percent / 100),
                OlderThan(age) => value > 0 && now.saturating_sub(value) > age,
                Lost => value == 0 && self.was_set[at],
            };
            is_firing.then_some(alert)
        })
    }
}

/// Notes the values; to be called each minute.
pub(super) fn sample(api: &Api) {
    let sample = Sample::now(api);
    api.monitoring.status.samples.lock().push(&sample);
}

/// An item for each alert whose condition holds.
pub(super) fn items(api: &Api) -> Vec<AttentionItem> {
    let (current, samples) = (Sample::now(api), api.monitoring.status.samples.lock());
    let items = samples.firing(&current, api.now()).map(|alert| {
        let time = match alert.condition {
            Hourly(_) | ShareOfAttempts(_) => " in the last hour",
            _ => "",
        };
        AttentionItem {
            names: vec![alert.name.to_owned()],
            remedy: Some("The manual's page of alerts says what to do.".to_owned()),
            ..item(AttentionKind::Alert, format!("{}{time}.", alert.sentence))
        }
    });
    items.collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The other alerts, with their kinds. Those without one are the headline, and "running since".
    const ELSEWHERE: [(&str, Option<AttentionKind>); 17] = [
        ("Down", None),
        ("NoMail", None),
        ("Restarts", None),
        ("StoreFull", Some(AttentionKind::StorageFull)),
        ("DiskFills", Some(AttentionKind::FillingDisks)),
        ("RepairOverdue", Some(AttentionKind::OverdueRepair)),
        ("Unreachable", Some(AttentionKind::StorageAway)),
        ("Degraded", Some(AttentionKind::StorageDegraded)),
        ("Fenced", Some(AttentionKind::StorageDegraded)),
        ("CertificateEnds", Some(AttentionKind::ExpiringCertificates)),
        (
            "ClientCertificateEnds",
            Some(AttentionKind::ExpiringCertificates),
        ),
        ("CertificateOrders", Some(AttentionKind::FailedOrders)),
        ("SenderHeld", Some(AttentionKind::HeldSenders)),
        ("OutboundBlocked", Some(AttentionKind::OutboundUnreachable)),
        ("ChecksFail", Some(AttentionKind::InboundChecks)),
        ("PartFails", Some(AttentionKind::FailingPart)),
        ("MailboxesFull", Some(AttentionKind::FullMailboxes)),
    ];

    #[test]
    fn each_alert_for_prometheus_has_a_counterpart() {
        let rules = std::fs::read_to_string("../../deploy/prometheus-rules.yaml").unwrap();
        let names = rules
            .lines()
            .filter_map(|line| line.trim().strip_prefix("- alert: Cassmail"));
        let here = ALERTS
            .iter()
            .map(|alert| alert.name.trim_start_matches("Cassmail"));
        let known = here.chain(ELSEWHERE.map(|(name, _)| name));
        assert_eq!(names.collect::<BTreeSet<_>>(), known.collect());
    }

    #[test]
    fn an_alert_of_a_counter_ends_after_an_hour() {
        let (metrics, mut samples) = (Metrics::new(), Samples::default());
        metrics.outbound_attempts_total.of(Rejected).inc_by(28);
        metrics.panics_total.inc();
        let sample = Sample::of(&metrics);
        for _ in 0..MAX_SAMPLES {
            let names: Vec<_> = samples
                .firing(&sample, DAY)
                .map(|alert| alert.name)
                .collect();
            assert_eq!(names, ["CassmailPanicked", "CassmailOutboundRejected"]);
            samples.push(&sample);
        }
        assert_eq!(samples.firing(&sample, DAY).count(), 0);
    }
}
