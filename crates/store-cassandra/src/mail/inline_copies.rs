//! Completes the inline copies of a message whose rows were left to a sweep.
//!
//! A failed write of a row with its copy may still have reached some replicas. If the owner lists
//! that row and removes it before the sweep, the trash names the copy, and the sweep's row with the
//! shared body stays deleted. So the copy has to become as durable as the 250 has promised.

use cassmail_mail::MessageId;
use cassmail_store::{Feature, StoreResult};

use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::concurrency::try_each;
use crate::mail::bodies::ChunkCells;
use crate::mail::body_writer::MAX_INLINE_SIZE;
use crate::mail::delivery::{MAX_CONCURRENT_OWNERS, MAX_COPIES_SIZE};
use crate::mail::envelope::SpoolRecord;
use crate::mail::row_writing::inline_body;
use crate::mail::spool::SWEEP;
use crate::rows::row;
use crate::statements::Cql;

impl Core {
    /// Whether the delivery may have tried inline copies first, to which a trash entry may refer.
    pub(super) fn may_lack_copies(&self, id: MessageId, record: &SpoolRecord) -> bool {
        record.queued.is_none()
            && record.blob == id
            && record.count == 1
            && self.all_nodes_know(Feature::Trash)
    }

    /// Writes the copies from the shared body. Call it after the rows: a scrub treats a copy
    /// without a row as a leftover of a removal.
    pub(super) async fn complete_copies(&self, record: &SpoolRecord) -> StoreResult<()> {
        let session = &self.session;
        let head_key = row![record.blob, 0_i16];
        let head = session
            .read_at::<ChunkCells>(ConsistencyProfile::Read, SWEEP, Cql::ReadChunk, head_key)
            .await?
            .pop();
        let Some((Some(frames), _, _, _, _, Some(hash), _)) = head else {
            return Ok(());
        };
        if frames.len() > MAX_INLINE_SIZE || frames.len() * record.shares.len() > MAX_COPIES_SIZE {
            return Ok(());
        }

        let deadline = session.deadline(CHANGE_TIMEOUT);
        let mut puts = Vec::new();
        for share in &record.shares {
            puts.push(session.change(SWEEP, deadline, vec![inline_body(share, &frames, &hash)]));
        }
        try_each(MAX_CONCURRENT_OWNERS, puts).await
    }
}
