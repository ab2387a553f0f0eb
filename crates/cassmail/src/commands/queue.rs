//! `queue`: shows and changes the mail that waits for other servers.

use axum::Json;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::queue::{
    self, ActionWord, DestinationInfo, DestinationWord, EntryWord, ProviderChange,
    QueueChangeRequest, QueueEntryInfo, QueueInfo, QueueQuery, RecipientWord, WaitingInfo,
};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;

use super::api::{ApiAnswer, call};
use super::confirm::{can_ask, is_confirmed};
use super::message::minutes;
use super::output::{moment, prefixed, print_json, print_list, timestamp, word};
use super::sizes::size;
use crate::cli::{QueueArgs, QueueCommand, QueueFilterArgs, QueueSelection};

/// Number of queue entries in one request.
const PAGE_SIZE: usize = 1000;

/// Runs a `queue` command.
pub(crate) async fn run(client: &Client, args: QueueArgs) -> Outcome {
    let Some(command) = args.command else {
        return show_all(client, args.json).await;
    };
    match command {
        QueueCommand::List {
            filter,
            limit,
            json,
        } => {
            let show = |entry: ApiAnswer<_>| {
                if json || args.json {
                    print::data(&entry.json);
                } else {
                    print_line(&entry);
                }
            };
            each(client, query(&filter)?, limit.unwrap_or(usize::MAX), show).await
        }
        QueueCommand::Show { id, json } => show_entries(client, &id, json || args.json).await,
        QueueCommand::Hold(selection) => change(client, ActionWord::Hold, selection, None).await,
        QueueCommand::Release(selection) => {
            change(client, ActionWord::Release, selection, None).await
        }
        QueueCommand::Retry(selection) => change(client, ActionWord::Retry, selection, None).await,
        QueueCommand::Cancel {
            selection,
            no_report,
        } => change(client, ActionWord::Cancel, selection, Some(!no_report)).await,
        QueueCommand::Pause { provider } => set_paused(client, &provider, true).await,
        QueueCommand::Resume { provider } => set_paused(client, &provider, false).await,
        QueueCommand::Senders { release, json } => {
            if let Some(address) = release {
                call(client, &queue::RELEASE_SENDER, [&address], &()).await?;
                print::remark(format!("{address} may send again"));
                return Ok(());
            }
            let held = call(client, &queue::LIST_SENDERS, [], &()).await?;
            print_list(&held, json || args.json, |one| {
                format!("{}\t{}\t{}", one.address, moment(one.since), one.reason)
            });
            Ok(())
        }
        QueueCommand::Suppressed { remove, json } => {
            if let Some(address) = remove {
                call(client, &queue::END_SUPPRESSION, [&address], &()).await?;
                print::remark(format!("users can write to {address} again"));
                return Ok(());
            }
            let suppressed = call(client, &queue::LIST_SUPPRESSED, [], &()).await?;
            print_list(&suppressed, json || args.json, |one| {
                format!("{}\t{}\t{}", one.address, moment(one.until), one.reply)
            });
            Ok(())
        }
    }
}

async fn set_paused(client: &Client, provider: &str, paused: bool) -> Outcome {
    let change = Json(ProviderChange { paused });
    let changed = call(client, &queue::CHANGE_PROVIDER, [provider], &change).await?;
    let name = &changed.name;
    print::remark(if paused {
        format!("{name} gets no mail until: cassmail queue resume {name}")
    } else {
        format!("{name} gets mail again")
    });
    Ok(())
}

fn query(filter: &QueueFilterArgs) -> Outcome<QueueQuery> {
    let seconds = |age: &String| {
        let seconds = minutes(age).and_then(|minutes| minutes.checked_mul(60));
        let seconds = seconds.and_then(|seconds| u64::try_from(seconds).ok());
        let text = format!("--older: expected an age such as 90m, 2h or 3d, got {age:?}");
        seconds.ok_or_else(|| Failure::usage(text))
    };
    Ok(QueueQuery {
        to: filter.to.clone(),
        provider: filter.provider.clone(),
        from: filter.from.clone(),
        older_than: filter.older.as_ref().map(seconds).transpose()?,
        held: filter.held.then_some(true),
        message: filter.message.clone(),
        ..QueueQuery::default()
    })
}

