//! Knows which message IDs cannot have been used before.
//!
//! Before a message is put, it must be known whether one with its ID is there already: then the
//! same body changes nothing, and another one is a conflict. That costs reads. An ID that this
//! process minted and sees for the first time has never been used, and needs none.

use std::collections::BTreeSet;

use cassmail_mail::{IdMinter, MessageId, NodeId, UnixTime};
use parking_lot::Mutex;

/// At most this many IDs are remembered; older ones may have been used.
const MAX_IDS: usize = 16 * 1024;

pub(crate) struct FirstUse(Mutex<UsedIds>);

#[derive(Default)]
struct UsedIds {
    /// The last bytes of all IDs of this process.
    minted_by: Option<[u8; 8]>,
    ids: BTreeSet<MessageId>,
    /// Every id up to here may have been used.
    floor: Option<MessageId>,
}

/// Whether an id may have been used before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IdUse {
    First,
    Perhaps,
}

impl FirstUse {
    pub(crate) fn new(minted_by: Option<NodeId>) -> Self {
        let first_use = Self(Mutex::default());
        first_use.renew(minted_by);
        first_use
    }

    /// This process may be a copy: what it minted so far may have been used, like the IDs of
    /// others, and from now on it mints as a new node, whose IDs are unused.
    pub(crate) fn renew(&self, minted_by: Option<NodeId>) {
        *self.0.lock() = UsedIds {
            minted_by: minted_by.map(|node| end_of(one_of(node))),
            ..UsedIds::default()
        };
    }

    /// Remembers that an id is used from now on, and says whether it may have been before.
    pub(crate) fn record(&self, id: MessageId) -> IdUse {
        let mut known = self.0.lock();
        let is_of_others = known.minted_by != Some(end_of(id));
        let may_be_known = is_of_others || known.floor.is_some_and(|floor| id <= floor);
        if may_be_known || !known.ids.insert(id) {
            return IdUse::Perhaps;
        }
        if known.ids.len() > MAX_IDS {
            known.floor = known.ids.pop_first();
        }
        IdUse::First
    }
}

fn one_of(node: NodeId) -> MessageId {
    IdMinter::new(node).mint(UnixTime::from_micros(0))
}

fn end_of(id: MessageId) -> [u8; 8] {
    *id.to_uuid().as_fields().3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ids_of_this_process_are_new_and_only_once() {
        let node = NodeId::from_random(1);
        let first_use = FirstUse::new(Some(node));
        let own = IdMinter::new(node).mint(UnixTime::from_micros(7));
        let other = IdMinter::new(NodeId::from_random(2)).mint(UnixTime::from_micros(7));
        assert_eq!(first_use.record(own), IdUse::First);
        assert_eq!(first_use.record(own), IdUse::Perhaps);
        assert_eq!(first_use.record(other), IdUse::Perhaps);
        assert_eq!(FirstUse::new(None).record(own), IdUse::Perhaps);
    }

    #[test]
    fn a_process_that_may_be_a_copy_has_new_ids_after_its_renewal() {
        let minter = IdMinter::new(NodeId::from_random(1));
        let first_use = FirstUse::new(Some(minter.node()));
        let known = minter.mint(UnixTime::from_micros(7));
        assert_eq!(first_use.record(known), IdUse::First);
        let before = minter.mint(UnixTime::from_micros(8));
        minter.renew(NodeId::from_random(2));
        first_use.renew(Some(minter.node()));
        assert_eq!(
            first_use.record(before),
            IdUse::Perhaps,
            "the twin may have it, too"
        );
        assert_eq!(first_use.record(known), IdUse::Perhaps);
        let after = minter.mint(UnixTime::from_micros(9));
        assert_eq!(first_use.record(after), IdUse::First);
        assert_eq!(first_use.record(after), IdUse::Perhaps);
    }

    #[test]
    fn a_forgotten_id_does_not_count_as_new() {
        let node = NodeId::from_random(1);
        let first_use = FirstUse::new(Some(node));
        let minter = IdMinter::new(node);
        let first = minter.mint(UnixTime::from_micros(7));
        assert_eq!(first_use.record(first), IdUse::First);
        for _ in 0..=MAX_IDS {
            assert_eq!(
                first_use.record(minter.mint(UnixTime::from_micros(7))),
                IdUse::First
            );
        }
        assert_eq!(first_use.record(first), IdUse::Perhaps);
    }
}
