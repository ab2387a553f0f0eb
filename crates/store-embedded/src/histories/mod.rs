//! Thousands of simulated histories: deliveries to mailboxes and to the queue (large ones
//! interleaved), removals, refreshes of folders, changes of flags, attempts to send, changes of
//! accounts, cleaning, full disks, failures and power losses, also during recovery. Deterministic
//! from their seeds.
//!
//! *Every acknowledged message is there, complete, once; every removed message and every completed
//! queue entry is gone. Otherwise only messages with an indeterminate outcome are visible, and
//! those for all of their owners or for none. Acknowledged flags stay. A UID that was shown never
//! changes and never names another message, and UIDNEXT never falls.*
//!
//! `CASSMAIL_HISTORIES` sets their number; `CASSMAIL_HISTORY` runs just the one with this seed.

mod cleaning;
mod erasure;
mod history;
mod imap_clients;
mod ledger;
mod listings;
mod machine;
mod trash;
mod zeros;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cassmail_mail::Random;

use crate::check;
use crate::disk::DiskFault;
use crate::segment::PREAMBLE_SIZE;
use crate::testing::ObservedDisk;
use crate::writer::MoreWork;
use history::{History, HistoryTotals};
use ledger::Place;
use machine::SimulatedMachine;

/// Number of histories in CI; the long run is `cargo lab bench crash`.
const HISTORIES: u64 = 600;

fn number(variable: &str) -> Option<u64> {
    let value = std::env::var_os(variable)?;
    let value = value.to_str().and_then(|value| value.parse().ok());
    Some(value.expect("a number"))
}

#[test]
#[expect(clippy::print_stdout, reason = "the totals of the test")]
fn histories_with_power_losses_keep_all_acknowledged_mail() {
    let mut totals = HistoryTotals::default();
    let seeds = match number("CASSMAIL_HISTORY") {
        Some(seed) => seed..seed + 1,
        None => 0..number("CASSMAIL_HISTORIES").unwrap_or(HISTORIES),
    };
    for seed in seeds {
        let ran = std::panic::catch_unwind(|| History::run(seed));
        match ran {
            Ok(ran) => totals.add(&ran),
            Err(panic) => {
                println!(
                    "the history with seed {seed} failed; CASSMAIL_HISTORY={seed} runs it alone"
                );
                std::panic::resume_unwind(panic);
            }
        }
    }
    println!("{totals}");
    assert!(totals.crashes > 0 && totals.acknowledged > 0);
}

/// A sync, a write or a batch fails, at every operation of a short history.
#[test]
fn a_failure_at_any_operation_keeps_all_acknowledged_mail() {
    let whole = History::short(7, None);
    for at in 1..=whole {
        History::short(7, Some(DiskFault::Fail(at)));
        History::short(7, Some(DiskFault::Stop(at)));
    }
}

/// Random bytes that do not compress.
fn noise(length: usize, seed: u8) -> Vec<u8> {
    Random::new(seed.into()).bytes(length)
}

#[test]
fn removing_all_mail_frees_all_segments_except_the_head() {
    let mut machine = SimulatedMachine::new(3);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    for n in 0..60_u8 {
        machine
            .deliver(&[alice], &noise(900, n))
            .expect("free disk space");
    }
    assert!(machine.segments() > 4);
    let ids = machine.ids(alice);
    let (most, rest) = ids.split_at(50);
    machine.remove(alice, most).expect("they are there");
    machine.maintain();
    // The live messages were moved together.
    assert!(machine.segments() <= 3, "{}", machine.segments());
    machine.remove(alice, rest).expect("they are there");
    machine.maintain();
    assert!(machine.segments() <= 1);
    machine.assert_sound();
}

