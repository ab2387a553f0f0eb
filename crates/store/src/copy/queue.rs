//! Counts the queue of the source, and copies it in the last pass of a move. Any other copy leaves
//! it out, since the source may still send it.
//!
//! Each entry becomes a message of its own, for the recipients that still wait. It keeps its age.

use cassmail_mail::{Delivery, EntryId, MessageId, QueuePart, RemoteDelivery, UnixTime};

use super::transfer::{checksum_of, write_body};
use super::{Copier, CopyError, CopyFault, PAGE_SIZE};
use crate::{DueEntry, Queue, QueueEntry};

impl Copier<'_> {
    pub(super) async fn copy_queue(&self) -> Result<(), CopyError> {
        let (Some(from), Some(to)) = (self.source.queue(), self.target.queue()) else {
            return Ok(());
        };
        let mut after = None;
        loop {
            let page = from.due(after, UnixTime::from_micros(u64::MAX), PAGE_SIZE);
            let page = page.await.map_err(CopyError::Source)?;
            let Some(last) = page.last() else {
                return Ok(());
            };
            after = Some(last.position);
            self.report.lock().queued += page.len() as u64;
            if self.mirror.is_some_and(|mirror| mirror.pass.is_last) {
                self.for_each(page, |due: DueEntry| {
                    self.copy_entry(from, to, due.position.id)
                })
                .await?;
            }
        }
    }

    async fn copy_entry(
        &self,
        from: &dyn Queue,
        to: &dyn Queue,
        id: EntryId,
    ) -> Result<(), CopyError> {
        let Some(entry) = from.entry(id).await.map_err(CopyError::Source)? else {
            return Ok(());
        };
        let name = id.to_string();
        let message = MessageId::of_origin(entry.received_at, &[b"moved", name.as_bytes()]);
        let copy = EntryId { message, part: 0 };
        let there = to.entry(copy).await.map_err(CopyError::Target)?;
        if there.is_none() {
            let body = from.open_queued(id.message);
            let Some(written) = write_body(body, &**self.target, message).await? else {
                self.add_fault(CopyFault::Queued(id));
                return Ok(());
            };
            let stored = written
                .writer
                .commit(delivery_of(&entry), self.options.timeout);
            let _receipt = stored.await.map_err(CopyError::Target)?;
            let found = checksum_of(to.open_queued(message)).await;
            if found.map_err(CopyError::Target)? != Some(written.checksum) {
                self.add_fault(CopyFault::Queued(id));
            }
        }
        if there.map(|it| it.state).unwrap_or_default() != entry.state {
            to.control(copy, entry.state, entry.due)
                .await
                .map_err(CopyError::Target)?;
        }
        Ok(())
    }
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
