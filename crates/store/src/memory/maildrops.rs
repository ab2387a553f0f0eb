//! The mailboxes of the store in memory.

use std::collections::BTreeSet;

use bytes::{Bytes, BytesMut};
use cassmail_mail::{AccountId, Delivery, FolderKey, MaildropEntry, MessageId, Removed, Stored};

use super::{ListedMessage, MemoryStore, StoreHandle, StoredData};
use crate::encryption::BodyKey;
use crate::queue::QueueEntry;
use crate::{
    BodyReader, DeliveredBody, ErrorKind, InboxListing, MailboxView, Maildrops, MessageWriter,
    Reason, StoreFuture, Timeout, delivered_size, delivered_surrogate_size,
};

/// Bytes in a piece that a reader returns, at most.
const MAX_PIECE_SIZE: usize = 256 * 1024;

impl Maildrops for MemoryStore {
    fn begin(&self, id: MessageId) -> StoreFuture<'_, Box<dyn MessageWriter>> {
        self.verb("receive a message", move |data| {
            data.check_room(1)?;
            let writer = MemoryWriter {
                handle: self.handle.clone(),
                id,
                body: BytesMut::new(),
                has_hole: false,
            };
            Ok(Box::new(writer) as Box<dyn MessageWriter>)
        })
    }

    fn list(&self, folder: FolderKey) -> StoreFuture<'_, Vec<MaildropEntry>> {
        self.verb("list the mailbox", move |data| Ok(data.list(folder)))
    }

    fn list_inbox(&self, account: AccountId, _view: MailboxView) -> StoreFuture<'_, InboxListing> {
        self.verb("list the mailbox", move |data| {
            Ok(InboxListing {
                entries: data.list(account.inbox()),
                may_have_folders: data.folders_of(account).len() > 1,
            })
        })
    }

    fn open(&self, folder: FolderKey, id: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>> {
        self.verb("open the message", move |data| data.open(folder, id))
    }

    fn remove(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        _timeout: Timeout,
    ) -> StoreFuture<'_, Removed> {
        self.verb("remove messages", move |data| {
            for id in &ids {
                data.listed.remove(&(folder, *id));
            }
            data.drop_unowned_bodies();
            data.announce_change(folder);
            Ok(Removed::asserted_removed(ids.len()))
        })
    }
}

impl StoredData {
    /// Fails if one more message of `octets` bytes does not fit.
    pub(super) fn check_room(&self, octets: usize) -> Result<(), ErrorKind> {
        let Some(room) = self.room else {
            return Ok(());
        };
        let used: usize = self.bodies.values().map(Bytes::len).sum();
        if size_of_body(used + octets) <= room {
            Ok(())
        } else {
            Err(ErrorKind::Unavailable(Reason::Full))
        }
    }

    pub(super) fn list(&self, folder: FolderKey) -> Vec<MaildropEntry> {
        let of_folder = self.listed.iter().filter(|((key, _), _)| *key == folder);
        let entry = |(&(_, id), listed): (&(FolderKey, MessageId), &ListedMessage)| {
            let stored = size_of_body(self.bodies.get(&id).map_or(0, Bytes::len));
            let surrogate = self.surrogate_sizes.get(&id).copied();
            let recipient = listed.recipient.as_ref();
            MaildropEntry {
                id,
                size: delivered_size(stored, recipient),
                surrogate_size: delivered_surrogate_size(stored, surrogate, recipient),
                imported_uidl: listed.imported_uidl.clone().map(Box::new),
            }
        };
        of_folder.map(entry).collect()
    }

    fn open(&self, folder: FolderKey, id: MessageId) -> Result<Box<dyn BodyReader>, ErrorKind> {
        let listed = self.listed.get(&(folder, id)).ok_or(ErrorKind::Missing)?;
        let stored = self.stored_body(id)?;
        Ok(Box::new(DeliveredBody::new(
            stored,
            listed.recipient.as_ref(),
        )))
    }

    pub(super) fn stored_body(&self, id: MessageId) -> Result<Box<dyn BodyReader>, ErrorKind> {
        let rest = self.bodies.get(&id).cloned().ok_or(ErrorKind::Missing)?;
        if self.damaged.contains(&id) {
            return Err(ErrorKind::Corrupt);
        }
        Ok(Box::new(MemoryReader { rest }))
    }

    /// Lists a body for those of its owners that exist, and queues it for other servers; a retry
    /// changes nothing.
    fn commit(&mut self, id: MessageId, body: &Bytes, delivery: Delivery) -> Result<(), ErrorKind> {
        if let Some(there) = self.bodies.get(&id) {
            return if there == body {
                Ok(())
            } else {
                Err(ErrorKind::Conflict)
            };
        }
        let entries = QueueEntry::of_message(id, &delivery, size_of_body(body.len()));
        let mut owners = delivery.owners;
        owners.retain(|owner| self.check_folder(owner.folder).is_ok());
        if owners.is_empty() && entries.is_empty() {
            return Err(ErrorKind::Missing);
        }
        self.check_room(body.len())?;
        for owner in owners {
            let listed = ListedMessage {
                recipient: owner.recipient,
                imported_uidl: owner.uidl,
                uid: None,
                attributes: owner.attributes,
                summary: None,
            };
            self.listed.insert((owner.folder, id), listed);
            self.announce_change(owner.folder);
        }
        self.bodies.insert(id, body.clone());
        let surrogate_size = delivery.surrogate_size.map(|size| (id, size));
        self.surrogate_sizes.extend(surrogate_size);
        self.queue
            .extend(entries.into_iter().map(|new| (new.id, new)));
        let remote = delivery.remote.map(|remote| (id, *remote));
        self.remote.extend(remote);
        Ok(())
    }

