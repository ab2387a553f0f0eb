//! Who is told of problems, and the button that sends a test notice.

use axum::Json;
use maud::html;

use crate::api::notices::{NoticeOutcome, NoticeRecipient, SHOW, TEST};
use crate::pages::frame::{Outcome, PageUser, Submission};
use crate::pages::parts::{Rows, joined, quiet, readable_name};

/// The line on the page of the server, which also works while the store is away.
pub(super) async fn add_row(rows: &mut Rows, user: &PageUser) {
    let Ok(Json(setting)) = user.get(&SHOW, [], &()).await else {
        return rows.add("Notices", quiet("Not known now"), "");
    };

    let names = setting
        .to
        .iter()
        .map(|address| html! { (readable_name(address)) });
    let state = html! {
        @if setting.to.is_empty() {
            span.warn { "Off:" } " nobody is told of problems"
            span.hint { "Name addresses in the setting notices.to, and restart the server." }
        } @else {
            "Problems are reported to " (joined(names, setting.to.len()))
        }
        @for (address, reason) in &setting.unusable {
            span.hint { (readable_name(address)) " gets none: " (reason) "." }
        }
    };
    let test = html! {
        @if user.may(&TEST) && !setting.to.is_empty() {
            (user.form("/nodes/test-notice").button("Send test"))
        }
    };
    rows.add("Notices", state, test);
}

pub(super) async fn test(sent: Submission) -> Outcome {
    let Json(test) = sent.change(&TEST, [], &()).await?;
    if test.recipients.is_empty() {
        return sent.stay("This server sends no notices.");
    }
    let sentences: Vec<_> = test.recipients.iter().map(result).collect();
    sent.stay(sentences.join(" "))
}

fn result(recipient: &NoticeRecipient) -> String {
    let address = readable_name(&recipient.address);
    let detail = recipient.detail.as_deref().unwrap_or("no reason is known");
    match recipient.outcome {
        NoticeOutcome::Delivered => format!("The test notice was delivered to {address}."),
        NoticeOutcome::Sent => format!("The test notice was sent to {address}."),
        NoticeOutcome::Waiting => format!("The test notice to {address} waits: {detail}."),
        NoticeOutcome::Failed | NoticeOutcome::Unknown => {
            format!("The test notice has not reached {address}: {detail}.")
        }
    }
}
