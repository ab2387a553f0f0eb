//! A certificate that an authority has issued for one name while the server runs.

use std::path::Path;

use super::certificates::certified_key;
use super::client::TlsClient;
use super::error::TlsError;
use super::outline::{self, Outline};
use super::selection::NamedCertificate;

/// A certificate that fits its key and has the name for which it was ordered.
#[derive(Debug)]
pub struct IssuedCertificate {
    pub(super) name: String,
    pub(super) certificate: NamedCertificate,
    /// When it becomes valid, in seconds since 1970.
    pub not_before: u64,
    /// When it expires, in seconds since 1970.
    pub not_after: u64,
    /// Its serial number, as it is encoded.
    pub serial: Vec<u8>,
    /// The identifier of its issuer's key, if it has one.
    pub issuer_key_id: Option<Vec<u8>>,
}

/// Why an issued certificate cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum IssuedError {
    /// Chain or key are damaged, or do not belong together.
    #[error("failed to {0}")]
    Tls(TlsError),
    /// It is for other names.
    #[error("it does not have the name")]
    OtherName,
    /// Its validity cannot be read.
    #[error("its dates cannot be read")]
    NoDates,
}

impl IssuedCertificate {
    /// Reads chain and key in PEM form. `name` is in lower case.
    pub fn read(name: &str, chain: &[u8], key: &[u8]) -> Result<Self, IssuedError> {
        let origin = Path::new("(ordered)");
        let key = certified_key((origin, chain), (origin, key)).map_err(IssuedError::Tls)?;
        let mut certificate = NamedCertificate::new(key);
        if !certificate.names.iter().any(|own| own == name) {
            return Err(IssuedError::OtherName);
        }
        certificate.names = vec![name.to_owned()];
        let own = certificate.key.cert.first().ok_or(IssuedError::NoDates)?;
        let outline = Outline::of(own).ok_or(IssuedError::NoDates)?;
        Ok(Self {
            name: name.to_owned(),
            not_before: outline.not_before,
            not_after: outline.not_after,
            serial: outline::serial(own).unwrap_or_default().to_vec(),
            issuer_key_id: outline::issuer_key_id(own).map(<[u8]>::to_vec),
            certificate,
        })
    }

    /// Whether `client` trusts its authority, whatever the clock says.
    pub fn is_trusted_by(&self, client: &TlsClient) -> bool {
        let midway = self.not_before.midpoint(self.not_after);
        client.accepts(&self.certificate.key.cert, &self.name, midway)
    }
}
