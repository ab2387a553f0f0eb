//! Loads and reloads the server's certificates: the configured ones, and those that are
//! issued while it runs.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::RwLock;
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::UnixTime;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{Error, InconsistentKeys};

use super::advice::advice;
use super::client::TlsClient;
use super::error::TlsError;
use super::issued::IssuedCertificate;
use super::pem::{CHAIN, KEY, Origin, parse_chain, parse_key};
use super::selection::{Issued, NamedCertificate, Request};

/// The files of a certificate and its key, in PEM form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFiles {
    /// The certificate, followed by its intermediate certificates.
    pub chain: PathBuf,
    /// The certificate's private key.
    pub key: PathBuf,
}

/// The certificates in use; the first is for clients that ask for no name. Clones share them, so
/// all listeners see a reload at once; open connections keep what they agreed on.
#[derive(Debug, Clone)]
pub struct Certificates {
    store: Arc<CertificateStore>,
}

/// When a certificate expires, in seconds since 1970; none if that could not be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expiry(pub Option<u64>);

impl Expiry {
    /// Whether it has expired at this time, in microseconds since 1970.
    pub fn is_over(self, wall_micros: u64) -> bool {
        self.0.is_some_and(|end| end < wall_micros / 1_000_000)
    }

    /// Whole days until it expires, zero after that; none if that could not be read.
    pub fn days_left(self, wall_micros: u64) -> Option<u64> {
        const DAY: u64 = 24 * 60 * 60;
        let end = self.0?;
        Some(end.saturating_sub(wall_micros / 1_000_000) / DAY)
    }
}

impl Certificates {
    /// Reads certificates from files, which [`Certificates::reload`] reads again. The first is for
    /// clients that ask for no name, or for a name that no certificate has.
    ///
    /// # Errors
    /// The first certificate that cannot be used.
    pub fn from_files(
        first: &CertificateFiles,
        others: &[CertificateFiles],
    ) -> Result<Self, TlsError> {
        let files: Vec<_> = std::iter::once(first).chain(others).cloned().collect();
        let set = read_set(&files)?;
        Ok(Self::new(set, files))
    }

    /// Takes a certificate in PEM form, for those that are generated at start.
    pub fn from_pem(chain: &[u8], key: &[u8]) -> Result<Self, TlsError> {
        let origin = Path::new("(made at start)");
        let key = certified_key((origin, chain), (origin, key))?;
        Ok(Self::new(vec![NamedCertificate::new(key)], Vec::new()))
    }

    fn new(set: Vec<NamedCertificate>, files: Vec<CertificateFiles>) -> Self {
        Self {
            store: Arc::new(CertificateStore {
                in_use: ArcSwap::from_pointee(set),
                files: ArcSwap::from_pointee(files),
                issued: RwLock::default(),
            }),
        }
    }

    /// Reads the files again and uses their certificates from the next handshake on. After an
    /// error, all the old certificates stay in use. Certificates without a file stay as they are.
    ///
    /// Blocks while it reads files.
    ///
    /// # Errors
    /// The first certificate that cannot be used.
    pub fn reload(&self) -> Result<(), TlsError> {
        let files = self.store.files.load_full();
        self.put(files)
    }

    /// Uses other files from the next handshake on; else like [`Certificates::reload`].
    ///
    /// # Errors
    /// The first certificate that cannot be used.
    pub fn replace(
        &self,
        first: &CertificateFiles,
        others: &[CertificateFiles],
    ) -> Result<(), TlsError> {
        let files = std::iter::once(first).chain(others).cloned().collect();
        self.put(Arc::new(files))
    }

    fn put(&self, files: Arc<Vec<CertificateFiles>>) -> Result<(), TlsError> {
        if !files.is_empty() {
            self.store.in_use.store(Arc::new(read_set(&files)?));
            self.store.files.store(files);
        }
        Ok(())
    }

    /// Names the host for which a certificate is ordered. That is for clients that ask for no known
    /// name, too.
    pub fn set_hostname(&self, hostname: &str) {
        self.store.issued.write().hostname = Some(hostname.to_ascii_lowercase());
    }

