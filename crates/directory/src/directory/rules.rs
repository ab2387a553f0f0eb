//! Looks up whether an account is in service, and how much it may send.

use cassmail_mail::{AccountId, Domain};
use cassmail_store::{AccountState, DomainEntry, Profile, Records as _, SendingLimits, StoreError};

use super::Directory;

/// The settings of a domain that each login and each message of its accounts needs.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct DomainRules {
    is_disabled: bool,
    sending_limits: SendingLimits,
}

impl Directory {
    /// Whether the domain of an account is disabled.
    pub async fn is_disabled(&self, domain: &Domain) -> Result<bool, StoreError> {
        Ok(self.rules_of(domain).await?.is_disabled)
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
        let of_domain = self.rules_of(profile.address.domain()).await?;
        let limits = profile.sending_limits.over(of_domain.sending_limits);
        self.sending_limits
            .put(generation, &account, &limits, true, now);
        Ok(limits)
    }

    async fn rules_of(&self, domain: &Domain) -> Result<DomainRules, StoreError> {
        let now = self.clock.now();
        let generation = match self.domain_rules.get(domain, now) {
            Ok(rules) => return Ok(rules),
            Err(generation) => generation,
        };
        let entry = self.store.get_record::<DomainEntry>(domain).await?;
        let rules = entry.map_or_else(DomainRules::default, |entry| DomainRules {
            is_disabled: entry.is_disabled,
            sending_limits: entry.sending_limits,
        });
        // Cached with the shorter TTL: logins end within seconds after another node disables the
        // domain.
        self.domain_rules
            .put(generation, domain, &rules, false, now);
        Ok(rules)
    }
}
