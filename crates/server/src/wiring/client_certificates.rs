//! Loads and reloads the files for client certificates: the authorities and revocation lists of
//! listeners, and the certificates for smarthosts.

use std::collections::BTreeSet;
use std::sync::Arc;

use arc_swap::ArcSwap;
use cassmail_config::{Settings, check_secret_file};
use cassmail_net::{CertificateFiles, ClientAuthorities, ClientCertificate, Expiry, TlsClient};
use cassmail_telemetry::ClientTlsSetting::{self, Authorities, Certificate, RevocationLists};
use cassmail_telemetry::{Label as _, Metrics, event};

use crate::exit::{Failure, Outcome};

/// The content of the files. Clones, listeners and the TLS client share it, so all see a reload.
#[derive(Clone, Default)]
pub struct ClientCertificates {
    /// By the name of the listener.
    listeners: Vec<(String, Arc<ArcSwap<ClientAuthorities>>)>,
    /// By the table of the configuration; routes are numbered from 1.
    smarthosts: Vec<(String, Arc<ArcSwap<ClientCertificate>>)>,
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
        let mut all = Self::default();
        for listener in &settings.listeners {
            let (name, Some(file)) = (listener.name.clone(), &listener.client_ca) else {
                continue;
            };
            let about = format!("listener.{name}: failed to");
            let read = ClientAuthorities::read(file, listener.client_crl.as_deref())
                .map_err(|error| Failure::configuration(error).about(&about))?;
            all.listeners
                .push((name, ArcSwap::from_pointee(read).into()));
        }
        let routes = settings.routes.iter().zip(1_usize..);
        let routes = routes.map(|(route, at)| (format!("outbound.route.{at}"), &route.server));
        let smarthost = ("outbound.smarthost".to_owned(), &settings.smarthost);
        for (table, server) in routes.chain([smarthost]) {
            let chain = server.client_certificate.clone();
            let Some((chain, key)) = chain.zip(server.client_key.clone()) else {
                continue;
            };
            let about = format!("{table}.client_key:");
            check_secret_file(&key).map_err(|error| Failure::configuration(error).about(&about))?;
            let about = format!("{table}.client_certificate: failed to");
            let read = ClientCertificate::read(&CertificateFiles { chain, key })
                .map_err(|error| Failure::configuration(error).about(&about))?;
            all.smarthosts
                .push((table, ArcSwap::from_pointee(read).into()));
        }
        Ok(all)
    }

    /// Uses `new`, which was loaded with the same settings, from the next handshake on. Returns the
    /// settings whose files have changed.
    pub(crate) fn replace(&self, new: &Self) -> BTreeSet<String> {
        let (before, after) = (self.entries(), new.entries());
        for ((_, in_use), (_, new)) in self.listeners.iter().zip(&new.listeners) {
            in_use.store(new.load_full());
        }
        for ((_, in_use), (_, new)) in self.smarthosts.iter().zip(&new.smarthosts) {
            in_use.store(new.load_full());
        }
        let both = before.iter().chain(&after);
        let changed = both.filter(|entry| before.contains(entry) != after.contains(entry));
        changed.map(|entry| entry.setting.clone()).collect()
    }

    /// The authorities of a listener; none if it has no `client_ca`.
    pub(crate) fn of_listener(&self, name: &str) -> Option<Arc<ArcSwap<ClientAuthorities>>> {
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
        for (name, files) in &self.listeners {
            let (table, files) = (&format!("listener.{name}"), files.load());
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
        for (table, certificate) in &self.smarthosts {
            let it = &certificate.load().summary;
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
        for (listener, files) in &self.listeners {
            for name in &files.load().without_list {
                advice.push(format!(
                    "listener.{listener}.client_crl: no list of {name}, so the clients that it has \
                     signed itself are refused; add its list"
                ));
            }
        }
        for (table, certificate) in &self.smarthosts {
            if !certificate.load().summary.is_for_clients {
                advice.push(format!(
                    "{table}.client_certificate lacks the usage clientAuth, so the server may \
                     refuse it; get one with that usage"
                ));
            }
        }
        advice
    }

    /// Updates the metric with the first end of each kind, and logs the warnings.
    pub(crate) fn report(&self, metrics: &Metrics, wall_micros: u64) {
        let entries = self.entries();
        for &kind in ClientTlsSetting::ALL {
            let of_kind = entries.iter().filter(|entry| entry.kind == kind);
            let first = of_kind.filter_map(|entry| entry.expiry.0).min();
            let gauge = metrics.tls_client_not_after_seconds.of(kind);
            gauge.set(first.unwrap_or(0).cast_signed());
        }
        for advice in self.advice(wall_micros) {
            tracing::warn!(event = event::SERVICE_ADVICE, "{advice}");
        }
    }
}
