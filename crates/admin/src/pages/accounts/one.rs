//! The page of an account: its state, and a line for each of its settings.

use axum::Json;
use axum::extract::Path;
use cassmail_store::directory::AccountState;
use maud::{Markup, html};

use super::at;
use crate::api::overviews::{self, AccountOverview, AccountRow};
use crate::api::{
    List, accounts, app_passwords, imports, mailboxes, messages, queue, senders, vacation,
};
use crate::pages::frame::{Outcome, Page, PageUser, Shown, Tab, path, query};
use crate::pages::parts::{
    Rows, alias_path, button_link, count, domain_of, joined, percent_full, quiet, readable_name,
    size, usage, vacation_state,
};
use crate::pages::queue::release_button;
use crate::pages::{rules, trash_days};

pub(super) async fn show(user: PageUser, Path(address): Path<String>) -> Outcome {
    let Json(shown) = user.get(&overviews::OF_ACCOUNT, [&address], &()).await?;
    let (row, address) = (&shown.row, shown.row.account.address.as_str());
    let links = [
        (
            "Mailbox",
            user.offer(&mailboxes::LIST, path(&["mailboxes", address])),
        ),
        (
            "Messages",
            user.offer(&messages::SEARCH, query("/messages", &[("q", address)])),
        ),
        (
            "Queue",
            user.offer(&queue::LIST_ENTRIES, query("/queue", &[("from", address)])),
        ),
    ];
    let domain = domain_of(address);
    Page::new(Tab::Accounts, readable_name(address))
        .below(
            query("/accounts", &[("domain", domain)]),
            format!("Accounts of {}", readable_name(domain)),
        )
        .state(state(
            &user,
            row,
            super::is_domain_disabled(&user, domain).await,
        ))
        .aside(html! { @for (label, path) in links { (button_link(path, label)) } })
        .show(html! {
            (troubles(&user, row).titled("Needs your attention"))
            (mailbox(&user, &shown).await?)
            (access(&user, row).await?)
            (actions(&user, row).titled("Account"))
        })
}

fn state(user: &PageUser, row: &AccountRow, is_domain_disabled: bool) -> Markup {
    let account = &row.account;
    html! {
        @match account.state {
            AccountState::Disabled => span.warn { "Disabled: it rejects mail and logins" },
            AccountState::Enabled if is_domain_disabled => {
                span.warn { "Its domain is disabled: it rejects mail and logins" }
            }
            AccountState::Enabled if !row.may_send => span.bad { "May not send" },
            AccountState::Enabled if account.awaits_import => span.warn { "Awaits its import" },
            AccountState::Enabled => "Enabled",
        }
        @if account.fullness.as_deref() == Some("full") { ", " span.bad { "full" } }
        @else if let Some(share) = percent_full(account) { ", " (share) " % full" }
        @if let Some(at) = row.last_login { ", last login " (user.last_day(at)) }
        @else { ", no login known" }
        "."
    }
}

fn troubles(user: &PageUser, row: &AccountRow) -> Rows {
    let (address, mut rows) = (&row.account.address, Rows::default());
    if let Some(since) = row.held_since {
        let text = html! {
            "Other servers rejected its mail " (user.time(since)) ". Change its password first."
            span.hint { (row.held_reason.as_deref().unwrap_or_default()) }
        };
        rows.add("May not send", text, release_button(user, address));
    }
    if row.account.awaits_import {
        let open = button_link(
            user.offer(&imports::END, at(address, "open")),
            "Stop waiting",
        );
        let text = "It receives mail, which cannot be fetched until its old mailbox is imported.";
        rows.add("Awaits its import", text, open);
    }
    rows
}

async fn mailbox(user: &PageUser, shown: &AccountOverview) -> Shown {
    let (account, mut rows) = (&shown.row.account, Rows::default());
    let address = account.address.as_str();
    let change = |page| user.offer(&accounts::SET_FORWARD, at(address, page));
    let quota = html! {
        (usage(account))
        span.hint {
            @if let Some(used) = &account.used {
                (count(used.messages, "message")) ", " (size(used.octets)) ". "
            }
            "Limit: " (rules::quota_words(account.limits.as_ref())) "."
            @if let Some(at) = shown.quota_warned_at { " Last quota warning: " (user.time(at)) "." }
        }
    };
    rows.setting("Usage and quota", quota, change("quota"));
    rules::add_retention(
        &mut rows,
        user,
        address,
        (account.retention.as_ref(), account.retention_mode),
    );
    trash_days::add_row_of_account(&mut rows, user, address, shown.trash_days, shown.row.trash);
    let aliases = shown.aliases.iter().map(|alias| {
        html! { a href=(alias_path(&alias.address)) { (readable_name(&alias.address)) } }
    });
    let aliases = html! {
        (some_or("None", aliases, shown.aliases.len()))
        @if !shown.has_all_aliases { span.hint { "Not all domains were searched." } }
    };
    let add = user.offer(&accounts::ADD, query("/new/alias", &[("target", address)]));
    rows.add("Aliases", aliases, button_link(add, "Add alias"));
    add_sources(&mut rows, shown);
    let targets = account.forward_to.iter().map(|target| user.address(target));
    let forward = html! {
        (some_or("Off", targets, account.forward_to.len()))
        @if !account.forward_to.is_empty() && account.keep_copy { "; it keeps a copy" }
    };
    rows.setting("Forward", forward, change("forward"));
    let copies = &shown.copies;
    let deputies = copies.iter().map(|copy| user.address(&copy.to));
    rows.setting(
        "Copies for deputies",
        some_or("None", deputies, copies.len()),
        change("copies"),
    );
    let Json(reply) = user.get(&vacation::SHOW, [address], &()).await?;
    rows.setting("Vacation reply", vacation_state(&reply), change("vacation"));
    rules::add_incoming(&mut rows, address);
    Ok(rows.titled("Mail"))
}

