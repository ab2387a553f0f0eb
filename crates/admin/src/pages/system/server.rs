//! The page of the server: nodes, storage, jobs and certificates.

use axum::Json;
use maud::{Markup, html};

use super::{certificates, data_centers, notices};
use crate::api::jobs::{self, JobOutcome};
use crate::api::nodes::{self, DrainRequest};
use crate::api::status::{self, StatusInfo};
use crate::api::store::{self, MaintenanceReport, StoreInfo};
use crate::api::{List, cluster, dns};
use crate::pages::domains::record_list;
use crate::pages::frame::{Outcome, Page, PageUser, Shown, Submission, Tab};
use crate::pages::parts::{
    Column, Rows, Table, button_link, count, quiet, section, sentence, size,
};
use crate::pages::trash_days;

pub(super) async fn show(user: PageUser) -> Outcome {
    let Json(status) = user.get(&status::SHOW, [], &()).await?;
    let Json(store) = user.get(&store::SHOW, [], &()).await?;
    let cluster = user.get(&cluster::SHOW, [], &()).await;
    let promise = cluster.as_ref().ok().filter(|_| store.cluster.is_none());
    let promise = promise.map_or_default(|alone| format!(" {}", alone.promise));
    let title = if store.cluster.is_some() {
        format!("This node: {}", status.name)
    } else {
        status.name.clone()
    };

    let mut rows = this_node(&user, &status, &store);
    notices::add_row(&mut rows, &user).await;
    trash_days::add_row_of_server(&mut rows, &user).await;
    Page::new(Tab::Server, "Server")
        .state(status.sentence.clone() + &promise)
        .show(html! {
        @if store.cluster.is_some() {
            (section("Cluster", cluster.map(|cluster| data_centers(&user, &cluster))))
        }
        (rows.titled(&title))
        div #jobs { (section("Jobs", job_table(&user).await)) }
        div #certificates { (section("Certificates", certificates::table(&user).await)) }
        })
}

fn this_node(user: &PageUser, status: &StatusInfo, store: &StoreInfo) -> Rows {
    let mut rows = Rows::default();
    let start = status
        .started_at
        .map(|at| html! { ", started " (user.time(at)) });
    rows.add(
        "Version",
        html! { (status.version) (start.unwrap_or_default()) },
        "",
    );
    let button = |action: &str, label| {
        html! {
            @if user.may(&nodes::RELOAD) { (user.form(action).button(label)) }
        }
    };
    let (state, drained, label) = if store.drained {
        (
            html! {
                span.warn { "Drained:" } " load balancers send new connections to other nodes"
            },
            "no",
            "End draining",
        )
    } else {
        (html! { "Accepting new connections" }, "yes", "Drain")
    };
    let drain = user
        .form("/nodes/drain")
        .hidden("drained", drained)
        .button(label);
    rows.add(
        "Connections",
        state,
        html! { @if user.may(&nodes::DRAIN) { (drain) } },
    );
    let imap = if status.serves_imap {
        html! { "On" }
    } else {
        quiet("Off; the setting imap.enabled turns it on")
    };
    rows.add("IMAP", imap, "");
    let check = store
        .cluster
        .is_none()
        .then(|| button("/nodes/check", "Check now"));
    rows.add("Storage", storage(status, store), check.unwrap_or_default());
    if let Some(new_mail) = status.encryption {
        rows.add("Encryption", sentence(&new_mail.sentence()), "");
    }
    if store.kind == "embedded" {
        let last = status.last_backup.as_ref().map(|run| {
            html! {
                "Last run: " (user.time(run.at))
            }
        });
        let back_up = button_link(user.offer(&store::BACK_UP, "/nodes/backup"), "Back up");
        rows.add(
            "Backup",
            last.unwrap_or_else(|| quiet("None known")),
            back_up,
        );
    }
    let sending = button_link(Some("/nodes/sending".to_owned()), "Check");
    rows.add(
        "Sending",
        "The DNS records by which other servers judge this one",
        sending,
    );
    let settings = match &status.needs_restart[..] {
        [] => html! { "A reload reads the configuration and the certificates again" },
        names => html! { span.warn { "Waiting for a restart: " } (names.join(", ")) },
    };
    rows.add("Settings", settings, button("/nodes/reload", "Reload"));
    rows
}

