//! The overview: problems that need an administrator, and the state of the service.

use axum::extract::Query;
use axum::response::Response;
use axum::routing::get;
use axum::{Json, Router};
use maud::{Markup, html};

use super::api_client::read;
use super::layout::Tab;
use super::parts::section;
use super::plot::plot;
use super::user::PageUser;
use super::{PageState, limits};
use crate::api::nodes::{self, NodeInfo, NodeState};
use crate::api::{self, List, ListRange, Maybe, monitoring, store};
use crate::problem::Problem;

pub(super) fn routes() -> Router<PageState> {
    Router::new().route("/", get(overview))
}

async fn overview(user: PageUser) -> Response {
    let body = html! {
        (section("What needs attention", attention(&user).await))
        @if user.may(&store::SHOW.definition) {
            (section("Status", status(&user).await))
        }
        @if user.may(&api::traffic::SHOW.definition) {
            (section("Traffic in the last hour", traffic(&user).await))
        }
    };
    user.show("Overview", Tab::Overview, Ok(body))
}

async fn traffic(user: &PageUser) -> Result<Markup, Problem> {
    let query = Query(api::traffic::TrafficQuery::default());
    let Json(traffic) = user.get(&api::traffic::SHOW, [], &query).await?;
    Ok(plot(&traffic.minutes))
}

async fn status(user: &PageUser) -> Result<Markup, Problem> {
    let Json(store) = user.get(&store::SHOW, [], &()).await?;
    let (class, word) = match store.health.as_str() {
        "well" => ("good", "Storage: OK"),
        "degraded" => ("warn", "Storage: degraded, but working"),
        "full" => ("bad", "Storage: full, deferring mail"),
        "unreachable" => (
            "bad",
            "Storage: unreachable, mail cannot be accepted or fetched",
        ),
        _ => ("bad", "Storage: failed, the server is shutting down"),
    };
    Ok(html! {
        p class=(class) { (word) }
        dl {
            dt { "Storage type" } dd { (store.kind) }
            @if let Some(detail) = &store.detail {
                dt { "Details" } dd { (detail) }
            }
            dt { "This node" }
            dd {
                @if store.drained { "drained by an administrator" } @else { "accepting mail" }
            }
            @if let Some(cluster) = &store.cluster {
                dt { "Messages accepted while a data center was missing" }
                dd { (cluster.acknowledged_by_fewer) }
                dt { "Partitions waiting to be healed" } dd { (cluster.waiting_for_healing) }
                dt { "Cassandra nodes that acknowledge writes before they are on disk" }
                dd { (cluster.periodic_commit_logs) }
            }
        }
    })
}

/// Warn of certificates that expire in fewer days than this: they should have been renewed.
const EXPIRY_WARNING_DAYS: u64 = 14;

/// Lists all present problems, and the checks that failed.
async fn attention(user: &PageUser) -> Result<Markup, Problem> {
    let mut lines = Vec::new();
    let mut unseen = Vec::new();
    let mut look = |what: &str, found: Result<Vec<Markup>, Problem>| match found {
        Ok(found) => lines.extend(found),
        // Checks for which the administrator has no permission are left out.
        Err(problem) if problem.status == 403 => {}
        Err(problem) => unseen.push(format!("{what}: {}", problem.detail)),
    };
    look("certificates", certificates(user).await);
    look("full mailboxes", full(user).await);
    look("blocked logins", blocked(user).await);
    look("nodes", silent(user).await);
    look("the last integrity check", scrub(user).await);
    Ok(html! {
        @if lines.is_empty() && unseen.is_empty() {
            p.good { "No problems found." }
        } @else {
            ul {
                @for line in &lines { li { (line) } }
                @for text in &unseen { li.warn { "Could not check " (text) } }
            }
        }
    })
}

async fn certificates(user: &PageUser) -> Result<Vec<Markup>, Problem> {
    let List(certificates) = user.get(&nodes::LIST_CERTIFICATES, [], &()).await?;
    let ending = certificates.iter().filter_map(|one| {
        let names = one.names.join(", ");
        match one.days_left {
            None => Some(html! { "The certificate for " (names) " has no readable expiry date" }),
            Some(0) => {
                Some(html! { "The certificate for " (names) " expires today or has expired" })
            }
            Some(days) if days < EXPIRY_WARNING_DAYS => {
                Some(html! { "The certificate for " (names) " expires in " (days) " days" })
            }
            Some(_) => None,
        }
    });
    Ok(ending.collect())
}

/// Metrics of full mailboxes that this process knows; the lists of accounts show which these are.
const FULL_MAILBOX_METRICS: &[(&str, &str)] = &[
    ("cassmail_quota_full", "Full mailboxes, which refuse mail"),
    ("cassmail_quota_nearly_full", "Nearly full mailboxes"),
];

async fn full(user: &PageUser) -> Result<Vec<Markup>, Problem> {
    let figures = user.get_raw(&monitoring::METRICS, []).await?;
    let figures = read(figures).await?;
    let figures = String::from_utf8_lossy(&figures);
    let lines = FULL_MAILBOX_METRICS.iter().filter_map(|(name, how)| {
        let count = figure(&figures, name).filter(|count| *count != "0")?;
        Some(html! { (how) ": " (count) " (known to this node)" })
    });
    Ok(lines.collect())
}

/// The value of a metric without labels.
fn figure<'a>(figures: &'a str, name: &str) -> Option<&'a str> {
    let values = figures.lines().filter_map(|line| line.split_once(' '));
    let mut named = values.filter(|(own, _)| *own == name);
    named.next().map(|(_, value)| value)
}

async fn blocked(user: &PageUser) -> Result<Vec<Markup>, Problem> {
    let all = Query(ListRange::default());
    let List(throttled) = user.get(&api::limits::LIST, [], &all).await?;
    let blocked = throttled.iter().filter(|one| one.blocked);
    let line = |one| html! { a href="/limits" { (limits::blocked(one)) } };
    Ok(blocked.map(line).collect())
}

async fn silent(user: &PageUser) -> Result<Vec<Markup>, Problem> {
    let List(nodes) = user.get(&nodes::LIST, [], &()).await?;
    let silent = nodes.iter().filter(|one| one.state == NodeState::Silent);
    let line = |one: &NodeInfo| html! { "Node " (one.id) " is not responding" };
    Ok(silent.map(line).collect())
}

async fn scrub(user: &PageUser) -> Result<Vec<Markup>, Problem> {
    let Maybe(scrub) = user.get(&store::SHOW_SCRUB, [], &()).await?;
    let in_trouble = scrub.filter(|scrub| scrub.trouble);
    let line = |_| html! { "The last integrity check found errors that it cannot fix" };
    Ok(in_trouble.map(line).into_iter().collect())
}
