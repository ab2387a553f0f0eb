//! Stores the messages of an old server in the mailbox of their owner.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{Clock, Uidl, UnixTime};
use cassmail_store::{Store, StoreError};
use cassmail_telemetry::event;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::lease::ImportLease;
use super::{FetchEnd, FetchProgress, MovingAccount, OldMailboxes};
use crate::administration::{AdminResult, AdministrationError};
use crate::import::{
    ImportOrder, ImportPlan, ImportSink, ImportState, ImportWriter, Importer, OldMailbox,
    OldMessage, Opening, ReusedIds, ServerDigests, Vanished, Verification,
};

/// The mailbox of one account while a session fetches its mail.
pub struct FetchedMail {
    store: Arc<dyn Store>,
    importer: Importer,
    clock: Arc<dyn Clock>,
    account: MovingAccount,
    /// The name of the mailbox on the old server.
    source: String,
    progress: watch::Sender<FetchProgress>,
    /// None in the first session.
    digests: Option<ServerDigests>,
    state: FetchState,
}

enum FetchState {
    /// The old server has not sent its list.
    LoggingIn,
    /// There is nothing to do here: everything is here, or another process imports it.
    Ended(FetchEnd),
    /// Short unique IDs may belong to other messages here. A second session imports.
    Verifying(Box<Verification>),
    Importing(Box<RunningImport>),
}

/// An import that has the lease.
struct RunningImport {
    lease: ImportLease,
    unique_ids: Vec<Uidl>,
    order: ImportOrder,
    /// The message that is arriving, and its octets so far.
    message: Option<(ImportWriter, u64)>,
    /// Messages that become durable while others arrive.
    commits: JoinSet<AdminResult<()>>,
    /// Messages that the old server does not give, or that differ from one that is here.
    left_out: u64,
    /// Messages that were removed here, since the old server no longer has them.
    removed: usize,
}

