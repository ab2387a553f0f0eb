//! What a strict client knows of its selected folder. It checks each response against RFC 3501.

use std::collections::BTreeSet;

use cassmail_mail::FolderView;

use crate::reply::{between, number_after};

pub(super) type FlagSet = BTreeSet<String>;

pub(super) fn flag_set(names: &str) -> FlagSet {
    names.split_whitespace().map(str::to_owned).collect()
}

/// A sequence number, and what the client was told about it.
#[derive(Debug)]
pub(super) struct Slot {
    pub(super) uid: Option<u32>,
    pub(super) flags: Option<FlagSet>,
    /// The UIDs that the message may have, given those that were announced before it.
    possible_uids: std::ops::Range<u32>,
}

#[derive(Debug, Default)]
pub(super) struct ClientView {
    pub(super) slots: Vec<Slot>,
    /// The names of the last FLAGS response.
    defined_flags: FlagSet,
    /// No message that is announced from now on may have a lower UID.
    uid_next: u32,
}

impl ClientView {
    pub(super) fn define_flags(&mut self, line: &str) {
        self.defined_flags = flag_set(between(line, "(", ")").unwrap());
    }

    /// RFC 3501 2.3.1.1.
    pub(super) fn take_uid_next(&mut self, uid_next: u32) {
        self.uid_next = uid_next;
        for slot in &mut self.slots {
            slot.possible_uids.end = uid_next;
        }
    }

    /// RFC 3501 5.2.
    pub(super) fn take_exists(&mut self, count: usize) {
        assert!(count >= self.slots.len(), "EXISTS has fallen to {count}");
        self.slots.resize_with(count, || Slot {
            uid: None,
            flags: None,
            possible_uids: self.uid_next..u32::MAX,
        });
    }

    /// Returns the UID of the message, if the client knew it.
    pub(super) fn take_expunge(&mut self, number: usize) -> Option<u32> {
        self.check_number(number);
        self.slots.remove(number - 1).uid
    }

    /// Takes a FETCH response with a UID. Returns that, and the flags if the response has them.
    pub(super) fn take_fetch(&mut self, number: usize, line: &str) -> (u32, Option<FlagSet>) {
        self.check_number(number);
        let uid = number_after(line, "UID ").unwrap();
        let flags = between(line, "FLAGS (", ")").map(flag_set);

        let slot = &mut self.slots[number - 1];
        assert_eq!(
            *slot.uid.get_or_insert(uid),
            uid,
            "number {number} had another UID"
        );
        assert!(slot.possible_uids.contains(&uid), "{line} for {slot:?}");
        if let Some(flags) = &flags {
            assert!(
                flags.is_subset(&self.defined_flags),
                "no FLAGS before {line}"
            );
            slot.flags = Some(flags.clone());
        }

        self.uid_next = self.uid_next.max(uid + 1);
        let uids = self.slots.iter().filter_map(|slot| slot.uid);
        assert!(
            uids.is_sorted_by(|low, high| low < high),
            "UIDs do not ascend"
        );
        (uid, flags)
    }

    pub(super) fn check_number(&self, number: usize) {
        let count = self.slots.len();
        assert!((1..=count).contains(&number), "number {number} of {count}");
    }

    /// Asserts that all that the client knows is as the store has it.
    pub(super) fn assert_agrees_with(&self, view: &FolderView) {
        assert_eq!(self.slots.len(), view.messages().len());
        for (slot, message) in self.slots.iter().zip(view.messages()) {
            let flags = flag_set(&message.attributes.flags.to_string());
            let has_uid = slot.uid.is_none_or(|uid| uid == message.uid.get());
            let has_flags = slot.flags.as_ref().is_none_or(|known| *known == flags);
            assert!(has_uid && has_flags, "{slot:?} instead of {message:?}");
        }
    }
}
