//! Whether mail flows: what is known to stop it, and what has happened to recent mail.

use cassmail_service::administration::mail::MailQueue;
use cassmail_store::Health;
use cassmail_telemetry::{Flow, FlowVerdict, QueueState};

use super::attention::item;
use super::cassandra;
use super::node_reports::NodeReport;
use crate::api::status::{
    AttentionItem, AttentionKind as Kind, FlowInfo, FlowState, MailFlow, Urgency,
};
use crate::server::Api;

/// The combined flow of this node and the others. A direction fails if it fails on any node.
pub(crate) fn of_nodes(api: &Api, others: &[NodeReport]) -> MailFlow {
    let judge = |own: &Flow, pick: fn(&MailFlow) -> &FlowInfo| {
        let (state, reason) = match own.verdict(api.now()) {
            FlowVerdict::Unknown => (FlowState::Unknown, None),
            FlowVerdict::Working => (FlowState::Working, None),
            FlowVerdict::Failing(reason) => (FlowState::Failing, Some(reason)),
        };
        others
            .iter()
            .filter(|report| !report.is_silent(api))
            .map(|report| {
                let FlowInfo { state, reason } = pick(&report.flow).clone();
                let reason = reason.map(|reason| format!("{reason} (node {})", report.name));
                FlowInfo { state, reason }
            })
            .fold(FlowInfo { state, reason }, Ord::max)
    };

    let metrics = &api.monitoring.metrics;
    MailFlow {
        receiving: judge(&metrics.receiving, |flow| &flow.receiving),
        sending: judge(&metrics.sending, |flow| &flow.sending),
        fetching: judge(&metrics.fetching, |flow| &flow.fetching),
    }
}

/// The first sentence of the status, and how bad it is.
pub(crate) fn headline(api: &Api, flow: &MailFlow) -> (String, Option<Urgency>) {
    let waiting = api
        .monitoring
        .metrics
        .queue_entries
        .of(QueueState::Waiting)
        .get();

    match items(api, flow).into_iter().next() {
        _ if api.server.is_none() => ("The server is not running.".to_owned(), Some(Urgency::Now)),
        Some(worst) => (worst.sentence, Some(worst.urgency)),
        // After a restart, only the queue tells of earlier failures.
        None if flow.sending.state == FlowState::Unknown && waiting > 0 => (
            "Mail waits in the queue, and none was sent recently.".to_owned(),
            None,
        ),
        None if *flow == MailFlow::default() => {
            ("Ready, but no mail was seen recently.".to_owned(), None)
        }
        None => ("Mail is flowing.".to_owned(), None),
    }
}

/// What keeps mail from flowing, the worst first. The store is not asked.
pub(super) fn items(api: &Api, flow: &MailFlow) -> Vec<AttentionItem> {
    let mut items = Vec::from_iter(storage_item(api));

    if api.monitoring.metrics.outbound_unreachable.get() != 0 {
        let text = "No mail is sent: no other server can be reached on port 25.";
        items.push(item(Kind::OutboundUnreachable, text.to_owned()));
    }
    if api.queue.as_ref().is_some_and(MailQueue::holds_all_mail) {
        let text = "No mail is sent to other servers: outbound.mode is hold.";
        items.push(item(Kind::OutboundHeld, text.to_owned()));
    }

    for (direction, kind, sentence) in [
        (
            &flow.receiving,
            Kind::ReceivingFails,
            "Incoming mail is not accepted.",
        ),
        (
            &flow.sending,
            Kind::SendingFails,
            "Mail to other servers fails.",
        ),
        (
            &flow.fetching,
            Kind::FetchingFails,
            "Users cannot fetch their mail.",
        ),
    ] {
        if let Some(reason) = &direction.reason {
            items.push(AttentionItem {
                remedy: Some(format!("Last failure: {reason}")),
                ..item(kind, sentence.to_owned())
            });
        }
    }

    items.sort_by_key(|item| item.kind);
    items
}

/// What is wrong with the store; `None` if it is healthy.
fn storage_item(api: &Api) -> Option<AttentionItem> {
    match api.monitoring.store.health() {
        Health::Healthy => None,
        Health::Full => Some(match api.store_control.topology() {
            Some(topology) => cassandra::deferral_item(&topology.full_nodes),
            None => item(
                Kind::StorageFull,
                "No mail is accepted: the disk is full.".to_owned(),
            ),
        }),
        Health::Degraded(reason) => Some(item(
            Kind::StorageDegraded,
            format!("The storage is degraded: {reason}."),
        )),
        Health::Unreachable(reason) | Health::Poisoned(reason) => Some(item(
            Kind::StorageAway,
            format!("No mail is accepted or fetched: {reason}."),
        )),
    }
}
