//! `domain quota`, `account quota`: show and change limits, and show usage.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::RequestedBound;
use cassmail_admin::api::accounts::AccountInfo;
use cassmail_admin::api::quota::{
    AccountQuotaInfo, LimitsInfo, QuotaInfo, RequestedQuota, SET_OF_ACCOUNT, SET_OF_DOMAIN,
    SHOW_OF_ACCOUNT, SHOW_OF_DOMAIN, UsageInfo,
};
use cassmail_server::exit::Outcome;
use cassmail_server::print;

use super::api::call;
use super::output::prefixed;
use super::sizes::{bound, number, parse_size, size};
use crate::cli::{AccountQuotaCommand, DomainQuotaCommand, QuotaArgs};

/// Runs a `domain quota` command.
pub(crate) async fn of_domain(client: &Client, command: DomainQuotaCommand) -> Outcome {
    match command {
        DomainQuotaCommand::Show { name, json } => {
            let quota = call(client, &SHOW_OF_DOMAIN, [&name], &()).await?;
            if json {
                print::data(&quota.json);
                return Ok(());
            }
            let messages = quota.limits.messages.map(number);
            for (name, limit) in [
                ("messages", messages),
                ("size", quota.limits.octets.map(size)),
            ] {
                let limit = limit.as_deref().unwrap_or("no limit");
                print::data(format!("{name:<12}{limit}"));
            }
        }
        DomainQuotaCommand::Set { name, quota } => {
            call(client, &SET_OF_DOMAIN, [&name], &change(&quota)?).await?;
            let domain = call(client, &SHOW_OF_DOMAIN, [&name], &()).await?;
            print_result(&name, &domain.limits);
        }
    }
    Ok(())
}

/// Runs an `account quota` command.
pub(crate) async fn of_account(client: &Client, command: AccountQuotaCommand) -> Outcome {
    match command {
        AccountQuotaCommand::Show { address, json } => {
            let quota = call(client, &SHOW_OF_ACCOUNT, [&address], &()).await?;
            if json {
                print::data(&quota.json);
                return Ok(());
            }
            print_bars(&quota.used, Some(&quota.limits), Some(&quota.fullness));
            print::data(format!("origin      {}", origin(&quota)));
        }
        AccountQuotaCommand::Set { address, quota } => {
            call(client, &SET_OF_ACCOUNT, [&address], &change(&quota)?).await?;
            let account = call(client, &SHOW_OF_ACCOUNT, [&address], &()).await?;
            print_result(&address, &account.limits);
        }
    }
    Ok(())
}

/// The request that changes a quota.
pub(super) fn change(quota: &QuotaArgs) -> Outcome<Json<RequestedQuota>> {
    let size = quota.size.as_deref();
    let size = size.map(|size| parse_size("--size", size)).transpose()?;
    Ok(Json(RequestedQuota {
        messages: quota.messages.clone().map(RequestedBound),
        octets: size.map(RequestedBound),
    }))
}

/// Says which limits are in effect for a domain or an account after a change.
fn print_result(name: &str, limits: &LimitsInfo) {
    let messages = limits
        .messages
        .map(|maximum| print::count(maximum, "message", "messages"));
    print::remark(format!(
        "quota of {name}: {}, {}",
        limits.octets.map_or_else(|| "any size".to_owned(), size),
        messages.as_deref().unwrap_or("any number of messages")
    ));
}

/// Where the limits in force come from.
fn origin(quota: &AccountQuotaInfo) -> &'static str {
    match (quota.own.is_some(), quota.domain.is_some()) {
        (true, true) => "account and domain",
        (true, false) => "account",
        (false, true) => "domain",
        (false, false) => "configuration",
    }
}

