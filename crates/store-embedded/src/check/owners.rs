//! Finds the mailboxes, trashes and queue entries of the messages that a check could not read.

use std::collections::BTreeMap;

use cassmail_mail::{AccountId, EntryId, MessageId};

use super::{CheckFault, CheckReport, walk};
use crate::OpenError;
use crate::folders::ownership::account_of_folder;
use crate::index::{Snapshot, Space};
use crate::queue::entry_of;
use crate::rows::{folder_of, owned_body};
use crate::shared::Shared;

const FIND: &str = "find the owners of messages";

/// A place that has a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MessageOwner {
    /// A folder of this account.
    Mailbox(AccountId),
    /// The trash of this account.
    Trash(AccountId),
    /// This entry of the queue.
    Queue(EntryId),
}

/// Adds the owners to a report. If all messages were read, that costs nothing.
pub(super) fn find(shared: &Shared, checked: &mut CheckReport) -> Result<(), OpenError> {
    let faulty = checked.faults.iter().filter_map(CheckFault::message);
    checked.owners_of_faults = faulty.map(|id| (id, Vec::new())).collect();
    let undecrypted = std::mem::take(&mut checked.undecrypted);
    if checked.owners_of_faults.is_empty() && undecrypted.is_empty() {
        return Ok(());
    }

    let mut without_key = BTreeMap::new();
    let snapshot = shared.snapshot(FIND).map_err(OpenError::other(FIND))?;
    walk(shared, |space, key, value| {
        let Some((id, owner)) = ownership(&*snapshot, space, key, value) else {
            return;
        };
        if let Some(owners) = checked.owners_of_faults.get_mut(&id) {
            owners.push(owner);
        }

        let Ok(index) = undecrypted.binary_search_by_key(&id, |&(id, _)| id) else {
            return;
        };
        let (_, key_id) = undecrypted[index];
        if without_key.len() < CheckReport::MAX_FAULTS || without_key.contains_key(&(key_id, owner))
        {
            *without_key.entry((key_id, owner)).or_default() += 1;
        } else {
            checked.has_more_without_key = true;
        }
    })?;

    checked.without_key = without_key;
    Ok(())
}

/// The message that a row of the index gives to an owner; `None` for other rows.
fn ownership(
    snapshot: &dyn Snapshot,
    space: Space,
    key: &[u8],
    value: &[u8],
) -> Option<(MessageId, MessageOwner)> {
    let body = || owned_body(space, key, value);
    let account = || account_of_folder(snapshot, folder_of(key)?).ok().flatten();
    match space {
        Space::Maildrop => Some((body()?, MessageOwner::Mailbox(account()?))),
        Space::Trash => Some((body()?, MessageOwner::Trash(account()?))),
        Space::Queue => entry_of(key).map(|entry| (entry.message, MessageOwner::Queue(entry))),
        _ => None,
    }
}
