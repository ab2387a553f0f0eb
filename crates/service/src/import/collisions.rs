//! Repairs what two imports have left that gave one unique ID to different messages.
//!
//! No lock can prevent that on two nodes: both may find an ID free. So the stored message decides.
//! The records that contradict it are removed, and the next run of the other source finds its
//! message missing.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use cassmail_mail::{AccountId, MaildropEntry};
use cassmail_store::sets::{
    ImportDigest, ImportOrigin, ImportedMessages, import_origins, remove_import_origins,
};
use cassmail_store::{StoreResult, Timeout};

use super::inventory::stored_header;
use crate::administration::Administration;
use crate::mailbox::{Removal, import_digest};
use crate::policy::quota::QuotaLimits;

/// How long the store may take to remove the hidden messages.
const REMOVAL_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

/// Removes the messages that a listing hides behind another one with their unique ID, and the
/// origins that may be wrong. Returns the number of these messages.
pub(super) async fn resolve(
    administration: &Administration,
    account: AccountId,
    imported: &ImportedMessages,
) -> StoreResult<usize> {
    let store = &*administration.store;
    // Without limits, the quota keeps the caller's count, which lacks the hidden messages.
    let mut listing = administration
        .mailboxes()
        .list_stored(account, QuotaLimits::default())
        .await?;

    let folder = listing.folder();
    let header = |entry| stored_header(store, folder, entry);
    let mut listed: HashMap<ImportDigest, &MaildropEntry> = HashMap::new();
    let (mut hidden, mut shared) = (Vec::new(), BTreeSet::new());
    for entry in listing.entries() {
        let Some(id) = import_digest(account, entry) else {
            continue;
        };
        let first = *listed.entry(id).or_insert(entry);
        if first.id != entry.id
            && let (Some(one), Some(other)) = (header(first).await?, header(entry).await?)
            && one != other
        {
            hidden.push(entry.id);
            shared.insert(id);
        }
    }

    let origins = import_origins(store, account).await?;
    let (mut wrong, mut rest) = (Vec::new(), &origins[..]);
    while let Some(&ImportOrigin { message: id, .. }) = rest.first() {
        let own;
        (own, rest) = rest.split_at(rest.partition_point(|one| one.message == id));
        let is_shared = shared.contains(&id);
        if !is_shared && !disagree(own) {
            continue;
        }
        let stored = match listed.get(&id) {
            Some(entry) => header(entry).await?,
            None if imported.contains(&id) => None,
            None => continue,
        };
        // The header in the origin of an inbox may have been read from the other message.
        let is_wrong = |one: &&ImportOrigin| one.header != stored || (is_shared && one.is_inbox);
        wrong.extend(own.iter().filter(is_wrong));
    }
    if !wrong.is_empty() {
        remove_import_origins(store, account, &wrong).await?;
    }

    let number = hidden.len();
    if number > 0 {
        let _removed = listing
            .remove(&hidden, Removal::Withdrawal, REMOVAL_TIMEOUT)
            .await?;
    }
    Ok(number)
}

/// Whether the origins of one unique ID name different messages.
fn disagree(origins: &[ImportOrigin]) -> bool {
    let mut headers = origins.iter().filter_map(|one| one.header);
    let first = headers.next();
    headers.any(|header| Some(header) != first)
}
