//! The page with the folders of a mailbox, and the links to the pages of one folder.

use axum::Router;
use axum::extract::{Path, Query};
use axum::routing::get;
use maud::html;

use super::PageState;
use super::frame::{Outcome, PageUser, query};
use super::mailboxes::{at, page_of};
use super::parts::{Column, ListQuery, Table, count, link_if, number, quiet, size};
use crate::api::List;
use crate::api::mailboxes::{self, FolderQuery};

pub(super) fn routes() -> Router<PageState> {
    Router::new().route("/mailboxes/{address}/folders", get(list))
}

/// The folder that a page is about.
pub(super) struct Folder<'a> {
    pub(super) address: &'a str,
    /// None for the INBOX.
    pub(super) name: Option<String>,
}

impl<'a> Folder<'a> {
    /// Spaces around a name are a part of it.
    pub(super) fn named(address: &'a str, name: &str) -> Self {
        let name = Some(name).filter(|name| !matches!(*name, "" | "INBOX"));
        Self {
            address,
            name: name.map(str::to_owned),
        }
    }

    pub(super) fn of(address: &'a str, list: &ListQuery) -> Self {
        Self::named(address, list.fields.text("folder"))
    }

    /// The value of the field `folder`.
    pub(super) fn field(&self) -> &str {
        self.name.as_deref().unwrap_or_default()
    }

    /// The path of a page of this folder; `rest` follows that of the mailbox.
    pub(super) fn path(&self, rest: &str) -> String {
        query(&(at(self.address) + rest), &[("folder", self.field())])
    }

    pub(super) fn query(&self) -> Query<FolderQuery> {
        Query(FolderQuery {
            folder: self.name.clone(),
        })
    }
}

async fn list(user: PageUser, Path(address): Path<String>, list: ListQuery) -> Outcome {
    let List(folders) = user.get(&mailboxes::LIST_FOLDERS, [&address], &()).await?;
    let messages: u64 = folders.iter().map(|folder| folder.messages).sum();
    let bytes = folders.iter().map(|folder| folder.octets).sum();

    let columns = [
        Column::text("Folder"),
        Column::number("Messages").labelled(),
        Column::number("Size"),
        Column::number("In the trash").labelled(),
    ];
    let mut table = Table::new("Folders", columns);
    let (shown, paging) = list.page_of(&folders);
    for info in shown {
        let folder = Folder::named(&address, &info.name);
        let name = html! {
            bdi { (link_if(!info.deleted, &folder.path(""), &info.name)) }
            @if info.deleted { " " (quiet("deleted")) }
        };
        let trashed = info.trash.messages;
        let trash = link_if(trashed > 0, &folder.path("/trash"), &number(trashed));
        table.row([&name, &number(info.messages), &size(info.octets), &trash]);
    }

    page_of(&address, "Folders")
        .state(format!("{}, {}.", count(messages, "message"), size(bytes)))
        .show(html! { (table) (paging) })
}
