//! `status`, `traffic`, `jobs`, `cluster`: show the state of the server.

use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::traffic::{Period, TrafficQuery};
use cassmail_admin::api::{self, cluster::SHOW as SHOW_CLUSTER};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use serde_json::{Value, json};

use super::api::{call, items, print_json, text};
use super::server::moment;
use super::sizes::size;
use crate::cli::{StatusArgs, TrafficArgs, TrafficPeriod};

/// Runs `status`.
pub(crate) async fn status(client: &Client, args: StatusArgs) -> Outcome {
    let status = call(client, &api::status::SHOW, [], &()).await?;
    let attention = call(client, &api::status::LIST_ATTENTION, [], &()).await?;
    if args.json {
        print::data(format!(
            "{:#}",
            json!({ "status": status, "attention": attention })
        ));
        return Ok(());
    }
    let (counts, disk) = (&status["counts"], &status["fullest_disk"]);
    let number = |value: &Value| value.as_u64().map(|number| number.to_string());
    let run = |run: &Value| run.is_object().then(|| job_run(run));
    let flow = |name: &'static str| {
        (
            name,
            status["flow"][name]["state"].as_str().map(str::to_owned),
        )
    };
    print::data(text(&status["sentence"]));
    for (name, value) in [
        ("name", Some(text(&status["name"]).to_owned())),
        ("version", Some(text(&status["version"]).to_owned())),
        (
            "running since",
            status
                .get("started_at")
                .filter(|at| !at.is_null())
                .map(moment),
        ),
        ("domains", number(&counts["domains"])),
        ("accounts", number(&counts["accounts"])),
        ("messages", number(&counts["messages"])),
        ("stored mail", counts["bytes"].as_u64().map(size)),
        ("counted", counts.get("counted_at").map(moment)),
        ("free disk", status["free_disk_bytes"].as_u64().map(size)),
        ("keyspace", status["keyspace_bytes"].as_u64().map(size)),
        (
            "fullest disk",
            disk_usage(disk).map(|usage| format!("{usage} on {}", text(&disk["node"]))),
        ),
        (
            "link wait",
            number(&status["link_wait_ms"]).map(|ms| ms + " ms"),
        ),
        ("queue entries", number(&status["queued"])),
        ("last check", run(&status["last_check"])),
        ("last backup", run(&status["last_backup"])),
        flow("receiving"),
        flow("sending"),
        flow("fetching"),
    ] {
        if let Some(value) = value {
            print::data(format!("{name}\t{value}"));
        }
    }
    for item in list(&attention) {
        let (urgency, sentence) = (text(&item["urgency"]), text(&item["sentence"]));
        let remedy = item["remedy"].as_str().unwrap_or_default();
        let line = format!("{urgency}\t{sentence}\t{}\t{remedy}", names(item));
        print::data(line.trim_end());
    }
    Ok(())
}

/// The names of an item that needs attention, and how many it does not name.
fn names(item: &Value) -> String {
    let named = list(&item["names"]).len() as u64;
    let more = item["total"]
        .as_u64()
        .unwrap_or_default()
        .saturating_sub(named);
    // These items count messages, and name their destinations.
    let is_of_queue = matches!(text(&item["kind"]), "delayed_mail" | "held_mail");
    if named == 0 || more == 0 || is_of_queue {
        return joined(&item["names"]);
    }
    format!("{} and {more} more", joined(&item["names"]))
}

/// Runs `traffic`.
pub(crate) async fn traffic(client: &Client, args: TrafficArgs) -> Outcome {
    let period = Some(match args.period {
        TrafficPeriod::Hour => Period::Hour,
        TrafficPeriod::Day => Period::Day,
        TrafficPeriod::Week => Period::Week,
        TrafficPeriod::Month => Period::Month,
    });
    let traffic = call(
        client,
        &api::traffic::SHOW,
        [],
        &Query(TrafficQuery { period }),
    )
    .await?;
    let history = &traffic["history"];
    if args.json {
        print::data(format!("{history:#}"));
        return Ok(());
    }
    for name in [
        "received",
        "marked",
        "rejected",
        "sent",
        "fetched",
        "failed_logins",
        "failed",
    ] {
        print::data(format!(
            "{}\t{}",
            name.replace('_', " "),
            history["total"][name]
        ));
    }
    for (reason, count) in history["rejected_by_reason"]
        .as_object()
        .into_iter()
        .flatten()
    {
        print::data(format!("rejected: {reason}\t{count}"));
    }
    Ok(())
}