#[test]
fn removing_an_account_frees_the_segments_of_its_mail() {
    let mut machine = SimulatedMachine::new(4);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    let bob = machine.create_account("bob");
    for n in 0..40_u8 {
        machine
            .deliver(&[alice], &noise(900, n))
            .expect("free disk space");
        machine
            .deliver(&[alice, bob], &noise(20, n))
            .expect("free disk space");
    }
    machine.remove_account("alice").expect("it is there");
    machine.maintain();
    assert!(machine.segments() <= 2, "{}", machine.segments());
    assert_eq!(machine.ids(bob).len(), 40);
    machine.assert_sound();
}

#[test]
fn cleaning_keeps_bodies_as_long_as_they_are_queued() {
    let mut machine = SimulatedMachine::new(12);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    for n in 0..60_u8 {
        let places = [Place::Mailbox(alice), Place::Queue(0)];
        let places = if n % 6 == 0 {
            &places[..]
        } else {
            &places[..1]
        };
        machine
            .deliver(places, &noise(900, n))
            .expect("free disk space");
    }
    let before = machine.segments();
    machine.remove_account("alice").expect("it is there");
    machine.maintain();
    assert!(machine.segments() < before / 2, "{}", machine.segments());
    let queued = machine.queued();
    assert_eq!(queued.len(), 10);
    for (n, id) in (0..).step_by(6).zip(&queued) {
        let body = machine.read(Place::Queue(0), id.message);
        assert_eq!(body.expect("the body"), noise(900, n));
    }
    machine.assert_sound();
    for id in queued {
        let store = machine.store();
        machine::drive(store, machine::attempt(store, id, true)).expect("recorded");
    }
    machine.maintain();
    assert!(machine.segments() <= 1, "{}", machine.segments());
    machine.assert_sound();
}

#[test]
fn a_bit_that_flips_anywhere_in_a_body_is_reported() {
    let mut machine = SimulatedMachine::new(5);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    let small = machine
        .deliver(&[alice], b"Subject: hello\r\n\r\n")
        .expect("free disk space");
    let large = machine
        .deliver(&[alice], &noise(5000, 1))
        .expect("free disk space");
    machine.close();
    let segments = machine.lengths();
    let mut flipped = 0;
    for (segment, length) in segments {
        for at in (PREAMBLE_SIZE as u64..length).step_by(3) {
            let bit = u32::try_from(at % 8).unwrap_or_default();
            machine.world.flip(segment, at, bit);
            machine.open().expect("the index is whole");
            assert_eq!(machine.ids(alice), [small, large]);
            assert!(!machine.check().faults.is_empty(), "{segment} at {at}");
            machine.close();
            machine.world.flip(segment, at, bit);
            flipped += 1;
        }
    }
    assert!(flipped > 1000);
    machine.open().expect("the index is whole");
    machine.assert_sound();
}

/// Opening drops messages that a crash left incomplete; this one was complete.
#[test]
fn after_an_idle_step_damage_to_the_last_message_is_reported() {
    let mut machine = SimulatedMachine::new(10);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    let id = machine
        .deliver(&[alice], &noise(300, 1))
        .expect("free disk space");
    machine.maintain();
    machine.store().abandon();
    let (segment, _) = machine.lengths()[0];
    machine.world.flip(segment, PREAMBLE_SIZE as u64 + 200, 3);
    machine.open().expect("it opens");
    assert_eq!(machine.ids(alice), [id]);
    assert!(!machine.check().faults.is_empty());
}

#[test]
fn a_full_disk_refuses_messages_until_space_is_free() {
    let mut machine = SimulatedMachine::new(6);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    machine.world.state().capacity = Some(10 * machine::SEGMENT_SIZE);
    let mut refused = 0;
    for n in 0..200_u8 {
        match machine.deliver(&[alice], &noise(700, n)) {
            Ok(_) => {}
            Err(error) => {
                let kind = cassmail_store::ErrorKind::Unavailable(cassmail_store::Reason::Full);
                assert_eq!(error.kind(), kind);
                refused += 1;
            }
        }
        machine.maintain();
    }
    assert!(refused > 50);
    let ids = machine.ids(alice);
    machine
        .remove(alice, &ids)
        .expect("removal works without room");
    machine.maintain();
    machine
        .deliver(&[alice], &noise(700, 1))
        .expect("there is room again");
    machine.assert_sound();
}

