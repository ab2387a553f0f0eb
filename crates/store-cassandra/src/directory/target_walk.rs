//! Walks over all records that can have targets, to fill their index or to check it.

use std::collections::BTreeSet;

use cassmail_mail::AccountId;
use cassmail_store::StoreResult;
use cassmail_store::directory::Referrer;
use uuid::Uuid;

use super::accounts::address_of;
use super::record_cells::{EditMap, RecordCells};
use super::record_writes::PROFILES;
use super::target_index::TargetRow;
use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::slices::{BEFORE_ALL, MAX_TOKEN, Slice, SliceSize, Span};
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::statements::Cql;

const SLICE_SIZE: SliceSize = SliceSize {
    rows: 2000,
    page: 500,
};

/// A row of [`Cql::WalkAddresses`].
pub(crate) type AddressCells = (i64, String, String, Option<Vec<u8>>, Option<i64>, EditMap);

type ProfileCells = (i64, Uuid, Option<Vec<u8>>);
type ProfileCopyCells = (i64, Uuid, Option<Vec<u8>>, Option<i64>, EditMap);

/// A table with records that can have targets.
#[derive(Debug, Clone, Copy)]
pub(crate) enum TargetSource {
    Aliases,
    Profiles,
    ProfileCopies,
}

impl Core {
    /// Adds the targets that older versions have stored, in any data center.
    pub(crate) async fn fill_target_index(&self, verb: Verb) -> StoreResult<()> {
        for source in [
            TargetSource::Aliases,
            TargetSource::Profiles,
            TargetSource::ProfileCopies,
        ] {
            let mut span = Span::default();
            let mut from = BEFORE_ALL;
            while from != MAX_TOKEN {
                let range = (from, span.end(from));
                match self
                    .target_slice(ConsistencyProfile::Heal, verb, source, range)
                    .await
                {
                    Ok(slice) => {
                        self.put_targets(verb, Fallback::Refused, &BTreeSet::from_iter(slice.rows))
                            .await?;
                        from = slice.end;
                        span.widen();
                    }
                    Err(_) if span.narrow().is_continue() => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// The rows of the index for the first records in a range of tokens.
    pub(crate) async fn target_slice(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        source: TargetSource,
        range: (i64, i64),
    ) -> StoreResult<Slice<TargetRow>> {
        let session = &self.session;
        Ok(match source {
            TargetSource::Aliases => session
                .read_slice_at(
                    level,
                    verb,
                    Cql::WalkAddresses,
                    SLICE_SIZE,
                    range,
                    |row: &AddressCells| row.0,
                )
                .await?
                .flat_map(of_alias),
            TargetSource::Profiles => session
                .read_slice_at(
                    level,
                    verb,
                    Cql::WalkProfiles,
                    SLICE_SIZE,
                    range,
                    |row: &ProfileCells| row.0,
                )
                .await?
                .flat_map(of_profile),
            TargetSource::ProfileCopies => session
                .read_slice_at(
                    level,
                    verb,
                    Cql::WalkProfileCopies,
                    SLICE_SIZE,
                    range,
                    |row: &ProfileCopyCells| row.0,
                )
                .await?
                .flat_map(of_profile_copy),
        })
    }
}

fn of_alias((_, domain, local, base, written_at, edits): AddressCells) -> BTreeSet<TargetRow> {
    let entry = RecordCells::new("", (base, written_at, edits)).row();
    match (address_of(&domain, &local), entry) {
        (Some(address), Ok(entry)) => TargetRow::all_of(&Referrer::Alias(address), &entry),
        _ => BTreeSet::new(),
    }
}

fn of_profile((_, id, profile): ProfileCells) -> BTreeSet<TargetRow> {
    let account = Referrer::Account(AccountId::from_key(id.into_bytes()));
    TargetRow::all_of(&account, &profile.unwrap_or_default())
}

fn of_profile_copy((token, id, base, written_at, edits): ProfileCopyCells) -> BTreeSet<TargetRow> {
    let profile = RecordCells::new(PROFILES.part, (base, written_at, edits)).row();
    of_profile((token, id, profile.ok()))
}
