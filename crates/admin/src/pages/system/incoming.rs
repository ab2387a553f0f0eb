//! How mail from other servers is checked, and what became of it.

use axum::Json;
use maud::html;

use crate::api::{inbound, messages};
use crate::pages::frame::{Outcome, Page, PageUser, Tab};
use crate::pages::parts::{
    Column, Rows, Table, button_link, caution, link_if, number, quiet, section, sentence,
};
use crate::pages::rules::incoming_path;

pub(super) async fn show(user: PageUser) -> Outcome {
    let Json(status) = user.get(&inbound::STATUS, [], &()).await?;
    let (mode, counts) = (status.mode.as_str(), &status.counts);
    let state = match mode {
        "off" => "Mail from other servers is not checked.",
        "observe" => "Mail from other servers is checked, and the results are only recorded.",
        "mark" => "Doubtful mail from other servers is marked.",
        _ => "Forged mail from other servers is rejected, and doubtful mail is marked.",
    };
    let mut rows = Rows::default();
    rows.add("Mode", mode, "");
    let lists = status.block_lists.join(", ");
    rows.add(
        "Block lists",
        if lists.is_empty() {
            quiet("None")
        } else {
            html! { (lists) }
        },
        "",
    );
    rows.add(
        "rspamd",
        if status.has_rspamd {
            html! { "On" }
        } else {
            quiet("Off")
        },
        "",
    );
    let senders = button_link(
        user.offer(&inbound::LIST_OF_SERVER, incoming_path("")),
        "Show",
    );
    rows.add(
        "Senders",
        "Allowed and blocked senders, and how marked mail looks",
        senders,
    );
    let mut table = Table::new(
        "Messages by result",
        [Column::text("Result"), Column::number("Messages")],
    );
    let is_observed = mode == "observe";
    for (label, value, event) in [
        ("Accepted", counts.accepted, Some("accepted")),
        (
            if is_observed {
                "Would be marked"
            } else {
                "Marked"
            },
            counts.marked,
            (!is_observed).then_some("marked"),
        ),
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
    Page::new(Tab::Inbound, "Incoming mail")
        .state(state)
        .show(html! {
            @for warning in &status.warnings { (caution(sentence(warning))) }
            (rows)
            (section(&format!("In the last {} days", counts.days), Ok(html! { (table) })))
        })
}
