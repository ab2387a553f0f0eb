//! Lists the messages of a mailbox.

use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::mailboxes::{self, MailboxPage, MessageInfo};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use serde_json::Value;

use crate::commands::api::{call, read_pages, text};
use crate::commands::sizes::size;

/// All messages, in the order in which mail programs get them.
pub(super) async fn messages(client: &Client, address: &str) -> Outcome<Vec<MessageInfo>> {
    let page = async |after| {
        let limit = Some(10_000);
        let page = Query(MailboxPage {
            after,
            limit,
            ..MailboxPage::default()
        });
        call(client, &mailboxes::LIST, [address], &page).await
    };
    let found = read_pages("id", usize::MAX, page).await?;
    serde_json::from_value(Value::Array(found)).map_err(Failure::unavailable)
}

/// Prints a message with the header fields that have these names.
pub(super) fn show_as_line(message: &Value, names: &[&str]) {
    let id = text(&message["id"]);
    let uidl = text(&message["uidl"]);
    let octets = message["octets"].as_u64().unwrap_or_default();
    let came_at = time(message["came_at"].as_i64().unwrap_or_default());
    let imported = if uidl == id {
        String::new()
    } else {
        format!("\t{uidl}")
    };
    let fields = names
        .iter()
        .flat_map(|name| ["\t", text(&message["headers"][name])]);
    let fields: String = fields.collect();
    print::data(format!(
        "{id}\t{}\t{came_at}{fields}{imported}",
        size(octets)
    ));
}

/// A time in seconds since 1970, in UTC.
pub(super) fn time(seconds: i64) -> String {
    let time = jiff::Timestamp::from_second(seconds).unwrap_or_default();
    time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}
