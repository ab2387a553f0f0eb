//! Loads and reloads the files for client certificates: the authorities and revocation lists of
//! listeners, and the certificates for smarthosts.

use std::collections::BTreeSet;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use cassmail_config::{Settings, check_secret_file};
use cassmail_net::{
    CertificateFiles, CertificateSummary, ClientAuthorities, ClientCertificate, Expiry, TlsClient,
};
use cassmail_telemetry::ClientTlsSetting::{self, Authorities, Certificate, RevocationLists};
use cassmail_telemetry::{Label as _, Metrics, event};

use crate::exit::{Failure, Outcome};

/// The name under which the status lists unusable files.
const PART: &str = "A file for client certificates";

/// The content of the files. Clones, listeners and the TLS client share it, so all see a reload.
#[derive(Clone, Default)]
pub struct ClientCertificates {
    /// The CAs and CRLs by the name of their listener; a slot is empty until its files are usable.
    listeners: Vec<(String, Arc<ArcSwapOption<ClientAuthorities>>)>,
    /// The certificates by their table in the configuration, such as `outbound.route.1`.
    smarthosts: Vec<(String, Arc<ArcSwapOption<ClientCertificate>>)>,
}

/// A certificate or a revocation list in one of the files.
#[derive(PartialEq)]
pub(crate) struct FileEntry {
    /// The whole name of the setting, such as `listener.pop3s.client_crl`.
    pub(crate) setting: String,
    /// The common name of the certificate, or of the issuer of the list.
    pub(crate) name: String,
    pub(crate) expiry: Expiry,
    kind: ClientTlsSetting,
    fingerprint: String,
}

impl FileEntry {
    fn of_certificate(table: &str, kind: ClientTlsSetting, summary: &CertificateSummary) -> Self {
        Self {
            setting: format!("{table}.{}", kind.text()),
            name: summary.name.clone(),
            expiry: Expiry(Some(summary.not_after)),
            kind,
            fingerprint: summary.fingerprint.clone(),
        }
    }
}

impl ClientCertificates {
    /// Reads all files; an error names the table of the configuration, and the file.
    pub fn load(settings: &Settings) -> Outcome<Self> {
        let (certificates, failures) = Self::read(settings);
        failures.into_iter().next().map_or(Ok(certificates), Err)
    }

    /// Reads the usable files, and reports the others. A CRL that a failed download has left empty
    /// must not keep the server from starting. Until a reload, a listener with a bad file refuses
    /// all clients, and mail for a smarthost with a bad file is deferred.
    pub(crate) fn load_to_serve(settings: &Settings, metrics: &Metrics) -> Self {
        let (certificates, failures) = Self::read(settings);
        if let Some(error) = report_failures(&failures, metrics) {
            tracing::error!(event = event::SERVICE_ADVICE, error, "{PART} does not work");
        }
        certificates
    }

    fn read(settings: &Settings) -> (Self, Vec<Failure>) {
        let mut certificates = Self::default();
        let mut failures = Vec::new();

        for listener in &settings.listeners {
            let Some(file) = &listener.client_ca else {
                continue;
            };
            let name = listener.name.clone();
            let about = format!("listener.{name}: failed to");
            let authorities = ClientAuthorities::read(file, listener.client_crl.as_deref())
                .map_err(|error| failures.push(Failure::configuration(error).about(&about)))
                .ok();
            certificates
                .listeners
                .push((name, ArcSwapOption::from_pointee(authorities).into()));
        }

        let routes = settings
            .routes
            .iter()
            .zip(1_usize..)
            .map(|(route, number)| (format!("outbound.route.{number}"), &route.server));
        let smarthost = ("outbound.smarthost".to_owned(), &settings.smarthost);
        for (table, server) in routes.chain([smarthost]) {
            let chain = server.client_certificate.clone();
            let Some((chain, key)) = chain.zip(server.client_key.clone()) else {
                continue;
            };
            let certificate = read_certificate(&table, &CertificateFiles { chain, key })
                .map_err(|failure| failures.push(failure))
                .ok();
            certificates
                .smarthosts
                .push((table, ArcSwapOption::from_pointee(certificate).into()));
        }

        (certificates, failures)
    }

    /// Reloads the files for future handshakes; `settings` must be those of the first load. For a
    /// bad file or an older CRL, the last good content stays in use. Returns the settings whose
    /// files have changed, and the errors of the bad files.
    pub(crate) fn reload(
        &self,
        settings: &Settings,
        metrics: &Metrics,
    ) -> (BTreeSet<String>, Option<String>) {
        let before = self.entries();
        let (new, mut failures) = Self::read(settings);

        for ((listener, in_use), (_, new)) in self.listeners.iter().zip(&new.listeners) {
            let old = in_use.load_full();
            let mut new = new.load_full();
            if let Some(name) = old.as_ref().and_then(|old| old.outdated_in(new.as_ref()?)) {
                failures.push(Failure::configuration(anyhow::anyhow!(
                    "listener.{listener}.client_crl: the list of {name} is older than that in use, \
                     and may admit revoked clients; get the newest, or restart to use this one"
                )));
                new = None;
            }

            // A bad CA file must not hold back a good CRL file, nor the reverse.
            let partly_new = || {
                let files = settings
                    .listeners
                    .iter()
                    .find(|candidate| candidate.name == *listener)?;
                let (file, list_file) = files.client_ca.as_ref().zip(files.client_crl.as_ref())?;
                old.as_ref()?.read_either(file, list_file).map(Arc::new)
            };
            in_use.store(new.or_else(partly_new).or(old));
        }

        for ((_, in_use), (_, new)) in self.smarthosts.iter().zip(&new.smarthosts) {
            in_use.store(new.load_full().or_else(|| in_use.load_full()));
        }

        let after = self.entries();
        let changed_settings = before
            .iter()
            .chain(&after)
            .filter(|entry| before.contains(entry) != after.contains(entry))
            .map(|entry| entry.setting.clone())
            .collect();
        (changed_settings, report_failures(&failures, metrics))
    }

