//! Runs random histories, and compares the store with the executable specification, the memory
//! store.
//!
//! After each operation both stores must have returned the same; after each reopening, each crash
//! and at the end they must have the same data, byte for byte. A cancelled operation may have
//! happened or not, as a whole; only a removal and a rename may have happened in part. The seeds
//! are fixed: a failure can be reproduced, and is reduced to a short history.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Address, Delivery, Domain, EntryId, MaildropEntry, MessageId, Owner, UnixTime,
};
use cassmail_store::directory::{
    AccountState, AddressEntry, AddressFilter, Change, Credentials, DomainEntry, Profile,
};
use cassmail_store::queue::{Attempt, EntryState, Queue, QueueEntry};
use cassmail_store::{Accounts, ErrorKind, Maildrops, MemoryStore, NewAccount, Records, Store};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, RngSeed, TestError, TestRunner};
use xxhash_rust::xxh3::xxh3_64;

use crate::fixture::{cancelled_after, credentials, drain, new_account, run, submit_as};
use crate::queue::{self, attempt, deferred, queued, remote};
use crate::samples::{STORE_TIMEOUT, address, delivery, noise, owner, owner_named, text};
use crate::usages::assert_usage;
use crate::{BackEnd, Fixture};

/// All operations, nothing else.
pub fn random_histories_agree_with_the_specification(back_end: BackEnd) {
    histories(back_end, 1, verbs().boxed());
}

/// All operations, with the store closed and opened in between.
pub fn random_histories_with_reopening_agree_with_the_specification(back_end: BackEnd) {
    let steps = prop_oneof![6 => verbs(), 1 => Just(HistoryStep::Reopen)];
    histories(back_end, 2, steps.boxed());
}

/// All operations, with crashes in between.
pub fn random_histories_with_crashes_agree_with_the_specification(back_end: BackEnd) {
    let crash = any::<bool>().prop_map(HistoryStep::Crash);
    let steps = prop_oneof![6 => verbs(), 1 => crash, 1 => Just(HistoryStep::Reopen)];
    histories(back_end, 3, steps.boxed());
}

/// All operations, some of them cancelled half way, followed by a crash or an orderly end.
pub fn random_histories_with_cancelled_verbs_agree_with_the_specification(back_end: BackEnd) {
    let cancelled = (verbs(), 0..6_usize, any::<bool>()).prop_map(|(verb, polls, crash)| {
        let verb = Box::new(verb);
        HistoryStep::Cancelled { verb, polls, crash }
    });
    let steps = prop_oneof![4 => verbs(), 1 => cancelled];
    histories(back_end, 4, steps.boxed());
}

/// Number of account names, in one domain; small, so that the steps of a history affect each other.
const NAME_COUNT: usize = 4;

/// One step of a history. Its indexes are resolved only when it runs.
#[derive(Debug, Clone)]
enum HistoryStep {
    CreateAccount {
        who: usize,
        password: usize,
    },
    RemoveAccount {
        who: usize,
    },
    PutCredentials {
        who: usize,
        password: usize,
    },
    PutProfile {
        who: usize,
        state: AccountState,
    },
    RenameAccount {
        who: usize,
        to: usize,
    },
    PutAlias {
        who: usize,
        target: usize,
    },
    RemoveAlias {
        who: usize,
    },
    PutDomain {
        name: usize,
        catch_all: usize,
    },
    RemoveDomain {
        name: usize,
    },
    Deliver {
        to: usize,
        body: usize,
        named: bool,
        /// Queue entries, if the store has a queue.
        parts: usize,
    },
    Repeat {
        which: Index,
        same: bool,
    },
    Remove {
        who: usize,
        which: usize,
    },
    DropWriter {
        body: usize,
    },
    Attempt {
        which: Index,
        sent: bool,
    },
    Hold {
        which: Index,
        until: u64,
    },
    Reopen,
    /// With a half-written message, or without.
    Crash(bool),
    Cancelled {
        verb: Box<HistoryStep>,
        polls: usize,
        crash: bool,
    },
}

