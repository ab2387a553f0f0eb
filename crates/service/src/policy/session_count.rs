//! Counts the open sessions of each account.

use std::collections::HashMap;
use std::sync::Arc;

use cassmail_mail::AccountId;
use cassmail_wire::Peer;
use parking_lot::Mutex;

use crate::events::{Event, Events};
use crate::login::LoggedIn;

/// The number of sessions of each account in this process. It only has accounts with open sessions.
#[derive(Debug, Default)]
pub(crate) struct SessionCounter(Mutex<HashMap<AccountId, usize>>);

/// One session of an account, until it is dropped.
#[derive(Debug)]
pub struct SessionGuard {
    session_counter: Arc<SessionCounter>,
    account: AccountId,
}

/// An account has as many sessions as it may have.
#[derive(Debug)]
pub(crate) struct TooManySessions;

impl SessionCounter {
    /// Counts the session of a user, or reports that their account has `max_sessions` already. A
    /// peer that is exempt from limits is not counted, and gets no guard.
    pub(crate) fn admit(
        self: &Arc<Self>,
        peer: &Peer,
        user: &LoggedIn,
        max_sessions: usize,
        events: &Events,
    ) -> Result<Option<SessionGuard>, TooManySessions> {
        if peer.source.is_exempt() {
            return Ok(None);
        }

        let Some(guard) = self.begin(user.id, max_sessions) else {
            events.emit(peer, Event::TooManySessions(Some(&user.address)));
            return Err(TooManySessions);
        };
        Ok(Some(guard))
    }

    /// Counts a session, if the account has fewer than `max_sessions`.
    pub(crate) fn begin(
        self: &Arc<Self>,
        account: AccountId,
        max_sessions: usize,
    ) -> Option<SessionGuard> {
        let mut sessions = self.0.lock();
        let open = sessions.get(&account).copied().unwrap_or_default();
        if open >= max_sessions {
            return None;
        }
        sessions.insert(account, open.saturating_add(1));
        Some(SessionGuard {
            session_counter: Arc::clone(self),
            account,
        })
    }

    /// Whether an account has any session.
    pub(crate) fn has(&self, account: AccountId) -> bool {
        let sessions = self.0.lock();
        sessions.contains_key(&account)
    }

    /// The number of sessions of each account that has any.
    pub(crate) fn all(&self) -> Vec<(AccountId, usize)> {
        let sessions = self.0.lock();
        sessions.iter().map(|(id, open)| (*id, *open)).collect()
    }
}

impl Drop for SessionGuard {
    fn drop(&mut self) {
        let sessions = &self.session_counter.0;
        let mut sessions = sessions.lock();
        if let Some(open) = sessions.get_mut(&self.account) {
            *open = open.saturating_sub(1);
            if *open == 0 {
                sessions.remove(&self.account);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_gets_another_session_only_when_one_ends() {
        let session_counter = Arc::new(SessionCounter::default());
        let [bob, carol] = [1, 2].map(|key| AccountId::from_key([key; 16]));
        let first = session_counter.begin(bob, 2).unwrap();
        let _second = session_counter.begin(bob, 2).unwrap();
        assert!(session_counter.begin(bob, 2).is_none());
        assert!(session_counter.begin(carol, 2).is_some());
        let mut all = session_counter.all();
        all.sort_unstable_by_key(|(_, open)| *open);
        assert_eq!(all, [(carol, 0), (bob, 2)][1..]);
        drop(first);
        assert!(session_counter.begin(bob, 2).is_some());
    }

    #[test]
    fn accounts_without_sessions_are_not_remembered() {
        let session_counter = Arc::new(SessionCounter::default());
        drop(session_counter.begin(AccountId::from_key([1; 16]), 1));
        assert!(session_counter.0.lock().is_empty());
    }
}
