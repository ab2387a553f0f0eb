//! Health, readiness and metrics, for monitoring.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::extract::{Query, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use cassmail_store::{Health, Store};
use cassmail_telemetry::Metrics;

use crate::api::monitoring::ReadinessQuery;
use crate::{StatusState, StoreControl, Traffic};

/// The sources of health and metrics.
#[derive(Clone)]
pub struct Monitoring {
    /// The store whose health is reported.
    pub store: Arc<dyn Store>,
    /// The metrics of this process.
    pub metrics: Arc<Metrics>,
    /// Knows the counts of the store's back-end.
    pub store_control: Arc<dyn StoreControl>,
    /// Whether an administrator has drained this node.
    pub drained: Arc<AtomicBool>,
    /// The traffic of the last hour.
    pub traffic: Arc<Traffic>,
    /// What the background work for the status has found.
    pub status: Arc<StatusState>,
}

/// `/healthz`: the process runs. `/readyz`: it can accept and deliver mail. `/metrics`: the
/// metrics.
pub fn monitoring_routes(monitoring: Monitoring) -> Router {
    let report = |of: fn(&Monitoring) -> Response| {
        get(async move |State(monitoring): State<Monitoring>| of(&monitoring))
    };
    let ready = async |State(monitoring): State<Monitoring>,
                       Query(query): Query<ReadinessQuery>| {
        readiness(&monitoring, &query)
    };
    Router::new()
        .route("/healthz", report(health))
        .route("/readyz", get(ready))
        .route("/metrics", report(metrics))
        .with_state(monitoring)
}

pub(crate) fn health(monitoring: &Monitoring) -> Response {
    match monitoring.store.health() {
        Health::Poisoned(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
        _ => (StatusCode::OK, "ok\n".to_owned()),
    }
    .into_response()
}

/// By default not ready with a full store, so that a load balancer sends mail elsewhere; ready if
/// degraded.
pub(crate) fn readiness(monitoring: &Monitoring, query: &ReadinessQuery) -> Response {
    let (status, text) = match monitoring.store.health() {
        _ if monitoring.drained.load(Ordering::Relaxed) => (
            StatusCode::SERVICE_UNAVAILABLE,
            "drained by an administrator".to_owned(),
        ),
        Health::Healthy => (StatusCode::OK, "ready".to_owned()),
        Health::Degraded(how) => (StatusCode::OK, format!("ready, degraded: {how}")),
        Health::Full if query.allow_full == Some(true) => {
            (StatusCode::OK, "ready, but not for new messages".to_owned())
        }
        Health::Full => (
            StatusCode::SERVICE_UNAVAILABLE,
            "not enough disk space for new messages".to_owned(),
        ),
        Health::Unreachable(why) | Health::Poisoned(why) => (StatusCode::SERVICE_UNAVAILABLE, why),
    };
    (status, format!("{text}\n")).into_response()
}

pub(crate) fn metrics(monitoring: &Monitoring) -> Response {
    let health = monitoring.store.health();
    let metrics = &monitoring.metrics;
    metrics.store_full(health == Health::Full);
    metrics.store_degraded(matches!(health, Health::Degraded(_)));
    metrics.store_unreachable(matches!(health, Health::Unreachable(_)));
    monitoring.store_control.count(metrics);

    if let Some(topology) = monitoring.store_control.topology() {
        let gauge = |count: usize| count.try_into().unwrap_or(i64::MAX);
        metrics
            .store_failing_nodes
            .set(gauge(topology.failing_nodes().len()));
        metrics
            .store_incomplete_data_centers
            .set(gauge(topology.incomplete.len()));
    }

    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    ([(header::CONTENT_TYPE, kind)], metrics.encode()).into_response()
}
