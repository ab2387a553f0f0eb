//! Building blocks of the pages: forms, fields, tables and lists.

use axum::extract::Query;
use cassmail_mail::Domain;
use maud::{Markup, html};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::api_client::query;
use super::layout::problem_markup;
use super::user::{CONFIRMED, FORM_TOKEN, PageUser, TAG};
use crate::api::domains::{self, DomainInfo};
use crate::api::mailboxes::MailboxPage;
use crate::api::{DomainPage, List, ListRange};
use crate::problem::Problem;

/// A form that changes something; the tag names the state that the page showed.
pub(super) fn form(user: &PageUser, action: &str, tag: Option<&str>, inner: &Markup) -> Markup {
    html! {
        form method="post" action=(action) {
            input type="hidden" name=(FORM_TOKEN) value=(user.form_token());
            @if let Some(tag) = tag {
                input type="hidden" name=(TAG) value=(tag);
            }
            (inner)
        }
    }
}

/// A field with its label above it.
pub(super) struct Field<'a> {
    pub(super) name: &'a str,
    pub(super) label: &'a str,
    pub(super) kind: &'a str,
    pub(super) value: &'a str,
    pub(super) hint: &'a str,
    pub(super) need: Need,
}

/// Whether a field has to be filled in.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    Required,
    Optional,
}

impl Field<'_> {
    pub(super) fn shown(&self) -> Markup {
        let is_password = self.kind == "password";
        html! {
            label {
                (self.label)
                @if !self.hint.is_empty() {
                    span.hint { (self.hint) }
                }
                input type=(self.kind) name=(self.name) value=(self.value)
                    required[self.need == Need::Required]
                    autocomplete=(if is_password { "new-password" } else { "off" })
                    autocapitalize="none" spellcheck="false";
            }
        }
    }
}

/// Tells password managers which account a form changes. The field is not sent.
pub(super) fn username_field(name: &str) -> Markup {
    html! { input type="text" value=(name) autocomplete="username" readonly hidden; }
}

/// A checkbox.
pub(super) fn checkbox(name: &str, value: &str, is_set: bool, label: &str) -> Markup {
    html! {
        label.check {
            input type="checkbox" name=(name) value=(value) checked[is_set];
            span { (label) }
        }
    }
}

/// A checkbox that has to be ticked.
pub(super) fn confirmation(text: &str) -> Markup {
    html! {
        label.check {
            input type="checkbox" name=(CONFIRMED) value="yes" required;
            span { (text) }
        }
    }
}

/// A part of a page with its heading; or the problem why it cannot be shown.
pub(super) fn section(title: &str, inner: Result<Markup, Problem>) -> Markup {
    html! {
        section {
            h2 { (title) }
            @match inner {
                Ok(inner) => (inner),
                Err(problem) => (problem_markup(&problem)),
            }
        }
    }
}

