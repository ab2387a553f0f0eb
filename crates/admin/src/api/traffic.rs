//! `/v1/traffic?period=`: the traffic of all nodes, for charts.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Query;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::Endpoint;
use super::nodes::TrafficInfo;

pub const SHOW: Endpoint<(), Query<TrafficQuery>, Json<TrafficInfo>> =
    Endpoint::get("/v1/traffic", Scope::ServiceRead)
        .summary("Shows the traffic of this node in the last hour, and of all nodes in a period.");

/// Which period. Other parameters are ignored, as by earlier versions.
#[derive(Debug, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct TrafficQuery {
    /// `hour`, `day`, `week` or `month`. Without it, the answer has no `history`.
    #[param(value_type = Option<String>)]
    pub period: Option<Period>,
}

/// A time that ends now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = TrafficPeriod)]
pub enum Period {
    /// 60 bars of a minute.
    Hour,
    /// 96 bars of 15 minutes.
    Day,
    /// 84 bars of 2 hours.
    Week,
    /// 31 bars of a day.
    Month,
}

/// The traffic of all nodes in a period.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct TrafficHistory {
    pub period: Period,
    /// When the first bar begins, in seconds since 1970.
    pub from: u64,
    /// The length of each bar.
    pub bar_seconds: u64,
    /// The oldest first; the last one is not complete yet.
    pub bars: Vec<TrafficBar>,
    /// The sum of all bars.
    pub total: TrafficBar,
    /// The rejections by the `rule` that the message trace has for them.
    pub rejected_by_reason: BTreeMap<String, u64>,
}

/// The traffic in one span of time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TrafficBar {
    /// Messages that were stored.
    pub received: u64,
    /// Those of them that were marked as doubtful.
    pub marked: u64,
    /// SMTP replies that refused something, except for logins.
    pub rejected: u64,
    /// Recipients that other servers have accepted.
    pub sent: u64,
    /// Recipients that other servers have rejected.
    #[serde(default)]
    pub failed: u64,
    /// Messages that were completely sent by POP3.
    pub fetched: u64,
    /// Messages of which IMAP has sent text, as often as it was asked for.
    #[serde(default)]
    pub fetched_by_imap: u64,
    /// Failed logins of users.
    pub failed_logins: u64,
}
