//! `message trace`: shows the stored history of messages, event by event.

use std::net::IpAddr;

use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::messages::{self, TraceEventInfo, TracePage, TraceQuery};
use cassmail_mail::EntryId;
use cassmail_mail::MessageId;
use cassmail_net::ProcessClock;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use jiff::{Span, Timestamp};

use super::api::{ApiAnswer, call};
use super::output::{moment, prefixed};
use crate::cli::TraceArgs;

/// What to search for.
enum TraceSubject {
    /// One message, by its ID.
    Id(MessageId),
    /// All events that match.
    Matching(Box<TraceQuery>),
}

/// Shows the history of the messages that match.
pub(crate) async fn trace(client: &Client, asked: &TraceArgs) -> Outcome {
    match subject(asked)? {
        TraceSubject::Id(id) => show_message(client, id, asked).await,
        TraceSubject::Matching(query) => show_matching(client, *query, asked).await,
    }
}

fn subject(asked: &TraceArgs) -> Outcome<TraceSubject> {
    let mut query = TraceQuery {
        from: seconds("from", asked.from.as_deref())?,
        until: seconds("until", asked.until.as_deref())?,
        source: asked.source.clone(),
        event: asked.event.clone(),
        rule: asked.rule.clone(),
        marked: asked.marked.then_some(true),
        wide: asked.wide.then_some(true),
        ..TraceQuery::default()
    };
    let is_narrowed = query.from.is_some() || query.until.is_some() || query.source.is_some();
    let Some(text) = asked.what.as_deref().map(str::trim) else {
        return Ok(TraceSubject::Matching(Box::new(query)));
    };
    let is_filtered = query.event.is_some() || query.rule.is_some() || asked.marked;
    let of_entry = text.parse().map(|entry: EntryId| entry.message);
    match of_entry.or_else(|_| text.parse::<MessageId>()) {
        Ok(id) if is_filtered => {
            let text = format!(
                "{id} is a message ID: --event, --rule and --marked cannot be used with it"
            );
            return Err(Failure::usage(text));
        }
        Ok(id) if is_narrowed => {
            let text = format!(
                "{id} is a message ID: --from, --until and --source cannot be used with it"
            );
            return Err(Failure::usage(text));
        }
        Ok(id) => return Ok(TraceSubject::Id(id)),
        Err(_) if text.starts_with('<') => query.message_id = Some(text.to_owned()),
        Err(_) if text.starts_with('@') => query.domain = text.get(1..).map(str::to_owned),
        Err(_) if text.contains('@') => query.address = Some(text.to_owned()),
        Err(_) if text.parse::<IpAddr>().is_ok() && query.source.is_none() => {
            query.source = Some(text.to_owned());
        }
        Err(_) if text.contains('.') => query.domain = Some(text.to_owned()),
        Err(_) => {
            let text = format!(
                "expected a message ID (26 letters and digits), an address, a domain, or a \
                 Message-ID header in angle brackets, got {text:?}"
            );
            return Err(Failure::usage(text));
        }
    }
    Ok(TraceSubject::Matching(Box::new(query)))
}

/// The time of the option `name`, in seconds since 1970.
pub(super) fn seconds(name: &str, text: Option<&str>) -> Outcome<Option<u64>> {
    let now = i64::try_from(ProcessClock::system().wall_micros()).unwrap_or(i64::MAX);
    let now = Timestamp::from_microsecond(now).unwrap_or_default();
    let time = text.map(|text| parse_time(name, text, now)).transpose()?;
    Ok(time.map(|at| u64::try_from(at.as_second()).unwrap_or_default()))
}

/// Parses a day, a time in UTC, or how long ago it was, such as `2h`.
fn parse_time(name: &str, text: &str, now: Timestamp) -> Outcome<Timestamp> {
    let ago = || {
        let ago = Span::new().try_minutes(minutes(text)?).ok()?;
        now.checked_sub(ago).ok()
    };
    let day = || format!("{text}T00:00:00Z").parse().ok();
    let found = ago().or_else(|| text.parse().ok()).or_else(day);
    found.ok_or_else(|| {
        let text = format!(
            "--{name}: expected a date such as 2026-11-27, a time such as 2026-11-27T08:00:00Z, or \
             an age such as 90m, 2h or 3d, got {text:?}"
        );
        Failure::usage(text)
    })
}

/// Reads an age such as `90m`, `2h` or `3d`, in minutes.
pub(super) fn minutes(text: &str) -> Option<i64> {
    let unit = text.chars().last()?;
    let number: i64 = text.strip_suffix(unit)?.parse().ok()?;
    match unit {
        'm' => Some(number),
        'h' => number.checked_mul(60),
        'd' => number.checked_mul(24 * 60),
        _ => None,
    }
}

