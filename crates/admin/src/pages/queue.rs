//! The pages of the mail that waits for other servers.

use axum::extract::{Path, Query};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use maud::{Markup, html};
use serde::Deserialize;

use super::PageState;
use super::api_client::{path, query};
use super::layout::Tab;
use super::parts::{checkbox, confirmation, form, octets, section, table, time, word};
use super::user::{PageUser, SubmittedForm, read_word};
use crate::api::List;
use crate::api::queue::{
    self, ActionWord, DestinationInfo, DestinationWord, EntryWord, ProviderChange,
    QueueChangeRequest, QueueEntryInfo, QueueQuery, RecipientWord, WaitingInfo,
};
use crate::problem::Problem;

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/queue", get(list))
        .route("/queue/{id}", get(one))
        .route("/queue/{id}/{action}", post(change))
        .route("/queue/senders/{address}/release", post(release_sender))
        .route("/queue/providers/{name}/{action}", post(change_provider))
}

/// Entries on one page.
const PAGE_SIZE: usize = 100;

/// Which entries are shown.
#[derive(Default, Deserialize)]
#[serde(default)]
struct EntryFilter {
    to: String,
    from: String,
    held: String,
    after: String,
}

impl EntryFilter {
    fn fields(&self) -> [(&str, &str); 3] {
        [
            ("to", self.to.trim()),
            ("from", self.from.trim()),
            ("held", &self.held),
        ]
    }

    fn query(&self) -> Query<QueueQuery> {
        let given = |text: &str| Some(text.trim().to_owned()).filter(|text| !text.is_empty());
        Query(QueueQuery {
            to: given(&self.to),
            from: given(&self.from),
            held: Some(!self.held.is_empty()),
            after: given(&self.after),
            limit: Some(PAGE_SIZE),
            ..QueueQuery::default()
        })
    }
}

async fn list(user: PageUser, filter: Query<EntryFilter>) -> Response {
    let may_see_all = user.may(&queue::SHOW.definition);
    let body = html! {
        @if may_see_all { (section("By destination", destinations(&user).await)) }
        (held_senders(&user).await)
        (search_form(&filter))
        (section("Entries", entries(&user, &filter).await))
    };
    user.show("Queue", Tab::Queue, Ok(body))
}

async fn destinations(user: &PageUser) -> Result<Markup, Problem> {
    let Json(shown) = user.get(&queue::SHOW, [], &()).await?;
    let row = |name: &str, waiting: &WaitingInfo, now: Markup| {
        let ages = [waiting.hour, waiting.four_hours, waiting.day, waiting.older];
        let sum: u64 = ages.iter().sum();
        let mut row = vec![html! { (name) }, html! { (sum) }];
        row.extend(ages.map(|count| html! { (count) }));
        row.push(now);
        row
    };
    // A provider that an administrator has paused is there without mail, too.
    let all = shown.destinations.iter();
    let all = all.map(|one| row(&one.to, &one.waiting, state(user, one)));
    let rest = [("others", shown.others), ("held", shown.held)];
    let rest = rest.iter().filter(|(_, waiting)| !waiting.is_empty());
    let rest = rest.map(|(name, waiting)| row(name, waiting, html! {}));
    let rows: Vec<_> = all.chain(rest).collect();
    let heads = [
        "To",
        "Waiting",
        "Less than 1 h",
        "Less than 4 h",
        "Less than 1 day",
        "Older",
        "Now",
    ];
    Ok(html! {
        @if shown.missing_nodes > 0 {
            p.warn {
                "Nodes whose mail is missing here, since they do not report it: "
                (shown.missing_nodes)
            }
        }
        (table("Mail that waits for other servers", &heads, &rows))
    })
}

/// The accounts that may not send. There are mostly none, and then nothing is shown.
async fn held_senders(user: &PageUser) -> Markup {
    let held = user.get(&queue::LIST_SENDERS, [], &()).await;
    if held.as_ref().is_ok_and(|List(held)| held.is_empty()) {
        return html! {};
    }
    let may_release = user.may(&queue::RELEASE_SENDER.definition);
    let shown = held.map(|List(held)| {
        let rows = held.iter().map(|one| {
            let release = path(&["queue", "senders", &one.address, "release"]);
            let button = html! { button.quiet { "Let it send again" } };
            vec![
                html! { (one.address) },
                time(Some(one.since)),
                html! {
                    (one.reason)
                    @if may_release { (form(user, &release, None, &button)) }
                },
            ]
        });
        let rows: Vec<_> = rows.collect();
        let caption = "Other servers reject their mail. Change their passwords first.";
        table(caption, &["Account", "Since", "Why"], &rows)
    });
    section("Accounts that may not send", shown)
}

