//! Plays random events, and checks what must hold after each of them.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{MessageId, Random, UnixTime};

use super::*;

const LIMITS: SchedulerLimits = SchedulerLimits {
    connections: 12,
    per_provider: 4,
    entries: 100,
    entries_per_provider: 40,
    cache_capacity: 1000,
};

/// The destinations of the tests, from one on; each provider has three, of which two have the same
/// hosts.
const DESTINATION_COUNT: u64 = 15;

fn servers_of(destination: u64) -> Servers {
    let nth = destination - 1;
    let provider = 1000 + nth / 3;
    let hosts = 2000 + nth / 3 * 2 + nth % 3 / 2;
    Servers {
        provider,
        hosts,
        is_smarthost: true,
    }
}

/// A queue in the store, servers that take mail, and what is on its way.
struct World {
    scheduler: Scheduler,
    random: Random,
    now: Moment,
    /// Entries that were neither sent nor given up.
    stored: BTreeMap<EntryId, DueEntry>,
    /// The positions of the stored entries, in the order in which they are due.
    due: BTreeSet<DuePosition>,
    busy: BTreeMap<ConnectionId, Vec<EntryId>>,
    idle: BTreeSet<ConnectionId>,
    /// The entries that the scheduler has handed out.
    on_their_way: BTreeSet<EntryId>,
    messages: u64,
}

/// The hint for the sender with this number. Its lowest octet is the priority.
fn digest_of(sender: u64) -> u64 {
    sender << 8
}

impl World {
    fn new(seed: u64) -> Self {
        Self {
            scheduler: Scheduler::new(LIMITS),
            random: Random::new(seed),
            now: Moment::default(),
            stored: BTreeMap::new(),
            due: BTreeSet::new(),
            busy: BTreeMap::new(),
            idle: BTreeSet::new(),
            on_their_way: BTreeSet::new(),
            messages: 0,
        }
    }

    fn accept(&mut self, sender: u64, destinations: &[u64]) {
        self.messages += 1;
        let at = UnixTime::from_micros(1_000_000 * self.messages);
        let message = MessageId::of_origin(at, &[&self.messages.to_be_bytes()]);
        for (part, &destination) in (0..).zip(destinations) {
            let id = EntryId { message, part };
            let due = DueEntry {
                position: DuePosition { at, id },
                hint: QueueHint {
                    destination,
                    sender: digest_of(sender),
                },
            };
            self.stored.insert(id, due);
            self.due.insert(due.position);
            assert_ne!(self.scheduler.add(due), Admission::Known);
        }
    }

    fn hand_out(&mut self, ids: &[EntryId]) {
        assert!(!ids.is_empty());
        assert!(ids.iter().all(|id| id.message == ids[0].message));
        let hosts = |id: &EntryId| self.scheduler.servers(self.stored[id].hint.destination);
        assert!(ids.iter().all(|id| hosts(id) == hosts(&ids[0])));
        for id in ids {
            assert!(self.on_their_way.insert(*id), "{id} is sent once at a time");
        }
    }

    /// Does all that is possible without an event.
    fn dispatch(&mut self) {
        while let Some(next) = self.scheduler.next(self.now) {
            match next {
                Dispatch::Send(id, entries) => {
                    assert!(self.idle.remove(&id));
                    self.hand_out(&entries);
                    self.busy.insert(id, entries);
                }
                Dispatch::Open(id, entries) => {
                    self.hand_out(&entries);
                    let destination = self.stored[&entries[0]].hint.destination;
                    let servers = servers_of(destination);
                    self.scheduler.set_servers(destination, servers);
                    if self.scheduler.may_connect(id, servers, self.now) {
                        self.busy.insert(id, entries);
                    } else {
                        self.put_back(&entries);
                        self.scheduler.close(id);
                    }
                }
                Dispatch::Close(id) => {
                    assert!(self.idle.remove(&id));
                    self.scheduler.close(id);
                }
                Dispatch::Defer(entries, ..) => {
                    for id in entries {
                        self.hand_out(&[id]);
                        // The entry is due again immediately here, so that the test ends.
                        self.on_their_way.remove(&id);
                        self.scheduler.finish(id, self.now);
                        let due = self.stored[&id];
                        let provider = servers_of(due.hint.destination).provider;
                        let window = self.scheduler.window(provider);
                        window.note_not_loaded(due.position, NotLoadedReason::NoAnswer);
                    }
                }
            }
            self.check();
        }
    }

