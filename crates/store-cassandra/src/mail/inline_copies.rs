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
use crate::mail::delivery::{MAX_CONCURRENT_OWNERS, MAX_COPIES_SIZE, inline_body};
use crate::mail::envelope::SpoolRecord;
use crate::mail::spool::SWEEP;
use crate::rows::row;
use crate::statements::Cql;

impl Core {
    /// Whether the delivery of a record may have begun with copies, and a trash may name them.
    pub(super) fn may_lack_copies(&self, id: MessageId, record: &SpoolRecord) -> bool {
        record.queued.is_none()
            && record.blob == id
            && record.count == 1
            && self.all_nodes_know(Feature::Trash)
    }

    /// Writes the copies from the shared body. Call it after the rows: a scrub takes a copy without
    /// a row for the rest of a removal.
    pub(super) async fn complete_copies(&self, record: &SpoolRecord) -> StoreResult<()> {
        let (session, key) = (&self.session, row![record.blob, 0_i16]);
        let read =
            session.read_at::<ChunkCells>(ConsistencyProfile::Read, SWEEP, Cql::ReadChunk, key);
        let Some((Some(frames), _, _, _, _, Some(hash), _)) = read.await?.pop() else {
            return Ok(());
        };
        if frames.len() > MAX_INLINE_SIZE || frames.len() * record.shares.len() > MAX_COPIES_SIZE {
            return Ok(());
        }
        let (deadline, mut puts) = (session.deadline(CHANGE_TIMEOUT), Vec::new());
        for share in &record.shares {
            puts.push(session.change(SWEEP, deadline, vec![inline_body(share, &frames, &hash)]));
        }
        try_each(MAX_CONCURRENT_OWNERS, puts).await
    }
}
