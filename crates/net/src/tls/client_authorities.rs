//! Loads the authorities whose client certificates a listener accepts, with their revocation lists.

use std::path::Path;
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;

use super::certificates::read;
use super::error::{TlsError, unsuitable};
use super::outline::Outline;
use super::pem::{CHAIN, LIST, parse_chain};
use super::provider::server_provider;
use super::revocation_list::RevocationList;
use super::summary::{CertificateSummary, common_name};

/// Verifies the certificates of clients. An authority and a list still count after their end:
/// refusing all clients because of a late list would be an outage.
#[derive(Debug)]
pub struct ClientAuthorities {
    /// The authorities, at least one.
    pub authorities: Vec<CertificateSummary>,
    /// The revocation lists. If there is any, the issuer of each client needs one.
    pub lists: Vec<RevocationList>,
    /// The names of the authorities whose clients are refused for lack of a list.
    pub without_list: Vec<String>,
    pub(super) verifier: Arc<dyn ClientCertVerifier>,
}

impl ClientAuthorities {
    /// Reads the file of the authorities, and that of their lists. Blocks while it does.
    pub fn read(file: &Path, list_file: Option<&Path>) -> Result<Self, TlsError> {
        let certificates = parse_chain((file, &read(CHAIN, file)?))?;
        let (mut roots, mut authorities) = (RootCertStore::empty(), Vec::new());
        for certificate in &certificates {
            let added = roots.add(certificate.clone()).ok();
            let summary = added.and_then(|()| CertificateSummary::of(certificate));
            let summary = summary.ok_or_else(|| unsuitable(file, "a certificate is damaged"))?;
            // webpki would let any certificate in this file issue others.
            if !summary.is_authority {
                let name = summary.name;
                let text = format!("{name} is no authority; expected the issuer's certificate");
                return Err(unsuitable(file, text));
            }
            authorities.push(summary);
        }
        let (mut lists, mut without_list) = (Vec::new(), Vec::new());
        if let Some(file) = list_file {
            lists = RevocationList::parse_all(file, &read(LIST, file)?)?;
            without_list =
                match_lists(&certificates, &lists).map_err(|text| unsuitable(file, text))?;
        }
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), server_provider())
            .with_crls(lists.iter().map(|list| list.der.clone()))
            // A root is often kept offline, and publishes no list.
            .only_check_end_entity_revocation()
            .build()
            .map_err(|error| unsuitable(file, error.to_string()))?;
        Ok(Self {
            authorities,
            lists,
            without_list,
            verifier,
        })
    }
}

/// Returns the names of the authorities that have no list, except for the issuers of other
/// authorities. Fails for a list with a wrong signature, which would lock out all its clients.
fn match_lists(
    authorities: &[CertificateDer<'_>],
    lists: &[RevocationList],
) -> Result<Vec<String>, String> {
    let all = || {
        authorities
            .iter()
            .filter_map(|der| Some((der, Outline::of(der)?)))
    };
    let mut without_list = Vec::new();
    for (der, Outline { subject, .. }) in all() {
        let name = common_name(subject);
        match lists.iter().find(|list| list.issuer == subject) {
            Some(list) if list.is_signed_by(der) => {}
            Some(_) => {
                return Err(format!(
                    "the list of {name} is not signed by the key of that authority; expected one \
                     key for each name in client_ca, and a signature with SHA-256 or better"
                ));
            }
            None if all().any(|(_, one)| one.issuer == subject && !one.is_self_signed()) => {}
            None => without_list.push(name),
        }
    }
    Ok(without_list)
}
