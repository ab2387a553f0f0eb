//! The pages for a mailbox: its messages, the text and header of one, its source, and removal.

use std::collections::BTreeMap;

use axum::extract::{Path, Query};
use axum::http::{HeaderValue, header};
use axum::response::Response;
use axum::routing::get;
use axum::{Json, Router};
use maud::{Markup, html};

use super::folders::Folder;
use super::frame::{Failure, Outcome, Page, PageUser, Submission, Tab, go_to, path, query};
use super::parts::{
    Column, ListQuery, PAGE_SIZE, Selection, Table, account_path, button_link, caution, count,
    empty, readable_name, section, shortened, size,
};
use super::{PageState, message_text};
use crate::api::mailboxes::{self, MailboxPage, MessageOrder, MessageRemoval};
use crate::api::{List, accounts, messages, restores, store};

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/mailboxes/{address}", get(list))
        .route("/mailboxes/{address}/remove", get(remove_form).post(remove))
        .route("/mailboxes/{address}/{id}", get(one))
        .route("/mailboxes/{address}/{id}/raw", get(raw))
}

pub(super) fn at(address: &str) -> String {
    path(&["mailboxes", address])
}

pub(super) fn page_of(address: &str, title: impl Into<String>) -> Page {
    Page::new(Tab::Accounts, title).below(
        at(address),
        format!("Mailbox of {}", readable_name(address)),
    )
}

async fn list(user: PageUser, Path(address): Path<String>, list: ListQuery) -> Outcome {
    let folder = Folder::of(&address, &list);
    let Json(mailbox) = user
        .get(&mailboxes::SHOW, [&address], &folder.query())
        .await?;
    let wanted = Query(MailboxPage {
        folder: folder.name.clone(),
        after: list.after(),
        limit: Some(PAGE_SIZE),
        order: Some(MessageOrder::Newest),
        headers: Some("from,subject".to_owned()),
    });
    let List(messages) = user.get(&mailboxes::LIST, [&address], &wanted).await?;
    let selection = Selection {
        path: &(at(&address) + "/remove"),
        actions: if user.may(&mailboxes::REMOVE_MANY) && !messages.is_empty() {
            &[("remove", "Remove")]
        } else {
            &[]
        },
        list: None,
    };
    let columns = [
        Column::text("Subject"),
        Column::text("From"),
        Column::short("Received"),
        Column::number("Size").wide(),
    ];
    let mut table = Table::new("Messages, the newest first", columns);
    for message in &messages {
        let (subject, from) = subject_and_author(&message.headers);
        let link = html! { a href=(folder.path(&path(&[&message.id]))) { bdi { (subject) } } };
        table.selectable_row(
            selection
                .tick("id", &message.id)
                .map(|tick| tick.about(&subject)),
            [
                &link,
                &from,
                &user.time(message.came_at),
                &size(message.octets),
            ],
        );
    }
    let limit = mailbox.quota.as_ref().and_then(|quota| quota.limits.octets);
    let of = limit.map_or_default(|limit| format!(" of {}", size(limit)));
    let own = format!(
        "{}, {}",
        count(mailbox.messages, "message"),
        size(mailbox.octets)
    );
    let state = match &mailbox.all_folders {
        None => format!("{own}{of}."),
        Some(all) => format!(
            "{own} in {}. All folders have {}, {}{of}.",
            folder
                .name
                .as_deref()
                .map_or("the INBOX", |_| "this folder"),
            count(all.messages, "message"),
            size(all.octets)
        ),
    };

    let mut page = Page::new(
        Tab::Accounts,
        format!("Mailbox of {}", readable_name(&address)),
    );
    if let Some(name) = &folder.name {
        page = page_of(&address, name);
    } else if user.may(&accounts::SHOW) {
        page = page.below(account_path(&address), "Account");
    }
    let folders = mailbox
        .all_folders
        .is_some()
        .then(|| at(&address) + "/folders");
    let restore = user.offer(&restores::RESTORE, at(&address) + "/restore");
    let store = user.get(&store::SHOW, [], &()).await;
    let restore = restore.filter(|_| store.is_ok_and(|store| store.kind == "embedded"));
    let buttons = html! {
        (button_link(folders, "Folders"))
        (button_link(Some(folder.path("/trash")), "Trash"))
        (button_link(restore, "Restore from a backup"))
    };
    page.aside(buttons).state(state).show(html! {
        (selection.around(&html! {
            @if let Some(name) = &folder.name { input type="hidden" name="folder" value=(name); }
            (table.or(empty("No messages.", "")))
        }))
        (list.paging_of(&messages, |message| &message.id))
    })
}

