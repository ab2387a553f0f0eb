//! Sends TLS reports: by mail, or to a web server.

use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{Address, Delivery, Domain, ReversePath, TlsNeed};
use cassmail_store::directory::DomainEntry;
use cassmail_store::sets::TlsDay;
use cassmail_store::{ErrorKind, Records as _, StoreResult, Timeout};
use cassmail_wire::{HttpsError, HttpsFile, HttpsRequest};

use super::error::ReportError;
use super::record::ReportUri;
use super::report::{MEDIA_TYPE, PublishedPolicy, TlsReport};
use super::sessions::PolicyKind;
use crate::Outbound;
use crate::dsn::sending::{generated_remote_delivery, store_generated_message};
use crate::events::{queue_failed, tls_report_failed, tls_report_sent};
use crate::options::OutboundMode;
use crate::route::web_server::web_addresses;

/// How often counts are stored and due reports are sent.
const CHECK_INTERVAL: Duration = Duration::from_mins(10);

/// Up to this many seconds are added to the interval, so that nodes that have started together do
/// not run together.
const MAX_JITTER_SECONDS: u64 = 60;

/// At most this many nodes of a cluster look for due reports in an interval, on average: each one
/// reads the counts of all nodes.
const MAX_CHECKING_NODES: u64 = 4;

/// How long it may take to store a message, or to send a file.
const SEND_TIMEOUT: Duration = Duration::from_mins(1);

/// Maximum bytes that are read of the response of a web server.
const MAX_RESPONSE_SIZE: usize = 64 * 1024;

impl Outbound {
    /// Counts, stores and reports how TLS has worked, until this process stops.
    pub(crate) async fn report_tls(&self) {
        if !self.options.tls_reports {
            return;
        }
        while !self.is_stopping() {
            let wait = CHECK_INTERVAL + Duration::from_secs(self.random() % MAX_JITTER_SECONDS);
            let wait = async {
                self.clock.sleep(wait).await;
                self.tls_reports.complete().await;
            };
            tokio::select! {
                () = wait => {}
                () = self.stopped() => {}
            }
            // Saving is never interrupted, so that nothing is lost or counted twice.
            self.tls_reports.save().await;
            tokio::select! {
                biased;
                () = self.stopped() => {}
                () = self.send_tls_reports() => {}
            }
        }
    }

    /// Sends all reports that are due, unless chance leaves that to other nodes this time.
    async fn send_tls_reports(&self) {
        let nodes = u64::from(self.other_node_count()) + 1;
        if self.options.mode != OutboundMode::On || self.random() % nodes >= MAX_CHECKING_NODES {
            return;
        }
        match self.tls_reports.due().await {
            Ok(due) => {
                for day in due {
                    self.finish_tls_report(&day).await;
                }
            }
            Err(error) => queue_failed(&error),
        }
    }

    /// Sends a report and records that, or defers it.
    async fn finish_tls_report(&self, day: &TlsDay) {
        match self.send_tls_report(day).await {
            Ok(()) => {
                if let Err(error) = self.tls_reports.finish(day).await {
                    queue_failed(&error);
                }
            }
            Err(error) => {
                if self.tls_reports.schedule_deferral(day) {
                    tls_report_failed(&day.domain, &error);
                }
            }
        }
    }

