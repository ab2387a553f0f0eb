//! TLS on the client's side.

use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use cassmail_wire::{CertificateCheck, ServerIdentity, TlsParameters};
use parking_lot::RwLock;
use rustls::client::Resumption;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::time_provider::TimeProvider;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::client_certificate::{CertificateOffer, ClientCertificate};
use super::dane::PublishedCertificates;
use super::error::TlsError;
use super::handshake_error::{explained, flaw, is_ended_by_server};
use super::provider::client_provider;
use super::verifier::{AnyCertificate, KnownCertificates, ObservedCertificate, OneCertificate};
use super::{VERSIONS, parameters};
use crate::clock::ProcessClock;

/// The authorities that may confirm the names of servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Authorities {
    /// The authorities that the operating system trusts, or those at the places in the environment
    /// variables `SSL_CERT_FILE` and `SSL_CERT_DIR`.
    System,
    /// The authorities in this file, in PEM form, besides those of the system. A server's own
    /// certificate can be there, too.
    File(PathBuf),
    /// None at all: only the certificate with this fingerprint (SHA-256) is accepted, whatever its
    /// names and dates are.
    Fingerprint([u8; 32]),
}

/// TLS for connections to other servers. Clones share the authorities, so a reload holds for all.
///
/// Sessions are not resumed: a connection carries many messages, and each handshake verifies the
/// certificate as of today.
#[derive(Clone)]
pub struct TlsClient(Arc<Configurations>);

struct Configurations {
    clock: ProcessClock,
    /// For servers whose certificate does not matter.
    unverified: Arc<ClientConfig>,
    /// None if there are no authorities.
    verified: ArcSwapOption<Verified>,
    client_certificates: RwLock<Vec<Arc<ArcSwapOption<ClientCertificate>>>>,
}

/// TLS with servers that have to prove their names.
struct Verified {
    verifier: Arc<dyn ServerCertVerifier>,
    configuration: Arc<ClientConfig>,
}

impl TlsClient {
    /// TLS with these authorities.
    ///
    /// Blocks while it reads files.
    pub fn new(authorities: &Authorities, clock: &ProcessClock) -> Result<Self, TlsError> {
        let unverified = configuration(Arc::new(AnyCertificate), clock)?;
        let client = Self(Arc::new(Configurations {
            clock: clock.clone(),
            unverified,
            verified: ArcSwapOption::empty(),
            client_certificates: RwLock::default(),
        }));
        client.load(authorities)?;
        Ok(client)
    }

    /// Uses these authorities from the next handshake on. After an error, the old ones stay in use.
    ///
    /// Blocks while it reads files.
    pub fn load(&self, authorities: &Authorities) -> Result<(), TlsError> {
        self.load_with(authorities, system_authorities)
    }

    fn load_with(
        &self,
        authorities: &Authorities,
        system: impl FnOnce() -> RootCertStore,
    ) -> Result<(), TlsError> {
        let verifier: Option<Arc<dyn ServerCertVerifier>> = match authorities {
            Authorities::Fingerprint(digest) => Some(Arc::new(OneCertificate::new(*digest))),
            _ => match KnownCertificates::load(authorities, system())? {
                Some(known) => Some(Arc::new(known)),
                None => None,
            },
        };
        let verified = match verifier {
            Some(verifier) => Some(Arc::new(Verified {
                configuration: configuration(Arc::clone(&verifier), &self.0.clock)?,
                verifier,
            })),
            None => None,
        };
        self.0.verified.store(verified);
        Ok(())
    }

    /// Shows a certificate, also after it was replaced, to each server whose [`ServerIdentity`]
    /// names its file.
    pub fn add_client_certificate(&self, certificate: Arc<ArcSwapOption<ClientCertificate>>) {
        self.0.client_certificates.write().push(certificate);
    }

    /// Why a server cannot get the client certificate that is configured for it; none if it can.
    pub(crate) fn certificate_problem(&self, server: &ServerIdentity) -> Option<String> {
        server.client_certificate.as_ref()?;
        match self.certificate_for(server) {
            Some(certificate) => certificate.validity_problem(self.0.clock.wall_micros()),
            None => Some("the client certificate is not usable; see cassmail status".to_owned()),
        }
    }

