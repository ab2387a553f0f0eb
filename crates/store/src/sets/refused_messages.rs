//! The messages that IMAP clients have asked for in vain, since they could not be read.

use std::collections::BTreeMap;

use cassmail_mail::{AccountId, MessageId, UnixTime};

use crate::sets::ItemSet;
use crate::{ItemSets, ReadScope, StoreResult};

/// The refused messages of an account, each with the time at which it last failed to be read.
pub async fn refused_messages(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<BTreeMap<MessageId, UnixTime>> {
    let set = ItemSet::RefusedMessages(account);
    let items = store.items(set.clone(), ReadScope::Local).await?;

    let decode = |(key, value): (String, Vec<u8>)| {
        let seconds = u64::from_be_bytes(value.try_into().ok()?);
        Some((key.parse().ok()?, UnixTime::from_secs(seconds)))
    };
    let messages: Option<_> = items.into_iter().map(decode).collect();
    messages.ok_or_else(|| set.corrupt())
}

/// Sets when messages failed to be read; none takes a message out of the [`refused_messages`].
/// Durable with the answer, and harmless to repeat.
pub async fn put_refused_messages(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    changes: BTreeMap<MessageId, Option<UnixTime>>,
) -> StoreResult<()> {
    let encode = |(id, time): (MessageId, Option<UnixTime>)| {
        let value = time.map(|time| time.as_secs().to_be_bytes().to_vec());
        (id.to_string(), value.unwrap_or_default())
    };
    let items = changes.into_iter().map(encode).collect();
    ItemSet::RefusedMessages(account).write(store, items).await
}