    /// Sends a report to the first URI that accepts it (RFC 8460 3), if the domain still wants it.
    async fn send_tls_report(&self, day: &TlsDay) -> Result<(), ReportError> {
        let Some(record) = self.tls_reports.record(&day.domain).await? else {
            return Ok(());
        };
        let submitter = self.submitter().await?;
        let policies = self.published_policies(day).await;
        let report = TlsReport {
            day,
            submitter: submitter.as_ref().unwrap_or(&self.options.hostname),
            policies: &policies,
        };
        let mut failure = None;
        for uri in &record.uris {
            let sent = match uri {
                ReportUri::Mailbox(_) if submitter.is_none() => Err(ReportError::NoSubmitter),
                ReportUri::Mailbox(address) => self.mail_report(&report, address).await,
                ReportUri::Web { host, path } => self.post_report(&report, host, path).await,
            };
            match sent {
                Ok(()) => {
                    tls_report_sent(&day.domain, uri);
                    return Ok(());
                }
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        failure.map_or(Ok(()), Err)
    }

    /// The domain in whose name this server reports: the closest one to its own name that is served
    /// here. Others may belong to customers.
    async fn submitter(&self) -> StoreResult<Option<Domain>> {
        let hostname = self.options.hostname.canonical();
        let mut name = Some(hostname.as_str());
        while let Some(one) = name {
            if let Ok(domain) = one.parse::<Domain>()
                && self
                    .store
                    .get_record::<DomainEntry>(&domain)
                    .await?
                    .is_some()
            {
                return Ok(Some(domain));
            }
            name = one.split_once('.').map(|(_, parent)| parent);
        }
        Ok(None)
    }

    /// Puts a report into the queue.
    async fn mail_report(&self, report: &TlsReport<'_>, to: &Address) -> Result<(), ReportError> {
        if !self.queue()?.accepts_messages() {
            return Err(ReportError::Upgrading);
        }
        let body = report.message(to, &self.options.hostname)?;
        let recipients = std::slice::from_ref(to);
        let Some(mut remote) = generated_remote_delivery(recipients, &body, TlsNeed::Optional)
        else {
            return Ok(());
        };
        let body = Bytes::from(body);
        let signature = self.sign_generated_message(report.submitter, &body).await;
        remote.prepended = signature.ok_or(ReportError::Unsigned)?;
        let received_at = self.clock.wall();
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at,
            surrogate_size: None,
            owners: Vec::new(),
            remote: Some(Box::new(remote.clone())),
        };
        let id = report.message_id();
        let stored =
            store_generated_message(&*self.store, id, body, delivery, Timeout(SEND_TIMEOUT));
        match stored.await {
            Ok(()) => self.accepted(id, received_at, &remote),
            // The message was stored before, and that was not recorded.
            Err(error) if error.kind() == ErrorKind::Conflict => {}
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Sends a report to a web server (RFC 8460 5.4).
    async fn post_report(
        &self,
        report: &TlsReport<'_>,
        host: &Domain,
        path: &str,
    ) -> Result<(), ReportError> {
        let Some(web) = &self.web else {
            let reason = "HTTPS is not available".to_owned();
            return Err(HttpsError::NotConnected(reason).into());
        };
        let request = HttpsRequest {
            to: web_addresses(&*self.router.resolver, host).await?,
            host: host.to_string(),
            path: path.to_owned(),
            max_size: MAX_RESPONSE_SIZE,
            timeout: SEND_TIMEOUT,
        };
        let file = HttpsFile {
            media_type: MEDIA_TYPE.to_owned(),
            content: Bytes::from(report.file()?),
        };
        Ok(web.post(request, file).await?)
    }
}

/// What a domain has published.
impl Outbound {
    /// The policies of a domain as they are now, as far as its report is about them.
    async fn published_policies(&self, day: &TlsDay) -> Vec<PublishedPolicy> {
        let mut published = Vec::new();
        for sessions in &day.policies {
            if sessions.policy == PolicyKind::Sts.as_str() {
                published.extend(self.sts_policy(&day.domain).await);
            } else if sessions.policy == PolicyKind::Tlsa.as_str() {
                published.push(self.tlsa_records(&day.domain).await);
            }
        }
        published
    }

    async fn sts_policy(&self, domain: &Domain) -> Option<PublishedPolicy> {
        let policy = self.router.policies.of(domain).await?;
        let lines = policy.to_string();
        let hosts = lines.lines().filter_map(|line| line.strip_prefix("mx: "));
        Some(PublishedPolicy {
            kind: PolicyKind::Sts.as_str(),
            hosts: hosts.map(str::to_owned).collect(),
            lines: lines.lines().map(str::to_owned).collect(),
        })
    }

    async fn tlsa_records(&self, domain: &Domain) -> PublishedPolicy {
        let mut policy = PublishedPolicy {
            kind: PolicyKind::Tlsa.as_str(),
            ..PublishedPolicy::default()
        };
        let resolver = &self.router.resolver;
        let found = resolver.mail_hosts(domain, 0).await.result;
        for host in found.unwrap_or_default() {
            let found = resolver.certificates(domain, &host.name).await.result;
            let records = found.map_or_else(|_| Vec::new(), |found| found.records);
            if !records.is_empty() {
                policy.hosts.push(host.name.to_string());
                policy.lines.extend(records.iter().map(ToString::to_string));
            }
        }
        policy
    }
}
