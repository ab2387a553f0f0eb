//! `retention`, and the options with which `domain set` and `account set` change retention rules.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::retention::{
    CONFIRM_CLOCK, ClockInfo, DueInfo, LIST_DUE, Mode, RequestedRetention, RetentionInfo,
    SET_OF_ACCOUNT, SET_OF_DOMAIN, SHOW_CLOCK,
};
use cassmail_admin::api::{RequestedBound, accounts, domains, effects};
use cassmail_server::exit::Outcome;
use cassmail_server::print;

use super::api::{ApiAnswer, call, each};
use super::confirm::confirm_effects;
use super::output::{moment, prefixed};
use super::sizes::{bound, number, parse_size, size};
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
pub(crate) fn note(rule: Option<&RetentionInfo>) -> String {
    let [days, messages, octets] = limits(rule).map(|limit| bound(limit, number));
    prefixed("\tkeep-days ", days)
        + &prefixed("\tkeep-messages ", messages)
        + &prefixed("\tkeep-octets ", octets)
}

/// The days, messages and bytes of a rule.
fn limits(rule: Option<&RetentionInfo>) -> [Option<u64>; 3] {
    rule.map_or([None; 3], |rule| [rule.days, rule.messages, rule.octets])
}

/// Changes the rule of a domain, and prints it if it can be read.
pub(super) async fn set_of_domain(client: &Client, name: &str, args: &RetentionArgs) -> Outcome {
    let new = change(args)?;
    let effects = call(client, &effects::OF_DOMAIN_RETENTION, [name], &new);
    confirm_effects(args.yes, effects).await?;
    call(client, &SET_OF_DOMAIN, [name], &new).await?;
    if let Ok(domain) = call(client, &domains::SHOW, [name], &()).await {
        print_rule(name, domain.retention.as_ref(), domain.retention_mode);
    }
    Ok(())
}

/// Changes the rule of an account, and prints it if it can be read.
pub(super) async fn set_of_account(client: &Client, name: &str, args: &RetentionArgs) -> Outcome {
    let new = change(args)?;
    let effects = call(client, &effects::OF_ACCOUNT_RETENTION, [name], &new);
    confirm_effects(args.yes, effects).await?;
    call(client, &SET_OF_ACCOUNT, [name], &new).await?;
    if let Ok(account) = call(client, &accounts::SHOW, [name], &()).await {
        print_rule(name, account.retention.as_ref(), account.retention_mode);
    }
    Ok(())
}

/// Prints all limits of a rule with the words of their options, and warns if the server ignores it.
fn print_rule(name: &str, rule: Option<&RetentionInfo>, mode: Mode) {
    let limits @ [days, messages, octets] = limits(rule);
    let text = |limit, shown: fn(u64) -> String| bound(limit, shown).unwrap_or("default".into());
    print::remark(format!(
        "retention of {name}: keep-days {}, keep-messages {}, keep-size {}",
        text(days, number),
        text(messages, number),
        text(octets, size)
    ));
    if limits.into_iter().flatten().any(|limit| limit > 0) {
        warn_of_mode(mode);
    }
}

fn warn_of_mode(mode: Mode) {
    let does = match mode {
        Mode::Off => "is off",
        Mode::Observe => "only logs what it would remove",
        Mode::Remove | Mode::Unknown => return,
    };
    print::remark(format!(
        "retention {does} on this server (retention.mode), so these limits remove no mail"
    ));
}

/// Prints how many messages retention would remove, for each account and in total.
pub(crate) async fn show(client: &Client, domain: Option<String>, all: bool) -> Outcome {
    let (mut accounts, mut messages) = (0, 0);
    let mut mode = Mode::Unknown;
    let count = |one: ApiAnswer<DueInfo>| {
        mode = one.retention_mode;
        let due = one.due;
        accounts += u64::from(due > 0);
        messages += due;
        if due > 0 || all {
            print::data(format!("{}\t{due} of {} due", one.address, one.messages));
        }
    };
    each(client, &LIST_DUE, domain, |one| &one.address, count).await?;
    print::remark(format!(
        "{} of {} due for removal",
        print::messages(messages),
        print::count(accounts, "account", "accounts")
    ));
    if messages > 0 {
        warn_of_mode(mode);
    }
    // A running server of an older version does not have this path.
    if let Ok(clock) = call(client, &SHOW_CLOCK, [], &()).await {
        warn_of_clock(&clock);
    }
    Ok(())
}

fn warn_of_clock(clock: &ClockInfo) {
    if clock.is_believed {
        return;
    }
    print::remark(format!(
        "retention is paused: the clock says {} UTC, but the store expects {} UTC; correct the \
         clock, or confirm that it is right: cassmail retention --confirm-clock",
        moment(clock.clock),
        moment(clock.known)
    ));
}

/// Confirms that the clock of the server is right.
pub(crate) async fn confirm_clock(client: &Client) -> Outcome {
    let clock = call(client, &CONFIRM_CLOCK, [], &()).await?;
    let time = moment(clock.clock);
    print::remark(format!("clock confirmed: {time} UTC"));
    Ok(())
}
