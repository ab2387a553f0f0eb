//! The trash. A trash row owns its message like a mailbox row, so the cleaner keeps the body.

use cassmail_mail::{FolderKey, MessageId, Removed};
use cassmail_store::trash::{Purge, Trash, TrashEntry, TrashKey, TrashTimes, trash_pages};
use cassmail_store::{BodyReader, StoreFuture, Timeout, Usage};
use futures_util::TryStreamExt as _;

use crate::format::Format;
use crate::index::Space;
use crate::maildrops::{MAX_REMOVALS_PER_STEP, REMOVE};
use crate::rows::{decode_trashed, trash_key, trashed_id};
use crate::{Embedded, reading};

impl Trash for Embedded {
    fn trash(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        times: TrashTimes,
        _timeout: Timeout,
    ) -> StoreFuture<'_, Removed> {
        Box::pin(async move {
            self.shared.raise_format(REMOVE, Format::Trash).await?;
            self.remove_listed(folder, ids, Some(times)).await
        })
    }

    fn list_trash(
        &self,
        folder: FolderKey,
        before: Option<TrashKey>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<TrashEntry>> {
        Box::pin(async move {
            // Other sessions run between the pages of a large trash.
            tokio::task::yield_now().await;

            let decode_entry = |key: &[u8], value: &[u8]| {
                let id = trashed_id(key)?;
                let (times, row) = decode_trashed(value)?;
                Some(Some(TrashEntry {
                    key: TrashKey { bucket: id, id },
                    message: row.entry(id),
                    attributes: row.attributes,
                    times,
                }))
            };
            let after = before.map(|key| trash_key(folder, key.id).1);
            let place = (Space::Trash, &folder.to_key()[..]);
            self.read_all(
                "list the trash",
                place,
                after.as_deref(),
                decode_entry,
                limit,
            )
        })
    }

    fn open_trashed(
        &self,
        folder: FolderKey,
        key: TrashKey,
    ) -> StoreFuture<'_, Box<dyn BodyReader>> {
        Box::pin(reading::open_trashed(&self.shared, folder, key.id))
    }

    fn purge<'a>(&'a self, folder: FolderKey, selection: Purge<'a>) -> StoreFuture<'a, Usage> {
        Box::pin(async move {
            let mut pages = trash_pages(self, folder);
            let mut total = Usage::default();
            while let Some(mut page) = pages.try_next().await? {
                page.retain(|entry| selection.selects(entry.key.id, entry.times));

                for batch in page.chunks(MAX_REMOVALS_PER_STEP) {
                    let octets = size_of_val(batch);
                    let batch = batch.to_vec();
                    total = self
                        .shared
                        .change("purge the trash", octets, move |group| {
                            let mut total = total;
                            for entry in batch {
                                if group.purge(folder, entry.key.id)? {
                                    total = total.plus(Usage::of_one(entry.message.size));
                                }
                            }
                            Ok(total)
                        })
                        .await?;
                }
            }
            Ok(total)
        })
    }
}
