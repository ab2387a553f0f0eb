//! The pages for administrators, API tokens, and one's own login.

mod list;
mod one;
mod own;
mod rights;
mod tokens;

use axum::Router;
use axum::routing::{get, post};

use super::PageState;

const LIST: &str = "/administrators";

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route(LIST, get(list::show))
        .route("/new/administrator", get(one::add_form).post(one::add))
        .route("/administrators/{name}", get(one::show))
        .route(
            "/administrators/{name}/role",
            get(one::role_form).post(one::set_role),
        )
        .route(
            "/administrators/{name}/password",
            get(one::password_form).post(one::set_password),
        )
        .route(
            "/administrators/{name}/second-factor",
            get(one::factor_form).post(one::remove_factor),
        )
        .route(
            "/administrators/{name}/remove",
            get(one::remove_form).post(one::remove),
        )
        .route("/new/token", get(tokens::add_form).post(tokens::add))
        .route(
            "/tokens/{id}/revoke",
            get(tokens::revoke_form).post(tokens::revoke),
        )
        .route(
            "/self/password",
            get(own::password_form).post(own::set_password),
        )
        .route(
            "/self/second-factor",
            get(own::second_factor).post(own::set_up),
        )
        .route("/self/second-factor/remove", post(own::remove_factor))
}
