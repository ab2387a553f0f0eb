//! Counts the queue of the source, and copies it in the last pass of a move. Any other copy leaves
//! it out, since the source may still send it.
//!
//! Each entry becomes a message of its own, for the recipients that still wait. It keeps its age.
//! The source may serve again after a last pass that has failed. So the target has a list of these
//! messages, and the next one cancels those that no longer wait in the source.

use std::collections::BTreeSet;

use cassmail_mail::{Delivery, EntryId, MessageId, QueuePart, RemoteDelivery, UnixTime};
use parking_lot::Mutex;

use super::transfer::{checksum_of, write_body};
use super::{Copier, CopyError, CopyFault, PAGE_SIZE};
use crate::queue::{DueEntry, EntryState, Notify, Queue, QueueEntry};
use crate::sets::ItemSet;
use crate::{ErrorKind, StoreResult};

impl Copier<'_> {
    pub(super) async fn copy_queue(&self) -> Result<(), CopyError> {
        let (Some(from), Some(to)) = (self.source.queue(), self.target.queue()) else {
            return Ok(());
        };
        let last_pass = self.mirror.map(|it| it.pass).filter(|pass| pass.is_last);
        let (mut after, waiting) = (None, &Mutex::new(BTreeSet::new()));
        let copy = |due: DueEntry| async move {
            if let Some(entry) = from
                .entry(due.position.id)
                .await
                .map_err(CopyError::Source)?
            {
                waiting.lock().insert(id_of_copy(&entry));
                self.copy_entry(from, to, &entry).await?;
            }
            Ok(())
        };
        loop {
            let page = from.due(after, UnixTime::from_micros(u64::MAX), PAGE_SIZE);
            let page = page.await.map_err(CopyError::Source)?;
            let Some(last) = page.last() else { break };
            after = Some(last.position);
            self.report.lock().queued += page.len() as u64;
            if last_pass.is_some() {
                self.for_each(page, copy).await?;
            }
        }
        if let Some(pass) = last_pass {
            let waiting = std::mem::take(&mut *waiting.lock());
            self.cancel_others(to, &waiting, pass.as_of)
                .await
                .map_err(CopyError::Target)?;
        }
        Ok(())
    }

    async fn copy_entry(
        &self,
        from: &dyn Queue,
        to: &dyn Queue,
        entry: &QueueEntry,
    ) -> Result<(), CopyError> {
        let (copy, target) = (id_of_copy(entry), &**self.target);
        let there = to.entry(copy).await.map_err(CopyError::Target)?;
        if there.is_none() {
            let noted = ItemSet::MovedEntries
                .put(target, &copy.to_string(), &copy.message.to_key())
                .await;
            noted.map_err(CopyError::Target)?;
            let body = from.open_queued(entry.id.message);
            let Some(written) = write_body(body, target, copy.message).await? else {
                self.add_fault(CopyFault::Queued(entry.id));
                return Ok(());
            };
            let stored = written
                .writer
                .commit(delivery_of(entry), self.options.timeout);
            let _receipt = stored.await.map_err(CopyError::Target)?;
        }
        if there.map(|it| it.state).unwrap_or_default() != entry.state {
            to.control(copy, entry.state, entry.due)
                .await
                .map_err(CopyError::Target)?;
        }
        let wanted = checksum_of(from.open_queued(entry.id.message)).await;
        let found = checksum_of(to.open_queued(copy.message)).await;
        let found = found.map_err(CopyError::Target)?;
        if wanted.map_err(CopyError::Source)? != found || found.is_none() {
            self.add_fault(CopyFault::Queued(entry.id));
        }
        Ok(())
    }

    async fn cancel_others(
        &self,
        to: &dyn Queue,
        waiting: &BTreeSet<EntryId>,
        now: UnixTime,
    ) -> StoreResult<()> {
        for key in ItemSet::MovedEntries
            .all(&**self.target)
            .await?
            .into_values()
        {
            let copy = EntryId {
                message: MessageId::from_key(key),
                part: 0,
            };
            if !waiting.contains(&copy)
                && let Err(error) = to
                    .control(copy, EntryState::Cancelled(Notify::None), now)
                    .await
                && error.kind() != ErrorKind::Missing
            {
                return Err(error);
            }
        }
        Ok(())
    }
}

/// Another ID for each number of waiting recipients, which only falls.
fn id_of_copy(entry: &QueueEntry) -> EntryId {
    let name = format!("{} {}", entry.id, entry.waiting().count());
    let message = MessageId::of_origin(entry.received_at, &[b"moved", name.as_bytes()]);
    EntryId { message, part: 0 }
}

/// The delivery of a message that is stored as it is sent, with its signature.
fn delivery_of(entry: &QueueEntry) -> Delivery {
    let part = QueuePart {
        recipients: entry.waiting().cloned().collect(),
        hint: entry.hint,
    };
    let remote = RemoteDelivery {
        account: entry.account,
        skipped: 0,
        prepended: Box::default(),
        needs: entry.needs,
        options: entry.options.clone(),
        parts: vec![part],
    };
    Delivery {
        reverse_path: entry.reverse_path.clone(),
        received_at: entry.received_at,
        surrogate_size: None,
        owners: Vec::new(),
        remote: Some(Box::new(remote)),
    }
}
