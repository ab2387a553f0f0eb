//! Deletes cached summaries whose messages are gone. A removal leaves one behind if it did not know
//! yet that IMAP uses the folder.
//!
//! One pass is enough: a summary that is deleted in error only makes a node read its message.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{FolderKey, MessageId};
use cassmail_store::StoreResult;
use scylla::value::CqlTimeuuid;
use uuid::Uuid;

use super::{Count, Run, SCRUB, ScrubError};
use crate::cluster::profiles::ConsistencyProfile;
use crate::mail::listing::{self, ListingCells, RowState};
use crate::mail::removal::{MAX_REMOVALS_PER_BATCH, drop_summaries};
use crate::rows::{id_of, octets, row};
use crate::statements::Cql;

/// The key of a summary with its token.
type SummaryKeyCells = (i64, Uuid, CqlTimeuuid, CqlTimeuuid);

/// IDs of messages, by their folder and bucket.
pub(super) type IdsByBucket = BTreeMap<(FolderKey, MessageId), BTreeSet<MessageId>>;

impl Run<'_> {
    /// Checks the summaries in a range of tokens, in which the messages `listed` were found.
    pub(super) async fn summaries(
        &mut self,
        (mut from, to): (i64, i64),
        listed: &IdsByBucket,
    ) -> Result<(), ScrubError> {
        while from < to {
            let token = |row: &SummaryKeyCells| row.0;
            let slice = self.slice(Cql::WalkSummaries, (from, to), token).await?;
            from = slice.end;

            for ((folder, bucket), suspects) in without_rows(slice.rows, listed) {
                match self.confirm_orphans(folder, bucket, suspects).await {
                    Ok(orphans) => self.drop_orphans(folder, bucket, &orphans).await?,
                    Err(error) => self.failed(&error),
                }
            }
        }
        Ok(())
    }

    /// Those of these messages that no replica lists. Others have arrived since the rows were read.
    async fn confirm_orphans(
        &self,
        folder: FolderKey,
        bucket: MessageId,
        suspects: BTreeSet<MessageId>,
    ) -> StoreResult<Vec<MessageId>> {
        let session = &self.core.session;
        let key = row![folder, bucket];
        let read = session.read_at(ConsistencyProfile::Proof, SCRUB, Cql::ListBucket, key);
        let listed = listed_ids(&read.await?);
        Ok(suspects.difference(&listed).copied().collect())
    }

    async fn drop_orphans(
        &mut self,
        folder: FolderKey,
        bucket: MessageId,
        orphans: &[MessageId],
    ) -> Result<(), ScrubError> {
        self.report
            .add(Count::OrphanSummaries, octets(orphans.len()));
        if orphans.is_empty() || !self.may_delete().await? {
            return Ok(());
        }

        for batch in orphans.chunks(MAX_REMOVALS_PER_BATCH) {
            let keys = batch.iter().map(|&id| (bucket, id));
            if self.change(drop_summaries(folder, keys).collect()).await {
                self.report
                    .add(Count::RemovedSummaries, octets(batch.len()));
            }
        }
        Ok(())
    }
}

/// The IDs of the rows that are messages, and not only cells that IMAP has written.
pub(super) fn listed_ids(rows: &[ListingCells]) -> BTreeSet<MessageId> {
    let is_message = |cells: &&ListingCells| listing::state_of(cells) != RowState::Absent;
    let messages = rows.iter().filter(is_message);
    messages.filter_map(|cells| id_of(cells.0)).collect()
}

fn without_rows(summaries: Vec<SummaryKeyCells>, listed: &IdsByBucket) -> IdsByBucket {
    let mut suspects = IdsByBucket::new();
    for (_, uid, bucket, id) in summaries {
        let Some((bucket, id)) = id_of(bucket).zip(id_of(id)) else {
            continue;
        };
        let key = (FolderKey::from_key(*uid.as_bytes()), bucket);
        if !listed.get(&key).is_some_and(|ids| ids.contains(&id)) {
            suspects.entry(key).or_default().insert(id);
        }
    }
    suspects
}