/// Runs `jobs`.
pub(crate) async fn jobs(client: &Client, args: StatusArgs) -> Outcome {
    let jobs = items(call(client, &api::jobs::LIST, [], &()).await?);
    if args.json {
        print_json(jobs);
        return Ok(());
    }
    for job in &jobs {
        let mut columns = vec![text(&job["name"]).to_owned()];
        columns.push(match &job["last_run"] {
            Value::Null => "has not run".to_owned(),
            run => job_run(run),
        });
        let next = job.get("next_at").filter(|at| !at.is_null());
        columns.extend(next.map(|at| format!("next {}", moment(at))));
        print::data(columns.join("\t"));
    }
    Ok(())
}

/// Runs `cluster`.
pub(crate) async fn cluster(client: &Client, args: StatusArgs) -> Outcome {
    let cluster = call(client, &SHOW_CLUSTER, [], &()).await?;
    if args.json {
        print::data(format!("{cluster:#}"));
        return Ok(());
    }
    print::data(text(&cluster["promise"]));
    for how in list(&cluster["degraded"]) {
        print::data(format!("degraded\t{}", text(how)));
    }
    for center in list(&cluster["data_centers"]) {
        if let Some(name) = center["name"].as_str() {
            let replicas = center["replicas"].as_u64();
            let replicas = replicas.map(|count| print::count(count, "replica", "replicas"));
            let away = if center["is_away"] == true {
                "\taway"
            } else {
                ""
            };
            print::data(format!(
                "data center\t{name}\t{}{away}",
                replicas.as_deref().unwrap_or("-")
            ));
        }
        for node in list(&center["nodes"]) {
            print::data(node_line(node));
        }
        for node in list(&center["cassandra_nodes"]) {
            let state = if node["is_up"] == false { "down" } else { "up" };
            let used = node["keyspace_bytes"]
                .as_u64()
                .map(size)
                .unwrap_or_default();
            let disk = disk_usage(&node["disk"]).map(|usage| format!("disk {usage}"));
            let (address, disk) = (text(&node["address"]), disk.unwrap_or_default());
            let line = format!("cassandra\t{address}\t{state}\t{used}\t{disk}");
            print::data(line.trim_end());
        }
    }
    Ok(())
}

fn disk_usage(disk: &Value) -> Option<String> {
    let used = size(disk["used_bytes"].as_u64()?);
    Some(match disk["used_percent"].as_u64() {
        Some(percent) => format!("{percent} % ({used})"),
        None => used,
    })
}

fn node_line(node: &Value) -> String {
    let mut columns = vec![
        node["name"]
            .as_str()
            .unwrap_or(text(&node["id"]))
            .to_owned(),
        node["version"].as_str().unwrap_or("-").to_owned(),
        text(&node["state"]).to_owned(),
    ];
    let started_at = node.get("started_at").filter(|at| !at.is_null());
    columns.extend(started_at.map(|at| format!("started {}", moment(at))));
    columns.extend(
        node["queued"]
            .as_u64()
            .map(|count| format!("{count} queued")),
    );
    columns.extend((node["drained"] == true).then(|| "drained".to_owned()));
    let healing = node["waiting_for_healing"]
        .as_u64()
        .filter(|count| *count > 0);
    columns.extend(
        healing.map(|count| print::count(count, "partition to heal", "partitions to heal")),
    );
    columns.extend(node["degraded"].as_str().map(str::to_owned));
    let taken_over = joined(&node["taken_over"]);
    columns.extend((!taken_over.is_empty()).then(|| format!("has taken over {taken_over}")));
    let wait = node["link_wait_ms"].as_u64();
    columns.extend(wait.map(|ms| format!("link wait {ms} ms")));
    format!("node\t{}", columns.join("\t"))
}

fn job_run(run: &Value) -> String {
    let word = |name: &str| run[name].as_str().unwrap_or("-");
    format!(
        "{}\t{}\t{}",
        moment(&run["at"]),
        word("outcome"),
        word("result")
    )
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

fn joined(texts: &Value) -> String {
    list(texts).iter().map(text).collect::<Vec<_>>().join(", ")
}
