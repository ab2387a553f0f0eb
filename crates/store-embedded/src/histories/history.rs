//! One history: runs random steps from a seed and compares the store with the ledger after each
//! start.

use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use cassmail_mail::{AccountId, EntryId, FlagChange, Flags, FolderView, MessageId, Random};
use cassmail_store::directory::AddressEntry;
use cassmail_store::folders::MailFolders as _;
use cassmail_store::{Accounts, Maildrops, MessageWriter, StoreResult, Usage, Usages};
use futures_util::FutureExt as _;

use super::erasure::COPY_PACE;
use super::imap_clients::ImapClients;
use super::ledger::{Certainty, Ledger, Place};
use super::machine::{
    SEGMENT_SIZE, STORE_TIMEOUT, SimulatedMachine, Verb, address, attempt, delivery, drive, submit,
};
use crate::disk::DiskFault;
use crate::erasure::rewrite::Rewrite;
use crate::{Embedded, ErasureError};

/// Accounts that always exist; `guest` is created and removed.
const RESIDENTS: [&str; 3] = ["alice", "bob", "carol"];

/// Number of starts in a history.
const STARTS_PER_HISTORY: usize = 5;

/// Totals over all histories.
#[derive(Debug, Default)]
pub(super) struct HistoryTotals {
    pub(super) histories: u64,
    pub(super) crashes: u64,
    pub(super) operations: u64,
    pub(super) acknowledged: u64,
    pub(super) indeterminate: u64,
    pub(super) removed: u64,
    /// Queue entries.
    pub(super) completed: u64,
}

impl HistoryTotals {
    pub(super) fn add(&mut self, other: &Self) {
        self.histories += other.histories;
        self.crashes += other.crashes;
        self.operations += other.operations;
        self.acknowledged += other.acknowledged;
        self.indeterminate += other.indeterminate;
        self.removed += other.removed;
        self.completed += other.completed;
    }
}

impl fmt::Display for HistoryTotals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} histories, {} losses of power and failures, {} disk operations, {} messages \
             acknowledged, {} indeterminate, {} removals and {} completed queue entries \
             acknowledged: 0 lost, 0 corrupt, 0 resurrected",
            self.histories,
            self.crashes,
            self.operations,
            self.acknowledged,
            self.indeterminate,
            self.removed,
            self.completed
        )
    }
}

pub(super) struct History {
    machine: SimulatedMachine,
    random: Random,
    ledger: Ledger,
    clients: ImapClients,
    residents: Vec<AccountId>,
    guest: Guest,
    totals: HistoryTotals,
}

/// An account that is created and removed.
struct Guest {
    id: Option<AccountId>,
    /// Whether the account exists.
    there: Certainty,
    lives: Vec<AccountId>,
}

/// The result of one operation of a group.
enum CompletedOperation {
    Delivered(MessageId, Vec<Place>, Vec<u8>, StoreResult<MessageId>),
    Removed(AccountId, Vec<MessageId>, StoreResult<()>),
    /// An entry of the queue was completed.
    Completed(EntryId, StoreResult<()>),
    Refreshed(AccountId, StoreResult<Arc<FolderView>>),
    FlagsChanged(FlagRequest, StoreResult<()>),
}

/// A change of the flags of some listed messages.
struct FlagRequest {
    account: AccountId,
    ids: Vec<MessageId>,
    change: FlagChange,
}

impl FlagRequest {
    async fn perform(self, store: &Embedded) -> CompletedOperation {
        let folder = self.account.inbox();
        let change = self.change.clone();
        let changing = store.change_flags(folder, self.ids.clone(), change, STORE_TIMEOUT);
        CompletedOperation::FlagsChanged(self, changing.await)
    }
}

impl History {
    /// Runs the history with this seed.
    pub(super) fn run(seed: u64) -> HistoryTotals {
        let mut history = Self::new(seed);
        for _ in 0..STARTS_PER_HISTORY {
            history.live();
        }
        history.machine.maintain();
        history.compare();
        history.machine.assert_sound();
        history.totals.histories = 1;
        history.totals.acknowledged = history.ledger.acknowledged;
        history.totals.indeterminate = history.ledger.indeterminate;
        history.totals.operations = history.machine.world.operations();
        history.totals
    }

