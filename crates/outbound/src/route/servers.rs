//! The digests by which the scheduler knows providers and their hosts.

use sha2::{Digest as _, Sha256};

/// The servers of a destination, as digests that the scheduler compares.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Servers {
    /// The operator of the servers. Connection limits and pauses apply to each provider.
    pub(crate) provider: u64,
    /// The hosts. Destinations with the same ones share connections.
    pub(crate) hosts: u64,
    /// Whether the servers are a smarthost. Only that gets the recipients of several domains in one
    /// transaction: MX hosts may have rules for each domain, as Google's do.
    pub(crate) is_smarthost: bool,
}

impl Servers {
    /// Until its route is known, a destination is a provider of its own.
    pub(crate) fn unknown(destination: u64) -> Self {
        Self {
            provider: destination,
            hosts: destination,
            is_smarthost: false,
        }
    }
}

/// Identifies a provider by its name.
pub(crate) fn provider_key(name: &str) -> u64 {
    digest("provider", &[name])
}

pub(super) fn digest(kind: &str, parts: &[impl AsRef<str>]) -> u64 {
    let mut hash = Sha256::new();
    let parts = parts.iter().map(AsRef::as_ref);
    for part in std::iter::once(kind).chain(parts) {
        hash.update(part.as_bytes());
        hash.update([0]);
    }
    let hash = hash.finalize();
    let first = hash.iter().take(8);
    first.fold(0, |digest, &octet| (digest << 8) | u64::from(octet))
}
