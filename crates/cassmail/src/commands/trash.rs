//! `trash`: turns the trash on, lists it, restores from it, and empties it.

use anyhow::anyhow;
use axum::Json;
use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::store::{self, FormatInfo};
use cassmail_admin::api::trash::{
    self, NewDomainTrash, NewTrashSetting, TrashFilter, TrashPage, TrashRestoreRequest, TrashSize,
    TrashedMessage,
};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use jiff::Timestamp;

use super::api::{all_domains, call};
use super::confirm::{can_ask, confirm_removal};
use super::encryption::MISSING_KEY_ADVICE;
use super::mailbox::{PAGE_SIZE, PAGE_SIZE_WITH_HEADERS};
use super::message::seconds;
use super::output::{day, moment, only_if, prefixed};
use super::sizes::size;
use crate::cli::TrashCommand;

/// Runs a `trash` command.
pub(crate) async fn run(client: &Client, command: TrashCommand) -> Outcome {
    match command {
        TrashCommand::Set {
            days,
            domain: Some(domain),
            ..
        } => set_days_of(client, &domain, days).await,
        TrashCommand::Set { days, .. } => set_days(client, days.unwrap_or_default()).await,
        TrashCommand::List {
            address,
            folder,
            headers,
            json,
        } => list(client, &address, folder, headers, json).await,
        TrashCommand::Restore {
            address,
            ids,
            since,
            dry_run,
        } => {
            let since = seconds("since", since.as_deref())?;
            let request = Json(TrashRestoreRequest {
                ids,
                since,
                dry_run,
            });
            restore(client, &address, request).await
        }
        TrashCommand::Empty {
            address,
            domain,
            before,
            id,
            yes,
            ..
        } => {
            let before = seconds("before", before.as_deref())?;
            empty(
                client,
                address.as_deref(),
                TrashFilter { before, id, domain },
                yes,
            )
            .await
        }
    }
}

async fn set_days(client: &Client, days: u16) -> Outcome {
    let format = store_format(client).await;
    call(client, &trash::SET, [], &Json(NewTrashSetting { days })).await?;

    let domains = all_domains(client).await.unwrap_or_default();
    let own_days: Vec<_> = domains
        .iter()
        .filter_map(|domain| domain.trash_days)
        .collect();
    if days == 0 && own_days.iter().any(|days| *days > 0) {
        print::remark("the trash is off only for domains without days of their own");
    } else {
        print::remark(described(days));
    }
    if !own_days.is_empty() {
        print::remark("some domains keep their own days; see: cassmail domain list");
    }
    note_new_format(client, format).await;
    Ok(())
}

async fn set_days_of(client: &Client, domain: &str, days: Option<u16>) -> Outcome {
    let format = store_format(client).await;
    call(
        client,
        &trash::SET_OF_DOMAIN,
        [domain],
        &Json(NewDomainTrash { days }),
    )
    .await?;

    let setting = call(client, &trash::SHOW_OF_DOMAIN, [domain], &()).await?;
    print::remark(format!("{domain}: {}", described(setting.days)));
    note_new_format(client, format).await;
    Ok(())
}

async fn store_format(client: &Client) -> Option<FormatInfo> {
    call(client, &store::SHOW, [], &()).await.ok()?.typed.format
}

async fn note_new_format(client: &Client, before: Option<FormatInfo>) {
    if let Some((before, now)) = before.zip(store_format(client).await)
        && before != now
    {
        print::remark(format!(
            "the store is now opened only by {}; for a return, the data folder keeps a backup of \
             all present mail for seven days",
            now.opened_by
        ));
    }
}

fn described(days: u16) -> String {
    match days {
        0 => "the trash is off; what it has stays until its day".to_owned(),
        _ => format!(
            "mail that is removed from now on is kept for {}",
            print::count(days.into(), "day", "days")
        ),
    }
}

async fn list(
    client: &Client,
    address: &str,
    folder: Option<String>,
    headers: Option<String>,
    json: bool,
) -> Outcome {
    let header_names = headers.clone().unwrap_or_default().to_ascii_lowercase();
    let limit = if headers.is_some() {
        PAGE_SIZE_WITH_HEADERS
    } else {
        PAGE_SIZE
    };
    let mut query = Query(TrashPage {
        folder,
        after: None,
        limit: Some(limit),
        headers,
    });

    loop {
        let page = call(client, &trash::LIST, [address], &query).await?;
        if page.is_empty() && query.after.is_none() && !json {
            print::remark(match query.folder {
                Some(_) => "the trash is empty for this folder",
                None => "the trash is empty for the INBOX; cassmail mailbox folders shows all",
            });
        }
        for message in &page {
            if json {
                print::data(&message.json);
            } else {
                print::data(line(message, &header_names));
            }
        }

        // Only a full page can be followed by another.
        let Some(last) = page.get(limit - 1) else {
            return Ok(());
        };
        query.after = Some(last.position.clone());
    }
}

