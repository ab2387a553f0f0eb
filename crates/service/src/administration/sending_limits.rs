//! Sending limits of accounts and domains, as administrators change and see them.

use cassmail_mail::{Address, Domain};
use cassmail_store::{Bound, Records as _, SendingLimits};

use super::accounts::{AdminResult, Administration};
use super::older_nodes::NewerSetting;

/// A change of sending limits. Outer `None`: no change. Inner `None`: as the level above says.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SendingLimitsChange {
    /// Messages per hour.
    pub messages: Option<Option<Bound>>,
    /// Recipients per hour.
    pub recipients: Option<Option<Bound>>,
    /// Recipients at other servers per day.
    pub remote_recipients: Option<Option<Bound>>,
}

/// The sending limits of an account or a domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SendingLimitsReport {
    /// What is set for it.
    pub own: SendingLimits,
    /// What applies, completed by the levels above.
    pub effective: SendingLimits,
}

impl Administration {
    /// The sending limits of an account.
    pub async fn sending_limits(&self, address: &Address) -> AdminResult<SendingLimitsReport> {
        let (_, profile, _) = self.account(address).await?;
        let of_domain = self.sending_limits_of(profile.address.domain()).await?;
        Ok(SendingLimitsReport {
            own: profile.sending_limits,
            effective: profile.sending_limits.over(of_domain.effective),
        })
    }

    /// The sending limits for each account of a domain that has none of its own.
    pub async fn sending_limits_of(&self, name: &Domain) -> AdminResult<SendingLimitsReport> {
        let own = self.hosted(name).await?.sending_limits;
        let bound = |rate: cassmail_wire::Rate| Some(Bound::from(u64::from(rate.limit)));
        let configured = SendingLimits {
            messages: bound(self.rates.messages_per_account),
            recipients: bound(self.rates.recipients_per_account),
            remote_recipients: bound(self.rates.remote_recipients_per_account),
        };
        let effective = own.over(configured);
        Ok(SendingLimitsReport { own, effective })
    }

    /// Changes the sending limits of an account.
    pub async fn set_sending_limits(
        &self,
        address: &Address,
        change: SendingLimitsChange,
    ) -> AdminResult<()> {
        let (id, mut profile, _) = self.account(address).await?;
        self.apply(change, &mut profile.sending_limits).await?;
        self.put_profile(id, profile).await
    }

    /// Changes the sending limits of a domain, which apply to each of its accounts.
    pub async fn set_sending_limits_of(
        &self,
        name: &Domain,
        change: SendingLimitsChange,
    ) -> AdminResult<()> {
        let mut entry = self.hosted(name).await?;
        self.apply(change, &mut entry.sending_limits).await?;
        Ok(self.changed(self.store.put_record(&entry).await)?)
    }

    async fn apply(&self, change: SendingLimitsChange, to: &mut SendingLimits) -> AdminResult<()> {
        to.messages = change.messages.unwrap_or(to.messages);
        to.recipients = change.recipients.unwrap_or(to.recipients);
        to.remote_recipients = change.remote_recipients.unwrap_or(to.remote_recipients);
        if to.is_inherited() {
            return Ok(());
        }
        self.check_all_nodes_know(NewerSetting::SendingLimits).await
    }
}
