//! The pages below "System", except for administrators.

mod audit;
mod backups;
mod blocked_logins;
mod certificates;
mod cluster;
mod incoming;
mod notices;
mod relays;
mod server;

use axum::Router;
use axum::routing::{get, post};

pub(super) use blocked_logins::unblock_button;
pub(super) use cluster::data_centers;

use super::PageState;

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/nodes", get(server::show))
        .route("/nodes/sending", get(server::sending))
        .route("/nodes/drain", post(server::drain))
        .route("/nodes/reload", post(server::reload))
        .route("/nodes/renew", post(certificates::renew))
        .route("/nodes/test-notice", post(notices::test))
        .route("/nodes/check", post(server::check))
        .route("/nodes/backup", get(backups::form).post(backups::back_up))
        .route(
            "/mailboxes/{address}/restore",
            get(backups::restore_form).post(backups::restore),
        )
        .route("/relays", get(relays::show))
        .route("/new/relay", get(relays::add_form).post(relays::add))
        .route("/relays/remove", post(relays::remove))
        .route("/inbound", get(incoming::show))
        .route("/limits", get(blocked_logins::show))
        .route("/limits/unblock", post(blocked_logins::unblock))
        .route("/audit", get(audit::show))
}