async fn release_sender(Path(address): Path<String>, submitted: SubmittedForm) -> Response {
    let done = submitted.change(&queue::RELEASE_SENDER, [&address], &());
    let done = done.await;
    submitted.redirect(done, "/queue", format!("{address} may send again."))
}

fn state(user: &PageUser, destination: &DestinationInfo) -> Markup {
    let is_by_hand = destination.state == DestinationWord::Paused && destination.next_at.is_none();
    let (action, label) = if is_by_hand {
        ("resume", "Resume")
    } else {
        ("pause", "Pause")
    };
    let change = path(&["queue", "providers", &destination.to, action]);
    html! {
        @match destination.state {
            DestinationWord::Sending => { "sending, connections: " (destination.connections) }
            DestinationWord::Paused if is_by_hand => {}
            DestinationWord::Paused => {
                span.warn { "paused" } " until " (time(destination.next_at))
            }
            DestinationWord::Waiting => { "next attempt " (time(destination.next_at)) }
        }
        @if let Some(reason) = &destination.reason { div { (reason) } }
        @if user.may(&queue::CHANGE_PROVIDER.definition) {
            (form(user, &change, None, &html! { button.quiet { (label) } }))
        }
    }
}

async fn change_provider(
    Path((name, action)): Path<(String, String)>,
    submitted: SubmittedForm,
) -> Response {
    let change = Json(ProviderChange {
        paused: action == "pause",
    });
    let done = submitted.change(&queue::CHANGE_PROVIDER, [&name], &change);
    let done = done.await.map(|Json(done)| done);
    let notice = match &done {
        Ok(done) if done.paused => format!("{} gets no mail until you resume it.", done.name),
        _ => format!("{name} gets mail again."),
    };
    submitted.redirect(done, "/queue", notice)
}

/// The search is part of the URL, so that it can be saved and sent to others.
fn search_form(filter: &EntryFilter) -> Markup {
    let field = |name: &str, label: &str, value: &str| {
        html! {
            label {
                (label)
                span.hint { "address or domain" }
                input type="text" name=(name) value=(value) autocomplete="off"
                    autocapitalize="none" spellcheck="false";
            }
        }
    };
    html! {
        form method="get" action="/queue" {
            fieldset {
                legend { "Search the queue" }
                (field("to", "Recipient", &filter.to))
                (field("from", "Sender", &filter.from))
                (checkbox("held", "yes", !filter.held.is_empty(), "Only entries that are held"))
                button { "Search" }
            }
        }
    }
}

async fn entries(user: &PageUser, filter: &EntryFilter) -> Result<Markup, Problem> {
    let Json(page) = user.get(&queue::LIST_ENTRIES, [], &filter.query()).await?;
    let rows = page.entries.iter().map(|entry| {
        let recipients = entry.recipients.iter();
        let waiting = recipients.filter(|one| one.state == RecipientWord::Waiting);
        vec![
            html! { a href=(at(&entry.id)) { (entry.id) } },
            html! { (sender(entry)) },
            html! { @for recipient in waiting { div { (recipient.address) } } },
            time(Some(entry.accepted_at)),
            html! {
                (next(entry))
                @if let Some(last) = entry.history.last() { div { (last.reply) } }
            },
        ]
    });
    let rows: Vec<_> = rows.collect();
    let next = page.next.as_deref().map(|next| {
        let behind = [("after", next)];
        query("/queue", &[&filter.fields()[..], &behind].concat())
    });
    let heads = ["Entry", "From", "To", "Accepted", "Next"];
    Ok(html! {
        (table("Entries on this node, the next to be tried first", &heads, &rows))
        @if let Some(next) = next { p { a href=(next) rel="next" { "Next page" } } }
    })
}

fn at(id: &str) -> String {
    path(&["queue", id])
}

/// Reports of this server have no sender.
fn sender(entry: &QueueEntryInfo) -> &str {
    if entry.from.is_empty() {
        "<>"
    } else {
        &entry.from
    }
}