    /// Uses a certificate for its name from the next handshake on, in place of any other.
    pub fn add_issued(&self, issued: IssuedCertificate) {
        let by_name = &mut self.store.issued.write().by_name;
        by_name.insert(issued.name, issued.certificate);
    }

    /// No longer uses the certificate that was issued for a name.
    pub fn remove_issued(&self, name: &str) {
        self.store.issued.write().by_name.remove(name);
    }

    /// The configured certificates that no issued ones have replaced, then the issued ones.
    fn in_use(&self) -> Vec<NamedCertificate> {
        let (configured, issued) = (self.store.in_use.load(), self.store.issued.read());
        let shown = configured
            .iter()
            .filter(|one| !issued.replaces(one, &configured));
        shown.chain(issued.by_name.values()).cloned().collect()
    }

    /// When the certificates in use expire, in their order. Expired ones stay in use: most mail
    /// servers do not check, and no TLS would be worse. They are worth a warning.
    ///
    /// Of the issued ones it has only that of the hostname: others expire when their names move.
    pub fn expiries(&self) -> Vec<Expiry> {
        let (configured, issued) = (self.store.in_use.load(), self.store.issued.read());
        let shown = configured
            .iter()
            .filter(|one| !issued.replaces(one, &configured));
        let watched = shown.chain(issued.of_hostname());
        watched.map(NamedCertificate::expiry).collect()
    }

    /// The names and expiry times of the certificates in use, in their order.
    pub fn described(&self) -> Vec<(Vec<String>, Expiry)> {
        let described = |one: &NamedCertificate| (one.names.clone(), one.expiry());
        self.in_use().iter().map(described).collect()
    }

    /// The first name of each certificate in use that is self-signed.
    pub fn self_signed(&self) -> Vec<String> {
        // A placeholder from before the first order may have a former hostname.
        let configured = self.store.in_use.load();
        let placeholder = self
            .store
            .issued
            .read()
            .of_hostname()
            .and(configured.first());
        let is_placeholder = |one: &NamedCertificate| {
            placeholder.is_some_and(|first| Arc::ptr_eq(&one.key, &first.key))
        };
        let own = self
            .in_use()
            .into_iter()
            .filter(|one| one.is_self_signed && !is_placeholder(one));
        own.map(|one| one.names.into_iter().next().unwrap_or_default())
            .collect()
    }

    /// Whether a client that asks for this name gets a certificate that is not self-signed, and
    /// that `client` would accept at this time.
    pub fn has_valid(&self, name: &str, wall_micros: u64, client: &TlsClient) -> bool {
        let (name, now) = (&name.to_ascii_lowercase(), wall_micros / 1_000_000);
        let (configured, issued) = (self.store.in_use.load(), self.store.issued.read());
        let chosen = issued.choose(
            &configured,
            Request {
                name: Some(name),
                schemes: None,
                now,
            },
        );
        chosen.is_some_and(|one| {
            one.is_valid_for(name, now) && client.accepts(&one.key.cert, name, now)
        })
    }

    /// Whether a configured certificate has this name in lower case, is valid at this time, and is
    /// not self-signed. An additional one with an RSA key does not count: it is for old clients.
    pub fn has_valid_configured(&self, name: &str, wall_micros: u64) -> bool {
        let configured = self.store.in_use.load();
        configured.iter().enumerate().any(|(number, one)| {
            (number == 0 || !one.is_rsa()) && one.is_valid_for(name, wall_micros / 1_000_000)
        })
    }

    /// Reasons why clients refuse the configured certificates, or will soon. `hostname` is the name
    /// that they connect to; the first certificate should have it.
    pub fn advice(&self, hostname: &str, wall_micros: u64) -> Vec<String> {
        let (configured, issued) = (self.store.in_use.load(), self.store.issued.read());
        let of = |(number, certificate): (usize, &NamedCertificate)| {
            let hostname = (number == 0 && issued.hostname.is_none()).then_some(hostname);
            let wanted = hostname.filter(|name| certificate.fits(name).is_none());
            advice(
                &certificate.key.cert,
                &certificate.names,
                wanted,
                wall_micros / 1_000_000,
            )
        };
        let numbered = configured.iter().enumerate();
        let in_use = numbered.filter(|(_, one)| !issued.replaces(one, &configured));
        in_use.flat_map(of).collect()
    }

