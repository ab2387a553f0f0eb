//! Counts the accounts of a domain, and finds those that need an administrator.

use cassmail_directory::{Receiver, Resolution};
use cassmail_mail::{Address, Domain};
use cassmail_store::{AddressEntry, AddressFilter, DomainEntry, Records as _, Usage};

use super::accounts::{AdminResult, Administration};
use crate::policy::quota::Fullness;

/// Accounts that are listed at once.
const PAGE_SIZE: usize = 200;

/// What was found in a domain.
#[derive(Debug, Clone, Default)]
pub struct DomainSurvey {
    /// The number of accounts.
    pub accounts: u64,
    /// The mail in their mailboxes; none if the store does not know it without listing them.
    pub usage: Option<Usage>,
    /// Accounts that have reached their quota.
    pub full: Vec<Address>,
    /// Accounts that await their import.
    pub awaiting_import: Vec<Address>,
}

/// The state of one account.
#[derive(Debug, Clone, Copy, Default)]
pub struct AccountSurvey {
    /// Whether it has reached its quota.
    pub is_full: bool,
    /// Whether it awaits its import.
    pub awaits_import: bool,
}

impl Administration {
    /// Reads every account of a domain, one at a time, so that sessions are not delayed.
    pub async fn survey_domain(&self, domain: &DomainEntry) -> AdminResult<DomainSurvey> {
        let mut survey = DomainSurvey {
            usage: Some(Usage::default()),
            ..DomainSurvey::default()
        };
        let mut after = None;
        loop {
            let (name, filter) = (domain.name.clone(), AddressFilter::Accounts);
            let page = self.store.addresses(name, filter, after, PAGE_SIZE).await?;
            let Some((last, _)) = page.last() else {
                return Ok(survey);
            };
            after = Some(last.local().clone());
            for (address, entry) in page {
                let AddressEntry::Account { id, .. } = entry else {
                    continue;
                };
                let found = self.survey_entry(&entry, domain).await?;
                survey.accounts += 1;
                survey.usage = match (survey.usage, self.store.exact_usage(id)) {
                    (Some(sum), Some(usage)) => Some(sum.plus(usage.await?)),
                    _ => None,
                };
                survey.full.extend(found.is_full.then(|| address.clone()));
                let awaiting = found.awaits_import.then_some(address);
                survey.awaiting_import.extend(awaiting);
            }
            tokio::task::yield_now().await;
        }
    }

    /// The state of an account by its stored address; nothing is true of a removed one.
    pub async fn survey_account(&self, address: &Address) -> AdminResult<AccountSurvey> {
        let domain = self.store.get_record::<DomainEntry>(address.domain());
        match (domain.await?, self.store.resolve(address.clone()).await?) {
            (Some(domain), Some(entry)) => self.survey_entry(&entry, &domain).await,
            _ => Ok(AccountSurvey::default()),
        }
    }

    /// Whether a domain exists, and rejects mail for its postmaster.
    pub async fn lacks_postmaster(&self, name: &Domain) -> AdminResult<bool> {
        let Some(domain) = self.store.get_record::<DomainEntry>(name).await? else {
            return Ok(false);
        };
        let resolution = self.directory.resolve_postmaster_of(&domain).await?;
        Ok(!matches!(resolution, Resolution::Found(_)))
    }

    /// What keeps incoming mail from being checked on this node.
    pub fn inbound_alerts(&self) -> Vec<String> {
        let inbound = self.inbound.as_deref();
        inbound.map(|on| on.alerts.texts()).unwrap_or_default()
    }

    async fn survey_entry(
        &self,
        entry: &AddressEntry,
        domain: &DomainEntry,
    ) -> AdminResult<AccountSurvey> {
        let &AddressEntry::Account { id, .. } = entry else {
            return Ok(AccountSurvey::default());
        };
        let Some((profile, _)) = self.store.account(id).await? else {
            return Ok(AccountSurvey::default());
        };
        let receiver = Receiver::new(id, profile.quota.over(domain.quota));
        Ok(AccountSurvey {
            is_full: self.quotas.quota_usage(receiver).await?.fullness() == Fullness::Full,
            awaits_import: profile.awaits_import,
        })
    }
}
