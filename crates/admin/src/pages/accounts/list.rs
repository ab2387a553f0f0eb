//! The list of accounts.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::Json;
use axum::extract::Query;
use cassmail_store::directory::AccountState;
use maud::{Markup, html};

use super::changes;
use crate::api::overviews::{self, AccountRow, FiguresQuery};
use crate::api::search::{self, AccountPage, AccountQuery, AccountSort};
use crate::api::{Maybe, accounts};
use crate::pages::domains::no_domain;
use crate::pages::frame::{Outcome, Page, PageUser, Tab, query, read_word};
use crate::pages::parts::{
    Column, DomainChoice, ListQuery, PAGE_SIZE, Selection, Table, button_link, count, domain_of,
    empty, main_link, quiet, readable_name, size, usage, word,
};
use crate::pages::trash::size_hint;
use crate::problem::Problem;

/// No further call is begun after this time, or after this many.
const SEARCH_TIMEOUT: Duration = Duration::from_millis(800);
const MAX_CALLS: usize = 100;

/// The values of the filter `show`.
const SHOWN: [(&str, &str); 7] = [
    ("", "All accounts"),
    ("disabled", "Disabled"),
    ("full", "Full"),
    ("held", "May not send"),
    ("import", "Awaits its import"),
    ("old-hash", "Old hash"),
    ("unused", "Not used for 90 days"),
];

/// The accounts that the filters of a list match.
pub(in crate::pages) fn matching(list: &ListQuery) -> Result<AccountQuery, Problem> {
    let shown = list.text("show");
    if !SHOWN.iter().any(|(value, _)| *value == shown) {
        return Err(Problem::invalid(
            "show",
            format!("there is no filter {shown:?}"),
        ));
    }
    let only = |value| (shown == value).then_some(true);
    Ok(AccountQuery {
        domain: list.given("domain"),
        q: list.given("q"),
        state: only("disabled").map(|_| AccountState::Disabled),
        full: only("full"),
        may_not_send: only("held"),
        awaits_import: only("import"),
        old_hash: only("old-hash"),
        unused_days: only("unused").map(|_| 90),
        ..AccountQuery::default()
    })
}

pub(super) async fn show(user: PageUser, list: ListQuery) -> Outcome {
    let page = Page::new(Tab::Accounts, "Accounts");
    let domains = DomainChoice::of(&user).await?;
    if domains.is_empty() {
        return page.show(no_domain(&user));
    }
    let domain = list.given("domain").or_else(|| domains.only());
    let of_domain = [("domain", domain.as_deref().unwrap_or_default())];
    let buttons = html! {
        (main_link(user.offer(&accounts::ADD, query("/new/account", &of_domain)), "Add account"))
        (button_link(user.offer(&accounts::ADD, query("/import/accounts", &of_domain)), "Import"))
        (list.download())
    };
    let counted = Query(FiguresQuery::default());
    let figures = match &domain {
        Some(domain) => user
            .get(&overviews::OF_DOMAIN, [domain], &counted)
            .await
            .ok(),
        None => None,
    };
    let figures = figures.and_then(|Maybe(figures)| figures);
    let filters = list
        .filters()
        .search("q", "Part of an address")
        .domain(&domains);
    let filters = filters.choice("show", "Show", &SHOWN).finish();
    let is_sortable = figures.as_ref().is_some_and(|figures| figures.is_sortable);
    let found = found(&user, &list, domain.clone(), is_sortable).await;
    let page = match domain.zip(figures) {
        Some((domain, figures)) => page.state(html! {
            (count(figures.accounts, "account")) " in " (user.domain(&domain)) ", with "
            (size(figures.used.octets)) " of mail." (user.counted(figures.counted_at))
        }),
        None => page,
    };
    page.aside(buttons)
        .show(html! { (filters) (list.or_problem(found)?) })
}

