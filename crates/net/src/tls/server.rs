//! TLS on the server's side.

use std::io;
use std::sync::Arc;

use cassmail_wire::TlsParameters;
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs::Ticketer;
use rustls::server::{NoServerSessionStorage, ResolvesServerCert};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::bindings::CertificateRecorder;
use super::certificates::Certificates;
use super::error::TlsError;
use super::provider::server_provider;
use super::{VERSIONS, parameters};

/// TLS for one listener. Sessions are resumed by tickets (RFC 9325 3.4). The library has no
/// compression, no renegotiation and no suites without forward secrecy and AEAD (RFC 9325 3.3, 3.5,
/// 4.1, 4.2, 4.3), and early data is off (RFC 9325 3.10).
#[derive(Clone)]
pub struct TlsService {
    config: Arc<ServerConfig>,
}

impl TlsService {
    /// TLS with these certificates, also after a reload. With `alpn`, a client that offers
    /// protocols (RFC 7301 3.1) has to offer one of these (RFC 7301 3.2, RFC 9325 3.8); one that
    /// offers none is served.
    pub fn new(certificates: &Certificates, alpn: &[&str]) -> Result<Self, TlsError> {
        let mut config = ServerConfig::builder_with_provider(server_provider())
            .with_protocol_versions(VERSIONS)
            .map_err(|source| TlsError::Configure { source })?
            .with_no_client_auth()
            .with_cert_resolver(certificates.resolver());
        config.alpn_protocols = alpn.iter().map(|name| name.as_bytes().to_vec()).collect();
        config.ticketer = Ticketer::new().map_err(|source| TlsError::Configure { source })?;
        // Tickets contain all that is needed; a cache would only cost memory.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        // A mail client returns with one connection, not with two.
        config.send_tls13_tickets = 1;
        Ok(Self {
            config: Arc::new(config),
        })
    }

    /// Performs the handshake of a connection. Each handshake has a resolver of its own, which
    /// records the certificate that was sent; rustls does not tell.
    pub async fn accept<IO>(&self, io: IO) -> io::Result<(TlsStream<IO>, TlsParameters)>
    where
        IO: AsyncRead + AsyncWrite + Unpin,
    {
        let recorder = Arc::new(CertificateRecorder::of(&self.config.cert_resolver));
        let mut config = ServerConfig::clone(&self.config);
        config.cert_resolver = Arc::clone(&recorder) as Arc<dyn ResolvesServerCert>;
        let shaken = TlsAcceptor::from(Arc::new(config)).accept(io).await;
        let stream = shaken.map_err(explained)?;
        let connection = stream.get_ref().1;
        let name = connection.server_name();
        let parameters = parameters(connection, name, recorder.shown(connection))?;
        Ok((stream, parameters))
    }
}

/// Adds advice to the error if client and server have no version or suite in common.
fn explained(error: io::Error) -> io::Error {
    use rustls::PeerIncompatible as Missing;
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    let Some(rustls::Error::PeerIncompatible(missing)) = inner else {
        return error;
    };
    let advice = match missing {
        Missing::NoCipherSuitesInCommon => {
            "the client may support only ECDSA, like Windows up to 8.1: add an ECDSA certificate \
             to tls.additional_certificates"
        }
        Missing::SignatureAlgorithmsExtensionRequired
        | Missing::Tls12NotOffered
        | Missing::Tls12NotOfferedOrEnabled
        | Missing::SupportedVersionsExtensionRequired => {
            "the client may support only TLS 1.1 or older: update it, or add a listener with \
             starttls = false for it on a trusted network"
        }
        _ => return error,
    };
    io::Error::new(error.kind(), format!("{error}; {advice}"))
}
