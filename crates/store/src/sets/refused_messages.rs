//! The messages that IMAP clients have asked for in vain, since they could not be read.

use std::collections::BTreeMap;

use cassmail_mail::{AccountId, FolderKey, MessageId, UnixTime};

use crate::sets::ItemSet;
use crate::{ItemSets, ReadScope, StoreResult};

/// The refused messages of a folder, each with the time at which it last failed to be read.
pub async fn refused_messages(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    folder: FolderKey,
) -> StoreResult<BTreeMap<MessageId, UnixTime>> {
    let set = ItemSet::RefusedMessages(account);
    let items = store.items(set.clone(), ReadScope::Local).await?;

    let suffix = suffix_of(folder);
    let own = items.iter().filter_map(|(key, value)| {
        let (id, rest) = key.split_at(key.find('/').unwrap_or(key.len()));
        (rest == suffix).then_some((id, value))
    });
    let decode = |(id, value): (&str, &Vec<u8>)| {
        let seconds = u64::from_be_bytes(value.as_slice().try_into().ok()?);
        Some((id.parse().ok()?, UnixTime::from_secs(seconds)))
    };
    let messages: Option<_> = own.map(decode).collect();
    messages.ok_or_else(|| set.corrupt())
}

/// Sets when messages failed to be read; none takes a message out of the [`refused_messages`].
/// Durable with the answer, and harmless to repeat.
pub async fn put_refused_messages(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    folder: FolderKey,
    changes: BTreeMap<MessageId, Option<UnixTime>>,
) -> StoreResult<()> {
    let encode = |(id, time): (MessageId, Option<UnixTime>)| {
        let value = time.map(|time| time.as_secs().to_be_bytes().to_vec());
        (
            format!("{id}{}", suffix_of(folder)),
            value.unwrap_or_default(),
        )
    };
    let items = changes.into_iter().map(encode).collect();
    ItemSet::RefusedMessages(account).write(store, items).await
}

/// What follows the ID in the keys of the messages of a folder.
fn suffix_of(folder: FolderKey) -> String {
    if folder.is_inbox() {
        String::new()
    } else {
        format!("/{folder}")
    }
}
