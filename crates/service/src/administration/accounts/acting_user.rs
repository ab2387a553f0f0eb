//! Changes that a user makes to their own account.
//!
//! The user may be a thief, whom an administrator shuts out at the same moment. So such a change
//! is made only to the account as its session knows it, and loses against an administrator's.

use cassmail_mail::{AccountId, Address};
use cassmail_store::directory::{Author, Change, Credentials, Profile};

use crate::administration::administrators::AdminIdentity;
use crate::administration::{AdminResult, Administration, AdministrationError};

/// The user of a session of the users' page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActingUser {
    pub(crate) address: Address,
    pub(crate) account: AccountId,
    pub(crate) session_epoch: u64,
}

impl Administration {
    /// Makes all further calls on behalf of this login.
    pub fn act_for(&mut self, login: &AdminIdentity) {
        self.acting_user = match login {
            AdminIdentity::User(user) => Some(Box::new(user.clone())),
            _ => None,
        };
    }

    /// Refuses what was read at the acting user's address, if their session has ended meanwhile.
    pub(super) fn check_acting_user(
        &self,
        address: &Address,
        (id, profile, credentials): &(AccountId, Profile, Credentials),
    ) -> AdminResult<()> {
        let Some(user) = self.acting_user.as_ref() else {
            return Ok(());
        };
        let is_valid = *id == user.account
            && credentials.session_epoch == user.session_epoch
            && profile.allows_logins();
        if is_valid || !self.is_same(address, &user.address) {
            return Ok(());
        }
        Err(AdministrationError::ConcurrentChange(address.clone()))
    }

    /// Who makes the calls.
    pub(crate) fn author(&self) -> Author {
        match self.acting_user {
            Some(_) => Author::User,
            None => Author::Administrator,
        }
    }

    /// Refuses a user's change if they were locked out since `seen` was read, or if what it changes
    /// was changed since.
    pub(crate) fn guard_profile(&self, seen: &Profile, change: Change<Profile>) -> Change<Profile> {
        if self.acting_user.is_none() {
            return change;
        }
        change
            .by(Author::User)
            .only_if_unchanged(seen)
            .only_if(Profile::allows_logins)
    }

    /// Refuses a user's change if their session has ended.
    pub(crate) fn guard_credentials(&self, change: Change<Credentials>) -> Change<Credentials> {
        let Some(epoch) = self.acting_user.as_ref().map(|user| user.session_epoch) else {
            return change;
        };
        change
            .by(Author::User)
            .only_if(move |stored| stored.session_epoch == epoch)
    }
}
