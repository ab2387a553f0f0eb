//! Devices and local users that send as an account without a login.

use axum::Json;
use maud::html;

use crate::api::List;
use crate::api::relays::{self, RelayRequest};
use crate::pages::frame::{Outcome, Page, PageUser, Submission, Tab, go_to};
use crate::pages::parts::{Choice, Column, Field, ListQuery, Table, empty, main_link};

const LIST: &str = "/relays";

/// The value of the field `kind` for a local user; any other means a network.
const USER: &str = "user";

pub(super) async fn show(user: PageUser, list: ListQuery) -> Outcome {
    let List(all) = user.get(&relays::LIST, [], &()).await?;
    let (shown, paging) = list.page_of(&all);
    let columns = [
        Column::text("Who"),
        Column::text("Sends as").labelled(),
        Column::actions(),
    ];
    let mut table = Table::new("Relays", columns);
    for relay in shown {
        let name = relay
            .network
            .as_deref()
            .or(relay.user.as_deref())
            .unwrap_or_default();
        let kind = if relay.user.is_some() {
            USER
        } else {
            "network"
        };
        let who = html! { (name) @if kind == USER { span.quiet { " (local user)" } } };
        let account = html! {
            (user.account(&relay.account))
            @if !relay.may_send { " " span.warn { "(disabled)" } }
        };
        let form = user
            .form("/relays/remove")
            .hidden("kind", kind)
            .hidden("who", name);
        let remove = html! {
            @if user.may(&relays::REMOVE_USER) { (form.button_for("Remove", name)) }
        };
        table.row([&who, &account, &remove]);
    }
    let nothing = empty(
        "No relays yet. A relay is for a scanner or a program that cannot log in.",
        "",
    );
    Page::new(Tab::Relays, "Relays")
        .state("Devices and local users that send as an account without a login.")
        .aside(main_link(
            user.offer(&relays::SET_NETWORK, "/new/relay"),
            "Add relay",
        ))
        .show(html! { (table.or(nothing)) (paging) })
}

pub(super) async fn add_form(user: PageUser) -> Outcome {
    user.needs(&relays::SET_NETWORK)?;
    let kinds = [
        Choice::new("network", "An IP address or a network", true)
            .hint("Everything there can send without a password."),
        Choice::new(USER, "A local user of this machine", false)
            .hint("For cron, PHP and others that use sendmail."),
    ];
    let form = user
        .own_form()
        .field(Field::text("who", "Who").hint("Such as 192.0.2.7, 192.0.2.0/28 or www-data"))
        .one_of("kind", "That is", &kinds)
        .field(Field::text("account", "Sends as this account"));
    Page::new(Tab::Relays, "Add relay")
        .below(LIST, "Relays")
        .show(form.submit("Add relay", LIST))
}

pub(super) async fn add(sent: Submission) -> Outcome {
    let who = sent.form.text("who").trim();
    let new = Json(RelayRequest {
        account: sent.form.text("account").trim().to_owned(),
    });
    let done = match sent.form.text("kind") {
        USER => sent.change(&relays::SET_USER, [who], &new).await,
        _ => sent.change(&relays::SET_NETWORK, [who], &new).await,
    };
    done.map_err(|problem| match (problem.status, problem.field.as_deref()) {
        (404, None) => problem.about("account"),
        (_, Some("network" | USER)) => problem.about("who"),
        _ => problem,
    })?;
    go_to(LIST, format!("{who} sends as {}.", new.account))
}

pub(super) async fn remove(sent: Submission) -> Outcome {
    let who = sent.form.text("who");
    match sent.form.text("kind") {
        USER => sent.change(&relays::REMOVE_USER, [who], &()).await?,
        _ => sent.change(&relays::REMOVE_NETWORK, [who], &()).await?,
    }
    sent.stay(format!("{who} has no relay now."))
}
