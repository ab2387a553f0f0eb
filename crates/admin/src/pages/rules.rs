//! Rules of domains and accounts: how long mail stays, and how much there may be.

use axum::Json;
use maud::{Markup, html};

use super::parts::{Field, Need, form};
use super::user::{Form, PageUser};
use crate::api::quota::{QuotaInfo, RequestedQuota};
use crate::api::retention::{Mode, RequestedRetention, RetentionInfo};
use crate::api::{RequestedBound, Size};

/// The form for the rules of retention, with what the server makes of them.
pub(super) fn retention_form(
    user: &PageUser,
    action: &str,
    tag: Option<&str>,
    rule: Option<&RetentionInfo>,
    mode: Mode,
) -> Markup {
    let note = match mode {
        Mode::Off => Some(
            "Automatic deletion is switched off on this server (retention.mode): no mail is \
             deleted by these rules.",
        ),
        Mode::Observe => Some(
            "Automatic deletion is only logged on this server (retention.mode): no mail is \
             deleted by these rules.",
        ),
        Mode::Remove => None,
    };
    let of = |bound: fn(&RetentionInfo) -> Option<u64>| rule.and_then(bound);
    let inner = html! {
        fieldset {
            legend {
                "Delete old mail automatically (also mail that was read and left on the server)"
            }
            @if let Some(note) = note { p.warn { (note) } }
            (bound("days", "Keep for (days)", of(|rule| rule.days)))
            (bound("messages", "Keep at most (messages)", of(|rule| rule.messages)))
            (size_bound("octets", "Keep at most (size)", of(|rule| rule.octets)))
            button { "Save retention" }
        }
    };
    form(user, action, tag, &inner)
}

/// The rules of retention that such a form sent; what is empty stays as it is.
pub(super) fn retention_sent(form: &Form) -> Json<RequestedRetention> {
    Json(RequestedRetention {
        days: bound_sent(form, "days"),
        messages: bound_sent(form, "messages"),
        octets: bound_sent(form, "octets"),
    })
}

/// The fields for a quota.
pub(super) fn quota_fields(rule: Option<&QuotaInfo>) -> Markup {
    let of = |bound: fn(&QuotaInfo) -> Option<u64>| rule.and_then(bound);
    html! {
        (bound("messages", "Message limit", of(|rule| rule.messages)))
        (size_bound("octets", "Size limit", of(|rule| rule.octets)))
    }
}

/// The quota in such fields; what is empty stays as it is.
pub(super) fn quota_sent(form: &Form) -> Json<RequestedQuota> {
    Json(RequestedQuota {
        messages: bound_sent(form, "messages"),
        octets: bound_sent(form, "octets"),
    })
}

/// A field for a bound that is a number, no limit, or what is above.
fn bound(name: &str, label: &str, bound: Option<u64>) -> Markup {
    let hint = "a number, none for no limit, or default for the inherited value";
    field(name, label, &shown(bound, |count| count.to_string()), hint)
}

/// A field for a bound that is a size with its unit, no limit, or what is above.
fn size_bound(name: &str, label: &str, bound: Option<u64>) -> Markup {
    let hint = "a size such as 2 GiB, none for no limit, or default for the inherited value";
    field(
        name,
        label,
        &shown(bound, |bytes| Size(bytes).to_string()),
        hint,
    )
}

fn shown(bound: Option<u64>, limit: fn(u64) -> String) -> String {
    match bound {
        None => "default".to_owned(),
        Some(0) => "none".to_owned(),
        Some(max) => limit(max),
    }
}

fn field(name: &str, label: &str, value: &str, hint: &str) -> Markup {
    Field {
        name,
        label,
        kind: "text",
        value,
        hint,
        need: Need::Required,
    }
    .shown()
}

fn bound_sent(form: &Form, name: &str) -> Option<RequestedBound> {
    let text = form.optional(name)?;
    Some(RequestedBound(text.to_owned()))
}
