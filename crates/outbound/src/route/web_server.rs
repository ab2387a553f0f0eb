//! Finds the web servers of other domains, for MTA-STS policies and TLS reports.

use std::net::SocketAddr;

use cassmail_dns::{LookupError, Resolver};
use cassmail_mail::Domain;

const HTTPS_PORT: u16 = 443;

/// The addresses of a web server at port 443, as far as cassmail may connect to them.
pub(crate) async fn web_addresses(
    resolver: &dyn Resolver,
    host: &Domain,
) -> Result<Vec<SocketAddr>, LookupError> {
    let addresses = resolver.allowed_addresses(host).await.result?.into_iter();
    Ok(addresses
        .map(|address| SocketAddr::new(address, HTTPS_PORT))
        .collect())
}
