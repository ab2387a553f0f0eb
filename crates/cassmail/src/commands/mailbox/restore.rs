//! `mailbox restore`: restores removed messages from a backup.

use std::collections::BTreeMap;

use anyhow::anyhow;
use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::List;
use cassmail_admin::api::restores::{RESTORE, RestoreOutcomeInfo, RestoreRequestInfo};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print::{self, messages};

use super::listing::show_as_line;
use crate::cli::{RestoreArgs, StoreName};
use crate::commands::api::refused;
use crate::commands::encryption::MISSING_KEY_ADVICE;

/// Runs `mailbox restore`. The server reads the backup, since both belong to the same user.
pub(super) async fn restore(client: &Client, args: RestoreArgs) -> Outcome {
    let (path, is_keyspace) = match args.from.to_string_lossy().parse() {
        Ok(StoreName::Cassandra(file)) => (file, true),
        Ok(StoreName::Embedded(folder)) => (folder, false),
        Err(_) => (args.from, false),
    };
    let request = Json(RestoreRequestInfo {
        address: args.address.clone(),
        // The server may have another working directory.
        folder: std::path::absolute(path).map_err(Failure::failed)?,
        is_keyspace,
        ids: args.ids,
        again: args.again,
        from_removed_account: args.from_removed_account,
        with_trash: args.with_trash,
        dry_run: args.dry_run,
    });
    let List(saved) = client.ask(&RESTORE, [], request).await.map_err(refused)?;
    let with = |outcome| saved.iter().filter(move |one| one.outcome == outcome);
    let restored = messages(with(RestoreOutcomeInfo::Restored).count());
    let present = with(RestoreOutcomeInfo::Present).count();
    let address = args.address;
    if args.dry_run {
        with(RestoreOutcomeInfo::Restored).for_each(|one| show_as_line(&one.message, &[]));
        print::remark(format!(
            "{address}: {restored} would be restored, {present} here already"
        ));
    } else {
        print::data(format!(
            "{address}: {restored} restored, {present} here already"
        ));
    }

    let mut folders = BTreeMap::new();
    for name in with(RestoreOutcomeInfo::Restored).filter_map(|message| message.folder.clone()) {
        *folders.entry(name).or_default() += 1;
    }
    name_folders(&folders);

    if let number @ 1.. = with(RestoreOutcomeInfo::RemovedAgain).count() {
        print::remark(format!(
            "{} left out: restored before, and removed since then; to restore once more: --again",
            messages(number)
        ));
    }

    let mut advice = "try an older backup";
    for unreadable in with(RestoreOutcomeInfo::Damaged) {
        let id = &unreadable.message.id;
        if let Some(key) = unreadable.missing_key {
            print::remark(format!("message {id} needs the key {key}"));
            advice = MISSING_KEY_ADVICE;
        } else {
            print::remark(format!("message {id} is damaged in this backup"));
        }
    }
    match with(RestoreOutcomeInfo::Damaged).count() {
        0 => Ok(()),
        number => Err(Failure::failed(anyhow!(
            "{} not restored; {advice}",
            messages(number)
        ))),
    }
}

/// Says how many of the restored messages each folder besides the INBOX gets.
pub(crate) fn name_folders(folders: &BTreeMap<String, u64>) {
    for (name, count) in folders {
        print::remark(format!("{count} of them in the folder {name:?}"));
    }
}
