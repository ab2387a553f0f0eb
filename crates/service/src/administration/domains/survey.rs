//! Counts the accounts of a domain, and finds those that need an administrator.

use cassmail_directory::{Receiver, Resolution};
use cassmail_mail::{AccountId, Address, Domain};
use cassmail_store::directory::{AddressEntry, DomainEntry};
use cassmail_store::trash::{Purge, trash_usage};
use cassmail_store::{ErrorKind, Records as _, StoreResult, Usage};
use cassmail_telemetry::event;

use super::AccountWalk;
use crate::administration::{AdminResult, Administration};

/// The state of one account.
#[derive(Debug, Clone, Copy, Default)]
pub struct AccountSurvey {
    /// Whether its mailbox is full.
    pub is_full: bool,
    /// Whether it awaits its import.
    pub awaits_import: bool,
    /// Whether it may log in, but has no keys for SCRAM, which this node announces.
    pub lacks_scram_keys: bool,
    /// The mail in its mailbox; none if the store does not know that without listing it.
    pub usage: Option<Usage>,
    /// The mail in its trash. Only a walk counts it, and only if the trash was ever on.
    pub trash: Option<Usage>,
}

impl Administration {
    /// The states of the next accounts of a walk. Of each trash, up to `max_trashed` entries count.
    pub async fn survey_accounts(
        &self,
        domain: &DomainEntry,
        walk: &mut AccountWalk,
        max_trashed: Option<usize>,
    ) -> AdminResult<Vec<(Address, AccountSurvey)>> {
        let has_trash = self.trash.days().await?.is_some();
        let read = |(address, id)| async move {
            let mut found = self.survey(id, domain).await?;
            if has_trash {
                // One damaged trash must not hide the state of all accounts.
                found.trash = match self.count_trash(id, max_trashed).await {
                    Err(error) if error.kind() == ErrorKind::Corrupt => {
                        tracing::warn!(
                            event = event::STORE_OPERATION_FAILED, user = %address, %error
                        );
                        None
                    }
                    counted => Some(counted?),
                };
            }
            Ok((address, found))
        };
        walk.step(&*self.store, read).await
    }

    /// The state of an account by its stored address; nothing is true of a removed one.
    pub async fn survey_account(&self, address: &Address) -> AdminResult<AccountSurvey> {
        let domain = self.store.get_record::<DomainEntry>(address.domain());
        match (domain.await?, self.store.resolve(address.clone()).await?) {
            (Some(domain), Some(AddressEntry::Account { id, .. })) => {
                self.survey(id, &domain).await
            }
            _ => Ok(AccountSurvey::default()),
        }
    }

    /// Whether a domain exists, is enabled, and rejects mail for its postmaster.
    pub async fn lacks_postmaster(&self, name: &Domain) -> AdminResult<bool> {
        let domain = self.store.get_record::<DomainEntry>(name).await?;
        let Some(domain) = domain.filter(|domain| !domain.is_disabled) else {
            return Ok(false);
        };
        let resolution = self.directory.resolve_postmaster_of(&domain).await?;
        Ok(!matches!(resolution, Resolution::Found(_)))
    }

    /// What keeps incoming mail from being checked on this node.
    pub fn inbound_alerts(&self) -> Vec<String> {
        let inbound = self.inbound.as_deref();
        inbound.map_or_default(|on| on.alerts.texts())
    }

    /// The trash of all folders of an account, up to `limit` entries.
    pub(crate) async fn count_trash(
        &self,
        id: AccountId,
        limit: Option<usize>,
    ) -> StoreResult<Usage> {
        let mut sum = Usage::default();
        for folder in self.folder_list(id).await?.keys() {
            let Some(limit) = limit else {
                sum = sum.plus(trash_usage(&*self.store, folder, Purge::All).await?);
                continue;
            };

            let rest = limit.saturating_sub(usize::try_from(sum.messages).unwrap_or(limit));
            if rest == 0 {
                break;
            }
            let entries = self.store.list_trash(folder, None, rest).await?;
            let sizes = entries
                .iter()
                .map(|entry| Usage::of_one(entry.message.size));
            sum = sizes.fold(sum, Usage::plus);
        }
        Ok(sum)
    }

    async fn survey(&self, id: AccountId, domain: &DomainEntry) -> AdminResult<AccountSurvey> {
        let Some((profile, credentials)) = self.store.account(id).await? else {
            return Ok(AccountSurvey::default());
        };
        let receiver = Receiver::new(id, profile.quota.over(domain.quota));
        let usage = match self.store.exact_usage(id) {
            Some(usage) => Some(usage.await?),
            None => None,
        };
        Ok(AccountSurvey {
            usage,
            trash: None,
            is_full: self.quotas.is_full(receiver).await?,
            awaits_import: profile.awaits_import,
            lacks_scram_keys: profile.allows_logins()
                && self.passwords.lacks_scram_keys(&credentials),
        })
    }
}
