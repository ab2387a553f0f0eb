//! The findings of a survey, each of which can be checked again with a few reads.

use std::fmt;

use cassmail_mail::{Address, Domain};
use cassmail_service::administration::mail::StuckEntry;
use cassmail_store::Records as _;
use cassmail_store::directory::DomainEntry;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::server::{Api, ApiResult};

/// Maximum number of claims that are checked at the same time.
const MAX_CONCURRENT_CHECKS: usize = 32;

/// What was true when it was found.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Claim {
    IsFull(Address),
    AwaitsImport(Address),
    LacksPostmaster(Domain),
    IsStuck(StuckEntry),
    /// A domain with a finding about its DNS records exists, and is enabled.
    IsServed(Domain),
}

impl Claim {
    /// The domain whose administrators may see it.
    pub(super) fn domain(&self) -> &Domain {
        match self {
            Self::IsFull(address) | Self::AwaitsImport(address) => address.domain(),
            Self::LacksPostmaster(domain) | Self::IsServed(domain) => domain,
            Self::IsStuck(entry) => &entry.owner,
        }
    }

    async fn holds(&self, api: &Api) -> ApiResult<bool> {
        let administration = &api.administration;
        Ok(match self {
            Self::IsFull(address) => administration.survey_account(address).await?.is_full,
            Self::AwaitsImport(address) => {
                administration.survey_account(address).await?.awaits_import
            }
            Self::LacksPostmaster(domain) => administration.lacks_postmaster(domain).await?,
            Self::IsStuck(before) => {
                let Some(queue) = &api.queue else {
                    return Ok(false);
                };
                let now = queue.stuck_entry(before.id).await?;
                now.is_some_and(|now| now.is_held == before.is_held)
            }
            Self::IsServed(domain) => {
                let entry = api.monitoring.store.get_record::<DomainEntry>(domain);
                entry.await?.is_some_and(|entry| !entry.is_disabled)
            }
        })
    }
}

/// The name by which a claim is shown.
impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::IsFull(address) | Self::AwaitsImport(address) => address.fmt(f),
            Self::LacksPostmaster(domain) | Self::IsServed(domain) => domain.fmt(f),
            Self::IsStuck(entry) => entry.destination.fmt(f),
        }
    }
}

/// Checks claims again; returns those that hold, and those that do not.
pub(super) async fn recheck(api: &Api, claims: Vec<Claim>) -> ApiResult<(Vec<Claim>, Vec<Claim>)> {
    let checks = stream::iter(claims).map(|claim| async move {
        let holds = claim.holds(api).await;
        holds.map(|holds| (claim, holds))
    });
    let checked: Vec<_> = checks.buffered(MAX_CONCURRENT_CHECKS).try_collect().await?;
    let (mut holding, mut solved) = (Vec::new(), Vec::new());
    for (claim, holds) in checked {
        if holds { &mut holding } else { &mut solved }.push(claim);
    }
    Ok((holding, solved))
}
