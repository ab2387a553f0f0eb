//! An address that is copied from another store.

use cassmail_mail::{AccountId, Address};

use crate::ErrorKind;
use crate::directory::{AddressEntry, AliasSenders, Credentials, Profile};

/// The state of an address in the other store.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "addresses are copied one after the other"
)]
pub enum Adoption {
    /// An account.
    Account {
        /// The account's ID.
        id: AccountId,
        /// The generation of the account at this address.
        generation: u64,
        /// The profile of the account.
        profile: Profile,
        /// The account's credentials.
        credentials: Credentials,
    },
    /// An alias for other addresses.
    Alias {
        /// The addresses that it delivers to, at least one.
        targets: Vec<Address>,
        /// Who may write to it.
        senders: AliasSenders,
        /// The generation of the last account at this address, zero if there was none.
        generation: u64,
    },
    /// A removed account or alias.
    Removed {
        /// The generation of the last account at this address, zero if there was none.
        generation: u64,
    },
}

impl Adoption {
    /// The new address record, if there is none in this store yet.
    pub fn entry(&self) -> AddressEntry {
        match self {
            Self::Account { id, generation, .. } => AddressEntry::Account {
                id: *id,
                generation: *generation,
            },
            Self::Alias {
                targets,
                senders,
                generation,
            } => AddressEntry::Alias {
                targets: targets.clone(),
                senders: *senders,
                generation: *generation,
            },
            Self::Removed { generation } => AddressEntry::Removed {
                generation: *generation,
            },
        }
    }

    /// The new address record, if the current one is `here`; none if it need not change.
    ///
    /// An address that is in use here is never replaced, a removed generation is never used again,
    /// and the generation never decreases: the rule of all back-ends.
    pub fn over(&self, here: Option<&AddressEntry>) -> Result<Option<AddressEntry>, ErrorKind> {
        let mut entry = self.entry();
        let Some(here) = here else {
            return Ok(Some(entry));
        };
        let (own, other) = (here.generation(), entry.generation());
        let is_possible = match (&entry, here) {
            (AddressEntry::Account { id, .. }, AddressEntry::Account { id: id_here, .. }) => {
                own == other && id == id_here
            }
            (AddressEntry::Account { .. }, AddressEntry::Removed { .. }) => own < other,
            (AddressEntry::Account { .. }, AddressEntry::Alias { .. })
            | (AddressEntry::Alias { .. }, AddressEntry::Account { .. }) => false,
            (
                AddressEntry::Alias { targets, .. },
                AddressEntry::Alias {
                    targets: targets_here,
                    ..
                },
            ) => targets == targets_here && entry.senders() == here.senders(),
            (AddressEntry::Removed { .. }, AddressEntry::Account { .. }) => own > other,
            (_, AddressEntry::Removed { .. })
            | (AddressEntry::Removed { .. }, AddressEntry::Alias { .. }) => true,
        };
        if !is_possible {
            return Err(ErrorKind::Conflict);
        }
        if here.is_in_use() && !entry.is_in_use() {
            entry = here.clone();
        }
        entry.raise_generation(own.max(other));
        Ok((entry != *here).then_some(entry))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cassmail_mail::UnixTime;

    fn address() -> Address {
        "alice@example.org".parse().unwrap()
    }

    fn account(generation: u64) -> Adoption {
        Adoption::Account {
            id: AccountId::of(&address(), generation),
            generation,
            profile: Profile::new(address(), UnixTime::from_micros(0)),
            credentials: Credentials::of_hash("$argon2id$"),
        }
    }

    fn alias(target: &str, generation: u64) -> Adoption {
        Adoption::Alias {
            senders: AliasSenders::Anyone,
            targets: vec![target.parse().unwrap()],
            generation,
        }
    }

    fn removed(generation: u64) -> Adoption {
        Adoption::Removed { generation }
    }

    /// The record after `other` was adopted over `here`; none for a conflict.
    fn over(here: &Adoption, other: &Adoption) -> Option<AddressEntry> {
        let here = here.entry();
        let adopted = other.over(Some(&here)).ok()?;
        Some(adopted.unwrap_or(here))
    }

    #[test]
    fn a_new_address_is_adopted_unchanged() {
        for other in [account(3), alias("b@x.example", 1), removed(2)] {
            let adopted = other.over(None).unwrap();
            assert_eq!(adopted, Some(other.entry()));
        }
    }

    #[test]
    fn adopting_the_same_record_changes_nothing() {
        for other in [account(3), alias("b@x.example", 1), removed(2)] {
            let here = other.entry();
            assert_eq!(other.over(Some(&here)), Ok(None));
        }
    }

    #[test]
    fn an_address_in_use_is_never_replaced() {
        assert_eq!(over(&account(1), &account(2)), None);
        assert_eq!(over(&account(2), &account(1)), None);
        assert_eq!(over(&account(1), &alias("b@x.example", 0)), None);
        assert_eq!(over(&alias("b@x.example", 0), &account(1)), None);
        let aliases = over(&alias("b@x.example", 0), &alias("c@x.example", 0));
        assert_eq!(aliases, None);
        assert_eq!(over(&account(1), &removed(1)), None);
    }

    #[test]
    fn another_account_with_the_same_generation_is_never_replaced() {
        let mut renamed = account(1);
        if let Adoption::Account { id, .. } = &mut renamed {
            *id = AccountId::from_key([7; 16]);
        }
        assert_eq!(over(&account(1), &renamed), None);
        assert_eq!(over(&renamed, &renamed), Some(renamed.entry()));
    }

    #[test]
    fn a_removed_generation_is_never_used_again() {
        assert_eq!(over(&removed(2), &account(2)), None);
        let next = account(3).entry();
        assert_eq!(over(&removed(2), &account(3)), Some(next));
    }

    #[test]
    fn generations_only_grow() {
        let removed_twice = over(&removed(2), &removed(1)).unwrap();
        assert_eq!(removed_twice, removed(2).entry());
        let later = alias("b@x.example", 4).entry();
        assert_eq!(over(&removed(4), &alias("b@x.example", 1)), Some(later));
        let raised = alias("b@x.example", 3).entry();
        let over_alias = over(&alias("b@x.example", 1), &removed(3));
        assert_eq!(over_alias, Some(raised));
        let kept = account(3).entry();
        assert_eq!(over(&account(3), &removed(2)), Some(kept));
    }
}
