//! Writes the rows that list a message for one owner.

use cassmail_mail::{FolderKey, Uidl};
use cassmail_store::StoreResult;

use crate::cassandra::Core;
use crate::cluster::session::{CqlChange, Deadline};
use crate::error::Verb;
use crate::folders::message::put_attributes;
use crate::mail::envelope::Share;
use crate::mail::frames::FORMAT;
use crate::mail::listing::{Body, ListedMessage, MessageLocation};
use crate::mail::row_time;
use crate::rows::{BoundRow, Micros, bigint, row};
use crate::statements::Cql;

/// The statement that writes a listing row.
pub(crate) fn row_of(folder: FolderKey, listed: &ListedMessage, at: Micros) -> (Cql, BoundRow) {
    let (blob, count, shared) = match listed.location.body {
        Body::Inline => (None, 0, false),
        Body::Chunks {
            blob,
            count,
            shared,
        } => (Some(blob), count, shared),
    };

    let row = row![
        folder,
        listed.location.bucket,
        listed.location.id,
        bigint(listed.size),
        count,
        FORMAT,
        blob,
        shared,
        listed.recipient.as_ref().map(ToString::to_string),
        listed.uidl.as_ref().map(Uidl::as_str),
        listed.surrogate_size.map(|size| bigint(size.octets())),
        at,
    ];
    (Cql::PutRow, row)
}

/// The statements that list a message for one owner, with its flags and its date.
pub(super) fn listing_of(share: &Share, at: Micros) -> CqlChange {
    let mut change = vec![row_of(share.folder, &share.listed, at)];
    change.extend(put_attributes(
        share.folder,
        share.listed.location,
        &share.attributes,
    ));
    change
}

/// The change that lists a body in chunks for one owner.
pub(super) fn chunk_row(share: &Share) -> CqlChange {
    listing_of(share, row_time::of_chunks(share.listed.location))
}

/// The statement that stores one owner's copy of a small body.
pub(super) fn inline_body(share: &Share, frames: &[u8], hash: &[u8]) -> (Cql, BoundRow) {
    let MessageLocation { id, bucket, .. } = share.listed.location;
    let recipient = share.listed.recipient.as_ref().map(ToString::to_string);
    let at = row_time::of_inline(id, hash);
    (
        Cql::PutInline,
        row![share.folder, bucket, id, frames, hash, recipient, at],
    )
}

impl Core {
    pub(crate) async fn put_row(
        &self,
        verb: Verb,
        deadline: Deadline,
        share: &Share,
    ) -> StoreResult<()> {
        self.list_share(verb, deadline, share, chunk_row(share))
            .await
    }

    /// Sends the change that lists a share, and wakes the sessions that wait for mail.
    pub(super) async fn list_share(
        &self,
        verb: Verb,
        deadline: Deadline,
        share: &Share,
        change: CqlChange,
    ) -> StoreResult<()> {
        let listed = self.session.change(verb, deadline, change).await;
        self.announce_change(share.folder, &[share.listed.location.bucket]);
        listed
    }
}