fn verbs() -> impl Strategy<Value = HistoryStep> {
    let who = || 0..NAME_COUNT;
    let state = prop_oneof![Just(AccountState::Enabled), Just(AccountState::Disabled)];
    prop_oneof![
        4 => (who(), 0..2_usize)
            .prop_map(|(who, password)| HistoryStep::CreateAccount { who, password }),
        1 => who().prop_map(|who| HistoryStep::RemoveAccount { who }),
        1 => (who(), 0..2_usize)
            .prop_map(|(who, password)| HistoryStep::PutCredentials { who, password }),
        1 => (who(), state).prop_map(|(who, state)| HistoryStep::PutProfile { who, state }),
        1 => (who(), who()).prop_map(|(who, to)| HistoryStep::RenameAccount { who, to }),
        1 => (who(), who()).prop_map(|(who, target)| HistoryStep::PutAlias { who, target }),
        1 => who().prop_map(|who| HistoryStep::RemoveAlias { who }),
        1 => (0..3_usize, who())
            .prop_map(|(name, catch_all)| HistoryStep::PutDomain { name, catch_all }),
        1 => (0..3_usize).prop_map(|name| HistoryStep::RemoveDomain { name }),
        9 => (0..1_usize << NAME_COUNT, 0..BODY_SIZES.len(), any::<bool>(), 0..3_usize)
            .prop_map(|(to, body, named, parts)| HistoryStep::Deliver { to, body, named, parts }),
        2 => (any::<Index>(), any::<bool>())
            .prop_map(|(which, same)| HistoryStep::Repeat { which, same }),
        4 => (who(), any::<usize>()).prop_map(|(who, which)| HistoryStep::Remove { who, which }),
        1 => (0..BODY_SIZES.len()).prop_map(|body| HistoryStep::DropWriter { body }),
        4 => (any::<Index>(), any::<bool>())
            .prop_map(|(which, sent)| HistoryStep::Attempt { which, sent }),
        1 => (any::<Index>(), 0..9_u64)
            .prop_map(|(which, until)| HistoryStep::Hold { which, until }),
    ]
}

/// Sizes of bodies in bytes; large ones are rare enough with these odds.
const BODY_SIZES: [usize; 9] = [0, 1, 300, 700, 3000, 5000, 20_000, 40_000, 300_000];

fn histories(back_end: BackEnd, seed: u64, step: BoxedStrategy<HistoryStep>) {
    let config = Config {
        cases: back_end.histories,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(seed),
        max_shrink_iters: 256,
        ..Config::default()
    };
    let steps = proptest::collection::vec(step, 1..40);
    let found = TestRunner::new(config).run(&steps, |steps| {
        run(back_end, |fixture| {
            Box::pin(History::new(fixture).play(steps))
        });
        Ok(())
    });
    match found {
        Ok(()) => {}
        Err(TestError::Fail(why, steps)) => panic!("{why}\nafter {steps:#?}"),
        Err(TestError::Abort(why)) => panic!("{why}"),
    }
}

/// A store under test and its model, which have run the same steps.
struct History {
    fixture: Fixture,
    model: MemoryStore,
    sent: Vec<SentMessage>,
    /// The messages that an owner has tried to remove.
    removed: Vec<MessageId>,
}

/// A message that was acknowledged.
struct SentMessage {
    id: MessageId,
    body: Bytes,
    delivery: Delivery,
}

/// An operation with its arguments at this point of a history.
#[derive(Debug, Clone)]
enum Verb {
    CreateAccount(NewAccount),
    RemoveAccount(Address),
    PutCredentials(AccountId, Credentials),
    PutProfile(AccountId, AccountState),
    RenameAccount(Address, Address),
    PutAlias(Address, Address),
    RemoveAlias(Address),
    PutDomain(DomainEntry),
    RemoveDomain(Domain),
    Deliver(MessageId, Bytes, Delivery),
    Remove(AccountId, Vec<MessageId>),
    DropWriter(MessageId, Bytes),
    Attempt(EntryId, Arc<Attempt>),
    Hold(EntryId, UnixTime),
}

