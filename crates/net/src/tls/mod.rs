//! TLS, with certificates that can be changed at run time.

mod advice;
mod bindings;
mod certificates;
mod client;
mod client_authorities;
mod client_certificate;
mod client_refusal;
mod client_verifier;
mod dane;
mod der;
mod error;
mod handshake_error;
mod issued;
mod key_proof;
mod outline;
mod pem;
mod provider;
mod revocation_list;
mod selection;
mod server;
mod summary;
mod verifier;

use std::io;

use cassmail_wire::{TlsParameters, TlsVersion};
use rustls::pki_types::CertificateDer;
use rustls::version::{TLS12, TLS13};
use rustls::{CipherSuite, ConnectionCommon, ProtocolVersion, SupportedProtocolVersion};

use bindings::bindings;
pub use certificates::{CertificateFiles, Certificates, Expiry};
pub use client::{Authorities, TlsClient, has_system_authorities};
pub use client_authorities::ClientAuthorities;
pub use client_certificate::ClientCertificate;
pub(crate) use client_refusal::client_refusal;
pub use error::TlsError;
pub use handshake_error::tls_failure;
pub use issued::{IssuedCertificate, IssuedError};
pub use revocation_list::RevocationList;
pub use server::TlsService;
pub use summary::CertificateSummary;

/// The versions of TLS in use, the best first (RFC 8996 4 and 5, RFC 9325 3.1).
const VERSIONS: &[&SupportedProtocolVersion] = &[&TLS13, &TLS12];

/// What a finished handshake agreed on. `certificate` is the server's, if it has proved in this
/// handshake that it has the key.
fn parameters<D>(
    connection: &ConnectionCommon<D>,
    server_name: Option<&str>,
    certificate: Option<&CertificateDer<'_>>,
) -> io::Result<TlsParameters> {
    let unfinished = || io::Error::other("the handshake did not finish");
    let version = match connection.protocol_version() {
        Some(ProtocolVersion::TLSv1_2) => TlsVersion::Tls12,
        Some(ProtocolVersion::TLSv1_3) => TlsVersion::Tls13,
        _ => return Err(unfinished()),
    };
    let suite = connection
        .negotiated_cipher_suite()
        .ok_or_else(unfinished)?;
    Ok(TlsParameters {
        version,
        cipher: registered_name(suite.suite()),
        server_name: server_name.map(str::to_owned),
        bindings: bindings(connection, certificate),
        flaw: None,
        is_certificate_requested: false,
    })
}

/// The name in the registry of IANA; `rustls` has names of its own for the suites of TLS 1.3.
fn registered_name(suite: CipherSuite) -> &'static str {
    match suite {
        CipherSuite::TLS13_AES_128_GCM_SHA256 => "TLS_AES_128_GCM_SHA256",
        CipherSuite::TLS13_AES_256_GCM_SHA384 => "TLS_AES_256_GCM_SHA384",
        CipherSuite::TLS13_CHACHA20_POLY1305_SHA256 => "TLS_CHACHA20_POLY1305_SHA256",
        other => other.as_str().unwrap_or("unknown"),
    }
}

#[cfg(test)]
mod tests {
    use rustls::crypto::aws_lc_rs::ALL_CIPHER_SUITES;

    use super::*;

    #[test]
    fn suites_have_the_names_of_the_registry() {
        for suite in ALL_CIPHER_SUITES {
            let name = registered_name(suite.suite());
            assert!(name.starts_with("TLS_"), "{name}");
        }
    }
}
