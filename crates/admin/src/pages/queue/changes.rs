//! One change for entries of the queue: a page that says what will happen, and the outcome.

use std::collections::BTreeSet;

use axum::Json;
use axum::extract::Query;
use axum::http::StatusCode;
use maud::html;

use super::entries::{FILTERS, entry_table, matching};
use crate::api::queue::{self, ActionWord, QueueChangeRequest, QueueEntryInfo, QueueQuery};
use crate::pages::frame::{Outcome, Page, PageUser, Submission, Tab, go_to, query};
use crate::pages::parts::{
    ALL, ListQuery, PAGE_SIZE, Selection, button_link, caution, count, empty, section,
};
use crate::problem::Problem;

/// The most entries of one call, and the most calls that search for those of one change.
const MAX_COUNTED: usize = 1000;
const MAX_CALLS: usize = 1000;

/// The field with the time at which the page was shown. Newer mail is left alone.
const SHOWN_AT: &str = "shown_at";

/// The field with the number of entries that the page has named, if it has counted all.
const COUNTED: &str = "counted";

pub(super) fn selection(user: &PageUser) -> Selection<'static> {
    const ACTIONS: [(&str, &str); 4] = [
        ("retry", "Send now"),
        ("hold", "Hold"),
        ("release", "Release"),
        ("cancel", "Cancel delivery"),
    ];
    Selection {
        path: "/queue/changes",
        actions: if user.may(&queue::CHANGE) {
            &ACTIONS
        } else {
            &[]
        },
        list: None,
    }
}

/// The first of the selected entries that are still there, and whether there are more.
async fn selected(
    user: &PageUser,
    list: &ListQuery,
) -> Result<(Vec<QueueEntryInfo>, bool), Problem> {
    if list.fields.is_set(ALL) {
        let wanted = Query(QueueQuery {
            limit: Some(MAX_COUNTED),
            ..matching(list)?
        });
        let Json(page) = user.get(&queue::LIST_ENTRIES, [], &wanted).await?;
        return Ok((page.entries, page.next.is_some()));
    }
    let mut entries = Vec::new();
    for id in list.fields.all("id") {
        match user.get(&queue::SHOW_ENTRY, [id], &()).await {
            Ok(Json(entry)) => entries.push(entry),
            Err(problem) if problem.status == 404 => {}
            Err(problem) => return Err(problem),
        }
    }
    Ok((entries, false))
}

fn list_path(list: &ListQuery) -> String {
    query(
        "/queue",
        &FILTERS.map(|name| {
            (
                name,
                if name == "provider" {
                    ""
                } else {
                    list.text(name)
                },
            )
        }),
    )
}

pub(super) async fn form(user: PageUser, list: ListQuery) -> Outcome {
    user.needs(&queue::CHANGE)?;
    let (action, back) = (list.fields.value("action")?, list_path(&list));
    let (entries, has_more) = selected(&user, &list).await?;
    let number = format!(
        "{}{}",
        if has_more { "more than " } else { "" },
        count(entries.len(), "entry")
    );
    let (title, meaning) = match action {
        ActionWord::Retry => (
            format!("Send {number} now"),
            "Entries that are held stay held.",
        ),
        ActionWord::Hold => (
            format!("Hold {number}"),
            "Held mail waits until it is released. It still expires.",
        ),
        ActionWord::Release => (format!("Release {number}"), "Held mail is sent at once."),
        ActionWord::Cancel => (
            format!("Cancel {number}"),
            "Each has the recipients of one message in one domain.",
        ),
    };
    let page = Page::new(Tab::Queue, &title).below(&back, "Queue");
    if entries.is_empty() && !has_more {
        let text = "No entry is selected, or the selected ones are not in the queue of this node.";
        return page.show(empty(text, button_link(Some(back), "Back to the list")));
    }
    let mut form = user.own_form().hidden(SHOWN_AT, &user.now().to_string());
    if !has_more {
        form = form.hidden(COUNTED, &entries.len().to_string());
    }
    let form = match action {
        ActionWord::Cancel => form
            .text(caution("Their recipients will never get these messages."))
            .tick("report", "Send a report to each sender", true)
            .confirmation("Cancel the delivery for good")
            .submit_removal("Cancel delivery", &back),
        _ => form.submit(&title, &back),
    };
    let first = entries.get(..PAGE_SIZE).unwrap_or(&entries);
    let heading = if first.len() < entries.len() {
        "The first of them"
    } else {
        "Selected"
    };
    page.state(meaning)
        .show(html! { (form) (section(heading, Ok(entry_table(&user, first, None)))) })
}

