//! Holds the mail of accounts whose password was probably stolen, and pauses providers, until an
//! administrator releases them.
//!
//! These stops are in the store, and each process reads them once a minute. So they apply on all
//! nodes, and decisions about a message need no request.

use std::time::Duration;

use cassmail_directory::is_local_user;
use cassmail_mail::{
    AccountId, Address, EntryId, MessageId, QueueHint, RecipientResult, ReversePath, TlsNeed,
};
use cassmail_store::StoreResult;
use cassmail_store::queue::{DuePosition, EntryState, QueueEntry};
use cassmail_store::sets::{
    HeldSender, SendingStops, change_sending_stops, put_pause, sending_stops,
};

use super::sender_watch::{Judgement, Suspicion};
use crate::Outbound;
use crate::control::queue_control::QueueAction;
use crate::deliver::outcome::{AttemptFacts, Results};
use crate::deliver::verdict::Blame;
use crate::events::{queue_failed, sender_held};
use crate::queue::PAGE_SIZE;
use crate::queue::task::Task;
use crate::route::provider::first_provider;
use crate::route::router::Route;
use crate::route::servers::provider_key;

/// How often the stops are read, to see the changes of other processes.
const REFRESH_INTERVAL: Duration = Duration::from_mins(1);

/// The account of a message is checked again only after this time: it was enabled when it sent.
const ACCOUNT_CHECK_DELAY: Duration = Duration::from_mins(1);

impl Outbound {
    /// Reads the stops regularly, until this process stops.
    pub(crate) async fn follow_stops(&self) {
        loop {
            tokio::select! {
                () = self.clock.sleep(REFRESH_INTERVAL) => self.read_stops().await,
                () = self.stopped() => return,
            }
        }
    }

    /// Reads the stops from the store. If that fails, the cached ones stay in effect.
    pub(crate) async fn read_stops(&self) {
        match sending_stops(&*self.store).await {
            Ok(stops) => self.apply_stops(stops),
            Err(error) => queue_failed(&error),
        }
    }

    fn apply_stops(&self, stops: SendingStops) {
        let held = i64::try_from(stops.held_senders.len()).unwrap_or(i64::MAX);
        self.events.metrics.outbound_accounts_held.set(held);
        let paused = stops.paused_providers.iter();
        let paused = paused.map(|name| provider_key(name)).collect();
        *self.stops.lock() = stops;
        let message = MessageId::from_key([0; 16]);
        let from = DuePosition {
            at: self.time(),
            id: EntryId { message, part: 0 },
        };
        let mut state = self.state();
        if state.scheduler.set_paused(paused, from) {
            state.cancel_deferrals();
            self.has_not_loaded.notify_one();
        }
    }

    /// Changes the stops in the store and in this process.
    pub(crate) async fn change_stops(
        &self,
        change: impl FnOnce(&mut SendingStops),
    ) -> StoreResult<()> {
        let _alone = self.changing_stops.lock().await;
        let stops = change_sending_stops(&*self.store, change).await?;
        self.apply_stops(stops);
        Ok(())
    }
}

/// Accounts.
impl Outbound {
    /// Whether this account is held, and so may not send.
    pub fn is_held(&self, account: AccountId) -> bool {
        self.stops.lock().holds(account)
    }

    /// The held accounts, read from the store.
    pub async fn held_senders(&self) -> StoreResult<Vec<HeldSender>> {
        Ok(sending_stops(&*self.store).await?.held_senders)
    }

    /// Allows an account to send again; returns whether it was held. Its held mail stays held,
    /// since it may be spam.
    pub async fn release_sender(&self, address: &Address) -> StoreResult<bool> {
        let directory = &self.router.directory;
        let account = directory.account_at(address).await?;
        let address = directory.canonical(address);
        let mut was_held = false;
        let release = |stops: &mut SendingStops| {
            let before = stops.held_senders.len();
            // An account may have been renamed since, or removed.
            let is_other = |held: &HeldSender| {
                Some(held.account) != account && directory.canonical(&held.address) != address
            };
            stops.held_senders.retain(is_other);
            was_held = stops.held_senders.len() < before;
        };
        self.change_stops(release).await?;
        Ok(was_held)
    }

