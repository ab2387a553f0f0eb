//! Accounts that may not send, and addresses to which nobody may write.

use axum::http::StatusCode;
use cassmail_mail::hex;
use maud::{Markup, html};
use sha2::{Digest as _, Sha256};

use crate::api::{List, queue};
use crate::pages::frame::{Outcome, Page, PageUser, Shown, Submission, Tab};
use crate::pages::parts::{
    Column, ListQuery, Table, button_link, count, empty, readable_name, section, shortened,
};
use crate::problem::Problem;

/// The most held accounts on the page of the queue.
const MAX_HELD: usize = 10;

pub(in crate::pages) fn release_button(user: &PageUser, address: &str) -> Markup {
    let form = user
        .form("/queue/release-sender")
        .hidden("address", address);
    html! {
        @if user.may(&queue::RELEASE_SENDER) { (form.button_for("Let it send again", address)) }
    }
}

/// There are mostly none, and then nothing is shown.
pub(super) async fn held(user: &PageUser) -> Shown {
    let List(held) = user.get(&queue::LIST_SENDERS, [], &()).await?;
    let columns = [
        Column::text("Account"),
        Column::short("Since").labelled(),
        Column::actions(),
    ];
    let mut table = Table::new("Accounts that may not send", columns);
    for one in held.iter().take(MAX_HELD) {
        table.row([
            &user.account(&one.address),
            &user.time(one.since),
            &release_button(user, &one.address),
        ]);
        table.detail(shortened(&one.reason));
    }
    let shown = html! {
        p.quiet { "Other servers reject their mail. Change their passwords first." }
        (table)
        @if held.len() > MAX_HELD { p { a href="/accounts?show=held" { "All " (held.len()) } } }
    };
    Ok(html! { @if !held.is_empty() { (section("Accounts that may not send", Ok(shown))) } })
}

pub(super) async fn release(sent: Submission) -> Outcome {
    let address = sent.form.text("address");
    sent.change(&queue::RELEASE_SENDER, [address], &()).await?;
    sent.stay(format!(
        "{} may send again. Its held mail stays held.",
        readable_name(address)
    ))
}

pub(super) async fn suppressed(user: PageUser, list: ListQuery) -> Outcome {
    let List(mut all) = user.get(&queue::LIST_SUPPRESSED, [], &()).await?;
    let page = Page::new(Tab::Queue, "Suppressed addresses").below("/queue", "Queue");
    if all.is_empty() {
        return page.show(empty(
            "No address is suppressed. That happens to those that do not exist at their servers.",
            "",
        ));
    }
    let state = format!(
        "Users cannot write to {}: other servers have reported them as unknown.",
        count(all.len(), "address")
    );
    let part = list.text("q").to_lowercase();
    all.retain(|one| one.address.to_lowercase().contains(&part));
    let (shown, paging) = list.page_of(&all);
    let columns = [
        Column::text("Address"),
        Column::short("Until").labelled(),
        Column::actions(),
    ];
    let mut table = Table::new("Suppressed addresses", columns);
    for one in shown {
        let form = user.own_form().hidden("digest", &digest(&one.address));
        let address = shortened(&one.address);
        let remove = html! {
            @if user.may(&queue::END_SUPPRESSION) { (form.button_for("Remove", &address)) }
        };
        table.row([&address, &user.time(one.until), &remove]);
        table.detail(shortened(&one.reply));
    }
    page.state(state).show(html! {
        (list.filters().search("q", "Part of an address").finish())
        (table.or(empty("No address matches.", button_link(Some(list.with("q", "")), "Show all"))))
        (paging)
    })
}

/// Stands for an address in a form: users choose it, and may make it long.
fn digest(address: &str) -> String {
    hex(&Sha256::digest(address)[..16])
}

pub(super) async fn end_suppression(sent: Submission) -> Outcome {
    let List(all) = sent.user.get(&queue::LIST_SUPPRESSED, [], &()).await?;
    let mut addresses = all.iter().map(|one| one.address.as_str());
    let address = addresses
        .find(|one| digest(one) == sent.form.text("digest"))
        .ok_or_else(|| Problem::new(StatusCode::NOT_FOUND, "it is no longer suppressed"))?;
    sent.change(&queue::END_SUPPRESSION, [address], &()).await?;
    sent.stay(format!("Users can write to {address} again."))
}