impl History {
    fn new(fixture: Fixture) -> Self {
        Self {
            fixture,
            model: MemoryStore::new(),
            sent: Vec::new(),
            removed: Vec::new(),
        }
    }

    async fn play(mut self, steps: Vec<HistoryStep>) {
        for step in steps {
            match step {
                HistoryStep::Reopen => {
                    self.fixture.reopen().await;
                    self.compare().await;
                }
                HistoryStep::Crash(amid_a_message) => self.crash(amid_a_message).await,
                HistoryStep::Cancelled { verb, polls, crash } => {
                    if let Some(verb) = self.verb(*verb).await {
                        self.cancel(verb, polls, crash).await;
                    }
                }
                step => {
                    if let Some(verb) = self.verb(step).await {
                        self.ask_both(verb).await;
                    }
                }
            }
        }
        self.compare().await;
    }

    async fn ask_both(&mut self, verb: Verb) {
        let found = ask(&*self.fixture.store(), verb.clone()).await;
        self.tell_model(verb, found).await;
    }

    /// Runs the operation on the model, which must return the same.
    async fn tell_model(&mut self, verb: Verb, found: Result<(), ErrorKind>) {
        if found == Err(ErrorKind::Missing) && self.may_miss_domain(&verb).await {
            // Such a refusal must have changed nothing.
            return self.compare().await;
        }
        let expected = ask(&self.model, verb.clone()).await;
        assert_eq!(found, expected, "the answer to {verb:?}");
        if let (Verb::Deliver(id, body, delivery), Ok(())) = (verb, found)
            && self.sent.iter().all(|sent| sent.id != id)
        {
            self.sent.push(SentMessage { id, body, delivery });
        }
    }

    /// A shared store gives out no address in a removed domain, since its caller may not know of
    /// the removal yet.
    async fn may_miss_domain(&self, verb: &Verb) -> bool {
        let (Verb::CreateAccount(NewAccount { address, .. })
        | Verb::RenameAccount(_, address)
        | Verb::PutAlias(address, _)) = verb
        else {
            return false;
        };
        let entry = self.model.get_record::<DomainEntry>(address.domain()).await;
        let is_shared = self.fixture.store().address_ttl().is_some();
        is_shared && entry.expect("a store in memory").is_none()
    }

    async fn crash(&mut self, amid_a_message: bool) {
        let store = self.fixture.store();
        let mut writer = store.begin(self.fixture.mint()).await.expect("a writer");
        if amid_a_message {
            writer
                .write(noise(100_000, 1))
                .await
                .expect("free disk space");
            self.fixture.crash().await;
            drop(writer);
        } else {
            drop((writer, store));
            self.fixture.crash().await;
        }
        self.compare().await;
    }

    /// Cancels an operation, reopens the store, and finds out whether it happened.
    async fn cancel(&mut self, verb: Verb, polls: usize, crash: bool) {
        let store = self.fixture.store();
        let answered = cancelled_after(polls, ask(&*store, verb.clone())).await;
        drop(store);
        if crash {
            self.fixture.crash().await;
        } else {
            self.fixture.reopen().await;
        }
        match answered {
            Some(found) => self.tell_model(verb, found).await,
            None => self.settle(verb).await,
        }
        self.compare().await;
    }

    /// The outcome is unknown: if the store has changed, the operation must have happened.
    async fn settle(&mut self, verb: Verb) {
        let accounts = self.accounts().await;
        let found = StoreContents::by(&*self.fixture.store(), &accounts).await;
        if found == StoreContents::by(&self.model, &accounts).await {
            return;
        }
        if let Verb::Remove(account, ids) = verb {
            let left = self.fixture.ids(account).await;
            let gone = ids.into_iter().filter(|id| !left.contains(id)).collect();
            let expected = ask(&self.model, Verb::Remove(account, gone)).await;
            assert_eq!(expected, Ok(()));
        } else if let Verb::RenameAccount(..) = verb {
            // A repetition completes it.
            self.ask_both(verb).await;
        } else {
            self.tell_model(verb, Ok(())).await;
        }
    }