fn line(message: &TrashedMessage, header_names: &str) -> String {
    let field = |name: &str| message.headers.get(name.trim()).map_or("", String::as_str);
    let fields: String = header_names
        .split_terminator(',')
        .flat_map(|name| ["\t", field(name)])
        .collect();
    let now = Timestamp::now().as_second().unsigned_abs();
    let delay = only_if(message.is_overdue(now), " plus downtime");

    format!(
        "{}\t{}\tremoved {} UTC\tkept until {}{delay}{fields}",
        message.id,
        size(message.octets),
        moment(message.removed_at),
        day(message.kept_until)
    )
}

async fn restore(client: &Client, address: &str, request: Json<TrashRestoreRequest>) -> Outcome {
    let report = call(client, &trash::RESTORE, [address], &request).await?;

    print::data(format!(
        "{} {}restored as new mail{}",
        print::count(report.restored, "message", "messages"),
        only_if(request.dry_run, "would be "),
        only_if(
            report.present > 0,
            &format!(", {} here already", report.present)
        ),
    ));
    super::mailbox::restore::name_folders(&report.folders);
    if request.dry_run {
        print::remark(format!("the copies need {}", size(report.octets)));
    }
    if report.fills_mailbox {
        print::remark(
            "warning: with them the mailbox is full, and takes no new mail until they are fetched \
             and removed; to raise its quota: cassmail account quota set",
        );
    }

    for id in &report.gone {
        print::remark(format!("message {id} is no longer in the trash"));
    }
    for id in report.corrupt_ids() {
        print::remark(format!("message {id} is damaged"));
    }
    for (id, key) in &report.missing_keys {
        print::remark(format!("message {id} needs the key {key}"));
    }
    if !report.missing_keys.is_empty() {
        print::remark(MISSING_KEY_ADVICE);
    }

    match report.gone.len() + report.damaged.len() {
        0 => Ok(()),
        number => Err(Failure::failed(anyhow!(
            "{} not restored",
            print::messages(number)
        ))),
    }
}

async fn empty(client: &Client, address: Option<&str>, filter: TrashFilter, yes: bool) -> Outcome {
    if !yes && can_ask() {
        let query = Query(filter.clone());
        let usage = match address {
            Some(address) => call(client, &trash::SIZE, [address], &query).await?,
            None => call(client, &trash::SIZE_OF_ALL, [], &query).await?,
        };
        let owner = address
            .or(filter.domain.as_deref())
            .unwrap_or("all accounts");
        confirm_removal(&format!("{} from the trash of {owner}", amount(*usage)))?;
    }

    let usage = match address {
        Some(address) => call(client, &trash::EMPTY, [address], &Json(filter)).await?,
        None => call(client, &trash::EMPTY_ALL, [], &Json(filter)).await?,
    };
    print::data(format!("{} deleted", amount(*usage)));
    Ok(())
}

/// Formats the size of a trash, such as "2 messages (58.8 KiB)".
pub(super) fn amount(trash: TrashSize) -> String {
    let messages = print::count(trash.messages, "message", "messages");
    format!("{messages} ({})", size(trash.octets))
}

/// The size of a trash after a tab, for a list; empty if the trash is.
pub(super) fn column(trash: Option<TrashSize>) -> String {
    prefixed(
        "\ttrash ",
        trash.filter(|trash| trash.messages > 0).map(amount),
    )
}

/// Whether the server of an account has ever had a trash; false if it is too old to say.
pub(super) async fn was_on(client: &Client, address: &str) -> bool {
    let domain = address.rsplit('@').next().unwrap_or_default();
    call(client, &trash::SHOW_OF_DOMAIN, [domain], &())
        .await
        .is_ok_and(|setting| setting.was_on)
}

/// The words about the trash in the confirmation before an account is removed; `None` stands for
/// several accounts. Errors are ignored, since an older server has no trash and refuses the calls.
pub(super) async fn trash_clause(client: &Client, address: Option<&str>) -> String {
    let Some(address) = address else {
        let setting = call(client, &trash::SHOW, [], &()).await;
        let is_on = setting.is_ok_and(|setting| setting.days > 0);
        return only_if(is_on, " and their trash").to_owned();
    };

    let query = Query(TrashFilter::default());
    match call(client, &trash::SIZE, [address], &query).await {
        Ok(usage) if usage.messages > 0 => format!(", and its trash with {},", amount(*usage)),
        _ => String::new(),
    }
}