    /// Runs the same few steps each time, with a fault; returns how many operations it took.
    pub(super) fn short(seed: u64, fault: Option<DiskFault>) -> u64 {
        let mut history = Self::new(seed);
        let before = history.machine.world.operations();
        let later = |at: u64| before + at;
        history
            .machine
            .world
            .set_fault(fault.map(|fault| match fault {
                DiskFault::Fail(at) => DiskFault::Fail(later(at)),
                DiskFault::Stop(at) => DiskFault::Stop(later(at)),
            }));
        for _ in 0..6 {
            history.deliver_one_by_one();
            history.deliver_and_remove_together();
            history.deliver_interleaved();
            history.change_flags();
            history.refresh_a_folder();
            history.machine.store().maintain();
        }
        let operations = history.machine.world.operations() - before;
        history.end_life(fault.is_some());
        history.start();
        history.compare();
        history.machine.maintain();
        history.compare();
        history.machine.assert_sound();
        operations
    }

    fn new(seed: u64) -> Self {
        let mut machine = SimulatedMachine::new(seed);
        machine.open().expect("a new store opens");
        let residents = RESIDENTS.map(|name| machine.create_account(name)).to_vec();
        Self {
            machine,
            random: Random::new(!seed),
            ledger: Ledger::default(),
            clients: ImapClients::default(),
            residents,
            guest: Guest {
                id: None,
                there: Certainty::No,
                lives: Vec::new(),
            },
            totals: HistoryTotals::default(),
        }
    }

    /// Runs the store from one start to the next.
    fn live(&mut self) {
        let is_to_fail = self.random.once_in(3);
        let is_to_stop = !is_to_fail && self.random.once_in(2);
        let now = self.machine.world.operations();
        let at = now + self.random.between(1, 120) as u64;
        let fault = match (is_to_fail, is_to_stop) {
            (true, _) => Some(DiskFault::Fail(at)),
            (_, true) => Some(DiskFault::Stop(at)),
            _ => None,
        };
        self.machine.world.set_fault(fault);
        let is_tight = self.random.once_in(6);
        self.machine.world.state().capacity = is_tight.then_some(8 * SEGMENT_SIZE);
        for _ in 0..self.random.between(4, 18) {
            self.step();
        }
        self.end_life(fault.is_some());
        self.start();
        self.compare();
    }

    fn step(&mut self) {
        match self.random.between(0, 16) {
            0 | 1 => self.deliver_one_by_one(),
            2 | 3 => self.deliver_and_remove_together(),
            4 => self.deliver_interleaved(),
            5 => self.remove_much(),
            6 => self.change_the_guest(),
            7 => self.defer_some(),
            8 | 9 => self.rewrite_a_segment(),
            10 | 11 => self.refresh_a_folder(),
            12 => self.change_flags(),
            13 => self.cancel_a_refresh(),
            _ => {
                for _ in 0..self.random.between(1, 6) {
                    self.machine.store().maintain();
                }
            }
        }
        self.look_in();
    }

    /// Acknowledged messages are listed at once, whatever was listed before. The listing is that of
    /// the index, and the usage is that of the listing.
    fn look_in(&self) {
        let store = self.machine.store();
        for &account in &self.residents {
            let listed =
                drive(store, store.list(account.inbox())).expect("what is published can be read");
            let listed: Vec<_> = listed.into_iter().map(|entry| entry.id).collect();
            let expected = self.ledger.listed_by(account);
            let lost = expected.iter().find(|id| !listed.contains(id));
            assert!(
                lost.is_none(),
                "{lost:?} was acknowledged and is not listed"
            );
        }
        for &account in self.residents.iter().chain(&self.guest.lives) {
            let listed = drive(store, store.list(account.inbox())).expect("a listing");
            assert_eq!(listed, self.machine.indexed(account).unwrap_or_default());
            let usage = store.exact_usage(account).expect("this store knows it");
            let usage = drive(store, usage).expect("what is published is known");
            assert_eq!(usage, Usage::of(&listed));
        }
        let (expected, queued) = (self.ledger.queued(), self.machine.queued());
        let lost = expected.iter().find(|id| !queued.contains(id));
        assert!(lost.is_none(), "{lost:?} is not completed and not queued");
    }

    /// Ends at random: closes the store, kills the process, or cuts the power.
    fn end_life(&mut self, is_to_fail: bool) {
        self.clients.log_out();
        match self.random.between(0, 3) {
            0 => {
                self.machine.close();
                if is_to_fail {
                    self.machine.world.start_process_again();
                }
            }
            1 => {
                self.machine.store().abandon();
                self.machine.world.start_process_again();
            }
            _ => self.machine.crash(),
        }
        self.totals.crashes += 1;
        // Other programs may have filled the disk, except for the reserved space.
        let is_full = self.random.once_in(3);
        let mut state = self.machine.world.state();
        state.capacity = is_full.then_some(state.used() + SEGMENT_SIZE);
    }

