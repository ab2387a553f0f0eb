//! Loads the authorities whose client certificates a listener accepts, with their revocation lists.

use std::path::Path;
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::server::danger::ClientCertVerifier;

use super::certificates::read;
use super::client_verifier::ClientVerifier;
use super::error::{TlsError, unsuitable};
use super::outline::{Outline, public_key};
use super::pem::{CHAIN, LIST, parse_chain};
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
    certificates: Vec<CertificateDer<'static>>,
}

impl ClientAuthorities {
    /// Reads the file of the authorities, and that of their lists. Blocks while it does.
    pub fn read(file: &Path, list_file: Option<&Path>) -> Result<Self, TlsError> {
        let certificates = read_authorities(file)?;
        Self::new(file, certificates, list_file.map(read_lists).transpose()?)
    }

    /// Reads only one of the two files again, and keeps the content of the other. None if neither
    /// is usable that way. Blocks while it reads.
    pub fn read_either(&self, file: &Path, list_file: &Path) -> Option<Self> {
        let with = |certificates, lists| Self::new(file, certificates, Some(lists)).ok();
        read_authorities(file)
            .ok()
            .and_then(|new| with(new, (list_file, self.lists.clone())))
            .or_else(|| with(self.certificates.clone(), read_lists(list_file).ok()?))
            .filter(|new| self.outdated_in(new).is_none())
    }

    fn new(
        file: &Path,
        certificates: Vec<CertificateDer<'static>>,
        list_file: Option<(&Path, Vec<RevocationList>)>,
    ) -> Result<Self, TlsError> {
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
        if let Some((file, content)) = list_file {
            lists = content;
            without_list =
                match_lists(&certificates, &mut lists).map_err(|text| unsuitable(file, text))?;
        }
        let verifier = ClientVerifier::new(roots, &lists)
            .map_err(|error| unsuitable(file, error.to_string()))?;
        Ok(Self {
            authorities,
            lists,
            without_list,
            verifier: Arc::new(verifier),
            certificates,
        })
    }

    /// The name of an authority of which `new` has an older list. That may lack revocations.
    pub fn outdated_in(&self, new: &Self) -> Option<&str> {
        let is_newer = |own: &&RevocationList| {
            new.lists
                .iter()
                .any(|list| list.is_version_of(own) && list.this_update < own.this_update)
        };
        self.lists
            .iter()
            .find(is_newer)
            .map(|list| list.name.as_str())
    }
}

fn read_authorities(file: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    parse_chain((file, &read(CHAIN, file)?))
}

fn read_lists(file: &Path) -> Result<(&Path, Vec<RevocationList>), TlsError> {
    Ok((file, RevocationList::parse_all(file, &read(LIST, file)?)?))
}

/// Returns the names of the authorities that have no list, except for the issuers of other
/// authorities. Fails for a list with a wrong signature, which would lock out all its clients,
/// and for two lists that may be of one key, since the older one would admit revoked clients.
fn match_lists(
    authorities: &[CertificateDer<'_>],
    lists: &mut [RevocationList],
) -> Result<Vec<String>, String> {
    let all = || {
        authorities
            .iter()
            .filter_map(|der| Some((der, Outline::of(der)?)))
    };
    for list in &mut *lists {
        let named = || all().filter(|(_, one)| one.subject == list.issuer);
        let signer = named().find(|(der, _)| list.is_signed_by(der));
        if signer.is_none() && named().next().is_some() {
            let name = &list.name;
            return Err(format!(
                "the list of {name} is not signed by the key of that authority in client_ca, or \
                 not with SHA-256 or better"
            ));
        }
        list.signer = signer
            .and_then(|(der, _)| public_key(der))
            .map(<[u8]>::to_vec);
    }
    for (index, list) in lists.iter().enumerate() {
        if lists
            .iter()
            .take(index)
            .any(|other| other.is_version_of(list))
        {
            return Err(format!(
                "it has two lists of {}; keep only the newest",
                list.name
            ));
        }
    }
    let mut without_list = Vec::new();
    for (der, Outline { subject, .. }) in all() {
        let has_list = lists
            .iter()
            .any(|list| list.issuer == subject && list.signer.as_deref() == public_key(der));
        if !has_list && !all().any(|(_, one)| one.issuer == subject && !one.is_self_signed()) {
            without_list.push(common_name(subject));
        }
    }
    Ok(without_list)
}
