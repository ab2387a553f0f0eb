//! Records what clients have asked for and what servers have acknowledged, and judges the caches.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hasher as _};

use anyhow::{Result, ensure};
use cassmail_testbed::{field_value, letter};

use super::plan::{self, Copies, Folder, Step};
use super::servers::Store;
use crate::bench::random::SeededRandom;

/// One in this many messages is large enough to be stored and sent in pieces.
const LARGE_SHARE: u64 = 100;

/// The position of a message in the ledger. It is also its subject.
pub(super) type MessageNumber = usize;

/// A copy of a message in the cache of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct CachedCopy {
    pub(super) number: MessageNumber,
    pub(super) folder: Folder,
    /// None for POP3, which has no flags.
    pub(super) is_flagged: Option<bool>,
}

/// The name under which a server has shown a message.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum ServerName {
    Uid(Folder, usize),
    UniqueId(String),
}

pub(super) struct Ledger {
    store: Store,
    random: SeededRandom,
    entries: Vec<Entry>,
    /// The message of each name, for each account.
    names: HashMap<(usize, ServerName), MessageNumber>,
    /// What clients have seen that must never happen.
    violations: Vec<String>,
}

struct Entry {
    account: usize,
    size: usize,
    hash: u64,
    plan: &'static [Step],
    /// The number of acknowledged steps.
    done: usize,
    /// Whether the next step was begun. If it is not acknowledged, no other step follows.
    is_uncertain: bool,
    /// The number of UIDs under which the message was seen in each folder.
    uid_counts: HashMap<Folder, usize>,
}

pub(super) struct LedgerCounts {
    pub(super) messages: usize,
    pub(super) acknowledged: usize,
    pub(super) uncertain: usize,
    pub(super) renumbered: usize,
    /// The copies that certainly exist.
    pub(super) compared: usize,
}

impl Ledger {
    pub(super) fn new(store: Store) -> Self {
        Self {
            store,
            random: SeededRandom::new(2),
            entries: Vec::new(),
            names: HashMap::new(),
            violations: Vec::new(),
        }
    }

    /// Writes a new message, and begins its first step.
    pub(super) fn create(&mut self, account: usize, first: Step) -> (MessageNumber, Vec<u8>) {
        let number = self.entries.len();
        let is_large = self.random.between(0, LARGE_SHARE) == 0;
        let size = if is_large {
            700_000
        } else {
            *self.random.choose(&[600, 2_500, 9_000])
        };
        let text = letter("ann@example.net", &number.to_string(), size, number as u64);

        self.entries.push(Entry {
            account,
            size: text.len(),
            hash: hash(&text),
            plan: plan::choose(first, &mut self.random),
            done: 0,
            is_uncertain: true,
            uid_counts: HashMap::new(),
        });
        (number, text)
    }

    /// The next step of a message, if it concerns this copy and the copy shows the previous step.
    pub(super) fn next_step(&self, copy: CachedCopy) -> Option<Step> {
        let entry = &self.entries[copy.number];
        let step = *entry.plan.get(entry.done)?;

        let is_current = copy.is_one_of(&plan::copies_after(&entry.plan[..entry.done]));
        (!entry.is_uncertain && step.folder() == copy.folder && is_current).then_some(step)
    }

    /// Records that a client is about to ask for the next step of these messages.
    pub(super) fn begin(&mut self, numbers: &[MessageNumber]) {
        for &number in numbers {
            self.entries[number].is_uncertain = true;
        }
    }

    pub(super) fn acknowledge(&mut self, numbers: &[MessageNumber]) {
        for &number in numbers {
            let entry = &mut self.entries[number];
            entry.done += 1;
            entry.is_uncertain = false;
        }
    }

    /// Finds the message that a client has fetched. None, and a violation, if the text has changed
    /// or belongs to another account. It is also a violation if the name had another message.
    pub(super) fn identify(
        &mut self,
        account: usize,
        name: &ServerName,
        text: &[u8],
    ) -> Option<MessageNumber> {
        let subject = field_value(text, "Subject: ").and_then(|subject| subject.parse().ok());
        let is_sent = |&number: &usize| {
            let entry = self.entries.get(number);
            entry.is_some_and(|entry| entry.account == account && entry.is_end_of(text))
        };
        let Some(number) = subject.filter(is_sent) else {
            self.report(format!(
                "{name:?} of account {account} was never sent to it"
            ));
            return None;
        };

        match (self.names.insert((account, name.clone()), number), name) {
            (Some(earlier), _) if earlier != number => {
                self.report(format!(
                    "{name:?} has named the messages {earlier} and {number}"
                ));
            }
            (None, ServerName::Uid(folder, _)) => {
                *self.entries[number].uid_counts.entry(*folder).or_default() += 1;
            }
            _ => {}
        }
        Some(number)
    }

    pub(super) fn report(&mut self, violation: String) {
        self.violations.push(violation);
    }

    /// Fails if a client has ever seen something wrong.
    pub(super) fn check_observations(&self) -> Result<()> {
        ensure!(self.violations.is_empty(), "{}", self.violations.join("\n"));
        Ok(())
    }