/// Calls `show` for each entry that matches, up to `limit` entries.
async fn each(
    client: &Client,
    query: QueueQuery,
    limit: usize,
    mut show: impl FnMut(ApiAnswer<QueueEntryInfo>),
) -> Outcome {
    let (mut query, mut left) = (Query(query), limit);
    while left > 0 {
        query.limit = Some(left.min(PAGE_SIZE));
        let page = call(client, &queue::LIST_ENTRIES, [], &query).await?;
        page.items()?.into_iter().for_each(&mut show);
        left -= page.entries.len();
        query.after = page.typed.next;
        if query.after.is_none() {
            break;
        }
    }
    Ok(())
}

async fn change(
    client: &Client,
    action: ActionWord,
    selection: QueueSelection,
    report: Option<bool>,
) -> Outcome {
    let is_named = !selection.ids.is_empty();
    let ids = if is_named {
        selection.ids
    } else {
        matching(client, action, query(&selection.filter)?).await?
    };
    let entries = |count: usize| print::count(count as u64, "entry", "entries");
    if !is_named {
        print::remark(format!("{} to {}", entries(ids.len()), word(action)));
    }
    let is_harmless = ids.is_empty() || (is_named && action != ActionWord::Cancel);
    if !selection.yes && !is_harmless && can_ask() {
        let with_reports = if report == Some(true) {
            ", and send reports to their senders"
        } else {
            ""
        };
        let question = format!("{} {}{with_reports}?", word(action), entries(ids.len()));
        if !is_confirmed(&question) {
            return Err(Failure::failed(anyhow::anyhow!("nothing was changed")));
        }
    }
    let (mut changed, mut missing) = (0, Vec::new());
    for ids in ids.chunks(PAGE_SIZE) {
        let request = Json(QueueChangeRequest {
            action,
            ids: Some(ids.to_vec()),
            matching: None,
            report,
        });
        let done = call(client, &queue::CHANGE, [], &request).await?;
        changed += done.changed;
        missing.extend(done.typed.missing);
    }
    let changed = entries(changed);
    print::remark(format!("{changed} {}", participle(action)));
    // Of those that matched, some may have been sent meanwhile.
    if is_named && !missing.is_empty() {
        let text = format!("not in the queue: {}", missing.join(" "));
        return Err(Failure::failed(anyhow::anyhow!(text)));
    }
    Ok(())
}

/// The IDs of the entries that match and that the action can change.
async fn matching(client: &Client, action: ActionWord, query: QueueQuery) -> Outcome<Vec<String>> {
    let mut ids = Vec::new();
    let add = |entry: ApiAnswer<QueueEntryInfo>| {
        let is_meant = match action {
            ActionWord::Hold | ActionWord::Retry => entry.state == EntryWord::Waiting,
            ActionWord::Release => entry.state == EntryWord::Held,
            ActionWord::Cancel => entry.state != EntryWord::Cancelled,
        };
        if is_meant {
            ids.push(entry.typed.id);
        }
    };
    each(client, query, usize::MAX, add).await?;
    Ok(ids)
}

fn participle(action: ActionWord) -> &'static str {
    match action {
        ActionWord::Hold => "held",
        ActionWord::Release => "released",
        ActionWord::Retry => "due now",
        ActionWord::Cancel => "cancelled",
    }
}

/// Shows an entry, or all entries of a message.
async fn show_entries(client: &Client, id: &str, json: bool) -> Outcome {
    let mut entries = Vec::new();
    if id.parse::<cassmail_mail::MessageId>().is_ok() {
        let query = QueueQuery {
            message: Some(id.to_owned()),
            ..QueueQuery::default()
        };
        each(client, query, usize::MAX, |entry| entries.push(entry)).await?;
    } else {
        entries.push(call(client, &queue::SHOW_ENTRY, [id], &()).await?);
    }
    if entries.is_empty() {
        let text = format!("message {id} is not in the queue; see: cassmail message trace {id}");
        return Err(Failure::failed(anyhow::anyhow!(text)));
    }
    for entry in &entries {
        if json {
            print_json(entry);
        } else {
            details(entry).iter().for_each(print::data);
        }
    }
    Ok(())
}

