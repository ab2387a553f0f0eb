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
    /// In lower case; some begin with `*.`.
    pub(super) names: Vec<String>,
    pub(super) is_self_signed: bool,
    /// In seconds since 1970; it ends at zero if it cannot be read.
    validity: Range<u64>,
}

impl NamedCertificate {
    pub(super) fn new(key: CertifiedKey) -> Self {
        let outline = key.cert.first().and_then(|own| Outline::of(own));
        Self {
            names: names_in(&key),
            is_self_signed: outline.as_ref().is_some_and(Outline::is_self_signed),
            validity: outline.map_or(0..0, |own| own.not_before..own.not_after),
            key: Arc::new(key),
        }
    }

    pub(super) fn expiry(&self) -> Expiry {
        Expiry(Some(self.validity.end).filter(|end| *end > 0))
    }

    /// Whether clients that trust its issuer accept it for this name at this time.
    pub(super) fn is_valid_for(&self, name: &str, now: u64) -> bool {
        self.fits(name).is_some() && !self.is_self_signed && self.validity.contains(&now)
    }

    pub(super) fn is_rsa(&self) -> bool {
        self.key.key.algorithm() == SignatureAlgorithm::RSA
    }

    fn is_known(&self, schemes: &[SignatureScheme]) -> bool {
        self.key.key.choose_scheme(schemes).is_some()
    }

    /// Whether it has this name, and how exactly.
    pub(super) fn fits(&self, name: &str) -> Option<Fit> {
        let is = |wanted: &str| self.names.iter().any(|own| own == wanted);
        if is(name) {
            return Some(Fit::Exactly);
        }
        // A wildcard stands for one label (RFC 9525 6.3).
        let (_, parent) = name.split_once('.')?;
        is(&format!("*.{parent}")).then_some(Fit::AsWildcard)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fit {
    Exactly,
    AsWildcard,
}

/// The names in the certificate (RFC 5280 4.2.1.6). One that cannot be read has none, and can still
/// be the first.
fn names_in(key: &CertifiedKey) -> Vec<String> {
    let Some(Ok(certificate)) = key.cert.first().map(EndEntityCert::try_from) else {
        return Vec::new();
    };
    let names = certificate.valid_dns_names();
    names.map(str::to_ascii_lowercase).collect()
}

/// The certificates that were issued while the server runs. Each is preferred for its name.
#[derive(Default)]
pub(super) struct Issued {
    pub(super) by_name: BTreeMap<String, NamedCertificate>,
    /// The name whose certificate is for clients that ask for none that the server has. None if no
    /// certificates are ordered.
    pub(super) hostname: Option<String>,
}

/// What decides about a client's certificate.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    /// The name that it asks for, in lower case.
    pub(super) name: Option<&'a str>,
    /// The signatures that it can verify; none stands for all. A client of TLS 1.2 may know RSA
    /// only, so one name can have certificates of both kinds.
    pub(super) schemes: Option<&'a [SignatureScheme]>,
    /// The time, in seconds since 1970.
    pub(super) now: u64,
}

impl Issued {
    pub(super) fn of_hostname(&self) -> Option<&NamedCertificate> {
        self.by_name.get(self.hostname.as_ref()?)
    }

    /// The certificate that the client is most likely to accept (RFC 6066 3, RFC 9325 3.7). One for
    /// another name is better than none: most mail servers do not check it.
    pub(super) fn choose<'a>(
        &'a self,
        configured: &'a [NamedCertificate],
        request: Request<'_>,
    ) -> Option<&'a NamedCertificate> {
        let is_served = |name: &&str| {
            self.by_name.contains_key(*name)
                || configured.iter().any(|one| one.fits(name).is_some())
        };
        let default = self.of_hostname().or(configured.first())?;
        let name = request
            .name
            .filter(is_served)
            .or(default.names.first().map(String::as_str));
        let issued = name.and_then(|name| self.by_name.get(name));
        // Of equal ones, this is the first.
        issued.into_iter().chain(configured).min_by_key(|one| {
            let fit = name.and_then(|name| one.fits(name));
            let flaws = fit.map(|fit| {
                (
                    one.is_self_signed,
                    !one.validity.contains(&request.now),
                    fit,
                )
            });
            (
                request.schemes.is_some_and(|known| !one.is_known(known)),
                fit.is_none(),
                flaws,
            )
        })
    }

    /// Whether clients get other certificates for all names of a configured one.
    pub(super) fn replaces(&self, one: &NamedCertificate, configured: &[NamedCertificate]) -> bool {
        let has_better = |name: &String| {
            let is_better =
                |other: &NamedCertificate| !other.is_self_signed && other.fits(name).is_some();
            self.by_name.contains_key(name)
                || (one.is_self_signed && configured.iter().any(is_better))
        };
        let is_for_old_clients = configured
            .iter()
            .skip(1)
            .any(|other| std::ptr::eq(one, other))
            && one.is_rsa();
        !is_for_old_clients && !one.names.is_empty() && one.names.iter().all(has_better)
    }
}
