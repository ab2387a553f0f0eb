//! `trash`: turns it on, lists it, restores from it, and empties it.

use anyhow::anyhow;
use axum::Json;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::trash::{
    self, NewTrashSetting, TrashFilter, TrashPage, TrashRestoreRequest, TrashSize, TrashedMessage,
};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;

use super::api::call;
use super::confirm::{can_ask, confirm_removal};
use super::mailbox::{PAGE_SIZE, PAGE_SIZE_WITH_HEADERS};
use super::message::seconds;
use super::output::{day, moment, only_if};
use super::sizes::size;
use crate::cli::TrashCommand;

/// Runs a `trash` command.
pub(crate) async fn run(client: &Client, command: TrashCommand) -> Outcome {
    match command {
        TrashCommand::Set { days } => {
            call(client, &trash::SET, [], &Json(NewTrashSetting { days })).await?;
            print::remark(match days {
                0 => "the trash is off; what it has stays until its day".to_owned(),
                _ => format!(
                    "mail that is removed from now on is kept for {}",
                    print::count(days.into(), "day", "days")
                ),
            });
            Ok(())
        }
        TrashCommand::List {
            address,
            headers,
            json,
        } => list(client, &address, headers, json).await,
        TrashCommand::Restore {
            address,
            ids,
            since,
            dry_run,
        } => {
            let since = seconds("since", since.as_deref())?;
            restore(
                client,
                &address,
                Json(TrashRestoreRequest {
                    ids,
                    since,
                    dry_run,
                }),
            )
            .await
        }
        TrashCommand::Empty {
            address,
            before,
            id,
            yes,
            ..
        } => {
            let before = seconds("before", before.as_deref())?;
            empty(client, address.as_deref(), TrashFilter { before, id }, yes).await
        }
    }
}

async fn list(client: &Client, address: &str, headers: Option<String>, json: bool) -> Outcome {
    let names = headers.clone().unwrap_or_default().to_ascii_lowercase();
    let limit = headers
        .as_ref()
        .map_or(PAGE_SIZE, |_| PAGE_SIZE_WITH_HEADERS);
    let mut range = Query(TrashPage {
        after: None,
        limit: Some(limit),
        headers,
    });
    loop {
        let page = call(client, &trash::LIST, [address], &range).await?;
        for message in &page {
            if json {
                print::data(&message.json);
            } else {
                print::data(line(message, &names));
            }
        }
        let Some(last) = page.get(limit - 1) else {
            return Ok(());
        };
        range.after = Some(last.position.clone());
    }
}

fn line(message: &TrashedMessage, names: &str) -> String {
    let (id, size) = (&message.id, size(message.octets));
    let (removed, kept) = (moment(message.removed_at), day(message.kept_until));
    let field = |name: &str| message.headers.get(name.trim()).map_or("", String::as_str);
    let names = names.split_terminator(',');
    let fields: String = names.flat_map(|name| ["\t", field(name)]).collect();
    format!("{id}\t{size}\tremoved {removed} UTC\tkept until {kept}{fields}")
}

async fn restore(client: &Client, address: &str, request: Json<TrashRestoreRequest>) -> Outcome {
    let done = call(client, &trash::RESTORE, [address], &request).await?;
    print::data(format!(
        "{} {}restored as new mail{}",
        print::count(done.restored, "message", "messages"),
        only_if(request.dry_run, "would be "),
        only_if(
            done.present > 0,
            &format!(", {} here already", done.present)
        ),
    ));
    if request.dry_run {
        print::remark(format!("the copies need {}", size(done.octets)));
    }
    for id in &done.gone {
        print::remark(format!("message {id} is no longer in the trash"));
    }
    for id in &done.damaged {
        print::remark(format!("message {id} is damaged"));
    }
    match done.gone.len() + done.damaged.len() {
        0 => Ok(()),
        number => Err(Failure::failed(anyhow!(
            "{} not restored",
            print::messages(number)
        ))),
    }
}

async fn empty(client: &Client, address: Option<&str>, filter: TrashFilter, yes: bool) -> Outcome {
    if !yes && can_ask() {
        let asked = Query(filter.clone());
        let found = match address {
            Some(address) => call(client, &trash::SIZE, [address], &asked).await?,
            None => call(client, &trash::SIZE_OF_ALL, [], &asked).await?,
        };
        let whose = address.unwrap_or("all accounts");
        confirm_removal(&format!("{} from the trash of {whose}", amount(*found)))?;
    }
    let deleted = match address {
        Some(address) => call(client, &trash::EMPTY, [address], &Json(filter)).await?,
        None => call(client, &trash::EMPTY_ALL, [], &Json(filter)).await?,
    };
    print::data(format!("{} deleted", amount(*deleted)));
    Ok(())
}

/// Such as "2 messages (58.8 KiB)".
pub(super) fn amount(trash: TrashSize) -> String {
    let messages = print::count(trash.messages, "message", "messages");
    format!("{messages} ({})", size(trash.octets))
}

/// What the question before the removal of an account, or of several, has to add. An older server
/// has no trash, and refuses the calls.
pub(super) async fn trash_clause(client: &Client, address: Option<&str>) -> String {
    let Some(address) = address else {
        let setting = call(client, &trash::SHOW, [], &()).await;
        return only_if(setting.is_ok_and(|it| it.days > 0), " and their trash").to_owned();
    };
    let all = Query(TrashFilter::default());
    match call(client, &trash::SIZE, [address], &all).await {
        Ok(found) if found.messages > 0 => format!(", and its trash with {},", amount(*found)),
        _ => String::new(),
    }
}
