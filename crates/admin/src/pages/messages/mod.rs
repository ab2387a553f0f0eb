//! The pages of the message trace.

mod events;
mod list;
mod one;
mod rows;

use axum::Router;
use axum::routing::get;

pub(super) use events::reason_words;

use super::PageState;

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/messages", get(list::show))
        .route("/messages/{id}", get(one::show))
}
