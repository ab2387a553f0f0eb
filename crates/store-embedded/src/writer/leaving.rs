//! Removes the mail of removed accounts, folder by folder. The row in the space leaving goes last,
//! so a restart continues the work.

use std::ops::ControlFlow;
use std::sync::Arc;

use cassmail_mail::{AccountId, FolderKey};
use cassmail_store::sets::ItemSet;

use super::MoreWork;
use super::fatal_error::StepError;
use super::group::Group;
use crate::folders::ownership::{folders_of, ownership_rows};
use crate::index::{Space, go_on_while};
use crate::item_sets::item_key;
use crate::rows::{account_of, listed_id, trashed_id, uid_next_key, validity_key};

/// Messages of a removed account that one step removes.
const MAX_REMOVALS_PER_STEP: usize = 1000;

/// Takes one step for an account that was removed, if there is any.
pub(super) fn empty_a_leaving_folder(group: &mut Group<'_>) -> Result<MoreWork, StepError> {
    let base = Arc::clone(group.batch.base());
    let mut leaving = None;
    base.scan(Space::Leaving, &[], None, &mut |key, _| {
        leaving = Some(key.to_vec());
        ControlFlow::Break(())
    })?;
    let Some(key) = leaving else {
        return Ok(MoreWork::No);
    };
    let account = account_of(&key).ok_or(StepError::CORRUPT)?;

    let other_folder = folders_of(&*base, account, 1)?.pop();
    if remove_some(group, other_folder.unwrap_or(account.inbox()))? == MoreWork::Yes {
        return Ok(MoreWork::Yes);
    }

    if let Some(folder) = other_folder {
        group.batch.remove(uid_next_key(folder));
        group.batch.remove(validity_key(folder));
        for (key, _) in ownership_rows(account, folder) {
            group.batch.remove(key);
        }
    } else {
        remove_names(group, account)?;
        group.batch.remove((Space::Leaving, key));
    }
    Ok(MoreWork::Yes)
}

/// The names of folders are their user's text, so they go even if the removal was interrupted.
fn remove_names(group: &mut Group<'_>, account: AccountId) -> Result<(), StepError> {
    let base = Arc::clone(group.batch.base());
    for set in [
        ItemSet::MailFolders(account),
        ItemSet::Subscriptions(account),
    ] {
        let (space, prefix) = item_key(&set, "");
        base.scan(space, &prefix, None, &mut |key, _| {
            group.batch.remove((space, key.to_vec()));
            ControlFlow::Continue(())
        })?;
    }
    Ok(())
}

/// Removes messages of a folder and of its trash, and returns whether it may have more.
fn remove_some(group: &mut Group<'_>, folder: FolderKey) -> Result<MoreWork, StepError> {
    let base = Arc::clone(group.batch.base());
    let mut ids = Vec::new();
    base.scan(Space::Maildrop, &folder.to_key(), None, &mut |key, _| {
        ids.extend(listed_id(key));
        go_on_while(ids.len() < MAX_REMOVALS_PER_STEP)
    })?;
    base.scan(Space::Trash, &folder.to_key(), None, &mut |key, _| {
        ids.extend(trashed_id(key));
        go_on_while(ids.len() < MAX_REMOVALS_PER_STEP)
    })?;

    for &id in &ids {
        group.remove_listed(folder, id, None)?;
        group.purge(folder, id)?;
    }
    Ok(if ids.len() < MAX_REMOVALS_PER_STEP {
        MoreWork::No
    } else {
        MoreWork::Yes
    })
}
