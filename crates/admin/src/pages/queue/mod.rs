//! The pages of the mail that waits for other servers.

mod changes;
mod destinations;
mod entries;
mod senders;

use axum::routing::{get, post};
use axum::{Json, Router};
use maud::html;

pub(super) use entries::entry_table;
pub(super) use senders::release_button;

use super::PageState;
use super::frame::{Outcome, Page, PageUser, Tab};
use super::parts::{ListQuery, button_link, section};
use crate::api::queue;

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/queue", get(show))
        .route("/queue/changes", get(changes::form).post(changes::apply))
        .route("/queue/pause", post(destinations::pause))
        .route("/queue/release-sender", post(senders::release))
        .route(
            "/queue/suppressed",
            get(senders::suppressed).post(senders::end_suppression),
        )
        .route("/queue/{id}", get(entries::one))
}

async fn show(user: PageUser, list: ListQuery) -> Outcome {
    let mut page = Page::new(Tab::Queue, "Queue");
    let mut overview = html! {};
    if user.may(&queue::SHOW) {
        let Json(shown) = user.get(&queue::SHOW, [], &()).await?;
        page = page.state(destinations::state(&shown));
        overview = destinations::table(&user, &shown);
    }
    let suppressed = user.offer(&queue::LIST_SUPPRESSED, "/queue/suppressed");
    page.aside(button_link(suppressed, "Suppressed addresses"))
        .show(html! {
            (senders::held(&user).await?)
            (overview)
            (section("Entries", Ok(entries::list(&user, &list).await?)))
        })
}
