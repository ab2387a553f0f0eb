//! Copies administrators, tokens, domains, and the sets of items.

use std::collections::BTreeSet;

use cassmail_mail::AccountId;

use super::{Copier, CopyError, CopyFault};
use crate::directory::{Administrator, DomainEntry, LoginRecord, Token};
use crate::sets::{
    ItemSet, SetOwner, convert_import_origins, further_senders, put_further_senders,
};
use crate::trash::{note_domain_trash, put_trash_days, trash_days};
use crate::{Feature, ReadScope, Record, Records as _, item_changes};

impl Copier<'_> {
    /// Copies the trash setting. If the trash is off on both sides, nothing is written, so the
    /// target keeps its format.
    pub(super) async fn copy_trash_days(&self) -> Result<(), CopyError> {
        let days = trash_days(&**self.source)
            .await
            .map_err(CopyError::Source)?
            .unwrap_or_default();
        let domains = self
            .source
            .list_records::<DomainEntry>()
            .await
            .map_err(CopyError::Source)?;

        let copy = async {
            let in_target = trash_days(&**self.target).await?;
            let copies_days = in_target.unwrap_or_default() != days
                && (in_target.is_none() || self.mirror.is_some());
            let has_domain_trash = domains.iter().any(|domain| domain.trash_days > Some(0));

            let feature = if has_domain_trash {
                Feature::DOMAIN_TRASH
            } else {
                Feature::Trash
            };
            if (copies_days || has_domain_trash) && !self.target.all_nodes_know(feature).await? {
                self.add_fault(CopyFault::TrashDays);
                return Ok(());
            }

            // Write the days first. After `note_domain_trash` alone, a repeated copy would read 0
            // days, and keep that as the target's own setting.
            if copies_days {
                put_trash_days(&**self.target, days).await?;
            }
            if has_domain_trash {
                note_domain_trash(&**self.target).await?;
            }
            Ok(())
        };
        copy.await.map_err(CopyError::Target)
    }

    pub(super) async fn copy_administration(&self) -> Result<(), CopyError> {
        let (administrators, obsolete) = self.listed_records::<Administrator>().await?;
        for administrator in administrators.iter().chain(&obsolete) {
            self.copy_used_recovery_codes(administrator).await?;
            self.copy_login_record(LoginRecord::LastLogin(administrator.name.clone()))
                .await?;
        }
        self.remove_listed(obsolete).await?;
        for administrator in administrators {
            self.copy_listed(administrator, CopyFault::Administrator)
                .await?;
        }

        let (tokens, obsolete) = self.listed_records::<Token>().await?;
        self.remove_listed(obsolete).await?;
        for token in tokens {
            self.copy_login_record(LoginRecord::LastUse(token.name().clone()))
                .await?;
            self.copy_listed(token, CopyFault::Token).await?;
        }
        Ok(())
    }

    /// A used recovery code must not work again at the target.
    async fn copy_used_recovery_codes(
        &self,
        administrator: &Administrator,
    ) -> Result<(), CopyError> {
        let record = LoginRecord::UsedRecoveryCodes(administrator.name.clone());
        if self.mirror.is_some() {
            return self.copy_login_record(record).await;
        }

        let Some(used_in_source) = record
            .get(&**self.source)
            .await
            .map_err(CopyError::Source)?
        else {
            return Ok(());
        };

        let copy = async {
            let in_target = self
                .target
                .get_record::<Administrator>(&administrator.name)
                .await?;
            if in_target
                .is_some_and(|namesake| namesake.second_factor != administrator.second_factor)
            {
                return Ok(());
            }
            let used_in_target = record.get(&**self.target).await?.unwrap_or(0);
            record
                .put(&**self.target, used_in_source | used_in_target)
                .await
        };
        copy.await.map_err(CopyError::Target)
    }

    async fn copy_login_record(&self, record: LoginRecord) -> Result<(), CopyError> {
        let in_source = record
            .get(&**self.source)
            .await
            .map_err(CopyError::Source)?;
        let in_target = record
            .get(&**self.target)
            .await
            .map_err(CopyError::Target)?;
        if in_target == in_source || (in_target.is_some() && !self.may_replace().await?) {
            return Ok(());
        }

        let result = match in_source {
            Some(number) => record.put(&**self.target, number).await,
            None => record.remove(&**self.target).await,
        };
        result.map_err(CopyError::Target)
    }

    pub(super) async fn copy_domains(&self) -> Result<(), CopyError> {
        let (domains, obsolete) = self.listed_records::<DomainEntry>().await?;
        for entry in &obsolete {
            self.clear_sets(entry.into()).await?;
        }
        self.remove_listed(obsolete).await?;

        for mut entry in domains {
            self.report.lock().domains += 1;
            let source_owner = SetOwner::from(&entry);
            // A generation has a meaning only in its own store.
            entry.generation = self
                .target
                .get_record::<DomainEntry>(&entry.name)
                .await
                .map_err(CopyError::Target)?
                .map_or(0, |domain| domain.generation);
            self.copy_sets(&source_owner, &SetOwner::from(&entry))
                .await?;
            self.copy_listed(entry, CopyFault::Domain).await?;
        }
        Ok(())
    }

    /// Returns all records of the source, and the records of the target that have to be removed.
    async fn listed_records<R: Record>(&self) -> Result<(Vec<R>, Vec<R>), CopyError> {
        let in_source: Vec<R> = self
            .source
            .list_records()
            .await
            .map_err(CopyError::Source)?;
        let mut in_target: Vec<R> = self
            .target
            .list_records()
            .await
            .map_err(CopyError::Target)?;

        let names: BTreeSet<_> = in_source
            .iter()
            .map(|record| record.name().to_string())
            .collect();
        let may_remove = self.may_replace().await?;
        in_target.retain(|record| may_remove && !names.contains(&record.name().to_string()));
        Ok((in_source, in_target))
    }

    async fn remove_listed<R: Record>(&self, records: Vec<R>) -> Result<(), CopyError> {
        for record in records {
            self.target
                .remove_record::<R>(record.name())
                .await
                .map_err(CopyError::Target)?;
        }
        Ok(())
    }

    async fn copy_listed<R: Record<Name: Clone> + PartialEq>(
        &self,
        record: R,
        fault: impl FnOnce(R::Name) -> CopyFault,
    ) -> Result<(), CopyError> {
        let in_target = self
            .target
            .get_record::<R>(record.name())
            .await
            .map_err(CopyError::Target)?;

        match in_target {
            Some(target_record) if target_record == record => {}
            Some(_) if !self.may_replace().await? => self.add_fault(fault(record.name().clone())),
            _ => self
                .target
                .put_record(&record)
                .await
                .map_err(CopyError::Target)?,
        }
        Ok(())
    }

    /// Copies what an account has besides its profile, its credentials and its mail.
    pub(super) async fn copy_settings_of(&self, id: AccountId) -> Result<(), CopyError> {
        let in_source = further_senders(&**self.source, id)
            .await
            .map_err(CopyError::Source)?;
        let in_target = further_senders(&**self.target, id)
            .await
            .map_err(CopyError::Target)?;
        if in_target != in_source && (self.may_replace().await? || !in_source.is_empty()) {
            put_further_senders(&**self.target, id, &in_source)
                .await
                .map_err(CopyError::Target)?;
        }

        let owner = SetOwner::Account(id);
        self.copy_sets(&owner, &owner).await
    }

    pub(super) async fn copy_sets(&self, from: &SetOwner, to: &SetOwner) -> Result<(), CopyError> {
        for (from, to) in from.sets().into_iter().zip(to.sets()) {
            if from.kind().is_copied {
                self.copy_items(from, to).await?;
            }
        }
        Ok(())
    }

    async fn copy_items(&self, from: ItemSet, set: ItemSet) -> Result<(), CopyError> {
        let mut in_source = self
            .source
            .items(from, ReadScope::Local)
            .await
            .map_err(CopyError::Source)?;
        if in_source.is_empty() && self.mirror.is_none() {
            return Ok(());
        }

        if let ItemSet::ImportOrigins(account) = set {
            in_source = convert_import_origins(in_source, account, &**self.source, &**self.target)
                .await
                .map_err(CopyError::Target)?;
        }

        let in_target = self
            .target
            .items(set.clone(), ReadScope::Local)
            .await
            .map_err(CopyError::Target)?;
        let mut changes = item_changes(&in_target, in_source);
        if !changes.is_empty() && !self.may_replace().await? {
            changes.retain(|key, _| !in_target.contains_key(key));
        }

        set.write(&**self.target, changes)
            .await
            .map_err(CopyError::Target)
    }

    /// Empties the sets of an owner in the target.
    pub(super) async fn clear_sets(&self, owner: SetOwner) -> Result<(), CopyError> {
        for set in owner.sets() {
            set.clear(&**self.target).await.map_err(CopyError::Target)?;
        }
        Ok(())
    }
}