    /// The client certificate for a server. One that need not prove its name gets none.
    pub(crate) fn certificate_for(
        &self,
        server: &ServerIdentity,
    ) -> Option<Arc<ClientCertificate>> {
        let file = server.client_certificate.as_ref()?;
        let all = self.0.client_certificates.read();
        let mut current = all.iter().filter_map(|one| one.load_full());
        current.find(|one| one.file == *file && is_verified(server))
    }

    /// Whether it would accept this chain from a server with this name, at a time in seconds since
    /// 1970.
    pub(super) fn accepts(&self, chain: &[CertificateDer<'_>], name: &str, at: u64) -> bool {
        let (Some(verified), Some((own, others)), Ok(name)) = (
            self.0.verified.load_full(),
            chain.split_first(),
            ServerName::try_from(name),
        ) else {
            return false;
        };
        let at = UnixTime::since_unix_epoch(Duration::from_secs(at));
        let verifier = &verified.verifier;
        verifier
            .verify_server_cert(own, others, &name, &[], at)
            .is_ok()
    }

    /// Performs the handshake of a connection. The text of an error is made for administrators.
    pub async fn connect<IO>(
        &self,
        io: IO,
        server: &ServerIdentity,
    ) -> io::Result<(TlsStream<IO>, TlsParameters)>
    where
        IO: AsyncRead + AsyncWrite + Unpin,
    {
        let is_verified = is_verified(server);
        let verified = self.0.verified.load_full();
        // Without authorities, nothing is wrong with a certificate.
        let observed = match (&server.certificate, &verified) {
            (CertificateCheck::Observed, Some(strict)) => {
                Some(Arc::new(ObservedCertificate::new(strict.verifier.clone())))
            }
            _ => None,
        };
        let mut configuration = match &server.certificate {
            CertificateCheck::None => Arc::clone(&self.0.unverified),
            CertificateCheck::Observed => match &observed {
                Some(observed) => {
                    configuration(observed.clone(), &self.0.clock).map_err(io::Error::other)?
                }
                None => Arc::clone(&self.0.unverified),
            },
            CertificateCheck::Authorities => {
                let verified = verified.ok_or_else(no_authorities)?;
                Arc::clone(&verified.configuration)
            }
            CertificateCheck::Records { records, names } => {
                let verifier = PublishedCertificates::new(Arc::clone(records), names);
                configuration(Arc::new(verifier), &self.0.clock).map_err(io::Error::other)?
            }
        };
        let offer = self.certificate_for(server).map(CertificateOffer::new);
        if let Some(offer) = &offer {
            Arc::make_mut(&mut configuration).client_auth_cert_resolver = offer.clone();
        }
        let name = requested_name(server)?;
        let is_told = matches!(name, ServerName::DnsName(_));
        let shaken = TlsConnector::from(configuration).connect(name, io).await;
        let requested = offer.filter(|offer| offer.is_requested());
        let stream = shaken.map_err(|error| match &requested {
            Some(offer) if is_ended_by_server(&error) => offer.certificate.refused(Some(&error)),
            _ => explained(error, &server.name),
        })?;
        let connection = stream.get_ref().1;
        // Without verification the server has not proved that it has the key of its certificate.
        // An attacker could show that of the real server, and pass on a login that is bound to it.
        let shown = connection.peer_certificates().filter(|_| is_verified);
        let certificate = shown.and_then(<[_]>::first);
        let told = is_told.then_some(server.name.as_str());
        let mut parameters = parameters(connection, told, certificate)?;
        parameters.is_certificate_requested = requested.is_some();
        let refusal = observed.and_then(|observed| observed.refusal());
        parameters.flaw = refusal.map(|error| flaw(&error, &server.name));
        Ok((stream, parameters))
    }
}

/// Whether the operating system trusts any authority. Blocks while it reads files.
pub fn has_system_authorities() -> bool {
    !system_authorities().is_empty()
}

fn system_authorities() -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
}

/// Whether a server gets no mail if its certificate is not the right one.
fn is_verified(server: &ServerIdentity) -> bool {
    !matches!(
        server.certificate,
        CertificateCheck::None | CertificateCheck::Observed
    )
}

