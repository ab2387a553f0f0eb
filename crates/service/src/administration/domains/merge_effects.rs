//! Finds out whether renaming a domain would mix the mail or the administrators of two customers.

use cassmail_mail::Domain;
use cassmail_store::Records as _;
use cassmail_store::directory::{AddressEntry, AddressFilter, Administrator, Token};

use crate::administration::accounts::RetentionChange;
use crate::administration::{AdminResult, Administration};

/// What a renaming would do that no other one undoes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergeEffects {
    /// The accounts that would move.
    pub accounts: u64,
    /// The aliases that would move.
    pub aliases: u64,
    /// The accounts that the new domain has already.
    pub existing_accounts: u64,
    /// The administrators and tokens that would gain access to what moves.
    pub gaining: Vec<String>,
    /// The administrators and tokens that would lose access to what moves.
    pub losing: Vec<String>,
    /// How the retention of their domain would change for the accounts that move.
    pub retention: Option<RetentionChange>,
}

impl Administration {
    /// None if the new name has no accounts, administrators or retention of its own.
    pub async fn merge_effects(
        &self,
        old: &Domain,
        new: &Domain,
    ) -> AdminResult<Option<MergeEffects>> {
        let old = self.served(old).await?;
        let there = self.directory.domain(new).await?;
        let mut rule = there
            .as_ref()
            .map_or(old.retention, |there| there.retention);
        let new = there.map_or_else(|| new.clone(), |there| there.name);
        // The renaming is refused then, or completes an earlier one.
        if old.alias_of.is_some() || old.name == new {
            return Ok(None);
        }
        let existing_accounts = self
            .addresses_of(&new, AddressFilter::Accounts)
            .await?
            .len() as u64;
        let people = self
            .store
            .list_records::<Administrator>()
            .await?
            .into_iter();
        let tokens = self.store.list_records::<Token>().await?.into_iter();
        let people = people.map(|one| (one.name.to_string(), one.rights));
        let tokens = tokens.map(|one| (format!("token {:?}", one.label), one.rights));
        let (mut gaining, mut losing) = (Vec::new(), Vec::new());
        for (name, rights) in people.chain(tokens) {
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
}
