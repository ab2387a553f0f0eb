//! Chooses the certificate that a client gets.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use rustls::sign::CertifiedKey;
use rustls::{SignatureAlgorithm, SignatureScheme};
use webpki::EndEntityCert;

use super::certificates::Expiry;
use super::outline::Outline;

/// A certificate with its key and its names.
#[derive(Debug, Clone)]
pub(super) struct NamedCertificate {
    pub(super) key: Arc<CertifiedKey>,
    /// The DNS names in lower case; wildcards begin with `*.`.
    pub(super) names: Vec<String>,
    pub(super) is_self_signed: bool,
    /// The validity period in seconds since 1970; `0..0` if the certificate cannot be parsed.
    validity: Range<u64>,
}

impl NamedCertificate {
    pub(super) fn new(key: CertifiedKey) -> Self {
        let outline = key.cert.first().and_then(|leaf| Outline::of(leaf));
        Self {
            names: names_in(&key),
            is_self_signed: outline.as_ref().is_some_and(Outline::is_self_signed),
            validity: outline.map_or(0..0, |leaf| leaf.not_before..leaf.not_after),
            key: Arc::new(key),
        }
    }

    pub(super) fn expiry(&self) -> Expiry {
        Expiry(Some(self.validity.end).filter(|end| *end > 0))
    }

    /// Whether clients that trust the issuer accept the certificate for this name at this time.
    pub(super) fn is_valid_for(&self, name: &str, now: u64) -> bool {
        self.fits(name).is_some() && !self.is_self_signed && self.validity.contains(&now)
    }

    pub(super) fn is_rsa(&self) -> bool {
        self.key.key.algorithm() == SignatureAlgorithm::RSA
    }

    fn supports_any(&self, schemes: &[SignatureScheme]) -> bool {
        self.key.key.choose_scheme(schemes).is_some()
    }

    /// How the certificate matches a name; `None` if it does not.
    pub(super) fn fits(&self, name: &str) -> Option<Fit> {
        let has_name = |wanted: &str| self.names.iter().any(|candidate| candidate == wanted);
        if has_name(name) {
            return Some(Fit::Exactly);
        }

        // A wildcard stands for one label (RFC 9525 6.3).
        let (_, parent) = name.split_once('.')?;
        has_name(&format!("*.{parent}")).then_some(Fit::AsWildcard)
    }
}

/// How a certificate matches a name. The better match sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fit {
    Exactly,
    AsWildcard,
}

/// The DNS names in a certificate (RFC 5280 4.2.1.6). A certificate that cannot be parsed has no
/// names, but can still be the default.
fn names_in(key: &CertifiedKey) -> Vec<String> {
    let Some(Ok(certificate)) = key.cert.first().map(EndEntityCert::try_from) else {
        return Vec::new();
    };
    certificate
        .valid_dns_names()
        .map(str::to_ascii_lowercase)
        .collect()
}

/// The certificates that were issued while the server runs. Each is preferred for its name.
#[derive(Default)]
pub(super) struct Issued {
    pub(super) by_name: BTreeMap<String, NamedCertificate>,
    /// The name of the default certificate, for clients that request no name or an unknown one.
    /// `None` if no certificates are ordered.
    pub(super) hostname: Option<String>,
}

/// The facts of a handshake by which the server's certificate is chosen.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    /// The name that the client requests (SNI), in lower case.
    pub(super) name: Option<&'a str>,
    /// The signature schemes that the client can verify; `None` stands for all. A TLS 1.2 client
    /// may support only RSA, so a name can have an RSA certificate besides another kind.
    pub(super) schemes: Option<&'a [SignatureScheme]>,
    /// The time, in seconds since 1970.
    pub(super) now: u64,
}

impl Issued {
    pub(super) fn of_hostname(&self) -> Option<&NamedCertificate> {
        self.by_name.get(self.hostname.as_ref()?)
    }

    /// The certificate that the client is most likely to accept (RFC 6066 3, RFC 9325 3.7). A
    /// certificate for another name is better than none: most mail servers do not check the name.
    pub(super) fn choose<'a>(
        &'a self,
        configured: &'a [NamedCertificate],
        request: Request<'_>,
    ) -> Option<&'a NamedCertificate> {
        let is_served = |name: &&str| {
            self.by_name.contains_key(*name)
                || configured
                    .iter()
                    .any(|certificate| certificate.fits(name).is_some())
        };
        let default = self.of_hostname().or(configured.first())?;
        let name = request
            .name
            .filter(is_served)
            .or(default.names.first().map(String::as_str));
        let issued = name.and_then(|name| self.by_name.get(name));

        // The lowest rank wins, and `false` sorts first. In a tie, the earlier certificate wins.
        let rank = |certificate: &&NamedCertificate| {
            let is_unsupported = request
                .schemes
                .is_some_and(|schemes| !certificate.supports_any(schemes));
            let is_out_of_date = !certificate.validity.contains(&request.now);
            let fit = name.and_then(|name| certificate.fits(name));
            let flaws = fit.map(|fit| (certificate.is_self_signed, is_out_of_date, fit));
            (is_unsupported, fit.is_none(), flaws)
        };
        issued.into_iter().chain(configured).min_by_key(rank)
    }

    /// Whether clients get other certificates for all names of a configured certificate.
    pub(super) fn replaces(
        &self,
        certificate: &NamedCertificate,
        configured: &[NamedCertificate],
    ) -> bool {
        let has_better = |name: &String| {
            let is_better =
                |other: &NamedCertificate| !other.is_self_signed && other.fits(name).is_some();
            self.by_name.contains_key(name)
                || (certificate.is_self_signed && configured.iter().any(is_better))
        };
        let is_for_old_clients = configured
            .iter()
            .skip(1)
            .any(|other| std::ptr::eq(certificate, other))
            && certificate.is_rsa();

        !is_for_old_clients
            && !certificate.names.is_empty()
            && certificate.names.iter().all(has_better)
    }
}
