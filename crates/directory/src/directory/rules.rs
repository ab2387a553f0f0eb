//! Looks up whether an account is in service, and how much it may send.

use cassmail_mail::{AccountId, Domain};
use cassmail_store::StoreError;
use cassmail_store::directory::{AccountState, Profile, SendingLimits};

use super::Directory;

impl Directory {
    /// Whether the domain of an account is disabled.
    pub async fn is_disabled(&self, domain: &Domain) -> Result<bool, StoreError> {
        let entry = self.cached_domain(domain).await?;
        Ok(entry.is_some_and(|entry| entry.is_disabled))
    }

    /// Whether both an account and its domain are enabled.
    pub async fn is_in_service(&self, profile: &Profile) -> Result<bool, StoreError> {
        Ok(profile.state == AccountState::Enabled
            && !self.is_disabled(profile.address.domain()).await?)
    }

    /// The sending limits of an account, with the defaults of its domain.
    pub async fn sending_limits(&self, account: AccountId) -> Result<SendingLimits, StoreError> {
        let now = self.clock.now();
        let generation = match self.sending_limits.get(&account, now) {
            Ok(limits) => return Ok(limits),
            Err(generation) => generation,
        };
        let Some((profile, _)) = self.store.account(account).await? else {
            return Ok(SendingLimits::default());
        };
        let of_domain = self.cached_domain(profile.address.domain()).await?;
        let of_domain = of_domain.map(|entry| entry.sending_limits);
        let limits = profile.sending_limits.over(of_domain.unwrap_or_default());
        self.sending_limits
            .put(generation, &account, &limits, true, now);
        Ok(limits)
    }
}
