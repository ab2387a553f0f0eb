//! The pages for accounts. Each setting has a page of its own, to which its form is sent.

mod changes;
mod delivery;
mod life;
mod list;
mod one;
mod passwords;

use axum::routing::{get, post};
use axum::{Json, Router};

pub(super) use list::matching;

use super::PageState;
use super::frame::{Page, PageUser, Tab, path};
use super::parts::{account_path, readable_name};
use crate::api::accounts::{self, AccountInfo};
use crate::api::domains;
use crate::problem::Problem;

pub(super) fn routes() -> Router<PageState> {
    let of_one = Router::new()
        .route("/", get(one::show))
        .route("/password", get(passwords::form).post(passwords::set))
        .route(
            "/app-passwords",
            get(passwords::app_form).post(passwords::add_app),
        )
        .route("/app-passwords/remove", post(passwords::remove_app))
        .route(
            "/forward",
            get(delivery::forward_form).post(delivery::set_forward),
        )
        .route(
            "/copies",
            get(delivery::copies_form).post(delivery::add_copy),
        )
        .route("/copies/remove", post(delivery::remove_copy))
        .route(
            "/vacation",
            get(delivery::vacation_form).post(delivery::set_vacation),
        )
        .route("/vacation/remove", post(delivery::remove_vacation))
        .route(
            "/senders",
            get(delivery::senders_form).post(delivery::set_senders),
        )
        .route("/state", post(life::set_state))
        .route("/logins", post(life::set_logins))
        .route("/end-sessions", post(life::end_sessions))
        .route("/open", get(life::open_form).post(life::open))
        .route("/rename", get(life::rename_form).post(life::rename))
        .route("/remove", get(life::remove_form).post(life::remove));
    Router::new()
        .route("/accounts", get(list::show))
        .route("/accounts/changes", get(changes::form).post(changes::apply))
        .route("/new/account", get(life::add_form).post(life::add))
        .nest("/accounts/{address}", of_one)
}

/// The path of a page or a form of an account.
fn at(address: &str, page: &str) -> String {
    path(&["accounts", address, page])
}

fn page_of(address: &str, title: &str) -> Page {
    Page::new(Tab::Accounts, title).below(account_path(address), readable_name(address))
}

/// An account with its tag.
async fn read(user: &PageUser, address: &str) -> Result<(AccountInfo, String), Problem> {
    let tagged = user.get_tagged(&accounts::SHOW, [address], &()).await?;
    let Json(account) = tagged.shown;
    Ok((account, tagged.tag))
}

/// False for a user who may not see the domain.
async fn is_domain_disabled(user: &PageUser, name: &str) -> bool {
    user.get(&domains::SHOW, [name], &())
        .await
        .is_ok_and(|domain| domain.is_disabled)
}
