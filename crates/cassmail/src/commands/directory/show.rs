//! `account show` and `domain show`.

use std::fmt::Display;

use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::domains;
use cassmail_admin::api::overviews::{FiguresQuery, OF_ACCOUNT, OF_DOMAIN};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use serde_json::Value;

use super::app_password::day;
use super::domain::self_service_note;
use super::{forward, mta_sts, sending_limits};
use crate::commands::api::{self, call, text};
use crate::commands::{quota, retention};

fn line(name: &str, value: impl Display) {
    print::data(format!("{name:<12}{value}"));
}

/// Prints a line for a field that has a text.
fn optional_line(name: &str, value: &Value) {
    if let Some(value) = value.as_str() {
        line(name, value);
    }
}

/// Prints a line for each note of a listing; these begin with tabs.
fn settings(notes: &[String]) {
    for note in notes.concat().split('\t').filter(|note| !note.is_empty()) {
        line("setting", note);
    }
}

/// The day of the last login of an account.
pub(super) fn last_login(account: &Value) -> String {
    let seconds = account["last_login"].as_i64();
    seconds.map_or_else(|| "not recorded".to_owned(), day)
}

pub(super) async fn account(client: &Client, address: &str, json: bool) -> Outcome {
    let account = call(client, &OF_ACCOUNT, [address], &()).await?;
    if json {
        print::data(format!("{account:#}"));
        return Ok(());
    }
    line("address", text(&account["address"]));
    line("state", text(&account["state"]));
    if account["awaits_import"] == true {
        line("mailbox", "awaits its import");
    }
    if account["logins_disabled"] == true {
        line("logins", "off");
    }
    optional_line("old hash", &account["old_hash"]);
    line("last login", last_login(&account));
    if let Some(reason) = account["held_reason"].as_str() {
        let since = day(account["held_since"].as_i64().unwrap_or_default());
        line("sending", format!("may not send since {since}: {reason}"));
    }
    if account["used"].is_object() {
        quota::bars(&account).into_iter().for_each(print::data);
    }
    settings(&[
        forward::described(&account).unwrap_or_default(),
        retention::note(&account),
        sending_limits::note(&account),
    ]);
    for alias in api::items(account["aliases"].clone()) {
        line("alias", text(&alias["address"]));
    }
    if account["has_all_aliases"] == false {
        print::remark("not all aliases were searched; list all with: cassmail alias list");
    }
    Ok(())
}

pub(super) async fn domain(client: &Client, name: &str, json: bool) -> Outcome {
    let mut domain = call(client, &domains::SHOW, [name], &()).await?;
    let fresh = Query(FiguresQuery { fresh: Some(true) });
    domain["figures"] = call(client, &OF_DOMAIN, [name], &fresh).await?;
    if json {
        print::data(format!("{domain:#}"));
        return Ok(());
    }
    line("domain", text(&domain["name"]));
    if let Some(original) = domain["alias_of"].as_str() {
        line("alias of", original);
        settings(&[mta_sts::note(&domain)]);
        return Ok(());
    }
    let is_disabled = domain["is_disabled"] == true;
    line("state", if is_disabled { "disabled" } else { "enabled" });
    optional_line("postmaster", &domain["postmaster"]);
    optional_line("catch-all", &domain["catch_all"]);
    optional_line("old server", &domain["old_server"]);
    let figures = &domain["figures"];
    line("accounts", &figures["accounts"]);
    for (name, field) in [
        ("disabled", "disabled"),
        ("full", "full"),
        ("to import", "awaiting_import"),
        ("old hashes", "old_hashes"),
    ] {
        if figures[field] != 0 {
            line(name, &figures[field]);
        }
    }
    line("aliases", &figures["aliases"]);
    line("stored", quota::used(&figures["used"]));
    settings(&[
        retention::note(&domain),
        quota::note(&domain),
        sending_limits::note(&domain),
        self_service_note(&domain),
        mta_sts::note(&domain),
    ]);
    Ok(())
}
