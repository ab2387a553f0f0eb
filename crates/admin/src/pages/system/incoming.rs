//! How mail from other servers is checked, and what became of it.

use axum::Json;
use maud::{Markup, html};

use crate::api::inbound::{self, InboundStatusInfo};
use crate::api::messages;
use crate::pages::frame::{Outcome, Page, PageUser, Tab};
use crate::pages::parts::{
    Column, Rows, Table, button_link, caution, link_if, number, quiet, section, sentence,
};
use crate::pages::rules::incoming_path;

pub(super) async fn show(user: PageUser) -> Outcome {
    let Json(status) = user.get(&inbound::STATUS, [], &()).await?;

    let state = match status.mode.as_str() {
        "off" => "Mail from other servers is not checked.",
        "observe" => "Mail from other servers is checked, and the results are only recorded.",
        "mark" => "Doubtful mail from other servers is marked.",
        _ => "Forged mail from other servers is rejected, and doubtful mail is marked.",
    };
    let counts_title = format!("In the last {} days", status.counts.days);

    Page::new(Tab::Inbound, "Incoming mail")
        .state(state)
        .show(html! {
            @for warning in &status.warnings { (caution(sentence(warning))) }
            (settings(&user, &status))
            (section(&counts_title, Ok(counts_table(&user, &status))))
        })
}

fn settings(user: &PageUser, status: &InboundStatusInfo) -> Rows {
    let list_names = status.block_lists.join(", ");
    let block_lists = if list_names.is_empty() {
        quiet("None")
    } else {
        html! { (list_names) }
    };
    let rspamd = if status.has_rspamd {
        html! { "On" }
    } else {
        quiet("Off")
    };
    let senders = button_link(
        user.offer(&inbound::LIST_OF_SERVER, incoming_path("")),
        "Show",
    );

    let mut rows = Rows::default();
    rows.add("Mode", status.mode.as_str(), "");
    rows.add("Block lists", block_lists, "");
    rows.add("rspamd", rspamd, "");
    rows.add(
        "Senders",
        "Allowed and blocked senders, and how marked mail looks",
        senders,
    );
    rows
}

/// The number of messages with each result, linked to the message trace where it can list them.
fn counts_table(user: &PageUser, status: &InboundStatusInfo) -> Markup {
    let mode = status.mode.as_str();
    let counts = &status.counts;
    let marked_row = if mode == "observe" {
        ("Would be marked", counts.marked, None)
    } else {
        ("Marked", counts.marked, Some("marked"))
    };

    let mut table = Table::new(
        "Messages by result",
        [Column::text("Result"), Column::number("Messages")],
    );
    for (label, value, event) in [
        ("Accepted", counts.accepted, Some("accepted")),
        marked_row,
        ("Deferred", counts.deferred, None),
        ("Rejected", counts.refused, Some("refused")),
    ] {
        let list = format!("/messages?period=week&event={}", event.unwrap_or_default());
        table.row([
            &link_if(event.is_some() && user.may(&messages::SEARCH), &list, label),
            &number(value),
        ]);
    }

    if matches!(mode, "observe" | "mark") {
        table.row([
            &"The mode enforce would reject",
            &number(counts.would_refuse),
        ]);
        table.row([
            &"The mode enforce would greylist",
            &number(counts.would_greylist),
        ]);
    }

    html! { (table) }
}
