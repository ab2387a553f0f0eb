//! The first page: whether mail flows, what needs a person, and the traffic.

mod attention;
mod first_steps;
mod traffic;

use axum::routing::get;
use axum::{Json, Router};
use maud::{Markup, html};

use super::PageState;
use super::frame::{Outcome, Page, PageUser, Tab, go_to};
use super::parts::{ListQuery, domain_path, duration, empty, figures, number, section, size};
use super::system::data_centers;
use crate::api::status::{self, FlowState, MailFlow, StatusInfo, Urgency};
use crate::api::{cluster, domains};

pub use first_steps::FirstSteps;

pub(super) fn routes() -> Router<PageState> {
    Router::new().route("/", get(show))
}

async fn show(user: PageUser, list: ListQuery) -> Outcome {
    if !user.may(&status::SHOW) {
        let domain = user.only_domain().filter(|_| user.may(&domains::SHOW));
        return match domain
            .map(|name| domain_path(&name))
            .or(Tab::first_path(&user).map(str::to_owned))
        {
            Some(first) => go_to(first, ""),
            None => {
                Page::new(Tab::None, "Welcome").show(empty("Your permissions open no page.", ""))
            }
        };
    }
    let Json(status) = user.get(&status::SHOW, [], &()).await?;
    let cluster = user.get(&cluster::SHOW, [], &()).await;
    let cluster = cluster.ok().filter(|cluster| {
        cluster
            .data_centers
            .iter()
            .any(|center| center.name.is_some())
    });
    let (is_broken, is_weak) = (
        status.urgency == Some(Urgency::Now),
        status.urgency == Some(Urgency::Soon),
    );
    let running = status
        .started_at
        .map(|start| duration(user.now().saturating_sub(start)));
    let has_no_domain = status.counts.is_some_and(|counts| counts.domains == 0);
    Page::new(Tab::Overview, "Overview")
        .heading(html! {
            span.bad[is_broken].warn[is_weak] { (status.sentence.trim_end_matches('.')) }
        })
        .state(html! {
            @if let Some(flow) = &status.flow { (directions(flow)) }
            "Version " (status.version) @if let Some(running) = running {
                ", running for " (running)
            } "."
        })
        .aside(numbers(&status))
        .show(html! {
            @if has_no_domain { (super::domains::no_domain(&user)) }
            (attention::list(&user).await)
            @if let Some(steps) = &user.state.first_steps { (steps.show(&user)) }
            @if let Some(cluster) = cluster {
                (section("Cluster", Ok(data_centers(&user, &cluster))))
            }
            (traffic::charts(&user, &list).await)
        })
}

fn directions(flow: &MailFlow) -> Markup {
    let all = [
        ("Receiving", &flow.receiving),
        ("Sending", &flow.sending),
        ("Fetching", &flow.fetching),
    ];
    html! {
        @for (name, direction) in all {
            @match direction.state {
                FlowState::Working => { (name) " works. " }
                FlowState::Failing => { span.bad { (name) " fails." } " " }
                FlowState::Unknown => { (name) ": unknown. " }
            }
        }
    }
}

fn numbers(status: &StatusInfo) -> Markup {
    let counts = status.counts;
    let all = [
        ("Accounts", counts.map(|counts| number(counts.accounts))),
        ("Domains", counts.map(|counts| number(counts.domains))),
        (
            "Stored mail",
            counts.and_then(|counts| counts.bytes).map(size),
        ),
        (
            "In the trash",
            counts.and_then(|counts| Some(size(counts.trash?.octets))),
        ),
        ("In Cassandra", status.keyspace_bytes.map(size)),
        ("Disk free", status.free_disk_bytes.map(size)),
        ("In the queue", status.queued.map(number)),
    ];
    figures(
        all.into_iter()
            .filter_map(|(name, value)| Some((name, value?))),
    )
}

/// What needs those who have no overview, for their first page.
pub(super) async fn own_attention(user: &PageUser) -> Markup {
    if user.may(&status::SHOW) {
        Markup::default()
    } else {
        attention::list(user).await
    }
}