    /// Opens the store, though power may be lost repeatedly meanwhile, and the disk may be full.
    fn start(&mut self) {
        for _ in 0..self.random.between(0, 2) {
            let now = self.machine.world.operations();
            let at = now + self.random.between(1, 8) as u64;
            self.machine.world.set_fault(Some(DiskFault::Stop(at)));
            let opened = self.machine.open();
            self.totals.crashes += 1;
            match opened {
                Ok(()) => self.machine.crash(),
                Err(_) if self.random.once_in(2) => self.machine.world.start_process_again(),
                Err(_) => self.machine.world.lose_power(),
            }
        }
        self.machine.world.set_fault(None);
        self.machine
            .open()
            .expect("what a crash left can be opened");
        self.machine.world.state().capacity = None;
    }

    fn compare(&mut self) {
        self.find_the_guest();
        let mut accounts = self.residents.clone();
        accounts.extend(self.guest.id.filter(|_| self.guest.there == Certainty::Yes));
        for &gone in &self.guest.lives {
            if Some(gone) != self.guest.id {
                assert!(
                    self.machine.ids(gone).is_empty(),
                    "mail of a removed account is back"
                );
            }
        }
        self.ledger.reconcile(&self.machine, &accounts);
        self.clients.reconcile(&self.machine, &accounts);
    }

    /// Finds out whether the guest exists.
    fn find_the_guest(&mut self) {
        let store = self.machine.store();
        let found = drive(store, store.resolve(address("guest"))).expect("it can be read");
        let found = match found {
            Some(AddressEntry::Account { id, .. }) => Some(id),
            _ => None,
        };
        match self.guest.there {
            Certainty::Yes => assert_eq!(found, self.guest.id, "an account is lost"),
            Certainty::No => assert_eq!(found, None, "an account is back"),
            Certainty::Perhaps => {}
        }
        if let Some(gone) = self.guest.id.filter(|_| found.is_none()) {
            self.ledger.account_removed(gone, Certainty::Yes);
        }
        self.guest.there = if found.is_some() {
            Certainty::Yes
        } else {
            Certainty::No
        };
        self.guest.id = found;
        self.guest
            .lives
            .extend(found.filter(|id| !self.guest.lives.contains(id)));
    }

    fn change_the_guest(&mut self) {
        match self.guest.there {
            // Unknown until the next start.
            Certainty::Perhaps => {}
            Certainty::Yes => {
                let id = self.guest.id.expect("it is there");
                let removed = self.machine.remove_account("guest");
                let gone = Certainty::of(&removed);
                self.ledger.account_removed(id, gone);
                match gone {
                    Certainty::Yes => {
                        self.guest.there = Certainty::No;
                        self.guest.id = None;
                    }
                    Certainty::Perhaps => self.guest.there = Certainty::Perhaps,
                    Certainty::No => {}
                }
            }
            Certainty::No => {
                let new = self.machine.account("guest");
                let store = self.machine.store();
                let made = drive(store, store.create_account(new));
                self.guest.there = Certainty::of(&made);
                self.guest.id = made.ok();
                self.guest.lives.extend(self.guest.id);
            }
        }
    }

    /// Some of the accounts that certainly exist, at least one.
    fn owners(&mut self) -> Vec<AccountId> {
        let mut all = self.residents.clone();
        all.extend(self.guest.id.filter(|_| self.guest.there == Certainty::Yes));
        let first = self.random.between(0, all.len() - 1);
        all.rotate_left(first);
        all.truncate(self.random.between(1, all.len()));
        all
    }

    /// Where a message is delivered to: some mailboxes, the queue, or both.
    fn places(&mut self) -> Vec<Place> {
        let mailboxes = self.owners().into_iter().map(Place::Mailbox);
        let mut places: Vec<_> = mailboxes.collect();
        if self.random.once_in(3) {
            if self.random.once_in(2) {
                places.clear();
            }
            places.extend([Place::Queue(0), Place::Queue(1)]);
            places.truncate(places.len() - self.random.between(0, 1));
        }
        places
    }