/// All in one group, so that the index names the message as unproven twice.
#[test]
fn a_message_that_was_removed_and_delivered_again_at_once_survives() {
    let mut machine = SimulatedMachine::new(9);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    let [other, id] = [machine.mint(), machine.mint()];
    let store = machine.store();
    let submit = || machine::submit(store, id, vec![alice], noise(300, 1));
    let before = machine::submit(store, other, vec![alice], noise(600, 2));
    let remove =
        cassmail_store::Maildrops::remove(store, alice.inbox(), vec![id], machine::STORE_TIMEOUT);
    let (before, first, removed, second) = machine::drive(store, async {
        tokio::join!(before, submit(), remove, submit())
    });
    assert_eq!(before.expect("a receipt"), other);
    assert_eq!(removed.expect("a receipt").count(), 1);
    assert_eq!(
        [first, second].map(|done| done.expect("a receipt")),
        [id; 2]
    );
    machine.crash();
    machine.open().expect("it opens");
    assert_eq!(machine.ids(alice), [other, id]);
    assert_eq!(machine.read(alice, id).expect("the body"), noise(300, 1));
    machine.assert_sound();
}

#[test]
fn opening_does_not_depend_on_the_amount_of_mail() {
    let mut machine = SimulatedMachine::new(8);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    let mut steps = Vec::new();
    for _ in 0..4 {
        for n in 0..100_u8 {
            machine
                .deliver(&[alice], &noise(300, n))
                .expect("free disk space");
        }
        machine.crash();
        let before = machine.world.operations();
        machine.open().expect("it opens");
        steps.push(machine.world.operations() - before);
    }
    assert!(steps.iter().all(|&n| n <= steps[0] + 2), "{steps:?}");
    assert_eq!(machine.store().maintain(), MoreWork::No);
}

#[test]
fn a_check_finds_bodies_that_are_moved_or_removed_meanwhile() {
    let mut machine = SimulatedMachine::new(10);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    for n in 0..60_u8 {
        machine
            .deliver(&[alice], &noise(900, n))
            .expect("free disk space");
    }
    let before = machine.segments();
    let is_first = AtomicBool::new(true);
    let clean = || {
        if is_first.swap(false, Ordering::Relaxed) {
            let ids = machine.ids(alice).into_iter().enumerate();
            let most: Vec<_> = ids.filter(|(n, _)| n % 4 > 0).map(|(_, id)| id).collect();
            machine.remove(alice, &most).expect("they are there");
            machine.maintain();
        }
    };
    let shared = &machine.store().shared;
    let disk = ObservedDisk {
        disk: Arc::clone(&shared.disk),
        on_open: clean,
    };
    let checked = check::check(shared, &disk).expect("the index is whole");
    assert!(machine.segments() < before / 2);
    assert!(checked.faults.is_empty(), "{:?}", checked.faults);
    assert_eq!(checked.messages, 15);
}

#[test]
fn a_segment_is_not_sealed_while_a_slow_message_is_received() {
    let mut machine = SimulatedMachine::new(11);
    machine.open().expect("a new store opens");
    let alice = machine.create_account("alice");
    let id = machine.mint();
    let store = machine.store();
    let begun = cassmail_store::Maildrops::begin(store, id);
    let mut writer = machine::drive(store, begun).expect("it is open");
    for n in 0..4_u8 {
        let piece = noise(1000, n).into();
        machine::drive(store, writer.write(piece)).expect("free disk space");
        machine.maintain();
    }
    let commit = writer.commit(machine::delivery(id, vec![alice]), machine::STORE_TIMEOUT);
    let stored = machine::drive(store, commit).expect("a receipt");
    assert_eq!(stored.id(), id);
    assert_eq!(machine.segments(), 1);
    machine.assert_sound();
}
