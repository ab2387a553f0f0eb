//! Reads all accounts in the background, so that no call has to.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Address, Domain};
use cassmail_store::Usage;

use super::counted;
use crate::api::jobs::{JobOutcome, JobRun};
use crate::api::status::ServerCounts;
use crate::server::{Api, ApiResult};

/// Minimum time between two surveys.
const MIN_REST: Duration = Duration::from_mins(1);

/// A survey is followed by a rest of this many times its duration, which bounds its load.
const REST_FACTOR: u32 = 100;

/// Maximum time between two surveys.
const MAX_REST: Duration = Duration::from_hours(6);

/// What a survey has found.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(crate) counts: ServerCounts,
    pub(super) full: Vec<Address>,
    pub(super) awaiting_import: Vec<Address>,
    pub(super) without_postmaster: Vec<Domain>,
}

/// Makes a survey; returns the time until the next one.
pub(super) async fn run(api: &Api) -> Duration {
    let (state, begun_at) = (&api.monitoring.status, api.clock.now());
    let made = make(api).await;
    let rest = api.clock.now().since(begun_at).saturating_mul(REST_FACTOR);
    let (outcome, result, rest) = match made {
        Ok(survey) => {
            let result = counted(survey.counts.accounts, "account", "accounts");
            *state.survey.lock() = Some(Arc::new(survey));
            (JobOutcome::Ok, result, rest.clamp(MIN_REST, MAX_REST))
        }
        Err(problem) => (JobOutcome::Failed, problem.detail, MIN_REST),
    };
    let at = api.now();
    *state.survey_run.lock() = Some((
        JobRun {
            at,
            outcome,
            result,
        },
        at + rest.as_secs(),
    ));
    rest
}

/// The last survey; none before the first has ended. A command without a server makes its own.
pub(crate) async fn last(api: &Api) -> Option<Arc<Survey>> {
    let state = &api.monitoring.status;
    if api.server.is_none() && state.survey_run.lock().is_none() {
        run(api).await;
    }
    state.survey.lock().clone()
}

async fn make(api: &Api) -> ApiResult<Survey> {
    let (mut survey, mut usage) = (Survey::default(), Some(Usage::default()));
    survey.counts.counted_at = api.now();
    for domain in api.administration.domains().await? {
        if domain.alias_of.is_some() {
            continue;
        }
        let found = api.administration.survey_domain(&domain).await?;
        survey.counts.domains += 1;
        survey.counts.accounts += found.accounts;
        usage = usage.zip(found.usage).map(|(sum, more)| sum.plus(more));
        survey.full.extend(found.full);
        survey.awaiting_import.extend(found.awaiting_import);
        if api.administration.lacks_postmaster(&domain.name).await? {
            survey.without_postmaster.push(domain.name);
        }
    }
    survey.counts.messages = usage.map(|usage| usage.messages);
    survey.counts.bytes = usage.map(|usage| usage.octets);
    Ok(survey)
}
