//! Finds out whether renaming a domain would mix the mail or the administrators of two customers.

use cassmail_mail::Domain;
use cassmail_store::Records as _;
use cassmail_store::directory::{AddressEntry, AddressFilter, Administrator, Rights, Token};

use crate::administration::accounts::RetentionChange;
use crate::administration::{AdminResult, Administration};

/// The effects of renaming a domain that renaming it back would not undo.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergeEffects {
    /// The accounts that would move.
    pub accounts: u64,
    /// The aliases that would move.
    pub aliases: u64,
    /// The accounts that the new domain has already.
    pub existing_accounts: u64,
    /// The administrators and tokens that would gain access to the moved addresses.
    pub gaining: Vec<String>,
    /// The administrators and tokens that would lose access to the moved addresses.
    pub losing: Vec<String>,
    /// How the retention of their domain would change for the accounts that move.
    pub retention: Option<RetentionChange>,
}

impl Administration {
    /// The effects of renaming `old` to `new`. Returns `None` if the new name has no accounts,
    /// administrators or retention of its own.
    pub async fn merge_effects(
        &self,
        old: &Domain,
        new: &Domain,
    ) -> AdminResult<Option<MergeEffects>> {
        let old = self.served(old).await?;
        let target = self.directory.domain(new).await?;
        let mut rule = target
            .as_ref()
            .map_or(old.retention, |target| target.retention);
        let new = target.map_or_else(|| new.clone(), |target| target.name);
        // Such a renaming is refused, or only completes an earlier renaming.
        if old.alias_of.is_some() || old.name == new {
            return Ok(None);
        }

        let existing_accounts = self
            .addresses_of(&new, AddressFilter::Accounts)
            .await?
            .len() as u64;

        let mut gaining = Vec::new();
        let mut losing = Vec::new();
        for (name, rights) in self.rights_of_all_logins().await? {
            match (
                rights.domain_access.has(&old.name),
                rights.domain_access.has(&new),
            ) {
                (false, true) => gaining.push(name),
                (true, false) if existing_accounts > 0 => losing.push(name),
                _ => {}
            }
        }

        if existing_accounts == 0 {
            rule = rule.over(old.retention);
        }
        let retention = (rule != old.retention).then_some(RetentionChange {
            days: Some(rule.days),
            messages: Some(rule.messages),
            octets: Some(rule.octets),
        });
        if existing_accounts == 0 && gaining.is_empty() && retention.is_none() {
            return Ok(None);
        }

        let moving = self.addresses_of(&old.name, AddressFilter::InUse).await?;
        let accounts = moving
            .iter()
            .filter(|(_, entry)| matches!(entry, AddressEntry::Account { .. }))
            .count() as u64;
        Ok(Some(MergeEffects {
            accounts,
            aliases: moving.len() as u64 - accounts,
            existing_accounts,
            gaining,
            losing,
            retention,
        }))
    }

    /// The rights of each administrator and token, with a name to show.
    async fn rights_of_all_logins(&self) -> AdminResult<Vec<(String, Rights)>> {
        let mut logins = Vec::new();
        for administrator in self.store.list_records::<Administrator>().await? {
            logins.push((administrator.name.to_string(), administrator.rights));
        }
        for token in self.store.list_records::<Token>().await? {
            logins.push((format!("token {:?}", token.label), token.rights));
        }
        Ok(logins)
    }
}
