//! The cluster at a glance: its data centers side by side.

use maud::{Markup, html};

use crate::api::cluster::{ClusterNode, ClusterOverview, DataCenterInfo, DiskInfo};
use crate::api::nodes::NodeState;
use crate::pages::frame::PageUser;
use crate::pages::parts::{caution, count, duration, sentence, size};

pub(in crate::pages) fn data_centers(user: &PageUser, cluster: &ClusterOverview) -> Markup {
    let is_degraded = !cluster.degraded.is_empty();
    html! {
        @if is_degraded {
            div.caution {
                p { strong { (cluster.promise) } }
                ul { @for text in &cluster.degraded { li { (sentence(text)) } } }
            }
        } @else {
            p.quiet { (cluster.promise) }
        }
        @if cluster.waiting_for_healing > 0 {
            (caution(format!(
                "Waiting to be healed: {}. That happens by itself when all data centers are back.",
                count(cluster.waiting_for_healing, "partition")
            )))
        }
        div.centers {
            @for center in &cluster.data_centers { (data_center(user, cluster, center)) }
        }
    }
}

fn data_center(user: &PageUser, cluster: &ClusterOverview, center: &DataCenterInfo) -> Markup {
    html! {
        div.card {
            h3 {
                (center.name.as_deref().unwrap_or("Unknown data center"))
                @if center.is_away { " " span.bad { "cannot be reached" } }
            }
            h4 { (count(center.nodes.len(), "cassmail node")) }
            ul { @for one in &center.nodes { (node(user, cluster, one)) } }
            @if let Some(replicas) = center.replicas {
                h4 {
                    (count(center.cassandra_nodes.len(), "Cassandra node")) ", with "
                    (count(replicas, "replica")) " of each message"
                }
                ul {
                    @for one in &center.cassandra_nodes {
                        li {
                            span.dot.bad[!one.is_up] {} (one.address)
                            @if !one.is_up { " " span.bad { "does not respond" } }
                            @if let Some(bytes) = one.keyspace_bytes {
                                span.quiet { ", " (size(bytes)) }
                            }
                            @if let Some(disk) = &one.disk {
                                span.hint { "Disk: " (disk_usage(disk)) }
                            }
                        }
                    }
                }
            }
        }
    }
}

pub(super) fn disk_usage(disk: &DiskInfo) -> Markup {
    html! {
        (size(disk.used_bytes)) " used"
        @if let Some(percent) = disk.used_percent {
            ", " span.warn[disk.is_filling()] { (percent) " %" }
            @if let Some(limit) = disk.limit_percent { "; mail stops above " (limit) " %" }
        }
    }
}

fn node(user: &PageUser, cluster: &ClusterOverview, node: &ClusterNode) -> Markup {
    let all = || cluster.data_centers.iter().flat_map(|center| &center.nodes);
    let name_of = |id: &String| {
        all()
            .find(|one| one.id == *id)
            .and_then(|one| one.name.clone())
            .unwrap_or_else(|| id.clone())
    };
    let is_silent = node.state == NodeState::Silent;
    let mut facts = vec![node.version.as_ref().map_or_else(
        || "An earlier version".to_owned(),
        |version| format!("Version {version}"),
    )];
    if let Some(start) = node.started_at.filter(|_| !is_silent) {
        facts.push(format!(
            "running for {}",
            duration(user.now().saturating_sub(start))
        ));
    }
    facts.extend(
        node.queued
            .map(|queued| format!("{} in its queue", count(queued, "message"))),
    );
    facts.extend(
        node.taken_over
            .iter()
            .map(|id| format!("has the queue of {}", name_of(id))),
    );
    let unhealed = node
        .waiting_for_healing
        .filter(|partitions| *partitions > 0);
    facts.extend(unhealed.map(|partitions| format!("{} to heal", count(partitions, "partition"))));
    let wait = node.link_wait_ms.filter(|_| !is_silent);
    facts.extend(wait.map(|ms| format!("writes wait {ms} ms for other data centers")));
    let is_weak = !is_silent && (node.drained || node.degraded.is_some());
    html! {
        li {
            span.dot.bad[is_silent].warn[is_weak] {}
            (node.name.as_ref().unwrap_or(&node.id))
            @if node.is_this && all().count() > 1 { span.quiet { " (this node)" } }
            @if is_silent { " " span.bad { "does not respond" } }
            @else if node.drained { " " span.warn { "drained" } }
            @else if node.degraded.is_some() { " " span.warn { "degraded" } }
            span.hint { (facts.join(", ")) }
        }
    }
}
