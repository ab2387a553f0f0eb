//! Decides whether a new server serves IMAP.

use cassmail_config::Listener;
use cassmail_net::PortUse;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::paths::INSTALLED_CONFIGURATION;
use cassmail_server::print;

use super::cassandra::Cluster;
use super::machine;

/// The default listeners, with those for IMAP if the server is to serve it. A server that joins
/// others does as they do.
pub(super) fn default_listeners(cluster: Option<&Cluster>) -> Outcome<Vec<Listener>> {
    if cluster.is_some_and(|cluster| cluster.is_joined() && !cluster.serves_imap) {
        remark_off("no other server is known to serve it");
        return listeners(false);
    }
    listeners(true)
}

/// Leaves IMAP out if another program has one of its ports: the rest works without it.
pub(super) fn drop_if_occupied(listeners: &mut Vec<Listener>) {
    let for_imap = listeners.iter().filter(|listener| listener.role.is_imap());
    let ports = machine::ports(&Vec::from_iter(for_imap.cloned()));
    let is_used = |port: &u16| PortUse::of(*port) != PortUse::Free;
    if let Some(port) = ports.into_iter().find(is_used) {
        remark_off(&format!("port {port} is in use"));
        listeners.retain(|listener| !listener.role.is_imap());
    }
}

pub(super) fn is_among(listeners: &[Listener]) -> bool {
    listeners.iter().any(|listener| listener.role.is_imap())
}

pub(super) fn listeners(with_imap: bool) -> Outcome<Vec<Listener>> {
    let text = format!("imap.enabled = {with_imap}");
    let loaded = cassmail_config::load(Some(("setup", &text)), []).map_err(Failure::software)?;
    Ok(loaded.settings.listeners)
}

fn remark_off(reason: &str) {
    print::remark(format!(
        "IMAP: off, since {reason}; to turn it on, set imap.enabled in {INSTALLED_CONFIGURATION}"
    ));
}
