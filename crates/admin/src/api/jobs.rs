//! `/v1/jobs`: the work that the server does in the background.

use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, List};

pub const LIST: Endpoint<(), (), List<JobInfo>> = Endpoint::get("/v1/jobs", Scope::ServiceRead)
    .summary("Lists the background jobs with their last and next run.");

/// A background job.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Job)]
pub struct JobInfo {
    /// `retention`, `scrub`, `check`, `backup`, `dns` or `count`; later versions may have more.
    pub name: String,
    /// What it does, for people.
    pub title: String,
    /// Null if no run is known.
    pub last_run: Option<JobRun>,
    /// In seconds since 1970; null if it is off, or if an administrator or a timer starts it.
    pub next_at: Option<u64>,
}

/// A run of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct JobRun {
    /// When it ended or last reported, in seconds since 1970.
    pub at: u64,
    pub outcome: JobOutcome,
    /// Its result, for people.
    pub result: String,
}

/// How a run of a job has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum JobOutcome {
    Ok,
    /// It is running, or was interrupted.
    Unfinished,
    /// It failed, or has found errors.
    Failed,
    /// A word of a later version, which may also have stored the run.
    #[serde(other)]
    Unknown,
}
