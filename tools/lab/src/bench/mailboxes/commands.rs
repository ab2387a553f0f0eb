//! Times the commands and pages that an administrator uses every day.

use std::time::Duration;

use anyhow::Result;
use xtask::command::say;

use super::provider::Provider;
use crate::bench::clock;
use crate::bench::http::{HttpApi, log_in};

/// What was done, and how long it took.
pub(super) type Timing = (&'static str, Duration);

const COMMANDS: [(&str, &str); 7] = [
    ("`domain show`, first count", "domain show example.org"),
    ("`domain show`", "domain show example.org"),
    ("`status`", "status"),
    ("`alias list`", "alias list"),
    (
        "`account add`",
        "account add new@example.org --password-stdin",
    ),
    (
        "`account rename`",
        "account rename user1@example.org renamed@example.org",
    ),
    ("`account remove`", "account remove user2@example.org --yes"),
];

const PAGES: [(&str, &str); 9] = [
    ("overview", "/"),
    ("list of domains", "/domains"),
    ("list of accounts", "/accounts"),
    ("list of aliases", "/aliases"),
    ("list of messages", "/messages"),
    ("queue", "/queue"),
    ("a domain", "/domains/example.org"),
    ("an account", "/accounts/user3@example.org"),
    ("a search", "/search?q=user9999"),
];

pub(super) fn time_with_server(provider: &Provider) -> Result<Vec<Timing>> {
    let mut timings = Vec::new();
    for (name, command) in COMMANDS {
        let words: Vec<_> = command.split(' ').collect();
        timings.push(time(name, || provider.run_with_password(&words))?);
    }

    let token = provider.run(&["token", "add", "bench"])?;
    let browser = log_in(&HttpApi {
        port: provider.admin_port,
        login: format!("Authorization: Bearer {}", token.trim_end()),
    })?;
    for (name, path) in PAGES {
        timings.push(time(name, || browser.get(path))?);
    }
    Ok(timings)
}

pub(super) fn time_without_server(provider: &Provider) -> Result<Vec<Timing>> {
    [
        "`status` without a server, first count",
        "`status` without a server",
    ]
    .into_iter()
    .map(|name| time(name, || provider.run(&["status"])))
    .collect()
}

fn time(name: &'static str, step: impl FnOnce() -> Result<String>) -> Result<Timing> {
    let begin = clock::now();
    step()?;
    let took = clock::now().duration_since(begin);
    say(&format!("{name}: {took:.2?}"));
    Ok((name, took))
}
