//! The page of a message: what became of it, each event, and where it is now.

use std::collections::BTreeSet;

use axum::Json;
use axum::extract::{Path, Query};
use maud::{Markup, html};

use super::events::{self, reason_words};
use crate::api::mailboxes;
use crate::api::messages::{self, MessageTrace, TraceEventInfo};
use crate::api::queue::{self, QueueQuery};
use crate::pages::frame::{Outcome, Page, PageUser, Tab, path};
use crate::pages::parts::{
    Column, ListQuery, PAGE_SIZE, Table, count, facts, joined, link_if, quiet, section, shortened,
    size,
};
use crate::pages::queue::entry_table;

pub(super) async fn show(user: PageUser, Path(id): Path<String>, list: ListQuery) -> Outcome {
    let Json(trace) = user.get(&messages::SHOW, [&id], &()).await?;
    let wanted = Query(QueueQuery {
        message: Some(id.clone()),
        limit: Some(PAGE_SIZE),
        ..QueueQuery::default()
    });
    // A server without a queue refuses this, as does the lack of the permission.
    let queued = user.get(&queue::LIST_ENTRIES, [], &wanted).await;
    let queued = queued.map_or_default(|Json(page)| page.entries);
    let accepted = trace.events.iter().find(|event| event.what == "accepted");
    let (events, paging) = list.page_of(&trace.events);
    Page::new(Tab::Messages, "Message")
        .below("/messages", "Messages")
        .state(summary(&user, &trace, queued.len()))
        .show(html! {
            (facts([
                ("From", accepted.map(|event| events::sender(&user, event))),
                ("Author", trace.events.iter().find_map(|event| {
                    let other = event.author.as_ref().filter(|_| event.author != event.from)?;
                    Some(html! { bdi { (other) } })
                })),
                ("Message-ID", accepted.and_then(|event| Some(html! {
                    bdi { (event.message_id.as_ref()?) }
                }))),
                ("Size", accepted.and_then(|event| Some(html! { (size(event.size?)) }))),
                ("ID", Some(html! { code { (trace.id) } })),
            ]))
            @if !events.is_empty() {
                (section("Events", Ok(html! {
                    ol.rows { @for event in events { (row(&user, event)) } } (paging)
                })))
            }
            @if !trace.places.is_empty() { (section("In mailboxes", Ok(places(&user, &trace)))) }
            @if !queued.is_empty() {
                (section("In the queue", Ok(entry_table(&user, &queued, None))))
            }
        })
}

fn summary(user: &PageUser, trace: &MessageTrace, queued: usize) -> Markup {
    let of_kind = |kind: &'static str| trace.events.iter().filter(move |event| event.what == kind);
    let recipients = |kind| {
        of_kind(kind)
            .flat_map(|event| &event.recipients)
            .map(|one| &one.address)
            .collect::<BTreeSet<_>>()
            .len()
    };
    let accepted = of_kind("accepted").flat_map(|event| &event.recipients);
    let mailboxes = accepted.flat_map(|one| one.accounts.iter().chain(&one.copies));
    let mailboxes = mailboxes
        .collect::<BTreeSet<_>>()
        .len()
        .max(trace.places.len());
    let parts = [
        (mailboxes, "Delivered to", "mailbox"),
        (recipients("sent"), "Sent to", "recipient"),
        (recipients("failed"), "Failed for", "recipient"),
        (queued, "Waits in the queue for", "domain"),
    ];
    html! {
        @for (number, verb, noun) in parts {
            @if number > 0 { (verb) " " (count(number, noun)) ". " }
        }
        @if of_kind("accepted").any(|event| event.marked) { "Marked as possible spam. " }
        @match of_kind("retrieved").next() {
            Some(event) => {
                "Fetched by " (user.account(event.user.as_deref().unwrap_or_default())) ", "
                (user.time(events::seconds(event)))
                @if let Some(source) = &event.source { ", from " (source) } "."
            }
            None if mailboxes > 0 => "No fetch by POP3 is recorded; those by IMAP never are.",
            None => {}
        }
    }
}

fn row(user: &PageUser, event: &TraceEventInfo) -> Markup {
    let to = events::recipients(user, event);
    let total = to.len();
    let others = event.recipients.iter().flat_map(|one| {
        one.accounts
            .iter()
            .filter(|account| **account != one.address)
    });
    let copies = event.recipients.iter().flat_map(|one| &one.copies);
    let further = [
        ("Delivered to ", others.collect::<Vec<_>>()),
        ("Copy to ", copies.collect()),
    ];
    html! {
        li {
            span.name { (user.time(events::seconds(event))) }
            div {
                strong { (events::title(event)) } (events::mark(event))
                @if total > 0 { ": " (joined(to, total)) }
                @if let Some(by) = &event.by { ", by " (by) }
                @for (label, accounts) in &further {
                    @if !accounts.is_empty() {
                        div {
                            @let names = accounts.iter().map(|one| user.account(one));
                            (label) (joined(names, accounts.len()))
                        }
                    }
                }
                @if let Some(reply) = &event.reply { div.quiet { bdi { (shortened(reply)) } } }
                details.plain { summary { "Details" } (details(user, event)) }
            }
        }
    }
}

fn details(user: &PageUser, event: &TraceEventInfo) -> Markup {
    let texts = [
        ("Client", event.source.as_deref()),
        ("Login", event.user.as_deref()),
        ("Forwarded by", event.forwarded_by.as_deref()),
        ("HELO name", event.helo.as_deref()),
        ("Protocol", event.with.as_deref()),
        ("TLS", event.tls.as_deref()),
        ("Command", event.command.as_deref()),
        ("Argument", event.about.as_deref()),
        ("Server", event.server.as_deref()),
        ("Reply", event.reply.as_deref()),
        ("Reason", event.rule.as_deref().map(reason_words)),
        ("Node", Some(event.node.as_str())),
        ("Session", event.session.as_deref()),
    ];
    let texts = texts.map(|(name, text)| (name, text.map(|text| html! { bdi { (text) } })));
    let checks = html! { @for check in &event.checks { div { (check) } } };
    let recipients = html! { @for one in &event.recipients { div { (one.address) } } };
    facts(texts.into_iter().chain([
        ("Checks", (!event.checks.is_empty()).then_some(checks)),
        (
            "Recipients",
            (event.recipients.len() > 3).then_some(recipients),
        ),
        (
            "Next attempt",
            event.next_at.map(|at| user.time(at / 1_000_000)),
        ),
    ]))
}

fn places(user: &PageUser, trace: &MessageTrace) -> Markup {
    let mut table = Table::new(
        "Mailboxes",
        [Column::text("Account"), Column::short("The message is")],
    );
    for place in &trace.places {
        let Some(address) = &place.address else {
            table.row([
                &quiet(format!("removed account {}", place.account)),
                &"removed",
            ]);
            continue;
        };
        let state = if place.filed {
            link_if(
                user.may(&mailboxes::LIST_FOLDERS),
                &path(&["mailboxes", address, "folders"]),
                "stored in a folder",
            )
        } else if place.is_there {
            link_if(
                user.may(&mailboxes::SHOW_HEADER),
                &path(&["mailboxes", address, &trace.id]),
                "stored",
            )
        } else if place.in_trash {
            link_if(
                user.may(&mailboxes::LIST),
                &path(&["mailboxes", address, "trash"]),
                "in the trash",
            )
        } else {
            html! { "removed" }
        };
        table.row([&user.account(address), &state]);
    }
    html! { (table) }
}
