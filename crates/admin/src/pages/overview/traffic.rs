//! The traffic of all nodes as charts, and rejected mail by reason.

use std::fmt::Write as _;

use axum::Json;
use axum::extract::Query;
use maud::{Markup, html};

use crate::api::messages;
use crate::api::traffic::{self, Period, TrafficBar, TrafficHistory, TrafficQuery};
use crate::pages::frame::{PageUser, query, read_word};
use crate::pages::messages::reason_words;
use crate::pages::parts::{
    Column, ListQuery, Table, clock_time, gauge, link_if, number, section, short_day, word,
};

/// Each period with its name, the unit of a bar, and its value for the list of messages.
const PERIODS: [(Period, &str, &str, &str); 4] = [
    (Period::Hour, "Hour", "/min", "hour"),
    (Period::Day, "Day", " in 15 min", ""),
    (Period::Week, "Week", " in 2 h", "week"),
    (Period::Month, "Month", "/day", "all"),
];

/// The name, the class and the value of a row.
type Track = (&'static str, &'static str, fn(&TrafficBar) -> u64);

const TRACKS: [Track; 8] = [
    ("Received", "received", |bar| bar.received),
    ("Of these marked", "marked", |bar| bar.marked),
    ("Rejected", "rejected", |bar| bar.rejected),
    ("Sent", "sent", |bar| bar.sent),
    ("Failed", "rejected", |bar| bar.failed),
    ("POP3 fetches", "fetched", |bar| bar.fetched),
    ("IMAP fetches", "imap", |bar| bar.fetched_by_imap),
    ("Failed logins", "failed", |bar| bar.failed_logins),
];

/// The height of a row, in the units of its drawing. A bar is 8 wide, with a gap of 2.
const HEIGHT: u64 = 48;

pub(super) async fn charts(user: &PageUser, list: &ListQuery) -> Markup {
    let period = read_word("period", list.text("period")).unwrap_or(Period::Day);
    let wanted = Query(TrafficQuery {
        period: Some(period),
    });
    let history = match user.get(&traffic::SHOW, [], &wanted).await {
        Ok(Json(shown)) => shown.history,
        Err(problem) => return section("Traffic", Err(problem)),
    };
    let named = PERIODS.iter().find(|(one, ..)| *one == period);
    let (Some(history), Some((_, _, bar, of_messages))) = (history, named) else {
        return Markup::default();
    };
    let at = |period: Period, again| query("/", &[("period", &word(period)), ("again", again)]);
    html! {
        section {
            div.head {
                h2 { "Traffic" }
                nav.ranges aria-label="Period" {
                    @for (one, name, ..) in PERIODS {
                        a href=(at(one, "")) aria-current=[(one == period).then_some("true")] {
                            (name)
                        }
                    }
                }
                p.links {
                    span.quiet { "At " (clock_time(user.now())) }
                    @if list.fields.is_set("again") {
                        a href=(at(period, "")) data-refresh=(at(period, "yes")) {
                            "Stop refreshing"
                        }
                    } @else {
                        a href=(at(period, "")) { "Refresh" }
                        a href=(at(period, "yes")) data-with-script hidden {
                            "Refresh every minute"
                        }
                    }
                }
            }
            ul.tracks { @for one in TRACKS { (track(one, &history, bar)) } }
            (axis(&history))
        }
        (reasons(user, &history, of_messages))
    }
}

fn track((name, class, value): Track, history: &TrafficHistory, bar: &str) -> Markup {
    let values: Vec<_> = history.bars.iter().map(value).collect();
    let (total, top) = (
        value(&history.total),
        values.iter().copied().max().unwrap_or(0),
    );
    let mut shape = String::new();
    for (place, value) in values.iter().enumerate().filter(|(_, value)| **value > 0) {
        let height = value.saturating_mul(HEIGHT).div_ceil(top).max(2);
        // Writing to a text cannot fail.
        let _ = write!(shape, "M{place}1 {HEIGHT}v-{height}h8V{HEIGHT}z");
    }
    html! {
        // A server that marks nothing, or serves no IMAP, needs no row for it.
        @if !matches!(class, "marked" | "imap") || total > 0 {
            li.(class) {
                span { span.key {} (name) }
                strong { (number(total)) }
                svg viewBox={ "0 0 " (values.len()) "0 " (HEIGHT) } preserveAspectRatio="none"
                    aria-hidden="true" { path d=(shape) {} }
                span.top { @if top > 0 { span.unseen { "peak " } (number(top)) (bar) } }
            }
        }
    }
}

fn axis(history: &TrafficHistory) -> Markup {
    let length = history
        .bar_seconds
        .saturating_mul(history.bars.len().try_into().unwrap_or(0));
    let label = if matches!(history.period, Period::Hour | Period::Day) {
        clock_time
    } else {
        short_day
    };
    html! {
        p.axis aria-hidden="true" {
            @for quarter in 0..4 {
                span { (label(history.from.saturating_add(length.saturating_mul(quarter) / 4))) }
            }
            span { "now" }
        }
    }
}

fn reasons(user: &PageUser, history: &TrafficHistory, period: &str) -> Markup {
    let mut all: Vec<_> = history
        .rejected_by_reason
        .iter()
        .filter(|(_, count)| **count > 0)
        .collect();
    all.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
    let columns = [
        Column::text("Reason"),
        Column::number("Count"),
        Column::short("Share"),
    ];
    let mut table = Table::new("Rejected mail by reason, the most frequent first", columns);
    let total = history.total.rejected;
    for (rule, count) in &all {
        let list = query("/messages", &[("period", period), ("rule", rule)]);
        let percent = count.saturating_mul(100).checked_div(total).unwrap_or(0);
        let share = html! { (gauge(**count, total, "")) (percent) " %" };
        table.row([
            &link_if(user.may(&messages::SEARCH), &list, reason_words(rule)),
            &number(**count),
            &share,
        ]);
    }
    html! { @if !all.is_empty() { (section("Rejected mail by reason", Ok(html! { (table) }))) } }
}
