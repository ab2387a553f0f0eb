//! The web pages that are timed, as an administrator of the whole server loads them.

use anyhow::{Context as _, Result};
use serde_json::json;

use super::FullMailbox;
use super::http::{HttpApi, PageTimes};
use crate::bench::generator::PASSWORD;

/// Creates an administrator, and opens a session.
pub(super) fn log_in(api: &HttpApi) -> Result<HttpApi> {
    api.post(
        "/v1/administrators",
        &json!({ "name": "bench", "password": PASSWORD }),
    )?;
    let form = format!("name=bench&password={PASSWORD}");
    let answer = api.exchange(
        "POST",
        "/login",
        ("application/x-www-form-urlencoded", &form),
    )?;
    let cookie = answer
        .lines()
        .find_map(|line| line.strip_prefix("set-cookie: "));
    let cookie = cookie.and_then(|cookie| cookie.split(';').next());
    Ok(HttpApi {
        port: api.port,
        login: format!("Cookie: {}", cookie.context("the login gave no cookie")?),
    })
}

pub(super) fn time_pages(browser: &HttpApi, full: &FullMailbox) -> Result<Vec<PageTimes>> {
    let FullMailbox { address, message } = full;
    time(
        browser,
        &[
            ("web: overview", "/?period=month"),
            ("web: domains", "/domains"),
            ("web: a domain", "/domains/example.org"),
            ("web: accounts", "/accounts"),
            ("web: an account", &format!("/accounts/{address}")),
            ("web: aliases", "/aliases"),
            ("web: a mailbox", &format!("/mailboxes/{address}")),
            ("web: messages", "/messages"),
            ("web: a message", &format!("/messages/{message}")),
            ("web: queue", "/queue"),
            ("web: server", "/nodes"),
            ("web: incoming mail", "/inbound"),
            ("web: allowed and blocked senders", "/inbound/rules"),
            ("web: blocked logins", "/limits"),
            ("web: administrators", "/administrators"),
            ("web: audit log", "/audit"),
        ],
    )
}

/// Each of these reads as far as a search may.
pub(super) fn time_searches(browser: &HttpApi) -> Result<Vec<PageTimes>> {
    time(
        browser,
        &[
            ("web search: a part of a name", "/search?q=r999"),
            ("web search: full mailboxes", "/accounts?show=full"),
            (
                "web search: messages of nobody",
                "/messages?q=nobody@example.org",
            ),
        ],
    )
}

fn time(browser: &HttpApi, all: &[(&'static str, &str)]) -> Result<Vec<PageTimes>> {
    all.iter()
        .map(|(what, path)| browser.time(what, path))
        .collect()
}
