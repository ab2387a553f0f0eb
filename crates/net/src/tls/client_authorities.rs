//! Loads the CAs whose client certificates a listener accepts, with their revocation lists (CRLs).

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

/// Verifies the certificates of clients. An expired CA and an overdue CRL still apply: refusing all
/// clients because of a late CRL would be an outage.
#[derive(Debug)]
pub struct ClientAuthorities {
    /// The CAs, at least one.
    pub authorities: Vec<CertificateSummary>,
    /// The CRLs. Unless this is empty, a client is refused if its issuer has no CRL.
    pub lists: Vec<RevocationList>,
    /// The names of the CAs whose clients are refused for lack of a CRL.
    pub without_list: Vec<String>,
    pub(super) verifier: Arc<dyn ClientCertVerifier>,
    certificates: Vec<CertificateDer<'static>>,
}

/// The CRLs of a file, with its path for errors.
struct ListFile<'a> {
    path: &'a Path,
    lists: Vec<RevocationList>,
}

impl ClientAuthorities {
    /// Reads the CA file and the CRL file, with blocking I/O.
    pub fn read(file: &Path, list_file: Option<&Path>) -> Result<Self, TlsError> {
        let certificates = read_authorities(file)?;
        Self::new(file, certificates, list_file.map(read_lists).transpose()?)
    }

    /// Reloads only the CA file, or else only the CRL file, and keeps the content of the other.
    /// Returns `None` if neither combination is usable. Uses blocking I/O.
    pub fn read_either(&self, file: &Path, list_file: &Path) -> Option<Self> {
        let with_new_authorities = || {
            let certificates = read_authorities(file).ok()?;
            let old_lists = ListFile {
                path: list_file,
                lists: self.lists.clone(),
            };
            Self::new(file, certificates, Some(old_lists)).ok()
        };
        let with_new_lists = || {
            let new_lists = read_lists(list_file).ok()?;
            Self::new(file, self.certificates.clone(), Some(new_lists)).ok()
        };

        with_new_authorities()
            .or_else(with_new_lists)
            .filter(|new| self.outdated_in(new).is_none())
    }

    fn new(
        file: &Path,
        certificates: Vec<CertificateDer<'static>>,
        list_file: Option<ListFile<'_>>,
    ) -> Result<Self, TlsError> {
        let damaged = || unsuitable(file, "a certificate is damaged");
        let mut roots = RootCertStore::empty();
        let mut authorities = Vec::new();
        for certificate in &certificates {
            roots.add(certificate.clone()).map_err(|_| damaged())?;
            let summary = CertificateSummary::of(certificate).ok_or_else(damaged)?;
            // webpki would let any certificate in this file issue others.
            if !summary.is_authority {
                let name = summary.name;
                let text = format!("{name} is no authority; expected the issuer's certificate");
                return Err(unsuitable(file, text));
            }
            authorities.push(summary);
        }

        let mut lists = Vec::new();
        let mut without_list = Vec::new();
        if let Some(list_file) = list_file {
            let unusable = |text: String| unsuitable(list_file.path, text);
            lists = list_file.lists;
            assign_signers(&certificates, &mut lists).map_err(unusable)?;
            check_one_list_per_key(&lists).map_err(unusable)?;
            without_list = names_without_list(&certificates, &lists);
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

    /// The name of a CA whose CRL in `new` is older than the current one, and may lack revocations.
    pub fn outdated_in(&self, new: &Self) -> Option<&str> {
        let is_newer = |current: &&RevocationList| {
            new.lists
                .iter()
                .any(|list| list.is_version_of(current) && list.this_update < current.this_update)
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

fn read_lists(path: &Path) -> Result<ListFile<'_>, TlsError> {
    let lists = RevocationList::parse_all(path, &read(LIST, path)?)?;
    Ok(ListFile { path, lists })
}

/// Records in each CRL which CA key has signed it. Fails for a CRL that names one of the CAs but
/// has a wrong signature, since it would lock out all clients of that CA.
fn assign_signers(
    authorities: &[CertificateDer<'_>],
    lists: &mut [RevocationList],
) -> Result<(), String> {
    for list in lists {
        let candidates: Vec<_> = with_outlines(authorities)
            .filter(|(_, authority)| authority.subject == list.issuer)
            .map(|(der, _)| der)
            .collect();
        let signer = candidates.iter().find(|der| list.is_signed_by(der));
        if signer.is_none() && !candidates.is_empty() {
            let name = &list.name;
            return Err(format!(
                "the list of {name} is not signed by the key of that authority in client_ca, or \
                 not with SHA-256 or better"
            ));
        }

        list.signer = signer.and_then(|der| public_key(der)).map(<[u8]>::to_vec);
    }
    Ok(())
}

/// Fails if two CRLs may come from the same key: the older CRL would admit revoked clients.
fn check_one_list_per_key(lists: &[RevocationList]) -> Result<(), String> {
    for (index, list) in lists.iter().enumerate() {
        let mut earlier_lists = lists.iter().take(index);
        if earlier_lists.any(|earlier| earlier.is_version_of(list)) {
            return Err(format!(
                "it has two lists of {}; keep only the newest",
                list.name
            ));
        }
    }
    Ok(())
}

/// The names of the CAs that have no CRL, except for the issuers of other CAs in the file.
fn names_without_list(authorities: &[CertificateDer<'_>], lists: &[RevocationList]) -> Vec<String> {
    let mut names = Vec::new();
    for (der, Outline { subject, .. }) in with_outlines(authorities) {
        let has_list = lists
            .iter()
            .any(|list| list.issuer == subject && list.signer.as_deref() == public_key(der));
        if has_list {
            continue;
        }

        let has_intermediate = with_outlines(authorities)
            .any(|(_, other)| other.issuer == subject && !other.is_self_signed());
        if !has_intermediate {
            names.push(common_name(subject));
        }
    }
    names
}

fn with_outlines<'a>(
    certificates: &'a [CertificateDer<'a>],
) -> impl Iterator<Item = (&'a [u8], Outline<'a>)> {
    certificates
        .iter()
        .filter_map(|der| Some((der.as_ref(), Outline::of(der)?)))
}
