//! Creates and revokes API tokens.

use axum::Json;
use axum::extract::{Path, Query};
use maud::html;

use super::LIST;
use super::rights::{rights_sent, with_rights};
use crate::api::administrators::SHOW_SELF;
use crate::api::tokens::{self, NewToken, TokenInfo};
use crate::api::{List, ListRange};
use crate::pages::frame::{Outcome, Page, PageUser, Submission, Tab, go_to};
use crate::pages::parts::{Field, caution, count, day, joined, secret};
use crate::problem::Problem;

/// The field that also revokes the tokens that a token has created.
const WITH_CREATED: &str = "with_created";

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

/// The tokens that a token has created, directly or through others.
async fn created_by(user: &PageUser, id: &String) -> Result<Vec<TokenInfo>, Problem> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let List(page) = user
            .get(
                &tokens::LIST,
                [],
                &Query(ListRange {
                    after,
                    limit: Some(1000),
                }),
            )
            .await?;
        let Some(last) = page.last() else {
            return Ok(found);
        };
        after = Some(last.id.clone());
        found.extend(
            page.into_iter()
                .filter(|token| token.created_by.contains(id)),
        );
    }
}

pub(super) async fn revoke_form(user: PageUser, Path(id): Path<String>) -> Outcome {
    user.needs(&tokens::REVOKE)?;
    let Json(token) = user.get(&tokens::SHOW, [&id], &()).await?;
    let created = created_by(&user, &id).await?;
    let labels = created.iter().map(|one| html! { bdi { (one.label) } });
    let mut form = user.own_form().text(caution(html! {
        "The program that uses " bdi { (token.label) } " will stop working."
        @if !created.is_empty() { " It has created: " (joined(labels, created.len())) "." }
    }));
    if !created.is_empty() {
        let label = format!(
            "Also revoke the {} that it has created",
            count(created.len(), "token")
        );
        form = form.tick(WITH_CREATED, &label, false);
    }
    let form = form.confirmation(&format!("Revoke the token {id}"));
    page("Revoke API token").show(form.submit_removal("Revoke", LIST))
}

pub(super) async fn revoke(Path(id): Path<String>, sent: Submission) -> Outcome {
    sent.check_confirmed()?;
    sent.change(&tokens::REVOKE, [&id], &()).await?;
    if !sent.form.is_set(WITH_CREATED) {
        return go_to(LIST, format!("The token {id} no longer works."));
    }
    for token in created_by(&sent.user, &id).await? {
        sent.change(&tokens::REVOKE, [&token.id], &()).await?;
    }
    go_to(
        LIST,
        format!("The token {id} and those that it has created no longer work."),
    )
}
