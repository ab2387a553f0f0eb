//! `status`, `traffic`, `jobs`, `cluster`: show the state of the server.

use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api;
use cassmail_admin::api::cluster::{ClusterNode, DiskInfo};
use cassmail_admin::api::encryption::NewMailInfo;
use cassmail_admin::api::jobs::JobRun;
use cassmail_admin::api::traffic::{Period, TrafficQuery};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use serde_json::json;

use super::api::{call, parse, unexpected};
use super::output::{moment, only_if, prefixed, print_json, print_list, word};
use super::sizes::{number, size};
use crate::cli::{JsonArgs, StatusArgs, TrafficArgs, TrafficPeriod};

/// Runs `status`.
pub(crate) async fn status(client: &Client, args: StatusArgs) -> Outcome {
    let status = call(client, &api::status::SHOW, [], &()).await?;
    let attention = call(client, &api::status::LIST_ATTENTION, [], &()).await?;
    if args.json {
        print_json(&json!({ "status": status, "attention": attention }));
        return Ok(());
    }
    let (counts, flow) = (status.counts, status.flow.as_ref());
    let fullest = |disk: &DiskInfo| format!("{} on {}", disk_usage(disk), disk.node);
    let link_wait = status.link_wait_ms.map(|ms| format!("{ms} ms"));
    print::data(&status.sentence);
    for (name, value) in [
        ("name", Some(status.name.clone())),
        ("version", Some(status.version.clone())),
        ("running since", status.started_at.map(moment)),
        ("domains", counts.map(|it| number(it.domains))),
        ("accounts", counts.map(|it| number(it.accounts))),
        ("messages", counts.and_then(|it| it.messages).map(number)),
        ("stored mail", counts.and_then(|it| it.bytes).map(size)),
        (
            "trash",
            counts.and_then(|it| it.trash).map(super::trash::amount),
        ),
        ("trash days", status.trash_days.map(|days| days.to_string())),
        ("domains with trash", status.domains_with_trash.map(number)),
        ("encryption", status.encryption.map(NewMailInfo::sentence)),
        ("counted", counts.map(|it| moment(it.counted_at))),
        ("free disk", status.free_disk_bytes.map(size)),
        ("keyspace", status.keyspace_bytes.map(size)),
        ("fullest disk", status.fullest_disk.as_ref().map(fullest)),
        ("link wait", link_wait),
        ("queue entries", status.queued.map(number)),
        ("last check", status.last_check.as_ref().map(job_run)),
        ("last backup", status.last_backup.as_ref().map(job_run)),
        ("receiving", flow.map(|it| word(it.receiving.state))),
        ("sending", flow.map(|it| word(it.sending.state))),
        ("fetching", flow.map(|it| word(it.fetching.state))),
        ("IMAP", status.serves_imap.then(|| "on".to_owned())),
    ] {
        if let Some(value) = value {
            print::data(format!("{name}\t{value}"));
        }
    }
    for item in &attention {
        let mut columns = vec![word(item.urgency), item.sentence.clone(), item.name_list()];
        // Scripts find the remedy in the fourth column.
        columns.extend(item.remedy.clone());
        columns.extend(item.usual_advice().map(str::to_owned));
        print::data(columns.join("\t").trim_end());
    }
    Ok(())
}

/// The part of the answer that `traffic --json` prints.
#[derive(serde::Deserialize)]
struct PrintedTraffic {
    history: Option<serde_json::Value>,
}

