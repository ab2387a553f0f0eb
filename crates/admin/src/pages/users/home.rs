//! The first page: the state of the mailbox, and a line for each setting.

use axum::Json;
use axum::extract::Query;
use cassmail_service::RetentionLimits;
use maud::{Markup, html};

use super::{User, forwarding, senders};
use crate::api::accounts::AccountInfo;
use crate::api::inbound::{self, EntryAccess};
use crate::api::overviews::AccountRow;
use crate::api::{List, app_passwords, vacation};
use crate::pages::frame::{Outcome, Page, Tab};
use crate::pages::parts::{
    Rows, caution, count, joined, percent_full, quiet, readable_name, size, usage, vacation_state,
};
use crate::problem::Problem;

pub(super) async fn show(user: User) -> Outcome {
    let services = &user.site.services;
    let status = services
        .administration
        .account_status(&user.session.address)
        .await;
    let row = AccountRow::of(
        status.map_err(Problem::from)?,
        services.retention_worker.mode().into(),
    );
    let deletion = deletion(user.session.retention);
    Page::new(Tab::None, "Your mailbox")
        .state(html! { (fullness(&row.account)) @if let Some(text) = deletion { " " (text) } })
        .show(html! {
            @if matches!(row.account.fullness.as_deref(), Some("nearly_full" | "full")) {
                (caution(how_to_make_room(services.administration.serves_imap())))
            }
            @if !row.may_send {
                (caution("You cannot send to other servers now. Ask your administrator."))
            }
            (mail(&user, &row.account).await?.titled("Mail"))
            (spam(&user).await?.titled("Spam"))
            (access(&user).await?.titled("Access"))
        })
}

fn fullness(account: &AccountInfo) -> Markup {
    html! {
        @if account.fullness.as_deref() == Some("full") {
            span.bad { "Your mailbox is full and rejects new mail." }
        } @else if let Some(percent) = percent_full(account) {
            "Your mailbox is " (percent) " % full."
        } @else if let Some(used) = &account.used {
            "Your mailbox has " (count(used.messages, "message")) "."
        }
    }
}

fn how_to_make_room(serves_imap: bool) -> Markup {
    html! {
        @if serves_imap {
            "To make room, delete large messages in " a href="/folders" { "your largest folders" }
            ", and then empty Trash and Junk. With POP3, let"
        } @else {
            "To make room, let"
        }
        " your mail program delete mail from the server. Or ask your administrator for more space."
    }
}

/// When mail is deleted automatically; none if it is not.
fn deletion(limits: RetentionLimits) -> Option<String> {
    let age = limits
        .age
        .map(|days| format!("after {}", count(days.0.get(), "day")));
    let messages = limits.messages.map(|most| count(most, "message"));
    let above = [messages, limits.octets.map(size)].into_iter().flatten();
    let above = above.map(|limit| format!("when there is more than {limit}"));
    let conditions: Vec<_> = age.into_iter().chain(above).collect();
    (!conditions.is_empty()).then(|| {
        format!(
            "Old mail in the inbox is deleted {}.",
            conditions.join(", or ")
        )
    })
}

async fn mail(user: &User, account: &AccountInfo) -> Result<Rows, Problem> {
    let mut rows = Rows::default();
    rows.add("In use", usage(account), "");

    let administration = &user.site.services.administration;
    if administration.serves_imap() {
        let name = "Folders";
        rows.add(
            name,
            quiet("The size of each"),
            show_button(name, "/folders"),
        );
    }
    if let days @ 1.. = administration
        .trash_days_of(user.session.address.domain())
        .await?
    {
        let text = format!(
            "The server keeps it for {}; your administrator can restore it",
            count(u64::from(days), "day")
        );
        rows.add("Deleted mail", text, "");
    }

    let Json(reply) = user.call(&vacation::SHOW, &()).await?;
    rows.setting(
        "Vacation reply",
        vacation_state(&reply),
        Some("/vacation".into()),
    );
    let session = &user.session;
    if session.may_forward || session.forwarding.is_some() {
        let state = session
            .forwarding
            .as_ref()
            .map_or_else(|| quiet("Off"), forwarding::in_words);
        rows.setting(
            "Forwarding",
            state,
            session.may_forward.then(|| "/forwarding".into()),
        );
    }
    if !session.deputies.is_empty() {
        let names = html! {
            @for deputy in &session.deputies {
                div { (readable_name(&deputy.address.to_string())) }
            }
        };
        rows.add("Copies of new mail go to", names, "");
    }
    Ok(rows)
}

async fn spam(user: &User) -> Result<Rows, Problem> {
    let mut rows = Rows::default();
    let List(entries) = user
        .call(&inbound::LIST_OF_ACCOUNT, &Query::default())
        .await?;
    let blocked = entries
        .iter()
        .filter(|one| matches!(one.access, EntryAccess::Block))
        .count();
    let state = match entries.len() {
        0 => quiet("None allowed or blocked"),
        all => html! { (all - blocked) " allowed, " (blocked) " blocked" },
    };
    rows.setting("Senders", state, Some("/senders".into()));
    let Json(style) = user.call(&inbound::SHOW_MARKED_OF_ACCOUNT, &()).await?;
    let change = senders::may_choose_marks(&style).then(|| "/marks".into());
    rows.setting(
        "Mail that may be spam",
        senders::marks_in_words(&style),
        change,
    );
    if user.site.services.trace_search.keep().is_some() {
        let name = "Marked and rejected mail";
        rows.add(
            name,
            quiet("If you miss a message"),
            show_button(name, "/filtered"),
        );
    }
    Ok(rows)
}

async fn access(user: &User) -> Result<Rows, Problem> {
    let mut rows = Rows::default();
    let name = "Mail programs";
    rows.add(
        name,
        quiet("What to enter in them"),
        show_button(name, "/mail-programs"),
    );
    if user.session.uses_ldap {
        rows.setting(
            "Password",
            quiet("That of your organization; change it there"),
            None,
        );
    } else {
        let purpose = quiet("For this page and your mail programs");
        rows.setting("Password", purpose, Some("/password".into()));
    }
    let List(apps) = user.call(&app_passwords::LIST, &()).await?;
    let names = match apps.len() {
        0 => quiet("None"),
        all => joined(apps.iter().map(|app| html! { bdi { (app.name) } }), all),
    };
    rows.setting("App passwords", names, Some("/app-passwords".into()));
    Ok(rows)
}

fn show_button(name: &str, path: &str) -> Markup {
    html! { a.button href=(path) aria-label={ "Show: " (name) } { "Show" } }
}
