//! Lists the messages of a mailbox.

use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::mailboxes::{self, MailboxPage, MessageInfo};
use cassmail_server::exit::Outcome;
use cassmail_server::print;

use crate::commands::api::{call, read_pages};
use crate::commands::output::{moment, prefixed};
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
    let found = read_pages(page, |one| &one.id, usize::MAX).await?;
    Ok(found.into_iter().map(|one| one.typed).collect())
}

/// Prints a message with the header fields that have these names.
pub(super) fn show_as_line(message: &MessageInfo, names: &[&str]) {
    let (id, size, came_at) = (&message.id, size(message.octets), moment(message.came_at));
    let imported = prefixed("\t", Some(&message.uidl).filter(|uidl| *uidl != id));
    let field = |name: &str| message.headers.get(name).map_or("", String::as_str);
    let fields: String = names.iter().flat_map(|name| ["\t", field(name)]).collect();
    let origin = prefixed("\tarrived as ", message.origin.as_ref());
    print::data(format!(
        "{id}\t{size}\t{came_at} UTC{fields}{imported}{origin}"
    ));
}
