//! The page of the audit log.

use axum::Router;
use axum::extract::Query;
use axum::response::Response;
use axum::routing::get;
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::Value;

use super::PageState;
use super::api_client::query;
use super::layout::Tab;
use super::parts::{section, table, time};
use super::user::PageUser;
use crate::api::List;
use crate::api::audit::{self, AuditEntry, AuditQuery};
use crate::problem::Problem;

pub(super) fn routes() -> Router<PageState> {
    Router::new().route("/audit", get(list))
}

/// The filter for records.
#[derive(Default, Deserialize)]
#[serde(default)]
struct AuditFilter {
    who: String,
    resource: String,
    domain: String,
    after: String,
}

impl AuditFilter {
    fn fields(&self) -> [(&str, &str); 3] {
        [
            ("who", self.who.trim()),
            ("resource", self.resource.trim()),
            ("domain", self.domain.trim()),
        ]
    }
}

/// Records on one page.
const PAGE_SIZE: usize = 100;

async fn list(user: PageUser, filter: Query<AuditFilter>) -> Response {
    let field = |name: &str, label: &str, value: &str| {
        html! {
            label {
                (label)
                input type="text" name=(name) value=(value) autocomplete="off"
                    autocapitalize="none" spellcheck="false";
            }
        }
    };
    let body = html! {
        form method="get" action="/audit" {
            fieldset {
                legend { "Search the audit log" }
                (field("who", "Administrator contains", &filter.who))
                (field("resource", "Object contains", &filter.resource))
                (field("domain", "Domain", &filter.domain))
                button { "Search" }
            }
        }
        (section("Entries, newest first", records(&user, &filter).await))
    };
    user.show("Audit log", Tab::Audit, Ok(body))
}

async fn records(user: &PageUser, filter: &AuditFilter) -> Result<Markup, Problem> {
    let given = |text: &str| Some(text.trim().to_owned()).filter(|text| !text.is_empty());
    let wanted = Query(AuditQuery {
        who: given(&filter.who),
        resource: given(&filter.resource),
        domain: given(&filter.domain),
        after: given(&filter.after),
        limit: Some(PAGE_SIZE),
        ..AuditQuery::default()
    });
    let List(entries) = user.get(&audit::LIST, [], &wanted).await?;
    let rows: Vec<_> = entries.iter().map(row).collect();
    let last = entries.last().filter(|_| entries.len() == PAGE_SIZE);
    let next = last.map(|last| {
        let behind = [("after", last.id.as_str())];
        query("/audit", &[&filter.fields()[..], &behind].concat())
    });
    Ok(html! {
        (table("Entries", &["Time", "Administrator", "Request", "Result", "Details"], &rows))
        @if let Some(next) = next { p { a href=(next) rel="next" { "Older entries" } } }
    })
}

fn row(entry: &AuditEntry) -> Vec<Markup> {
    let outcome = match entry.status {
        None => html! { span.warn { "unknown" } },
        Some(status) if status < 400 => html! { "done" },
        Some(status) => html! { span.bad { "refused (" (status) ")" } },
    };
    let json = |value: &Option<Value>| value.clone().unwrap_or_default().to_string();
    vec![
        time(Some(entry.at / 1_000_000)),
        html! { (entry.who) div { "from " (entry.from) } },
        html! { (entry.action) " " (entry.resource) },
        outcome,
        html! {
            @if let Some(problem) = &entry.problem { div { (problem) } }
            @if entry.old.is_some() || entry.new.is_some() {
                details {
                    summary { "Old and requested values" }
                    dl {
                        dt { "Old" } dd { (json(&entry.old)) }
                        dt { "Requested" } dd { (json(&entry.new)) }
                    }
                }
            }
        },
    ]
}