    fn put_back(&mut self, ids: &[EntryId]) {
        for id in ids {
            self.on_their_way.remove(id);
            self.scheduler.put_back(*id);
        }
    }

    fn check(&self) {
        assert!(self.scheduler.entries.len() <= LIMITS.entries);
        assert!(self.busy.len() + self.idle.len() <= LIMITS.connections);
        let waiting = self.scheduler.entries.len() - self.on_their_way.len();
        assert!(self.scheduler.new_entries <= waiting);
        for (&key, provider) in &self.scheduler.providers {
            assert!(self.scheduler.connections_of(key) <= LIMITS.per_provider);
            assert!(provider.entries <= LIMITS.entries_per_provider);
            let known = self.scheduler.entries.values();
            let known = known.filter(|known| known.provider == key).count();
            assert_eq!(provider.entries, known);
            let is_next = self.scheduler.turns.contains(&key);
            assert_eq!(is_next, !provider.waiting.is_empty());
        }
    }

    /// A connection gets its reply: mostly the message is accepted.
    fn reply(&mut self, refuses: u64) {
        let nth = self.random.below_u64(self.busy.len() as u64);
        let nth = usize::try_from(nth).unwrap();
        let (&id, _) = self.busy.iter().nth(nth).unwrap();
        let entries = self.busy.remove(&id).unwrap();
        let destination = self.stored[&entries[0]].hint.destination;
        let provider = servers_of(destination).provider;
        if self.random.below_u64(100) < refuses {
            let reply = RemoteReply::new(421, None, "busy");
            self.scheduler.window(provider).refuse(&reply, self.now);
            self.put_back(&entries);
            self.scheduler.close(id);
        } else {
            self.scheduler.count_accepted(provider);
            for id in entries {
                self.on_their_way.remove(&id);
                let due = self.stored.remove(&id).unwrap();
                self.due.remove(&due.position);
                self.scheduler.finish(id, self.now);
            }
            self.scheduler.set_idle(id);
            self.idle.insert(id);
        }
        self.read_not_loaded();
        self.check();
    }

    /// What the queue's reader does.
    fn read_not_loaded(&mut self) {
        loop {
            let mut wanted = self.scheduler.take_not_loaded(self.now);
            let Some(first) = wanted.values().map(|not_loaded| not_loaded.from).min() else {
                return;
            };
            for &position in self.due.range(first..) {
                let due = self.stored[&position.id];
                let provider = self.scheduler.servers(due.hint.destination).provider;
                let not_loaded = wanted.get(&provider).copied();
                let not_loaded = not_loaded.filter(|not_loaded| not_loaded.from <= position);
                if not_loaded.is_some() && self.scheduler.add(due) == Admission::NoRoom {
                    wanted.remove(&provider);
                }
            }
        }
    }

    fn pass(&mut self, time: Duration) {
        self.now = self.now.after(time);
    }
}

#[test]
fn no_limit_is_exceeded_and_no_entry_is_forgotten() {
    for seed in 0..10 {
        let mut world = World::new(seed);
        for _ in 0..300 {
            let destination = 1 + world.random.below_u64(DESTINATION_COUNT);
            match world.random.below_u64(10) {
                0..6 => {
                    let sender = world.random.below_u64(5);
                    let other = 1 + world.random.below_u64(DESTINATION_COUNT);
                    world.accept(sender, &[destination, other]);
                }
                6 => world.pass(Duration::from_secs(30)),
                _ if !world.busy.is_empty() => world.reply(30),
                _ => {}
            }
            world.dispatch();
        }
        // All servers work again.
        for _ in 0..10_000 {
            if world.stored.is_empty() {
                break;
            }
            if world.busy.is_empty() {
                world.pass(Duration::from_mins(30));
                // The regular scan of the store.
                let due: Vec<_> = world.stored.values().copied().collect();
                for due in due {
                    world.scheduler.add(due);
                }
            } else {
                world.reply(0);
            }
            world.dispatch();
        }
        assert!(world.stored.is_empty(), "seed {seed}: {:?}", world.stored);
        assert!(world.scheduler.entries.is_empty());
    }
}

