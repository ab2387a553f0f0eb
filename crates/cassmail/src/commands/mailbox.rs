//! `mailbox`: lists, shows and removes the messages of an account; moves mailboxes from and to
//! other servers.

mod compare;
mod export;
mod export_check;
mod export_files;
mod export_folder;
mod file_source;
mod files;
mod from_server;
mod import;
mod import_report;
mod listing;
mod maildir;
mod mbox;
mod message_file;
mod old_server;
mod restore;
mod run;
mod selection;
mod upload;

use axum::Json;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::imports::{self, ImportEnd};
use cassmail_admin::api::mailboxes::{self, MailboxPage, MessageRemoval};
use cassmail_config::Settings;
use serde_json::{Value, json};

use self::listing::{show_as_line, time};
use super::api::{call, items, refused, text};
use super::quota::bars;
use crate::cli::MailboxCommand;
use crate::exit::Outcome;
use crate::print;

/// Number of messages in one request of a listing.
const PAGE_SIZE: usize = 10_000;

/// Runs a `mailbox` command.
pub(crate) async fn run(client: &Client, settings: &Settings, command: MailboxCommand) -> Outcome {
    match command {
        MailboxCommand::Show { address, json } => show(client, &address, json).await,
        MailboxCommand::List {
            address,
            json,
            limit,
            after,
        } => {
            let show = if json { show_as_json } else { show_as_line };
            list(client, &address, (limit, after), show).await
        }
        MailboxCommand::Headers { address, id, json } => {
            let found = call(client, &mailboxes::SHOW_HEADER, [&address, &id], &()).await?;
            if json {
                print::data(&found);
                return Ok(());
            }
            print::octets(printable(text(&found["header"])).as_bytes());
            if found["is_cut"] == json!(true) {
                print::remark("the header is longer; to see all of it: cassmail mailbox raw");
            }
            Ok(())
        }
        MailboxCommand::Raw { address, id } => {
            let shown = client.fetch(&mailboxes::SHOW_RAW, [&address, &id], &(), print::octets);
            shown.await.map_err(refused)
        }
        MailboxCommand::Remove { address, ids } => {
            let removal = Json(MessageRemoval { ids });
            let removed = call(client, &mailboxes::REMOVE_MANY, [&address], &removal).await?;
            let count = removed["removed"].as_u64().unwrap_or_default();
            let messages = print::count(count, "message", "messages");
            print::remark(format!("{messages} removed"));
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

async fn show(client: &Client, address: &str, json: bool) -> Outcome {
    let found = call(client, &mailboxes::SHOW, [address], &()).await?;
    if json {
        print::data(&found);
        return Ok(());
    }
    let used = json!({ "messages": found["messages"], "octets": found["octets"] });
    let quota = json!({
        "used": used,
        "limits": found["quota"]["limits"],
        "fullness": found["quota"]["fullness"],
    });
    for line in bars(&quota) {
        print::data(line);
    }
    for name in ["oldest", "newest"] {
        if let Some(at) = found[name].as_i64() {
            print::data(format!("{name:<12}{}", time(at)));
        }
    }
    Ok(())
}

/// Calls `show` for each message, up to `limit`, beginning after the ID `after`.
async fn list(
    client: &Client,
    address: &str,
    (limit, mut after): (Option<usize>, Option<String>),
    show: fn(&Value),
) -> Outcome {
    let mut left = limit.unwrap_or(usize::MAX);
    while left > 0 {
        let asked = left.min(PAGE_SIZE);
        let range = Query(MailboxPage {
            after: after.take(),
            limit: Some(asked),
        });
        let page = items(call(client, &mailboxes::LIST, [address], &range).await?);
        page.iter().for_each(show);
        left -= page.len();
        match page.last() {
            Some(last) if page.len() == asked => after = Some(text(&last["id"]).to_owned()),
            _ => break,
        }
    }
    Ok(())
}

fn show_as_json(message: &Value) {
    print::data(message);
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
