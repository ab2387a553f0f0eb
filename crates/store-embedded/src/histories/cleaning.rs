//! The cleaner copies messages while the head has only removed mail, at each level of filling.

use super::machine::{SEGMENT_SIZE, SimulatedMachine};
use super::noise;

const MESSAGE_SIZE: usize = 200;

#[test]
fn a_head_that_fills_up_with_copies_keeps_them() {
    let max_messages = 2 * SEGMENT_SIZE / MESSAGE_SIZE as u64;
    for removed_messages in 0..max_messages {
        let mut machine = SimulatedMachine::new(removed_messages);
        machine.open().unwrap();
        let ann = machine.create_account("ann");
        let bob = machine.create_account("bob");

        let body = noise(MESSAGE_SIZE, 1);
        let kept: Vec<_> = (0..4)
            .map(|_| machine.deliver(&[ann], &body).unwrap())
            .collect();
        for _ in 0..removed_messages {
            machine.deliver(&[bob], &body).unwrap();
        }
        machine.remove(bob, &machine.ids(bob)).unwrap();
        machine.store().maintain();

        // A head that is idle between two steps would be sealed first.
        let id = machine.deliver(&[bob], &body).unwrap();
        machine.remove(bob, &[id]).unwrap();
        machine.maintain();

        for id in kept {
            assert_eq!(machine.read(ann, id).unwrap(), body);
        }
        machine.assert_sound();
    }
}