async fn show_all(client: &Client, json: bool) -> Outcome {
    let shown = call(client, &queue::SHOW, [], &()).await?;
    if json {
        print_json(&shown);
        return Ok(());
    }
    let rows = rows(&shown);
    if rows.is_empty() {
        print::remark("no mail waits for other servers");
    } else {
        table(&rows).iter().for_each(print::data);
    }
    if let Some(remark) = missing_nodes_remark(shown.missing_nodes) {
        print::remark(remark);
    }
    Ok(())
}

/// A remark if the counts lack the mail of some nodes.
fn missing_nodes_remark(missing: usize) -> Option<String> {
    let nodes = print::count(missing as u64, "node", "nodes");
    (missing > 0).then(|| format!("without the mail of {nodes}: no report in the last minutes"))
}

/// A line of the table: the destination, the numbers of its entries, and what happens to them.
type Row = (String, [u64; 5], String);

/// The destinations with entries, then the others and those that are held.
fn rows(queue: &QueueInfo) -> Vec<Row> {
    let destinations = queue.destinations.iter();
    let destinations =
        destinations.map(|one| (one.to.clone(), counts(&one.waiting), destination_state(one)));
    let rest = [("others", &queue.others), ("held", &queue.held)];
    let rest = rest.map(|(name, waiting)| (name.to_owned(), counts(waiting), String::new()));
    // A provider that an administrator has paused is there without mail, too.
    let all = destinations.chain(rest);
    all.filter(|(_, [sum, ..], now)| *sum > 0 || !now.is_empty())
        .collect()
}

/// The sum, and the numbers by age.
fn counts(mail: &WaitingInfo) -> [u64; 5] {
    let total = mail.total();
    [total, mail.hour, mail.four_hours, mail.day, mail.older]
}

/// The column "now": what happens to the entries for a destination.
fn destination_state(to: &DestinationInfo) -> String {
    let at = timestamp(to.next_at.unwrap_or_default()).strftime("%H:%M UTC");
    let reason = prefixed(": ", to.reason.as_ref());
    match to.state {
        DestinationWord::Sending => {
            print::count(to.connections as u64, "connection", "connections")
        }
        DestinationWord::Paused if to.next_at.is_none() => "paused by an administrator".to_owned(),
        DestinationWord::Paused => format!("paused until {at}{reason}"),
        _ => format!("next attempt {at}{reason}"),
    }
}

/// The lines of the table, in columns.
fn table(rows: &[Row]) -> Vec<String> {
    let names = rows.iter().map(|(name, ..)| name.chars().count());
    let width = names.max().unwrap_or_default();
    let heads = ["waiting", "< 1 h", "< 4 h", "< 1 d", "older"];
    let line = |name: &str, cells: [String; 5], now: &str| {
        let cells = cells.map(|cell| format!("  {cell:>7}")).concat();
        format!("{name:width$}{cells}   {now}")
            .trim_end()
            .to_owned()
    };
    let head = line("to", heads.map(str::to_owned), "now");
    let rows = rows
        .iter()
        .map(|(name, counts, now)| line(name, counts.map(|n| n.to_string()), now));
    std::iter::once(head).chain(rows).collect()
}

fn print_line(entry: &QueueEntryInfo) {
    let recipients = entry.recipients.iter();
    let recipients = recipients.filter(|one| one.state == RecipientWord::Waiting);
    let recipients: Vec<_> = recipients.map(|one| one.address.as_str()).collect();
    let last = entry.history.last().map(|last| &last.reply);
    let reason = prefixed(": ", entry.waits_for.as_ref().or(last));
    let (from, to, next) = (sender(entry), recipients.join(" "), next_step(entry));
    print::data(format!("{}\t{from}\t{to}\t{next}{reason}", entry.id));
}

/// The sender of an entry; `<>` for the null sender, as in a DSN.
fn sender(entry: &QueueEntryInfo) -> &str {
    match entry.from.as_str() {
        "" => "<>",
        from => from,
    }
}

/// What happens to an entry next.
fn next_step(entry: &QueueEntryInfo) -> String {
    match (entry.state, entry.next_at) {
        (EntryWord::Held | EntryWord::Cancelled, _) => word(entry.state),
        (_, Some(at)) => format!("next attempt {}", moment(at)),
        (_, None) => "not sent now, see outbound.mode".to_owned(),
    }
}