    pub(super) fn resolver(&self) -> Arc<dyn ResolvesServerCert> {
        Arc::clone(&self.store) as Arc<dyn ResolvesServerCert>
    }
}

struct CertificateStore {
    /// At least one; the first is for clients that ask for none of their names.
    in_use: ArcSwap<Vec<NamedCertificate>>,
    files: ArcSwap<Vec<CertificateFiles>>,
    issued: RwLock<Issued>,
}

impl ResolvesServerCert for CertificateStore {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let name = hello.server_name().map(str::to_ascii_lowercase);
        let request = Request {
            name: name.as_deref(),
            schemes: Some(hello.signature_schemes()),
            now: UnixTime::now().as_secs(),
        };
        let (configured, issued) = (self.in_use.load(), self.issued.read());
        Some(Arc::clone(&issued.choose(&configured, request)?.key))
    }
}

impl fmt::Debug for CertificateStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CertificateStore")
            .field("files", &self.files)
            .finish_non_exhaustive()
    }
}

fn read_set(files: &[CertificateFiles]) -> Result<Vec<NamedCertificate>, TlsError> {
    let read = |files| read_files(files).map(NamedCertificate::new);
    files.iter().map(read).collect()
}

/// Reads a file that should contain `what`.
pub(super) fn read(what: &'static str, path: &Path) -> Result<Vec<u8>, TlsError> {
    std::fs::read(path).map_err(|source| TlsError::Read {
        what,
        path: path.to_owned(),
        source,
    })
}

pub(super) fn read_files(files: &CertificateFiles) -> Result<CertifiedKey, TlsError> {
    let chain = read(CHAIN, &files.chain)?;
    let key = read(KEY, &files.key)?;
    certified_key((&files.chain, &chain), (&files.key, &key))
}

pub(super) fn certified_key(chain: Origin<'_>, key: Origin<'_>) -> Result<CertifiedKey, TlsError> {
    let certificates = parse_chain(chain)?;
    let private = parse_key(key)?;
    let path = || key.0.to_owned();
    let signer = any_supported_type(&private).map_err(|source| {
        let path = path();
        TlsError::Unusable { path, source }
    })?;
    let certified = CertifiedKey::new(certificates, signer);
    match certified.keys_match() {
        Ok(()) | Err(Error::InconsistentKeys(InconsistentKeys::Unknown)) => Ok(certified),
        Err(Error::InconsistentKeys(_)) => Err(TlsError::Mismatch {
            key: path(),
            chain: chain.0.to_owned(),
        }),
        Err(source) => Err(TlsError::Strange {
            path: chain.0.to_owned(),
            source,
        }),
    }
}

#[cfg(test)]
mod tests {
    use rustls::SignatureScheme;

    use super::*;

    struct Pem {
        chain: String,
        key: String,
    }

    fn pem(name: &str) -> Pem {
        let made = rcgen::generate_simple_self_signed(vec![name.into()]).unwrap();
        Pem {
            chain: made.cert.pem(),
            key: made.signing_key.serialize_pem(),
        }
    }

    fn failure(chain: &str, key: &str) -> String {
        let folder = tempfile::tempdir().unwrap();
        let files = CertificateFiles {
            chain: folder.path().join("chain.pem"),
            key: folder.path().join("key.pem"),
        };
        std::fs::write(&files.chain, chain).unwrap();
        std::fs::write(&files.key, key).unwrap();
        Certificates::from_files(&files, &[])
            .unwrap_err()
            .to_string()
    }

