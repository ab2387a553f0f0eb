//! `domain quota`, `account quota`: show and change limits, and show usage.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::RequestedBound;
use cassmail_admin::api::quota::{
    RequestedQuota, SET_OF_ACCOUNT, SET_OF_DOMAIN, SHOW_OF_ACCOUNT, SHOW_OF_DOMAIN,
};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use serde_json::Value;

use super::api::call;
use super::sizes::{parse_size, size};
use crate::cli::{AccountQuotaCommand, DomainQuotaCommand, QuotaArgs};

/// Runs a `domain quota` command.
pub(crate) async fn of_domain(client: &Client, command: DomainQuotaCommand) -> Outcome {
    match command {
        DomainQuotaCommand::Show { name, json } => {
            let quota = call(client, &SHOW_OF_DOMAIN, [&name], &()).await?;
            if json {
                print::data(&quota);
                return Ok(());
            }
            for line in limits(&quota["limits"]) {
                print::data(line);
            }
        }
        DomainQuotaCommand::Set { name, quota } => {
            call(client, &SET_OF_DOMAIN, [&name], &change(&quota)?).await?;
            print_result(&name, &call(client, &SHOW_OF_DOMAIN, [&name], &()).await?);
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
                print::data(&quota);
                return Ok(());
            }
            for line in bars(&quota) {
                print::data(line);
            }
            print::data(format!("origin      {}", origin(&quota)));
        }
        AccountQuotaCommand::Set { address, quota } => {
            call(client, &SET_OF_ACCOUNT, [&address], &change(&quota)?).await?;
            let account = call(client, &SHOW_OF_ACCOUNT, [&address], &()).await?;
            print_result(&address, &account);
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
fn print_result(name: &str, shown: &Value) {
    let limit = |key: &str| shown["limits"][key].as_u64();
    let messages = limit("messages").map(|maximum| print::count(maximum, "message", "messages"));
    print::remark(format!(
        "quota of {name}: {}, {}",
        limit("octets").map_or_else(|| "any size".to_owned(), size),
        messages.as_deref().unwrap_or("any number of messages")
    ));
}

/// Where the limits in force come from.
fn origin(quota: &Value) -> &'static str {
    match (quota["own"].is_object(), quota["domain"].is_object()) {
        (true, true) => "account and domain",
        (true, false) => "account",
        (false, true) => "domain",
        (false, false) => "configuration",
    }
}

fn limits(limits: &Value) -> [String; 2] {
    let limit = |key, shown: fn(u64) -> String| match limits[key].as_u64() {
        None => "no limit".to_owned(),
        Some(maximum) => shown(maximum),
    };
    [
        format!(
            "messages    {}",
            limit("messages", |maximum| maximum.to_string())
        ),
        format!("size        {}", limit("octets", size)),
    ]
}

/// Usage and limits of a mailbox, with a bar for each limit.
pub(super) fn bars(quota: &Value) -> Vec<String> {
    let line = |name: &str, key: &str, shown: fn(u64) -> String| {
        let used = quota["used"][key].as_u64().unwrap_or_default();
        match quota["limits"][key].as_u64() {
            None => format!("{name:<12}{}, no limit", shown(used)),
            Some(maximum) => format!(
                "{name:<12}{} of {} {}",
                shown(used),
                shown(maximum),
                bar(used, maximum)
            ),
        }
    };
    let mut lines = vec![
        line("messages", "messages", |number| number.to_string()),
        line("size", "octets", size),
    ];
    lines.extend(match quota["fullness"].as_str() {
        Some("nearly_full") => Some("nearly full: at least 90 % used".to_owned()),
        Some("full") => Some("full: new mail is refused until messages are removed".to_owned()),
        _ => None,
    });
    lines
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
pub(super) fn note(of: &Value) -> String {
    let rule = &of["quota"];
    let shown = |key: &str, name: &str, text: fn(u64) -> String| match rule[key].as_u64() {
        None => String::new(),
        Some(0) => format!("\t{name} none"),
        Some(maximum) => format!("\t{name} {}", text(maximum)),
    };
    let messages = shown("messages", "quota-messages", |maximum| maximum.to_string());
    messages + &shown("octets", "quota-size", size)
}

/// Number and size of messages.
pub(super) fn used(usage: &Value) -> String {
    let number = |key: &str| usage[key].as_u64().unwrap_or_default();
    let messages = print::count(number("messages"), "message", "messages");
    format!("{messages}, {}", size(number("octets")))
}

/// How full an account's mailbox is, as a listing shows it.
pub(super) fn fill(account: &Value) -> String {
    let limits = &account["limits"];
    if limits.is_null() && account["used"].is_object() {
        return format!("\t{}", used(&account["used"]));
    }
    let one = |key: &str, text: fn(u64) -> String, unit: &str| {
        let maximum = text(limits[key].as_u64()?);
        let used = account["used"][key].as_u64().map(text);
        let used = used.unwrap_or_else(|| "?".to_owned());
        Some(format!("{used} of {maximum}{unit}"))
    };
    let messages = one("messages", |number| number.to_string(), " messages");
    let octets = one("octets", size, "");
    let used: Vec<_> = messages.into_iter().chain(octets).collect();
    let mark = match account["fullness"].as_str() {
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
        let account = json!({
            "limits": { "messages": 10, "octets": 1024 },
            "used": { "messages": 9, "octets": 512 },
            "fullness": "nearly_full",
        });
        let shown = "\t9 of 10 messages, 512 bytes of 1 KiB\tnearly full";
        assert_eq!(fill(&account), shown);
        assert_eq!(fill(&json!({ "address": "a@b.example" })), "");
        let unknown = json!({ "limits": { "octets": 1024 }, "fullness": "ample" });
        assert_eq!(fill(&unknown), "\t? of 1 KiB");
        let rule = json!({ "quota": { "messages": 0, "octets": 2048 } });
        assert_eq!(note(&rule), "\tquota-messages none\tquota-size 2 KiB");
    }
}
