//! Sending limits of accounts and domains, as administrators change and see them.

use cassmail_mail::{Address, Domain};
use cassmail_store::directory::{Bound, Change, MailboxSettings, SendingLimits};

use crate::administration::older_nodes::NewerSetting;
use crate::administration::{AdminResult, Administration};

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
        let (id, profile, _) = self.account(address).await?;
        self.change_profile(id, &profile, self.checked_limits(change).await?)
            .await
    }

    /// Changes the sending limits of a domain, which apply to each of its accounts.
    pub async fn set_sending_limits_of(
        &self,
        name: &Domain,
        change: SendingLimitsChange,
    ) -> AdminResult<()> {
        let entry = self.hosted(name).await?;
        self.change_domain(&entry, self.checked_limits(change).await?)
            .await
    }

    async fn checked_limits<R: MailboxSettings>(
        &self,
        change: SendingLimitsChange,
    ) -> AdminResult<Change<R>> {
        let limits = [change.messages, change.recipients, change.remote_recipients];
        if limits.iter().flatten().any(Option::is_some) {
            self.check_all_nodes_know(NewerSetting::SendingLimits)
                .await?;
        }
        Ok(Change::from_iter([
            R::SENT_MESSAGES.set_if_given(change.messages),
            R::RECIPIENTS.set_if_given(change.recipients),
            R::REMOTE_RECIPIENTS.set_if_given(change.remote_recipients),
        ]))
    }
}
