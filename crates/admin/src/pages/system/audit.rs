//! The page of the audit log.

use axum::extract::Query;
use maud::{Markup, html};
use serde_json::Value;

use crate::api::List;
use crate::api::audit::{self, AuditEntry, AuditQuery, SubjectKind};
use crate::pages::frame::{Outcome, Page, PageUser, Shown, Tab};
use crate::pages::parts::{
    Column, ListQuery, PAGE_SIZE, Table, button_link, empty, facts, readable_name, shortened,
    shortened_to,
};

/// The most bytes of the sentence and of each value of a record. The API has them whole.
const MAX_VALUE_LENGTH: usize = 300;

pub(super) async fn show(user: PageUser, list: ListQuery) -> Outcome {
    let filters = list
        .filters()
        .search("resource", "What was changed")
        .search("who", "By whom")
        .search("domain", "Domain");
    Page::new(Tab::Audit, "Audit log")
        .show(html! { (filters.finish()) (list.or_problem(records(&user, &list).await)?) })
}

async fn records(user: &PageUser, list: &ListQuery) -> Shown {
    let wanted = Query(AuditQuery {
        who: list.given("who"),
        resource: list.given("resource"),
        domain: list.given("domain"),
        after: list.after(),
        limit: Some(PAGE_SIZE),
        ..AuditQuery::default()
    });
    let List(entries) = user.get(&audit::LIST, [], &wanted).await?;
    let mut table = Table::new(
        "Changes, the newest first",
        [Column::text("Change"), Column::short("Time")],
    );
    for entry in &entries {
        let change = html! {
            @match entry.status {
                None => span.dot.warn {},
                Some(400..) => span.dot.bad {},
                Some(_) => {}
            }
            (with_link(user, entry))
            details.plain { summary { "Details" } (details(entry)) }
        };
        table.row([&change, &user.time(entry.at / 1_000_000)]);
    }
    let nothing = match list.filter_fields().next() {
        Some(_) => empty(
            "No change matches.",
            button_link(Some("/audit".to_owned()), "Show all"),
        ),
        None => empty("No changes are recorded.", ""),
    };
    Ok(html! { (table.or(nothing)) (list.paging_of(&entries, |entry| &entry.id)) })
}

/// The sentence, in which the name of its subject leads to the search: it may no longer exist.
fn with_link(user: &PageUser, entry: &AuditEntry) -> Markup {
    let sentence = shortened_to(&entry.sentence, MAX_VALUE_LENGTH);
    let linked = entry.subject.as_ref().and_then(|subject| {
        let name = subject.name.as_str();
        let link = match subject.kind {
            SubjectKind::Administrator | SubjectKind::Token | SubjectKind::Unknown => return None,
            _ => user.address(name),
        };
        let split = |name: &str| sentence.split_once(&format!(" {name}"));
        let (before, after) = split(name).or_else(|| split(&readable_name(name)))?;
        Some(html! { (before) " " (link) (after) })
    });
    linked.unwrap_or_else(|| html! { (sentence) })
}

fn details(entry: &AuditEntry) -> Markup {
    let json = |value: &Option<Value>| {
        let text = value.as_ref()?.to_string();
        Some(html! { code { (shortened_to(&text, MAX_VALUE_LENGTH)) } })
    };
    facts([
        ("By", Some(html! { (entry.who) ", from " (entry.from) })),
        (
            "Call",
            Some(html! { code { (entry.action) " " (shortened(&entry.resource)) } }),
        ),
        (
            "Problem",
            entry
                .problem
                .as_ref()
                .map(|problem| html! { (shortened(problem)) }),
        ),
        ("Before", json(&entry.old)),
        ("Requested", json(&entry.new)),
    ])
}