/// The entries that were old enough to match when the page was shown, and whether there are more.
/// A change moves an entry in the queue, so a search between changes would find it again.
async fn all_ids(sent: &Submission, list: &ListQuery) -> Result<(BTreeSet<String>, bool), Problem> {
    let shown_at = sent.form.text(SHOWN_AT).parse().unwrap_or(u64::MAX);
    let mut wanted = Query(QueueQuery {
        limit: Some(MAX_COUNTED),
        ..matching(list)?
    });
    let (age, mut ids) = (wanted.older_than.unwrap_or(0), BTreeSet::new());
    for _ in 0..MAX_CALLS {
        wanted.older_than = Some(sent.user.now().saturating_sub(shown_at).saturating_add(age));
        let Json(page) = sent.user.get(&queue::LIST_ENTRIES, [], &wanted).await?;
        ids.extend(page.entries.into_iter().map(|entry| entry.id));
        wanted.after = page.next;
        if wanted.after.is_none() {
            break;
        }
    }
    Ok((ids, wanted.after.is_some()))
}

pub(super) async fn apply(sent: Submission) -> Outcome {
    let list = ListQuery::of_page(&sent.user.here);
    let action = list.fields.value("action")?;
    if action == ActionWord::Cancel {
        sent.check_confirmed()?;
    }
    let (ids, has_more) = if list.fields.is_set(ALL) {
        all_ids(&sent, &list).await?
    } else {
        let ids = list.fields.all("id").into_iter();
        (ids.map(str::to_owned).collect(), false)
    };
    let counted = sent.form.text(COUNTED).parse();
    if list.fields.is_set(ALL) && counted.is_ok_and(|counted: usize| ids.len() > counted) {
        let text = "more entries match now than the page has named";
        return Err(Problem::new(StatusCode::PRECONDITION_FAILED, text).into());
    }
    let (mut changed, mut others) = (0_usize, 0_usize);
    for ids in Vec::from_iter(ids).chunks(MAX_COUNTED) {
        let request = Json(QueueChangeRequest {
            action,
            ids: Some(ids.to_vec()),
            matching: None,
            report: Some(sent.form.is_set("report")),
        });
        let done = match sent.change(&queue::CHANGE, [], &request).await {
            Ok(Json(done)) => done,
            Err(mut problem) => {
                if changed > 0 {
                    let before = count(changed, "entry");
                    problem.detail = format!("changed {before}, and then: {}", problem.detail);
                }
                return Err(problem.into());
            }
        };
        changed = changed.saturating_add(done.changed);
        others = others
            .saturating_add(done.unchanged)
            .saturating_add(done.missing.len());
    }
    let verb = match action {
        ActionWord::Retry => "Sending",
        ActionWord::Hold => "Holding",
        ActionWord::Release => "Released",
        ActionWord::Cancel => "Cancelled",
    };
    let mut sentences = vec![format!("{verb} {}.", count(changed, "entry"))];
    if others > 0 {
        sentences.push(format!(
            "Gone, or in another state: {}.",
            count(others, "entry")
        ));
    }
    if has_more {
        sentences.push("There are more: do it again.".to_owned());
    }
    go_to(list_path(&list), sentences.join(" "))
}
