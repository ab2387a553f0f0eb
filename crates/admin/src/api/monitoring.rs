//! `/healthz`, `/readyz`, `/metrics`: for monitoring.

use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::Response;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::IntoParams;

use super::{Endpoint, Output, Schemas, Verb};

pub const HEALTH: Endpoint<(), (), Report> =
    Endpoint::for_every_login(Verb::Get, "/healthz").summary("Shows whether the process works.");

pub const READINESS: Endpoint<(), Query<ReadinessQuery>, Report> =
    Endpoint::for_every_login(Verb::Get, "/readyz")
        .summary("Shows whether the server can accept and deliver mail.");

pub const METRICS: Endpoint<(), (), Report> =
    Endpoint::get("/metrics", Scope::ServiceRead).summary("Returns the metrics.");

/// What counts as ready. Other parameters are ignored: some load balancers add their own.
#[derive(Debug, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReadinessQuery {
    /// A full store is ready, too: users can still fetch and remove their mail.
    pub allow_full: Option<bool>,
}

/// A text for monitoring, which has a status of its own.
#[derive(Debug)]
pub struct Report(pub Response);

impl Output for Report {
    fn respond(self, _: StatusCode) -> Response {
        self.0
    }

    fn schema(_: &mut Schemas) -> Option<(&'static str, Value)> {
        Some(("text/plain", json!({ "type": "string" })))
    }
}
