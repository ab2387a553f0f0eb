//! How much mail an account may hold.

use axum::Json;
use axum::extract::Path;

use super::Owner;
use crate::api::quota::{self, LimitsInfo, QuotaInfo, RequestedQuota};
use crate::api::{domains, overviews};
use crate::pages::frame::{Outcome, PageUser, Submission, Typed, go_to};
use crate::pages::parts::{Limit, Unit, limit_changed, limit_sent};
use crate::problem::Problem;

const MESSAGES: Unit = Unit::Of("message");

/// The fields for the size and the messages of accounts, in `domain` if that is known.
pub(in crate::pages) async fn quota_fields(
    user: &PageUser,
    domain: Option<&str>,
    own: Option<&QuotaInfo>,
) -> [Limit<'static>; 2] {
    let (mut above, mut has_total) = (None, false);
    // Without the permission to see the domain, the fields only lack its figures.
    if let Some(domain) = domain {
        above = user.get(&quota::SHOW_OF_DOMAIN, [domain], &()).await.ok();
        let caps = user
            .get(&domains::SHOW, [domain], &())
            .await
            .ok()
            .and_then(|shown| shown.0.caps);
        has_total = caps.is_some_and(|caps| caps.octets.is_some());
    }
    let [mut size, mut messages] = fields("As the domain", own);
    if let Some(Json(above)) = above {
        for (field, limit) in [
            (&mut size, above.limits.octets),
            (&mut messages, above.limits.messages),
        ] {
            field.inherited = Some(format!("As the domain ({})", field.unit.show(limit)));
            field.may_be_unlimited = user.has_all_domains() || limit.is_none();
        }
    }
    size.may_be_unlimited &= !has_total;
    [size, messages]
}

fn fields(inherited: &str, own: Option<&QuotaInfo>) -> [Limit<'static>; 2] {
    let field = |name, label, unit, own| Limit {
        name,
        label,
        unit,
        own,
        inherited: Some(inherited.to_owned()),
        may_be_unlimited: true,
    };
    [
        field(
            "octets",
            "Size limit",
            Unit::Bytes,
            own.and_then(|own| own.octets),
        ),
        field(
            "messages",
            "Message limit",
            MESSAGES,
            own.and_then(|own| own.messages),
        ),
    ]
}

pub(in crate::pages) fn quota_sent(form: &Typed) -> Result<RequestedQuota, Problem> {
    Ok(RequestedQuota {
        octets: limit_sent(form, "octets")?,
        messages: limit_sent(form, "messages")?,
    })
}

/// Such as "5 GiB and 1,000 messages".
pub(in crate::pages) fn quota_words(limits: Option<&LimitsInfo>) -> String {
    match limits.map_or((None, None), |limits| (limits.octets, limits.messages)) {
        (size, None) => Unit::Bytes.show(size),
        (None, messages) => MESSAGES.show(messages),
        (size, messages) => format!("{} and {}", Unit::Bytes.show(size), MESSAGES.show(messages)),
    }
}

pub(super) async fn form(user: PageUser, Path(name): Path<String>) -> Outcome {
    let owner = Owner(&name);
    let rules = owner.read(&user).await?;
    let (title, [size, messages]) = if owner.is_account() {
        user.needs(&quota::SET_OF_ACCOUNT)?;
        (
            "Quota",
            quota_fields(&user, Some(owner.domain()), rules.quota.as_ref()).await,
        )
    } else {
        user.needs(&quota::SET_OF_DOMAIN)?;
        (
            "Quota for each account",
            fields(owner.inherited(), rules.quota.as_ref()),
        )
    };
    let form = user
        .own_form()
        .tag(&rules.tag)
        .limit(&size)
        .limit(&messages);
    owner
        .page(title)
        .state("A full mailbox refuses new mail, and keeps what it has.")
        .show(form.submit("Save", &owner.path()))
}

pub(super) async fn set(Path(name): Path<String>, sent: Submission) -> Outcome {
    let owner = Owner(&name);
    let new = Json(RequestedQuota {
        octets: limit_changed(&sent.form, "octets")?,
        messages: limit_changed(&sent.form, "messages")?,
    });
    let limits = if owner.is_account() {
        sent.change(&quota::SET_OF_ACCOUNT, [&name], &new).await?;
        sent.user
            .get(&overviews::OF_ACCOUNT, [&name], &())
            .await
            .map(|now| now.0.row.account.limits)
    } else {
        sent.change(&quota::SET_OF_DOMAIN, [&name], &new).await?;
        sent.user
            .get(&quota::SHOW_OF_DOMAIN, [&name], &())
            .await
            .map(|now| Some(now.0.limits))
    };
    let now = limits.map_or_else(
        |_| "saved".to_owned(),
        |limits| quota_words(limits.as_ref()),
    );
    go_to(
        owner.path(),
        format!("Quota of {}: {now}.", owner.subject()),
    )
}
