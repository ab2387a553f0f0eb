//! Keeps the last count of each large domain in the store, for all nodes and commands.

use std::time::Duration;

use cassmail_mail::{Domain, UnixTime};
use cassmail_store::directory::{DomainEntry, domain_handover};
use cassmail_store::{RecordKind, StoreResult};

use super::DomainFigures;
use crate::administration::Administration;
use crate::administration::search::MAX_ACCOUNT_READS;

/// Maximum age of a stored count that a command uses instead of counting: a day, plus an hour for
/// the count itself.
pub const MAX_KEPT_AGE: Duration = Duration::from_hours(25);

/// What each account adds to the TTL of stored figures: ten times as long as counting it takes.
const TTL_PER_ACCOUNT: Duration = Duration::from_millis(20);

/// Whether these are too many accounts to count them for each command.
pub fn is_large(accounts: u64) -> bool {
    accounts > MAX_ACCOUNT_READS as u64
}

impl DomainFigures {
    /// Whether kept figures are to be counted again.
    pub(super) fn are_due(&self, now: UnixTime) -> bool {
        let ttl = TTL_PER_ACCOUNT * u32::try_from(self.accounts).unwrap_or(u32::MAX);
        // A wrong clock may have dated them in the future.
        let age = Duration::from_secs(now.as_secs().abs_diff(self.counted_at));
        age >= ttl.min(MAX_KEPT_AGE / 2)
    }
}

impl Administration {
    /// The kept figures of a domain, unless they are those of an earlier owner of its name.
    pub(super) async fn kept_figures(
        &self,
        domain: &DomainEntry,
    ) -> StoreResult<Option<DomainFigures>> {
        let row = self
            .store
            .get_row(RecordKind::Keyed, record_name(&domain.name))
            .await?;
        let Ok(figures) = serde_json::from_slice::<DomainFigures>(&row.unwrap_or_default()) else {
            return Ok(None);
        };

        let handover = domain_handover(&*self.store, &domain.name).await?;
        let is_own = handover.is_none_or(|handover| handover.as_secs() <= figures.counted_at);
        Ok((is_own && domain.alias_of.is_none()).then_some(figures))
    }

    /// Stores the figures of a large domain, or removes those of one that has become small.
    pub(super) async fn keep_figures(
        &self,
        domain: &Domain,
        figures: DomainFigures,
    ) -> StoreResult<()> {
        let name = record_name(domain);
        let row = if is_large(figures.accounts) {
            serde_json::json!(figures).to_string().into_bytes()
        } else if self
            .store
            .get_row(RecordKind::Keyed, name.clone())
            .await?
            .is_some()
        {
            Vec::new()
        } else {
            return Ok(());
        };
        self.store.put_row(RecordKind::Keyed, name, row).await
    }
}

fn record_name(domain: &Domain) -> String {
    format!("figures/{}", domain.canonical())
}