fn configuration(
    verifier: Arc<dyn ServerCertVerifier>,
    clock: &ProcessClock,
) -> Result<Arc<ClientConfig>, TlsError> {
    let time = Arc::new(WallClock(clock.clone()));
    let mut configuration = ClientConfig::builder_with_details(client_provider(), time)
        .with_protocol_versions(VERSIONS)
        .map_err(|source| TlsError::Configure { source })?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth();
    configuration.resumption = Resumption::disabled();
    Ok(Arc::new(configuration))
}

/// The name that is sent to the server (RFC 6066 3). If its certificate does not matter, a name
/// that cannot be sent is no reason to send mail in clear.
fn requested_name(server: &ServerIdentity) -> io::Result<ServerName<'static>> {
    let name = server.name.strip_suffix('.').unwrap_or(&server.name);
    match ServerName::try_from(name.to_owned()) {
        Ok(name) => Ok(name),
        // Addresses are not sent.
        Err(_) if !is_verified(server) => Ok(Ipv4Addr::UNSPECIFIED.into()),
        Err(_) => Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            format!("'{name}' is not a valid host name, so no certificate can be for it"),
        )),
    }
}

fn no_authorities() -> io::Error {
    io::Error::other(
        "certificates cannot be verified, since this machine trusts no authorities; install the \
         package ca-certificates",
    )
}

/// Tells `rustls` the time of day.
#[derive(Debug)]
struct WallClock(ProcessClock);

impl TimeProvider for WallClock {
    fn current_time(&self) -> Option<UnixTime> {
        let since_1970 = Duration::from_micros(self.0.wall_micros());
        Some(UnixTime::since_unix_epoch(since_1970))
    }
}