/// The lines of `queue show`.
fn details(entry: &QueueEntryInfo) -> Vec<String> {
    let mut lines = vec![
        format!("entry     {}", entry.id),
        format!("message   {}", entry.message),
        format!("from      {}", sender(entry)),
    ];
    lines.extend(entry.recipients.iter().map(|to| {
        let reply = prefixed(": ", to.reply.as_ref());
        format!("to        {}, {}{reply}", to.address, word(to.state))
    }));
    let waits_for = prefixed(": ", entry.waits_for.as_ref());
    lines.extend([
        format!("size      {}", size(entry.size)),
        format!("accepted  {}", moment(entry.accepted_at)),
        format!("now       {}{waits_for}", next_step(entry)),
        format!("expires   {}", moment(entry.expires_at)),
        format!("attempts  {}", entry.attempts),
    ]);
    lines.extend(entry.history.iter().map(|attempt| {
        let server = attempt.server.as_ref();
        let server = server.map_or_else(String::new, |server| format!("{server}: "));
        format!("{}  {server}{}", moment(attempt.at), attempt.reply)
    }));
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::commands::api::parse;

    #[test]
    fn the_queue_is_a_table_by_destination_and_age() {
        let waiting = |hour: u64, older: u64| {
            let (four_hours, day) = (0, 0);
            json!({ "hour": hour, "four_hours": four_hours, "day": day, "older": older })
        };
        let queue = json!({
            "destinations": [
                { "to": "l.google.com", "waiting": waiting(41, 0), "state": "sending",
                  "connections": 6 },
                { "to": "protection.outlook.com", "waiting": waiting(512, 0),
                  "state": "paused", "connections": 0, "next_at": 1_700_000_000,
                  "reason": "busy" },
                { "to": "example.net", "waiting": waiting(1, 2), "state": "waiting",
                  "connections": 0, "next_at": 1_700_000_000 },
                { "to": "example.org", "waiting": waiting(0, 0), "state": "paused",
                  "connections": 0, "reason": "paused by an administrator" },
            ],
            "others": waiting(0, 0),
            "held": waiting(0, 1),
            "counted_at": 0, "missing_nodes": 0,
        });
        let expected = "\
to                      waiting    < 1 h    < 4 h    < 1 d    older   now
l.google.com                 41       41        0        0        0   6 connections
protection.outlook.com      512      512        0        0        0   paused until 22:13 UTC: busy
example.net                   3        1        0        0        2   next attempt 22:13 UTC
example.org                   0        0        0        0        0   paused by an administrator
held                          1        0        0        0        1";
        assert_eq!(table(&rows(&parse(&queue).unwrap())).join("\n"), expected);
    }

    #[test]
    fn nodes_that_do_not_report_their_mail_are_mentioned() {
        assert_eq!(missing_nodes_remark(0), None);
        let expected = "without the mail of 1 node: no report in the last minutes";
        assert_eq!(missing_nodes_remark(1).as_deref(), Some(expected));
    }

    #[test]
    fn an_entry_is_shown_with_its_attempts_and_what_comes_next() {
        let entry = json!({
            "id": "0abc-0", "message": "0abc", "from": "bob@here.example",
            "recipients": [
                { "address": "a@far.example", "state": "sent", "reply": "250 OK" },
                { "address": "b@far.example", "state": "waiting", "reply": "450 Greylisted" },
            ],
            "size": 2048, "accepted_at": 1_700_000_000, "state": "waiting",
            "next_at": 1_700_000_300, "expires_at": 1_700_432_000, "attempts": 1,
            "history": [
                { "at": 1_700_000_001, "server": "mx.far.example [192.0.2.1]",
                  "reply": "450 Greylisted" },
            ],
        });
        assert_eq!(
            details(&parse(&entry).unwrap()),
            [
                "entry     0abc-0",
                "message   0abc",
                "from      bob@here.example",
                "to        a@far.example, sent: 250 OK",
                "to        b@far.example, waiting: 450 Greylisted",
                "size      2 KiB",
                "accepted  2023-11-14 22:13:20",
                "now       next attempt 2023-11-14 22:18:20",
                "expires   2023-11-19 22:13:20",
                "attempts  1",
                "2023-11-14 22:13:21  mx.far.example [192.0.2.1]: 450 Greylisted",
            ]
        );
    }
}
