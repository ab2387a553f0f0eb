//! When old mail is deleted automatically.

use axum::Json;
use axum::extract::Path;
use maud::{Markup, html};

use super::Owner;
use crate::api::effects;
use crate::api::retention::{self, Mode, RequestedRetention, RetentionInfo};
use crate::pages::frame::{Outcome, PageUser, Submission, go_to};
use crate::pages::parts::{Rows, Unit, caution, limit_changed, quiet};

/// The name, the label and the unit of each limit, with its value.
fn limits(rule: Option<&RetentionInfo>) -> [(&'static str, &'static str, Unit, Option<u64>); 3] {
    [
        (
            "days",
            "Keep mail for",
            Unit::Of("day"),
            rule.and_then(|rule| rule.days),
        ),
        (
            "messages",
            "Keep at most this number",
            Unit::Of("message"),
            rule.and_then(|rule| rule.messages),
        ),
        (
            "octets",
            "Keep at most this size",
            Unit::Bytes,
            rule.and_then(|rule| rule.octets),
        ),
    ]
}

/// What a rule keeps; none if it sets nothing.
fn words(rule: Option<&RetentionInfo>) -> Option<String> {
    let set: Vec<_> = limits(rule)
        .into_iter()
        .filter(|(.., own)| own.is_some())
        .collect();
    let kept = set.iter().filter(|(.., own)| *own != Some(0));
    let kept: Vec<_> = kept.map(|(_, _, unit, own)| unit.show(*own)).collect();
    match (set.len(), kept.len()) {
        (0, _) => None,
        (3, 0) => Some("Keeps all mail".to_owned()),
        (_, 0) => Some("Some inherited limits are lifted".to_owned()),
        _ => Some(format!("Keeps at most {}", kept.join(", "))),
    }
}

fn inactive(mode: Mode) -> Option<&'static str> {
    match mode {
        Mode::Off => Some("Automatic deletion is switched off on this server: no mail is deleted."),
        Mode::Observe => {
            Some("Automatic deletion is only logged on this server: no mail is deleted.")
        }
        Mode::Remove | Mode::Unknown => None,
    }
}

fn may_set(user: &PageUser, owner: Owner<'_>) -> Result<(), crate::Problem> {
    if owner.is_account() {
        user.needs(&retention::SET_OF_ACCOUNT)
    } else {
        user.needs(&retention::SET_OF_DOMAIN)
    }
}

pub(in crate::pages) fn add_retention(
    rows: &mut Rows,
    user: &PageUser,
    name: &str,
    (rule, mode): (Option<&RetentionInfo>, Mode),
) {
    let owner = Owner(name);
    let value: Markup = match (words(rule), inactive(mode)) {
        (Some(words), note) => html! { (words) @if let Some(note) = note { span.hint { (note) } } },
        (None, Some(_)) => quiet("Off"),
        (None, None) => quiet(owner.inherited()),
    };
    let change = may_set(user, owner)
        .ok()
        .map(|()| owner.path() + "/retention");
    rows.setting("Automatic deletion", value, change);
}

pub(super) async fn form(user: PageUser, Path(name): Path<String>) -> Outcome {
    let owner = Owner(&name);
    may_set(&user, owner)?;
    let rules = owner.read(&user).await?;
    let mut form = user.own_form().tag(&rules.tag);
    if let Some(note) = inactive(rules.retention_mode) {
        form = form.text(caution(note));
    }
    for (name, label, unit, own) in limits(rules.retention.as_ref()) {
        form = form.limit(&owner.limit(name, label, unit, own));
    }
    owner
        .page("Automatic deletion")
        .state(
            "The oldest mail is deleted for good, also mail that was read and left on the server.",
        )
        .show(form.submit("Save", &owner.path()))
}

pub(super) async fn set(Path(name): Path<String>, sent: Submission) -> Outcome {
    let owner = Owner(&name);
    let new = Json(RequestedRetention {
        days: limit_changed(&sent.form, "days")?,
        messages: limit_changed(&sent.form, "messages")?,
        octets: limit_changed(&sent.form, "octets")?,
    });
    let effects = async {
        if owner.is_account() {
            sent.user
                .get(&effects::OF_ACCOUNT_RETENTION, [&name], &new)
                .await
        } else {
            sent.user
                .get(&effects::OF_DOMAIN_RETENTION, [&name], &new)
                .await
        }
    };
    if let Some(form) = sent
        .second_step(owner.path() + "/retention", effects)
        .await?
    {
        return owner
            .page("Automatic deletion")
            .show(form.submit_removal("Save and delete", &owner.path()));
    }
    if owner.is_account() {
        sent.change(&retention::SET_OF_ACCOUNT, [&name], &new)
            .await?;
    } else {
        sent.change(&retention::SET_OF_DOMAIN, [&name], &new)
            .await?;
    }
    let now = owner
        .read(&sent.user)
        .await
        .map(|now| words(now.retention.as_ref()));
    let now = now.map_or_else(
        |_| "Saved".to_owned(),
        |now| now.unwrap_or_else(|| owner.inherited().to_owned()),
    );
    go_to(
        owner.path(),
        format!("Automatic deletion for {}: {now}.", owner.subject()),
    )
}