/// What happens to an entry next.
fn next(entry: &QueueEntryInfo) -> Markup {
    match (entry.state, entry.next_at) {
        (EntryWord::Held, _) => html! { span.warn { "held" } },
        (EntryWord::Cancelled, _) => html! { "cancelled" },
        (EntryWord::Waiting, Some(at)) => html! {
            "next attempt " (time(Some(at)))
            @if let Some(reason) = &entry.waits_for { ": " (reason) }
        },
        (EntryWord::Waiting, None) => html! { "no mail is sent now (outbound.mode)" },
    }
}

async fn one(user: PageUser, Path(id): Path<String>) -> Response {
    let body = one_shown(&user, &id).await;
    user.show(&format!("Queue entry {id}"), Tab::Queue, body)
}

async fn one_shown(user: &PageUser, id: &str) -> Result<Markup, Problem> {
    let Json(entry) = user.get(&queue::SHOW_ENTRY, [id], &()).await?;
    let recipients = entry.recipients.iter().map(|one| {
        vec![
            html! { (one.address) },
            html! { (word(one.state)) },
            html! { (one.reply.as_deref().unwrap_or_default()) },
        ]
    });
    let recipients: Vec<_> = recipients.collect();
    let attempts = entry.history.iter().map(|attempt| {
        vec![
            time(Some(attempt.at)),
            html! { (attempt.server.as_deref().unwrap_or("none")) },
            html! { (attempt.reply) },
        ]
    });
    let attempts: Vec<_> = attempts.collect();
    let of_message = path(&["messages", &entry.message]);
    Ok(html! {
        dl {
            dt { "State" } dd { (next(&entry)) }
            dt { "From" } dd { (sender(&entry)) }
            dt { "Message" } dd { a href=(of_message) { (entry.message) } }
            dt { "Size" } dd { (octets(entry.size)) }
            dt { "Accepted" } dd { (time(Some(entry.accepted_at))) }
            dt { "Fails if it was not sent until" } dd { (time(Some(entry.expires_at))) }
            dt { "Attempts" } dd { (entry.attempts) }
        }
        (table("Recipients", &["Recipient", "State", "Reply"], &recipients))
        (table("First and last attempts", &["Time", "Server", "Reply"], &attempts))
        @if user.may(&queue::CHANGE.definition) { (actions(user, &entry)) }
    })
}

fn actions(user: &PageUser, entry: &QueueEntryInfo) -> Markup {
    let button = |action: &str, label: &str| {
        let at = path(&["queue", &entry.id, action]);
        form(user, &at, None, &html! { button.quiet { (label) } })
    };
    html! {
        @match entry.state {
            EntryWord::Waiting => { (button("retry", "Send now")) (button("hold", "Hold")) }
            EntryWord::Held => (button("release", "Release")),
            EntryWord::Cancelled => {}
        }
        @if entry.state != EntryWord::Cancelled {
            section {
                h2 { "Cancel" }
                (form(user, &path(&["queue", &entry.id, "cancel"]), None, &html! {
                    (checkbox("report", "yes", true, "Send a report to the sender"))
                    (confirmation("Give up the delivery to these recipients"))
                    button.bad { "Cancel delivery" }
                }))
            }
        }
    }
}

async fn change(Path((id, action)): Path<(String, String)>, submitted: SubmittedForm) -> Response {
    let done = changed(&id, &action, &submitted).await;
    let notice = match action.as_str() {
        "hold" => "is held",
        "release" | "retry" => "is sent now",
        _ => "was cancelled",
    };
    submitted.redirect(done, "/queue", format!("Entry {id} {notice}."))
}

async fn changed(id: &str, action: &str, submitted: &SubmittedForm) -> Result<(), Problem> {
    let action = read_word("action", action)?;
    if action == ActionWord::Cancel {
        submitted.check_confirmed()?;
    }
    let request = Json(QueueChangeRequest {
        action,
        ids: Some(vec![id.to_owned()]),
        matching: None,
        report: Some(submitted.form.is_set("report")),
    });
    let Json(done) = submitted.change(&queue::CHANGE, [], &request).await?;
    if done.changed > 0 {
        return Ok(());
    }
    let text = "the entry is no longer in the queue, or its state has changed";
    Err(Problem::new(axum::http::StatusCode::CONFLICT, text))
}
