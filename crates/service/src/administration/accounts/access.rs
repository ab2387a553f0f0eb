//! Withdraws logins: disables accounts and domains, switches logins off, and ends sessions.
//!
//! Sessions on this node end with the change. Other nodes end their sessions at their next check.

use cassmail_mail::{AccountId, Address, Domain};
use cassmail_store::directory::{AccountState, Author, Change, DomainEntry, Profile};
use cassmail_store::sets::{StoredSession, put_user_page_items, user_page_items};
use cassmail_store::{Feature, StoreResult};

use crate::administration::older_nodes::NewerSetting;
use crate::administration::{AdminResult, Administration};

impl Administration {
    /// Enables or disables an account.
    pub async fn set_state(&self, address: &Address, state: AccountState) -> AdminResult<()> {
        let locks_out = state == AccountState::Disabled;
        self.change_access(address, Profile::STATE.set(state), locks_out)
            .await
    }

    /// Allows or refuses the logins of an account. It receives mail in both cases.
    pub async fn set_logins(&self, address: &Address, are_allowed: bool) -> AdminResult<()> {
        if !are_allowed {
            self.check_all_nodes_know(NewerSetting::LoginsOff).await?;
        }

        let change = Profile::LOGINS_DISABLED.set(!are_allowed);
        self.change_access(address, change, !are_allowed).await
    }

    /// Enables or disables a domain. The states of its accounts do not change.
    pub async fn set_state_of(&self, name: &Domain, state: AccountState) -> AdminResult<()> {
        let entry = self.hosted(name).await?;
        let is_disabled = state == AccountState::Disabled;
        if is_disabled {
            self.check_all_nodes_know(NewerSetting::DisabledDomain)
                .await?;
        }

        let result = self
            .change_domain(&entry, DomainEntry::IS_DISABLED.set(is_disabled))
            .await;
        self.open_logins.check_all().await;
        result
    }

    /// Ends all open sessions of an account, on all nodes. New logins stay possible.
    pub async fn end_sessions(&self, address: &Address) -> AdminResult<()> {
        let (id, profile, _) = self.account(address).await?;

        let mut change = Change::end_sessions(getrandom::u64()?);
        if !self.store.all_nodes_know(Feature::SettingChanges).await? {
            // The credentials are written whole, which must not undo a new password.
            change = change.by(Author::User);
        }

        self.change_credentials(id, &profile, change).await
    }

    /// Changes an account, and ends the sessions that the account no longer allows.
    async fn change_access(
        &self,
        address: &Address,
        change: Change<Profile>,
        locks_out: bool,
    ) -> AdminResult<()> {
        let (id, profile, _) = self.account(address).await?;
        if !locks_out && !profile.allows_logins() {
            // Page sessions that another data center opened during a network partition must not
            // become valid when logins are allowed again.
            self.end_page_sessions(id).await?;
        }

        let result = self.change_profile(id, &profile, change).await;
        self.open_logins.check(id).await;

        if result.is_ok() && locks_out {
            // An error is harmless: page sessions are refused while logins are disabled.
            let _ = self.end_page_sessions(id).await;
        }
        result
    }

    async fn end_page_sessions(&self, id: AccountId) -> StoreResult<()> {
        let sessions = user_page_items::<StoredSession>(&*self.store, id).await?;
        let removals = sessions.into_keys().map(|key| (key, None::<StoredSession>));
        put_user_page_items(&*self.store, id, removals.collect()).await
    }
}
