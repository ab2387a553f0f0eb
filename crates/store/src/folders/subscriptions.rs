//! The names of the folders to which a user has subscribed (RFC 3501 6.3.6).
//!
//! A subscription belongs to a name, not to a folder: it stays when that is deleted or renamed.

use std::collections::BTreeSet;

use cassmail_mail::{AccountId, FolderName, StandardFolder};

use crate::sets::ItemSet;
use crate::{ItemSets, ReadScope, StoreResult};

/// The value of the item of a subscribed name.
pub const SUBSCRIBED: &[u8] = b"true";

/// The value for a name that starts subscribed. Any other loses its item.
const UNSUBSCRIBED: &[u8] = b"false";

/// The subscribed names of an account. At first they are the INBOX and the standard folders.
pub async fn subscriptions(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<BTreeSet<FolderName>> {
    let read = ItemSet::Subscriptions(account).read(store, ReadScope::Local, |items| {
        let mut names = initial_names();
        for (key, value) in items {
            let name = key.parse().ok()?;
            if value == SUBSCRIBED {
                names.insert(name);
            } else {
                names.remove(&name);
            }
        }
        Some(names)
    });
    read.await
}

/// Subscribes to a name, or ends that. Durable with the answer, and harmless to repeat.
pub async fn put_subscription(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
    name: &FolderName,
    is_subscribed: bool,
) -> StoreResult<()> {
    let value = if is_subscribed {
        SUBSCRIBED
    } else if initial_names().contains(name) {
        UNSUBSCRIBED
    } else {
        &[]
    };
    let change = [(name.to_string(), value.to_vec())].into();
    ItemSet::Subscriptions(account).write(store, change).await
}

fn initial_names() -> BTreeSet<FolderName> {
    let standard = StandardFolder::ALL.map(StandardFolder::name);
    standard.into_iter().chain([FolderName::inbox()]).collect()
}
