//! The list of domains.

use axum::Json;
use axum::extract::Query;
use maud::html;

use super::{no_domain, of_cap};
use crate::api::domains;
use crate::api::search::{self, DomainQuery, DomainRow};
use crate::pages::frame::{Outcome, Page, PageUser, Tab, query};
use crate::pages::overview::own_attention;
use crate::pages::parts::{
    Column, ListQuery, PAGE_SIZE, Table, button_link, count, empty, link_if, main_link, quiet, size,
};
use crate::pages::trash::size_hint;

pub(super) async fn show(user: PageUser, list: ListQuery) -> Outcome {
    let wanted = Query(DomainQuery {
        q: list.given("q"),
        after: list.after(),
        limit: Some(PAGE_SIZE),
    });
    let Json(found) = user.get(&search::DOMAINS, [], &wanted).await?;
    let page = Page::new(Tab::Domains, "Domains");
    if found.count == 0 && wanted.q.is_none() {
        return page.show(no_domain(&user));
    }
    let columns = [
        Column::text("Domain"),
        Column::number("Accounts").labelled(),
        Column::number("Aliases").wide(),
        Column::number("Stored mail"),
        Column::text("Postmaster").wide(),
    ];
    let mut table = Table::new("Domains", columns);
    for row in &found.domains {
        add_row(&mut table, &user, row);
    }
    let nothing = empty(
        "No domain matches.",
        button_link(Some("/domains".to_owned()), "Show all"),
    );
    let verb = if wanted.q.is_some() { " found" } else { "" };
    page.state(format!("{}{verb}.", count(found.count, "domain")))
        .aside(html! {
            (main_link(user.offer(&domains::ADD, "/new/domain"), "Add domain")) (list.download())
        })
        .show(html! {
            (own_attention(&user).await)
            (list.filters().search("q", "Part of a name").finish())
            (table.or(nothing))
            (list.paging(found.next.as_deref()))
        })
}

fn add_row(table: &mut Table<5>, user: &PageUser, DomainRow { domain, figures }: &DomainRow) {
    let name = html! {
        (user.domain(&domain.name))
        @if domain.is_disabled { " " span.warn { "(disabled)" } }
        @if let Some(original) = &domain.alias_of {
            span.quiet { " is an alias of " } (user.domain(original))
        }
    };
    if domain.alias_of.is_some() {
        return table.row([&name, &"", &"", &"", &""]);
    }
    let postmaster = match &domain.postmaster {
        Some(address) => user.target(address, &domain.missing, &domain.disabled),
        None => quiet("not set"),
    };
    let Some(figures) = figures else {
        return table.row([&name, &quiet("counting"), &"", &"", &postmaster]);
    };
    let link = |list, used, cap| {
        let path = query(list, &[("domain", &domain.name)]);
        link_if(user.may(&search::ACCOUNTS), &path, &of_cap(used, cap))
    };
    let caps = domain.caps.as_ref();
    let accounts = link(
        "/accounts",
        figures.accounts,
        caps.and_then(|caps| caps.accounts),
    );
    let aliases = link(
        "/aliases",
        figures.aliases,
        caps.and_then(|caps| caps.aliases),
    );
    table.row([
        &name,
        &accounts,
        &aliases,
        &html! { (size(figures.used.octets)) (size_hint(figures.trash)) },
        &postmaster,
    ]);
}
