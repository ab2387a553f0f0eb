//! Messages with several owners: accepted as one record, listed by rows that follow it.
//!
//! The order: the set of owners, so that the body is never deleted under one of them; the record,
//! **the point of acceptance**; the rows; then the record is marked done. A node that dies in
//! between leaves a record that is not done, in a slot that others can find (`spool_mark.rs`) and
//! finish (`spool_sweep.rs`).

use std::sync::Arc;

use cassmail_mail::MessageId;
use cassmail_store::StoreResult;
use futures_util::future::join;

use crate::cassandra::Core;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange, Deadline};
use crate::concurrency::try_each;
use crate::error::Verb;
use crate::mail::delivery::{COMMIT, MAX_CONCURRENT_OWNERS, unlisted};
use crate::mail::envelope::{self, Share, SpoolRecord};
use crate::mail::spool_mark::SpoolKey;
use crate::queue::changes::queue_owner;
use crate::rows::{Micros, row};
use crate::statements::Cql;

/// How long a record is kept, in seconds: everything that can repeat an insert, hints included,
/// must expire before the tombstones of the rows do (ten days).
const RECORD_TTL: i32 = 7 * 24 * 60 * 60;

pub(super) const SWEEP: Verb = "sweep the spool";

impl Core {
    /// Accepts a message for several owners whose chunks are already written. The queue of mail for
    /// other servers may be one of them.
    pub(crate) async fn put_shared(
        self: &Arc<Self>,
        id: MessageId,
        message: SpoolRecord,
        deadline: Deadline,
    ) -> StoreResult<()> {
        let at = Micros::of(id);
        let accounts = message.shares.iter().map(|share| share.account);
        let queue = message.queued.as_ref().map(|_| queue_owner());
        let owners: Vec<_> = accounts.chain(queue).collect();
        let total = i32::try_from(owners.len()).unwrap_or(i32::MAX);
        let refs = owners.into_iter();
        let refs = refs.map(|owner| (Cql::PutRef, row![message.blob, total, owner, at]));
        let refs: CqlChange = refs.collect();
        let put = self.session.change(COMMIT, deadline, refs).await;
        put.map_err(unlisted)?;
        let term = match message.queued {
            Some(_) => Some(self.begin_acceptance(deadline).await?),
            None => None,
        };
        let record = self.take_slot(id, deadline).await.map_err(unlisted)?;
        let envelope = envelope::encode(&message);
        let put = row![
            record.place.node,
            record.place.slot,
            id,
            envelope,
            at,
            RECORD_TTL
        ];
        let put = vec![(Cql::PutSpool, put)];
        if let Err(error) = self.session.change(COMMIT, deadline, put).await {
            // The record may be there: then a sweep has to find it.
            self.open_records.fail(record);
            return Err(error);
        }
        let SpoolRecord { shares, queued, .. } = message;
        let listed = self.fan_out(deadline, &shares);
        let queued = async {
            match queued.zip(term) {
                Some((queued, term)) => {
                    self.enqueue((id, 0), queued, Vec::new(), term, deadline)
                        .await
                }
                None => Ok(()),
            }
        };
        let (listed, queued) = join(listed, queued).await;
        match listed.and(queued) {
            Ok(()) => self.mark_done(record),
            Err(error) => {
                tracing::info!(
                    event = crate::MAINTAINED,
                    ?error,
                    "accepted message not yet listed in all mailboxes, will try again"
                );
                self.open_records.fail(record);
            }
        }
        Ok(())
    }

    async fn fan_out(&self, deadline: Deadline, shares: &[Share]) -> StoreResult<()> {
        let mut puts = Vec::with_capacity(shares.len());
        for share in shares {
            puts.push(self.put_row(COMMIT, deadline, share));
        }
        try_each(MAX_CONCURRENT_OWNERS * 2, puts).await
    }

    /// If the mark is lost, a sweep repeats what is already done.
    fn mark_done(self: &Arc<Self>, record: SpoolKey) {
        self.in_background(move |core| async move {
            let marked = core.put_done(record).await;
            match marked {
                Ok(()) => core.open_records.done(record),
                Err(_) => core.open_records.fail(record),
            }
            marked
        });
    }

    pub(super) async fn put_done(&self, record: SpoolKey) -> StoreResult<()> {
        let SpoolKey { place, id } = record;
        let at = Micros::of(id).plus(1);
        let done = row![place.node, place.slot, id, true, at, RECORD_TTL];
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        let change = vec![(Cql::MarkDone, done)];
        self.session.change(SWEEP, deadline, change).await
    }
}
