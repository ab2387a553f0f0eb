//! `store reset-uids`: changes UIDVALIDITY in a store whose files were put back from a snapshot.

use anyhow::anyhow;
use cassmail_config::StoreKind;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::settings::{self, Target};
use cassmail_server::{data_folder, paths, print, store_owner, wiring};
use tokio::runtime::Runtime;

/// Resets the UIDs. Fails while a server has the store open, whose sessions know the old ones.
pub(super) fn run(runtime: &Runtime, target: &Target) -> Outcome {
    let settings = settings::load(target)?.settings;
    if settings.store.kind != StoreKind::Embedded {
        return Err(Failure::usage(
            "store reset-uids is only for the embedded store",
        ));
    }

    let folder = &settings.identity.data_dir;
    store_owner::become_owner(folder)?;
    data_folder::check_owner(folder)?;
    // Opening would create a store there.
    if !paths::is_store(folder) {
        return Err(Failure::unavailable(anyhow!(
            "no store found in {}; name the right one with --config or --data",
            folder.display()
        )));
    }

    if runtime.block_on(wiring::reset_uids(&settings))? {
        print::remark(
            "UIDVALIDITY changed; IMAP clients read their mailboxes again, and users of mbsync and \
             offlineimap have to reset these programs",
        );
    } else {
        print::remark("nothing was changed: this store has never served IMAP");
    }
    Ok(())
}
