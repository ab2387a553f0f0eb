//! Reads an account with what changes by itself: its usage, its last login, and whether it may
//! send.

use cassmail_directory::{Receiver, is_local_user};
use cassmail_mail::{AccountId, Address};
use cassmail_store::directory::Quota;
use cassmail_store::sets::{HeldSender, LoginDay, sending_stops};
use cassmail_store::{AccountLookup, MailboxView, Usage, count_usage};
use futures_util::future::try_join_all;

use super::AccountSummary;
use crate::administration::{AdminResult, Administration, AdministrationError};
use crate::policy::quota::QuotaUsage;

/// An account with its state of the moment.
#[derive(Debug, Clone)]
pub struct AccountStatus {
    /// The account, with its usage also if it has no quota.
    pub summary: AccountSummary,
    /// The mail in its trash; none if no trash was ever on.
    pub trash: Option<Usage>,
    /// The day of its last recorded login.
    pub last_login: Option<LoginDay>,
    /// Why it may not send to other servers; none if it may.
    pub hold: Option<HeldSender>,
    pub(crate) id: AccountId,
    pub(crate) created_on: LoginDay,
    /// Its own quota, completed by that of its domain.
    quota: Quota,
    view: MailboxView,
}

/// The parts of a status that cost additional reads.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StatusParts {
    pub(crate) usage: bool,
    pub(crate) last_login: bool,
}

impl Administration {
    /// One account with its state of the moment.
    pub async fn account_status(&self, address: &Address) -> AdminResult<AccountStatus> {
        let (_, profile, _) = self.account(address).await?;
        let domain = self.directory.domain(profile.address.domain()).await?;
        let of_domain = domain.map_or_default(|domain| domain.quota);
        let parts = StatusParts {
            usage: false,
            last_login: false,
        };
        let status = self.read_status(profile.address, of_domain, parts).await?;
        let missing = || AdministrationError::NoSuchAccount(address.clone());
        let held = self.held_senders().await?;
        self.completed(status.ok_or_else(missing)?, &held).await
    }

    /// When an account got its last quota warning, in seconds since 1970.
    pub async fn quota_warned_at(&self, account: &AccountStatus) -> AdminResult<Option<u64>> {
        Ok(self.quotas.warned_at(account.id).await?)
    }

    /// The present addresses of the accounts that may not send. The hold of a removed account only
    /// keeps the rest of its mail from being sent, so it is left out.
    pub async fn held_accounts(&self) -> AdminResult<Vec<Address>> {
        let mut addresses = Vec::new();
        for held in self.held_senders().await? {
            if is_local_user(held.account, &held.address) {
                addresses.push(held.address);
            } else if let Some((profile, _)) = self.store.account(held.account).await? {
                addresses.push(profile.address);
            }
        }
        Ok(addresses)
    }

    pub(crate) async fn held_senders(&self) -> AdminResult<Vec<HeldSender>> {
        Ok(sending_stops(&*self.store).await?.held_senders)
    }

    /// Reads those of these addresses that are still accounts, all at once.
    pub(crate) async fn read_statuses(
        &self,
        addresses: &[Address],
        of_domain: Quota,
        parts: StatusParts,
    ) -> AdminResult<Vec<AccountStatus>> {
        let reads = addresses.iter();
        let reads = reads.map(|address| self.read_status(address.clone(), of_domain, parts));
        Ok(try_join_all(reads).await?.into_iter().flatten().collect())
    }

    pub(crate) async fn read_status(
        &self,
        address: Address,
        of_domain: Quota,
        parts: StatusParts,
    ) -> AdminResult<Option<AccountStatus>> {
        match self.look_up_account(&address).await? {
            Some((id, account)) => self
                .status_of(address, id, account, of_domain, parts)
                .await
                .map(Some),
            None => Ok(None),
        }
    }

    /// The status of an account that was just read.
    pub(crate) async fn status_of(
        &self,
        address: Address,
        id: AccountId,
        account: AccountLookup,
        of_domain: Quota,
        parts: StatusParts,
    ) -> AdminResult<AccountStatus> {
        let AccountLookup {
            profile,
            credentials,
            view,
            ..
        } = account;
        let mut status = AccountStatus {
            id,
            created_on: LoginDay::of(profile.created_at),
            quota: profile.quota.over(of_domain),
            last_login: None,
            trash: None,
            hold: None,
            view,
            summary: AccountSummary {
                address,
                ..self.summary_of(profile, &credentials).await?
            },
        };
        self.read_parts(&mut status, parts).await?;
        Ok(status)
    }

    /// Adds the parts that a status does not have yet.
    pub(crate) async fn completed(
        &self,
        mut status: AccountStatus,
        held: &[HeldSender],
    ) -> AdminResult<AccountStatus> {
        let missing = StatusParts {
            usage: status.summary.quota_usage.is_none(),
            last_login: status.last_login.is_none(),
        };
        self.read_parts(&mut status, missing).await?;
        status.trash = self.trash_size(status.id).await?;
        status.hold = held.iter().find(|one| one.account == status.id).cloned();
        Ok(status)
    }

    async fn read_parts(&self, status: &mut AccountStatus, parts: StatusParts) -> AdminResult<()> {
        if parts.usage {
            // One damaged mailbox must not make a list fail.
            status.summary.quota_usage = self.usage_for_list(status).await.ok();
        }
        if parts.last_login {
            status.last_login = self.last_logins.of(status.id).await?;
        }
        Ok(())
    }

    /// A cluster keeps no count of a mailbox without a quota, so there such a one is listed.
    async fn usage_for_list(&self, status: &AccountStatus) -> AdminResult<QuotaUsage> {
        let receiver = Receiver::new(status.id, status.quota);
        match self.quotas.quota_usage(receiver).await? {
            unlimited if unlimited.limits.are_none() && self.store.address_ttl().is_some() => {
                let used = count_usage(&*self.store, status.id, status.view.clone()).await?;
                Ok(QuotaUsage {
                    used: Some(used),
                    ..unlimited
                })
            }
            QuotaUsage { used: None, .. } => Ok(self.quotas.counted(receiver).await?),
            known => Ok(known),
        }
    }
}
