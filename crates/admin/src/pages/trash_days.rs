//! For how long the trash keeps mail: the rows that say so, and the forms that change it.

use axum::extract::Path;
use axum::routing::get;
use axum::{Json, Router};
use maud::{Markup, html};

use super::PageState;
use super::frame::{Outcome, Page, PageUser, Submission, Tab, go_to, path};
use super::parts::{Field, Rows, count, domain_path, quiet, readable_name};
use super::trash::size_hint;
use crate::api::domains;
use crate::api::trash::{self, NewDomainTrash, NewTrashSetting, TrashSize};
use crate::problem::Problem;

const MEANING: &str = "An administrator can restore mail that its owner has removed. It counts \
                       for no quota. A change applies to mail that is removed from now on.";

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/nodes/trash", get(form_of_server).post(set_of_server))
        .route(
            "/domains/{name}/trash",
            get(form_of_domain).post(set_of_domain),
        )
}

pub(super) fn in_words(days: u16) -> String {
    let time = count(u64::from(days), "day");
    match days {
        0 => "The trash is off.".to_owned(),
        _ => format!("Mail that its owner removes is kept for {time}."),
    }
}

fn state(days: u16, total: Option<TrashSize>) -> Markup {
    html! {
        @if days == 0 { (quiet("Off")) } @else { (in_words(days)) }
        (size_hint(total))
    }
}

pub(super) fn add_row_of_account(
    rows: &mut Rows,
    user: &PageUser,
    address: &str,
    days: u16,
    total: Option<TrashSize>,
) {
    let may_have_mail = days > 0 || total.is_some_and(|total| total.messages > 0);
    let open = html! {
        @if may_have_mail && user.may(&trash::LIST) {
            a.button href=(path(&["mailboxes", address, "trash"])) aria-label="Open: Trash" {
                "Open"
            }
        }
    };
    rows.add("Trash", state(days, total), open);
}

pub(super) async fn add_row_of_domain(
    rows: &mut Rows,
    user: &PageUser,
    name: &str,
    total: Option<TrashSize>,
) -> Result<(), Problem> {
    let Json(setting) = user.get(&trash::SHOW_OF_DOMAIN, [name], &()).await?;
    let change = user.offer(&trash::SET_OF_DOMAIN, path(&["domains", name, "trash"]));
    rows.setting("Trash", state(setting.days, total), change);
    Ok(())
}

/// Adds nothing while the store is away.
pub(super) async fn add_row_of_server(rows: &mut Rows, user: &PageUser) {
    if let Ok(Json(setting)) = user.get(&trash::SHOW, [], &()).await {
        let change = user.offer(&trash::SET, "/nodes/trash");
        rows.setting("Trash", state(setting.days, None), change);
    }
}

async fn form_of_server(user: PageUser) -> Outcome {
    user.needs(&trash::SET)?;
    let tagged = user.get_tagged(&trash::SHOW, [], &()).await?;
    let days = tagged.shown.days.to_string();

    let field = days_field(&days).hint("0 turns it off. Domains can have days of their own.");
    let form = user.own_form().tag(&tagged.tag).field(field);
    Page::new(Tab::Server, "Trash")
        .below("/nodes", "Server")
        .state(MEANING)
        .show(form.submit("Save", "/nodes"))
}

async fn set_of_server(sent: Submission) -> Outcome {
    let days = read_days(sent.form.text("days"))?;
    sent.change(&trash::SET, [], &Json(NewTrashSetting { days }))
        .await?;
    go_to("/nodes", in_words(days))
}

async fn form_of_domain(user: PageUser, Path(name): Path<String>) -> Outcome {
    user.needs(&trash::SET_OF_DOMAIN)?;
    let tagged = user.get_tagged(&domains::SHOW, [&name], &()).await?;
    let days = tagged
        .shown
        .trash_days
        .map_or_default(|days| days.to_string());

    let field = days_field(&days).hint("0 turns it off. Empty: as for the server.");
    let form = user.own_form().tag(&tagged.tag).field(field.optional());
    Page::new(Tab::Domains, "Trash")
        .below(domain_path(&name), readable_name(&name))
        .state(MEANING)
        .show(form.submit("Save", &domain_path(&name)))
}

async fn set_of_domain(Path(name): Path<String>, sent: Submission) -> Outcome {
    let days = sent.form.optional("days").map(read_days).transpose()?;
    let new = Json(NewDomainTrash { days });
    sent.change(&trash::SET_OF_DOMAIN, [&name], &new).await?;

    let inherited = || "The trash keeps mail as long as that of the server.".to_owned();
    go_to(domain_path(&name), days.map_or_else(inherited, in_words))
}

fn days_field(days: &str) -> Field<'_> {
    Field::text("days", "Days for which removed mail is kept").value(days)
}

fn read_days(text: &str) -> Result<u16, Problem> {
    let days = text.trim().parse();
    days.map_err(|_| Problem::invalid("days", "expected a number of days, such as 14"))
}