async fn found(
    user: &PageUser,
    list: &ListQuery,
    domain: Option<String>,
    is_sortable: bool,
) -> Result<Markup, Problem> {
    let sort = list
        .given("sort")
        .map(|sort| read_word("sort", &sort))
        .transpose()?;
    let mut wanted = Query(AccountQuery {
        domain,
        sort,
        after: list.after(),
        limit: Some(PAGE_SIZE),
        ..matching(list)?
    });
    let page = search(user, &mut wanted).await?;
    if page.accounts.is_empty() {
        return Ok(page
            .next
            .map_or_else(|| nothing(list, &wanted), |next| list.search_on(&next)));
    }
    let order = |by: AccountSort, direction| {
        let direction = (sort.unwrap_or_default() == by).then_some(direction);
        is_sortable.then(|| (list.with("sort", &word(by)), direction))
    };
    let columns = [
        Column::text("Address").sorted(order(AccountSort::Name, "ascending")),
        Column::short("State"),
        Column::short("Used").sorted(order(AccountSort::Used, "descending")),
        Column::short("Last login")
            .wide()
            .sorted(order(AccountSort::LastLogin, "ascending")),
    ];
    let selection = Selection {
        list: Some(list),
        ..changes::selection(user)
    };
    let mut disabled = Vec::new();
    let domains = page
        .accounts
        .iter()
        .map(|row| domain_of(&row.account.address));
    for domain in domains.collect::<BTreeSet<_>>() {
        if super::is_domain_disabled(user, domain).await {
            disabled.push(domain);
        }
    }
    let mut table = Table::new("Accounts", columns);
    for row in &page.accounts {
        let account = &row.account;
        let used = html! { (usage(account)) (size_hint(row.trash)) };
        let last_login = row
            .last_login
            .map_or_else(|| quiet("none known"), |at| user.last_day(at));
        table.selectable_row(
            selection.tick("address", &account.address),
            [
                &user.account(&account.address),
                &state(row, &disabled),
                &used,
                &last_login,
            ],
        );
    }
    Ok(html! { (selection.around(&table)) (list.paging(page.next.as_deref())) })
}

/// Searches on while a page is not full and there is time, since one call reads only some of the
/// accounts of a large server.
async fn search(user: &PageUser, wanted: &mut Query<AccountQuery>) -> Result<AccountPage, Problem> {
    let (clock, mut accounts) = (&user.state.clock, Vec::new());
    let begun = clock.now();
    for _ in 0..MAX_CALLS {
        let Json(page) = user.get(&search::ACCOUNTS, [], wanted).await?;
        accounts.extend(page.accounts);
        wanted.after = page.next;
        wanted.limit = PAGE_SIZE
            .checked_sub(accounts.len())
            .filter(|room| *room > 0);
        if wanted.after.is_none()
            || wanted.limit.is_none()
            || clock.now().since(begun) >= SEARCH_TIMEOUT
        {
            break;
        }
    }
    Ok(AccountPage {
        accounts,
        next: wanted.after.take(),
    })
}

fn nothing(list: &ListQuery, wanted: &AccountQuery) -> Markup {
    let all = query("/accounts", &[("domain", list.text("domain"))]);
    let is_filtered = wanted.q.is_some() || !list.text("show").is_empty() || list.after().is_some();
    match &wanted.domain {
        _ if is_filtered => empty("No account matches.", button_link(Some(all), "Show all")),
        Some(domain) => empty(
            format!("{} has no accounts yet.", readable_name(domain)),
            "",
        ),
        None => empty(
            "No accounts yet. An account is an address with a mailbox.",
            "",
        ),
    }
}

/// All that is not normal about an account, or "enabled".
fn state(row: &AccountRow, disabled_domains: &[&str]) -> Markup {
    let account = &row.account;
    let marks = [
        (
            disabled_domains.contains(&domain_of(&account.address)),
            "warn",
            "domain disabled",
        ),
        (account.state == AccountState::Disabled, "warn", "disabled"),
        (account.fullness.as_deref() == Some("full"), "bad", "full"),
        (!row.may_send, "bad", "may not send"),
        (account.awaits_import, "warn", "awaits its import"),
        (account.logins_disabled, "warn", "logins off"),
        (!account.forward_to.is_empty(), "", "forwards"),
    ];
    let marks: Vec<_> = marks.iter().filter(|(is_so, ..)| *is_so).collect();
    html! {
        @if marks.is_empty() { "enabled" }
        @for (place, (_, class, text)) in marks.iter().enumerate() {
            @if place > 0 { ", " }
            span.(class) { (text) }
        }
    }
}
