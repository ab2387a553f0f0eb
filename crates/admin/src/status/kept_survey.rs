//! Keeps the last survey of a large cluster in its store, for commands without a server and for
//! nodes that have just started.

use std::collections::BTreeMap;
use std::str::FromStr;

use cassmail_service::administration::domains::{MAX_KEPT_AGE, is_large};
use cassmail_store::RecordKind;
use serde::{Deserialize, Serialize};

use super::findings::Finding;
use crate::api::status::{AttentionKind as Kind, ServerCounts};
use crate::server::{Api, ApiResult};

const RECORD_NAME: &str = "survey";

/// Maximum number of findings of each kind: a record must stay below 1 MiB.
const MAX_FINDINGS: usize = 1000;

/// A survey without the findings in the queue, which are those of one node.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct KeptSurvey {
    pub(super) counts: ServerCounts,
    /// The number of findings of each kind that are left out.
    pub(super) omitted: BTreeMap<Kind, usize>,
    full: Vec<String>,
    awaiting_import: Vec<String>,
    without_scram_keys: Vec<String>,
    without_postmaster: Vec<String>,
}

impl KeptSurvey {
    pub(super) fn new<'a>(
        counts: ServerCounts,
        findings: impl Iterator<Item = &'a Finding>,
    ) -> Self {
        let mut kept = Self {
            counts,
            ..Self::default()
        };
        for finding in findings {
            let (kind, names) = match finding {
                Finding::IsFull(_) => (Kind::FullMailboxes, &mut kept.full),
                Finding::AwaitsImport(_) => (Kind::AwaitedImports, &mut kept.awaiting_import),
                Finding::LacksScramKeys(_) => {
                    (Kind::MissingScramKeys, &mut kept.without_scram_keys)
                }
                Finding::LacksPostmaster(_) => (Kind::NoPostmaster, &mut kept.without_postmaster),
                Finding::IsStuck(_) | Finding::IsServed(_) => continue,
            };
            if names.len() < MAX_FINDINGS {
                names.push(finding.to_string());
            } else {
                *kept.omitted.entry(kind).or_default() += 1;
            }
        }
        kept
    }

    pub(super) fn findings(&self) -> impl Iterator<Item = (Kind, Finding)> {
        let full =
            parsed(&self.full).map(|address| (Kind::FullMailboxes, Finding::IsFull(address)));
        let awaiting = parsed(&self.awaiting_import)
            .map(|address| (Kind::AwaitedImports, Finding::AwaitsImport(address)));
        let without_keys = parsed(&self.without_scram_keys)
            .map(|address| (Kind::MissingScramKeys, Finding::LacksScramKeys(address)));
        let domains = parsed(&self.without_postmaster)
            .map(|domain| (Kind::NoPostmaster, Finding::LacksPostmaster(domain)));
        full.chain(awaiting).chain(without_keys).chain(domains)
    }

    /// The last survey, if the cluster is large and the survey is recent.
    pub(super) async fn read(api: &Api) -> ApiResult<Option<Self>> {
        if !api.is_in_cluster() {
            return Ok(None);
        }

        let row = api
            .monitoring
            .store
            .get_row(RecordKind::Keyed, RECORD_NAME.to_owned())
            .await?;
        let kept = serde_json::from_slice::<Self>(&row.unwrap_or_default()).ok();
        Ok(
            kept.filter(|kept| {
                api.now().abs_diff(kept.counts.counted_at) <= MAX_KEPT_AGE.as_secs()
            }),
        )
    }

    /// Keeps the survey of a large cluster, or removes it if the cluster has become small.
    pub(super) async fn write(self, api: &Api) -> ApiResult<()> {
        let row = if api.is_in_cluster() && is_large(self.counts.accounts) {
            serde_json::json!(self).to_string().into_bytes()
        } else if Self::read(api).await?.is_some() {
            Vec::new()
        } else {
            return Ok(());
        };
        let store = &api.monitoring.store;
        Ok(store
            .put_row(RecordKind::Keyed, RECORD_NAME.to_owned(), row)
            .await?)
    }
}

fn parsed<T: FromStr>(names: &[String]) -> impl Iterator<Item = T> {
    names.iter().filter_map(|name| name.parse().ok())
}
