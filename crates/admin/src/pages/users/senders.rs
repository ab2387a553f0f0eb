//! Allowed and blocked senders, and how marked mail looks.

use axum::Json;
use axum::extract::Query;
use cassmail_store::sets::SenderPattern;
use maud::{Markup, html};

use super::{SentForm, User, page_below_home};
use crate::api::List;
use crate::api::inbound::{
    EntryAccess, EntryInfo, EntryRequest, LIST_OF_ACCOUNT, MarkedInfo, MarkedRequest,
    REMOVE_OF_ACCOUNT, SET_MARKED_OF_ACCOUNT, SET_OF_ACCOUNT, SHOW_MARKED_OF_ACCOUNT,
};
use crate::pages::frame::{Outcome, Typed, go_to};
use crate::pages::parts::{
    Choice, Column, Field, Table, caution, empty, quiet, readable_name, section,
};
use crate::problem::Problem;

pub(super) const PATH: &str = "/senders";

/// The styles of marks that users can choose, as the API and as they call them.
const MARK_STYLES: [(&str, &str); 3] = [
    ("subject", "Gets a tag in its subject"),
    ("header", "Gets only the hidden header X-Spam-Flag"),
    (
        "junk",
        "Goes to the folder Junk; without IMAP, gets a tag in its subject",
    ),
];

pub(super) async fn show(user: User) -> Outcome {
    let List(entries) = user.call(&LIST_OF_ACCOUNT, &Query::default()).await?;
    let choices = [
        Choice::new("block", "Block", true).hint("Its mail is rejected."),
        Choice::new("allow", "Allow", false)
            .hint("Its mail is not marked or rejected, if it proves where it comes from."),
    ];
    let form = user
        .form(PATH)
        .field(Field::text("sender", "Sender").hint("An address, or a domain with its subdomains"))
        .one_of("access", "What to do", &choices);
    page_below_home("Senders")
        .state("A sender whom your administrator has blocked stays blocked.")
        .show(html! {
            @if !user.service().are_entries_applied() {
                (caution("This server does not filter mail now, so these entries have no effect."))
            }
            (table(&user, &entries))
            (section("New sender", Ok(form.submit("Add sender", "/"))))
        })
}

fn table(user: &User, entries: &[EntryInfo]) -> Markup {
    let columns = [
        Column::text("Sender"),
        Column::short("Its mail is"),
        Column::actions(),
    ];
    let mut table = Table::new("Allowed and blocked senders", columns);
    for entry in entries {
        let access = match entry.access {
            EntryAccess::Allow => "allowed",
            EntryAccess::Block => "blocked",
        };
        let action = if entry.by_user {
            let form = user.form("/senders/remove").hidden("sender", &entry.sender);
            form.button_for("Remove", &entry.sender)
        } else {
            quiet("Set by your administrator")
        };
        // With A-labels: in Unicode, a forged domain can look like the one that it imitates.
        table.row([&html! { bdi { (entry.sender) } }, &access, &action]);
    }
    table.or(empty("No sender is allowed or blocked yet.", ""))
}

fn typed_sender(typed: &Typed) -> Result<String, Problem> {
    let expected = "expected an address such as name@example.org, or a domain such as example.org";
    let sender: Result<SenderPattern, _> = typed.text("sender").parse();
    Ok(sender
        .map_err(|_| Problem::invalid("sender", expected))?
        .to_string())
}

pub(super) async fn add(SentForm { user, typed }: SentForm) -> Outcome {
    let (sender, access) = (typed_sender(&typed)?, typed.value("access")?);
    user.call_for(&SET_OF_ACCOUNT, &sender, &Json(EntryRequest { access }))
        .await?;
    let notice = match access {
        EntryAccess::Allow => {
            format!("{sender} is allowed, if its mail proves where it comes from.")
        }
        EntryAccess::Block => format!("{sender} is blocked."),
    };
    go_to(PATH, notice)
}

pub(super) async fn remove(SentForm { user, typed }: SentForm) -> Outcome {
    let sender = typed_sender(&typed)?;
    user.call_for(&REMOVE_OF_ACCOUNT, &sender, &()).await?;
    go_to(PATH, format!("The entry for {sender} was removed."))
}

/// False if an administrator has chosen an account for marked mail.
pub(super) fn may_choose_marks(style: &MarkedInfo) -> bool {
    MARK_STYLES.iter().any(|(name, _)| *name == style.marked)
}

pub(super) fn marks_in_words(style: &MarkedInfo) -> String {
    match MARK_STYLES.iter().find(|(name, _)| *name == style.marked) {
        Some((_, words)) => (*words).to_owned(),
        None => format!("Goes to {}", readable_name(&style.marked)),
    }
}

pub(super) async fn show_marks(user: User) -> Outcome {
    let Json(style) = user.call(&SHOW_MARKED_OF_ACCOUNT, &()).await?;
    let page = page_below_home("Mail that may be spam");
    if !may_choose_marks(&style) {
        return page
            .show(html! { p { (marks_in_words(&style)) ", as your administrator has set." } });
    }
    let choices = MARK_STYLES.map(|(name, words)| Choice::new(name, words, name == style.marked));
    let form = user.form("/marks").one_of("marked", "Such mail", &choices);
    page.state("It is delivered with a mark, by which your mail program can sort it.")
        .show(form.submit("Save", "/"))
}

pub(super) async fn set_marks(SentForm { user, typed }: SentForm) -> Outcome {
    let marked = typed.text("marked").to_owned();
    user.call(&SET_MARKED_OF_ACCOUNT, &Json(MarkedRequest { marked }))
        .await?;
    go_to("/", "Saved how marked mail looks.")
}