    /// Random bytes that compress in part.
    fn body(&mut self, max_size: usize) -> Vec<u8> {
        let length = self.random.between(0, max_size);
        let mut body = vec![b'a'; length / 2];
        body.resize_with(length, || self.random.next_u64().to_be_bytes()[0]);
        body
    }

    fn any_body(&mut self) -> Vec<u8> {
        if self.random.once_in(5) {
            self.body(5000)
        } else {
            self.body(400)
        }
    }

    fn deliver_one_by_one(&mut self) {
        for _ in 0..self.random.between(1, 4) {
            let (places, body, id) = (self.places(), self.any_body(), self.machine.mint());
            let store = self.machine.store();
            let done = drive(store, submit(store, id, places.clone(), body.clone()));
            self.note(CompletedOperation::Delivered(id, places, body, done));
        }
    }

    /// Runs many operations at once: they become one group, or a few.
    fn deliver_and_remove_together(&mut self) {
        let mut wanted = Vec::new();
        for _ in 0..self.random.between(2, 8) {
            wanted.push((self.places(), self.any_body(), self.machine.mint()));
        }
        let removals: Vec<_> = (0..self.random.between(0, 3))
            .filter_map(|_| self.some_listed())
            .collect();
        let mut completions = self.ledger.queued();
        completions.retain(|_| self.random.once_in(3));
        let flag_request = self.some_flag_request();
        let reader = self.owners()[0];
        let session = self.clients.session(&self.machine, reader);
        let store = self.machine.store();
        let mut verbs: Vec<Verb<'_, CompletedOperation>> = Vec::new();
        for (places, body, id) in wanted {
            verbs.push(Box::pin(async move {
                let done = submit(store, id, places.clone(), body.clone()).await;
                CompletedOperation::Delivered(id, places, body, done)
            }));
        }
        for id in completions {
            verbs.push(Box::pin(async move {
                CompletedOperation::Completed(id, attempt(store, id, true).await)
            }));
        }
        for (account, ids) in removals {
            verbs.push(Box::pin(async move {
                let removed = store
                    .remove(account.inbox(), ids.clone(), STORE_TIMEOUT)
                    .await;
                CompletedOperation::Removed(account, ids, removed.map(drop))
            }));
        }
        if let Some(request) = flag_request {
            verbs.push(Box::pin(request.perform(store)));
        }
        if let Ok(session) = session {
            verbs.push(Box::pin(async move {
                CompletedOperation::Refreshed(reader, session.refresh().await)
            }));
        }
        let mut all = Vec::new();
        for _ in 0..10_000 {
            verbs.retain_mut(|verb| {
                match verb.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                    Poll::Ready(done) => {
                        all.push(done);
                        false
                    }
                    Poll::Pending => true,
                }
            });
            if verbs.is_empty() {
                break;
            }
            store.run_writer();
        }
        assert!(verbs.is_empty(), "a verb does not come to an end");
        drop(verbs);
        for done in all {
            self.note(done);
        }
    }

    /// Delivers large messages in turns; some are abandoned half way.
    fn deliver_interleaved(&mut self) {
        let mut writers: Vec<(MessageId, Vec<u8>, Box<dyn MessageWriter>)> = Vec::new();
        for _ in 0..self.random.between(2, 4) {
            let id = self.machine.mint();
            let store = self.machine.store();
            if let Ok(writer) = drive(store, store.begin(id)) {
                writers.push((id, Vec::new(), writer));
            }
        }
        for _ in 0..self.random.between(4, 12) {
            if writers.is_empty() {
                return;
            }
            let at = self.random.between(0, writers.len() - 1);
            let piece = self.body(1500);
            let store = self.machine.store();
            let (_, body, writer) = &mut writers[at];
            match drive(store, writer.write(Bytes::from(piece.clone()))) {
                Ok(()) => body.extend_from_slice(&piece),
                Err(_) => drop(writers.remove(at)),
            }
            if self.random.once_in(4) {
                self.machine.store().maintain();
            }
        }
        for (id, body, writer) in writers {
            if self.random.once_in(4) {
                continue;
            }
            let places = self.places();
            let store = self.machine.store();
            let commit = writer.commit(delivery(id, places.clone()), STORE_TIMEOUT);
            let done = drive(store, commit).map(|stored| stored.id());
            self.note(CompletedOperation::Delivered(id, places, body, done));
        }
    }

    fn refresh_a_folder(&mut self) {
        // The view is then one that the store has kept without a session, or a new one.
        if self.random.once_in(3) {
            self.clients.log_out();
        }

        let account = self.owners()[0];
        // A failed refresh tells the client nothing.
        let _ = self.clients.refresh(&self.machine, account);
    }

    /// Drops a refresh whose numbering is in the write queue; it joins the next group.
    fn cancel_a_refresh(&mut self) {
        let account = self.owners()[0];
        if let Ok(session) = self.clients.session(&self.machine, account) {
            self.deliver_one_by_one();
            session.refresh().now_or_never();
            self.clients.note_view(account, session.latest());
        }
    }

    fn change_flags(&mut self) {
        if let Some(request) = self.some_flag_request() {
            let store = self.machine.store();
            let done = drive(store, request.perform(store));
            self.note(done);
        }
    }

    fn some_flag_request(&mut self) -> Option<FlagRequest> {
        let (account, ids) = self.some_listed()?;

        let mut names = vec!["\\Seen", "\\Deleted", "Uploaded", "Work"];
        names.retain(|_| self.random.once_in(2));
        let flags = Flags::from_names(names).expect("flags");
        let change = match self.random.below(3) {
            0 => FlagChange::Add(flags),
            1 => FlagChange::Remove(flags),
            _ => FlagChange::Replace(flags),
        };
        Some(FlagRequest {
            account,
            ids,
            change,
        })
    }

    /// Attempts to send that fail for now: the entries are due at another time.
    fn defer_some(&mut self) {
        let store = self.machine.store();
        for id in self.ledger.queued() {
            if self.random.once_in(2) {
                // Whether it is recorded makes no difference to the ledger.
                let _ = drive(store, attempt(store, id, false));
            }
        }
    }

    /// Rewrites any segment, with other steps in between. Sometimes it is given up half way.
    fn rewrite_a_segment(&mut self) {
        let segments = self.machine.lengths();
        let Some(&(segment, _)) = segments.get(self.random.between(0, segments.len())) else {
            return;
        };
        let mut next = self.machine.begin_rewrite(segment);
        while let Some(rewrite) = next {
            next = self.rewrite_part(rewrite);
        }
    }

    /// Returns the next part.
    fn rewrite_part(&mut self, rewrite: Rewrite) -> Option<Rewrite> {
        if self.random.once_in(2) {
            self.step();
        }
        let copy = rewrite.copy(COPY_PACE);
        if self.random.once_in(2) {
            self.step();
        }

        let copy = copy.ok().filter(|_| !self.random.once_in(5))?;
        match drive(self.machine.store(), copy.commit()) {
            Err(ErasureError::Damaged(segment)) => panic!("{segment} is damaged"),
            next => next.ok().flatten(),
        }
    }

    fn remove_much(&mut self) {
        let account = self.owners()[0];
        let mut ids = self.ledger.listed_by(account);
        ids.truncate(ids.len() * 3 / 4);
        let done = self.machine.remove(account, &ids);
        self.note(CompletedOperation::Removed(account, ids, done));
    }

    fn some_listed(&mut self) -> Option<(AccountId, Vec<MessageId>)> {
        let account = self.owners()[0];
        let ids = self.ledger.listed_by(account);
        let at = self.random.between(0, ids.len().checked_sub(1)?);
        Some((account, ids[at..ids.len().min(at + 3)].to_vec()))
    }

    fn note(&mut self, done: CompletedOperation) {
        match done {
            CompletedOperation::Delivered(id, places, body, outcome) => {
                let there = Certainty::of(&outcome);
                self.ledger.delivered(id, &places, body, there);
            }
            CompletedOperation::Completed(EntryId { message, part }, outcome) => {
                self.totals.completed += u64::from(outcome.is_ok());
                let gone = Certainty::of(&outcome);
                self.ledger.removed(Place::Queue(part), &[message], gone);
            }
            CompletedOperation::Removed(account, ids, outcome) => {
                self.totals.removed += u64::from(outcome.is_ok());
                let gone = Certainty::of(&outcome);
                self.ledger.removed(account.into(), &ids, gone);
            }
            CompletedOperation::Refreshed(account, outcome) => {
                if let Ok(view) = outcome {
                    self.clients.note_view(account, view);
                }
            }
            CompletedOperation::FlagsChanged(request, outcome) => {
                let is_done = Certainty::of(&outcome);
                self.clients
                    .note_change(request.account, &request.ids, &request.change, is_done);
            }
        }
    }
}
