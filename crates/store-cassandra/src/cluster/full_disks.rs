//! Finds the Cassandra nodes whose disks are too full for new mail.
//!
//! Gossip keeps the last state of a node that is down, and for three days after a node has left
//! the ring. Only nodes that would get new mail count.

use std::collections::BTreeMap;
use std::net::IpAddr;

use parking_lot::Mutex;

/// What gossip says of a node: its address, its host ID, its heartbeat, and the state of its disks
/// against the thresholds, if there are any.
pub(super) type GossipRow = (IpAddr, Option<String>, Option<i32>, Option<String>);

/// The nodes of the ring in data centers with replicas, by their host IDs, and whether this process
/// has a connection to each.
pub(super) type ReplicaNodes = BTreeMap<String, bool>;

/// The gossip heartbeats at the previous check, by host ID. An advancing heartbeat shows that a
/// node is up, even if a firewall keeps this process from connecting to it.
#[derive(Default)]
pub(super) struct DiskWatch(Mutex<BTreeMap<String, Option<i32>>>);

impl DiskWatch {
    /// The addresses of the full nodes that are in the ring, are up, and hold replicas.
    pub(super) fn full_nodes(
        &self,
        gossip: Vec<GossipRow>,
        replicas: &ReplicaNodes,
        has_fail_threshold: bool,
    ) -> Vec<IpAddr> {
        let mut heartbeats = self.0.lock();
        heartbeats.retain(|id, _| replicas.contains_key(id));

        let mut full_nodes = Vec::new();
        for (address, id, heartbeat, disks) in gossip {
            let Some((id, &is_connected)) = id.and_then(|id| replicas.get_key_value(&id)) else {
                continue;
            };

            let previous = heartbeats.insert(id.clone(), heartbeat);
            let is_up = is_connected || previous.is_some_and(|previous| previous < heartbeat);
            let is_full = match disks.as_deref() {
                Some("STUFFED") => !has_fail_threshold,
                Some("FULL") => true,
                _ => false,
            };
            if is_up && is_full {
                full_nodes.push(address);
            }
        }
        full_nodes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(node: u8) -> IpAddr {
        IpAddr::from([127, 0, 0, node])
    }

    fn row(node: u8, heartbeat: i32, disks: &str) -> GossipRow {
        let id = Some(node.to_string());
        (address(node), id, Some(heartbeat), Some(disks.to_owned()))
    }

    #[test]
    fn mail_stops_at_the_first_threshold_unless_there_is_another_one() {
        let states = ["NOT_AVAILABLE", "SPACIOUS", "STUFFED", "FULL"];
        let replicas = (0..4).map(|node| (node.to_string(), true)).collect();
        let full_nodes = |has_fail_threshold| {
            let gossip = (0..).zip(states).map(|(node, state)| row(node, 1, state));
            DiskWatch::default().full_nodes(gossip.collect(), &replicas, has_fail_threshold)
        };

        assert_eq!(full_nodes(false), [address(2), address(3)]);
        assert_eq!(full_nodes(true), [address(3)]);
    }

    #[test]
    fn a_full_node_counts_only_while_it_is_up_and_holds_replicas() {
        let left = 1;
        let down = 2;
        let behind_firewall = 3;
        let replicas =
            ReplicaNodes::from([down, behind_firewall].map(|node| (node.to_string(), false)));
        let watch = DiskWatch::default();
        let full_nodes = |now| {
            let nodes = [(left, now), (down, 1), (behind_firewall, now)];
            let gossip = nodes.map(|(node, heartbeat)| row(node, heartbeat, "STUFFED"));
            watch.full_nodes(gossip.into(), &replicas, false)
        };

        assert!(full_nodes(10).is_empty());
        assert_eq!(full_nodes(40), [address(behind_firewall)]);
    }
}