fn storage(status: &StatusInfo, store: &StoreInfo) -> Markup {
    html! {
        @match store.kind.as_str() {
            "embedded" => "On this machine",
            "cassandra" => "Cassandra",
            "memory" => "In memory, and lost at the end",
            other => (other),
        }
        @match store.health.as_str() {
            "well" => {}
            "degraded" => { ", " span.warn { "degraded" } }
            other => { ", " span.bad { (other) } }
        }
        @if let Some(free) = status.free_disk_bytes { ", " (size(free)) " free" }
        @if let Some(bytes) = status.keyspace_bytes {
            ", " (size(bytes)) " with all replicas"
        }
        @if let Some(disk) = &status.fullest_disk {
            span.hint { "Fullest disk, on " (disk.node) ": " (super::cluster::disk_usage(disk)) }
        }
        @if let Some(detail) = &store.detail { span.hint { (sentence(detail)) } }
        @if let Some(nodes @ 1..) = store.cluster.map(|cluster| cluster.periodic_commit_logs) {
            span.hint {
                "Writes are acknowledged before they are on disk by "
                (count(nodes, "Cassandra node")) "."
            }
        }
    }
}

async fn job_table(user: &PageUser) -> Shown {
    let List(jobs) = user.get(&jobs::LIST, [], &()).await?;
    let columns = [
        Column::text("Job"),
        Column::short("Last run").labelled(),
        Column::short("Next run").labelled(),
    ];
    let mut table = Table::new("Jobs", columns);
    for job in &jobs {
        let last = job.last_run.as_ref().map_or_else(
            || quiet("none known"),
            |run| {
                html! {
                    (user.time(run.at))
                    @match run.outcome {
                        JobOutcome::Ok | JobOutcome::Unknown => {}
                        JobOutcome::Unfinished => { ", " span.warn { "not finished" } }
                        JobOutcome::Failed => { ", " span.bad { "failed" } }
                    }
                }
            },
        );
        let next = job
            .next_at
            .map_or_else(|| quiet("not planned"), |at| user.time(at));
        table.row([&job.title, &last, &next]);
        table.detail(
            job.last_run
                .as_ref()
                .map_or_default(|run| sentence(&run.result)),
        );
    }
    Ok(html! { (table) })
}

/// A page of its own, since look-ups take time.
pub(super) async fn sending(user: PageUser) -> Outcome {
    let Json(check) = user.get(&dns::CHECK, [], &()).await?;
    let state = match &check.smarthost {
        Some(host) => format!("All mail for other servers goes to the smarthost {host}."),
        None => "Mail goes directly to the servers of its recipients, which look at these records."
            .to_owned(),
    };
    Page::new(Tab::Server, "Sending")
        .below("/nodes", "Server")
        .state(state)
        .show(html! { @if !check.records.is_empty() { (record_list(&check.records)) } })
}

pub(super) async fn drain(sent: Submission) -> Outcome {
    let drained = sent.form.text("drained") == "yes";
    sent.change(&nodes::DRAIN, [], &Json(DrainRequest { drained }))
        .await?;
    sent.stay(if drained {
        "This node is drained."
    } else {
        "This node accepts new connections again."
    })
}

pub(super) async fn reload(sent: Submission) -> Outcome {
    let Json(done) = sent.change(&nodes::RELOAD, [], &()).await?;
    let mut sentences = vec![match &done.changed[..] {
        [] => "Reloaded; nothing has changed.".to_owned(),
        names => format!("Reloaded. Changed: {}.", names.join(", ")),
    }];
    if !done.needs_restart.is_empty() {
        sentences.push(format!(
            "Waiting for a restart: {}.",
            done.needs_restart.join(", ")
        ));
    }
    sent.stay(sentences.join(" "))
}

pub(super) async fn check(sent: Submission) -> Outcome {
    let Json(report) = sent.change(&store::CHECK, [], &()).await?;
    if report.is_well {
        return sent.stay("The check of the storage found no errors.");
    }
    errors("The check found errors", &report)
}

/// The beginning of the report of a check or a backup.
pub(super) fn errors(title: &str, report: &MaintenanceReport) -> Outcome {
    let lines = report.lines.iter().take(200);
    Page::new(Tab::Server, title)
        .below("/nodes", "Server")
        .show(html! { pre.text { @for line in lines { (line) "\n" } } })
}
