//! `inbound`: the state of the checks of incoming mail, entries, and the style of marks.

use axum::Json;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::inbound::{
    self as calls, EntriesQuery, EntryAccess, EntryInfo, EntryRequest, InboundStatusInfo,
    MarkedRequest,
};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_store::sets::SenderPattern;

use super::api::{ApiAnswer, call};
use super::output::{only_if, print_json, print_list, word};
use crate::cli::{EntryArgs, InboundCommand};

/// What `--for` names.
#[derive(Clone, Copy)]
pub(crate) enum Scope<'a> {
    Server,
    Domain(&'a str),
    Account(&'a str),
}

impl<'a> Scope<'a> {
    fn of(name: Option<&'a str>) -> Self {
        match name {
            None => Self::Server,
            Some(address) if address.contains('@') => Self::Account(address),
            Some(domain) => Self::Domain(domain),
        }
    }

    fn name(self) -> &'a str {
        match self {
            Self::Server => "all",
            Self::Domain(name) | Self::Account(name) => name,
        }
    }
}

/// Runs an `inbound` command.
pub(crate) async fn run(client: &Client, command: InboundCommand) -> Outcome {
    match command {
        InboundCommand::Status { json } => status(client, json).await,
        InboundCommand::Allow(entry) => set(client, entry, EntryAccess::Allow).await,
        InboundCommand::Block(entry) => set(client, entry, EntryAccess::Block).await,
        InboundCommand::List { scope, json } => {
            list(client, Scope::of(scope.as_deref()), json).await
        }
        InboundCommand::Remove(entry) => remove(client, entry).await,
        InboundCommand::Marked { style, scope } => {
            marked(client, Scope::of(scope.as_deref()), style).await
        }
    }
}

async fn status(client: &Client, json: bool) -> Outcome {
    let status = call(client, &calls::STATUS, [], &()).await?;
    if json {
        print_json(&status);
    } else {
        status_lines(&status).into_iter().for_each(print::data);
    }
    Ok(())
}

fn status_lines(status: &InboundStatusInfo) -> Vec<String> {
    let (mode, mail) = (status.mode.as_str(), &status.counts);
    let lists = status.block_lists.join(", ");
    let lists = if lists.is_empty() { "none" } else { &lists };
    let rspamd = if status.has_rspamd { "on" } else { "off" };
    let marked = if mode == "observe" {
        "would be marked"
    } else {
        "marked"
    };
    let mut counts = vec![format!(
        "{} days: {} accepted, {} {marked}",
        mail.days, mail.accepted, mail.marked
    )];
    if mode == "enforce" || mail.deferred != 0 || mail.refused != 0 {
        counts.push(format!(
            "{} deferred, {} refused",
            mail.deferred, mail.refused
        ));
    }
    if matches!(mode, "observe" | "mark") {
        counts.push(format!(
            "enforce would refuse {} of these, and greylist {}",
            mail.would_refuse, mail.would_greylist
        ));
    }
    let mut lines = vec![
        format!("mode {mode}; block lists: {lists}; rspamd: {rspamd}"),
        counts.join("; "),
    ];
    if status.marked == "header" {
        let remedy = "to tag its subject, too: cassmail inbound marked subject";
        lines.push(format!("marked mail has only X-Spam-Flag; {remedy}"));
    }
    lines.extend(status.warnings.iter().map(|it| format!("warning: {it}")));
    lines
}

async fn set(client: &Client, entry: EntryArgs, access: EntryAccess) -> Outcome {
    let (scope, sender) = (Scope::of(entry.scope.as_deref()), entry.sender.as_str());
    let request = &Json(EntryRequest { access });
    match scope {
        Scope::Server => call(client, &calls::SET_OF_SERVER, [sender], request).await?,
        Scope::Domain(name) => call(client, &calls::SET_OF_DOMAIN, [name, sender], request).await?,
        Scope::Account(name) => {
            call(client, &calls::SET_OF_ACCOUNT, [name, sender], request).await?;
        }
    }
    let done = match access {
        EntryAccess::Allow => "allowed",
        EntryAccess::Block => "blocked",
    };
    print::data(format!("{sender} {done} for {}", scope.name()));

    if matches!(access, EntryAccess::Block) {
        warn_of_new_block(client, scope, sender).await;
    }
    Ok(())
}

