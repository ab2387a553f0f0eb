//! Creates and revokes API tokens.

use axum::Json;
use axum::extract::Path;
use maud::html;

use super::LIST;
use super::rights::{rights_sent, with_rights};
use crate::api::administrators::SHOW_SELF;
use crate::api::tokens::{self, NewToken};
use crate::pages::frame::{Outcome, Page, PageUser, Submission, Tab, go_to};
use crate::pages::parts::{Field, caution, day, secret};
use crate::problem::Problem;

fn page(title: &str) -> Page {
    Page::new(Tab::Administrators, title).below(LIST, "Administrators")
}

pub(super) async fn add_form(user: PageUser) -> Outcome {
    user.needs(&tokens::ADD)?;
    let Json(own) = user.get(&SHOW_SELF, [], &()).await?;
    let form = user
        .own_form()
        .field(Field::text("label", "Label").hint("The program that uses it"))
        .field(Field::text("days", "Days until it expires").value("90"));
    page("Create API token")
        .show(with_rights(form, &own, None, "").submit("Create API token", LIST))
}

pub(super) async fn add(sent: Submission) -> Outcome {
    let days = sent.form.text("days").trim().parse();
    let days = days.map_err(|_| Problem::invalid("days", "type a number of days, such as 90"))?;
    let rights = rights_sent(&sent.form)?;
    let new = Json(NewToken {
        label: sent.form.text("label").trim().to_owned(),
        days,
        scopes: rights.scopes,
        domains: rights.domains,
        role: rights.role,
        extras: rights.extras,
    });
    let Json(created) = sent.change(&tokens::ADD, [], &new).await?;
    page("API token created")
        .state(html! {
            "Copy it now. It will not be shown again, and expires on " (day(created.expires_at)) "."
        })
        .show(secret(&created.token, LIST))
}

pub(super) async fn revoke_form(user: PageUser, Path(id): Path<String>) -> Outcome {
    user.needs(&tokens::REVOKE)?;
    let Json(token) = user.get(&tokens::SHOW, [&id], &()).await?;
    let form = user
        .own_form()
        .text(caution(
            html! { "The program that uses " bdi { (token.label) } " will stop working." },
        ))
        .confirmation(&format!("Revoke the token {id}"));
    page("Revoke API token").show(form.submit_removal("Revoke", LIST))
}

pub(super) async fn revoke(Path(id): Path<String>, sent: Submission) -> Outcome {
    sent.check_confirmed()?;
    sent.change(&tokens::REVOKE, [&id], &()).await?;
    go_to(LIST, format!("The token {id} no longer works."))
}
