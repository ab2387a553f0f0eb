//! The mail that was marked or rejected recently.

use cassmail_mail::RejectReason;
use cassmail_service::FilteredMail;
use cassmail_store::sets::SenderPattern;
use maud::{Markup, html};

use super::{User, page_below_home, senders};
use crate::pages::frame::Outcome;
use crate::pages::parts::{Column, Table, empty, quiet, shortened, time_at};

pub(super) async fn show(user: User) -> Outcome {
    let page = page_below_home("Marked and rejected mail");
    let Some(all) = user.service().filtered_mail(&user.session).await? else {
        return page.show(empty("This server keeps no record of it.", ""));
    };
    let columns = [
        Column::text("Sender"),
        Column::short("Time"),
        Column::short("What happened"),
        Column::actions(),
    ];
    let mut table = Table::new("Marked and rejected mail", columns);
    let now = user.site.services.clock.wall().as_secs();
    for mail in &all {
        let sender = mail.sender.as_ref().map_or_else(
            || quiet("delivery report"),
            |sender| html! { bdi { (shortened(&sender.to_string())) } },
        );
        let button = mail
            .remedy
            .as_ref()
            .map(|sender| allow_button(&user, sender));
        table.row([
            &sender,
            &time_at(now, mail.at.as_secs()),
            &fate(mail),
            &button.unwrap_or_default(),
        ]);
    }
    page.state(
        "Senders can be forged, so allow only those whom you know. Mail without a button cannot be \
         allowed here; ask your administrator. Rejected mail has to be sent again.",
    )
    .show(table.or(empty("No mail was marked or rejected recently.", "")))
}

fn fate(mail: &FilteredMail) -> &'static str {
    match mail.refusal {
        None => "Marked",
        Some(RejectReason::Blocked) => "Rejected: sender is blocked",
        Some(RejectReason::Unverified) => "Rejected: sender not verified",
        Some(_) => "Rejected as spam",
    }
}

fn allow_button(user: &User, sender: &SenderPattern) -> Markup {
    let name = sender.to_string();
    let form = user
        .form(senders::PATH)
        .hidden("access", "allow")
        .hidden("sender", &name);
    match sender {
        SenderPattern::Address(_) => form.button_for("Allow", &name),
        // The mailing list or the service that has sent it.
        _ => form.button(&format!("Allow all mail via {name}")),
    }
}
