//! The table with one row for each message.

use maud::{Markup, html};

use crate::api::messages::{MessageOutcome, MessageRow};
use crate::pages::frame::PageUser;
use crate::pages::parts::{Column, Table, joined, quiet, readable_name, shortened};

pub(super) fn table(user: &PageUser, messages: &[MessageRow]) -> Markup {
    let columns = [
        Column::short("Outcome"),
        Column::short("Time"),
        Column::text("From").labelled(),
        Column::text("To").labelled(),
    ];
    let mut table = Table::new("Messages, the newest first", columns);

    for message in messages {
        let time = user.time(message.at / 1_000_000);
        table.row([
            &outcome(user, message),
            &time,
            &author(message),
            &names(&message.to),
        ]);
        table.detail(details(message));
    }

    html! { (table) }
}

fn words(outcome: MessageOutcome) -> &'static str {
    match outcome {
        MessageOutcome::Failed => "Failed",
        MessageOutcome::Rejected => "Rejected",
        MessageOutcome::Deferred => "Rejected for now",
        MessageOutcome::Waiting => "Waiting",
        MessageOutcome::Removed => "Removed",
        MessageOutcome::Accepted => "Accepted",
        MessageOutcome::Delivered => "Delivered",
        MessageOutcome::Fetched => "Fetched",
        MessageOutcome::Sent => "Sent",
    }
}

/// The worst outcome, as a link to the events of the message.
fn outcome(user: &PageUser, message: &MessageRow) -> Markup {
    let worst = message
        .outcomes
        .first()
        .map_or(MessageOutcome::Accepted, |group| group.outcome);
    let is_trouble = worst < MessageOutcome::Removed;
    let text = match words(worst) {
        text if is_trouble && message.outcomes.len() > 1 => {
            format!("Partly {}", text.to_lowercase())
        }
        text => text.to_owned(),
    };

    html! {
        span.whole.trouble[is_trouble] {
            @if let Some(id) = &message.id { (user.message(id, &text)) } @else { (text) }
            @if message.marked { ", " span.warn { "marked" } }
        }
    }
}

/// The author may be forged, so the address keeps its A-labels (`xn--`) and is not a link.
fn author(message: &MessageRow) -> Markup {
    html! {
        @match message.author.as_deref().unwrap_or(&message.from) {
            "" => (quiet("delivery report")),
            name => bdi { (shortened(name)) },
        }
        @if message.vacation { " " (quiet("(vacation reply)")) }
    }
}

fn names(addresses: &[String]) -> Markup {
    let names = addresses
        .iter()
        .map(|address| html! { bdi { (shortened(&readable_name(address))) } });
    joined(names, addresses.len())
}

/// The reply for each outcome, with its recipients if they differ from the column "To".
fn details(message: &MessageRow) -> Markup {
    html! {
        @for group in &message.outcomes {
            @let recipient = group.recipients.first();
            @let is_forward = recipient.is_some_and(|address| !message.to.contains(address));
            @let needs_names = message.outcomes.len() > 1 || is_forward;
            @if needs_names || group.reply.is_some() {
                div {
                    @if needs_names { (words(group.outcome)) ": " (names(&group.recipients)) ". " }
                    @if let Some(reply) = &group.reply { bdi { (shortened(reply)) } }
                }
            }
        }
    }
}
