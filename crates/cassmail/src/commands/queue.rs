//! `queue`: shows and changes the mail that waits for other servers.

use axum::Json;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::queue::{
    self, ActionWord, ProviderChange, QueueChangeRequest, QueueQuery,
};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use serde_json::Value;

use super::api::{call, text};
use super::confirm::{can_ask, is_confirmed};
use super::message::minutes;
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
            let show = if json || args.json {
                print_json
            } else {
                print_line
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
            print_list(&held, json || args.json, ["address", "since", "reason"]);
            Ok(())
        }
        QueueCommand::Suppressed { remove, json } => {
            if let Some(address) = remove {
                call(client, &queue::END_SUPPRESSION, [&address], &()).await?;
                print::remark(format!("users can write to {address} again"));
                return Ok(());
            }
            let suppressed = call(client, &queue::LIST_SUPPRESSED, [], &()).await?;
            print_list(
                &suppressed,
                json || args.json,
                ["address", "until", "reply"],
            );
            Ok(())
        }
    }
}

async fn set_paused(client: &Client, provider: &str, paused: bool) -> Outcome {
    let change = Json(ProviderChange { paused });
    let changed = call(client, &queue::CHANGE_PROVIDER, [provider], &change).await?;
    let name = text(&changed["name"]);
    print::remark(if paused {
        format!("{name} gets no mail until: cassmail queue resume {name}")
    } else {
        format!("{name} gets mail again")
    });
    Ok(())
}

/// Prints an address, a time and a reason for each item.
fn print_list(items: &Value, json: bool, [address, at, reason]: [&str; 3]) {
    if json {
        return print::data(format!("{items:#}"));
    }
    for one in list(items) {
        let at = time(one[at].as_i64().unwrap_or_default());
        let (address, reason) = (text(&one[address]), text(&one[reason]));
        print::data(format!("{address}\t{at}\t{reason}"));
    }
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
    mut show: impl FnMut(&Value),
) -> Outcome {
    let (mut query, mut left) = (Query(query), limit);
    while left > 0 {
        query.limit = Some(left.min(PAGE_SIZE));
        let page = call(client, &queue::LIST_ENTRIES, [], &query).await?;
        let entries = list(&page["entries"]);
        entries.iter().for_each(&mut show);
        left -= entries.len();
        query.after = page["next"].as_str().map(str::to_owned);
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
        print::remark(format!("{} to {}", entries(ids.len()), verb(action)));
    }
    let is_harmless = ids.is_empty() || (is_named && action != ActionWord::Cancel);
    if !selection.yes && !is_harmless && can_ask() {
        let with_reports = if report == Some(true) {
            ", and send reports to their senders"
        } else {
            ""
        };
        let question = format!("{} {}{with_reports}?", verb(action), entries(ids.len()));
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
        changed += done["changed"].as_u64().unwrap_or_default();
        missing.extend(list(&done["missing"]).iter().map(|id| text(id).to_owned()));
    }
    let changed = print::count(changed, "entry", "entries");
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
    let add = |entry: &Value| {
        let is_meant = match action {
            ActionWord::Hold | ActionWord::Retry => entry["state"] == "waiting",
            ActionWord::Release => entry["state"] == "held",
            ActionWord::Cancel => entry["state"] != "cancelled",
        };
        if is_meant {
            ids.push(text(&entry["id"]).to_owned());
        }
    };
    each(client, query, usize::MAX, add).await?;
    Ok(ids)
}

fn verb(action: ActionWord) -> &'static str {
    match action {
        ActionWord::Hold => "hold",
        ActionWord::Release => "release",
        ActionWord::Retry => "retry",
        ActionWord::Cancel => "cancel",
    }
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
        let mut query = Query(QueueQuery {
            message: Some(id.to_owned()),
            ..QueueQuery::default()
        });
        loop {
            let mut page = call(client, &queue::LIST_ENTRIES, [], &query).await?;
            entries.extend(super::api::items(page["entries"].take()));
            query.after = page["next"].as_str().map(str::to_owned);
            if query.after.is_none() {
                break;
            }
        }
    } else {
        entries.push(call(client, &queue::SHOW_ENTRY, [id], &()).await?);
    }
    if entries.is_empty() {
        let text = format!("message {id} is not in the queue; see: cassmail message trace {id}");
        return Err(Failure::failed(anyhow::anyhow!(text)));
    }
    for entry in &entries {
        if json {
            print::data(format!("{entry:#}"));
        } else {
            details(entry).iter().for_each(print::data);
        }
    }
    Ok(())
}

async fn show_all(client: &Client, json: bool) -> Outcome {
    let shown = call(client, &queue::SHOW, [], &()).await?;
    if json {
        print::data(format!("{shown:#}"));
        return Ok(());
    }
    let rows = rows(&shown);
    if rows.is_empty() {
        print::remark("no mail waits for other servers");
    } else {
        table(&rows).iter().for_each(print::data);
    }
    if let Some(remark) = missing_nodes_remark(&shown) {
        print::remark(remark);
    }
    Ok(())
}

/// A remark if the counts lack the mail of some nodes.
fn missing_nodes_remark(queue: &Value) -> Option<String> {
    let nodes = queue["missing_nodes"].as_u64().filter(|&nodes| nodes > 0)?;
    let nodes = print::count(nodes, "node", "nodes");
    Some(format!(
        "without the mail of {nodes}: no report in the last minutes"
    ))
}

/// A line of the table: the destination, the numbers of its entries, and what happens to them.
type Row = (String, [u64; 5], String);