#[test]
fn no_sender_waits_behind_more_than_one_message_of_each_other() {
    for seed in 0..5 {
        let mut world = World::new(seed);
        for destination in 1..4 {
            world
                .scheduler
                .set_servers(destination, servers_of(destination));
        }
        // For each waiting sender, the others that were served meanwhile.
        let mut served: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
        for _ in 0..500 {
            if world.random.below_u64(3) > 0 {
                let sender = world.random.below_u64(6);
                let destination = 1 + world.random.below_u64(3);
                let room = world.scheduler.entries.len();
                world.accept(sender, &[destination]);
                if world.scheduler.entries.len() > room {
                    served.entry(digest_of(sender)).or_default();
                }
            } else if !world.busy.is_empty() {
                world.reply(0);
            }
            let before = world.on_their_way.clone();
            world.dispatch();
            let mut begun: Vec<_> = world.on_their_way.difference(&before).collect();
            if begun.is_empty() {
                continue;
            }
            // Several begin at once when there is another connection.
            if begun.len() != 1 {
                served.clear();
                continue;
            }
            let sender = world.stored[begun.remove(0)].hint.sender;
            served.remove(&sender);
            for (waiting, others) in &mut served {
                let is_first = others.insert(sender);
                assert!(
                    is_first,
                    "seed {seed}: {waiting} waits behind {sender} again"
                );
            }
            let provider = &world.scheduler.providers[&servers_of(1).provider];
            if provider.waiting.count(sender) > 0 {
                served.insert(sender, BTreeSet::new());
            }
        }
    }
}

#[test]
fn a_newsletter_leaves_room_for_others() {
    let mut world = World::new(1);
    for destination in 1..=DESTINATION_COUNT {
        world
            .scheduler
            .set_servers(destination, servers_of(destination));
    }
    for _ in 0..50 {
        for destination in 1..=DESTINATION_COUNT {
            world.accept(1, &[destination]);
        }
    }
    world.check();
    let known = world.scheduler.entries.len();
    world.accept(2, &[7]);
    assert_eq!(world.scheduler.entries.len(), known + 1);
}

#[test]
fn retries_leave_half_of_the_connections_to_new_mail() {
    let mut world = World::new(1);
    world.messages = 1000;
    for destination in 1..=DESTINATION_COUNT {
        let old = UnixTime::from_micros(1_000_000);
        let message = MessageId::of_origin(old, &[&destination.to_be_bytes()]);
        let id = EntryId { message, part: 0 };
        let due = DueEntry {
            position: DuePosition {
                at: UnixTime::from_micros(600_000_000),
                id,
            },
            hint: QueueHint {
                destination,
                sender: 1,
            },
        };
        world.stored.insert(id, due);
        world.due.insert(due.position);
        world.scheduler.add(due);
    }
    world.dispatch();
    assert_eq!(world.busy.len(), LIMITS.connections / 2);
    world.accept(1, &[DESTINATION_COUNT]);
    world.dispatch();
    assert_eq!(world.busy.len(), LIMITS.connections / 2 + 1);
}

#[test]
fn held_entries_need_no_connection() {
    let mut world = World::new(1);
    world.accept(0, &[HELD_HINT.destination]);
    let next = world.scheduler.next(world.now);
    assert!(matches!(next, Some(Dispatch::Defer(entries, ..)) if entries.len() == 1));
}

#[test]
fn entries_in_the_store_are_read_for_all_providers_together() {
    let mut world = World::new(1);
    for sender in 0..40 {
        for destination in (1..=DESTINATION_COUNT).step_by(3) {
            world
                .scheduler
                .set_servers(destination, servers_of(destination));
            world.accept(sender, &[destination]);
        }
    }
    assert!(
        world.scheduler.take_not_loaded(world.now).is_empty(),
        "no room"
    );
    let known: Vec<_> = world.scheduler.entries.keys().copied().collect();
    for id in known {
        world.scheduler.finish(id, world.now);
    }
    assert_eq!(world.scheduler.take_not_loaded(world.now).len(), 5);
}
