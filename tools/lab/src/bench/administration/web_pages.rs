//! The web pages that are timed, as an administrator of the whole server loads them.

use anyhow::Result;

use super::FullMailbox;
use crate::bench::http::{HttpApi, PageTimes};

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
