//! `mailbox compare`: compares mailboxes with those of a running old server.

use std::collections::HashSet;

use anyhow::anyhow;
use cassmail_admin::Client;
use cassmail_admin::api::mailboxes::MessageInfo;
use cassmail_service::unique_ids;

use super::from_server::ServerListing;
use super::listing;
use super::old_server::OldServer;
use super::selection::addresses;
use crate::cli::CompareArgs;
use crate::exit::{Failure, Outcome};
use crate::print;

/// Compares the unique IDs and the order of all selected mailboxes.
pub(super) async fn compare(client: &Client, args: &CompareArgs) -> Outcome {
    let is_one = args.selection.address.is_some();
    let server = OldServer::find(&args.server, &args.login, is_one).await?;
    let mut different = 0_u64;
    for address in addresses(client, &args.selection).await? {
        let line = match server.open(&address, ServerListing::default).await {
            Ok(ServerListing(messages)) => {
                let there = unique_ids(&messages).0;
                let there: Vec<_> = there.iter().map(ToString::to_string).collect();
                compare_imported(&there, listing::messages(client, &address).await?)
            }
            Err(failure) => Err(failure.text),
        };
        match line {
            Ok(text) => print::data(format!("{address}: {text}")),
            Err(text) => {
                different += 1;
                print::data(format!("{address}: {text}"));
            }
        }
    }
    if different == 0 {
        return Ok(());
    }
    let mailboxes = print::count(different, "mailbox differs", "mailboxes differ");
    Err(Failure::failed(anyhow!("{mailboxes} from the old server")))
}

/// Compares without the mail that was delivered here, which has its ID as its unique ID.
fn compare_imported(there: &[String], mut here: Vec<MessageInfo>) -> Result<String, String> {
    let (all, ids_there) = (here.len(), there.iter().collect::<HashSet<_>>());
    here.retain(|message| message.uidl != message.id || ids_there.contains(&message.uidl));
    let here: Vec<_> = here.into_iter().map(|message| message.uidl).collect();
    let same = format!(
        "{}: unique IDs and order are the same",
        difference(there, &here)?
    );
    Ok(match all - here.len() {
        0 => same,
        delivered => format!("{same}; {delivered} more delivered here"),
    })
}

/// The number of messages if both lists are the same, else the first difference.
fn difference(there: &[String], here: &[String]) -> Result<String, String> {
    if there == here {
        return Ok(print::count(here.len() as u64, "message", "messages"));
    }
    let [ids_there, ids_here] = [there, here].map(|list| list.iter().collect::<HashSet<_>>());
    let missing = ids_there.difference(&ids_here).count();
    let more = ids_here.difference(&ids_there).count();
    let place = there
        .iter()
        .zip(here)
        .take_while(|(there, here)| there == here)
        .count();
    let shown = |list: &[String]| list.get(place).map_or("none", String::as_str).to_owned();
    Err(format!(
        "{missing} missing here, {more} only here; the first difference is message {}: {} there, \
         {} here",
        place + 1,
        shown(there),
        shown(here)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_difference_is_named() {
        let list = |ids: &str| -> Vec<String> { ids.split(' ').map(str::to_owned).collect() };
        assert_eq!(
            difference(&list("a b"), &list("a b")),
            Ok("2 messages".to_owned())
        );
        let other = difference(&list("a b c"), &list("a c")).unwrap_err();
        assert!(
            other.starts_with("1 missing here, 0 only here; "),
            "{other}"
        );
        assert!(other.ends_with("message 2: b there, c here"), "{other}");
    }
}
