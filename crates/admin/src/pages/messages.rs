//! The pages of the message trace, and of rejected mail by reason.

use std::collections::BTreeMap;

use axum::extract::{Path, Query};
use axum::response::Response;
use axum::routing::get;
use axum::{Json, Router};
use maud::{Markup, html};
use serde::Deserialize;

use super::PageState;
use super::api_client::{path, query};
use super::layout::Tab;
use super::parts::{octets, section, table, time};
use super::user::PageUser;
use crate::api::messages::{self, TraceEventInfo, TracePage, TraceQuery};
use crate::problem::Problem;

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/messages", get(search))
        .route("/messages/{id}", get(one))
        .route("/refusals", get(refusals))
}

/// What to search for.
#[derive(Default, Deserialize)]
#[serde(default)]
struct TraceFilter {
    address: String,
    message_id: String,
    source: String,
    /// How many hours to search back; empty: everything that is kept.
    hours: String,
    after: String,
}

impl TraceFilter {
    fn is_empty(&self) -> bool {
        let all = [&self.address, &self.message_id, &self.source, &self.hours];
        all.iter().all(|text| text.trim().is_empty())
    }

    fn fields(&self) -> [(&str, &str); 4] {
        [
            ("address", self.address.trim()),
            ("message_id", self.message_id.trim()),
            ("source", self.source.trim()),
            ("hours", self.hours.trim()),
        ]
    }

    /// This search in the API.
    fn query(&self, user: &PageUser, limit: usize) -> Query<TraceQuery> {
        let given = |text: &str| Some(text.trim().to_owned()).filter(|text| !text.is_empty());
        let hours: u64 = self.hours.trim().parse().unwrap_or_default();
        let now = user.state.clock.wall().as_secs();
        Query(TraceQuery {
            address: given(&self.address),
            message_id: given(&self.message_id),
            source: given(&self.source),
            from: (hours > 0).then(|| now.saturating_sub(hours.saturating_mul(3600))),
            until: None,
            after: given(&self.after),
            limit: Some(limit),
            ..TraceQuery::default()
        })
    }
}

async fn search(user: PageUser, filter: Query<TraceFilter>) -> Response {
    let found = if filter.is_empty() && filter.after.is_empty() {
        Ok(html! { p { "Fill in at least one field. Events have to match all of them." } })
    } else {
        found(&user, &filter).await
    };
    let body = html! {
        p { a href="/refusals" { "Refusals by reason" } }
        (search_form(&filter))
        (section("Results", found))
    };
    user.show("Messages", Tab::Messages, Ok(body))
}

/// The search is part of the URL, so that it can be saved and sent to others.
fn search_form(filter: &TraceFilter) -> Markup {
    let field = |name: &str, label: &str, hint: &str, value: &str| {
        html! {
            label {
                (label)
                span.hint { (hint) }
                input type="text" name=(name) value=(value) autocomplete="off"
                    autocapitalize="none" spellcheck="false";
            }
        }
    };
    html! {
        form method="get" action="/messages" {
            fieldset {
                legend { "Search messages" }
                (field("address", "Address", "sender, recipient or mailbox",
                    &filter.address))
                (field("message_id", "Message-ID", "as in the header",
                    &filter.message_id))
                (field("source", "Client IP", "IP address or network", &filter.source))
                label {
                    "Period"
                    select name="hours" {
                        @for (value, name) in SPANS {
                            option value=(value) selected[*value == filter.hours] { (name) }
                        }
                    }
                }
                button { "Search" }
            }
        }
    }
}

const SPANS: &[(&str, &str)] = &[
    ("", "All"),
    ("1", "Last hour"),
    ("24", "Last 24 hours"),
    ("168", "Last 7 days"),
];

async fn found(user: &PageUser, filter: &TraceFilter) -> Result<Markup, Problem> {
    let wanted = filter.query(user, 100);
    let Json(page) = user.get(&messages::SEARCH, [], &wanted).await?;
    let next = page.next.as_deref().map(|next| {
        let behind = [("after", next)];
        query("/messages", &[&filter.fields()[..], &behind].concat())
    });
    Ok(html! {
        (events_shown("Events, newest first", &page.events))
        @if let Some(next) = next { p { a href=(next) rel="next" { "Older events" } } }
    })
}

fn events_shown(caption: &str, events: &[TraceEventInfo]) -> Markup {
    let rows: Vec<_> = events.iter().map(row).collect();
    table(
        caption,
        &["Time", "Event", "Message", "From", "To", "Details"],
        &rows,
    )
}

fn row(event: &TraceEventInfo) -> Vec<Markup> {
    let what = event.what.as_str();
    vec![
        time(Some(event.at / 1_000_000)),
        html! { @if what == "refused" { span.bad { (what) } } @else { (what) } },
        html! { @for id in &event.messages { div { a href=(path(&["messages", id])) { (id) } } } },
        html! {
            @match event.from.as_deref() {
                Some("") => "<>",
                Some(from) => (from),
                None => (event.user.as_deref().unwrap_or_default()),
            }
        },
        html! {
            @for recipient in &event.recipients {
                div {
                    (recipient.address)
                    @if what == "accepted" && recipient.accounts.is_empty() {
                        ", to other servers"
                    }
                    @for account in &recipient.accounts {
                        @if *account != recipient.address { ", delivered to " (account) }
                    }
                    @for account in &recipient.copies { ", copy to " (account) }
                }
            }
        },
        details(event),
    ]
}

