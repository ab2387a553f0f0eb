//! Names as links. A name whose page the user may not see is plain text.

use maud::{Markup, html};

use super::{readable_name, shortened};
use crate::api::{accounts, addresses, administrators, domains, messages};
use crate::pages::frame::{PageUser, path, query};

/// Outsiders choose addresses; one with a longer link would make a list of them large.
const MAX_SEARCH_LENGTH: usize = 128;

pub(in crate::pages) fn account_path(address: &str) -> String {
    path(&["accounts", address])
}

pub(in crate::pages) fn alias_path(address: &str) -> String {
    path(&["aliases", address])
}

pub(in crate::pages) fn domain_path(name: &str) -> String {
    path(&["domains", name])
}

/// The domain of an address; a domain itself.
pub(in crate::pages) fn domain_of(name: &str) -> &str {
    name.rsplit('@').next().unwrap_or_default()
}

pub(in crate::pages) fn link_if(is_allowed: bool, path: &str, text: &str) -> Markup {
    html! { @if is_allowed { a href=(path) { (text) } } @else { (text) } }
}

impl PageUser {
    pub(in crate::pages) fn account(&self, address: &str) -> Markup {
        let is_allowed = self.may_for(&accounts::SHOW, address);
        link_if(is_allowed, &account_path(address), &readable_name(address))
    }

    pub(in crate::pages) fn domain(&self, name: &str) -> Markup {
        let is_allowed = self.may_for(&domains::SHOW, name);
        link_if(is_allowed, &domain_path(name), &readable_name(name))
    }

    pub(in crate::pages) fn administrator(&self, name: &str) -> Markup {
        link_if(
            self.may(&administrators::SHOW),
            &path(&["administrators", name]),
            name,
        )
    }

    /// An address that may be an account, an alias, or at another server. The search finds out.
    pub(in crate::pages) fn address(&self, address: &str) -> Markup {
        let is_allowed = self.may_for(&addresses::SHOW, address);
        let search = query("/search", &[("q", address)]);
        let is_linked = is_allowed && search.len() <= MAX_SEARCH_LENGTH;
        link_if(is_linked, &search, &shortened(&readable_name(address)))
    }

    /// An address that gets mail, with a mark if it does not exist or is disabled.
    pub(in crate::pages) fn target(
        &self,
        address: &str,
        missing: &[String],
        disabled: &[String],
    ) -> Markup {
        let is_in = |list: &[String]| list.iter().any(|one| one == address);
        html! {
            @if is_in(missing) {
                (readable_name(address)) " " span.warn { "(no such account)" }
            } @else {
                (self.address(address))
                @if is_in(disabled) { " " span.warn { "(disabled)" } }
            }
        }
    }

    /// A text that leads to the trace of a message.
    pub(in crate::pages) fn message(&self, id: &str, text: &str) -> Markup {
        link_if(self.may(&messages::SHOW), &path(&["messages", id]), text)
    }
}
