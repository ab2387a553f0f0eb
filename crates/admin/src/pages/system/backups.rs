//! Backs up the embedded store, and restores messages from such a backup.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Path;
use maud::html;

use crate::api::restores::{self, BackupMessageInfo, RestoreOutcomeInfo, RestoreRequestInfo};
use crate::api::store::{self, BackupRequest};
use crate::api::{List, mailboxes};
use crate::pages::frame::{Outcome, Page, PageUser, Submission, Tab, go_to, path};
use crate::pages::parts::{
    Column, Field, PAGE_SIZE, Table, caution, count, readable_name, section, size,
};
use crate::problem::Problem;

pub(super) async fn form(user: PageUser) -> Outcome {
    user.needs(&store::BACK_UP)?;
    let field = Field::text("folder", "Folder")
        .hint("A new or empty folder on the server, with its whole path");
    Page::new(Tab::Server, "Back up")
        .below("/nodes", "Server")
        .state("Mail keeps flowing. The next page appears when the backup is complete.")
        .show(user.own_form().field(field).submit("Back up", "/nodes"))
}

pub(super) async fn back_up(sent: Submission) -> Outcome {
    let folder = sent.form.text("folder").trim();
    let request = Json(BackupRequest {
        folder: folder.into(),
    });
    let made = sent.change(&store::BACK_UP, [], &request).await;
    let Json(report) = made.map_err(at_folder)?;
    if report.is_well {
        return go_to("/nodes", format!("The backup is in {folder}."));
    }
    super::server::errors("The backup has errors", &report)
}

/// The API answers with 503 if it cannot use the folder.
fn at_folder(problem: Problem) -> Problem {
    match problem.status {
        503 => problem.about("folder"),
        _ => problem,
    }
}

fn mailbox_path(address: &str) -> String {
    path(&["mailboxes", address])
}

fn restore_page(address: &str) -> Page {
    let mailbox = format!("Mailbox of {}", readable_name(address));
    Page::new(Tab::Accounts, "Restore from a backup").below(mailbox_path(address), mailbox)
}

pub(super) async fn restore_form(user: PageUser, Path(address): Path<String>) -> Outcome {
    user.needs(&restores::RESTORE)?;
    let _ = user
        .get(
            &mailboxes::SHOW,
            [&address],
            &mailboxes::FolderQuery::inbox(),
        )
        .await?;
    let form = user
        .own_form()
        .hidden("check", "yes")
        .field(Field::text("folder", "Folder").hint("The whole path of a backup on the server"));
    restore_page(&address)
        .state("You will see which messages the mailbox lacks before anything is changed.")
        .show(form.submit("Compare", &mailbox_path(&address)))
}

pub(super) async fn restore(Path(address): Path<String>, sent: Submission) -> Outcome {
    let (user, folder) = (&sent.user, sent.form.text("folder").trim());
    let request = Json(RestoreRequestInfo {
        is_keyspace: false,
        address: address.clone(),
        folder: folder.into(),
        ids: Vec::new(),
        again: false,
        from_removed_account: false,
        with_trash: false,
        dry_run: sent.form.is_set("check"),
    });
    let restored = sent.change(&restores::RESTORE, [], &request).await;
    let List(all) = restored.map_err(at_folder)?;
    let with = |outcome| {
        all.iter()
            .filter(move |one: &&BackupMessageInfo| one.outcome == outcome)
    };
    let missing = with(RestoreOutcomeInfo::Restored).count();
    let unreadable = describe_unreadable(with(RestoreOutcomeInfo::Damaged));
    let messages = count(missing, "message");
    if !request.dry_run {
        return go_to(
            mailbox_path(&address),
            format!("Restored {messages}.{unreadable}"),
        );
    } else if missing == 0 {
        return go_to(
            mailbox_path(&address),
            format!("The backup has nothing to restore.{unreadable}"),
        );
    }
    let mut table = Table::new(
        "Missing messages",
        [Column::short("Received"), Column::number("Size")],
    );
    for one in with(RestoreOutcomeInfo::Restored).rev().take(PAGE_SIZE) {
        table.row([&user.time(one.message.came_at), &size(one.message.octets)]);
    }
    let form = user
        .own_form()
        .hidden("folder", folder)
        .text(caution("Mail programs will download them as new mail."));
    restore_page(&address)
        .state(format!(
            "The mailbox lacks {messages} of the backup.{unreadable}"
        ))
        .show(html! {
            (form.submit(&format!("Restore {messages}"), &mailbox_path(&address)))
            (section("The newest of them", Ok(html! { (table) })))
        })
}

/// A sentence for each reason why these messages cannot be read, each with a space before it.
fn describe_unreadable<'a>(messages: impl Iterator<Item = &'a BackupMessageInfo>) -> String {
    let mut counts = BTreeMap::<_, usize>::new();
    for message in messages {
        *counts.entry(message.missing_key).or_default() += 1;
    }

    let sentence = |(missing_key, number)| {
        let messages = count(number, "message");
        match missing_key {
            Some(id) => format!(" Encrypted with the missing key {id}: {messages}."),
            None => format!(" Damaged in the backup: {messages}."),
        }
    };
    counts.into_iter().map(sentence).collect()
}
