//! Runs the senders and the clients of all accounts, each in a thread of its own.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::thread::{self, Scope};
use std::time::Duration;

use anyhow::{Result, ensure};
use cassmail_testbed::{Conversation, Wait};

use super::imap_client::ImapCache;
use super::ledger::Ledger;
use super::plan::Step;
use super::pop3_client::Pop3Cache;
use super::servers::{ACCOUNT_COUNT, ServerPorts, Store};
use crate::bench::random::SeededRandom;

/// IMAP clients of each account. Each changes its share of the messages, and reads all.
pub(super) const IMAP_CLIENT_COUNT: usize = 2;

/// A client with a cache.
pub(super) trait Client: Send {
    /// Runs one session, which updates the cache and takes the steps that are due.
    fn work(&mut self, scene: &Scene, ports: ServerPorts) -> Result<()>;

    /// Updates the cache, and compares it with the ledger.
    fn compare(&mut self, scene: &Scene, ports: ServerPorts) -> Result<()>;
}

/// What all threads share.
pub(super) struct Scene {
    ledger: Mutex<Ledger>,
    ports: Vec<ServerPorts>,
    pause: Duration,
    is_rushing: AtomicBool,
    is_over: AtomicBool,
}

/// Ends the threads when it is dropped.
pub(super) struct Running<'s>(&'s Scene);

impl Scene {
    pub(super) fn new(store: Store, ports: Vec<ServerPorts>) -> Self {
        Self {
            ledger: Mutex::new(Ledger::new(store)),
            ports,
            pause: store.pause_of_clients(),
            is_rushing: AtomicBool::new(false),
            is_over: AtomicBool::new(false),
        }
    }

    /// The clients of all accounts, with empty caches.
    pub(super) fn clients() -> Vec<Box<dyn Client>> {
        let mut clients: Vec<Box<dyn Client>> = Vec::new();
        for account in 1..=ACCOUNT_COUNT {
            clients.push(Box::new(Pop3Cache::new(account)));
            for share in 0..IMAP_CLIENT_COUNT {
                clients.push(Box::new(ImapCache::new(account, share)));
            }
        }
        clients
    }

    /// Starts the clients, and a sender for each account.
    pub(super) fn start<'s>(
        &'s self,
        scope: &'s Scope<'s, '_>,
        clients: &'s mut [Box<dyn Client>],
    ) -> Running<'s> {
        for (seed, client) in (0..).zip(clients) {
            scope.spawn(move || self.repeat(seed, |ports| client.work(self, ports)));
        }
        for (seed, account) in (1000..).zip(1..=ACCOUNT_COUNT) {
            scope.spawn(move || self.repeat(seed, |ports| self.deliver(account, ports)));
        }
        Running(self)
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().expect("no client has panicked")
    }

    pub(super) fn ports(&self) -> &[ServerPorts] {
        &self.ports
    }

    /// Lets all threads work without pauses for this time, and until `fault` has returned.
    pub(super) fn rush_until<T>(&self, time: Duration, fault: impl FnOnce() -> T) -> T {
        self.is_rushing.store(true, Ordering::Relaxed);
        thread::sleep(time);
        let result = fault();
        self.is_rushing.store(false, Ordering::Relaxed);
        result
    }

    /// The time between two actions of a user; none during a rush, or when the soak is over.
    pub(super) fn pause(&self) {
        let is_ended =
            || self.is_rushing.load(Ordering::Relaxed) || self.is_over.load(Ordering::Relaxed);
        let wait = Wait::up_to(self.pause).every(Duration::from_millis(25));
        let _was_cut_short = wait.is_met(is_ended);
    }

    /// Runs sessions on random servers until the soak is over.
    fn repeat(&self, seed: u64, mut session: impl FnMut(ServerPorts) -> Result<()>) {
        let mut random = SeededRandom::new(seed);
        while !self.is_over.load(Ordering::Relaxed) {
            if session(*random.choose(&self.ports)).is_err() {
                // Faults end sessions. The ledger knows which step has got no answer.
                thread::sleep(self.pause);
            }
            self.pause();
        }
    }

    fn deliver(&self, account: usize, ports: ServerPorts) -> Result<()> {
        let mut conversation = Conversation::open(ports.smtp)?;
        let (number, text) = self.ledger().create(account, Step::Deliver);

        let reply = conversation.offer(&format!("user{account}"), &text)?;
        ensure!(reply.starts_with("250"), "{reply}");
        self.ledger().acknowledge(&[number]);
        Ok(())
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.is_over.store(true, Ordering::Relaxed);
    }
}
