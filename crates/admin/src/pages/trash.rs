//! The page for the trash of a mailbox: lists it, and restores from it.

use axum::extract::{Path, Query};
use axum::routing::get;
use axum::{Json, Router};
use maud::html;

use super::PageState;
use super::frame::{Outcome, PageUser, Submission, go_to};
use super::mailboxes::{at, page_of, subject_and_author};
use super::parts::{
    Column, ListQuery, PAGE_SIZE, Selection, Table, button_link, caution, count, empty, size,
};
use crate::api::List;
use crate::api::trash::{self, TrashPage, TrashRestoreRequest};

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/mailboxes/{address}/trash", get(list))
        .route(
            "/mailboxes/{address}/trash/restore",
            get(restore_form).post(restore),
        )
}

async fn list(user: PageUser, Path(address): Path<String>, list: ListQuery) -> Outcome {
    let query = Query(TrashPage {
        after: list.after(),
        limit: Some(PAGE_SIZE),
        headers: Some("from,subject".to_owned()),
    });
    let List(messages) = user.get(&trash::LIST, [&address], &query).await?;

    let may_restore = user.may(&trash::RESTORE) && !messages.is_empty();
    let path = at(&address) + "/trash/restore";
    let selection = Selection {
        path: &path,
        actions: if may_restore {
            &[("restore", "Restore")]
        } else {
            &[]
        },
        list: None,
    };

    let columns = [
        Column::text("Subject"),
        Column::text("From"),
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
                &user.time(message.kept_until),
                &size(message.octets),
            ],
        );
    }

    let state = describe_setting(&user).await;
    let restore_all = may_restore.then(|| format!("{path}?all=yes"));
    page_of(&address, "Trash")
        .aside(button_link(restore_all, "Restore all"))
        .state(state)
        .show(html! {
            (selection.around(&table.or(empty("The trash is empty.", ""))))
            (list.paging_of(&messages, |message| &message.position))
        })
}

/// Says how long the trash keeps mail, or only what a trash is if the setting cannot be read.
async fn describe_setting(user: &PageUser) -> String {
    let Ok(setting) = user.get(&trash::SHOW, [], &()).await else {
        return "If the server has a trash, it keeps mail that its owner removes.".to_owned();
    };

    match setting.days {
        0 => "The trash is off. To turn it on: cassmail trash set --days 14".to_owned(),
        days => format!(
            "Mail that its owner removes is kept for {}.",
            count(u64::from(days), "day")
        ),
    }
}

async fn restore_form(user: PageUser, Path(address): Path<String>, list: ListQuery) -> Outcome {
    user.needs(&trash::RESTORE)?;

    let ids = list.fields.all("id");
    let back = at(&address) + "/trash";
    let title = match ids.len() {
        0 if list.given("all").is_some() => "Restore the whole trash".to_owned(),
        0 => {
            let text = "No message is selected. Tick the boxes in the list first.";
            let back = button_link(Some(back), "Back to the list");
            return page_of(&address, "Restore").show(empty(text, back));
        }
        number => format!("Restore {}", count(number, "message")),
    };

    let form = user
        .own_form()
        .hidden("ids", &ids.join(" "))
        .text(caution("Mail programs will download them as new mail."));
    page_of(&address, &title).show(form.submit(&title, &back))
}

async fn restore(Path(address): Path<String>, sent: Submission) -> Outcome {
    let ids = sent.form.words("ids");
    let request = Json(TrashRestoreRequest {
        since: ids.is_empty().then_some(0),
        ids,
        dry_run: false,
    });
    let Json(report) = sent.change(&trash::RESTORE, [&address], &request).await?;

    let mut sentences = vec![format!("Restored {}.", count(report.restored, "message"))];
    for (number, label) in [
        (report.present, "In the mailbox already"),
        (report.gone.len() as u64, "No longer in the trash"),
        (report.damaged.len() as u64, "Damaged"),
    ] {
        if number > 0 {
            sentences.push(format!("{label}: {number}."));
        }
    }
    go_to(at(&address), sentences.join(" "))
}
