//! What the API asks of the process that it runs in. The binary implements it.

use std::future::Future;
use std::path::Path;
use std::pin::Pin;

use cassmail_store::Store;
use cassmail_telemetry::Metrics;

use crate::api::nodes::{CertificateInfo, NodeInfo, ReloadResult};
use crate::api::store::{ClusterInfo, FormatInfo, MaintenanceReport, ScrubInfo};

/// The state of the process, except for its store.
pub trait ServerControl: Send + Sync {
    /// The certificates in use. The first one is for clients that name no host.
    fn certificates(&self) -> Vec<CertificateInfo>;

    /// Reloads the configuration and the certificates, as SIGHUP does; returns what changed.
    fn reload(&self) -> ControlFuture<'_, ReloadResult>;
}

/// Maintenance that depends on the kind of store.
pub trait StoreControl: Send + Sync {
    /// Copies everything that is durable now into a new folder.
    fn backup(&self, folder: &Path) -> MaintenanceFuture<'_>;

    /// Opens a backup for reading. The caller closes it.
    fn open_backup(&self, folder: &Path) -> ControlFuture<'_, Box<dyn Store>>;

    /// Reads everything and verifies it.
    fn check(&self) -> MaintenanceFuture<'_>;

    /// The kind of the store.
    fn kind(&self) -> &'static str;

    /// The counts of a store on a cluster.
    fn cluster(&self) -> Option<ClusterInfo>;

    /// The format of a store in a folder.
    fn format(&self) -> Option<FormatInfo>;

    /// The state of the last scrub, if there was one.
    fn last_scrub(&self) -> ControlFuture<'_, Option<ScrubInfo>>;

    /// The cassmail nodes on this store.
    fn nodes(&self) -> ControlFuture<'_, Vec<NodeInfo>>;

    /// Adds the counts of the store to the metrics, before they are shown.
    fn count(&self, metrics: &Metrics);
}

/// A request in progress; returns an answer, or the reason why there is none.
pub type ControlFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, String>> + Send + 'a>>;

/// Maintenance in progress; returns a report, or the reason why it was not done.
pub type MaintenanceFuture<'a> = ControlFuture<'a, MaintenanceReport>;
