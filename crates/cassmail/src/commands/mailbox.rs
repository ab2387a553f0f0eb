//! `mailbox`: lists, shows and removes the messages of an account; moves mailboxes from and to
//! other servers.

mod compare;
mod export;
mod export_check;
mod export_files;
mod export_folder;
mod export_maildir;
mod export_progress;
mod file_source;
mod files;
mod folder_tree;
mod from_server;
mod imap_details;
mod import;
mod import_check;
mod import_report;
mod links;
mod listing;
mod maildir;
mod mbox;
mod message_file;
mod old_server;
pub(super) mod restore;
mod run;
mod selection;
mod upload;

use axum::Json;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::imports::{self, ImportEnd};
use cassmail_admin::api::mailboxes::{
    self, FolderQuery, MailboxPage, MessageOrder, MessageRemoval,
};
use cassmail_config::Settings;
use cassmail_server::exit::Outcome;
use cassmail_server::print;

use self::listing::show_as_line;
use super::api::{call, refused};
use super::output::moment;
use super::quota::print_bars;
use super::sizes::size;
use crate::cli::MailboxCommand;

/// Number of messages in one request of a listing.
pub(super) const PAGE_SIZE: usize = 10_000;

/// Number of messages in one request of a listing with header fields.
pub(super) const PAGE_SIZE_WITH_HEADERS: usize = 200;

/// Runs a `mailbox` command.
pub(crate) async fn run(client: &Client, settings: &Settings, command: MailboxCommand) -> Outcome {
    match command {
        MailboxCommand::Show {
            address,
            folder,
            json,
        } => show(client, &address, folder, json).await,
        MailboxCommand::Folders { address, json } => list_folders(client, &address, json).await,
        MailboxCommand::List {
            address,
            folder,
            json,
            limit,
            after,
            newest,
            headers,
        } => {
            let order = newest.then_some(MessageOrder::Newest);
            let range = MailboxPage {
                folder,
                after,
                limit,
                order,
                headers,
            };
            list(client, &address, range, json).await
        }
        MailboxCommand::Headers {
            address,
            folder,
            id,
            json,
        } => {
            let query = Query(FolderQuery { folder });
            let found = call(client, &mailboxes::SHOW_HEADER, [&address, &id], &query).await?;
            if json {
                print::data(&found.json);
                return Ok(());
            }
            print::octets(printable(&found.header).as_bytes());
            if found.is_cut {
                print::remark("the header is longer; to see all of it: cassmail mailbox raw");
            }
            Ok(())
        }
        MailboxCommand::Raw {
            address,
            folder,
            id,
        } => {
            let query = Query(FolderQuery { folder });
            let shown = client.fetch(&mailboxes::SHOW_RAW, [&address, &id], &query, print::octets);
            shown.await.map_err(refused)
        }
        MailboxCommand::Remove {
            address,
            folder,
            ids,
        } => {
            let removal = Json(MessageRemoval { ids, folder });
            let removed = call(client, &mailboxes::REMOVE_MANY, [&address], &removal).await?;
            print::remark(format!("{} removed", print::messages(removed.removed)));
            Ok(())
        }
        MailboxCommand::Import(args) => import::import(client, settings, &args).await,
        MailboxCommand::Compare(args) => compare::compare(client, settings, &args).await,
        MailboxCommand::Open { address } => {
            let end = Json(ImportEnd { opens: true });
            call(client, &imports::END, [&address], &end).await?;
            print::remark(format!("the owner of {address} can fetch mail now"));
            Ok(())
        }
        MailboxCommand::Export(args) => export::export(client, &args).await,
        MailboxCommand::Restore(args) => restore::restore(client, args).await,
    }
}

async fn show(client: &Client, address: &str, folder: Option<String>, json: bool) -> Outcome {
    let query = Query(FolderQuery { folder });
    let found = call(client, &mailboxes::SHOW, [address], &query).await?;
    if json {
        print::data(&found.json);
        return Ok(());
    }
    let (limits, fullness) = found
        .quota
        .as_ref()
        .map(|it| (&it.limits, &*it.fullness))
        .unzip();
    print_bars(&found.usage(), limits, fullness);
    if found.all_folders.is_some() {
        let messages = print::count(found.messages, "message", "messages");
        let name = query.folder.as_deref().unwrap_or("INBOX");
        print::data(format!(
            "{:<12}{messages}, {} in {name}",
            "of these",
            size(found.octets)
        ));
    }
    for (name, at) in [("oldest", found.oldest), ("newest", found.newest)] {
        if let Some(at) = at {
            print::data(format!("{name:<12}{} UTC", moment(at)));
        }
    }
    Ok(())
}

/// The name is the last field: it is its user's text, which has no tab and no control character.
async fn list_folders(client: &Client, address: &str, json: bool) -> Outcome {
    for folder in &call(client, &mailboxes::LIST_FOLDERS, [address], &()).await? {
        if json {
            print::data(&folder.json);
            continue;
        }
        let messages = if folder.deleted {
            "deleted".to_owned()
        } else {
            folder.messages.to_string()
        };
        let size = size(folder.octets);
        print::data(format!(
            "{messages}\t{size}\t{}\t{}",
            folder.trash.messages, folder.name
        ));
    }
    Ok(())
}

/// Prints the messages of a range, which may be larger than a page.
async fn list(client: &Client, address: &str, range: MailboxPage, json: bool) -> Outcome {
    let mut left = range.limit.unwrap_or(usize::MAX);
    let names = range
        .headers
        .clone()
        .unwrap_or_default()
        .to_ascii_lowercase();
    let names: Vec<_> = names.split_terminator(',').map(str::trim).collect();
    let page_size = if names.is_empty() {
        PAGE_SIZE
    } else {
        PAGE_SIZE_WITH_HEADERS
    };
    let mut range = Query(range);
    while left > 0 {
        let asked = left.min(page_size);
        range.limit = Some(asked);
        let page = call(client, &mailboxes::LIST, [address], &range).await?;
        for message in &page {
            if json {
                print::data(&message.json);
            } else {
                show_as_line(message, &names);
            }
        }
        left -= page.len();
        match page.last() {
            Some(last) if page.len() == asked => range.after = Some(last.id.clone()),
            _ => break,
        }
    }
    Ok(())
}

/// Replaces control characters, since mail from strangers could control the terminal.
fn printable(text: &str) -> String {
    let is_shown = |c: char| !c.is_control() || c == '\n' || c == '\t';
    let text = text.replace("\r\n", "\n");
    text.chars()
        .map(|c| if is_shown(c) { c } else { '\u{fffd}' })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_of_headers_are_replaced() {
        let header = "Subject: \u{1b}[2Jx\r\n\ty\u{9b}\r\n";
        assert_eq!(printable(header), "Subject: \u{fffd}[2Jx\n\ty\u{fffd}\n");
    }
}