    async fn compare(&self) {
        let accounts = self.accounts().await;
        let found = StoreContents::by(&*self.fixture.store(), &accounts).await;
        let expected = StoreContents::by(&self.model, &accounts).await;
        assert_eq!(found, expected);
    }
}

/// Resolves steps to operations.
impl History {
    /// None if the step is impossible at this point.
    async fn verb(&mut self, step: HistoryStep) -> Option<Verb> {
        Some(match step {
            HistoryStep::CreateAccount { who, password } => {
                Verb::CreateAccount(new_account(&name(who), PASSWORDS[password]))
            }
            HistoryStep::RemoveAccount { who } => Verb::RemoveAccount(address(&name(who))),
            HistoryStep::PutCredentials { who, password } => {
                let id = self.last_account(who).await?;
                Verb::PutCredentials(id, credentials(PASSWORDS[password]))
            }
            HistoryStep::PutProfile { who, state } => {
                let id = self.last_account(who).await?;
                Verb::PutProfile(id, state)
            }
            HistoryStep::RenameAccount { who, to } => {
                Verb::RenameAccount(address(&name(who)), address(&name(to)))
            }
            HistoryStep::PutAlias { who, target } => {
                Verb::PutAlias(address(&name(who)), address(&name(target)))
            }
            HistoryStep::RemoveAlias { who } => Verb::RemoveAlias(address(&name(who))),
            HistoryStep::PutDomain {
                name: at,
                catch_all,
            } => Verb::PutDomain(DomainEntry {
                catch_all: Some(address(&name(catch_all))),
                ..DomainEntry::new(domain(at))
            }),
            HistoryStep::RemoveDomain { name } => Verb::RemoveDomain(domain(name)),
            HistoryStep::Deliver {
                to,
                body,
                named,
                parts,
            } => {
                let owners = self.owners(to, named).await;
                let id = if is_foreign(self.sent.len()) {
                    self.fixture.mint_foreign()
                } else {
                    self.fixture.mint()
                };
                let body = self.body(body);
                let parts = if self.fixture.has_queue {
                    PARTS[parts]
                } else {
                    &[]
                };
                let delivery = match parts {
                    [] => delivery(id, owners),
                    parts => queued(id, owners, remote(parts)),
                };
                Verb::Deliver(id, body, delivery)
            }
            HistoryStep::Repeat { which, same } => self.repeat(which, same).await?,
            HistoryStep::Remove { who, which } => {
                let account = self.last_account(who).await?;
                let listed = self.model.list(account.inbox()).await.expect("a model");
                let chosen = listed.iter().enumerate();
                let chosen = chosen.filter(|(at, _)| which >> (at % 32) & 1 == 1);
                let ids: Vec<_> = chosen.map(|(_, entry)| entry.id).collect();
                self.removed.extend(&ids);
                Verb::Remove(account, ids)
            }
            HistoryStep::DropWriter { body } => {
                Verb::DropWriter(self.fixture.mint(), self.body(body))
            }
            HistoryStep::Attempt { which, sent } => {
                let entry = self.queue_entry(which).await?;
                let to = entry.waiting().next().map(ToString::to_string)?;
                let result = if sent { queue::sent() } else { deferred() };
                let attempt = attempt(entry.attempts + 1, vec![(&to, result)]);
                Verb::Attempt(entry.id, Arc::new(attempt))
            }
            HistoryStep::Hold { which, until } => {
                let entry = self.queue_entry(which).await?;
                Verb::Hold(entry.id, UnixTime::from_micros(until))
            }
            HistoryStep::Reopen | HistoryStep::Crash(_) | HistoryStep::Cancelled { .. } => {
                return None;
            }
        })
    }

    /// One of the queue entries, if there is any.
    async fn queue_entry(&self, which: Index) -> Option<QueueEntry> {
        let mut entries = queue_of(&self.model).await;
        if entries.is_empty() {
            return None;
        }
        let at = which.index(entries.len());
        Some(entries.swap_remove(at).0)
    }

