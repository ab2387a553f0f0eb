//! Allowed and blocked senders, and how marked mail looks: for the server, a domain or an account.

use axum::Json;
use axum::extract::Query;
use maud::{Markup, html};

use super::Owner;
use crate::api::List;
use crate::api::inbound::{
    self as calls, EntriesQuery, EntryAccess, EntryInfo, EntryRequest, MarkedInfo, MarkedRequest,
};
use crate::pages::frame::{Outcome, Page, PageUser, Submission, Tab, Tagged, go_to, query};
use crate::pages::parts::{
    Choice, Column, Field, ListQuery, PAGE_SIZE, Rows, Table, button_link, count, empty, main_link,
    readable_name, section,
};
use crate::problem::Problem;

/// Whose rules are meant.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    Server,
    Domain,
    Account,
}

impl Level {
    /// The server has the empty name.
    fn of(name: &str) -> Self {
        match name {
            "" => Self::Server,
            _ if Owner(name).is_account() => Self::Account,
            _ => Self::Domain,
        }
    }

    fn may_change(self, user: &PageUser) -> Result<(), Problem> {
        match self {
            Self::Server => user.needs(&calls::SET_OF_SERVER),
            Self::Domain => user.needs(&calls::SET_OF_DOMAIN),
            Self::Account => user.needs(&calls::SET_OF_ACCOUNT),
        }
    }
}

pub(in crate::pages) fn incoming_path(name: &str) -> String {
    query("/inbound/rules", &[("for", name)])
}

pub(in crate::pages) fn add_incoming(rows: &mut Rows, name: &str) {
    let button =
        html! { a.button href=(incoming_path(name)) aria-label="Show: Incoming mail" { "Show" } };
    rows.add(
        "Incoming mail",
        "Allowed and blocked senders, and marked mail",
        button,
    );
}

fn page(name: &str, title: &str) -> Page {
    match Level::of(name) {
        Level::Server => Page::new(Tab::Inbound, title).below("/inbound", "Incoming mail"),
        Level::Domain | Level::Account => Owner(name).page(title),
    }
}

fn readable_owner(name: &str) -> String {
    if name.is_empty() {
        "the whole server".to_owned()
    } else {
        readable_name(name)
    }
}

async fn marked(user: &PageUser, name: &str) -> Result<Tagged<Json<MarkedInfo>>, Problem> {
    match Level::of(name) {
        Level::Server => {
            user.get_tagged(&calls::SHOW_MARKED_OF_SERVER, [], &())
                .await
        }
        Level::Domain => {
            user.get_tagged(&calls::SHOW_MARKED_OF_DOMAIN, [name], &())
                .await
        }
        Level::Account => {
            user.get_tagged(&calls::SHOW_MARKED_OF_ACCOUNT, [name], &())
                .await
        }
    }
}

fn style_words(style: &str) -> String {
    match style {
        "subject" => "Gets a tag in its subject, and the header X-Spam-Flag".to_owned(),
        "header" => "Gets only the header X-Spam-Flag".to_owned(),
        "junk" => "Goes to the folder Junk; without IMAP, gets a tag in its subject".to_owned(),
        account => format!("Goes to {}", readable_name(account)),
    }
}