async fn show_message(client: &Client, id: MessageId, asked: &TraceArgs) -> Outcome {
    let message = call(client, &messages::SHOW, [&id.to_string()], &()).await?;
    if asked.json {
        print::data(&message.json);
        return Ok(());
    }
    print::data(format!("message {id}"));
    for event in &message.events {
        show(event, Naming::Not);
    }
    for place in &message.places {
        let whose = place.address.as_ref().unwrap_or(&place.account);
        let is = if place.is_there { "is" } else { "is not" };
        let detail = if place.in_trash {
            ", but in its trash"
        } else if place.filed {
            ", in a folder"
        } else {
            ""
        };
        print::data(format!("now {is} in the mailbox of {whose}{detail}"));
    }
    Ok(())
}

async fn show_matching(client: &Client, query: TraceQuery, asked: &TraceArgs) -> Outcome {
    let mut query = Query(query);
    let mut page = search(client, &mut query, asked).await?;
    // A Message-ID without its brackets looks like an address.
    if page.events.is_empty() && query.address.is_some() {
        query.message_id = query.address.take();
        page = search(client, &mut query, asked).await?;
    }
    if asked.json {
        print::data(&page.json);
        return Ok(());
    }
    let events = page.events.as_slice();
    for event in events.iter().rev() {
        show(event, Naming::All);
    }
    match events {
        [] => print::remark("no events found in the trace that is still kept"),
        _ if page.next.is_some() => print::remark(
            "there are older events; raise --limit, or narrow the search with --from and --until",
        ),
        _ => {}
    }
    Ok(())
}

/// Requests as many pages as the limit needs, and returns them as one.
async fn search(
    client: &Client,
    query: &mut Query<TraceQuery>,
    asked: &TraceArgs,
) -> Outcome<ApiAnswer<TracePage>> {
    let limit = asked.limit.get() as usize;
    let mut events = Vec::new();
    query.after = None;
    loop {
        query.limit = Some(limit - events.len());
        let mut page = call(client, &messages::SEARCH, [], query).await?;
        events.extend(page.items::<TraceEventInfo>()?);
        query.after.clone_from(&page.next);
        if events.len() >= limit || query.after.is_none() {
            page.set_json("events", &events);
            return ApiAnswer::read(page.json);
        }
    }
}

/// Whether each event is printed with the ID of its message.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Naming {
    All,
    Not,
}

fn show(event: &TraceEventInfo, naming: Naming) {
    print::data(lines(event, naming).join("\n                         "));
}

/// The lines that describe an event. The first begins with the time.
fn lines(event: &TraceEventInfo, naming: Naming) -> Vec<String> {
    let time = time(event.at);
    let word = event.what.as_str();
    let user = event.user.as_deref().unwrap_or_default();
    let mut lines = match word {
        "accepted" => accepted(event),
        "refused" => refusal(event),
        "retrieved" => {
            let size = event.size.unwrap_or_default();
            vec![format!("by {user}, {size} bytes")]
        }
        "sent" | "deferred" | "failed" | "notified" => delivery(event),
        "moved" => {
            let user = event.user.as_deref().unwrap_or_default();
            vec![format!("by its owner, within the mailbox of {user}")]
        }
        "imported" => {
            let count = event.count.unwrap_or_default();
            let messages = print::count(count, "message", "messages");
            vec![format!("{messages} of another server for {user}")]
        }
        _ => removal(event, naming),
    };
    lines.extend_from_slice(&event.checks);
    lines.push(origin(event));
    if let (Naming::All, [id]) = (naming, &event.messages[..]) {
        lines.push(format!("message {id}"));
    }
    if let Some(first) = lines.first_mut() {
        *first = format!("{time}  {word:<9} {first}");
    }
    lines
}

fn accepted(event: &TraceEventInfo) -> Vec<String> {
    let size = event.size.unwrap_or_default();
    let from = event.from.as_deref().unwrap_or_default();
    let mut lines = vec![format!("from <{from}>, {size} bytes")];
    let author = event
        .author
        .as_deref()
        .filter(|author| event.from.as_deref() != Some(author));
    lines.extend(author.map(|author| format!("author <{author}>")));
    if let Some(id) = &event.message_id {
        lines.push(format!("Message-ID <{id}>"));
    }
    lines.extend(event.recipients.iter().map(|to| {
        let named = &to.address;
        let line = match &to.accounts[..] {
            [] => format!("to <{named}> -> other servers"),
            [only] if only == named => format!("to <{named}>"),
            _ => format!("to <{named}> -> {}", to.accounts.join(" ")),
        };
        let copies = to.copies.iter();
        copies.fold(line, |line, to| format!("{line}, copy to {to}"))
    }));
    lines
}

fn refusal(event: &TraceEventInfo) -> Vec<String> {
    let about = prefixed(" ", event.about.as_ref());
    let [command, reply, rule] =
        [&event.command, &event.reply, &event.rule].map(|text| text.as_deref().unwrap_or_default());
    let mut lines = vec![format!("{command}{about}: {reply}"), format!("rule {rule}")];
    if let Some(from) = &event.from {
        lines.push(format!("from <{from}>"));
    }
    lines.extend(
        event
            .recipients
            .iter()
            .map(|to| format!("also to <{}>", to.address)),
    );
    lines
}