    /// The current or last account with this name, if there ever was one.
    async fn last_account(&self, who: usize) -> Option<AccountId> {
        let entry = self.model.resolve(address(&name(who))).await;
        match entry.expect("a model")? {
            AddressEntry::Account { id, .. } => Some(id),
            entry => {
                let generation = entry.generation();
                (generation > 0).then(|| AccountId::of(&address(&name(who)), generation))
            }
        }
    }

    async fn generation(&self, who: usize) -> u64 {
        let entry = self.model.resolve(address(&name(who))).await;
        entry
            .expect("a model")
            .map_or(0, |entry| entry.generation())
    }

    /// The accounts of a set of names, some of them removed meanwhile. A renamed account has two.
    async fn owners(&self, to: usize, named: bool) -> Vec<Owner> {
        let mut owners: Vec<Owner> = Vec::new();
        for who in (0..NAME_COUNT).filter(|who| to >> who & 1 == 1) {
            if let Some(account) = self.last_account(who).await
                && owners.iter().all(|owner| owner.folder != account.inbox())
            {
                owners.push(if named {
                    owner_named(account, &name(who))
                } else {
                    owner(account)
                });
            }
        }
        owners
    }

    /// Delivers a message again, or another one with the same id; only while the message exists,
    /// and with an id of the store's own process only while no owner has removed it.
    async fn repeat(&self, which: Index, same: bool) -> Option<Verb> {
        if self.sent.is_empty() {
            return None;
        }
        let number = which.index(self.sent.len());
        let sent = &self.sent[number];
        let mut is_there = self.model.open_queued(sent.id).await.is_ok();
        for account in self.accounts().await {
            let listed = self.model.list(account.inbox()).await.expect("a model");
            is_there |= listed.iter().any(|entry| entry.id == sent.id);
        }
        if !is_foreign(number) && self.removed.contains(&sent.id) {
            return None;
        }

        let body = if same {
            sent.body.clone()
        } else {
            [&sent.body[..], b"."].concat().into()
        };
        is_there.then(|| Verb::Deliver(sent.id, body, sent.delivery.clone()))
    }

    /// A body of this size; every other one does not compress, each is different.
    fn body(&self, at: usize) -> Bytes {
        let seed = u64::try_from(self.sent.len()).expect("few");
        if seed.is_multiple_of(2) {
            noise(BODY_SIZES[at], seed)
        } else {
            text(BODY_SIZES[at])
        }
    }

    /// All accounts that may exist, including the next one of each name, which a cancelled
    /// operation may have created.
    async fn accounts(&self) -> Vec<AccountId> {
        let mut accounts = Vec::new();
        for who in 0..NAME_COUNT {
            let lives = 1..=self.generation(who).await + 1;
            accounts.extend(lives.map(|life| AccountId::of(&address(&name(who)), life)));
        }
        accounts
    }
}

/// Whether the message with this number gets its id from [`Fixture::mint_foreign`].
fn is_foreign(number: usize) -> bool {
    !number.is_multiple_of(3)
}

const PASSWORDS: [&str; 2] = ["first", "second"];

/// Recipients at other servers, with an entry for each list.
const PARTS: [&[&[&str]]; 3] = [
    &[],
    &[&["ann@far.example", "ben@far.example"]],
    &[&["ann@far.example"], &["clo@other.example"]],
];

fn name(who: usize) -> String {
    format!("user{who}@example.org")
}

fn domain(at: usize) -> Domain {
    ["example.org", "example.net", "a.example"][at]
        .parse()
        .expect("a domain")
}

