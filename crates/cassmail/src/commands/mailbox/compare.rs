//! `mailbox compare`: compares mailboxes with those of a running old server.

use std::collections::HashSet;
use std::convert::Infallible;

use anyhow::anyhow;
use axum::extract::Query;
use bytes::Bytes;
use cassmail_admin::Client;
use cassmail_admin::api::mailboxes::{FolderQuery, MessageInfo, SHOW_RAW};
use cassmail_config::Settings;
use cassmail_formats::Digester;
use cassmail_mail::{Uidl, UnixTime};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_service::{ImportSink, ServerDigests, ServerImport, Verification, may_be_counter};

use super::from_server::all_digests;
use super::listing;
use super::old_server::OldServer;
use super::selection::{MovingAccount, moving_accounts};
use crate::cli::CompareArgs;
use crate::commands::api::refused;

/// Collects the unique IDs of a mailbox on the old server, and the digests of the messages whose
/// unique IDs may be counters.
#[derive(Default)]
struct OldContents {
    unique_ids: Vec<String>,
    verification: Verification,
}

impl ImportSink for OldContents {
    type Failure = Infallible;

    async fn begin(&mut self, unique_ids: Vec<Uidl>) -> Result<Vec<usize>, Infallible> {
        let counters = (0..unique_ids.len()).filter(|&place| may_be_counter(&unique_ids[place]));
        let counters = counters.collect();
        self.unique_ids = unique_ids.iter().map(ToString::to_string).collect();
        self.verification = Verification::new(unique_ids);
        Ok(counters)
    }

    async fn begin_message(&mut self, _: usize, _: Option<UnixTime>) -> Result<(), Infallible> {
        Ok(())
    }

    async fn write(&mut self, piece: Bytes) -> Result<(), Infallible> {
        self.verification.feed(&piece);
        Ok(())
    }

    async fn end_message(
        &mut self,
        place: usize,
        result: Result<(), String>,
    ) -> Result<(), Infallible> {
        self.verification.end_message(place, result);
        Ok(())
    }
}

/// Compares the unique IDs and the order of all selected mailboxes.
pub(super) async fn compare(client: &Client, settings: &Settings, args: &CompareArgs) -> Outcome {
    let is_one = args.selection.address.is_some();
    let server = OldServer::find(&args.server, &args.login, settings, is_one).await?;
    let (mut different, mut unread) = (0_u64, 0_u64);
    for account in moving_accounts(client, &args.selection).await? {
        let address = &account.address;
        let text = match read(&server, &account).await {
            Ok((unique_ids, digests)) => {
                let here = listing::messages(client, address).await?;
                let other = first_other_message(client, address, &here, &digests).await?;
                let line = compare_imported(&unique_ids, here).and_then(|same| match other {
                    Some(id) => Err(format!(
                        "the unique ID {id} belongs to another message here"
                    )),
                    None => Ok(same),
                });
                different += u64::from(line.is_err());
                line.unwrap_or_else(|difference| difference)
            }
            Err(reason) => {
                unread += 1;
                reason
            }
        };
        print::data(format!("{address}: {text}"));
    }
    let mut problems = Vec::new();
    if different > 0 {
        let mailboxes = print::count(different, "mailbox differs", "mailboxes differ");
        problems.push(format!("{mailboxes} from the old server"));
    }
    if unread > 0 {
        let mailboxes = print::count(unread, "mailbox", "mailboxes");
        problems.push(format!("failed to read {mailboxes} on the old server"));
    }
    if problems.is_empty() {
        return Ok(());
    }
    Err(Failure::failed(anyhow!(problems.join("; "))))
}

/// The unique IDs of a mailbox on the old server, and the digests for the short ones.
async fn read(
    server: &OldServer,
    account: &MovingAccount,
) -> Result<(Vec<String>, ServerDigests), String> {
    let session = server.open(account, || ServerImport::new(OldContents::default()));
    let (contents, Ok(())) = session.await.map_err(|failure| failure.text)?.into_sink();
    let digests = all_digests(contents.verification).map_err(|failure| failure.reason())?;
    Ok((contents.unique_ids, digests))
}

/// The first unique ID whose message has another header on the old server.
async fn first_other_message(
    client: &Client,
    address: &str,
    here: &[MessageInfo],
    there: &ServerDigests,
) -> Outcome<Option<Uidl>> {
    for message in here {
        let unique_id = message.uidl.parse::<Uidl>().map_err(Failure::unavailable)?;
        let Some(digest) = there.found.get(&unique_id) else {
            continue;
        };
        let mut digester = Box::<Digester>::default();
        let feed = |piece: &[u8]| digester.feed(piece);
        let inbox = Query(FolderQuery::default());
        let fetched = client.fetch(&SHOW_RAW, [address, &message.id], &inbox, feed);
        fetched.await.map_err(refused)?;
        if digester.finish().header() != digest.header() {
            return Ok(Some(unique_id));
        }
    }
    Ok(None)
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