/// Names the other mail that the owner of the account can read.
fn add_sources(rows: &mut Rows, shown: &AccountOverview) {
    const MAX_SHOWN_SOURCES: usize = 20;
    let sources = shown.other_sources();
    let text = html! {
        @for source in sources.iter().take(MAX_SHOWN_SOURCES) {
            div { (readable_name(&source.address)) " (" (source.kind) ")" }
        }
        @if sources.len() > MAX_SHOWN_SOURCES {
            "and " (sources.len() - MAX_SHOWN_SOURCES) " more"
        }
        @if shown.sources.sources_unknown { (quiet("Unknown: the search was not completed")) }
    };
    if shown.sources.sources_unknown || !sources.is_empty() {
        rows.add("Also gets the mail of", text, "");
    }
}

async fn access(user: &PageUser, row: &AccountRow) -> Shown {
    let (account, mut rows) = (&row.account, Rows::default());
    let address = account.address.as_str();
    let change = |page| user.offer(&app_passwords::ADD, at(address, page));
    let password = match &account.old_hash {
        Some(scheme) => html! { "A hash of the old server (" (scheme) "), until the next login" },
        None if account.ldap => html! { "LDAP" },
        None => quiet("For fetching and sending mail"),
    };
    rows.setting(
        "Password",
        password,
        user.offer(&accounts::SET_PASSWORD, at(address, "password"))
            .filter(|_| !account.ldap),
    );
    let List(apps) = user.get(&app_passwords::LIST, [address], &()).await?;
    let names = apps.iter().map(|app| html! { (app.name) });
    rows.setting(
        "App passwords",
        some_or("None", names, apps.len()),
        change("app-passwords"),
    );
    let Json(further) = user.get(&senders::SHOW, [address], &()).await?;
    let names = further
        .senders
        .iter()
        .map(|sender| html! { (readable_name(sender)) });
    let may_change = super::delivery::may_change_senders(user, &further.senders);
    let names = some_or("None", names, further.senders.len());
    rows.setting(
        "Further sender addresses",
        names,
        change("senders").filter(|_| may_change),
    );
    rules::add_sending_limits(&mut rows, user, address).await?;
    if user.may(&accounts::SET_LOGINS) || account.logins_disabled {
        let (text, enabled, label) = if account.logins_disabled {
            (
                html! { span.warn { "Refused" } "; it still receives mail" },
                "yes",
                "Allow logins",
            )
        } else {
            (html! { "Allowed" }, "no", "Refuse logins")
        };
        let form = user.form(at(address, "logins")).hidden("enabled", enabled);
        rows.add(
            "Logins",
            text,
            html! { @if user.may(&accounts::SET_LOGINS) { (form.button(label)) } },
        );
    }
    Ok(rows.titled("Logins and sending"))
}

fn actions(user: &PageUser, row: &AccountRow) -> Rows {
    let (address, mut rows) = (row.account.address.as_str(), Rows::default());
    let rename = user.offer(&accounts::RENAME, at(address, "rename"));
    rows.action(
        "Rename account",
        "The old address becomes an alias.",
        rename,
    );
    if user.may(&accounts::SET_STATE) {
        let (state, label, meaning) = match row.account.state {
            AccountState::Enabled => (
                "disabled",
                "Disable",
                "It rejects mail and logins, and keeps its mail.",
            ),
            AccountState::Disabled => ("enabled", "Enable", "It accepts mail and logins again."),
        };
        let button = user
            .form(at(address, "state"))
            .hidden("state", state)
            .button(label);
        rows.add(&format!("{label} account"), meaning, button);
    }
    let remove = user.offer(&accounts::REMOVE, at(address, "remove"));
    rows.action("Remove account", "All its mail is lost.", remove);
    rows
}

fn some_or(nothing: &str, things: impl Iterator<Item = Markup>, total: usize) -> Markup {
    if total == 0 {
        quiet(nothing)
    } else {
        joined(things, total)
    }
}
