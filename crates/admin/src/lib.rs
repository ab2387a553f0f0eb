//! The admin API (HTTP with JSON), the web pages for administrators, and health and metrics.
//!
//! Three routers: [`monitoring_routes`] has `/healthz`, `/readyz` and `/metrics`, can change
//! nothing, and may be served on a TCP port. [`administration`] has those and `/v1/...`, without a
//! login: it is only served on a Unix socket in a folder that belongs to its owner alone.
//! [`remote_administration`] is the same for people and programs over TCP, with a login. It also
//! has the web pages (`pages`), which are clients of the API like all others.
//!
//! [`public_routes`] is a router of its own, for everybody: it has none of these routes.
//!
//! Read first: [`api::accounts`]. Each call is declared once in [`api`], with its types and
//! permissions; `server` has its handler, and `access` the gate that every request passes.
//!
//! The command line is a client of this API ([`Client`]): over the socket of the running service,
//! or, if no service runs, of the same router in its own process. So both behave the same.
//!
//! Errors are problem details (RFC 9457).
//!
//! This crate does not contain stores or protocols. Decisions about mail and accounts are made in
//! `cassmail-service`. Here, `status` decides what is a problem and who is told, and [`import`]
//! what a line of a table becomes.

mod access;
#[expect(
    missing_docs,
    reason = "each call has a summary, and a field a comment if its name does not say all"
)]
pub mod api;
mod client;
mod control;
pub mod import;
mod lagging;
mod listen;
mod monitoring;
mod pages;
mod problem;
mod public;
mod serve;
mod server;
mod status;
mod traffic;

pub use access::{HealthAccess, LoginAuthenticator, LoginPeer, LoginRefusal, RemoteAccess};
pub use api::nodes::{CertificateInfo, NodeInfo, NodeState, OrderInfo, ReloadResult};
pub use api::store::{ClusterInfo, FormatInfo, MaintenanceReport, ScrubInfo};
pub use client::{Client, ClientError, Succession, Successor, Uploads};
pub use control::{
    CassandraCondition, ControlFuture, IncompleteReplicas, Machine, MaintenanceFuture,
    ServerControl, StoreControl, Topology, UnsafeOption,
};
pub use lagging::with_cut_warning;
pub use listen::{
    Admission, ByteStream, Handshake, HttpListener, NoTls, Tls, Transport, serve_http,
};
pub use monitoring::{Monitoring, monitoring_routes};
pub use pages::users::UserPageOptions;
pub use pages::{FirstSteps, Pages};
pub use problem::{Kind as ProblemKind, Problem};
pub use public::{
    Challenges, ClientPort, ClientSettings, PortSecurity, PublicPort, PublicSite, public_routes,
};
pub use serve::{ServeError, bind_socket, serve_monitoring, serve_socket};
pub use server::{AdminServices, administration, description, remote_administration, user_page};
pub use status::node_reports::is_imap_served;
pub use status::{StatusState, StatusWorker};
pub use traffic::Traffic;
