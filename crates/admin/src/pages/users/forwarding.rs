//! Forwards new mail to an address, after a code that was mailed there has been entered.

use axum::Json;
use cassmail_mail::Address;
use cassmail_service::{MAX_CODES_PER_DAY, PendingForward};
use cassmail_store::directory::Forwarding;
use maud::{Markup, html};

use super::user::password_field;
use super::{SentForm, User, page_below_home};
use crate::api::accounts::{ForwardChange, SET_FORWARD};
use crate::pages::frame::{Outcome, go_to};
use crate::pages::parts::{Field, joined, readable_name, section};
use crate::problem::Problem;

const PATH: &str = "/forwarding";

pub(super) fn in_words(forwarding: &Forwarding) -> Markup {
    html! {
        "To " (addresses(&forwarding.targets))
        @if forwarding.keeps_copy { "; a copy stays here" } @else { "; no copy stays here" }
    }
}

fn addresses(all: &[impl ToString]) -> Markup {
    let names = all
        .iter()
        .map(|one| html! { bdi { (readable_name(&one.to_string())) } });
    joined(names, all.len())
}

pub(super) async fn show(user: User) -> Outcome {
    user.session.check_may_forward()?;
    let pending = user.service().pending_forwards(&user.session).await?;
    let mut targets: Vec<_> = pending.into_iter().map(|one| one.target).collect();
    targets.dedup();
    let (present, end) = (
        user.session.forwarding.as_ref(),
        user.form("/forwarding/end"),
    );
    page_below_home("Forwarding")
        .state(present.map_or_else(
            || html! { "Your mail is not forwarded." },
            |one| html! { (in_words(one)) "." },
        ))
        .aside(html! { @if present.is_some() { (end.button("Stop forwarding")) } })
        .show(html! {
            @if !targets.is_empty() { (section("Enter the code", Ok(code_form(&user, &targets)))) }
            (target_form(&user, targets.is_empty()))
        })
}

fn code_form(user: &User, targets: &[Address]) -> Markup {
    user.form("/forwarding/confirm")
        .text(html! { p { "It was sent to " (addresses(targets)) ", and is valid for a day." } })
        .field(Field::text("code", "Code").autocomplete("one-time-code"))
        .submit("Start forwarding", "/")
}

fn target_form(user: &User, is_first_step: bool) -> Markup {
    let hint = format!("This address gets a code. You can send {MAX_CODES_PER_DAY} codes a day.");
    let form = user
        .form(PATH)
        .field(
            Field::text("target", "Forward to")
                .sent_as("targets")
                .hint(&hint),
        )
        .tick("keep_copy", "Keep a copy in this mailbox", true)
        .password_of(&user.address())
        .field(password_field("Your password"));
    match (is_first_step, &user.session.forwarding) {
        (true, None) => form.submit("Send code", "/"),
        (true, Some(_)) => section(
            "Forward to another address",
            Ok(form.submit("Send code", "/")),
        ),
        (false, _) => section("Send another code", Ok(form.button("Send code"))),
    }
}

pub(super) async fn send_code(sent: SentForm) -> Outcome {
    let (user, target) = (&sent.user, sent.typed.text("target").trim());
    let no_address = |_| Problem::invalid("target", "expected an address such as name@example.org");
    let forward = PendingForward {
        target: target.parse().map_err(no_address)?,
        keeps_copy: sent.typed.is_set("keep_copy"),
    };
    sent.check_password().await?;
    user.service().send_code(&user.session, &forward).await?;
    go_to(PATH, format!("A code was sent to {target}."))
}

pub(super) async fn confirm(SentForm { mut user, typed }: SentForm) -> Outcome {
    let forward = user
        .service()
        .confirm_code(&user.session, typed.text("code"))
        .await?;
    let target = forward.target.to_string();
    let change = Json(ForwardChange {
        targets: Some(vec![target.clone()]),
        keep_copy: Some(forward.keeps_copy),
    });
    user.confirmed_target = Some(forward.target);
    user.call(&SET_FORWARD, &change).await?;
    user.service().withdraw_codes(&user.session).await?;
    go_to(
        "/",
        format!("Your new mail is forwarded to {}.", readable_name(&target)),
    )
}

pub(super) async fn end(SentForm { user, .. }: SentForm) -> Outcome {
    user.session.check_may_forward()?;
    let change = Json(ForwardChange {
        targets: Some(Vec::new()),
        keep_copy: None,
    });
    user.call(&SET_FORWARD, &change).await?;
    go_to("/", "Your mail is no longer forwarded.")
}
