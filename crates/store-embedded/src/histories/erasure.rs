//! Segments are rewritten, and at each operation the disk fails, stops, or is full.

use std::time::Duration;

use cassmail_mail::{AccountId, MessageId};
use memchr::memmem;

use super::machine::{SEGMENT_SIZE, SimulatedMachine, drive};
use super::noise;
use crate::disk::{DiskFault, SegmentNumber};
use crate::erasure::rewrite::{self, CopyPace, Progress, Rewrite};

pub(super) const COPY_PACE: CopyPace = CopyPace {
    step: 2000,
    pause: Duration::ZERO,
};

/// A segment has up to three parts.
const PART_SIZE: u64 = SEGMENT_SIZE / 3;

const MESSAGES: u8 = 12;

impl SimulatedMachine {
    pub(super) fn begin_rewrite(&self, segment: SegmentNumber) -> Option<Rewrite> {
        let store = self.store();
        match drive(store, rewrite::begin(&store.shared, segment, PART_SIZE)) {
            Ok(Progress::Begun(rewrite)) => Some(rewrite),
            _ => None,
        }
    }

    /// Rewrites each segment, and continues after errors.
    fn rewrite_all(&self) {
        for (segment, _) in self.lengths() {
            let mut next = self.begin_rewrite(segment);
            while let Some(Ok(copy)) = next.map(|rewrite| rewrite.copy(COPY_PACE)) {
                next = drive(self.store(), copy.commit()).ok().flatten();
            }
            self.store().maintain();
        }
    }
}

/// Every second message has chunks.
fn body(number: u8) -> Vec<u8> {
    noise(300 + 1500 * usize::from(number % 2), number)
}

/// Too few are removed for the cleaner.
fn is_kept(number: u8) -> bool {
    !number.is_multiple_of(3)
}

/// A store with removed mail between kept mail.
struct Scene {
    machine: SimulatedMachine,
    account: AccountId,
    ids: Vec<MessageId>,
}

impl Scene {
    fn new(seed: u64) -> Self {
        let mut machine = SimulatedMachine::new(seed);
        machine.open().unwrap();
        let account = machine.create_account("ann");

        let mut ids = Vec::new();
        for number in 0..MESSAGES {
            let id = machine.deliver(&[account], &body(number)).unwrap();
            if !is_kept(number) {
                machine.remove(account, &[id]).unwrap();
            }
            ids.push(id);
        }
        Self {
            machine,
            account,
            ids,
        }
    }

    fn assert_that_a_repetition_leaves_only_kept_mail(mut self) {
        self.machine.open().unwrap();
        self.machine.rewrite_all();
        self.machine.crash();
        let files: Vec<_> = self
            .machine
            .world
            .state()
            .files
            .values()
            .flat_map(|file| file.now.clone())
            .collect();

        self.machine.open().unwrap();
        self.machine.assert_sound();
        for (number, id) in (0..).zip(self.ids) {
            let body = body(number);
            assert_eq!(memmem::find(&files, &body[..32]).is_some(), is_kept(number));
            assert_eq!(
                self.machine.read(self.account, id).ok(),
                is_kept(number).then_some(body)
            );
        }
    }
}

#[test]
fn a_fault_at_any_operation_of_an_erasure_loses_nothing() {
    let undisturbed = Scene::new(0).machine;
    let first = undisturbed.world.operations();
    undisturbed.rewrite_all();

    for at in first..=undisturbed.world.operations() {
        for fault in [DiskFault::Fail(at), DiskFault::Stop(at)] {
            for loses_power in [false, true] {
                let mut scene = Scene::new(at);
                scene.machine.world.set_fault(Some(fault));
                scene.machine.rewrite_all();

                if loses_power {
                    scene.machine.crash();
                } else {
                    scene.machine.store().abandon();
                    scene.machine.world.start_process_again();
                }
                scene.assert_that_a_repetition_leaves_only_kept_mail();
            }
        }
    }
}

#[test]
fn an_erasure_on_a_full_disk_loses_nothing() {
    for free in (0..6000).step_by(250) {
        let mut scene = Scene::new(free);
        let used = scene.machine.world.state().used();
        scene.machine.world.state().capacity = Some(used + free);
        scene.machine.rewrite_all();

        scene.machine.crash();
        scene.machine.world.state().capacity = None;
        scene.assert_that_a_repetition_leaves_only_kept_mail();
    }
}

#[test]
fn a_copy_that_is_given_up_or_stays_dead_is_removed() {
    for is_committed in [false, true] {
        let Scene {
            mut machine,
            account,
            ..
        } = Scene::new(1);
        let rewrite = machine.begin_rewrite(SegmentNumber(1)).unwrap();
        let copy = rewrite.copy(COPY_PACE).unwrap();

        // The cleaner gets to know later segments first.
        machine.deliver(&[account], &noise(20_000, 1)).unwrap();
        machine.remove(account, &machine.ids(account)).unwrap();
        machine.maintain();

        if is_committed {
            drive(machine.store(), copy.commit()).unwrap();
        } else {
            drop(copy);
        }
        machine.maintain();
        assert_eq!(machine.lengths(), []);
    }
}