    /// Fails unless the cache of these folders has each message as the ledger allows it.
    pub(super) fn compare(
        &self,
        account: usize,
        folders: &[Folder],
        cache: &[CachedCopy],
    ) -> Result<()> {
        let mut cached: HashMap<MessageNumber, Vec<CachedCopy>> = HashMap::new();
        for copy in cache {
            cached.entry(copy.number).or_default().push(*copy);
        }

        let entries = self.entries.iter().enumerate();
        for (number, entry) in entries.filter(|(_, entry)| entry.account == account) {
            let actual = cached.remove(&number).unwrap_or_default();
            let allowed = entry.allowed_copies(self.store);
            ensure!(
                allowed
                    .iter()
                    .any(|copies| are_equal(&actual, copies, folders)),
                "message {number} of account {account}, after {:?}: a client of {folders:?} has \
                 {actual:?}, expected one of {allowed:?}",
                &entry.plan[..entry.done]
            );
        }
        Ok(())
    }

    pub(super) fn counts(&self) -> LedgerCounts {
        let sum = |count: fn(&Entry) -> usize| self.entries.iter().map(count).sum();
        LedgerCounts {
            messages: self.entries.len(),
            acknowledged: sum(|entry| entry.done),
            uncertain: sum(|entry| entry.is_uncertain.into()),
            renumbered: sum(|entry| entry.uid_counts.values().any(|&count| count > 1).into()),
            compared: sum(|entry| plan::copies_after(&entry.plan[..entry.done]).len()),
        }
    }
}

impl Entry {
    /// Whether a text is the message, after any trace fields.
    fn is_end_of(&self, text: &[u8]) -> bool {
        let start = text.len().checked_sub(self.size);
        start.is_some_and(|start| hash(&text[start..]) == self.hash)
    }

    fn allowed_copies(&self, store: Store) -> Vec<Copies> {
        let before = plan::copies_after(&self.plan[..self.done]);
        if !self.is_uncertain {
            return vec![before];
        }

        let mut steps = vec![self.plan[self.done]];
        if steps == [Step::Move] && store == Store::Cassandra {
            // There, a move is a copy and then a removal.
            steps.push(Step::Copy);
        }
        let after = steps.into_iter().map(|step| {
            let mut copies = before.clone();
            step.apply(&mut copies);
            copies
        });
        after.chain([before.clone()]).collect()
    }
}

impl CachedCopy {
    fn is_one_of(self, copies: &Copies) -> bool {
        let expected = copies.get(&self.folder);
        expected.is_some_and(|&expected| self.is_flagged.is_none_or(|actual| actual == expected))
    }
}

/// Whether a cache has each copy in these folders once, and no other.
fn are_equal(cached: &[CachedCopy], copies: &Copies, folders: &[Folder]) -> bool {
    let has_right_count = |folder: &Folder| {
        let count = cached.iter().filter(|copy| copy.folder == *folder).count();
        count == usize::from(copies.contains_key(folder))
    };
    folders.iter().all(has_right_count) && cached.iter().all(|copy| copy.is_one_of(copies))
}

fn hash(text: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(text);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use Folder::{Archive, Inbox};

    fn copy(folder: Folder, is_flagged: bool) -> CachedCopy {
        CachedCopy {
            number: 0,
            folder,
            is_flagged: Some(is_flagged),
        }
    }

    /// A ledger with one message that was delivered, and whose move has begun.
    fn during_a_move(store: Store) -> Ledger {
        let mut ledger = Ledger::new(store);
        let (number, _) = ledger.create(1, Step::Deliver);
        ledger.entries[number].plan = &[Step::Deliver, Step::Move];
        ledger.acknowledge(&[number]);
        ledger.begin(&[number]);
        ledger
    }

    fn allows(ledger: &Ledger, cache: &[CachedCopy]) -> bool {
        ledger.compare(1, &Folder::ALL, cache).is_ok()
    }

    #[test]
    fn after_an_acknowledged_move_only_one_unchanged_copy_in_the_target_is_right() {
        let mut ledger = during_a_move(Store::Cassandra);
        ledger.acknowledge(&[0]);

        let moved = copy(Archive, false);
        assert!(allows(&ledger, &[moved]));
        assert!(!allows(&ledger, &[]));
        assert!(!allows(&ledger, &[moved, moved]));
        assert!(!allows(&ledger, &[moved, copy(Inbox, false)]));
        assert!(!allows(&ledger, &[copy(Archive, true)]));
    }

    #[test]
    fn an_interrupted_move_may_leave_two_copies_only_on_cassandra_and_never_none() {
        for store in Store::ALL {
            let ledger = during_a_move(store);
            let both = [copy(Inbox, false), copy(Archive, false)];

            assert!(allows(&ledger, &both[..1]) && allows(&ledger, &both[1..]));
            assert!(!allows(&ledger, &[]));
            assert_eq!(allows(&ledger, &both), store == Store::Cassandra);
        }
    }

    #[test]
    fn a_reused_uid_a_changed_text_and_mail_of_another_account_are_violations() {
        let mut ledger = Ledger::new(Store::Embedded);
        let (_, first) = ledger.create(1, Step::Deliver);
        let (_, second) = ledger.create(1, Step::Deliver);
        let uid = ServerName::Uid(Inbox, 7);

        assert_eq!(ledger.identify(1, &uid, &first), Some(0));
        assert!(ledger.check_observations().is_ok());

        ledger.identify(1, &uid, &second);
        assert_eq!(ledger.identify(1, &uid, &second[..second.len() - 2]), None);
        assert_eq!(ledger.identify(2, &uid, &second), None);
        assert_eq!(ledger.violations.len(), 3);
    }
}
