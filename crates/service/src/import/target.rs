//! What all messages of an import have in common. It is read once and not for each message: on a
//! cluster, each look-up is a request.

use cassmail_mail::{AccountId, Address, MessageId, Uidl, UnixTime};
use cassmail_store::sets::import_withdrawals;

use super::Importer;
use crate::administration::AdminResult;
use crate::policy::retention::RetentionRule;

/// The mailbox that gets the messages.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ImportTarget {
    pub(super) account: AccountId,
    /// The retention rule in force; none if retention is off.
    rule: Option<RetentionRule>,
    /// How often imports have removed messages from it.
    withdrawals: u64,
}

impl ImportTarget {
    /// The ID of a message, which is the same each time, until messages are withdrawn: a store may
    /// take a message with the ID of a removed one for a repetition, and not list it.
    pub(super) fn message_id(&self, received_at: UnixTime, unique_id: &Uidl) -> MessageId {
        let id = MessageId::imported(received_at, self.account, unique_id);
        match self.withdrawals {
            0 => id,
            number => MessageId::of_origin(received_at, &[&id.to_key(), &number.to_be_bytes()]),
        }
    }

    /// Whether retention may remove a message of this time soon.
    pub(super) fn may_lose(&self, received_at: UnixTime, now: UnixTime) -> bool {
        let rule = self.rule.as_ref();
        rule.is_some_and(|rule| rule.may_remove(received_at, now))
    }
}

impl Importer {
    /// The mailbox at this address. A change of the directory by another node is seen late, as in
    /// all look-ups; the store refuses mail for an account that was removed.
    pub(super) async fn target(&self, address: &Address) -> AdminResult<ImportTarget> {
        let administration = &self.administration;
        let targets = &administration.import_targets;
        let now = administration.clock.now();
        let generation = match targets.get(address, now) {
            Ok(target) => return Ok(target),
            Err(generation) => generation,
        };
        let (account, profile, _) = administration.account(address).await?;
        let of_domain = self.retention_of_domain(&profile).await?;
        let target = ImportTarget {
            account,
            rule: self.retention_worker.rule(of_domain, profile.retention),
            withdrawals: import_withdrawals(&*administration.store, account).await?,
        };
        targets.put(generation, address, &target, true, now);
        Ok(target)
    }
}
