//! Warns of missing domains and postmasters, once after the start.
//!
//! This runs in the background: it reads every domain, and on Cassandra it fails while any range of
//! the ring has no quorum, although most mail can be served.

use cassmail_config::Settings;
use cassmail_mail::Domain;
use cassmail_service::{Administration, AdministrationError};
use cassmail_telemetry::{chain, event};
use tokio::task::JoinHandle;

/// Starts the task that logs the warnings, or that the domains could not be read. It only reads, so
/// it can be aborted at any point.
pub(crate) fn start(administration: &Administration, settings: &Settings) -> JoinHandle<()> {
    let administration = administration.clone();
    let default_domain = settings.identity.default_domain.clone();
    tokio::spawn(async move {
        if let Err(error) = check(&administration, default_domain).await {
            let text = "failed to check the domains and their postmasters; the service runs anyway";
            tracing::warn!(event = event::SERVICE_ADVICE, error = %chain(&error), "{text}");
        }
    })
}

async fn check(
    administration: &Administration,
    default_domain: Option<Domain>,
) -> Result<(), AdministrationError> {
    let domains = administration.domains().await?;
    let exists = |name: &Domain| {
        domains
            .iter()
            .any(|entry| entry.name.canonical() == name.canonical())
    };
    if domains.is_empty() {
        let text = "no domains configured, all recipients are rejected; add one: cassmail domain \
                    add NAME, then: cassmail account add ADDRESS";
        tracing::warn!(event = event::SERVICE_ADVICE, "{text}");
    } else if let Some(domain) = default_domain.filter(|name| !exists(name)) {
        let text = "default_domain does not exist, so logins and recipients without a domain fail; \
                    add it, or set another";
        tracing::warn!(event = event::SERVICE_ADVICE, %domain, "{text}");
    }
    let without = administration.domains_without_postmaster().await?;
    if let Some(first) = without.first() {
        let text = "domain without postmaster, its mail for postmaster is rejected; set one: \
                    cassmail domain add NAME --postmaster ACCOUNT";
        let count = without.len();
        tracing::warn!(event = event::SERVICE_ADVICE, domain = %first, domains = count, "{text}");
    }
    Ok(())
}
