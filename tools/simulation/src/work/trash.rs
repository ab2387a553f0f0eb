//! Reads what an administrator could give back to the owner of a mailbox.

use std::collections::BTreeMap;

use cassmail_store::directory::AddressEntry;
use cassmail_store::trash::Trash as _;
use cassmail_store::{Accounts as _, BodyReader, Maildrops as _, StoreFuture, StoreResult};

use crate::server::Server;

/// The texts that can be read in a mailbox or in its trash, by their unique IDs.
pub(crate) async fn kept_texts(
    server: &Server,
    mailbox: &str,
) -> StoreResult<BTreeMap<String, String>> {
    let store = &server.store;
    let entry = store.resolve(mailbox.parse().expect("an address")).await?;
    let Some(AddressEntry::Account { id, .. }) = entry else {
        return Ok(BTreeMap::new());
    };

    let mut bodies = Vec::new();
    let inbox = id.inbox();
    for message in store.list(inbox).await? {
        bodies.push((message.uidl(), store.open(inbox, message.id)));
    }
    for entry in store.list_trash(inbox, None, usize::MAX).await? {
        bodies.push((entry.message.uidl(), store.open_trashed(inbox, entry.key)));
    }

    let mut texts = BTreeMap::new();
    for (unique_id, body) in bodies {
        if let Ok(text) = read(body).await {
            texts.insert(unique_id.to_string(), text);
        }
    }
    Ok(texts)
}

pub(super) async fn read(open: StoreFuture<'_, Box<dyn BodyReader>>) -> StoreResult<String> {
    let mut body = open.await?;
    let mut text = Vec::new();
    while let Some(piece) = body.next().await? {
        text.extend_from_slice(&piece);
    }
    Ok(String::from_utf8_lossy(&text).into_owned())
}