pub(super) async fn show(user: PageUser, list: ListQuery) -> Outcome {
    let name = list.text("for");
    let level = Level::of(name);
    let is_own = list.given("within").is_none();
    let wanted = Query(EntriesQuery { own: Some(is_own) });
    let within = match (level, is_own) {
        (Level::Account, _) => None,
        (Level::Domain, true) => Some(("yes", "Show those of its accounts, too")),
        (Level::Server, true) => Some(("yes", "Show those of all domains and accounts, too")),
        (_, false) => Some(("", "Show only its own")),
    };
    let List(entries) = match level {
        Level::Server => user.get(&calls::LIST_OF_SERVER, [], &wanted).await?,
        Level::Domain => user.get(&calls::LIST_OF_DOMAIN, [name], &wanted).await?,
        Level::Account => user.get(&calls::LIST_OF_ACCOUNT, [name], &wanted).await?,
    };
    let form = |page: &str| {
        let path = query(&format!("/inbound/rules/{page}"), &[("for", name)]);
        level.may_change(&user).ok().map(|()| path)
    };
    let mut rows = Rows::default();
    if level == Level::Account || user.may(&calls::SHOW_MARKED_OF_DOMAIN) {
        let Json(style) = marked(&user, name).await?.shown;
        let is_inherited = style.is_inherited && level != Level::Server;
        let value = html! {
            (style_words(&style.marked)) @if is_inherited { span.quiet { " (inherited)" } }
        };
        rows.setting("Mail that may be spam", value, form("marked"));
    }
    let blocked = entries
        .iter()
        .filter(|one| matches!(one.access, EntryAccess::Block))
        .count();
    let allowed = entries.len().saturating_sub(blocked);
    page(name, "Allowed and blocked senders")
        .state(format!(
            "{} allowed, {blocked} blocked.",
            count(allowed, "sender")
        ))
        .aside(main_link(form("add"), "Add sender"))
        .show(html! {
            (rows.titled("Marked mail"))
            (section("Senders", Ok(table(&user, &list, &entries))))
            @if let Some((value, label)) = within {
                p.links { a href=(list.with("within", value)) { (label) } }
            }
        })
}

fn table(user: &PageUser, list: &ListQuery, entries: &[EntryInfo]) -> Markup {
    let columns = [
        Column::text("Sender"),
        Column::short("Its mail is"),
        Column::text("For").labelled(),
        Column::actions(),
    ];
    let mut table = Table::new("Allowed and blocked senders", columns);
    let part = list.text("q").to_lowercase();
    let found: Vec<_> = entries
        .iter()
        .filter(|one| one.sender.to_lowercase().contains(&part))
        .collect();
    let (shown, paging) = list.page_of(&found);
    for entry in shown {
        let owner = entry.scope.as_deref().unwrap_or_default();
        let access = match (entry.access, entry.by_user) {
            (EntryAccess::Allow, false) => "allowed",
            (EntryAccess::Allow, true) => "allowed by the user",
            (EntryAccess::Block, false) if entry.blocks_local_senders => {
                "blocked, also from this server"
            }
            (EntryAccess::Block, false) => "blocked",
            (EntryAccess::Block, true) => "blocked by the user",
        };
        let remove = user
            .form("/inbound/rules/remove")
            .hidden("for", owner)
            .hidden("sender", &entry.sender);
        let remove = html! {
            @if Level::of(owner).may_change(user).is_ok() {
                (remove.button_for("Remove", &entry.sender))
            }
        };
        let link = html! { a href=(incoming_path(owner)) { (readable_owner(owner)) } };
        // With A-labels: in Unicode, a forged domain can look like the one that it imitates.
        table.row([&entry.sender, &access, &link, &remove]);
    }
    let nothing = if entries.is_empty() {
        empty("No sender is allowed or blocked yet.", "")
    } else {
        empty(
            "No sender matches.",
            button_link(Some(list.with("q", "")), "Show all"),
        )
    };
    html! {
        @if entries.len() > PAGE_SIZE {
            (list.filters().keep("for").keep("within").search("q", "Part of a sender").finish())
        }
        (table.or(nothing))
        (paging)
    }
}

pub(super) async fn marked_form(user: PageUser, list: ListQuery) -> Outcome {
    let name = list.text("for");
    Level::of(name).may_change(&user)?;
    let tagged = marked(&user, name).await?;
    let is_server = Level::of(name) == Level::Server;
    let own = if tagged.shown.is_inherited && !is_server {
        "default"
    } else {
        &tagged.shown.marked
    };
    let mut choices: Vec<_> = ["subject", "header", "junk"]
        .map(|style| Choice::new(style, style_words(style), own == style))
        .into();
    let account = if own.contains('@') { own } else { "" };
    if !is_server {
        choices.insert(
            0,
            Choice::new("default", Owner(name).inherited(), own == "default"),
        );
        let choice = Choice::new(
            "account",
            "Goes to this account of the domain:",
            !account.is_empty(),
        );
        choices.push(choice.with_text("account", "Account for marked mail", account));
    }
    let form = user.own_form().hidden("account_before", account);
    let form = form.tag(&tagged.tag).hidden("for", name).one_of(
        "marked",
        "Mail that may be spam",
        &choices,
    );
    page(name, "Marked mail").show(form.submit("Save", &incoming_path(name)))
}

