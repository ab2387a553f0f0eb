//! What happens to the new mail of an account besides its mailbox, and as whom it may write.

use axum::Json;
use axum::extract::Path;
use cassmail_store::directory::Extra;
use maud::html;

use super::{at, page_of, read};
use crate::api::List;
use crate::api::accounts::{self, ForwardChange};
use crate::api::copies::{self, NewCopy};
use crate::api::senders::{self, SendersChange};
use crate::api::vacation;
use crate::pages::aliases::targets_hint;
use crate::pages::frame::{Outcome, PageUser, Submission, go_to};
use crate::pages::parts::{
    Column, Field, Table, account_path, count, empty, readable_name, section,
};

pub(super) async fn forward_form(user: PageUser, Path(address): Path<String>) -> Outcome {
    user.needs(&accounts::SET_FORWARD)?;
    let (account, tag) = read(&user, &address).await?;
    let targets = account.forward_to.join("\n");
    let field = Field::of_kind("textarea", "targets", "Forward to").value(&targets);
    let form = user
        .own_form()
        .tag(&tag)
        .field(field.hint(targets_hint(&user)).optional())
        .tick(
            "keep_copy",
            "Keep a copy in this mailbox",
            account.keep_copy || targets.is_empty(),
        );
    page_of(&address, "Forward")
        .state("Without an address, mail is not forwarded.")
        .show(form.submit("Save", &account_path(&address)))
}

pub(super) async fn set_forward(Path(address): Path<String>, sent: Submission) -> Outcome {
    let (targets, name) = (sent.form.words("targets"), readable_name(&address));
    let sentence = match targets.len() {
        0 => format!("{name} does not forward its mail."),
        number => format!("{name} forwards its mail to {}.", count(number, "address")),
    };
    let new = Json(ForwardChange {
        keep_copy: (!targets.is_empty()).then(|| sent.form.is_set("keep_copy")),
        targets: Some(targets),
    });
    sent.change(&accounts::SET_FORWARD, [&address], &new)
        .await?;
    go_to(
        account_path(&address),
        sent.with_warnings(sentence, &address, &name).await,
    )
}

pub(super) async fn copies_form(user: PageUser, Path(address): Path<String>) -> Outcome {
    user.needs(&copies::ADD)?;
    let List(all) = user.get(&copies::LIST, [&address], &()).await?;
    let columns = [
        Column::text("Deputy"),
        Column::short("Until").labelled(),
        Column::actions(),
    ];
    let mut table = Table::new("Deputies", columns);
    for one in &all {
        let end = user
            .form(at(&address, "copies") + "/remove")
            .hidden("to", &one.to);
        let until = one.until.as_deref().unwrap_or("no end");
        table.row([
            &user.address(&one.to),
            &until,
            &end.button_for("End", &one.to),
        ]);
    }
    let form = user
        .own_form()
        .field(Field::text("to", "Deputy").hint("An account of this server"))
        .field(Field::last_day())
        .submit("Copy new mail", &account_path(&address));
    page_of(&address, "Copies for deputies")
        .state("A deputy gets a copy of all new mail.")
        .show(html! { (table.or(empty("No deputies yet.", ""))) (section("New deputy", Ok(form))) })
}

pub(super) async fn add_copy(Path(address): Path<String>, sent: Submission) -> Outcome {
    let new = Json(NewCopy {
        to: sent.form.text("to").trim().to_owned(),
        until: sent.form.given("until"),
    });
    sent.change(&copies::ADD, [&address], &new).await?;
    go_to(
        account_path(&address),
        format!("{} gets a copy of new mail.", new.to),
    )
}

pub(super) async fn remove_copy(Path(address): Path<String>, sent: Submission) -> Outcome {
    let to = sent.form.text("to");
    sent.change(&copies::REMOVE, [&address, to], &()).await?;
    sent.stay(format!("{to} gets no more copies."))
}

pub(super) async fn vacation_form(user: PageUser, Path(address): Path<String>) -> Outcome {
    user.needs(&vacation::SET)?;
    let tagged = user.get_tagged(&vacation::SHOW, [&address], &()).await?;
    let Json(reply) = &tagged.shown;
    let end = user
        .form(at(&address, "vacation") + "/remove")
        .tag(&tagged.tag);
    let form = user.own_form().tag(&tagged.tag).vacation(reply);
    page_of(&address, "Vacation reply")
        .state("Each sender gets it once in seven days.")
        .aside(html! { @if reply.text.is_some() { (end.button("End replies")) } })
        .show(form.submit("Save", &account_path(&address)))
}

pub(super) async fn set_vacation(Path(address): Path<String>, sent: Submission) -> Outcome {
    let new = Json(sent.form.vacation());
    sent.change(&vacation::SET, [&address], &new).await?;
    let start = new.from.as_ref().map(|day| format!(" from {day}"));
    let (name, start) = (readable_name(&address), start.unwrap_or_default());
    go_to(
        account_path(&address),
        format!("{name} replies to new mail{start}."),
    )
}

pub(super) async fn remove_vacation(Path(address): Path<String>, sent: Submission) -> Outcome {
    sent.change(&vacation::REMOVE, [&address], &()).await?;
    go_to(
        account_path(&address),
        format!("{} sends no vacation reply.", readable_name(&address)),
    )
}

/// Without the extra permission, addresses can only be removed.
pub(super) fn may_change_senders(user: &PageUser, present: &[String]) -> bool {
    user.has_extra(Extra::Senders) || !present.is_empty()
}

pub(super) async fn senders_form(user: PageUser, Path(address): Path<String>) -> Outcome {
    user.needs(&senders::CHANGE)?;
    let tagged = user.get_tagged(&senders::SHOW, [&address], &()).await?;
    let hint = if user.has_extra(Extra::Senders) {
        "One on each line"
    } else {
        "You may remove addresses, but not add any"
    };
    let present = tagged.shown.senders.join("\n");
    let field = Field::of_kind("textarea", "add", "Addresses")
        .value(&present)
        .hint(hint);
    let form = user
        .own_form()
        .tag(&tagged.tag)
        .remember("shown", &present)
        .field(field.optional());
    page_of(&address, "Further sender addresses")
        .state("It may write as these, and as every address that delivers to it.")
        .show(form.submit("Save", &account_path(&address)))
}

pub(super) async fn set_senders(Path(address): Path<String>, sent: Submission) -> Outcome {
    let shown = sent.form.words("shown");
    let (mut add, mut remove) = (sent.form.words("add"), shown.clone());
    remove.retain(|old| {
        !add.iter()
            .any(|new| readable_name(new).eq_ignore_ascii_case(&readable_name(old)))
    });
    add.retain(|new| !shown.contains(new));
    let new = Json(SendersChange { add, remove });
    let Json(now) = sent.change(&senders::CHANGE, [&address], &new).await?;
    let senders = count(now.senders.len(), "further sender address");
    go_to(
        account_path(&address),
        format!("{} has {senders}.", readable_name(&address)),
    )
}
