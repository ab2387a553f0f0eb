//! The pages for aliases.

use axum::extract::{Path, Query};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use maud::{Markup, html};

use super::PageState;
use super::api_client::path;
use super::layout::Tab;
use super::parts::{
    PageQuery, address_field, choose_domain, confirmation, form, list_with, readable_name, table,
    target,
};
use super::user::{NextPages, PageUser, SubmittedForm};
use crate::api::List;
use crate::api::aliases::{self, AliasTargets, NewAlias};
use crate::problem::Problem;

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/aliases", get(list).post(add))
        .route("/aliases/{address}", get(one).post(change))
        .route("/aliases/{address}/remove", post(remove))
}

fn at(address: &str) -> String {
    path(&["aliases", address])
}

/// The path of the list that contains an alias.
fn home(address: &str) -> String {
    list_with("/aliases", address)
}

async fn list(user: PageUser, page_query: Query<PageQuery>) -> Response {
    let body = if page_query.domain.is_empty() {
        choose_domain(&user, "/aliases").await
    } else {
        list_shown(&user, &page_query).await
    };
    user.show("Aliases", Tab::Aliases, body)
}

async fn list_shown(user: &PageUser, page_query: &PageQuery) -> Result<Markup, Problem> {
    let domain = page_query.domain.as_str();
    let page = page_query.of_domain();
    let List(aliases) = user.get(&aliases::LIST, [], &page).await?;
    let rows = aliases.iter().map(|alias| {
        let address = &alias.address;
        vec![
            html! { a href=(at(address)) { (readable_name(address)) } },
            html! {
                @for one in &alias.targets {
                    div { (target(one, &alias.missing, &alias.disabled)) }
                }
                @if alias.senders.is_some() { span.hint { "only for users who have logged in" } }
            },
        ]
    });
    let rows: Vec<_> = rows.collect();
    let last = aliases.last().map(|alias| alias.address.as_str());
    let title = format!("Aliases of {}", readable_name(domain));
    let only = [("domain", domain)];
    Ok(html! {
        (table(&title, &["Address", "Delivers to"], &rows))
        (page_query.next_link(rows.len(), "/aliases", &only, last))
        (form(user, "/aliases", None, &html! {
            fieldset {
                legend { "Add alias" }
                (address_field(domain))
                (targets_field(""))
                button { "Add alias" }
            }
        }))
    })
}

fn targets_field(value: &str) -> Markup {
    html! {
        label {
            "Delivers to"
            span.hint { "one address per line" }
            textarea name="targets" rows="4" required autocapitalize="none" spellcheck="false" {
                (value)
            }
        }
    }
}

async fn add(submitted: SubmittedForm) -> Response {
    let address = submitted.form.text("address").trim();
    let new = NewAlias {
        address: address.to_owned(),
        targets: submitted.form.words("targets"),
        senders: None,
    };
    let done = submitted.change(&aliases::ADD, [], &Json(new)).await;
    let notice = submitted.with_warnings(format!("Alias {address} created."), address, address);
    submitted.redirect(done, &home(address), notice.await)
}

async fn one(user: PageUser, Path(address): Path<String>) -> Response {
    let body = one_shown(&user, &address).await;
    user.show(
        &format!("Alias {}", readable_name(&address)),
        Tab::Aliases,
        body,
    )
}

async fn one_shown(user: &PageUser, address: &str) -> Result<Markup, Problem> {
    let alias = user.get_tagged(&aliases::SHOW, [address], &()).await?;
    let (tag, Json(alias)) = (Some(alias.tag.as_str()), alias.shown);
    Ok(html! {
        p { a href=(home(address)) { "All aliases of this domain" } }
        (form(user, &at(address), tag, &html! {
            fieldset {
                legend { "Recipients" }
                (targets_field(&alias.targets.join("\n")))
                button { "Save" }
            }
        }))
        section {
            h2 { "Remove alias" }
            (form(user, &format!("{}/remove", at(address)), tag, &html! {
                (confirmation("Remove this alias"))
                button.bad { "Remove" }
            }))
        }
    })
}

async fn change(Path(address): Path<String>, submitted: SubmittedForm) -> Response {
    let targets = submitted.form.words("targets");
    let new = Json(AliasTargets {
        targets,
        senders: None,
    });
    let done = submitted.change(&aliases::PUT, [&address], &new).await;
    let notice = submitted.with_warnings("Alias changed.".to_owned(), &address, &address);
    submitted.redirect(done, &at(&address), notice.await)
}

async fn remove(Path(address): Path<String>, submitted: SubmittedForm) -> Response {
    let next = NextPages {
        own: at(&address),
        list: home(&address),
        notice: format!("Alias {address} removed."),
    };
    submitted.remove(&aliases::REMOVE, [&address], next).await
}