/// An attempt to send a message to another server, or the report to its sender.
fn delivery(event: &TraceEventInfo) -> Vec<String> {
    let recipients = event.recipients.iter();
    let recipients: Vec<_> = recipients.map(|to| format!("<{}>", to.address)).collect();
    let recipients = recipients.join(" ");
    let from = event.from.as_deref().unwrap_or_default();
    let mut lines = match &event.reply {
        Some(reply) => vec![format!("to {recipients}: {reply}")],
        None if event.vacation => {
            vec![format!("<{from}> got a vacation reply from {recipients}")]
        }
        None => vec![format!("<{from}> got a report about {recipients}")],
    };
    if let Some(server) = &event.server {
        lines.push(format!("server {server}"));
    }
    if let Some(next) = event.next_at {
        lines.push(format!("next attempt {}", time(next)));
    }
    lines
}

fn removal(event: &TraceEventInfo, naming: Naming) -> Vec<String> {
    let by = match event.by.as_deref().unwrap_or_default() {
        "retention" => "by retention",
        "administrator" => "by an administrator",
        _ => "by its owner",
    };
    let messages = &event.messages;
    let count = match (naming, messages.len()) {
        (Naming::Not, _) | (_, 1) => String::new(),
        (Naming::All, count) => format!("{count} messages "),
    };
    let user = event.user.as_deref().unwrap_or_default();
    vec![format!("{count}{by}, from the mailbox of {user}")]
}

/// The node, the session, and how the peer was connected.
fn origin(event: &TraceEventInfo) -> String {
    let node = &event.node;
    let (Some(source), Some(session)) = (event.source.as_deref(), event.session.as_deref()) else {
        return format!("at {node}");
    };
    let way = [&event.helo, &event.with, &event.tls].map(Option::as_deref);
    let way: Vec<_> = way.into_iter().flatten().collect();
    let way = if way.is_empty() {
        String::new()
    } else {
        format!(" ({})", way.join(", "))
    };
    let user = match (event.what.as_str(), event.user.as_deref()) {
        ("accepted" | "refused", Some(user)) => format!(", logged in as {user}"),
        _ => String::new(),
    };
    format!("at {node}, session {session}, from {source}{way}{user}")
}

/// A time in microseconds since 1970, to the millisecond, in UTC.
fn time(micros: u64) -> String {
    format!("{}.{:03}", moment(micros / 1_000_000), micros / 1000 % 1000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::api::parse;

    fn read(text: &str) -> Option<String> {
        let now: Timestamp = "2026-11-27T08:00:00Z".parse().unwrap();
        let read = parse_time("from", text, now).ok()?;
        Some(read.to_string())
    }

    #[test]
    fn trace_times_are_days_timestamps_or_durations() {
        for (text, expected) in [
            ("2026-11-26", "2026-11-26T00:00:00Z"),
            ("2026-11-26T10:00:00+02:00", "2026-11-26T08:00:00Z"),
            ("90m", "2026-11-27T06:30:00Z"),
            ("2h", "2026-11-27T06:00:00Z"),
            ("3d", "2026-11-24T08:00:00Z"),
        ] {
            assert_eq!(read(text).as_deref(), Some(expected), "{text}");
        }
        for wrong in [
            "",
            "d",
            "3w",
            "yesterday",
            "2026-13-01",
            "99999999999999999999d",
        ] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
        assert_eq!(seconds("from", Some("1970-01-02")).unwrap(), Some(86400));
    }

    #[test]
    fn an_attempt_is_shown_with_server_reply_and_next_time() {
        let event = serde_json::json!({
            "id": "1", "at": 1_700_000_000_123_456_i64, "event": "deferred", "node": "mx.example",
            "messages": ["0abc"], "from": "bob@here.example",
            "recipients": [{"address": "a@far.example"}, {"address": "b@far.example"}],
            "server": "mx.far.example [192.0.2.1]", "reply": "450 4.2.0 Greylisted",
            "next_at": 1_700_000_300_000_000_i64,
        });
        assert_eq!(
            lines(&parse(&event).unwrap(), Naming::Not),
            [
                "2023-11-14 22:13:20.123  deferred  to <a@far.example> <b@far.example>: 450 4.2.0 \
                 Greylisted",
                "server mx.far.example [192.0.2.1]",
                "next attempt 2023-11-14 22:18:20.000",
                "at mx.example",
            ]
        );
    }

    #[test]
    fn a_refusal_is_shown_with_reply_and_rule() {
        let event = serde_json::json!({
            "id": "1", "at": 1_700_000_000_123_456_i64, "event": "refused", "node": "mx.example",
            "session": "0000002a", "source": "192.0.2.7", "command": "RCPT",
            "about": "<unknown@here.example>", "rule": "unknown-recipient",
            "reply": "550 5.1.1 Recipient address rejected: User unknown",
            "from": "a@far.example", "messages": ["0abc"],
        });
        assert_eq!(
            lines(&parse(&event).unwrap(), Naming::All),
            [
                "2023-11-14 22:13:20.123  refused   RCPT <unknown@here.example>: 550 5.1.1 \
                 Recipient address rejected: User unknown",
                "rule unknown-recipient",
                "from <a@far.example>",
                "at mx.example, session 0000002a, from 192.0.2.7",
                "message 0abc",
            ]
        );
    }
}
