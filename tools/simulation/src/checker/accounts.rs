//! The promises about names of accounts: an address names one account, until that is removed.

use super::{Fate, Verdict, require};

/// What an administrator does with the name of an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NameChange {
    /// It has to fail if the account exists.
    Create,
    Rename(String),
    Remove,
}

/// An account that administrators create, rename and remove.
#[derive(Debug, Clone)]
pub(crate) struct NamedAccount {
    /// Its address, unless a rename is uncertain.
    pub(crate) address: String,
    /// None while a creation or a removal is uncertain.
    pub(crate) exists: Option<bool>,
    /// The change that is under way, or has to be repeated since it has failed half way.
    pub(crate) pending: Option<NameChange>,
    /// Whether a change of its name is under way. The manual promises nothing for two at once.
    pub(crate) is_busy: bool,
}

impl NamedAccount {
    pub(crate) fn new(address: String) -> Self {
        Self {
            address,
            exists: Some(false),
            pending: None,
            is_busy: false,
        }
    }

    /// Returns the account as it was, for [`Self::change_ended`].
    pub(crate) fn change_begun(&mut self, change: &NameChange) -> Self {
        let before = self.clone();
        (self.is_busy, self.pending) = (true, Some(change.clone()));
        self.exists = match change {
            NameChange::Create => self.exists.filter(|exists| *exists),
            NameChange::Rename(_) => self.exists,
            NameChange::Remove => None,
        };
        before
    }

    pub(crate) fn change_ended(&mut self, before: Self, fate: Fate) -> Verdict {
        self.is_busy = false;
        match (fate, self.pending.take()) {
            (Fate::Refused, _) | (_, None) => *self = before,
            (Fate::Uncertain, pending) => self.pending = pending,
            (_, Some(NameChange::Create)) => {
                self.exists = Some(true);
                let is_new = before.exists != Some(true);
                require(is_new, "an address names one account", || {
                    format!("{} was created twice", self.address)
                })?;
            }
            (_, Some(NameChange::Rename(to))) => self.address = to,
            (_, Some(NameChange::Remove)) => self.exists = Some(false),
        }
        Ok(())
    }
}