/// Prints usage and limits of a mailbox, with a bar for each limit.
pub(super) fn print_bars(used: &UsageInfo, limits: Option<&LimitsInfo>, fullness: Option<&str>) {
    let line = |name: &str, used: u64, limit: Option<u64>, shown: fn(u64) -> String| {
        let limit = match limit {
            None => ", no limit".to_owned(),
            Some(maximum) => format!(" of {} {}", shown(maximum), bar(used, maximum)),
        };
        print::data(format!("{name:<12}{}{limit}", shown(used)));
    };
    let (messages, octets) = limits.map_or((None, None), |it| (it.messages, it.octets));
    line("messages", used.messages, messages, number);
    line("size", used.octets, octets, size);
    match fullness {
        Some("nearly_full") => print::data("nearly full: at least 90 % used"),
        Some("full") => print::data("full: new mail is refused until messages are removed"),
        _ => {}
    }
}

/// A bar with 20 steps, and the usage in percent.
fn bar(used: u64, maximum: u64) -> String {
    const BAR_WIDTH: u64 = 20;
    let part = |of: u64| {
        let part = u128::from(used) * u128::from(of) / u128::from(maximum.max(1));
        u64::try_from(part).unwrap_or(u64::MAX)
    };
    let marks = usize::try_from(part(BAR_WIDTH).min(BAR_WIDTH)).unwrap_or_default();
    format!("[{:-<20}] {} %", "#".repeat(marks), part(100))
}

/// The quota of a domain, as a listing shows it.
pub(super) fn note(rule: Option<&QuotaInfo>) -> String {
    let Some(rule) = rule else {
        return String::new();
    };
    prefixed("\tquota-messages ", bound(rule.messages, number))
        + &prefixed("\tquota-size ", bound(rule.octets, size))
}

/// Number and size of messages.
pub(super) fn used(usage: &UsageInfo) -> String {
    let messages = print::count(usage.messages, "message", "messages");
    format!("{messages}, {}", size(usage.octets))
}

/// How full an account's mailbox is, as a listing shows it.
pub(super) fn fill(account: &AccountInfo) -> String {
    let usage = account.used.as_ref();
    let Some(limits) = &account.limits else {
        return prefixed("\t", usage.map(used));
    };
    let one = |used: Option<u64>, limit: Option<u64>, shown: fn(u64) -> String| {
        let used = used.map_or_else(|| "?".to_owned(), shown);
        Some(format!("{used} of {}", shown(limit?)))
    };
    let messages = one(usage.map(|it| it.messages), limits.messages, number);
    let messages = messages.map(|text| text + " messages");
    let octets = one(usage.map(|it| it.octets), limits.octets, size);
    let used: Vec<_> = messages.into_iter().chain(octets).collect();
    let mark = match account.fullness.as_deref() {
        Some("nearly_full") => "\tnearly full",
        Some("full") => "\tfull",
        _ => "",
    };
    if used.is_empty() {
        return String::new();
    }
    format!("\t{}{mark}", used.join(", "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::commands::api::parse;

    #[test]
    fn a_usage_bar_is_never_longer_than_its_limit() {
        assert_eq!(bar(0, 10), "[--------------------] 0 %");
        assert_eq!(bar(5, 10), "[##########----------] 50 %");
        assert_eq!(bar(20, 10), "[####################] 200 %");
        assert_eq!(
            bar(u64::MAX, 1),
            format!("[{}] {} %", "#".repeat(20), u64::MAX)
        );
    }

    #[test]
    fn accounts_are_listed_with_usage_and_quota() {
        let mut account = parse(&json!({
            "address": "a@b.example", "state": "enabled",
            "limits": { "messages": 10, "octets": 1024 },
            "used": { "messages": 9, "octets": 512 },
            "fullness": "nearly_full",
        }))
        .unwrap();
        let shown = "\t9 of 10 messages, 512 bytes of 1 KiB\tnearly full";
        assert_eq!(fill(&account), shown);
        (account.limits, account.used, account.fullness) = (None, None, None);
        assert_eq!(fill(&account), "");
        account.limits = parse(&json!({ "octets": 1024 })).unwrap();
        assert_eq!(fill(&account), "\t? of 1 KiB");
        let rule = parse(&json!({ "messages": 0, "octets": 2048 })).unwrap();
        assert_eq!(note(Some(&rule)), "\tquota-messages none\tquota-size 2 KiB");
    }
}
