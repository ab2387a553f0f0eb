//! `retention`, and the options with which `domain set` and `account set` change retention rules.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::retention::{CONFIRM_CLOCK, LIST_DUE, RequestedRetention, SHOW_CLOCK};
use cassmail_admin::api::{Endpoint, PathVariable, RequestedBound, effects};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use serde_json::Value;

use super::api::{call, each, text};
use super::confirm::confirm_effects;
use super::server::moment;
use super::sizes::parse_size;
use crate::cli::RetentionArgs;

/// The request that changes a rule.
fn change(retention: &RetentionArgs) -> Outcome<Json<RequestedRetention>> {
    let size = retention.size.as_deref();
    let size = size
        .map(|size| parse_size("--keep-size", size))
        .transpose()?;
    Ok(Json(RequestedRetention {
        days: retention.days.clone().map(RequestedBound),
        messages: retention.messages.clone().map(RequestedBound),
        octets: size.map(RequestedBound),
    }))
}

/// The rule of a domain or an account, as a listing shows it.
pub(crate) fn note(of: &Value) -> String {
    let rule = &of["retention"];
    let bounds = [
        ("days", "keep-days"),
        ("messages", "keep-messages"),
        ("octets", "keep-octets"),
    ];
    let shown = bounds.iter().filter_map(|(key, name)| {
        let number = rule[key].as_u64()?;
        let number = match number {
            0 => "none".to_owned(),
            number => number.to_string(),
        };
        Some(format!("\t{name} {number}"))
    });
    shown.collect()
}

/// Changes the rule of a domain or an account. Prints it, and says so if the server ignores it.
pub(super) async fn set<At: PathVariable, Out>(
    client: &Client,
    change_rule: &Endpoint<At, Json<RequestedRetention>, ()>,
    show: &Endpoint<At, (), Out>,
    name: &str,
    retention: &RetentionArgs,
) -> Outcome {
    let change = change(retention)?;
    if name.contains('@') {
        confirm_effects(call(
            client,
            &effects::OF_ACCOUNT_RETENTION,
            [name],
            &change,
        ))
        .await?;
    } else {
        confirm_effects(call(client, &effects::OF_DOMAIN_RETENTION, [name], &change)).await?;
    }
    call(client, change_rule, [name], &change).await?;
    // The rule is set; without an answer there is nothing to warn of.
    if let Ok(shown) = call(client, show, [name], &()).await {
        let rule = in_words(&shown["retention"]);
        print::remark(format!("retention of {name}: {rule}"));
        let rule = shown["retention"].as_object().into_iter().flatten();
        if rule
            .filter_map(|(_, bound)| bound.as_u64())
            .any(|bound| bound > 0)
        {
            warn_of_mode(&shown["retention_mode"]);
        }
    }
    Ok(())
}

/// All three limits of a rule, with the words of their options.
fn in_words(rule: &Value) -> String {
    let limit = |key: &str, shown: fn(u64) -> String| match rule[key].as_u64() {
        None => "default".to_owned(),
        Some(0) => "none".to_owned(),
        Some(maximum) => shown(maximum),
    };
    format!(
        "keep-days {}, keep-messages {}, keep-size {}",
        limit("days", |maximum| maximum.to_string()),
        limit("messages", |maximum| maximum.to_string()),
        limit("octets", super::sizes::size)
    )
}

fn warn_of_mode(mode: &Value) {
    let does = match text(mode) {
        "off" => "is off",
        "observe" => "only logs what it would remove",
        _ => return,
    };
    print::remark(format!(
        "retention {does} on this server (retention.mode), so these limits remove no mail"
    ));
}

/// Prints how many messages retention would remove, for each account and in total.
pub(crate) async fn show(client: &Client, domain: Option<String>, all: bool) -> Outcome {
    let (mut accounts, mut messages) = (0_u64, 0_u64);
    let mut mode = Value::Null;
    each(client, &LIST_DUE, domain, |line| {
        mode = line["retention_mode"].clone();
        let due = line["due"].as_u64().unwrap_or_default();
        accounts += u64::from(due > 0);
        messages += due;
        if due > 0 || all {
            let there = line["messages"].as_u64().unwrap_or_default();
            print::data(format!("{}\t{due} of {there} due", text(&line["address"])));
        }
    })
    .await?;
    print::remark(format!(
        "{} of {} due for removal",
        print::count(messages, "message", "messages"),
        print::count(accounts, "account", "accounts")
    ));
    if messages > 0 {
        warn_of_mode(&mode);
    }
    // A running server of an older version does not have this path.
    if let Ok(clock) = call(client, &SHOW_CLOCK, [], &()).await {
        warn_of_clock(&clock);
    }
    Ok(())
}

fn warn_of_clock(clock: &Value) {
    if clock["is_believed"] != false {
        return;
    }
    print::remark(format!(
        "retention is paused: the clock says {} UTC, but the store expects {} UTC; correct the \
         clock, or confirm that it is right: cassmail retention --confirm-clock",
        moment(&clock["clock"]),
        moment(&clock["known"])
    ));
}

/// Confirms that the clock of the server is right.
pub(crate) async fn confirm_clock(client: &Client) -> Outcome {
    let clock = call(client, &CONFIRM_CLOCK, [], &()).await?;
    let time = moment(&clock["clock"]);
    print::remark(format!("clock confirmed: {time} UTC"));
    Ok(())
}