/// The destinations with entries, then the others and those that are held.
fn rows(queue: &Value) -> Vec<Row> {
    let destinations = list(&queue["destinations"]).iter();
    let destinations = destinations.map(|one| {
        let to = text(&one["to"]).to_owned();
        (to, counts(&one["waiting"]), destination_state(one))
    });
    let rest = [("others", "others"), ("held", "held")];
    let rest = rest.iter().map(|(name, key)| {
        let name = (*name).to_owned();
        (name, counts(&queue[key]), String::new())
    });
    // A provider that an administrator has paused is there without mail, too.
    let all = destinations.chain(rest);
    all.filter(|(_, [sum, ..], now)| *sum > 0 || !now.is_empty())
        .collect()
}

/// The sum, and the numbers by age.
fn counts(waiting: &Value) -> [u64; 5] {
    let [hour, four_hours, day, older] =
        ["hour", "four_hours", "day", "older"].map(|age| waiting[age].as_u64().unwrap_or_default());
    [
        hour + four_hours + day + older,
        hour,
        four_hours,
        day,
        older,
    ]
}

/// The column "now": what happens to the entries for a destination.
fn destination_state(destination: &Value) -> String {
    let next_at = destination["next_at"].as_i64();
    let at = jiff::Timestamp::from_second(next_at.unwrap_or_default()).unwrap_or_default();
    let at = at.strftime("%H:%M UTC");
    let reason = destination["reason"].as_str();
    let reason = reason.map_or_else(String::new, |reason| format!(": {reason}"));
    match text(&destination["state"]) {
        "sending" => {
            let connections = destination["connections"].as_u64().unwrap_or_default();
            print::count(connections, "connection", "connections")
        }
        "paused" if next_at.is_none() => "paused by an administrator".to_owned(),
        "paused" => format!("paused until {at}{reason}"),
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

fn print_json(entry: &Value) {
    print::data(entry);
}

fn print_line(entry: &Value) {
    let recipients = list(&entry["recipients"]).iter();
    let recipients = recipients.filter(|one| one["state"] == "waiting");
    let recipients: Vec<_> = recipients.map(|one| text(&one["address"])).collect();
    let last = list(&entry["history"]).last();
    let last = last.map(|last| text(&last["reply"]));
    let reason = entry["waits_for"].as_str().or(last);
    let reason = reason.map_or_else(String::new, |reason| format!(": {reason}"));
    print::data(format!(
        "{}\t{}\t{}\t{}{reason}",
        text(&entry["id"]),
        sender(entry),
        recipients.join(" "),
        next_step(entry)
    ));
}

/// The sender of an entry; `<>` for the null sender, as in a DSN.
fn sender(entry: &Value) -> &str {
    Some(text(&entry["from"]))
        .filter(|from| !from.is_empty())
        .unwrap_or("<>")
}

/// What happens to an entry next.
fn next_step(entry: &Value) -> String {
    match (text(&entry["state"]), entry["next_at"].as_i64()) {
        ("held", _) => "held".to_owned(),
        ("cancelled", _) => "cancelled".to_owned(),
        (_, Some(at)) => format!("next attempt {}", time(at)),
        (_, None) => "not sent now, see outbound.mode".to_owned(),
    }
}

/// The lines of `queue show`.
fn details(entry: &Value) -> Vec<String> {
    let seconds = |name: &str| time(entry[name].as_i64().unwrap_or_default());
    let mut lines = vec![
        format!("entry     {}", text(&entry["id"])),
        format!("message   {}", text(&entry["message"])),
        format!("from      {}", sender(entry)),
    ];
    lines.extend(list(&entry["recipients"]).iter().map(|to| {
        let reply = to["reply"].as_str();
        let reply = reply.map_or_else(String::new, |reply| format!(": {reply}"));
        let (address, state) = (text(&to["address"]), text(&to["state"]));
        format!("to        {address}, {state}{reply}")
    }));
    let waits_for = entry["waits_for"].as_str();
    let waits_for = waits_for.map_or_else(String::new, |reason| format!(": {reason}"));
    lines.extend([
        format!(
            "size      {}",
            size(entry["size"].as_u64().unwrap_or_default())
        ),
        format!("accepted  {}", seconds("accepted_at")),
        format!("now       {}{waits_for}", next_step(entry)),
        format!("expires   {}", seconds("expires_at")),
        format!("attempts  {}", entry["attempts"]),
    ]);
    lines.extend(list(&entry["history"]).iter().map(|attempt| {
        let at = time(attempt["at"].as_i64().unwrap_or_default());
        let server = attempt["server"].as_str();
        let server = server.map_or_else(String::new, |server| format!("{server}: "));
        format!("{at}  {server}{}", text(&attempt["reply"]))
    }));
    lines
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// A time in seconds since 1970, in UTC.
fn time(seconds: i64) -> String {
    let time = jiff::Timestamp::from_second(seconds).unwrap_or_default();
    time.strftime("%Y-%m-%d %H:%M:%S").to_string()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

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
        });
        let expected = "\
to                      waiting    < 1 h    < 4 h    < 1 d    older   now
l.google.com                 41       41        0        0        0   6 connections
protection.outlook.com      512      512        0        0        0   paused until 22:13 UTC: busy
example.net                   3        1        0        0        2   next attempt 22:13 UTC
example.org                   0        0        0        0        0   paused by an administrator
held                          1        0        0        0        1";
        assert_eq!(table(&rows(&queue)).join("\n"), expected);
    }

    #[test]
    fn nodes_that_do_not_report_their_mail_are_mentioned() {
        let said = |nodes: u64| missing_nodes_remark(&json!({ "missing_nodes": nodes }));
        assert_eq!(said(0), None);
        let expected = "without the mail of 1 node: no report in the last minutes";
        assert_eq!(said(1).as_deref(), Some(expected));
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
            details(&entry),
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