    pub(super) fn drop_unowned_bodies(&mut self) {
        let queued: BTreeSet<_> = self.queue.keys().map(|entry| entry.message).collect();
        self.remote.retain(|id, _| queued.contains(id));
        let mut owned: BTreeSet<_> = self.listed.keys().map(|&(_, id)| id).collect();
        owned.extend(queued);
        owned.extend(self.trash.keys().map(|&(_, id)| id));
        self.bodies.retain(|id, _| owned.contains(id));
        self.surrogate_sizes.retain(|id, _| owned.contains(id));
        self.damaged.retain(|id| owned.contains(id));
    }
}

fn size_of_body(octets: usize) -> u64 {
    u64::try_from(octets).unwrap_or(u64::MAX)
}

struct MemoryWriter {
    handle: StoreHandle,
    id: MessageId,
    body: BytesMut,
    /// A piece is missing, since its write failed or was dropped.
    has_hole: bool,
}

impl MessageWriter for MemoryWriter {
    fn write(&mut self, piece: Bytes) -> StoreFuture<'_, ()> {
        // Set before the future exists: it may be dropped without ever being polled.
        let had_hole = std::mem::replace(&mut self.has_hole, true);
        Box::pin(async move {
            self.handle
                .step("write a part of the message", |_| Ok(()))?;
            self.body.extend_from_slice(&piece);
            self.has_hole = had_hole;
            Ok(())
        })
    }

    fn commit(
        self: Box<Self>,
        delivery: Delivery,
        _timeout: Timeout,
    ) -> StoreFuture<'static, Stored> {
        Box::pin(async move {
            let Self {
                handle,
                id,
                body,
                has_hole,
            } = *self;
            handle.step("commit the message", |data| {
                if has_hole {
                    return Err(ErrorKind::Unavailable(Reason::Engine));
                }
                data.commit(id, &body.freeze(), delivery)?;
                Ok(Stored::asserted_durable(id))
            })
        })
    }
}

/// Has its own reference to the body, so that removal does not disturb it.
struct MemoryReader {
    rest: Bytes,
}

impl BodyReader for MemoryReader {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(async {
            let piece = self.rest.split_to(self.rest.len().min(MAX_PIECE_SIZE));
            Ok((!piece.is_empty()).then_some(piece))
        })
    }

    fn key(&self) -> Option<BodyKey> {
        Some(BodyKey::None)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cassmail_mail::{AccountId, Attributes, IdMinter, NodeId, Owner, ReversePath, UnixTime};

    use super::*;
    use crate::directory::Credentials;
    use crate::{Accounts, Health, NewAccount, Store, StoreResult};

    #[tokio::test]
    async fn removing_mail_frees_room() {
        let store = MemoryStore::with_room(10);
        let alice = alice(&store).await;
        let minter = IdMinter::new(NodeId::from_random(7));
        let [first, second] = [1, 2].map(|now| minter.mint(UnixTime::from_micros(now)));
        deliver(&store, first, alice).await.unwrap();
        assert_eq!(store.health(), Health::Full);
        let error = deliver(&store, second, alice).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable(Reason::Full));

        let removed = store
            .remove(alice.inbox(), vec![first], STORE_TIMEOUT)
            .await
            .unwrap();
        assert_eq!(removed.count(), 1);
        assert_eq!(store.health(), Health::Healthy);
        deliver(&store, second, alice).await.unwrap();
    }

    const STORE_TIMEOUT: Timeout = Timeout(Duration::from_secs(10));

    async fn alice(store: &MemoryStore) -> AccountId {
        let new = NewAccount::new(
            "alice@example.org".parse().unwrap(),
            Credentials::of_hash("$argon2id$"),
            UnixTime::from_micros(0),
        );
        store.create_account(new).await.unwrap()
    }

    async fn deliver(
        store: &MemoryStore,
        id: MessageId,
        account: AccountId,
    ) -> StoreResult<MessageId> {
        let mut writer = store.begin(id).await?;
        writer.write(Bytes::from_static(b"ten octets")).await?;
        let owner = Owner {
            folder: account.inbox(),
            recipient: None,
            uidl: None,
            attributes: Attributes::of_new_mail(),
        };
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: id.minted_at(),
            surrogate_size: None,
            remote: None,
            owners: vec![owner],
        };
        Ok(writer.commit(delivery, STORE_TIMEOUT).await?.id())
    }
}
