//! Says why the handshake with a server failed, in words for administrators. They cannot look into
//! the other server, so the text has what they would ask for there.

use std::io;

use cassmail_wire::TlsFailure;
use rustls::{
    AlertDescription, CertificateError, Error, InvalidMessage, OtherError, PeerIncompatible,
};

use super::advice::days;
use super::key_proof::UnprovedKey;

/// At most this many names of a certificate are mentioned.
const MAX_LISTED_NAMES: usize = 5;

/// Octets of a host name (RFC 1035 2.3.4).
const MAX_HOST_LENGTH: usize = 253;

/// A certificate that was refused, in words for administrators.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
struct CertificateRefusal {
    failure: TlsFailure,
    text: String,
}

/// Gives a handshake error a text for administrators. `server` is the name that was expected.
pub(super) fn explained(error: io::Error, server: &str) -> io::Error {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    let text = match inner {
        Some(refusal @ Error::InvalidCertificate(_)) => {
            let (failure, text) = flaw(refusal, server);
            return io::Error::new(error.kind(), CertificateRefusal { failure, text });
        }
        Some(
            Error::AlertReceived(AlertDescription::ProtocolVersion)
            | Error::PeerIncompatible(
                PeerIncompatible::ServerDoesNotSupportTls12Or13
                | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig,
            ),
        ) => "the server supports neither TLS 1.2 nor 1.3".to_owned(),
        Some(Error::AlertReceived(AlertDescription::HandshakeFailure)) => {
            "the server refuses TLS; it may support only old versions or cipher suites, which \
             cassmail does not offer"
                .to_owned()
        }
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            "the server does not answer with TLS".to_owned()
        }
        None if is_end(error.kind()) => {
            "the server closed the connection during the TLS handshake".to_owned()
        }
        _ => return error,
    };
    io::Error::new(error.kind(), text)
}

/// An error that is about the client certificate of this server.
pub(super) fn about_own_certificate(text: String) -> io::Error {
    let failure = TlsFailure::ClientCertificate;
    io::Error::other(CertificateRefusal { failure, text })
}

/// Whether the server has ended the handshake, and not this client.
pub(super) fn is_ended_by_server(error: &io::Error) -> bool {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    matches!(inner, Some(Error::AlertReceived(_))) || is_end(error.kind())
}

/// What went wrong, by an explained error.
pub fn tls_failure(error: &io::Error) -> TlsFailure {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    inner.map_or(TlsFailure::Handshake, |refusal: &CertificateRefusal| {
        refusal.failure
    })
}

/// Why a certificate is refused, in the same words.
pub(super) fn flaw(error: &Error, server: &str) -> (TlsFailure, String) {
    match error {
        Error::InvalidCertificate(refusal) => {
            (failure_of(refusal), about_certificate(refusal, server))
        }
        other => (TlsFailure::Untrusted, other.to_string()),
    }
}

fn failure_of(refusal: &CertificateError) -> TlsFailure {
    match refusal {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => TlsFailure::Expired,
        CertificateError::NotValidForName
        | CertificateError::NotValidForNameContext { .. }
        | CertificateError::ApplicationVerificationFailure => TlsFailure::OtherCertificate,
        _ => TlsFailure::Untrusted,
    }
}

fn is_end(kind: io::ErrorKind) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    matches!(kind, BrokenPipe | ConnectionReset | UnexpectedEof)
}

fn about_certificate(refusal: &CertificateError, server: &str) -> String {
    match refusal {
        CertificateError::ExpiredContext { time, not_after } => {
            let ago = days(time.as_secs().saturating_sub(not_after.as_secs()));
            format!("the certificate of {server} expired {ago} ago")
        }
        CertificateError::NotValidYetContext { time, not_before } => {
            let wait = days(not_before.as_secs().saturating_sub(time.as_secs()));
            format!(
                "the certificate of {server} becomes valid in {wait}; check the clock of this \
                 machine"
            )
        }
        CertificateError::NotValidForNameContext { presented, .. } => {
            format!(
                "the certificate is not for {server}, but for {}",
                listed(presented)
            )
        }
        // A new certificate with the names of a known one has another signature.
        CertificateError::UnknownIssuer | CertificateError::BadSignature => format!(
            "the certificate of {server} is not from an authority that this machine trusts, or the \
             server does not send the intermediate certificates"
        ),
        CertificateError::ApplicationVerificationFailure => {
            format!("the certificate of {server} has another fingerprint")
        }
        CertificateError::Other(OtherError(error)) if is_of_an_authority(&**error) => format!(
            "the certificate of {server} is that of an authority, as many self-signed ones are"
        ),
        CertificateError::Other(OtherError(error)) if error.is::<UnprovedKey>() => {
            format!("{server} has not proved that it has the key of its certificate: {error}")
        }
        other => format!("the certificate of {server} is not valid: {other}"),
    }
}

/// Whether a server shows the certificate of an authority. `openssl req -x509` creates such ones.
fn is_of_an_authority(error: &(dyn std::error::Error + 'static)) -> bool {
    error.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity)
}

/// The names in a certificate, which `rustls` gives as `DnsName("mx.example")`. The server has
/// chosen them, so they may be many, and any text.
fn listed(presented: &[String]) -> String {
    let names = presented.iter().filter_map(|name| {
        let host = name.strip_prefix("DnsName(");
        let host = host.or_else(|| name.strip_prefix("IpAddress("))?;
        let host = host.strip_suffix(')')?.trim_matches('"');
        let is_plain = host.bytes().all(|byte| byte.is_ascii_graphic());
        (is_plain && host.len() <= MAX_HOST_LENGTH).then_some(host)
    });
    let names: Vec<_> = names.collect();
    match names.get(..MAX_LISTED_NAMES) {
        Some(first) if names.len() > MAX_LISTED_NAMES => {
            let others = names.len().saturating_sub(MAX_LISTED_NAMES);
            format!("{} and {others} others", first.join(", "))
        }
        _ if names.is_empty() => "no name at all".to_owned(),
        _ => names.join(", "),
    }
}
