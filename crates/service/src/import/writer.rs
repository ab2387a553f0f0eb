//! Writes one imported message.

use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{Address, Attributes, Delivery, FolderKey, Owner, ReversePath, Uidl, UnixTime};
use cassmail_store::copy::return_path;
use cassmail_store::{ErrorKind, MessageWriter, Timeout};

use crate::administration::{AdminResult, AdministrationError};

/// How long the store may take to make a message durable.
const COMMIT_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

/// A message that is being imported. Dropping it leaves nothing.
pub struct ImportWriter {
    writer: Box<dyn MessageWriter>,
    address: Address,
    pub(super) owner: Owner,
    received_at: UnixTime,
    /// From the first piece.
    reverse_path: Option<ReversePath>,
    /// Known only for a restored message: other servers do not say which mail is internationalized.
    pub(super) surrogate_size: Option<u64>,
}

impl ImportWriter {
    pub(super) fn new(
        writer: Box<dyn MessageWriter>,
        address: &Address,
        folder: FolderKey,
        unique_id: Uidl,
        received_at: UnixTime,
    ) -> Self {
        Self {
            writer,
            address: address.clone(),
            owner: Owner {
                folder,
                recipient: None,
                uidl: Some(unique_id),
                attributes: Attributes::of_new_mail(),
            },
            received_at,
            reverse_path: None,
            surrogate_size: None,
        }
    }

    /// Appends a piece, whose lines end with CRLF. Waits while the store is slow.
    pub async fn write(&mut self, piece: Bytes) -> AdminResult<()> {
        self.reverse_path.get_or_insert_with(|| return_path(&piece));
        Ok(self.writer.write(piece).await?)
    }

    /// Makes the message durable and lists it.
    pub async fn commit(self) -> AdminResult<()> {
        let unique_id = self.owner.uidl.clone();
        let delivery = Delivery {
            reverse_path: self.reverse_path.unwrap_or(ReversePath::Null),
            received_at: self.received_at,
            surrogate_size: self.surrogate_size,
            owners: vec![self.owner],
            remote: None,
        };
        match self.writer.commit(delivery, COMMIT_TIMEOUT).await {
            Ok(_stored) => Ok(()),
            Err(error) => Err(match (error.kind(), unique_id) {
                (ErrorKind::Conflict, Some(unique_id)) => {
                    AdministrationError::OtherMessage(self.address, unique_id)
                }
                (ErrorKind::Missing, _) => AdministrationError::NoSuchAccount(self.address),
                _ => error.into(),
            }),
        }
    }
}