/// Runs `traffic`.
pub(crate) async fn traffic(client: &Client, args: TrafficArgs) -> Outcome {
    let period = Some(match args.period {
        TrafficPeriod::Hour => Period::Hour,
        TrafficPeriod::Day => Period::Day,
        TrafficPeriod::Week => Period::Week,
        TrafficPeriod::Month => Period::Month,
    });
    let query = Query(TrafficQuery { period });
    let traffic = call(client, &api::traffic::SHOW, [], &query).await?;
    if args.json {
        print_json(&parse::<PrintedTraffic>(&traffic.json)?.history);
        return Ok(());
    }
    let Some(history) = &traffic.history else {
        return Err(unexpected("no history of the traffic"));
    };
    let total = history.total;
    for (name, count) in [
        ("received", total.received),
        ("marked", total.marked),
        ("rejected", total.rejected),
        ("sent", total.sent),
        ("fetched", total.fetched),
        ("failed logins", total.failed_logins),
        ("failed", total.failed),
    ] {
        print::data(format!("{name}\t{count}"));
    }
    if total.fetched_by_imap > 0 {
        print::data(format!("fetched by IMAP\t{}", total.fetched_by_imap));
    }
    for (reason, count) in &history.rejected_by_reason {
        print::data(format!("rejected: {reason}\t{count}"));
    }
    Ok(())
}

/// Runs `jobs`.
pub(crate) async fn jobs(client: &Client, args: JsonArgs) -> Outcome {
    let jobs = call(client, &api::jobs::LIST, [], &()).await?;
    print_list(&jobs, args.json, |job| {
        let last = job.last_run.as_ref().map_or("has not run".into(), job_run);
        let next = prefixed("\tnext ", job.next_at.map(moment));
        format!("{}\t{last}{next}", job.name)
    });
    Ok(())
}

/// Runs `cluster`.
pub(crate) async fn cluster(client: &Client, args: JsonArgs) -> Outcome {
    let cluster = call(client, &api::cluster::SHOW, [], &()).await?;
    if args.json {
        print_json(&cluster);
        return Ok(());
    }
    print::data(&cluster.promise);
    for how in &cluster.degraded {
        print::data(format!("degraded\t{how}"));
    }
    for center in &cluster.data_centers {
        if let Some(name) = &center.name {
            let replicas = center.replicas;
            let replicas = replicas.map(|count| print::count(count, "replica", "replicas"));
            let replicas = replicas.as_deref().unwrap_or("-");
            let away = only_if(center.is_away, "\taway");
            print::data(format!("data center\t{name}\t{replicas}{away}"));
        }
        for node in &center.nodes {
            print::data(node_line(node));
        }
        for node in &center.cassandra_nodes {
            let state = if node.is_up { "up" } else { "down" };
            let used = node.keyspace_bytes.map_or_default(size);
            let disk = prefixed("disk ", node.disk.as_ref().map(disk_usage));
            let line = format!("cassandra\t{}\t{state}\t{used}\t{disk}", node.address);
            print::data(line.trim_end());
        }
    }
    Ok(())
}

fn disk_usage(disk: &DiskInfo) -> String {
    let used = size(disk.used_bytes);
    match disk.used_percent {
        Some(percent) => format!("{percent} % ({used})"),
        None => used,
    }
}

fn node_line(node: &ClusterNode) -> String {
    let mut columns = vec![
        node.name.as_ref().unwrap_or(&node.id).clone(),
        node.version.as_deref().unwrap_or("-").to_owned(),
        word(node.state),
    ];
    columns.extend(node.started_at.map(|at| format!("started {}", moment(at))));
    columns.extend(node.queued.map(|count| format!("{count} queued")));
    columns.extend(node.drained.then(|| "drained".to_owned()));
    if let Some(count @ 1..) = node.waiting_for_healing {
        columns.push(print::count(count, "partition", "partitions") + " to heal");
    }
    columns.extend(node.degraded.clone());
    let taken_over = node.taken_over.join(", ");
    columns.extend((!taken_over.is_empty()).then(|| format!("has taken over {taken_over}")));
    columns.extend(node.link_wait_ms.map(|ms| format!("link wait {ms} ms")));
    format!("node\t{}", columns.join("\t"))
}

fn job_run(run: &JobRun) -> String {
    format!("{}\t{}\t{}", moment(run.at), word(run.outcome), run.result)
}
