//! The rule for giving an account another address, the same for all back-ends.

use cassmail_mail::{AccountId, Address};

use crate::ErrorKind;
use crate::directory::{AddressEntry, AliasSenders};

/// What two addresses become when an account moves from one to the other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Renaming {
    /// The account.
    pub account: AccountId,
    /// The record of the old address, an alias of the new one.
    pub old: AddressEntry,
    /// The record of the new address, the account.
    pub new: AddressEntry,
}

impl Renaming {
    /// Judges the present records of both addresses. Some of them may be what they become already:
    /// then an earlier call was interrupted, or is repeated.
    ///
    /// The new address may be an alias whose only target is the old one, so an account can be
    /// renamed back.
    pub fn of(
        (from, old): (&Address, Option<&AddressEntry>),
        (to, new): (&Address, Option<&AddressEntry>),
    ) -> Result<Self, ErrorKind> {
        if from == to {
            return Err(ErrorKind::Conflict);
        }
        let account = match (old, new) {
            (Some(&AddressEntry::Account { id, .. }), _) => id,
            (Some(old), Some(&AddressEntry::Account { id, .. })) if old.is_alias_of(to) => id,
            _ => return Err(ErrorKind::Missing),
        };
        let last = |entry: Option<&AddressEntry>| entry.map_or(0, AddressEntry::generation);
        let new = match new {
            Some(AddressEntry::Account { id, generation }) if *id == account => *generation,
            Some(new) if new.is_in_use() && !new.is_alias_of(from) => {
                return Err(ErrorKind::Conflict);
            }
            _ => last(new).saturating_add(1),
        };
        Ok(Self {
            account,
            old: AddressEntry::Alias {
                targets: vec![to.clone()],
                senders: AliasSenders::Anyone,
                generation: last(old),
            },
            new: AddressEntry::Account {
                id: account,
                generation: new,
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Address {
        text.parse().unwrap()
    }

    fn account(id: u8, generation: u64) -> AddressEntry {
        AddressEntry::Account {
            id: AccountId::from_key([id; 16]),
            generation,
        }
    }

    fn alias(targets: &[&str], generation: u64) -> AddressEntry {
        AddressEntry::Alias {
            targets: targets.iter().map(|target| address(target)).collect(),
            senders: AliasSenders::Anyone,
            generation,
        }
    }

    /// The records of a@x.example and b@x.example after the account at the first one was renamed.
    fn renamed(
        old: Option<&AddressEntry>,
        new: Option<&AddressEntry>,
    ) -> Result<(AddressEntry, AddressEntry), ErrorKind> {
        let (from, to) = (address("a@x.example"), address("b@x.example"));
        let renaming = Renaming::of((&from, old), (&to, new))?;
        Ok((renaming.old, renaming.new))
    }

    #[test]
    fn the_old_address_becomes_an_alias_and_generations_grow() {
        let old = account(1, 3);
        let alias_of_new = alias(&["b@x.example"], 3);
        for (new, generation) in [
            (None, 1),
            (Some(AddressEntry::Removed { generation: 4 }), 5),
            (Some(alias(&["a@x.example"], 2)), 3),
        ] {
            let renamed = renamed(Some(&old), new.as_ref());
            assert_eq!(renamed, Ok((alias_of_new.clone(), account(1, generation))));
        }
    }

    #[test]
    fn a_rename_can_be_completed_and_repeated() {
        let done = (alias(&["b@x.example"], 3), account(1, 5));
        for old in [account(1, 3), done.0.clone()] {
            assert_eq!(renamed(Some(&old), Some(&done.1)), Ok(done.clone()));
        }
    }

    #[test]
    fn an_address_in_use_is_a_conflict() {
        let old = account(1, 3);
        for new in [account(2, 1), alias(&["c@x.example"], 0)] {
            assert_eq!(renamed(Some(&old), Some(&new)), Err(ErrorKind::Conflict));
        }
        let own = address("a@x.example");
        let itself = Renaming::of((&own, Some(&old)), (&own, Some(&old)));
        assert_eq!(itself, Err(ErrorKind::Conflict));
    }

    #[test]
    fn only_accounts_are_renamed() {
        let removed = AddressEntry::Removed { generation: 1 };
        let aliases = [alias(&["b@x.example"], 0), alias(&["c@x.example"], 0)];
        for old in [None, Some(&removed), Some(&aliases[0]), Some(&aliases[1])] {
            assert_eq!(renamed(old, None), Err(ErrorKind::Missing));
        }
        let other = account(2, 1);
        let old = Some(&aliases[1]);
        assert_eq!(renamed(old, Some(&other)), Err(ErrorKind::Missing));
    }
}
