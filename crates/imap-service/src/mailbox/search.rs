//! Searches the text of messages. There is no index, so a search may read gigabytes: a node runs
//! only a few at once, and accounts take turns in slices of a second.

use std::time::Duration;

use bytes::Bytes;
use cassmail_headers::mime::{
    Extent, SearchFindings, SearchTerms, ShortHeader, SummaryReader, TextSearch,
};
use cassmail_imap::{ReadRefusal, Refusal};
use cassmail_mail::{Moment, Uid};
use tokio::sync::SemaphorePermit;

use super::Mailbox;
use super::reading::MessageReader;
use super::summaries::SummaryBatch;
use crate::service::ImapService;

/// How long a search runs before others have their turn.
const SLICE_DURATION: Duration = Duration::from_secs(1);

/// A batch of summaries usually takes less, and then need not wait for searches that read messages.
const MAX_TIME_WITHOUT_TURN: Duration = Duration::from_millis(2);

/// The turn of one search.
struct Slice<'a> {
    service: &'a ImapService,
    permit: Option<SemaphorePermit<'a>>,
    ends_at: Moment,
}

impl<'a> Slice<'a> {
    async fn begin(service: &'a ImapService) -> Self {
        // The semaphore is never closed.
        let permit = service.search_slots.acquire().await.ok();
        Self {
            service,
            permit,
            ends_at: service.access.clock().now().after(SLICE_DURATION),
        }
    }

    /// Waits for another turn if this one is over: a single message can take longer than a slice.
    async fn renew_if_over(&mut self) {
        if self.service.access.clock().now() >= self.ends_at {
            self.permit = None;
            *self = Self::begin(self.service).await;
        }
    }
}

impl Mailbox {
    /// Answers [`Question::SearchSummaries`](cassmail_imap::Question::SearchSummaries).
    pub(crate) async fn search_summaries(
        &self,
        uids: &[Uid],
        terms: &SearchTerms,
    ) -> Vec<Option<SearchFindings>> {
        let mut summaries = self.summaries(uids).await.into_iter();
        let search = |summary: Option<(Bytes, u64)>| {
            let (bytes, size) = summary?;
            Some(ShortHeader::of_summary(&bytes, size)?.search(terms))
        };

        let clock = self.service.access.clock();
        let turn_needed_at = clock.now().after(MAX_TIME_WITHOUT_TURN);
        let mut findings = Vec::with_capacity(uids.len());
        while clock.now() < turn_needed_at {
            let Some(summary) = summaries.next() else {
                return findings;
            };
            findings.push(search(summary));
        }

        let _turn = self.account.search.lock().await;
        let mut slice = Slice::begin(&self.service).await;
        for summary in summaries {
            findings.push(search(summary));
            slice.renew_if_over().await;
            tokio::task::yield_now().await;
        }
        findings
    }

    /// Searches the first of these messages, as many as fit into one slice, and at least one.
    pub(crate) async fn search(
        &self,
        uids: &[Uid],
        terms: &SearchTerms,
    ) -> Result<Vec<Option<SearchFindings>>, Refusal> {
        let _turn = self.account.search.lock().await;
        let mut slice = Slice::begin(&self.service).await;
        let ends_at = slice.ends_at;

        // With such terms, only the messages that lack a summary are read.
        let mut summaries = terms.are_all_in_summary().then(SummaryBatch::default);

        let mut findings = Vec::new();
        for &uid in uids {
            let mut search = TextSearch::new(terms);
            let scan = self.scan(uid, &mut search, summaries.as_mut(), &mut slice);
            findings.push(match scan.await {
                // What cannot be read counts as empty, so that one message blocks no search.
                Ok(()) | Err(ReadRefusal::Unreadable) => Some(search.finish()),
                Err(ReadRefusal::Gone) => None,
                Err(ReadRefusal::TryLater) => return Err(Refusal::TryLater),
            });

            if self.service.access.clock().now() >= ends_at {
                break;
            }
            tokio::task::yield_now().await;
        }

        if let Some(mut summaries) = summaries {
            summaries.write(self);
        }
        Ok(findings)
    }

    /// Feeds a message to a search, until the rest cannot change the result. That is never before
    /// the end of its header, whose summary is added to the batch if there is one.
    async fn scan(
        &self,
        uid: Uid,
        search: &mut TextSearch,
        summaries: Option<&mut SummaryBatch>,
        slice: &mut Slice<'_>,
    ) -> Result<(), ReadRefusal> {
        let message = self.message(uid).ok_or(ReadRefusal::Gone)?;
        let mut reader = MessageReader::open(self, &message.entry).await?;
        let mut summary = summaries.map(|batch| (SummaryReader::new(Extent::Header), batch));
        while !search.is_settled()
            && let Some(piece) = reader.next(self).await?
        {
            slice.renew_if_over().await;
            search.feed(&piece);
            if let Some((summary, _)) = &mut summary {
                summary.feed(&piece);
            }
        }

        if let Some((summary, batch)) = summary
            && let Some(encoded) = summary.finish().encode(message.entry.size)
        {
            batch.add(self, &reader, encoded);
        }

        Ok(())
    }
}
