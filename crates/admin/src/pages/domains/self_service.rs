//! What the users of a domain may change themselves.

use axum::Json;
use axum::extract::Path;
use cassmail_store::directory::SelfService;

use super::{at, page_of, read};
use crate::api::domains::{DomainInfo, NewSelfService, SET_SELF_SERVICE};
use crate::pages::frame::{Outcome, PageUser, Submission, go_to};
use crate::pages::parts::{Choice, Rows, domain_path, readable_name};

/// The name of a level, and what it means for users.
fn words(level: SelfService) -> (&'static str, &'static str) {
    match level {
        SelfService::Off => ("Off", "Only administrators change their accounts."),
        SelfService::On => (
            "On, without forwarding",
            "They change their password, app passwords, vacation reply and senders.",
        ),
        SelfService::WithForwarding => (
            "On, with forwarding",
            "They can also forward their mail, and so can a thief of their password.",
        ),
    }
}

/// The line on the page of the domain.
pub(super) fn add_row(rows: &mut Rows, user: &PageUser, domain: &DomainInfo) {
    let change = user.offer(&SET_SELF_SERVICE, at(&domain.name, "self-service"));
    rows.setting("Self-service", words(domain.self_service).0, change);
}

pub(super) async fn form(user: PageUser, Path(name): Path<String>) -> Outcome {
    user.needs(&SET_SELF_SERVICE)?;
    let (domain, tag) = read(&user, &name).await?;
    let levels = [
        SelfService::Off,
        SelfService::On,
        SelfService::WithForwarding,
    ];
    let choices = levels.map(|level| {
        let (label, meaning) = words(level);
        Choice::new(level.as_str(), label, level == domain.self_service).hint(meaning)
    });
    let form = user.own_form().tag(&tag);
    let form = form.one_of("self_service", "The page for users", &choices);
    page_of(&name, "Self-service")
        .state("Users log in at the public port with their address and password.")
        .show(form.submit("Save", &domain_path(&name)))
}

pub(super) async fn set(Path(name): Path<String>, sent: Submission) -> Outcome {
    let self_service = sent.form.value("self_service")?;
    let new = Json(NewSelfService { self_service });
    sent.change(&SET_SELF_SERVICE, [&name], &new).await?;
    let state = words(self_service).0.to_lowercase();
    let sentence = format!("Self-service for {} is {state}.", readable_name(&name));
    go_to(domain_path(&name), sentence)
}