    /// Counts how other servers judge the mail of an account, and holds the account if it is
    /// suspicious.
    pub(crate) fn watch_sender(
        &self,
        account: AccountId,
        entry: &QueueEntry,
        results: &Results,
        facts: &AttemptFacts,
    ) {
        let now = self.now();
        let mut state = self.state();
        let provider = state.scheduler.servers(entry.hint.destination).provider;
        let suspicion = results.iter().find_map(|(to, result)| {
            let judgement = match result {
                RecipientResult::Sent(_) => Judgement::Accepted,
                // A smarthost that gives no reason mostly objects to this server.
                RecipientResult::Rejected(_)
                    if facts.blame(to) == Blame::Message
                        && self.options.server_for(to.domain()).is_some() =>
                {
                    return None;
                }
                RecipientResult::Rejected(_) => {
                    Judgement::Rejected(entry.id.message, facts.blame(to))
                }
                RecipientResult::Deferred(_) | RecipientResult::Unanswered(_) => return None,
            };
            state.senders.count(account, provider, judgement, now)
        });
        if let Some(suspicion) = suspicion {
            let hold = Task::HoldSender(account, entry.reverse_path.clone(), suspicion);
            state.tasks.push_back(hold);
            self.has_tasks.notify_one();
        }
    }

    /// Holds a suspicious account, and its mail in the queue.
    pub(crate) async fn hold_sender(
        &self,
        account: AccountId,
        sender: &ReversePath,
        suspicion: Suspicion,
    ) {
        let hold = || self.try_to_hold(account, sender, suspicion);
        if let Err(error) = self.retry_store(hold).await {
            queue_failed(&error);
        }
    }

    async fn try_to_hold(
        &self,
        account: AccountId,
        sender: &ReversePath,
        suspicion: Suspicion,
    ) -> StoreResult<()> {
        let address = match (self.store.account(account).await?, sender) {
            (Some((profile, _)), _) => profile.address,
            (None, ReversePath::Mailbox(user)) if is_local_user(account, user) => user.clone(),
            (None, _) => return Ok(()),
        };
        let held = HeldSender {
            account,
            address: address.clone(),
            since: self.time(),
            reason: suspicion.reason(),
        };
        let was_held = self.is_held(account);
        let hold = |stops: &mut SendingStops| {
            if !stops.holds(account) {
                stops.held_senders.push(held.clone());
            }
        };
        self.change_stops(hold).await?;
        if !was_held {
            sender_held(&held);
        }
        self.hold_entries(account, &address).await
    }

    async fn hold_entries(&self, account: AccountId, address: &Address) -> StoreResult<()> {
        let sender = QueueHint::new(address.domain(), Some(account)).sender_digest();
        let mut after = None;
        loop {
            let page = self.list(after, PAGE_SIZE).await?;
            let Some(last) = page.last() else {
                return Ok(());
            };
            after = Some(last.position);
            let mut entries = Vec::new();
            for due in page.iter().filter(|due| due.hint.sender_digest() == sender) {
                entries.extend(self.entry(due.position.id).await?);
            }
            if !entries.is_empty() {
                self.act(QueueAction::Hold, &entries).await?;
            }
        }
    }

    /// Whether an entry has to be held, since its account may not send or is not in service.
    pub(crate) async fn must_hold(&self, entry: &QueueEntry) -> StoreResult<bool> {
        let Some(account) = entry.account else {
            return Ok(false);
        };
        if self.is_held(account) {
            return Ok(true);
        }
        if self.time().since(entry.received_at) < ACCOUNT_CHECK_DELAY {
            return Ok(false);
        }
        match self.store.account(account).await? {
            Some((profile, _)) => Ok(!self.router.directory.is_in_service(&profile).await?),
            None => Ok(false),
        }
    }

    /// Holds an entry that is due.
    pub(crate) async fn hold_back(&self, entry: &QueueEntry) -> StoreResult<()> {
        let queue = self.queue()?;
        queue.control(entry.id, EntryState::Held, entry.due).await?;
        self.hold(entry).await
    }
}

/// Providers.
impl Outbound {
    /// Pauses or resumes a provider; returns its name. `name` may also be a domain whose mail the
    /// provider gets.
    pub async fn set_paused(&self, name: &str, is_paused: bool) -> StoreResult<String> {
        let known = sending_stops(&*self.store).await?.paused_providers;
        let provider = first_provider(&self.provider_named(name, known).await).to_owned();
        let _alone = self.changing_stops.lock().await;
        put_pause(&*self.store, provider.clone(), is_paused).await?;
        self.apply_stops(sending_stops(&*self.store).await?);
        Ok(provider)
    }

    /// The provider that an administrator means. Names that the queue shows take precedence over a
    /// DNS lookup.
    async fn provider_named(&self, name: &str, paused: Vec<String>) -> String {
        let is_meant = |other: &str| other.eq_ignore_ascii_case(name);
        let shown = paused.into_iter().find(|other| is_meant(other));
        let shown = shown.or_else(|| self.state().scheduler.provider_name(is_meant));
        if let Some(shown) = shown {
            return shown;
        }
        if let Ok(recipient) = format!("postmaster@{name}").parse::<Address>() {
            let found = self
                .router
                .find(&recipient, TlsNeed::Usual, &self.options, 0);
            if let Ok(Route::Remote(route)) = found.await {
                return route.provider;
            }
        }
        name.to_lowercase()
    }
}