    #[test]
    fn errors_name_the_file_and_what_was_expected() {
        let (one, other) = (pem("one.example"), pem("other.example"));
        let error = failure("", &one.key);
        assert!(error.contains("chain.pem"), "{error}");
        assert!(error.contains("-----BEGIN CERTIFICATE-----"), "{error}");
        let error = failure(&one.chain, "");
        assert!(error.contains("key.pem"), "{error}");
        assert!(error.contains("-----BEGIN PRIVATE KEY-----"), "{error}");
        let error = failure(&one.chain, &other.key);
        assert!(error.contains("does not belong"), "{error}");
        let cut = &one.chain[..one.chain.len() - 40];
        let error = failure(cut, &one.key);
        assert!(error.contains("damaged"), "{error}");
    }

    #[test]
    fn an_issued_certificate_is_for_its_name_and_that_of_the_hostname_for_unknown_ones() {
        let own = pem("other.example");
        let certificates =
            Certificates::from_pem(own.chain.as_bytes(), own.key.as_bytes()).unwrap();
        certificates.set_hostname("MX.example");
        let issue = |name, made: Pem| {
            IssuedCertificate::read(name, made.chain.as_bytes(), made.key.as_bytes())
        };
        assert!(issue("mx.example", pem("evil.example")).is_err());
        for name in ["mx.example", "pop.example"] {
            certificates.add_issued(issue(name, pem(name)).unwrap());
        }
        let chosen = |name| {
            let issued = certificates.store.issued.read();
            let configured = certificates.store.in_use.load();
            let chosen = issued.choose(
                &configured,
                Request {
                    name,
                    schemes: None,
                    now: 0,
                },
            );
            chosen.map(|one| one.names.concat())
        };
        assert_eq!(chosen(Some("pop.example")).unwrap(), "pop.example");
        assert_eq!(chosen(Some("other.example")).unwrap(), "other.example");
        assert_eq!(chosen(None).unwrap(), "mx.example");
        assert_eq!(certificates.described().len(), 3);
        certificates.remove_issued("pop.example");
        assert_eq!(chosen(Some("pop.example")).unwrap(), "mx.example");
        // A configured one whose names all have an issued one is no longer in use.
        certificates.add_issued(issue("other.example", own).unwrap());
        assert_eq!(certificates.described().len(), 2);
    }

    #[test]
    fn a_missing_file_is_named() {
        let files = CertificateFiles {
            chain: "/nowhere/chain.pem".into(),
            key: "/nowhere/key.pem".into(),
        };
        let error = Certificates::from_files(&files, &[])
            .unwrap_err()
            .to_string();
        assert!(error.contains("/nowhere/chain.pem"), "{error}");
        assert!(error.contains("does not exist"), "{error}");
    }

    #[test]
    fn a_failed_reload_keeps_what_was_in_use() {
        let folder = tempfile::tempdir().unwrap();
        let files = CertificateFiles {
            chain: folder.path().join("chain.pem"),
            key: folder.path().join("key.pem"),
        };
        let pem = pem("mx.example");
        std::fs::write(&files.chain, &pem.chain).unwrap();
        std::fs::write(&files.key, &pem.key).unwrap();
        let certificates = Certificates::from_files(&files, &[]).unwrap();
        std::fs::write(&files.key, "gone").unwrap();
        assert!(certificates.reload().is_err());
        assert!(certificates.expiries()[0].0.is_some());
    }

    #[test]
    fn an_expired_certificate_is_used_and_known_as_expired() {
        let mut parameters = rcgen::CertificateParams::new(vec!["mx.example".into()]).unwrap();
        parameters.not_after = rcgen::date_time_ymd(2001, 1, 1);
        let key = rcgen::KeyPair::generate().unwrap();
        let chain = parameters.self_signed(&key).unwrap().pem();
        let key = key.serialize_pem();
        let certificates = Certificates::from_pem(chain.as_bytes(), key.as_bytes()).unwrap();
        let [expiry] = certificates.expiries()[..] else {
            panic!("one certificate");
        };
        assert!(expiry.is_over(1_700_000_000_000_000));
        assert!(!expiry.is_over(900_000_000_000_000));
        // The certificate expires at 978 307 200.
        assert_eq!(expiry.days_left(978_134_400_000_000), Some(2));
        assert_eq!(expiry.days_left(978_134_401_000_000), Some(1));
        assert_eq!(expiry.days_left(1_700_000_000_000_000), Some(0));
    }

