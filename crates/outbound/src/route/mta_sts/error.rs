//! Why an MTA-STS policy could not be fetched.

use cassmail_dns::LookupError;
use cassmail_wire::HttpsError;

use super::policy::StsPolicyError;
use crate::route::tls_rule::PolicyFault;

/// Why the policy that a domain announces could not be fetched.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FetchError {
    #[error("its web server was not found")]
    Lookup(#[from] LookupError),
    #[error(transparent)]
    Https(#[from] HttpsError),
    #[error("the file is not a plain text")]
    NotText,
    #[error("the policy is malformed")]
    Malformed(#[from] StsPolicyError),
}

impl From<&FetchError> for PolicyFault {
    fn from(error: &FetchError) -> Self {
        match error {
            FetchError::Https(HttpsError::Certificate(_)) => Self::BadCertificate,
            FetchError::Lookup(_) | FetchError::Https(_) => Self::NotFetched,
            FetchError::NotText | FetchError::Malformed(_) => Self::Invalid,
        }
    }
}
