//! The entries of the navigation, and who sees them.

use axum::Json;
use maud::{Markup, html};

use super::PageUser;
use crate::api::{
    Definition, accounts, administrators, aliases, audit, domains, inbound, limits, messages,
    nodes, queue, relays, status,
};
use crate::pages::parts::number;

/// The entry of the navigation to which a page belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::pages) enum Tab {
    Overview,
    Domains,
    Accounts,
    Aliases,
    Messages,
    Queue,
    Server,
    Inbound,
    Relays,
    Limits,
    Administrators,
    Audit,
    /// The page belongs to none.
    None,
}

/// A tab with its path, its name, and the call that its page needs first.
type Entry = (Tab, &'static str, &'static str, Definition);

const MAIN: [Entry; 6] = [
    (Tab::Overview, "/", "Overview", status::SHOW.definition),
    (
        Tab::Domains,
        "/domains",
        "Domains",
        domains::LIST.definition,
    ),
    (
        Tab::Accounts,
        "/accounts",
        "Accounts",
        accounts::LIST.definition,
    ),
    (
        Tab::Aliases,
        "/aliases",
        "Aliases",
        aliases::LIST.definition,
    ),
    (
        Tab::Messages,
        "/messages",
        "Messages",
        messages::SEARCH.definition,
    ),
    (
        Tab::Queue,
        "/queue",
        "Queue",
        queue::LIST_ENTRIES.definition,
    ),
];

/// The entries below "System".
const SYSTEM: [Entry; 6] = [
    (Tab::Server, "/nodes", "Server", nodes::LIST.definition),
    (
        Tab::Inbound,
        "/inbound",
        "Incoming mail",
        inbound::STATUS.definition,
    ),
    (Tab::Relays, "/relays", "Relays", relays::LIST.definition),
    (
        Tab::Limits,
        "/limits",
        "Blocked logins",
        limits::LIST.definition,
    ),
    (
        Tab::Administrators,
        "/administrators",
        "Administrators",
        administrators::LIST.definition,
    ),
    (Tab::Audit, "/audit", "Audit log", audit::LIST.definition),
];

fn visible<'a>(user: &'a PageUser, entries: &'a [Entry]) -> impl Iterator<Item = &'a Entry> {
    entries.iter().filter(|(.., call)| user.may_make(call))
}

impl Tab {
    /// The first page that an administrator may see.
    pub(in crate::pages) fn first_path(user: &PageUser) -> Option<&'static str> {
        let mut all = visible(user, &MAIN).chain(visible(user, &SYSTEM));
        all.next().map(|(_, path, ..)| *path)
    }

    fn is_of_system(self) -> bool {
        SYSTEM.iter().any(|(tab, ..)| *tab == self)
    }
}

/// The main line. On a narrow screen, "Menu" leads to the list itself, which needs no script.
pub(super) async fn main_line(user: &PageUser, current: Tab) -> Markup {
    let waiting = waiting(user).await.filter(|count| *count > 0);
    let system = visible(user, &SYSTEM).next();
    html! {
        nav #pages aria-label="Pages" {
            a.menu href="#pages" { "Menu" }
            ul {
                @for (tab, path, name, _) in visible(user, &MAIN) {
                    li {
                        a href=(path) aria-current=[(*tab == current).then_some("page")] {
                            (name)
                            @if let (Tab::Queue, Some(count)) = (tab, waiting) {
                                " " span.count { (number(count)) }
                            }
                        }
                    }
                }
                @if let Some((_, path, ..)) = system {
                    li {
                        a href=(path) aria-current=[current.is_of_system().then_some("true")] {
                            "System"
                        }
                    }
                }
            }
        }
    }
}

/// The line of the pages below "System"; empty on other pages.
pub(super) fn system_line(user: &PageUser, current: Tab) -> Markup {
    html! {
        @if current.is_of_system() {
            nav.second aria-label="System" {
                @for (tab, path, name, _) in visible(user, &SYSTEM) {
                    a href=(path) aria-current=[(*tab == current).then_some("page")] { (name) }
                }
            }
        }
    }
}

/// The entries in the queue of all nodes, if they are known.
async fn waiting(user: &PageUser) -> Option<u64> {
    let Json(shown) = user.get(&queue::SHOW, [], &()).await.ok()?;
    Some(shown.total())
}
