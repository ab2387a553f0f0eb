//! Copies administrators, tokens, domains, and the sets of items.

use std::collections::BTreeSet;

use cassmail_mail::AccountId;

use super::{Copier, CopyError, CopyFault};
use crate::directory::{Administrator, DomainEntry, LoginRecord, Token};
use crate::sets::{ItemSet, SetOwner, further_senders, put_further_senders};
use crate::trash::{put_trash_days, trash_days};
use crate::{Feature, ReadScope, Record, Records as _, item_changes};

impl Copier<'_> {
    /// A trash that is off leaves the format of the target as it is.
    pub(super) async fn copy_trash_days(&self) -> Result<(), CopyError> {
        let days = trash_days(&**self.source).await;
        let days = days.map_err(CopyError::Source)?.unwrap_or_default();
        let copied = async {
            let there = trash_days(&**self.target).await?;
            if there.unwrap_or_default() == days || (there.is_some() && self.mirror.is_none()) {
                return Ok(());
            }
            if !self.target.all_nodes_know(Feature::Trash).await? {
                self.add_fault(CopyFault::TrashDays);
                return Ok(());
            }
            put_trash_days(&**self.target, days).await
        };
        copied.await.map_err(CopyError::Target)
    }

    pub(super) async fn copy_administration(&self) -> Result<(), CopyError> {
        let (administrators, removed) = self.listed_records::<Administrator>().await?;
        for one in administrators.iter().chain(&removed) {
            self.copy_used_recovery_codes(one).await?;
            self.copy_note(LoginRecord::LastLogin(one.name.clone()))
                .await?;
        }
        self.remove_listed(removed).await?;
        for one in administrators {
            self.copy_listed(one, CopyFault::Administrator).await?;
        }
        let (tokens, removed) = self.listed_records::<Token>().await?;
        self.remove_listed(removed).await?;
        for token in tokens {
            self.copy_note(LoginRecord::LastUse(token.name().clone()))
                .await?;
            self.copy_listed(token, CopyFault::Token).await?;
        }
        Ok(())
    }

    /// A used recovery code must not work again at the target.
    async fn copy_used_recovery_codes(&self, one: &Administrator) -> Result<(), CopyError> {
        let note = LoginRecord::UsedRecoveryCodes(one.name.clone());
        if self.mirror.is_some() {
            return self.copy_note(note).await;
        }
        let used = note.get(&**self.source).await;
        let Some(used) = used.map_err(CopyError::Source)? else {
            return Ok(());
        };
        let copy = async {
            let there = self.target.get_record::<Administrator>(&one.name).await?;
            if there.is_some_and(|there| there.second_factor != one.second_factor) {
                return Ok(());
            }
            let used_there = note.get(&**self.target).await?.unwrap_or(0);
            note.put(&**self.target, used | used_there).await
        };
        copy.await.map_err(CopyError::Target)
    }

    async fn copy_note(&self, note: LoginRecord) -> Result<(), CopyError> {
        let wanted = note.get(&**self.source).await.map_err(CopyError::Source)?;
        let there = note.get(&**self.target).await.map_err(CopyError::Target)?;
        if there == wanted || (there.is_some() && !self.may_replace().await?) {
            return Ok(());
        }
        let written = match wanted {
            Some(number) => note.put(&**self.target, number).await,
            None => note.remove(&**self.target).await,
        };
        written.map_err(CopyError::Target)
    }

    pub(super) async fn copy_domains(&self) -> Result<(), CopyError> {
        let (domains, removed) = self.listed_records::<DomainEntry>().await?;
        for entry in &removed {
            self.clear_sets(entry.into()).await?;
        }
        self.remove_listed(removed).await?;
        for mut entry in domains {
            self.report.lock().domains += 1;
            let in_source = SetOwner::from(&entry);
            // A generation has a meaning only in its own store.
            let there = self.target.get_record::<DomainEntry>(&entry.name).await;
            entry.generation = there
                .map_err(CopyError::Target)?
                .map_or(0, |it| it.generation);
            self.copy_sets(&in_source, &SetOwner::from(&entry)).await?;
            self.copy_listed(entry, CopyFault::Domain).await?;
        }
        Ok(())
    }

    /// The records of the source, and those of the target that have to be removed.
    async fn listed_records<R: Record>(&self) -> Result<(Vec<R>, Vec<R>), CopyError> {
        let wanted: Vec<R> = self
            .source
            .list_records()
            .await
            .map_err(CopyError::Source)?;
        let mut there: Vec<R> = self
            .target
            .list_records()
            .await
            .map_err(CopyError::Target)?;
        let names: BTreeSet<_> = wanted.iter().map(|it| it.name().to_string()).collect();
        let may_remove = self.may_replace().await?;
        there.retain(|it| may_remove && !names.contains(&it.name().to_string()));
        Ok((wanted, there))
    }

    async fn remove_listed<R: Record>(&self, records: Vec<R>) -> Result<(), CopyError> {
        for record in records {
            let removed = self.target.remove_record::<R>(record.name());
            removed.await.map_err(CopyError::Target)?;
        }
        Ok(())
    }

    async fn copy_listed<R: Record<Name: Clone> + PartialEq>(
        &self,
        record: R,
        fault: impl FnOnce(R::Name) -> CopyFault,
    ) -> Result<(), CopyError> {
        let there = self.target.get_record::<R>(record.name()).await;
        match there.map_err(CopyError::Target)? {
            Some(there) if there == record => {}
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
        let wanted = further_senders(&**self.source, id)
            .await
            .map_err(CopyError::Source)?;
        let there = further_senders(&**self.target, id)
            .await
            .map_err(CopyError::Target)?;
        if there != wanted && (self.may_replace().await? || !wanted.is_empty()) {
            let put = put_further_senders(&**self.target, id, &wanted).await;
            put.map_err(CopyError::Target)?;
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
        let wanted = self.source.items(from, ReadScope::Local).await;
        let wanted = wanted.map_err(CopyError::Source)?;
        if wanted.is_empty() && self.mirror.is_none() {
            return Ok(());
        }
        let there = self.target.items(set.clone(), ReadScope::Local).await;
        let there = there.map_err(CopyError::Target)?;
        let mut changes = item_changes(&there, wanted);
        if !changes.is_empty() && !self.may_replace().await? {
            changes.retain(|key, _| !there.contains_key(key));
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
