//! A certificate of an authority, and the records that describe both.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, PublicKeyData as _,
};
use sha2::{Digest as _, Sha256};

/// The certificate of a server and that of its authority.
pub(super) struct Certificates {
    /// Both, in PEM form.
    pub(super) chain: String,
    /// The private key of the server.
    pub(super) private_key: String,
    public_key: Vec<u8>,
    authority: Vec<u8>,
}

impl Certificates {
    /// A certificate for this name.
    pub(super) fn new(name: &str) -> Self {
        let new_key = || KeyPair::generate().expect("keys can be made");
        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let common_name = "an authority";
        authority
            .distinguished_name
            .push(DnType::CommonName, common_name);
        let authority = CertifiedIssuer::self_signed(authority, new_key());
        let authority = authority.expect("certificates can be made");
        let key = new_key();
        let server = CertificateParams::new(vec![name.to_owned()]).expect("a valid name");
        let server = server.signed_by(&key, &authority);
        let server = server.expect("certificates can be made");
        Self {
            chain: server.pem() + &authority.pem(),
            private_key: key.serialize_pem(),
            public_key: key.subject_public_key_info(),
            authority: authority.der().to_vec(),
        }
    }

    /// The data of a record that describes the server's public key.
    pub(super) fn key(&self) -> String {
        format!("3 1 1 {}", digest(&self.public_key))
    }

    /// The data of a record that describes the certificate of the authority.
    pub(super) fn authority(&self) -> String {
        format!("2 0 1 {}", digest(&self.authority))
    }
}

fn digest(data: &[u8]) -> String {
    let digest = Sha256::digest(data);
    let digits = digest.iter().map(|octet| format!("{octet:02x}"));
    digits.collect()
}
