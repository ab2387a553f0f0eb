//! `store salvage`: builds a new index from the message files if the old one is lost.

use std::path::Path;

use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_store::encryption::MissingKeys;
use cassmail_store_embedded::{
    Diagnosis, SALVAGED_FOLDER, SalvageDestination, SalvageReport, diagnose, may_have_mail_folders,
    restore_format, salvage,
};

/// The data that salvage cannot recover, since the message files do not contain it.
const LOST_DATA: &str = "accounts and domains without mail, all passwords, aliases, administrators \
                    and API tokens, quotas, retention and other settings of accounts and domains, \
                    the audit log, the folders, flags and UIDs of IMAP, and the days of the trash, \
                    whose mail is listed again";

/// Salvages the store. An index that can still be opened is replaced only with `force`.
pub(super) fn run(folder: &Path, force: bool, into: Option<&str>, has_imap: bool) -> Outcome {
    let diagnosis = if force {
        Diagnosis::IndexLost
    } else {
        diagnose(folder).map_err(Failure::unavailable)?
    };
    match diagnosis {
        Diagnosis::IndexLost => {
            let may_have_folders = may_have_mail_folders(folder).unwrap_or(has_imap);
            let destination = destination(into, may_have_folders)?;
            let salvaged = salvage(folder, destination).map_err(Failure::unavailable)?;
            print_report(folder, &salvaged);
            Ok(())
        }
        Diagnosis::FormatLost => {
            restore_format(folder).map_err(Failure::unavailable)?;
            print::data(
                "only the file FORMAT was missing; it was created again, the index is unchanged",
            );
            Ok(())
        }
        Diagnosis::IndexOpens => Err(Failure::failed(anyhow::anyhow!(
            "nothing was changed: the index is readable, and a new one would lose {LOST_DATA}; \
             removed mail would come back. To find errors: cassmail store check. To replace the \
             index anyway: cassmail store salvage --force"
        ))),
    }
}

/// The message files know no folders, and no choice is right for all users of IMAP.
fn destination(into: Option<&str>, may_have_folders: bool) -> Outcome<SalvageDestination> {
    match into {
        Some(SALVAGED_FOLDER) => Ok(SalvageDestination::Folder),
        None if may_have_folders => Err(Failure::failed(anyhow::anyhow!(
            "nothing was changed: this store has served IMAP, and the message files do not say in \
             which folder a message was. With --into {SALVAGED_FOLDER}, only IMAP shows the mail; \
             with --into INBOX, POP3 clients may fetch and delete all of it"
        ))),
        _ => Ok(SalvageDestination::Inbox),
    }
}

fn print_report(folder: &Path, salvaged: &SalvageReport) {
    for damage in &salvaged.damage {
        print::data(format!("damaged: {damage}"));
    }
    for account in &salvaged.accounts {
        print::data(format!("account: {account}"));
    }
    print::data(format!(
        "{} messages recovered, including removed ones that were not yet cleaned up; {} were \
         incomplete",
        salvaged.messages, salvaged.incomplete
    ));
    print::remark(format!(
        "lost: {LOST_DATA}; create them again with account add, account password, domain add and \
         alias add"
    ));
    if !salvaged.accounts.is_empty() {
        print::remark(
            "an account that was renamed may have its first address again; rename it with: \
             cassmail account rename",
        );
    }
    if let Some(old) = &salvaged.old_index {
        let index = folder.join("index");
        print::remark(format!(
            "the old index was kept; to restore it before the server has run: remove {} and rename \
             {} to it",
            index.display(),
            old.display()
        ));
    }
    if !salvaged.keys.is_empty() {
        print::remark(MissingKeys(salvaged.keys.clone()));
    }
    if salvaged.defers_mail {
        print::remark(
            "new mail is deferred until you choose its key, or none: cassmail encryption use ID",
        );
    }
    if salvaged.queued > 0 {
        print::remark(format!(
            "{} queue entries for other servers are held, since they may have been sent already",
            salvaged.queued
        ));
    }
    if salvaged.unknown_accounts > 0 {
        print::remark(format!(
            "{} accounts could not be identified; their mail appears when the accounts are created \
             again",
            salvaged.unknown_accounts
        ));
    }
}