    /// The authorities of a listener; none if it has no `client_ca`.
    pub(crate) fn of_listener(&self, name: &str) -> Option<Arc<ArcSwapOption<ClientAuthorities>>> {
        self.listeners
            .iter()
            .find(|(listener, _)| listener == name)
            .map(|(_, authorities)| Arc::clone(authorities))
    }

    /// Gives a TLS client the certificates for smarthosts.
    pub(crate) fn add_to(&self, client: &TlsClient) {
        for (_, certificate) in &self.smarthosts {
            client.add_client_certificate(Arc::clone(certificate));
        }
    }

    /// The certificates and CRLs that are in use.
    pub(crate) fn entries(&self) -> Vec<FileEntry> {
        let mut entries = Vec::new();
        for (listener, files) in usable(&self.listeners) {
            let table = format!("listener.{listener}");
            for authority in &files.authorities {
                entries.push(FileEntry::of_certificate(&table, Authorities, authority));
            }
            for list in &files.lists {
                entries.push(FileEntry {
                    setting: format!("{table}.{}", RevocationLists.text()),
                    name: list.name.clone(),
                    expiry: Expiry(Some(list.next_update)),
                    kind: RevocationLists,
                    fingerprint: list.fingerprint.clone(),
                });
            }
        }

        for (table, certificate) in usable(&self.smarthosts) {
            entries.push(FileEntry::of_certificate(
                table,
                Certificate,
                &certificate.summary,
            ));
        }
        entries
    }

    /// Warnings about the files, at a time in microseconds since 1970.
    pub fn advice(&self, wall_micros: u64) -> Vec<String> {
        let mut advice = Vec::new();
        for entry in self.entries() {
            let problem = match entry.kind {
                Authorities => "has expired, but still admits clients; replace it",
                RevocationLists => "has an overdue list, which still applies; get a new one",
                Certificate => "has expired, so mail is deferred; replace it",
            };
            if entry.expiry.is_over(wall_micros) {
                advice.push(format!("{}: {} {problem}", entry.setting, entry.name));
            }
        }

        for (listener, files) in usable(&self.listeners) {
            for name in &files.without_list {
                advice.push(format!(
                    "listener.{listener}.client_crl: no list of {name}, so the clients that it has \
                     signed itself are refused; add its list"
                ));
            }
        }

        for (table, certificate) in usable(&self.smarthosts) {
            if !certificate.summary.is_for_clients {
                advice.push(format!(
                    "{table}.client_certificate lacks the usage clientAuth, so the server may \
                     refuse it; get one with that usage"
                ));
            }
        }
        advice
    }

    /// Updates the metrics and the status, and logs the warnings.
    pub(crate) fn report(&self, metrics: &Metrics, wall_micros: u64) {
        let entries = self.entries();
        for &kind in ClientTlsSetting::ALL {
            let earliest_expiry = entries
                .iter()
                .filter(|entry| entry.kind == kind)
                .filter_map(|entry| entry.expiry.0)
                .min();
            let gauge = metrics.tls_client_not_after_seconds.of(kind);
            gauge.set(earliest_expiry.unwrap_or(0).cast_signed());
        }

        for (listener, files) in usable(&self.listeners) {
            let names = files.without_list.join(", ");
            let failure = format!("it has no list of {names}, whose clients are refused");
            let part = format!("The client_crl of listener {listener}");
            metrics
                .failing_parts
                .set(&part, (!files.without_list.is_empty()).then_some(failure));
        }

        for advice in self.advice(wall_micros) {
            tracing::warn!(event = event::SERVICE_ADVICE, "{advice}");
        }
    }
}

/// Shows the failures in the status, or clears it. Returns their text.
fn report_failures(failures: &[Failure], metrics: &Metrics) -> Option<String> {
    let reasons: Vec<_> = failures.iter().map(Failure::reason).collect();
    let error =
        (!reasons.is_empty()).then(|| reasons.join("; ") + "; then: cassmail config reload");
    metrics.failing_parts.set(PART, error.clone());
    error
}

/// The name and current content of each slot that is not empty.
fn usable<T>(slots: &[(String, Arc<ArcSwapOption<T>>)]) -> impl Iterator<Item = (&str, Arc<T>)> {
    slots
        .iter()
        .filter_map(|(name, files)| Some((name.as_str(), files.load_full()?)))
}

fn read_certificate(table: &str, files: &CertificateFiles) -> Outcome<ClientCertificate> {
    let about = format!("{table}.client_key:");
    check_secret_file(&files.key).map_err(|error| Failure::configuration(error).about(&about))?;

    let about = format!("{table}.client_certificate: failed to");
    ClientCertificate::read(files).map_err(|error| Failure::configuration(error).about(&about))
}
