//! How much an account may send.

use axum::Json;
use axum::extract::Path;

use super::Owner;
use crate::api::sending_limits::{
    self, RequestedSendingLimits, SendingLimitsInfo, SendingLimitsReportInfo,
};
use crate::pages::frame::{Outcome, PageUser, Submission, go_to};
use crate::pages::parts::{Rows, Unit, count, limit_changed};
use crate::problem::Problem;

/// The name, the label, the noun and the period of each limit.
const LIMITS: [(&str, &str, &str, &str); 3] = [
    (
        "messages_per_hour",
        "Messages in an hour",
        "message",
        "an hour",
    ),
    (
        "recipients_per_hour",
        "Recipients in an hour",
        "recipient",
        "an hour",
    ),
    (
        "remote_recipients_per_day",
        "Recipients at other servers in a day",
        "recipient",
        "at other servers a day",
    ),
];

fn values(limits: &SendingLimitsInfo) -> [Option<u64>; 3] {
    [
        limits.messages_per_hour,
        limits.recipients_per_hour,
        limits.remote_recipients_per_day,
    ]
}

async fn read(user: &PageUser, owner: Owner<'_>) -> Result<SendingLimitsReportInfo, Problem> {
    Ok(if owner.is_account() {
        user.get(&sending_limits::SHOW_OF_ACCOUNT, [owner.0], &())
            .await?
            .0
    } else {
        user.get(&sending_limits::SHOW_OF_DOMAIN, [owner.0], &())
            .await?
            .0
    })
}

fn words(limits: &SendingLimitsInfo) -> String {
    let set = LIMITS
        .iter()
        .zip(values(limits))
        .filter_map(|((.., noun, period), most)| {
            Some(format!(
                "{} {period}",
                count(most.filter(|most| *most > 0)?, noun)
            ))
        });
    let set: Vec<_> = set.collect();
    if set.is_empty() {
        "Unlimited".to_owned()
    } else {
        set.join(", ")
    }
}

fn may_set(user: &PageUser, owner: Owner<'_>) -> Result<(), Problem> {
    if owner.is_account() {
        user.needs(&sending_limits::SET_OF_ACCOUNT)
    } else {
        user.needs(&sending_limits::SET_OF_DOMAIN)
    }
}

pub(in crate::pages) async fn add_sending_limits(
    rows: &mut Rows,
    user: &PageUser,
    name: &str,
) -> Result<(), Problem> {
    let owner = Owner(name);
    let change = may_set(user, owner)
        .ok()
        .map(|()| owner.path() + "/sending-limits");
    rows.setting(
        "Sending limits",
        words(&read(user, owner).await?.limits),
        change,
    );
    Ok(())
}

pub(super) async fn form(user: PageUser, Path(name): Path<String>) -> Outcome {
    let owner = Owner(&name);
    may_set(&user, owner)?;
    let mut form = user.own_form().tag(&owner.read(&user).await?.tag);
    let shown = read(&user, owner).await?;
    for ((name, label, noun, _), own) in LIMITS.into_iter().zip(values(&shown.own)) {
        form = form.limit(&owner.limit(name, label, Unit::Of(noun), own));
    }
    owner
        .page("Sending limits")
        .state(format!("Now: {}.", words(&shown.limits)))
        .show(form.submit("Save", &owner.path()))
}

pub(super) async fn set(Path(name): Path<String>, sent: Submission) -> Outcome {
    let owner = Owner(&name);
    let [messages, recipients, remote] = LIMITS.map(|(name, ..)| limit_changed(&sent.form, name));
    let new = Json(RequestedSendingLimits {
        messages_per_hour: messages?,
        recipients_per_hour: recipients?,
        remote_recipients_per_day: remote?,
    });
    if owner.is_account() {
        sent.change(&sending_limits::SET_OF_ACCOUNT, [&name], &new)
            .await?;
    } else {
        sent.change(&sending_limits::SET_OF_DOMAIN, [&name], &new)
            .await?;
    }
    let now = read(&sent.user, owner)
        .await
        .map_or_else(|_| "Saved".to_owned(), |now| words(&now.limits));
    go_to(
        owner.path(),
        format!("Sending limits of {}: {now}.", owner.subject()),
    )
}