/// Shows the further fields of an event, with their labels.
fn details(event: &TraceEventInfo) -> Markup {
    let fields = [
        ("Client IP", event.source.as_deref()),
        ("Login", event.user.as_deref()),
        ("HELO name", event.helo.as_deref()),
        ("Protocol", event.with.as_deref()),
        ("TLS", event.tls.as_deref()),
        ("Message-ID", event.message_id.as_deref()),
        ("Command", event.command.as_deref()),
        ("Argument", event.about.as_deref()),
        ("Server", event.server.as_deref()),
        ("Reply", event.reply.as_deref()),
        ("Rule", event.rule.as_deref()),
        ("Removed by", event.by.as_deref()),
        ("Node", Some(event.node.as_str())),
        ("Session", event.session.as_deref()),
    ];
    html! {
        @if let Some(reply) = &event.reply { div { (reply) } }
        details {
            summary { "Details" }
            dl {
                @for (label, text) in fields {
                    @if let Some(text) = text { dt { (label) } dd { (text) } }
                }
                @if !event.checks.is_empty() {
                    dt { "Checks" } dd { @for check in &event.checks { div { (check) } } }
                }
                @if let Some(size) = event.size { dt { "Size" } dd { (octets(size)) } }
                @if let Some(next) = event.next_at {
                    dt { "Next attempt" } dd { (time(Some(next / 1_000_000))) }
                }
            }
        }
    }
}

async fn one(user: PageUser, Path(id): Path<String>) -> Response {
    let body = one_shown(&user, &id).await;
    user.show(&format!("Trace of {id}"), Tab::Messages, body)
}

async fn one_shown(user: &PageUser, id: &str) -> Result<Markup, Problem> {
    let Json(trace) = user.get(&messages::SHOW, [id], &()).await?;
    let places = trace.places.iter().map(|place| {
        vec![
            html! {
                @match place.address.as_deref() {
                    Some(address) => a href=(path(&["mailboxes", address])) { (address) },
                    None => { "removed account: " (place.account) },
                }
            },
            html! { @if place.is_there { "stored" } @else { "removed" } },
        ]
    });
    let places: Vec<_> = places.collect();
    Ok(html! {
        (events_shown("Events, oldest first", &trace.events))
        (section("Current state", Ok(table("Mailboxes", &["Mailbox", "State"], &places))))
    })
}

/// Reasons are counted in this number of latest events.
const MAX_COUNTED_EVENTS: usize = 1000;

async fn refusals(user: PageUser, filter: Query<TraceFilter>) -> Response {
    let body = refusals_shown(&user, &filter).await;
    user.show("Refusals by reason", Tab::Messages, body)
}

async fn refusals_shown(user: &PageUser, filter: &TraceFilter) -> Result<Markup, Problem> {
    let wanted = filter.query(user, MAX_COUNTED_EVENTS);
    let Json(TracePage { events, .. }) = user.get(&messages::SEARCH, [], &wanted).await?;
    let refused = events.iter().filter(|event| event.what == "refused");
    let mut reasons: BTreeMap<_, (u64, &TraceEventInfo)> = BTreeMap::new();
    for event in refused {
        let reason = (event.rule.as_deref(), event.reply.as_deref());
        reasons.entry(reason).or_insert((0, event)).0 += 1;
    }
    let mut counted: Vec<_> = reasons.into_iter().collect();
    counted.sort_by_key(|(_, (count, _))| std::cmp::Reverse(*count));
    let rows = counted.iter().map(|((rule, reply), (count, latest))| {
        vec![
            html! { (rule.unwrap_or_default()) },
            html! { (reply.unwrap_or_default()) },
            html! { (count) },
            time(Some(latest.at / 1_000_000)),
            html! { (latest.source.as_deref().unwrap_or_default()) },
        ]
    });
    let rows: Vec<_> = rows.collect();
    let heads = ["Rule", "Reply", "Count", "Last time", "Last client IP"];
    Ok(html! {
        p { "Among the newest " (events.len()) " events. "
            a href="/messages" { "Search messages" } }
        (table("Reasons", &heads, &rows))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const AWKWARD: &str = "\"><script>alert(1)</script>\r\n=1+1";

    #[test]
    fn events_are_shown_in_words_and_foreign_text_is_escaped() {
        let accepted = json!({
            "id": AWKWARD, "at": 1_700_000_000_000_000_u64, "event": "accepted",
            "node": "mx1", "source": AWKWARD, "messages": [AWKWARD], "from": AWKWARD,
            "recipients": [
                { "address": AWKWARD, "accounts": [AWKWARD, "other@x.example"] },
                { "address": "ann@far.example" },
            ],
            "message_id": AWKWARD, "helo": AWKWARD, "with": AWKWARD, "size": 2048,
            "checks": ["spf=pass", AWKWARD],
        });
        let refused = json!({
            "id": "x", "at": 0, "event": "refused", "node": "mx1", "from": "",
            "reply": AWKWARD, "rule": AWKWARD, "about": AWKWARD, "command": AWKWARD,
        });
        let deferred = json!({
            "id": "y", "at": 0, "event": "deferred", "node": "mx1", "server": AWKWARD,
            "reply": AWKWARD, "next_at": 1_700_000_060_000_000_u64,
        });
        let read = |event| serde_json::from_value(event).unwrap();
        let events = [accepted, refused, deferred].map(read);
        let shown = events_shown("Events", &events).into_string();
        assert!(!shown.contains("<script>"), "{shown}");
        assert!(!shown.contains("\"><script"), "{shown}");
        for word in [
            "2023-11-14 22:13:20 UTC",
            "2023-11-14 22:14:20 UTC",
            "delivered to other@x.example",
            "ann@far.example, to other servers",
            "2.0 KiB",
            "<dt>Checks</dt><dd><div>spf=pass</div>",
            "&lt;&gt;",
        ] {
            assert!(shown.contains(word), "{word} in {shown}");
        }
    }
}
