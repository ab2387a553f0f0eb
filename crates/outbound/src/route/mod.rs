//! Finds the MX hosts or the smarthost of a domain, and the TLS that each of them needs.
//!
//! Read first: [`Router::find`](router::Router::find), which returns the hosts in the order in
//! which they are tried, and the table in `tls_rule.rs`. `deliver/open_attempt.rs` chooses the next
//! MX from that list, and skips the hosts that `host_status.rs` has paused.

pub(crate) mod host;
pub(crate) mod host_rules;
pub(crate) mod host_status;
pub(crate) mod mta_sts;
pub(crate) mod provider;
pub(crate) mod router;
pub(crate) mod servers;
pub(crate) mod tls_rule;
pub(crate) mod web_server;
