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

/// A CA that issues certificates with P-256 keys. Their common name is also their serial number.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

/// A client certificate with its key.
pub struct Device {
    /// The certificate and the certificates of its issuers, in DER form.
    pub chain: Vec<Vec<u8>>,
    key: KeyPair,
}

/// A TLS client that keeps its session tickets.
pub struct DeviceClient(Arc<ClientConfig>);

fn parameters_and_key(name: &str, is_ca: IsCa) -> (CertificateParams, KeyPair) {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.serial_number = Some(name.as_bytes().to_vec().into());
    parameters.is_ca = is_ca;
    (parameters, KeyPair::generate().expect("a key"))
}

impl Authority {
    /// A self-signed root CA.
    pub fn root(name: &str) -> Self {
        let (parameters, key) = parameters_and_key(name, IsCa::Ca(BasicConstraints::Unconstrained));
        Self(CertifiedIssuer::self_signed(parameters, key).expect("a certificate"))
    }

    /// An intermediate CA, signed by this CA.
    #[must_use]
    pub fn intermediate(&self, name: &str) -> Self {
        let (parameters, key) = parameters_and_key(name, IsCa::Ca(BasicConstraints::Unconstrained));
        Self(CertifiedIssuer::signed_by(parameters, key, &self.0).expect("a certificate"))
    }

    /// The CA's certificate in PEM form.
    pub fn pem(&self) -> String {
        self.0.pem()
    }

    /// A valid client certificate.
    pub fn issue(&self, name: &str) -> Device {
        self.issue_with(name, |_| {})
    }

    /// A client certificate whose parameters `adjust` changes before it is signed.
    pub fn issue_with(&self, name: &str, adjust: impl FnOnce(&mut CertificateParams)) -> Device {
        let (mut parameters, key) = parameters_and_key(name, IsCa::ExplicitNoCa);
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        adjust(&mut parameters);

        let certificate = parameters.signed_by(&key, &self.0).expect("a certificate");
        let chain = vec![certificate.der().to_vec(), self.0.der().to_vec()];
        Device { chain, key }
    }

    /// A current CRL in PEM form that revokes the certificates with these names.
    pub fn list(&self, names: &[&str]) -> String {
        self.list_until(4000, names).pem().expect("a list")
    }

    /// A CRL that revokes the certificates with these names. Its next update is due in `year`.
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
        /// The version field in DER form. Its last byte counts from 0 (RFC 5280 4.1).
        const VERSION_3: [u8; 5] = [0xa0, 3, 2, 1, 2];

        let certificate = &mut self.chain[0];
        let offset = certificate
            .windows(VERSION_3.len())
            .position(|bytes| bytes == VERSION_3)
            .expect("version 3");
        certificate[offset + VERSION_3.len() - 1] = 0;
        self
    }

    /// Writes certificate and key to `NAME.pem` and `NAME.key`, and returns these paths.
    pub fn write(&self, folder: &Path, name: &str) -> [PathBuf; 2] {
        let certificate_file = folder.join(format!("{name}.pem"));
        let base64 = BASE64_STANDARD.encode(&self.chain[0]);
        let pem = format!("-----BEGIN CERTIFICATE-----\n{base64}\n-----END CERTIFICATE-----\n");
        std::fs::write(&certificate_file, pem).expect("free disk space");

        let key_file = folder.join(format!("{name}.key"));
        std::fs::write(&key_file, self.key.serialize_pem()).expect("free disk space");
        set_mode(&key_file, 0o600);

        [certificate_file, key_file]
    }

    /// Writes certificate and key, and returns the settings of a smarthost that name them.
    pub fn configure(&self, folder: &Path, name: &str) -> String {
        let [certificate_file, key_file] = self.write(folder, name);
        format!(
            "client_certificate = \"{}\"\nclient_key = \"{}\"\n",
            certificate_file.display(),
            key_file.display()
        )
    }

    /// A client that shows this certificate, and accepts any server.
    pub fn client(&self) -> DeviceClient {
        let key = any_supported_type(&PrivateKeyDer::Pkcs8(self.key.serialize_der().into()))
            .expect("a supported key");
        let chain = self.chain.iter().cloned().map(Into::into).collect();
        let certified_key = CertifiedKey::new(chain, key);

        let mut config = without_verification().expect("TLS");
        config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(certified_key));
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
