//! The lists of administrators and API tokens.

use axum::Json;
use axum::extract::Query;
use maud::html;

use super::rights::{domain_words, role_words};
use crate::api::administrators::{self, CallerInfo};
use crate::api::{List, ListRange, tokens};
use crate::pages::frame::{Outcome, Page, PageUser, Shown, Tab, path};
use crate::pages::parts::{
    Column, ListQuery, PAGE_SIZE, Table, button_link, day, empty, main_link, quiet, section,
};

/// The field with the ID behind which the page of tokens begins.
const TOKENS_AFTER: &str = "tokens_after";

fn range(after: Option<String>) -> Query<ListRange> {
    Query(ListRange {
        after,
        limit: Some(PAGE_SIZE),
    })
}

pub(super) async fn show(user: PageUser, list: ListQuery) -> Outcome {
    let Json(own) = user.get(&administrators::SHOW_SELF, [], &()).await?;
    let List(all) = user
        .get(&administrators::LIST, [], &range(list.after()))
        .await?;
    let columns = [
        Column::text("Name"),
        Column::short("Role"),
        Column::text("Domains").labelled(),
        Column::short("Second factor").labelled(),
        Column::short("Last login").wide(),
    ];
    let mut table = Table::new("Administrators", columns);
    let is_required = own
        .second_factor
        .as_ref()
        .is_some_and(|factor| factor.is_required);
    for one in &all {
        let factor =
            html! { @if one.has_second_factor { "yes" } @else { span.warn[is_required] { "no" } } };
        table.row([
            &user.administrator(&one.name),
            &role_words(&own, &one.role, &one.extras),
            &domain_words(&user, one.domains.as_deref()),
            &factor,
            &one.last_login
                .map_or_else(|| quiet("none known"), |at| user.last_day(at)),
        ]);
    }
    let mut page = Page::new(Tab::Administrators, "Administrators");
    if own.role != "full" {
        page = page.state("Those who have at most your permissions.");
    }
    page.aside(html! {
        (main_link(user.offer(&administrators::ADD, "/new/administrator"), "Add administrator"))
        (button_link(user.offer(&tokens::ADD, "/new/token"), "Create API token"))
    })
    .show(html! {
        (table.or(empty("No administrators.", "")))
        (list.paging_of(&all, |one| &one.name))
        (section("API tokens", token_table(&user, &own, &list).await))
    })
}

async fn token_table(user: &PageUser, own: &CallerInfo, list: &ListQuery) -> Shown {
    let List(all) = user
        .get(&tokens::LIST, [], &range(list.given(TOKENS_AFTER)))
        .await?;
    let columns = [
        Column::text("Label"),
        Column::short("Role"),
        Column::text("Domains").labelled(),
        Column::text("Owner").labelled(),
        Column::short("Expires").labelled(),
        Column::short("Last used").labelled(),
        Column::actions(),
    ];
    let mut table = Table::new("API tokens", columns);
    for one in &all {
        let revoke = html! {
            @if user.may(&tokens::REVOKE) {
                a.button href=(path(&["tokens", &one.id, "revoke"]))
                    aria-label={ "Revoke: " (one.label) } {
                    "Revoke"
                }
            }
        };
        let expires = html! {
            @match one.expires_at {
                None => "never",
                Some(at) if at <= user.now() => span.warn { "expired" },
                Some(at) => (day(at)),
            }
        };
        table.row([
            &html! {
                bdi { (one.label) } span.hint { (one.id) }
                @if let Some(id) = one.created_by.first() { span.hint { "created by token " (id) } }
            },
            &role_words(own, &one.role, &one.extras),
            &domain_words(user, one.domains.as_deref()),
            &one.owner
                .as_ref()
                .map_or_else(|| quiet("command line"), |name| html! { (name) }),
            &expires,
            &one.last_used
                .map_or_else(|| quiet("not known"), |at| user.last_day(at)),
            &revoke,
        ]);
    }
    Ok(html! {
        (table.or(empty("No API tokens. A token lets a program use the API.", "")))
        @if let Some(last) = all.last().filter(|_| all.len() >= PAGE_SIZE) {
            p.links { a href=(list.with(TOKENS_AFTER, &last.id)) { "Next tokens" } }
        }
    })
}
