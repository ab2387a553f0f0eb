//! Loads and reloads the files for client certificates: the authorities and revocation lists of
//! listeners, and the certificates for smarthosts.

use std::collections::BTreeSet;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use cassmail_config::{Settings, check_secret_file};
use cassmail_net::{CertificateFiles, ClientAuthorities, ClientCertificate, Expiry, TlsClient};
use cassmail_telemetry::ClientTlsSetting::{self, Authorities, Certificate, RevocationLists};
use cassmail_telemetry::{Label as _, Metrics, event};

use crate::exit::{Failure, Outcome};

/// What the status calls them if they fail.
const PART: &str = "A file for client certificates";

/// The content of the files. Clones, listeners and the TLS client share it, so all see a reload.
#[derive(Clone, Default)]
pub struct ClientCertificates {
    /// By the name of the listener.
    listeners: Vec<(String, Arc<ArcSwapOption<ClientAuthorities>>)>,
    /// By the table of the configuration; routes are numbered from 1.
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

impl ClientCertificates {
    /// Reads all files; an error names the table of the configuration, and the file.
    pub fn load(settings: &Settings) -> Outcome<Self> {
        let (all, failures) = Self::read(settings);
        failures.into_iter().next().map_or(Ok(all), Err)
    }

    /// Reads what can be read. A list that a timer has left empty must not keep other mail from
    /// starting: until a reload, its listener refuses all clients, and mail for a smarthost waits.
    pub(crate) fn load_to_serve(settings: &Settings, metrics: &Metrics) -> Self {
        let (all, failures) = Self::read(settings);
        if let Some(error) = report_failures(&failures, metrics) {
            tracing::error!(event = event::SERVICE_ADVICE, error, "{PART} does not work");
        }
        all
    }

    fn read(settings: &Settings) -> (Self, Vec<Failure>) {
        let (mut all, mut failures) = (Self::default(), Vec::new());
        for listener in &settings.listeners {
            let (name, Some(file)) = (listener.name.clone(), &listener.client_ca) else {
                continue;
            };
            let about = format!("listener.{name}: failed to");
            let read = ClientAuthorities::read(file, listener.client_crl.as_deref())
                .map_err(|error| failures.push(Failure::configuration(error).about(&about)));
            all.listeners
                .push((name, ArcSwapOption::from_pointee(read.ok()).into()));
        }
        let routes = settings.routes.iter().zip(1_usize..);
        let routes = routes.map(|(route, at)| (format!("outbound.route.{at}"), &route.server));
        let smarthost = ("outbound.smarthost".to_owned(), &settings.smarthost);
        for (table, server) in routes.chain([smarthost]) {
            let chain = server.client_certificate.clone();
            let Some((chain, key)) = chain.zip(server.client_key.clone()) else {
                continue;
            };
            let read = read_certificate(&table, &CertificateFiles { chain, key });
            let read = read.map_err(|failure| failures.push(failure));
            all.smarthosts
                .push((table, ArcSwapOption::from_pointee(read.ok()).into()));
        }
        (all, failures)
    }

    /// Reads the files of the same settings again, for the next handshakes. A bad file, or one with
    /// an older list, keeps its last good content. Returns the settings whose files have changed,
    /// and what is wrong with the bad ones.
    pub(crate) fn reload(
        &self,
        settings: &Settings,
        metrics: &Metrics,
    ) -> (BTreeSet<String>, Option<String>) {
        let before = self.entries();
        let (new, mut failures) = Self::read(settings);
        for ((listener, in_use), (_, new)) in self.listeners.iter().zip(&new.listeners) {
            let (old, mut new) = (in_use.load_full(), new.load_full());
            if let Some(name) = old.as_ref().and_then(|old| old.outdated_in(new.as_ref()?)) {
                failures.push(Failure::configuration(anyhow::anyhow!(
                    "listener.{listener}.client_crl: the list of {name} is older than that in use, \
                     and may admit revoked clients; get the newest, or restart to use this one"
                )));
                new = None;
            }
            let partly_new = || {
                let files = settings.listeners.iter().find(|it| it.name == *listener)?;
                let (file, list_file) = files.client_ca.as_ref().zip(files.client_crl.as_ref())?;
                old.as_ref()?.read_either(file, list_file).map(Arc::new)
            };
            in_use.store(new.or_else(partly_new).or(old));
        }
        for ((_, in_use), (_, new)) in self.smarthosts.iter().zip(&new.smarthosts) {
            in_use.store(new.load_full().or_else(|| in_use.load_full()));
        }
        let after = self.entries();
        let both = before.iter().chain(&after);
        let changed = both.filter(|entry| before.contains(entry) != after.contains(entry));
        let changed = changed.map(|entry| entry.setting.clone()).collect();
        (changed, report_failures(&failures, metrics))
    }

    /// The authorities of a listener; none if it has no `client_ca`.
    pub(crate) fn of_listener(&self, name: &str) -> Option<Arc<ArcSwapOption<ClientAuthorities>>> {
        let found = self.listeners.iter().find(|(listener, _)| listener == name);
        found.map(|(_, authorities)| Arc::clone(authorities))
    }

    /// Gives a TLS client the certificates for smarthosts.
    pub(crate) fn add_to(&self, client: &TlsClient) {
        for (_, certificate) in &self.smarthosts {
            client.add_client_certificate(Arc::clone(certificate));
        }
    }

    pub(crate) fn entries(&self) -> Vec<FileEntry> {
        let mut entries = Vec::new();
        let mut add = |table: &str, kind: ClientTlsSetting, name: &str, fingerprint: &str, end| {
            entries.push(FileEntry {
                setting: format!("{table}.{}", kind.text()),
                name: name.to_owned(),
                expiry: Expiry(Some(end)),
                kind,
                fingerprint: fingerprint.to_owned(),
            });
        };
        for (name, files) in usable(&self.listeners) {
            let table = &format!("listener.{name}");
            for it in &files.authorities {
                add(table, Authorities, &it.name, &it.fingerprint, it.not_after);
            }
            for it in &files.lists {
                add(
                    table,
                    RevocationLists,
                    &it.name,
                    &it.fingerprint,
                    it.next_update,
                );
            }
        }
        for (table, certificate) in usable(&self.smarthosts) {
            let it = &certificate.summary;
            add(table, Certificate, &it.name, &it.fingerprint, it.not_after);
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
            let of_kind = entries.iter().filter(|entry| entry.kind == kind);
            let first = of_kind.filter_map(|entry| entry.expiry.0).min();
            let gauge = metrics.tls_client_not_after_seconds.of(kind);
            gauge.set(first.unwrap_or(0).cast_signed());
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
        (!reasons.is_empty()).then(|| reasons.join("; ") + "; then: cassmail certificate reload");
    metrics.failing_parts.set(PART, error.clone());
    error
}

fn usable<T>(all: &[(String, Arc<ArcSwapOption<T>>)]) -> impl Iterator<Item = (&str, Arc<T>)> {
    all.iter()
        .filter_map(|(name, files)| Some((name.as_str(), files.load_full()?)))
}

fn read_certificate(table: &str, files: &CertificateFiles) -> Outcome<ClientCertificate> {
    let about = format!("{table}.client_key:");
    check_secret_file(&files.key).map_err(|error| Failure::configuration(error).about(&about))?;
    let about = format!("{table}.client_certificate: failed to");
    ClientCertificate::read(files).map_err(|error| Failure::configuration(error).about(&about))
}
