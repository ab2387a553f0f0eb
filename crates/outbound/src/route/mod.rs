//! Finds the mail hosts (MX) or the smarthost of a domain, and the TLS that they need.

pub(crate) mod host_rules;
pub(crate) mod host_status;
pub(crate) mod mta_sts;
pub(crate) mod provider;
pub(crate) mod router;
pub(crate) mod smarthost_login;
pub(crate) mod tls_rule;
pub(crate) mod web_server;
