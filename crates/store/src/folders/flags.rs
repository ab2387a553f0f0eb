//! Gives many messages the flags that they have elsewhere.

use std::collections::BTreeMap;

use cassmail_mail::{FlagChange, Flags, FolderKey, MessageId};

use super::MailFolders;
use crate::{StoreResult, Timeout};

/// Messages whose flags are changed within one timeout.
const MAX_FLAG_CHANGES: usize = 1000;

/// Replaces the flags of each message. Messages that get the same flags are changed together.
pub async fn replace_flags(
    folders: &dyn MailFolders,
    folder: FolderKey,
    messages: Vec<(MessageId, &Flags)>,
    timeout: Timeout,
) -> StoreResult<()> {
    let mut changes = BTreeMap::new();
    for (id, flags) in messages {
        let change = changes.entry(flags.to_string());
        let (_, ids) = change.or_insert((flags, Vec::new()));
        ids.push(id);
    }

    for (flags, ids) in changes.into_values() {
        for portion in ids.chunks(MAX_FLAG_CHANGES) {
            let change = FlagChange::Replace(flags.clone());
            folders
                .change_flags(folder, portion.to_vec(), change, timeout)
                .await?;
        }
    }
    Ok(())
}