/// Why no more mail can be stored.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// No message is as large: the old server sends without end.
    #[error("a message of the old server is larger than 1 GiB")]
    TooLarge,
    /// The system gave no random number.
    #[error("no random number: {0}")]
    Randomness(#[from] getrandom::Error),
    /// The task that made a message durable has failed.
    #[error("a message was not stored")]
    NotStored,
    /// This process was paused past its lease, and another one imports the mailbox now.
    #[error("another process has taken over the import")]
    LeaseLost,
    /// The store or the account refuses it.
    #[error(transparent)]
    Refused(#[from] AdministrationError),
}

impl From<StoreError> for FetchError {
    fn from(error: StoreError) -> Self {
        AdministrationError::from(error).into()
    }
}

/// The largest message, in octets.
const MAX_MESSAGE_SIZE: u64 = 1 << 30;

/// Messages that are made durable at once.
const MAX_CONCURRENT_COMMITS: usize = 16;

impl FetchedMail {
    pub(super) fn new(
        mailboxes: &OldMailboxes,
        account: MovingAccount,
        source: String,
        progress: watch::Sender<FetchProgress>,
    ) -> Self {
        Self {
            store: Arc::clone(&mailboxes.store),
            importer: mailboxes.importer.clone(),
            clock: Arc::clone(&mailboxes.clock),
            account,
            source,
            progress,
            digests: None,
            state: FetchState::LoggingIn,
        }
    }

    /// Prepares a second session, if the first one has only computed digests.
    pub(super) fn prepare_second_session(&mut self) -> bool {
        let FetchState::Verifying(verification) = &mut self.state else {
            return false;
        };
        self.digests = Some(std::mem::take(&mut **verification).finish());
        self.state = FetchState::LoggingIn;
        true
    }

    /// The list of the old server without the messages that it has refused in the first session,
    /// and the places of the others.
    fn list(&self, unique_ids: &[Uidl]) -> (OldMailbox, Vec<usize>) {
        let digests = self.digests.as_ref();
        let is_refused = |id| digests.is_some_and(|all| all.refused.contains_key(id));
        let places = (0..unique_ids.len()).filter(|&place| !is_refused(&unique_ids[place]));
        let places: Vec<_> = places.collect();
        let messages = places.iter().map(|&place| OldMessage {
            digest: digests
                .and_then(|all| all.found.get(&unique_ids[place]))
                .copied(),
            ..unique_ids[place].clone().into()
        });
        let is_complete = places.len() == unique_ids.len();
        let old = OldMailbox {
            source: self.source.clone(),
            messages: messages.collect(),
            is_whole: true,
            offers_digests: digests.is_none(),
            trusts_own_counters: !self.account.is_closed,
            vanished: Some(if is_complete {
                Vanished::Infer
            } else {
                Vanished::Keep
            }),
            reused_ids: Some(ReusedIds::Skip),
            folder: None,
        };
        (old, places)
    }

    /// Ends the import after the session, which may have failed. The mailbox is opened if
    /// everything is here.
    pub(super) async fn finish(self, session: Result<(), FetchEnd>) -> FetchEnd {
        let no_list = || FetchEnd::Failed("the old server sent no list".to_owned());
        let mut running = match self.state {
            FetchState::Importing(running) => running,
            FetchState::Ended(end) => return session.err().unwrap_or(end),
            FetchState::LoggingIn | FetchState::Verifying(_) => {
                return session.err().unwrap_or_else(no_list);
            }
        };
        let stored = running.store_all().await;
        let address = &self.account.address;
        let end = match (session, stored) {
            (Err(end), _) => {
                // The message trace tells what has arrived so far.
                let _ = self.importer.end(address, Opening::Later).await;
                end
            }
            (Ok(()), Err(error)) => FetchEnd::Failed(error.to_string()),
            (Ok(()), Ok(())) => match self.importer.end(address, Opening::Now).await {
                Ok(report) => {
                    tracing::info!(
                        event = event::MAILBOX_FETCHED, user = %address,
                        messages = report.imported, left_out = running.left_out,
                        removed = running.removed,
                        "mail fetched from the old server"
                    );
                    FetchEnd::Complete
                }
                Err(error) => FetchEnd::Failed(error.to_string()),
            },
        };
        running.lease.release().await;
        end
    }
}

impl ImportSink for FetchedMail {
    type Failure = FetchError;

    /// The password is right. The mailbox is closed before the client learns that, so that it never
    /// sees an incomplete list.
    async fn begin(&mut self, mut unique_ids: Vec<Uidl>) -> Result<Vec<usize>, FetchError> {
        let address = &self.account.address;
        if self.account.is_closed && self.digests.is_none() {
            self.importer.close(address).await?;
        }
        self.progress
            .send_modify(|progress| progress.is_logged_in = true);
        let (old, places) = self.list(&unique_ids);
        let left_out = (unique_ids.len() - places.len()) as u64;
        if !self.account.is_closed {
            let plan = self.importer.begin(address, &old).await?;
            if missing(&plan).is_empty() && plan.unverified.is_empty() && left_out == 0 {
                self.state = FetchState::Ended(FetchEnd::Complete);
                return Ok(Vec::new());
            }
        }
        let (store, clock) = (Arc::clone(&self.store), Arc::clone(&self.clock));
        let lease = ImportLease::take(store, clock, self.account.id, getrandom::u64()?).await?;
        let Some(lease) = lease else {
            self.state = FetchState::Ended(FetchEnd::Elsewhere);
            return Ok(Vec::new());
        };
        // Only now it cannot change any more.
        let plan = self.importer.begin(address, &old).await?;
        if !plan.unverified.is_empty() {
            lease.release().await;
            self.state = FetchState::Verifying(Box::new(Verification::new(unique_ids)));
            return Ok(plan.unverified);
        }
        if plan.doubtful > 0 {
            // Its owner must not wait for an administrator who knows nothing of it.
            tracing::warn!(
                event = event::MAILBOX_FETCHED, user = %address, kept = plan.doubtful,
                "imported messages stay although the old server does not have them: they are \
                 many, or may have come from elsewhere"
            );
        }
        for (&place, unique_id) in &plan.renamed {
            unique_ids[places[place]] = unique_id.clone();
        }
        let mut times = vec![None; unique_ids.len()];
        for (&place, state) in places.iter().zip(&plan.messages) {
            if let ImportState::Listed(received_at) = state {
                times[place] = Some(*received_at);
            }
        }
        self.state = FetchState::Importing(Box::new(RunningImport {
            lease,
            order: ImportOrder::new(times, self.clock.wall()),
            unique_ids,
            message: None,
            commits: JoinSet::new(),
            left_out,
            removed: plan.removed,
        }));
        Ok(missing(&plan).into_iter().map(|at| places[at]).collect())
    }

    async fn begin_message(
        &mut self,
        place: usize,
        received_at: Option<UnixTime>,
    ) -> Result<(), FetchError> {
        let FetchState::Importing(running) = &mut self.state else {
            return Ok(());
        };
        let received_at = running.order.place(place, received_at);
        let unique_id = running.unique_ids[place].clone();
        let address = &self.account.address;
        let message = self.importer.message(address, unique_id, received_at);
        running.message = Some((message.await?, 0));
        Ok(())
    }

    async fn write(&mut self, piece: Bytes) -> Result<(), FetchError> {
        if let FetchState::Verifying(verification) = &mut self.state {
            verification.feed(&piece);
        } else if let FetchState::Importing(running) = &mut self.state {
            if !running.lease.renew().await? {
                return Err(FetchError::LeaseLost);
            }
            if let Some((message, octets)) = &mut running.message {
                *octets += piece.len() as u64;
                if *octets > MAX_MESSAGE_SIZE {
                    return Err(FetchError::TooLarge);
                }
                message.write(piece).await?;
            }
        }
        Ok(())
    }

    async fn end_message(
        &mut self,
        place: usize,
        result: Result<(), String>,
    ) -> Result<(), FetchError> {
        if let FetchState::Verifying(verification) = &mut self.state {
            verification.end_message(place, result);
            return Ok(());
        }
        let FetchState::Importing(running) = &mut self.state else {
            return Ok(());
        };
        match (running.message.take(), result) {
            (Some((message, _)), Ok(())) => {
                while running.commits.len() >= MAX_CONCURRENT_COMMITS {
                    running.store_one().await?;
                }
                running.commits.spawn(message.commit());
            }
            // One message that is lost there must not keep its owner from all others.
            _ => running.left_out += 1,
        }
        Ok(())
    }
}

impl RunningImport {
    /// Waits until one more message is durable; false if there is none.
    async fn store_one(&mut self) -> Result<bool, FetchError> {
        match self.commits.join_next().await {
            None => return Ok(false),
            Some(Ok(Ok(()))) => {}
            Some(Ok(Err(AdministrationError::OtherMessage(..)))) => self.left_out += 1,
            Some(Ok(Err(error))) => return Err(error.into()),
            Some(Err(_)) => return Err(FetchError::NotStored),
        }
        Ok(true)
    }

    /// Waits for all, also after a failure: each message that is stored need not be fetched again.
    async fn store_all(&mut self) -> Result<(), FetchError> {
        let mut result = Ok(());
        loop {
            match self.store_one().await {
                Ok(true) => {}
                Ok(false) => return result,
                Err(error) => result = result.and(Err(error)),
            }
        }
    }
}

/// The places of the messages that have to be imported.
fn missing(plan: &ImportPlan) -> Vec<usize> {
    let states = plan.messages.iter().enumerate();
    let missing = states.filter(|(_, state)| **state == ImportState::Missing);
    missing.map(|(place, _)| place).collect()
}