#[cfg(test)]
mod tests {
    use cassmail_wire::TlsFailure;
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};

    use super::*;
    use crate::tls::{Certificates, TlsService};

    /// A certificate for `mx.example` with its key, both in PEM form.
    struct Own {
        certificate: String,
        key: String,
    }

    fn own(adjust: impl FnOnce(&mut CertificateParams)) -> Own {
        let mut parameters = CertificateParams::new(vec!["mx.example".into()]).unwrap();
        adjust(&mut parameters);
        let key = KeyPair::generate().unwrap();
        Own {
            certificate: parameters.self_signed(&key).unwrap().pem(),
            key: key.serialize_pem(),
        }
    }

    fn service(own: &Own) -> TlsService {
        let (certificate, key) = (own.certificate.as_bytes(), own.key.as_bytes());
        TlsService::new(&Certificates::from_pem(certificate, key).unwrap(), &[]).unwrap()
    }

    /// A client that trusts this certificate, on a day in September 2001.
    fn client(trusted: &Own) -> TlsClient {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("authorities.pem");
        std::fs::write(&file, &trusted.certificate).unwrap();
        let (clock, _) = ProcessClock::manual();
        TlsClient::new(&Authorities::File(file), &clock).unwrap()
    }

    fn identity(name: &str, certificate: CertificateCheck) -> ServerIdentity {
        ServerIdentity {
            name: name.to_owned(),
            certificate,
            client_certificate: None,
        }
    }

    const VERIFIED: CertificateCheck = CertificateCheck::Authorities;

    /// A client that accepts only this certificate.
    fn client_of_one(own: &Own) -> TlsClient {
        use rustls::pki_types::CertificateDer;
        use rustls::pki_types::pem::PemObject as _;
        let der = CertificateDer::from_pem_slice(own.certificate.as_bytes()).unwrap();
        let digest = <sha2::Sha256 as sha2::Digest>::digest(&der);
        let authorities = Authorities::Fingerprint(digest.into());
        TlsClient::new(&authorities, &ProcessClock::manual().0).unwrap()
    }

    /// Administrators move mail from servers whose certificate has expired long ago.
    #[tokio::test]
    async fn a_certificate_with_the_right_fingerprint_is_accepted_whatever_it_says() {
        let expired = own(|own| own.not_after = date_time_ymd(2001, 9, 1));
        let client = client_of_one(&expired);
        let server = identity("other.example", VERIFIED);
        let (_, connected) = shake(&service(&expired), &client, &server).await;
        connected.unwrap();
        let text = error(&own(|_| {}), &client, "mx.example").await;
        assert_eq!(
            text,
            "the certificate of mx.example has another fingerprint"
        );
    }

    /// The results of both sides.
    async fn shake(
        service: &TlsService,
        client: &TlsClient,
        server: &ServerIdentity,
    ) -> (io::Result<TlsParameters>, io::Result<TlsParameters>) {
        let (near, far) = duplex(16 * 1024);
        let (accepted, connected) = tokio::join!(service.accept(far), client.connect(near, server));
        (
            accepted.map(|(_, parameters)| parameters),
            connected.map(|(_, parameters)| parameters),
        )
    }

    async fn error(own: &Own, client: &TlsClient, name: &str) -> String {
        let server = identity(name, VERIFIED);
        let (_, connected) = shake(&service(own), client, &server).await;
        connected.unwrap_err().to_string()
    }

    /// RFC 5929 4.1, RFC 9266 2.
    #[tokio::test]
    async fn both_sides_agree_on_parameters_and_bindings() {
        let own = own(|_| {});
        let server = identity("mx.example", VERIFIED);
        let (accepted, connected) = shake(&service(&own), &client(&own), &server).await;
        let connected = connected.unwrap();
        assert_eq!(accepted.unwrap(), connected);
        assert_eq!(connected.server_name.as_deref(), Some("mx.example"));
        assert!(connected.bindings.exporter.is_some());
        assert!(connected.bindings.server_end_point.is_some());
    }

    #[tokio::test]
    async fn certificates_that_are_refused_are_explained() {
        let sound = own(|_| {});
        let client_of = client(&sound);
        assert_eq!(
            error(&sound, &client_of, "other.example").await,
            "the certificate is not for other.example, but for mx.example"
        );
        let stranger = own(|_| {});
        let text = error(&stranger, &client_of, "mx.example").await;
        assert!(
            text.contains("not from an authority that this machine trusts"),
            "{text}"
        );
        let expired = own(|own| own.not_after = date_time_ymd(2001, 9, 1));
        assert_eq!(
            error(&expired, &client(&expired), "mx.example").await,
            "the certificate of mx.example expired 8 days ago"
        );
        let early = own(|own| own.not_before = date_time_ymd(2001, 9, 12));
        assert_eq!(
            error(&early, &client(&early), "mx.example").await,
            "the certificate of mx.example becomes valid in 2 days; check the clock of this machine"
        );
        let nameless = own(|own| own.subject_alt_names.clear());
        assert_eq!(
            error(&nameless, &client(&nameless), "mx.example").await,
            "the certificate is not for mx.example, but for no name at all"
        );
        let text = error(&sound, &client_of, "no host").await;
        assert!(
            text.contains("'no host' is not a valid host name"),
            "{text}"
        );
    }

    #[tokio::test]
    async fn an_observed_certificate_is_accepted_and_its_flaw_is_known() {
        let sound = own(|_| {});
        let expired = own(|own| own.not_after = date_time_ymd(2001, 9, 1));
        let observed = |name| identity(name, CertificateCheck::Observed);
        for (own, name, expected) in [
            (&sound, "mx.example", None),
            (&sound, "other.example", Some(TlsFailure::OtherCertificate)),
            (&expired, "mx.example", Some(TlsFailure::Expired)),
        ] {
            let shaken = shake(&service(own), &client(own), &observed(name)).await;
            let connected = shaken.1.unwrap();
            assert_eq!(connected.flaw.map(|(failure, _)| failure), expected);
            assert_eq!(connected.bindings.server_end_point, None);
        }
        let stranger = client(&own(|_| {}));
        let (_, connected) = shake(&service(&sound), &stranger, &observed("mx.example")).await;
        let (failure, text) = connected.unwrap().flaw.unwrap();
        assert_eq!(failure, TlsFailure::Untrusted);
        assert!(text.contains("not from an authority"), "{text}");
    }

    #[tokio::test]
    async fn without_verification_every_certificate_is_accepted_and_no_login_is_bound_to_it() {
        let trusted = client(&own(|_| {}));
        let expired = own(|own| own.not_after = date_time_ymd(2001, 9, 1));
        for name in ["mx.example", "other.example", "no host"] {
            let server = identity(name, CertificateCheck::None);
            let (accepted, connected) = shake(&service(&expired), &trusted, &server).await;
            let (accepted, connected) = (accepted.unwrap(), connected.unwrap());
            assert_eq!(accepted.bindings.exporter, connected.bindings.exporter);
            assert_eq!(connected.bindings.server_end_point, None);
        }
    }

    /// `openssl req -x509` creates such certificates.
    #[tokio::test]
    async fn a_listed_certificate_is_accepted_even_if_it_is_that_of_an_authority() {
        let authority = |own: &mut CertificateParams| {
            own.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        };
        let listed = own(authority);
        let server = identity("mx.example", VERIFIED);
        let (_, connected) = shake(&service(&listed), &client(&listed), &server).await;
        connected.unwrap();
        assert_eq!(
            error(&listed, &client(&listed), "other.example").await,
            "the certificate is not for other.example, but for mx.example"
        );
        assert_eq!(
            error(&listed, &client(&own(|_| {})), "mx.example").await,
            "the certificate of mx.example is that of an authority, as many self-signed ones are"
        );
        let expired = own(|own| {
            authority(own);
            own.not_after = date_time_ymd(2001, 9, 1);
        });
        let text = error(&expired, &client(&expired), "mx.example").await;
        assert!(text.contains("expired 8 days ago"), "{text}");
    }

    /// The error when a server answers like this.
    async fn answered(answer: &[u8]) -> String {
        let (near, mut far): (DuplexStream, _) = duplex(16 * 1024);
        let answering = async {
            far.read_buf(&mut Vec::new()).await.unwrap();
            far.write_all(answer).await.unwrap();
            drop(far);
        };
        let (client, server) = (client(&own(|_| {})), identity("mx.example", VERIFIED));
        let (connected, ()) = tokio::join!(client.connect(near, &server), answering);
        connected.map(drop).unwrap_err().to_string()
    }

    #[tokio::test]
    async fn servers_without_a_common_version_or_without_tls_are_explained() {
        let alert = |description| [21, 3, 1, 0, 2, 2, description];
        let (handshake_failure, protocol_version) = (alert(40), alert(70));
        for (answer, text) in [
            (&protocol_version[..], "supports neither TLS 1.2 nor 1.3"),
            (&handshake_failure, "may support only old versions"),
            (b"220 mx.example ESMTP\r\n", "does not answer with TLS"),
            (b"", "closed the connection during the TLS handshake"),
        ] {
            let error = answered(answer).await;
            assert!(error.contains(text), "{error}");
        }
    }

    #[tokio::test]
    async fn other_authorities_are_used_from_the_next_handshake_on() {
        let (one, other) = (own(|_| {}), own(|_| {}));
        let client = client(&one);
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("authorities.pem");
        let missing = client.load(&Authorities::File(file.clone())).unwrap_err();
        assert!(missing.to_string().contains("does not exist"), "{missing}");
        let server = identity("mx.example", VERIFIED);
        shake(&service(&one), &client, &server).await.1.unwrap();
        std::fs::write(&file, &other.certificate).unwrap();
        client.load(&Authorities::File(file)).unwrap();
        shake(&service(&other), &client, &server).await.1.unwrap();
        assert!(shake(&service(&one), &client, &server).await.1.is_err());
    }

    /// A private authority for one smarthost must not end MTA-STS for all other domains.
    #[tokio::test]
    async fn the_authorities_of_a_file_are_added_to_those_of_the_system() {
        use rustls::pki_types::CertificateDer;
        use rustls::pki_types::pem::PemObject as _;
        let (private, public) = (own(|_| {}), own(|_| {}));
        let mut system = RootCertStore::empty();
        let trusted = CertificateDer::from_pem_slice(public.certificate.as_bytes());
        system.add(trusted.unwrap()).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, &private.certificate).unwrap();
        let client = client(&private);
        let authorities = Authorities::File(file.path().to_owned());
        client.load_with(&authorities, || system).unwrap();
        let server = identity("mx.example", VERIFIED);
        for own in [private, public] {
            shake(&service(&own), &client, &server).await.1.unwrap();
        }
    }

    /// Whatever the system trusts, it is not this certificate.
    #[tokio::test]
    async fn the_authorities_of_the_system_can_be_loaded() {
        let (clock, _) = ProcessClock::manual();
        let client = TlsClient::new(&Authorities::System, &clock).unwrap();
        let text = error(&own(|_| {}), &client, "mx.example").await;
        assert!(text.contains("authorit"), "{text}");
    }
}
