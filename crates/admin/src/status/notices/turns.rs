//! Decides which node of a cluster may send a notice now.

use std::time::Duration;

use super::problems::NodeProblems;
use crate::api::status::AttentionKind as Kind;
use crate::server::Api;
use crate::status::node_reports::{self, NodeReport};

/// For how long it is the turn of one node to send.
const TURN: Duration = Duration::from_mins(1);

/// The time at the end of a turn in which no notice is begun, since clocks differ, and the next
/// node has to see the ledger.
const HANDOVER: Duration = Duration::from_secs(25);

/// What becomes of a node's notice to another server; the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    /// The node cannot store it, so not even a local mailbox gets it.
    Refused,
    Dropped,
    Stuck,
    Sent,
}

impl Reach {
    fn of(node: &NodeProblems) -> Self {
        let has_any = |kinds: &[Kind]| {
            let mut problems = node.problems.iter();
            problems.any(|problem| kinds.contains(&problem.kind()))
        };
        let is_stuck = has_any(&[
            Kind::OutboundHeld,
            Kind::OutboundUnreachable,
            Kind::SendingFails,
        ]);

        if has_any(&[Kind::StorageAway, Kind::StorageFull]) {
            Self::Refused
        } else if node.is_sending_off {
            Self::Dropped
        } else if is_stuck {
            Self::Stuck
        } else {
            Self::Sent
        }
    }
}

/// Whether this node may send now. Nodes take turns by the clock, so that two do not send the same
/// notice, and one that fails holds up nothing.
///
/// A node lets its turn pass if the notice would get further from another one. It keeps its place,
/// since nodes of 0.5.0 count it.
pub(super) fn has_turn(api: &Api, nodes: &[NodeReport]) -> bool {
    let own_process = &api.monitoring.status.process;
    let senders = nodes.iter().filter_map(|node| node.problems.as_ref());
    let count = senders.clone().count() as u64;
    if count <= 1 {
        return true;
    }

    let this_node = senders.clone().find(|node| node.process == *own_process);
    if this_node.map(Reach::of) < senders.clone().map(Reach::of).max() {
        return false;
    }

    let place = senders.filter(|node| node.process < *own_process).count() as u64;
    let now = node_reports::now(api);
    let turn = api.clock.period(TURN).as_secs().max(1);
    let handover = api.clock.period(HANDOVER).as_secs();

    let is_own_turn = now / turn % count == place;
    let is_before_handover = now % turn < turn - handover;
    is_own_turn && is_before_handover
}
