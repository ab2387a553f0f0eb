//! Events of the message trace in words.

use cassmail_mail::RejectReason;
use maud::{Markup, html};

use crate::api::messages::TraceEventInfo;
use crate::pages::frame::PageUser;
use crate::pages::parts::{quiet, readable_name, shortened};

/// The types of events, as the API and as people call them.
pub(super) const EVENTS: [(&str, &str); 10] = [
    ("accepted", "Received"),
    ("refused", "Rejected"),
    ("retrieved", "Fetched"),
    ("removed", "Removed"),
    ("sent", "Sent"),
    ("deferred", "Deferred"),
    ("failed", "Failed"),
    ("notified", "Sender notified"),
    ("imported", "Imported"),
    ("moved", "Moved"),
];

pub(super) fn seconds(event: &TraceEventInfo) -> u64 {
    event.at / 1_000_000
}

pub(super) fn title(event: &TraceEventInfo) -> &str {
    let known = EVENTS.iter().find(|(name, _)| *name == event.what);
    let is_temporary = event
        .reply
        .as_ref()
        .is_some_and(|reply| reply.starts_with('4'));
    match known {
        _ if event.vacation => "Vacation reply",
        _ if event.rule.as_deref() == Some(RejectReason::Login.as_str()) => "Login refused",
        Some(("refused", _)) if is_temporary => "Rejected for now",
        Some((_, title)) => title,
        None => &event.what,
    }
}

pub(super) fn mark(event: &TraceEventInfo) -> Markup {
    html! { @if event.marked { ", " span.warn { "marked" } } }
}

/// The reason of a refusal, by its name in the API.
pub(in crate::pages) fn reason_words(rule: &str) -> &str {
    match RejectReason::ALL
        .iter()
        .find(|reason| reason.as_str() == rule)
    {
        None => rule,
        Some(RejectReason::Other) => "Other reason",
        Some(RejectReason::Protocol) => "Protocol error",
        Some(RejectReason::UnknownRecipient) => "Unknown recipient",
        Some(RejectReason::NotLocal) => "Relay access denied",
        Some(RejectReason::Disabled) => "Account disabled",
        Some(RejectReason::NotYours) => "Sender address not owned",
        Some(RejectReason::TooMany) => "Rate limit",
        Some(RejectReason::StoreFull) => "Storage full",
        Some(RejectReason::Fault) => "Internal error",
        Some(RejectReason::Indeterminate) => "Outcome unknown",
        Some(RejectReason::Loop) => "Mail loop",
        Some(RejectReason::Login) => "Failed login",
        Some(RejectReason::MailboxFull) => "Mailbox full",
        Some(RejectReason::InUse) => "Mailbox in use",
        Some(RejectReason::Restricted) => "Alias only for own users",
        Some(RejectReason::Blocked) => "Sender blocked",
        Some(RejectReason::Unverified) => "Sender not verified",
        Some(RejectReason::BlockList) => "Client on a block list",
        Some(RejectReason::Greylisted) => "Greylisted",
        Some(RejectReason::Filter) => "Content filter",
    }
}

/// A sender is not proved, so it keeps its A-labels, and leads nowhere unless it has logged in.
pub(super) fn sender(user: &PageUser, event: &TraceEventInfo) -> Markup {
    match event.original_sender.as_deref().or(event.from.as_deref()) {
        // The event has the envelope of the message that was answered.
        _ if event.vacation => {
            html! { @for one in &event.recipients { (user.address(&one.address)) } }
        }
        Some("") => quiet("delivery report"),
        Some(from) if event.user.as_deref() == Some(from) => user.account(from),
        Some(from) => html! { bdi { (shortened(from)) } },
        None if event.what == "refused" => html! { (event.source.as_deref().unwrap_or_default()) },
        None => Markup::default(),
    }
}

/// Whom an event is about: the recipient that was refused, the recipients, or the mailbox.
pub(super) fn recipients(user: &PageUser, event: &TraceEventInfo) -> Vec<Markup> {
    if let Some(only) = event
        .refused_recipient
        .as_ref()
        .or(event.from.as_ref().filter(|_| event.vacation))
    {
        return vec![html! { bdi { (shortened(&readable_name(only))) } }];
    }
    let named = event.recipients.iter().map(|one| {
        if one.accounts.is_empty() {
            html! { bdi { (shortened(&readable_name(&one.address))) } }
        } else {
            user.address(&one.address)
        }
    });
    let mailbox = event
        .user
        .iter()
        .filter(|_| event.from.is_none() && event.recipients.is_empty());
    named
        .chain(mailbox.map(|address| user.account(address)))
        .collect()
}