/// What a list shows of the header of a message.
pub(super) fn subject_and_author(headers: &BTreeMap<String, String>) -> (String, Markup) {
    let field = |name| headers.get(name).filter(|text| !text.trim().is_empty());
    let [subject, from] = ["subject", "from"].map(|name| field(name).map(|text| shortened(text)));
    let subject = subject.unwrap_or_else(|| "(no subject)".to_owned());
    (subject, html! { bdi { (from.unwrap_or_default()) } })
}

async fn one(
    user: PageUser,
    Path((address, id)): Path<(String, String)>,
    list: ListQuery,
) -> Outcome {
    let folder = Folder::of(&address, &list);
    let Json(shown) = user
        .get(&mailboxes::SHOW_HEADER, [&address, &id], &folder.query())
        .await?;
    let remove = query(
        &(at(&address) + "/remove"),
        &[("id", &id), ("folder", folder.field())],
    );
    // Most mail is older than the trace.
    let trace = user.get(&messages::SHOW, [&id], &()).await.ok();
    let text = message_text::show(&user, &folder, &id).await;
    let header = html! {
        @if shown.is_cut { (caution("Only the beginning of the header is shown.")) }
        pre.text { (shown.header) }
    };
    page_of(&address, "Message")
        .aside(html! {
            (button_link(trace.map(|_| path(&["messages", &id])), "Trace"))
            a.button href=(folder.path(&path(&[&id, "raw"]))) download { "Download" }
            (button_link(user.offer(&mailboxes::REMOVE_MANY, remove), "Remove"))
        })
        .show(html! { (section("Text", text)) (section("Header", Ok(header))) })
}

/// The message as the API returns it, and never as a page: it may contain foreign HTML.
async fn raw(
    user: PageUser,
    Path((address, id)): Path<(String, String)>,
    list: ListQuery,
) -> Result<Response, Failure> {
    let folder = Folder::of(&address, &list);
    let mut response = user
        .get_raw(&mailboxes::SHOW_RAW, [&address, &id], &folder.query())
        .await?;
    let headers = response.headers_mut();
    let fields = [
        (header::CONTENT_TYPE, "application/octet-stream"),
        (
            header::CONTENT_DISPOSITION,
            "attachment; filename=\"message.eml\"",
        ),
    ];
    for (name, value) in fields {
        headers.insert(name, HeaderValue::from_static(value));
    }
    Ok(response)
}

async fn remove_form(user: PageUser, Path(address): Path<String>, list: ListQuery) -> Outcome {
    user.needs(&mailboxes::REMOVE_MANY)?;
    let folder = Folder::of(&address, &list);
    let ids = list.fields.all("id");
    let title = format!("Remove {}", count(ids.len(), "message"));
    if ids.is_empty() {
        let back = button_link(Some(folder.path("")), "Back to the list");
        return page_of(&address, title).show(empty(
            "No message is selected. Tick the boxes in the list first.",
            back,
        ));
    }
    let form = user
        .own_form()
        .hidden("ids", &ids.join(" "))
        .hidden("folder", folder.field())
        .text(caution(
            "What is removed cannot be fetched again. Other mailboxes keep their copies.",
        ))
        .confirmation(&format!("{title} for good"));
    page_of(&address, &title).show(form.submit_removal(&title, &folder.path("")))
}

async fn remove(Path(address): Path<String>, sent: Submission) -> Outcome {
    sent.check_confirmed()?;
    let folder = Folder::named(&address, sent.form.text("folder"));
    let removal = Json(MessageRemoval {
        folder: folder.name.clone(),
        ids: sent.form.words("ids"),
    });
    let Json(done) = sent
        .change(&mailboxes::REMOVE_MANY, [&address], &removal)
        .await?;
    go_to(
        folder.path(""),
        format!("Removed {}.", count(done.removed, "message")),
    )
}