/// Runs an operation on one store. The ids of accounts are compared elsewhere.
async fn ask(store: &dyn Store, verb: Verb) -> Result<(), ErrorKind> {
    let answer = match verb {
        Verb::CreateAccount(new) => store.create_account(new).await.map(drop),
        Verb::RemoveAccount(address) => store.remove_account(address).await,
        Verb::PutCredentials(id, credentials) => {
            let change = Change::set_password(credentials, 0, UnixTime::from_micros(0));
            store.change_credentials(id, change).await
        }
        Verb::PutProfile(id, state) => store.change_profile(id, Profile::STATE.set(state)).await,
        Verb::RenameAccount(from, to) => store.rename_account(from, to).await,
        Verb::PutAlias(address, target) => store.put_alias(address, vec![target].into()).await,
        Verb::RemoveAlias(address) => store.remove_alias(address).await,
        Verb::PutDomain(entry) => store.put_record(&entry).await,
        Verb::RemoveDomain(name) => store.remove_record::<DomainEntry>(&name).await,
        Verb::Deliver(id, body, to) => submit_as(store, id, &[body], to).await.map(drop),
        Verb::Remove(account, ids) => store
            .remove(account.inbox(), ids, STORE_TIMEOUT)
            .await
            .map(drop),
        Verb::DropWriter(id, body) => match store.begin(id).await {
            Ok(mut writer) => writer.write(body).await,
            Err(error) => Err(error),
        },
        Verb::Attempt(id, attempt) => {
            let queue = store.queue().expect("a queue");
            queue.record(id, attempt).await
        }
        Verb::Hold(id, until) => {
            let queue = store.queue().expect("a queue");
            queue.control(id, EntryState::Held, until).await
        }
    };
    answer.map_err(|error| error.kind())
}

/// All data that a store shows.
#[derive(Debug, PartialEq)]
struct StoreContents {
    domains: Vec<DomainEntry>,
    in_use: Vec<(Address, AddressEntry)>,
    generations: Vec<u64>,
    accounts: Vec<(AccountId, Option<(Profile, Credentials)>)>,
    /// With a checksum of each body, so that a difference can be printed.
    maildrops: Vec<(AccountId, Vec<(MaildropEntry, u64)>)>,
    /// The entries of the queue, each with a checksum of its body.
    queue: Vec<(QueueEntry, u64)>,
}

impl StoreContents {
    async fn by(store: &dyn Store, accounts: &[AccountId]) -> Self {
        let mut contents = Self {
            domains: store.list_records().await.expect("the domains"),
            in_use: Vec::new(),
            generations: Vec::new(),
            accounts: Vec::new(),
            maildrops: Vec::new(),
            queue: queue_of(store).await,
        };
        let page = store
            .addresses(domain(0), AddressFilter::InUse, None, 100)
            .await;
        contents.in_use = page.expect("the addresses");
        for who in 0..NAME_COUNT {
            let entry = store.resolve(address(&name(who))).await.expect("an entry");
            let generation = entry.map_or(0, |entry| entry.generation());
            contents.generations.push(generation);
        }
        for &id in accounts {
            let account = store.account(id).await.expect("an account");
            contents.accounts.push((id, account));
            contents.maildrops.push((id, maildrop(store, id).await));
        }
        contents
    }
}

async fn maildrop(store: &dyn Store, account: AccountId) -> Vec<(MaildropEntry, u64)> {
    let listed = store.list(account.inbox()).await.expect("a listing");
    assert_usage(store, account, &listed).await;
    let mut read = Vec::with_capacity(listed.len());
    for entry in listed {
        let body = store
            .open(account.inbox(), entry.id)
            .await
            .expect("a reader");
        let octets = drain(body).await.expect("a whole body");
        let length = u64::try_from(octets.len()).expect("fits");
        assert_eq!(entry.size, length, "the size that is listed");
        read.push((entry, xxh3_64(&octets)));
    }
    read
}

/// All queue entries, in the order in which they are due.
async fn queue_of(store: &dyn Store) -> Vec<(QueueEntry, u64)> {
    let Some(queue) = store.queue() else {
        return Vec::new();
    };
    let due = queue.due(None, UnixTime::from_micros(u64::MAX), 1000).await;
    let mut read = Vec::new();
    for due in due.expect("the queue") {
        let id = due.position.id;
        let entry = queue.entry(id).await.expect("an entry");
        let entry = entry.expect("what is listed exists");
        assert_eq!(entry.due_entry(), due, "as it is listed");
        let body = queue.open_queued(id.message).await.expect("a reader");
        let octets = drain(body).await.expect("a whole body");
        let length = u64::try_from(octets.len()).expect("fits");
        assert_eq!(entry.size, length, "the size of the entry");
        read.push((entry, xxh3_64(&octets)));
    }
    read
}
