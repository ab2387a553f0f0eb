//! The page for the trash of a mailbox: lists it, and restores from it.

use axum::extract::{Path, Query};
use axum::routing::get;
use axum::{Json, Router};
use cassmail_mail::UnixTime;
use maud::{Markup, html};

use super::folders::Folder;
use super::frame::{Outcome, PageUser, Submission, go_to};
use super::mailboxes::{at, page_of, subject_and_author};
use super::parts::{
    Column, ListQuery, PAGE_SIZE, Selection, Table, button_link, caution, count, domain_of, empty,
    size,
};
use super::{PageState, trash_days};
use crate::api::trash::{self, RestoreQuery, TrashPage, TrashRestoreRequest, TrashSize};
use crate::api::{List, mailboxes};
use crate::problem::Problem;
use crate::server::days::read_from;

const FULL_MAILBOX: &str = "With them the mailbox is full: it takes no new mail until they are \
                            removed, or its quota is raised.";

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/mailboxes/{address}/trash", get(list))
        .route(
            "/mailboxes/{address}/trash/restore",
            get(restore_form).post(restore),
        )
}

async fn list(user: PageUser, Path(address): Path<String>, list: ListQuery) -> Outcome {
    let folder = Folder::of(&address, &list);
    let query = Query(TrashPage {
        folder: folder.name.clone(),
        after: list.after(),
        limit: Some(PAGE_SIZE),
        headers: Some("from,subject".to_owned()),
    });
    let List(messages) = user.get(&trash::LIST, [&address], &query).await?;

    let Json(total) = user
        .get(&trash::SIZE, [&address], &Query::default())
        .await?;

    let may_restore = user.may(&trash::RESTORE) && total.messages > 0;
    let path = at(&address) + "/trash/restore";
    let selection = Selection {
        path: &path,
        actions: if may_restore && !messages.is_empty() {
            &[("restore", "Restore")]
        } else {
            &[]
        },
        list: None,
    };

    let columns = [
        Column::text("Subject"),
        Column::text("From").roomy(),
        Column::short("Removed"),
        Column::short("Kept until").wide(),
        Column::number("Size").wide(),
    ];
    let mut table = Table::new("Removed messages, the newest first", columns);
    for message in &messages {
        let (subject, from) = subject_and_author(&message.headers);
        let tick = selection.tick("id", &message.id);
        table.selectable_row(
            tick.map(|tick| tick.about(&subject)),
            [
                &html! { bdi { (subject) } },
                &from,
                &user.time(message.removed_at),
                &html! {
                    (user.time(message.kept_until))
                    @if message.is_overdue(user.now()) { " plus downtime" }
                },
                &size(message.octets),
            ],
        );
    }

    let state = describe(&user, &address, total).await;
    let nothing = match total.messages {
        0 => "The trash is empty.",
        _ => "These messages were removed from other folders.",
    };
    let folders = (total.messages > 0 && user.may(&mailboxes::LIST_FOLDERS))
        .then(|| at(&address) + "/folders");
    let restore_all = may_restore.then(|| format!("{path}?all=yes"));
    let title = folder
        .name
        .as_ref()
        .map(|name| format!("Removed from {name}"));
    page_of(&address, title.unwrap_or_else(|| "Trash".to_owned()))
        .aside(
            html! { (button_link(folders, "Folders")) (button_link(restore_all, "Restore all")) },
        )
        .state(state)
        .show(html! {
            @if may_restore { (date_form(&path)) }
            (selection.around(&table.or(empty(nothing, ""))))
            (list.paging_of(&messages, |message| &message.position))
        })
}

/// Says how large the trash is, and how long it keeps mail if the user may read that.
async fn describe(user: &PageUser, address: &str, total: TrashSize) -> Markup {
    let setting = user
        .get(&trash::SHOW_OF_DOMAIN, [domain_of(address)], &())
        .await;
    html! {
        @if total.messages > 0 { (count(total.messages, "message")) ", " (size(total.octets)) ". " }
        @if let Ok(setting) = setting { (trash_days::in_words(setting.days)) }
    }
}

/// A line for below the usage; empty if the trash is.
pub(super) fn size_hint(total: Option<TrashSize>) -> Markup {
    html! {
        @if let Some(total) = total.filter(|total| total.messages > 0) {
            span.hint { (size(total.octets)) " in the trash" }
        }
    }
}

/// Leads to the question before a restore by date.
fn date_form(path: &str) -> Markup {
    html! {
        form.filters method="get" action=(path) {
            label for="from" { "Removed since (UTC)" }
            input #from type="date" name="from" required;
            button { "Restore by date" }
        }
    }
}

/// The beginning of a day, in seconds since 1970; without a day, 0.
fn read_since(day: Option<&str>) -> Result<u64, Problem> {
    Ok(read_from(day)?.map_or(0, UnixTime::as_secs))
}

async fn restore_form(user: PageUser, Path(address): Path<String>, list: ListQuery) -> Outcome {
    user.needs(&trash::RESTORE)?;

    let ids = list.fields.all("id");
    let day = list.fields.optional("from");
    let back = at(&address) + "/trash";
    let title = match (ids.len(), day) {
        (0, Some(day)) => format!("Restore all that was removed since {day}"),
        (0, None) if list.given("all").is_some() => "Restore the whole trash".to_owned(),
        (0, None) => {
            let text = "No message is selected. Tick the boxes in the list first.";
            let back = button_link(Some(back), "Back to the list");
            return page_of(&address, "Restore").show(empty(text, back));
        }
        (number, _) => format!("Restore {}", count(number, "message")),
    };

    let query = Query(RestoreQuery {
        ids: Some(ids.join(",")),
        since: Some(read_since(day)?),
    });
    let Json(preview) = user.get(&trash::PREVIEW, [&address], &query).await?;
    let effects = html! {
        "Mail programs will download " (count(preview.restored, "message")) ", "
        (size(preview.octets)) ", as new mail."
        @if ids.is_empty() { " That counts all folders." }
        @if preview.present > 0 { " In the mailbox already: " (preview.present) "." }
        @if !preview.missing_keys.is_empty() {
            " Encrypted with a missing key: " (preview.missing_keys.len()) "."
        }
        @if preview.fills_mailbox { " " (FULL_MAILBOX) }
    };

    let form = user
        .own_form()
        .hidden("ids", &ids.join(" "))
        .hidden("from", day.unwrap_or_default())
        .text(caution(effects));
    page_of(&address, &title).show(form.submit(&title, &back))
}

async fn restore(Path(address): Path<String>, sent: Submission) -> Outcome {
    let ids = sent.form.words("ids");
    let since = read_since(sent.form.optional("from"))?;
    let request = Json(TrashRestoreRequest {
        since: ids.is_empty().then_some(since),
        ids,
        dry_run: false,
    });
    let Json(report) = sent.change(&trash::RESTORE, [&address], &request).await?;

    let mut sentences = vec![format!("Restored {}.", count(report.restored, "message"))];
    for (number, label) in [
        (report.present, "In the mailbox already"),
        (report.gone.len() as u64, "No longer in the trash"),
        (report.corrupt_ids().count() as u64, "Damaged"),
        (
            report.missing_keys.len() as u64,
            "Encrypted with a missing key",
        ),
    ] {
        if number > 0 {
            sentences.push(format!("{label}: {number}."));
        }
    }
    sentences.extend(report.fills_mailbox.then(|| FULL_MAILBOX.to_owned()));
    go_to(at(&address), sentences.join(" "))
}
