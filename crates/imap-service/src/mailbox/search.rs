//! Searches the text of messages. There is no index, so a search may read gigabytes: a node runs
//! only a few at once, and accounts take turns in slices of a second.

use std::time::Duration;

use cassmail_headers::mime::{SearchFindings, SearchTerms, TextSearch};
use cassmail_imap::{ReadRefusal, Refusal};
use cassmail_mail::{Moment, Uid};
use tokio::sync::SemaphorePermit;

use super::Mailbox;
use super::reading::MessageReader;
use crate::service::ImapService;

/// How long a search runs before others have their turn.
const SLICE_DURATION: Duration = Duration::from_secs(1);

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
    /// Searches the first of these messages, as many as fit into one slice, and at least one.
    pub(crate) async fn search(
        &self,
        uids: &[Uid],
        terms: &SearchTerms,
    ) -> Result<Vec<Option<SearchFindings>>, Refusal> {
        let _turn = self.account.search.lock().await;
        let mut slice = Slice::begin(&self.service).await;
        let ends_at = slice.ends_at;

        let mut findings = Vec::new();
        for &uid in uids {
            let mut search = TextSearch::new(terms);
            findings.push(match self.scan(uid, &mut search, &mut slice).await {
                // What cannot be read counts as empty, so that one message blocks no search.
                Ok(()) | Err(ReadRefusal::Unreadable) => Some(search.finish()),
                Err(ReadRefusal::Gone) => None,
                Err(ReadRefusal::TryLater) => return Err(Refusal::TryLater),
            });

            if self.service.access.clock().now() >= ends_at {
                break;
            }
        }
        Ok(findings)
    }

    /// Feeds a message to a search, until the rest cannot change the result.
    async fn scan(
        &self,
        uid: Uid,
        search: &mut TextSearch,
        slice: &mut Slice<'_>,
    ) -> Result<(), ReadRefusal> {
        let message = self.message(uid).ok_or(ReadRefusal::Gone)?;
        let mut reader = MessageReader::open(self, &message.entry).await?;
        while !search.is_settled()
            && let Some(piece) = reader.next(self).await?
        {
            slice.renew_if_over().await;
            search.feed(&piece);
        }

        tokio::task::yield_now().await;
        Ok(())
    }
}
