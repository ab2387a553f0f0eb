//! Reads and writes the cached summaries of messages. They only spare reads of bodies, so a failure
//! here fails no command, and no answer waits for a write.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_headers::mime::EncodedSummary;
use cassmail_imap::MAX_SUMMARIES;
use cassmail_mail::{FolderMessage, Uid};
use cassmail_store::folders::NewSummary;

use super::reading::MessageReader;
use super::{Mailbox, UserSession};

/// Summaries that are collected for one write.
#[derive(Default)]
pub(super) struct SummaryBatch(Vec<NewSummary>);

impl SummaryBatch {
    /// Adds the summary of the message that `reader` has read, and writes a batch that is full.
    pub(super) fn add(
        &mut self,
        mailbox: &Mailbox,
        reader: &MessageReader,
        summary: EncodedSummary,
    ) {
        self.0.extend(reader.key().map(|key| NewSummary {
            id: reader.id(),
            key,
            rank: summary.rank,
            bytes: summary.bytes.into(),
        }));
        if self.0.len() >= MAX_SUMMARIES {
            self.write(mailbox);
        }
    }

    /// Writes the summaries in the background, or drops them if too many writes are running.
    pub(super) fn write(&mut self, mailbox: &Mailbox) {
        if self.0.is_empty() {
            return;
        }
        let summaries = std::mem::take(&mut self.0);
        let service = Arc::clone(&mailbox.service);
        let Ok(slot) = Arc::clone(&service.summary_write_slots).try_acquire_owned() else {
            return;
        };

        let Ok(folder) = mailbox.selected().map(|folder| folder.key) else {
            return;
        };

        tokio::spawn(async move {
            let cache = service.folders().summary_cache();
            if let Err(error) = cache.cache_summaries(folder, summaries).await {
                tracing::debug!(
                    ?error,
                    "could not cache summaries, the next FETCH tries again"
                );
            }
            drop(slot);
        });
    }

    /// The bytes of the summaries.
    pub(super) fn buffered(&self) -> usize {
        self.0.iter().map(|summary| summary.bytes.len()).sum()
    }
}

impl UserSession {
    /// Answers [`Question::Summaries`](cassmail_imap::Question::Summaries).
    pub(crate) async fn summaries(&mut self, uids: &[Uid]) -> Vec<Option<Bytes>> {
        let found = self.mailbox.summaries(uids).await.into_iter();
        let summaries: Vec<_> = found.map(|summary| Some(summary?.0)).collect();
        self.loaded_summary_bytes = summaries.iter().flatten().map(Bytes::len).sum();
        summaries
    }

    /// Answers [`Question::CacheSummary`](cassmail_imap::Question::CacheSummary).
    pub(crate) fn cache_summary(&mut self, uid: Uid, summary: EncodedSummary) {
        let cursor = self.cursor.as_ref();
        if let Some(reader) = cursor.and_then(|cursor| cursor.reader_of(uid)) {
            self.new_summaries.add(&self.mailbox, reader, summary);
        }
    }

    /// Ends a portion of a command: writes its new summaries. The session has dropped the others.
    pub(crate) fn flush_summaries(&mut self) {
        self.new_summaries.write(&self.mailbox);
        self.loaded_summary_bytes = 0;
    }
}

impl Mailbox {
    /// For each of these messages its summary and its size, if it has a summary. A message that is
    /// known to be unreadable has to fail, so its summary is left out.
    pub(super) async fn summaries(&self, uids: &[Uid]) -> Vec<Option<(Bytes, u64)>> {
        let Ok(folder) = self.selected() else {
            return vec![None; uids.len()];
        };
        let readable = |message: Option<&FolderMessage>| {
            let entry = &message?.entry;
            (!self.session.is_unreadable(entry.id)).then_some((entry.id, entry.size))
        };
        let messages: Vec<_> = folder
            .latest()
            .get_each(uids.iter().copied())
            .map(readable)
            .collect();

        let ids = messages.iter().flatten().map(|&(id, _)| id).collect();
        let cache = self.service.folders().summary_cache();
        let found = cache.summaries(folder.key, ids).await;
        let found = found.unwrap_or_else(|error| {
            tracing::debug!(?error, "could not read summaries, the messages are read");
            BTreeMap::new()
        });

        // A command can go through thousands of summaries without ever waiting.
        tokio::task::yield_now().await;
        let with_summary = |(id, size)| Some((found.get(&id)?.clone(), size));
        messages
            .into_iter()
            .map(|message| message.and_then(with_summary))
            .collect()
    }
}
