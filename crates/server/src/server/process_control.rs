//! Lets the admin API list and renew the certificates of this process, and reload its
//! configuration.

use std::collections::HashMap;
use std::sync::Arc;

use cassmail_acme::{Acme, NameStatus};
use cassmail_admin::{CertificateInfo, ControlFuture, OrderInfo, ReloadResult, ServerControl};
use cassmail_mail::{Domain, UnixTime};
use cassmail_net::{Certificates, Connector, ProcessClock, TlsClient};
use cassmail_outbound::CertificateProbe;
use tokio::sync::{mpsc, oneshot, watch};

use crate::wiring::client_certificates::ClientCertificates;

/// Requests to reload, each with the channel for its answer.
pub(crate) type ReloadRequests = mpsc::Receiver<oneshot::Sender<Result<ReloadResult, String>>>;

/// The handle with which the admin API controls this process.
pub(crate) struct ProcessControl {
    /// Whether a self-signed certificate needs no attention, as in development mode.
    pub(crate) expects_self_signed: bool,
    certificates: Option<Certificates>,
    client_certificates: ClientCertificates,
    acme: Option<Arc<Acme>>,
    /// Opens the test connections to smarthosts.
    connector: Connector,
    /// Knows the authorities that other servers are taken to trust.
    tls_client: TlsClient,
    clock: ProcessClock,
    reloads: mpsc::Sender<oneshot::Sender<Result<ReloadResult, String>>>,
    needs_restart: watch::Sender<Vec<String>>,
}

impl ProcessControl {
    /// Creates the handle, and the receiver for its reload requests.
    pub(crate) fn new(
        certificates: Option<Certificates>,
        client_certificates: ClientCertificates,
        acme: Option<Arc<Acme>>,
        connector: Connector,
        tls_client: TlsClient,
        clock: &ProcessClock,
    ) -> (Self, ReloadRequests) {
        let (reloads, asked) = mpsc::channel(1);
        let control = Self {
            expects_self_signed: false,
            certificates,
            client_certificates,
            acme,
            connector: connector.with_max_timeout(CertificateProbe::TIMEOUT),
            tls_client,
            clock: clock.clone(),
            reloads,
            needs_restart: watch::Sender::default(),
        };
        (control, asked)
    }

    /// Remembers which settings need a restart after a reload.
    pub(crate) fn note_reload(&self, result: &ReloadResult) {
        self.needs_restart
            .send_replace(result.needs_restart.clone());
    }
}

impl ServerControl for ProcessControl {
    fn certificates(&self) -> Vec<CertificateInfo> {
        let now = self.clock.wall_micros();
        let described = self.certificates.as_ref().map(Certificates::described);
        let described = described.into_iter().flatten();
        let shown = described.map(|(names, expiry)| CertificateInfo {
            names,
            not_after: expiry.0,
            days_left: expiry.days_left(now),
            order: None,
            setting: None,
        });
        let ordered = self.acme.iter().flat_map(|acme| acme.statuses());
        let mut all = with_orders(shown.collect(), ordered);
        let entries = self.client_certificates.entries().into_iter();
        all.extend(entries.map(|entry| CertificateInfo {
            names: vec![entry.name],
            not_after: entry.expiry.0,
            days_left: entry.expiry.days_left(now),
            order: None,
            setting: Some(entry.setting),
        }));
        all
    }

    fn probe(&self, probe: CertificateProbe) -> ControlFuture<'_, bool> {
        Box::pin(async move {
            let (session, _, end) = self.connector.run(probe.into_request()).await;
            CertificateProbe::result(&session, end)
        })
    }

    fn renew_certificate(&self, name: &Domain) -> bool {
        self.acme.as_ref().is_some_and(|acme| acme.renew(name))
    }

    fn has_valid_certificate(&self, name: &str) -> bool {
        let now = self.clock.wall_micros();
        let certificates = self.certificates.as_ref();
        certificates.is_some_and(|certificates| certificates.has_valid(name, now, &self.tls_client))
    }

    fn self_signed(&self) -> Vec<String> {
        self.certificates
            .iter()
            .filter(|_| !self.expects_self_signed)
            .flat_map(Certificates::self_signed)
            .collect()
    }

    fn needs_restart(&self) -> Vec<String> {
        self.needs_restart.borrow().clone()
    }

    fn reload(&self) -> ControlFuture<'_, ReloadResult> {
        Box::pin(async move {
            let (answer, answered) = oneshot::channel();
            let ending = || "the server is shutting down".to_owned();
            self.reloads.send(answer).await.map_err(|_| ending())?;
            answered.await.map_err(|_| ending())?
        })
    }
}

/// Adds the state of each ordered name to its certificate, or as an entry without one.
fn with_orders(
    mut certificates: Vec<CertificateInfo>,
    ordered: impl Iterator<Item = NameStatus>,
) -> Vec<CertificateInfo> {
    let numbered = certificates.iter().enumerate();
    let by_names: HashMap<_, _> = numbered.map(|(at, one)| (one.names.clone(), at)).collect();
    for status in ordered {
        let names = vec![status.name.to_string()];
        let order = Some(OrderInfo {
            next_at: status.next_order_at.map(UnixTime::as_secs),
            problem: status.problem,
            is_failing: status.is_failing,
        });
        // Those that were ordered come last, so they are the ones in `by_names`.
        match by_names.get(&names).filter(|_| status.has_certificate) {
            Some(&at) => certificates[at].order = order,
            None => certificates.push(CertificateInfo {
                names,
                not_after: None,
                days_left: None,
                order,
                setting: None,
            }),
        }
    }
    certificates
}