/// A table; each row begins with the name of its subject.
pub(super) fn table(caption: &str, heads: &[&str], rows: &[Vec<Markup>]) -> Markup {
    if rows.is_empty() {
        return html! { p { (caption) ": none." } };
    }
    html! {
        div.wide role="region" aria-label=(caption) tabindex="0" {
            table data-filter=[(rows.len() > 10).then_some("")] {
                caption { (caption) }
                thead {
                    tr { @for head in heads { th scope="col" { (head) } } }
                }
                tbody {
                    @for row in rows {
                        tr {
                            @for (place, cell) in row.iter().enumerate() {
                                @if place == 0 {
                                    th scope="row" { (cell) }
                                } @else {
                                    td { (cell) }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// The part of a list that a page shows.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct PageQuery {
    /// The domain; empty if none is chosen yet.
    pub(super) domain: String,
    /// The last entry of the page before.
    after: String,
}

/// Entries of a list on one page.
const PAGE_SIZE: usize = 100;

impl PageQuery {
    /// The part of a list.
    pub(super) fn range(&self) -> Query<ListRange> {
        Query(ListRange {
            after: self.after(),
            limit: Some(PAGE_SIZE),
        })
    }

    /// The part of a list of the domain.
    pub(super) fn of_domain(&self) -> Query<DomainPage> {
        Query(DomainPage {
            domain: self.domain.clone(),
            after: self.after(),
            limit: Some(PAGE_SIZE),
        })
    }

    /// The part of a list of messages.
    pub(super) fn of_mailbox(&self) -> Query<MailboxPage> {
        Query(MailboxPage {
            after: self.after(),
            limit: Some(PAGE_SIZE),
            ..MailboxPage::default()
        })
    }

    fn after(&self) -> Option<String> {
        Some(self.after.clone()).filter(|after| !after.is_empty())
    }

    /// A link to the entries after the last one, if there may be more.
    pub(super) fn next_link(
        &self,
        count: usize,
        path: &str,
        fields: &[(&str, &str)],
        last: Option<&str>,
    ) -> Markup {
        let first = query(path, fields);
        let next = last.filter(|_| count == PAGE_SIZE).map(|last| {
            let behind = [("after", last)];
            query(path, &[fields, &behind].concat())
        });
        html! {
            p {
                @if !self.after.is_empty() { a href=(first) { "First page" } " " }
                @if let Some(next) = next { a href=(next) rel="next" { "Next page" } }
            }
        }
    }
}

/// The path of the list that contains an address: that of its domain.
pub(super) fn list_with(path: &str, address: &str) -> String {
    let domain = address.rsplit_once('@').map_or("", |(_, domain)| domain);
    query(path, &[("domain", domain)])
}

/// The field for a new address in a domain.
pub(super) fn address_field(domain: &str) -> Markup {
    Field {
        name: "address",
        label: "Address",
        kind: "text",
        value: &format!("@{domain}"),
        hint: "",
        need: Need::Required,
    }
    .shown()
}

/// Links to the lists of all domains.
pub(super) async fn choose_domain(user: &PageUser, path: &str) -> Result<Markup, Problem> {
    let all = Query(ListRange::default());
    let List(domains) = user.get(&domains::LIST, [], &all).await?;
    Ok(html! {
        p { "Select a domain:" }
        ul {
            @for DomainInfo { name, .. } in &domains {
                li { a href=(query(path, &[("domain", name)])) { (readable_name(name)) } }
            }
        }
        @if domains.is_empty() { p { "No domains yet." } }
    })
}

/// A time, given in seconds since 1970.
pub(super) fn time(seconds: Option<u64>) -> Markup {
    let stamp = seconds
        .and_then(|seconds| i64::try_from(seconds).ok())
        .and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
    match stamp {
        None => html! { "unknown" },
        Some(stamp) => {
            let text = stamp.to_string().replace('T', " ").replace('Z', " UTC");
            html! { time datetime=(stamp) { (text) } }
        }
    }
}

/// A size for people, with its unit.
pub(super) fn octets(count: u64) -> String {
    const UNITS: [&str; 4] = ["KiB", "MiB", "GiB", "TiB"];
    let mut tenths = count.saturating_mul(10);
    let mut unit = "bytes";
    for next in UNITS {
        if tenths < 10_240 {
            break;
        }
        tenths /= 1024;
        unit = next;
    }
    match unit {
        "bytes" => format!("{count} bytes"),
        _ => format!("{}.{} {unit}", tenths / 10, tenths % 10),
    }
}

/// An address or a domain as people write it, with the letters that the DNS has in another form.
pub(super) fn readable_name(name: &str) -> String {
    let (local, domain) = match name.rsplit_once('@') {
        Some((local, domain)) => (format!("{local}@"), domain),
        None => (String::new(), name),
    };
    let parsed: Result<Domain, _> = domain.parse();
    parsed.map_or_else(
        |_| name.to_owned(),
        |domain| format!("{local}{}", domain.with_u_labels()),
    )
}

/// The word of the API for a value, such as `pop3`.
pub(super) fn word(value: impl Serialize) -> String {
    json!(value).as_str().unwrap_or_default().to_owned()
}

/// An address that gets mail, with a mark if it does not exist or is disabled.
pub(super) fn target(address: &str, missing: &[String], disabled: &[String]) -> Markup {
    html! {
        (readable_name(address))
        @if missing.iter().any(|one| one == address) {
            " " span.warn { "(no such account: mail is rejected)" }
        } @else if disabled.iter().any(|one| one == address) {
            " " span.warn { "(disabled: mail is rejected)" }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_shown_in_fitting_units() {
        assert_eq!(octets(0), "0 bytes");
        assert_eq!(octets(1023), "1023 bytes");
        assert_eq!(octets(1536), "1.5 KiB");
        assert_eq!(octets(10 * 1024 * 1024), "10.0 MiB");
        assert_eq!(octets(u64::MAX), "1677721.5 TiB");
    }

    #[test]
    fn internationalized_domains_are_shown_in_unicode() {
        let bucher = "b\u{fc}cher.example";
        assert_eq!(readable_name("xn--bcher-kva.example"), bucher);
        assert_eq!(
            readable_name("a@xn--bcher-kva.example"),
            format!("a@{bucher}")
        );
        for same in [
            "x@here.example",
            "here.example",
            "\"a@b\"@c.example",
            "no domain",
            "",
        ] {
            assert_eq!(readable_name(same), same);
        }
    }

    #[test]
    fn times_are_shown_in_utc() {
        let shown = time(Some(1_700_000_000)).into_string();
        assert_eq!(
            shown,
            "<time datetime=\"2023-11-14T22:13:20Z\">2023-11-14 22:13:20 UTC</time>"
        );
        assert_eq!(time(None).into_string(), "unknown");
        assert_eq!(time(Some(u64::MAX)).into_string(), "unknown");
    }
}
