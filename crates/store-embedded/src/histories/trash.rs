//! Messages are moved into the trash and purged, and the power fails at each operation of the disk.

use cassmail_mail::{AccountId, MessageId, UnixTime};
use cassmail_store::trash::{Purge, Trash, TrashTimes};

use super::machine::{STORE_TIMEOUT, SimulatedMachine, drive};
use crate::disk::DiskFault;

const MESSAGES: u64 = 12;

fn body(number: u64) -> Vec<u8> {
    cassmail_mail::Random::new(number).bytes(1500)
}

/// What the store acknowledged before the power failed.
struct Progress {
    /// The number of messages that were moved into the trash.
    moved: u64,
    is_purged: bool,
}

/// Moves all messages into the trash, then purges those with even numbers.
fn move_and_purge(machine: &SimulatedMachine, ann: AccountId, ids: &[MessageId]) -> Progress {
    let store = machine.store();
    let mut moved = 0;
    for (number, &id) in (0..).zip(ids) {
        let at = UnixTime::from_secs(number % 2);
        let times = TrashTimes {
            removed_at: at,
            kept_until: at,
        };
        if drive(
            store,
            store.trash(ann.inbox(), vec![id], times, STORE_TIMEOUT),
        )
        .is_err()
        {
            return Progress {
                moved,
                is_purged: false,
            };
        }
        moved += 1;
    }

    let even = Purge::RemovedBefore(UnixTime::from_secs(1));
    let is_purged = drive(store, store.purge(ann.inbox(), even)).is_ok();
    for _ in 0..20 {
        store.maintain();
    }
    Progress { moved, is_purged }
}

#[test]
fn until_its_purge_a_message_is_listed_or_in_the_trash() {
    for at in 1..1000 {
        let mut machine = SimulatedMachine::new(at);
        machine.open().unwrap();
        let ann = machine.create_account("ann");
        let ids: Vec<_> = (0..MESSAGES)
            .map(|n| machine.deliver(&[ann], &body(n)).unwrap())
            .collect();

        let stop = machine.world.operations() + at;
        machine.world.set_fault(Some(DiskFault::Stop(stop)));
        let Progress { moved, is_purged } = move_and_purge(&machine, ann, &ids);
        let is_last = machine.world.operations() < stop;

        machine.crash();
        machine.world.set_fault(None);
        machine.open().unwrap();
        machine.maintain();
        machine.assert_sound();

        let store = machine.store();
        let listed = machine.ids(ann);
        let trashed = drive(store, store.list_trash(ann.inbox(), None, 100)).unwrap();
        for (number, id) in (0..).zip(&ids) {
            let is_selected = number % 2 == 0 && moved == MESSAGES;
            let is_listed = listed.contains(id);
            let is_trashed = trashed.iter().any(|entry| entry.key.id == *id);
            let is_right = match (is_listed, is_trashed) {
                (true, true) => false,
                (true, false) => number >= moved,
                (false, true) => !(is_selected && is_purged),
                (false, false) => is_selected,
            };
            assert!(is_right, "message {number} after a stop at {at}");
        }

        machine.remove_account("ann").unwrap();
        machine.maintain();
        machine.assert_sound();
        assert_eq!(store.newest_message().unwrap(), None, "a body is left");

        if is_last {
            return assert!(is_purged);
        }
    }
    panic!("the steps do not end");
}
