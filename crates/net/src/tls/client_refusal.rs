//! Says why a listener has refused the certificate of a client, and what to do.

use std::io;

use cassmail_telemetry::CertificateRefusal as Reason;
use rustls::{CertificateError as Flaw, Error, OtherError};

pub(super) const VERSION_1: &str =
    "the client certificate has version 1; issue it again with extendedKeyUsage = clientAuth";

/// The reason and a text for the log; none if the handshake has failed for another cause.
pub(crate) fn client_refusal(error: &io::Error) -> Option<(Reason, &'static str)> {
    Some(match error.get_ref()?.downcast_ref()? {
        Error::NoCertificatesPresented => (
            Reason::NoneSent,
            "the client sent no certificate; give it one of an authority in client_ca",
        ),
        Error::InvalidCertRevocationList(_)
        | Error::InvalidCertificate(Flaw::UnknownRevocationStatus) => (
            Reason::NoRevocationList,
            "no valid revocation list covers the client certificate; add one to client_crl",
        ),
        Error::InvalidCertificate(flaw) => explain_flaw(flaw),
        _ => return None,
    })
}

fn explain_flaw(flaw: &Flaw) -> (Reason, &'static str) {
    match (flaw, webpki_error(flaw)) {
        (Flaw::UnknownIssuer | Flaw::BadSignature, _) => (
            Reason::UnknownAuthority,
            "no authority in client_ca has signed the client certificate; check its issuer and key",
        ),
        (Flaw::Expired | Flaw::ExpiredContext { .. }, _) => (
            Reason::Expired,
            "the client certificate has expired; issue a new one",
        ),
        (Flaw::NotValidYetContext { .. }, _) => (
            Reason::NotYetValid,
            "the client certificate is not yet valid; check the clocks here and at its issuer",
        ),
        (Flaw::Revoked, _) => (
            Reason::Revoked,
            "the client certificate is revoked; issue a new one if the device may connect",
        ),
        (Flaw::InvalidPurposeContext { .. }, _) | (_, Some(webpki::Error::CaUsedAsEndEntity)) => (
            Reason::NotForClients,
            "the certificate is not for clients; issue one with clientAuth and without CA:TRUE",
        ),
        (_, Some(webpki::Error::UnsupportedCertVersion)) => (Reason::Unsupported, VERSION_1),
        _ => (
            Reason::Unsupported,
            "the client certificate is not supported; issue one with RSA or P-256, with SHA-256, \
             and without unusual critical extensions",
        ),
    }
}

/// The underlying webpki error, if rustls has no variant of its own for it.
pub(super) fn webpki_error(flaw: &Flaw) -> Option<&webpki::Error> {
    match flaw {
        Flaw::Other(OtherError(error)) => error.downcast_ref(),
        _ => None,
    }
}
