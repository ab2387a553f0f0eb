//! The size of each folder, so that a user knows where to make room.

use std::cmp::Reverse;

use maud::html;

use super::{User, page_below_home};
use crate::pages::frame::Outcome;
use crate::pages::parts::{Column, Table, number, size};
use crate::problem::Problem;

pub(super) async fn show(user: User) -> Outcome {
    let administration = &user.site.services.administration;
    let folders = administration.folders(&user.session.address).await;
    let mut folders = folders.map_err(Problem::from)?;
    folders.retain(|folder| !folder.is_deleted);
    folders.sort_by_key(|folder| Reverse(folder.usage.octets));

    let columns = [
        Column::text("Folder"),
        Column::number("Messages").labelled(),
        Column::number("Size"),
    ];
    let mut table = Table::new("Folders, the largest first", columns);
    for folder in &folders {
        let name = html! { bdi { (folder.name.as_str()) } };
        table.row([
            &name,
            &number(folder.usage.messages),
            &size(folder.usage.octets),
        ]);
    }

    page_below_home("Your folders")
        .state("All folders count. Mail in Trash takes room until you empty that folder.")
        .show(html! { (table) })
}