    fn certificate(
        names: &[&str],
        algorithm: &'static rcgen::SignatureAlgorithm,
    ) -> NamedCertificate {
        let names = names.iter().map(|name| (*name).to_owned());
        let parameters = rcgen::CertificateParams::new(names.collect::<Vec<_>>()).unwrap();
        let key = rcgen::KeyPair::generate_for(algorithm).unwrap();
        let chain = parameters.self_signed(&key).unwrap().pem();
        let origin = Path::new("test");
        let key = key.serialize_pem();
        NamedCertificate::new(
            certified_key((origin, chain.as_bytes()), (origin, key.as_bytes())).unwrap(),
        )
    }

    const P256: &[SignatureScheme] = &[SignatureScheme::ECDSA_NISTP256_SHA256];
    const ED25519: &[SignatureScheme] = &[SignatureScheme::ED25519];

    /// The index of the certificate that is chosen.
    fn chosen(set: &[NamedCertificate], name: Option<&str>, schemes: &[SignatureScheme]) -> usize {
        let (name, schemes) = (name.map(str::to_ascii_lowercase), Some(schemes));
        let request = Request {
            name: name.as_deref(),
            schemes,
            now: UnixTime::now().as_secs(),
        };
        let key = Issued::default().choose(set, request).unwrap().key.clone();
        let is_it = |certificate: &NamedCertificate| Arc::ptr_eq(&certificate.key, &key);
        set.iter().position(is_it).unwrap()
    }

    /// RFC 6066 3, RFC 9325 3.7.
    #[test]
    fn a_name_gets_the_certificate_that_has_it() {
        let p256 = &rcgen::PKCS_ECDSA_P256_SHA256;
        let set = [
            certificate(&["mx.first.example"], p256),
            certificate(&["*.other.example", "other.example"], p256),
            certificate(&["mail.other.example"], p256),
        ];
        for (name, wanted) in [
            (None, 0),
            (Some("mx.first.example"), 0),
            (Some("unknown.example"), 0),
            (Some("other.example"), 1),
            (Some("mx.other.example"), 1),
            (Some("MX.Other.Example"), 1),
            (Some("mail.other.example"), 2),
            (Some("deep.mx.other.example"), 0),
            (Some("example"), 0),
        ] {
            assert_eq!(chosen(&set, name, P256), wanted, "{name:?}");
        }
    }

    #[test]
    fn a_client_gets_a_key_that_it_can_verify() {
        let set = [
            certificate(&["mx.example"], &rcgen::PKCS_ECDSA_P256_SHA256),
            certificate(&["mx.example"], &rcgen::PKCS_ED25519),
        ];
        assert_eq!(chosen(&set, Some("mx.example"), P256), 0);
        assert_eq!(chosen(&set, Some("mx.example"), ED25519), 1);
        assert_eq!(chosen(&set, None, ED25519), 1);
        assert_eq!(chosen(&set, Some("other.example"), ED25519), 1);
        assert_eq!(chosen(&set, None, &[]), 0, "it fails with the first");
    }

    #[test]
    fn one_bad_certificate_refuses_the_whole_set() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str| {
            let pem = pem(name);
            let files = CertificateFiles {
                chain: folder.path().join(format!("{name}.pem")),
                key: folder.path().join(format!("{name}.key")),
            };
            std::fs::write(&files.chain, &pem.chain).unwrap();
            std::fs::write(&files.key, &pem.key).unwrap();
            files
        };
        let [one, two] = ["one.example", "two.example"].map(write);
        let certificates = Certificates::from_files(&one, &[]).unwrap();
        std::fs::write(&two.key, "damaged").unwrap();
        let error = certificates.replace(&one, std::slice::from_ref(&two));
        assert!(error.unwrap_err().to_string().contains("two.example.key"));
        assert_eq!(certificates.expiries().len(), 1);
        let two = write("two.example");
        certificates.replace(&one, &[two]).unwrap();
        assert_eq!(certificates.expiries().len(), 2);
        certificates.reload().unwrap();
        assert_eq!(certificates.expiries().len(), 2);
    }
}