pub(super) async fn set_marked(sent: Submission) -> Outcome {
    let name = sent.form.text("for");
    let account = sent.form.text("account").trim();
    let marked = match sent.form.text("marked") {
        "account" if account.contains('@') => account,
        "account" => return Err(Problem::invalid("account", "type its whole address").into()),
        // Without the script, typing does not select the choice.
        _ if !account.is_empty() && account != sent.form.text("account_before") => {
            let text = "select the choice beside this address, or empty the field";
            return Err(Problem::invalid("account", text).into());
        }
        style => style,
    };
    let new = &Json(MarkedRequest {
        marked: marked.to_owned(),
    });
    let changed = match Level::of(name) {
        Level::Server => sent.change(&calls::SET_MARKED_OF_SERVER, [], new).await,
        Level::Domain => sent.change(&calls::SET_MARKED_OF_DOMAIN, [name], new).await,
        Level::Account => {
            sent.change(&calls::SET_MARKED_OF_ACCOUNT, [name], new)
                .await
        }
    };
    changed.map_err(|problem| match problem.status {
        404 => problem.about("account"),
        _ => problem,
    })?;
    go_to(
        incoming_path(name),
        format!(
            "Saved how the marked mail of {} looks.",
            readable_owner(name)
        ),
    )
}

pub(super) async fn add_form(user: PageUser, list: ListQuery) -> Outcome {
    let name = list.text("for");
    Level::of(name).may_change(&user)?;
    let hint = "An address, a domain with its subdomains, or a network such as 192.0.2.0/24";
    let choices = [
        Choice::new("block", "Block", true).hint("Its mail is rejected."),
        Choice::new("allow", "Allow", false)
            .hint("Its mail gets no mark, if the sender is proved."),
    ];
    let form = user
        .own_form()
        .hidden("for", name)
        .field(Field::text("sender", "Sender").hint(hint))
        .one_of("access", "What to do", &choices);
    page(name, "Add sender")
        .state(format!("For the mail of {}.", readable_owner(name)))
        .show(form.submit("Add sender", &incoming_path(name)))
}

pub(super) async fn add(sent: Submission) -> Outcome {
    let (name, sender) = (sent.form.text("for"), sent.form.text("sender").trim());
    let access = sent.form.value("access")?;
    let new = &Json(EntryRequest { access });
    match Level::of(name) {
        Level::Server => sent.change(&calls::SET_OF_SERVER, [sender], new).await?,
        Level::Domain => {
            sent.change(&calls::SET_OF_DOMAIN, [name, sender], new)
                .await?;
        }
        Level::Account => {
            sent.change(&calls::SET_OF_ACCOUNT, [name, sender], new)
                .await?;
        }
    }
    go_to(
        incoming_path(name),
        match access {
            EntryAccess::Allow => format!("{sender} is allowed."),
            EntryAccess::Block => format!("{sender} is blocked."),
        },
    )
}

pub(super) async fn remove(sent: Submission) -> Outcome {
    let (name, sender) = (sent.form.text("for"), sent.form.text("sender"));
    match Level::of(name) {
        Level::Server => sent.change(&calls::REMOVE_OF_SERVER, [sender], &()).await?,
        Level::Domain => {
            sent.change(&calls::REMOVE_OF_DOMAIN, [name, sender], &())
                .await?;
        }
        Level::Account => {
            sent.change(&calls::REMOVE_OF_ACCOUNT, [name, sender], &())
                .await?;
        }
    }
    sent.stay(format!("The entry for {sender} was removed."))
}
