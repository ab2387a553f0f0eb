//! Compares the listing cache with the index, after each step of seeded histories: deliveries in
//! any order of their IDs, imports, removals, removed accounts, and reads that these steps
//! overtake.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{AccountId, Delivery, MaildropEntry, MessageId, Random};
use cassmail_store::Maildrops as _;
use futures_util::future::join_all;

use super::machine::{STORE_TIMEOUT, SimulatedMachine, Verb, delivery, drive};
use crate::Embedded;
use crate::listing_cache::{Lookup, RunningRead};
use crate::testing::{CountingSnapshot, IndexReads};

const SEEDS: u64 = 20;
const STEPS_PER_SEED: usize = 150;

/// More mailboxes than the cache of a simulated machine has room for.
const MAILBOXES: usize = 10;

/// Few different IDs, so that they come in any order, and come again after their removal.
const MESSAGE_IDS: u64 = 40;

struct ListingHistory {
    machine: SimulatedMachine,
    random: Random,
    /// The present account of each mailbox.
    accounts: Vec<AccountId>,
    removed_accounts: Vec<AccountId>,
}

/// A read of a listing that has its entries, but has not given them to the cache yet.
struct SlowRead<'c> {
    read: RunningRead<'c>,
    entries: Vec<MaildropEntry>,
}

/// One operation of a group.
enum Operation {
    Deliver(MessageId, Delivery),
    Remove(AccountId, Vec<MessageId>),
}

#[test]
fn a_cached_listing_is_always_that_of_the_index() {
    let hits: usize = (0..SEEDS)
        .map(|seed| ListingHistory::new(seed).run(seed))
        .sum();
    assert!(hits > 5000, "only {hits} listings came from the cache");
}

#[test]
fn a_poll_after_a_delivery_and_a_removal_does_not_read_the_index() {
    let mut machine = SimulatedMachine::new(1);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    let old = machine.deliver(&[alice], b"old").expect("free disk space");
    assert_eq!(machine.ids(alice), [old]);
    let new = machine.deliver(&[alice], b"new").expect("free disk space");
    machine.remove(alice, &[old]).expect("it is there");
    let shared = &machine.store().shared;
    let counting = CountingSnapshot::of(shared.snapshot("count").expect("it is open"));
    shared.publish(Some(counting.clone()));
    assert_eq!(machine.ids(alice), [new]);
    assert_eq!(counting.reads(), IndexReads::default());
}

impl ListingHistory {
    fn new(seed: u64) -> Self {
        let mut machine = SimulatedMachine::new(seed);
        machine.open().expect("a new store opens");
        let accounts = (0..MAILBOXES).map(|number| machine.create_account(&name(number)));
        Self {
            accounts: accounts.collect(),
            machine,
            random: Random::new(!seed),
            removed_accounts: Vec::new(),
        }
    }

    /// Returns how many cached listings were compared.
    fn run(mut self, seed: u64) -> usize {
        let shared = Arc::clone(&self.machine.store().shared);
        let (mut slow_reads, mut hits) = (Vec::new(), 0);
        for step in 0..STEPS_PER_SEED {
            self.step();
            for SlowRead { read, entries } in slow_reads.extract_if(.., |_| self.random.once_in(2))
            {
                read.finish(&entries);
            }
            for &account in self.accounts.iter().chain(&self.removed_accounts) {
                match (
                    shared.listing_cache.look_up(account.inbox()),
                    self.machine.indexed(account),
                ) {
                    (Lookup::Hit(cached), indexed) => {
                        assert_eq!(Some(&*cached), indexed.as_ref(), "seed {seed}, step {step}");
                        hits += 1;
                    }
                    (Lookup::Miss(read), Some(entries)) if self.random.once_in(4) => {
                        slow_reads.push(SlowRead { read, entries });
                    }
                    (Lookup::Miss(_), _) => {}
                }
            }
        }
        hits
    }

    fn step(&mut self) {
        match self.random.below(20) {
            0 => self.replace_an_account(),
            1 => self.machine.maintain(),
            2..=5 => {
                let account = self.any_account();
                self.machine.ids(account);
            }
            _ => self.run_a_group(),
        }
    }

    fn replace_an_account(&mut self) {
        let number = self.random.below(MAILBOXES);
        let removed = self.machine.remove_account(&name(number));
        removed.expect("it is there");
        self.removed_accounts.push(self.accounts[number]);
        self.accounts[number] = self.machine.create_account(&name(number));
    }

    fn run_a_group(&mut self) {
        let count = self.random.between(1, 6);
        let operations: Vec<_> = (0..count).map(|_| self.any_operation()).collect();
        let store = self.machine.store();
        let running = operations.into_iter().map(|it| it.perform(store));
        drive(store, join_all(running));
    }

    fn any_operation(&mut self) -> Operation {
        if self.random.once_in(2) {
            let count = self.random.between(1, 12);
            let ids = (0..count).map(|_| self.any_id()).collect();
            return Operation::Remove(self.any_account(), ids);
        }
        let (id, count) = (self.any_id(), self.random.between(1, 8));
        let mut delivery = delivery(id, (0..count).map(|_| self.any_account()).collect());
        delivery.surrogate_size = self.random.once_in(4).then_some(9);
        for owner in &mut delivery.owners {
            if self.random.once_in(4) {
                owner.uidl = "of-another-server".parse().ok();
            }
        }
        Operation::Deliver(id, delivery)
    }

    fn any_account(&mut self) -> AccountId {
        self.accounts[self.random.below(MAILBOXES)]
    }

    fn any_id(&mut self) -> MessageId {
        MessageId::from_key(u128::from(self.random.below_u64(MESSAGE_IDS)).to_be_bytes())
    }
}

impl Operation {
    fn perform(self, store: &Embedded) -> Verb<'_, ()> {
        Box::pin(async move {
            match self {
                Self::Deliver(id, delivery) => {
                    let mut writer = store.begin(id).await.expect("it is open");
                    let written = writer.write(Bytes::from_static(b"body")).await;
                    written.expect("free disk space");
                    let stored = writer.commit(delivery, STORE_TIMEOUT).await;
                    assert_eq!(stored.expect("a receipt").id(), id);
                }
                Self::Remove(account, ids) => {
                    let count = ids.len();
                    let removed = store.remove(account.inbox(), ids, STORE_TIMEOUT).await;
                    assert_eq!(removed.expect("a receipt").count(), count);
                }
            }
        })
    }
}

fn name(number: usize) -> String {
    format!("user{number}")
}