/// Warns if a new entry blocks senders of this server. The entry is stored by now, so a failure to
/// read it does not fail the command.
async fn warn_of_new_block(client: &Client, scope: Scope<'_>, sender: &str) {
    let query = EntriesQuery { own: Some(true) };
    if let Ok(pattern) = sender.parse::<SenderPattern>()
        && let Ok(entries) = read_entries(client, scope, query).await
        && let Some(entry) = entries
            .iter()
            .find(|entry| entry.sender == pattern.to_string())
    {
        warn_of_local_senders(entry);
    }
}

/// When a domain loses an alias, an entry that guarded this name against strangers begins to block
/// senders of this server. To find such entries, all accounts of the domain would have to be read.
pub(crate) fn warn_of_removed_alias(alias: &str) {
    print::remark(format!(
        "if you have blocked {alias} against forgers, remove that entry: it now also blocks the \
         accounts of related domains on this server; \"cassmail inbound list\" warns of it"
    ));
}

fn warn_of_local_senders(entry: &EntryInfo) {
    if entry.blocks_local_senders {
        print::remark(format!(
            "warning: the entry {} for {} also blocks accounts of this server",
            entry.sender,
            Scope::of(entry.scope.as_deref()).name()
        ));
    }
}

async fn remove(client: &Client, entry: EntryArgs) -> Outcome {
    let (scope, sender) = (Scope::of(entry.scope.as_deref()), entry.sender.as_str());
    match scope {
        Scope::Server => call(client, &calls::REMOVE_OF_SERVER, [sender], &()).await?,
        Scope::Domain(name) => call(client, &calls::REMOVE_OF_DOMAIN, [name, sender], &()).await?,
        Scope::Account(name) => {
            call(client, &calls::REMOVE_OF_ACCOUNT, [name, sender], &()).await?;
        }
    }
    print::data(format!("entry {sender} for {} removed", scope.name()));
    Ok(())
}

async fn read_entries(
    client: &Client,
    scope: Scope<'_>,
    query: EntriesQuery,
) -> Outcome<Vec<ApiAnswer<EntryInfo>>> {
    let query = &Query(query);
    match scope {
        Scope::Server => call(client, &calls::LIST_OF_SERVER, [], query).await,
        Scope::Domain(name) => call(client, &calls::LIST_OF_DOMAIN, [name], query).await,
        Scope::Account(name) => call(client, &calls::LIST_OF_ACCOUNT, [name], query).await,
    }
}

async fn list(client: &Client, scope: Scope<'_>, json: bool) -> Outcome {
    let list = read_entries(client, scope, EntriesQuery::default()).await?;
    print_list(&list, json, |entry| {
        let scope = Scope::of(entry.scope.as_deref()).name();
        let author = only_if(entry.by_user, "\tby the user");
        format!("{}\t{}\t{scope}{author}", word(entry.access), entry.sender)
    });

    for entry in &list {
        warn_of_local_senders(entry);
    }
    Ok(())
}

/// Changes the style of marks if one is named, and prints it.
pub(crate) async fn marked(client: &Client, scope: Scope<'_>, style: Option<String>) -> Outcome {
    if let Some(marked) = style {
        let request = &Json(MarkedRequest { marked });
        match scope {
            Scope::Server => call(client, &calls::SET_MARKED_OF_SERVER, [], request).await?,
            Scope::Domain(name) => {
                call(client, &calls::SET_MARKED_OF_DOMAIN, [name], request).await?;
            }
            Scope::Account(name) => {
                call(client, &calls::SET_MARKED_OF_ACCOUNT, [name], request).await?;
            }
        }
    }
    let shown = match scope {
        Scope::Server => call(client, &calls::SHOW_MARKED_OF_SERVER, [], &()).await?,
        Scope::Domain(name) => call(client, &calls::SHOW_MARKED_OF_DOMAIN, [name], &()).await?,
        Scope::Account(name) => call(client, &calls::SHOW_MARKED_OF_ACCOUNT, [name], &()).await?,
    };
    let (name, origin) = (scope.name(), only_if(shown.is_inherited, " (inherited)"));
    print::data(format!("marked mail for {name}: {}{origin}", shown.marked));
    Ok(())
}
