//! `mailbox import --folders --check`: says what an import could not keep, and changes nothing.

use anyhow::anyhow;
use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::List;
use cassmail_admin::api::imports::CHECK_FOLDERS;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;

use super::file_source::FileSource;
use super::files::FileMailbox;
use super::selection::MovingAccount;
use crate::cli::MailboxSelection;
use crate::commands::api::refused;

/// What the check has found in one mailbox.
#[derive(Default)]
struct Findings {
    /// For each folder: the number of its messages, its name, and its special use.
    lines: Vec<String>,
    messages: usize,
    losses: Vec<String>,
}

/// Checks all accounts, and fails if anything would be lost. Also lists the folders of an
/// account that was named by its address.
pub(super) async fn check(
    client: &Client,
    source: &FileSource<'_>,
    selection: &MailboxSelection,
    accounts: &[MovingAccount],
) -> Outcome {
    let mut folders = 0;
    let mut messages = 0;
    let mut with_losses = 0;
    for account in accounts {
        let findings = check_account(client, source, account).await;
        let findings = findings.unwrap_or_else(|failure| Findings {
            losses: vec![failure.reason()],
            ..Findings::default()
        });

        folders += findings.lines.len() as u64;
        messages += findings.messages;
        with_losses += u64::from(!findings.losses.is_empty());
        if selection.address.is_some() {
            findings.lines.into_iter().for_each(print::data);
        }
        for loss in findings.losses {
            print::remark(format!("{}: {loss}", account.address));
        }
    }

    let messages = print::messages(messages);
    let folders = print::count(folders, "folder", "folders");
    print::data(format!(
        "{messages} in {folders} checked; nothing was changed"
    ));
    if with_losses == 0 {
        return Ok(());
    }
    let mailboxes = print::count(with_losses, "mailbox", "mailboxes");
    Err(Failure::failed(anyhow!(
        "{mailboxes} of {} cannot be kept exactly, as named above",
        accounts.len()
    )))
}

async fn check_account(
    client: &Client,
    source: &FileSource<'_>,
    account: &MovingAccount,
) -> Outcome<Findings> {
    let mut findings = Findings::default();
    let Some(tree) = source.folder_tree(account)? else {
        return Ok(findings);
    };
    let planned = client.ask(
        &CHECK_FOLDERS,
        [account.address.as_str()],
        Json(tree.info(None, false)),
    );
    let List(planned) = planned.await.map_err(refused)?;
    findings.losses.clone_from(&tree.losses);

    for (folder, planned) in tree.folders.iter().zip(planned) {
        let name = &folder.name;
        let mut mailbox = source.folder(&tree, folder)?;
        let count = mailbox.list.messages.len();
        let special_use = planned
            .special_use
            .map_or_default(|role| format!("\tused as {role}"));
        findings.lines.push(format!("{count}\t{name}{special_use}"));
        findings.messages += count;

        mailbox.losses.extend(unreadable_files(&mailbox));
        if planned.has_own_uids {
            let text = "clients download this folder again, since it has given UIDs here";
            mailbox.losses.push(text.to_owned());
        }
        let losses = mailbox.losses.iter();
        findings
            .losses
            .extend(losses.map(|loss| format!("{name}: {loss}")));
    }
    Ok(findings)
}

/// Names the first file that cannot be imported, and counts all.
fn unreadable_files(mailbox: &FileMailbox) -> Option<String> {
    let places = 0..mailbox.list.messages.len();
    let mut errors = places.filter_map(|place| mailbox.files.open(place).err());
    let first = errors.next()?;
    let number = print::messages(errors.count() + 1);
    Some(format!("{number} cannot be read, such as {first}"))
}
