//! Why a TLS report was not sent.

use cassmail_dns::LookupError;
use cassmail_store::StoreError;
use cassmail_wire::HttpsError;

/// Why a TLS report was not sent.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReportError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the DNS does not answer")]
    Lookup(#[from] LookupError),
    #[error(transparent)]
    Https(#[from] HttpsError),
    #[error("the file could not be compressed")]
    Compress(#[from] std::io::Error),
    #[error("reports by mail need a sender, and this server does not serve the domain of its name")]
    NoSubmitter,
    #[error("the domain of this server has published no DKIM key; see cassmail domain records")]
    Unsigned,
    #[error("mail to other servers is deferred until all nodes are upgraded")]
    Upgrading,
}
