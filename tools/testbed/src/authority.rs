//! A certificate authority, and devices that connect with its client certificates.

use std::io::{Error, Result};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationList,
    CertificateRevocationListParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyIdMethod, KeyPair, RevokedCertParams, date_time_ymd,
};
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ClientConnection, HandshakeKind, StreamOwned};

use crate::{Wire, set_mode, without_verification};

/// Issues certificates with P-256 keys. The serial number of each is its name.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

/// A client certificate with its key.
pub struct Device {
    /// The certificate and its intermediate certificates, in DER form.
    pub chain: Vec<Vec<u8>>,
    key: KeyPair,
}

/// A TLS client that keeps its session tickets.
pub struct DeviceClient(Arc<ClientConfig>);

fn parameters(name: &str, is_ca: IsCa) -> (CertificateParams, KeyPair) {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.serial_number = Some(name.as_bytes().to_vec().into());
    parameters.is_ca = is_ca;
    (parameters, KeyPair::generate().expect("a key"))
}

impl Authority {
    /// A self-signed authority.
    pub fn root(name: &str) -> Self {
        let (parameters, key) = parameters(name, IsCa::Ca(BasicConstraints::Unconstrained));
        Self(CertifiedIssuer::self_signed(parameters, key).expect("a certificate"))
    }

    /// An authority below this one.
    #[must_use]
    pub fn intermediate(&self, name: &str) -> Self {
        let (parameters, key) = parameters(name, IsCa::Ca(BasicConstraints::Unconstrained));
        Self(CertifiedIssuer::signed_by(parameters, key, &self.0).expect("a certificate"))
    }

    /// The certificate of the authority.
    pub fn pem(&self) -> String {
        self.0.pem()
    }

    /// A valid client certificate.
    pub fn issue(&self, name: &str) -> Device {
        self.issue_with(name, |_| {})
    }

    /// A client certificate with other parameters.
    pub fn issue_with(&self, name: &str, adjust: impl FnOnce(&mut CertificateParams)) -> Device {
        let (mut parameters, key) = parameters(name, IsCa::ExplicitNoCa);
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        adjust(&mut parameters);
        let own = parameters.signed_by(&key, &self.0).expect("a certificate");
        let chain = vec![own.der().to_vec(), self.0.der().to_vec()];
        Device { chain, key }
    }

    /// A current list in PEM form that revokes the certificates with these names.
    pub fn list(&self, names: &[&str]) -> String {
        self.list_until(4000, names).pem().expect("a list")
    }

    /// A revocation list whose next update is due in this year.
    pub fn list_until(&self, year: i32, names: &[&str]) -> CertificateRevocationList {
        let this_update = date_time_ymd(2020.min(year - 1), 1, 1);
        let revoked = names.iter().map(|name| RevokedCertParams {
            serial_number: name.as_bytes().to_vec().into(),
            revocation_time: this_update,
            reason_code: None,
            invalidity_date: None,
        });
        let list = CertificateRevocationListParams {
            this_update,
            next_update: date_time_ymd(year, 1, 1),
            crl_number: 1_u64.into(),
            issuing_distribution_point: None,
            revoked_certs: revoked.collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        list.signed_by(&self.0).expect("a list")
    }
}

impl Device {
    /// Marks the certificate as version 1, which rcgen cannot create. That breaks its signature.
    #[must_use]
    pub fn with_version_1(mut self) -> Self {
        let own = &mut self.chain[0];
        let field = own.windows(5).position(|it| it == [0xa0, 3, 2, 1, 2]);
        own[field.expect("version 3") + 4] = 0;
        self
    }

    /// Writes certificate and key to `NAME.pem` and `NAME.key`, and returns these paths.
    pub fn write(&self, folder: &Path, name: &str) -> [PathBuf; 2] {
        let [chain, key] = ["pem", "key"].map(|ending| folder.join(format!("{name}.{ending}")));
        let text = BASE64_STANDARD.encode(&self.chain[0]);
        let text = format!("-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n");
        std::fs::write(&chain, text).expect("free disk space");
        std::fs::write(&key, self.key.serialize_pem()).expect("free disk space");
        set_mode(&key, 0o600);
        [chain, key]
    }

    /// Writes certificate and key, and returns the settings of a smarthost that name them.
    pub fn configure(&self, folder: &Path, name: &str) -> String {
        let [chain, key] = self.write(folder, name);
        let (chain, key) = (chain.display(), key.display());
        format!("client_certificate = \"{chain}\"\nclient_key = \"{key}\"\n")
    }

    /// A client that shows this certificate, and accepts any server.
    pub fn client(&self) -> DeviceClient {
        let key = any_supported_type(&PrivateKeyDer::Pkcs8(self.key.serialize_der().into()));
        let chain = self.chain.iter().cloned().map(Into::into).collect();
        let key = CertifiedKey::new(chain, key.expect("a supported key"));
        let mut config = without_verification().expect("TLS");
        config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(key));
        DeviceClient(Arc::new(config))
    }
}

impl DeviceClient {
    /// Starts TLS; also returns whether a session was resumed.
    pub fn start_tls(&self, wire: Wire) -> Result<(Wire, bool)> {
        let Wire::Clear(mut stream) = wire else {
            return Err(Error::other("TLS is active already"));
        };
        let name = "localhost".try_into().expect("a host name");
        let mut connection = ClientConnection::new(self.0.clone(), name).map_err(Error::other)?;
        connection.complete_io(&mut stream)?;
        let is_resumed = connection.handshake_kind() == Some(HandshakeKind::Resumed);
        let stream = StreamOwned::new(connection, stream);
        Ok((Wire::Tls(Box::new(stream)), is_resumed))
    }
}
