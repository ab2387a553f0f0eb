//! Runs the background work for the status of the server.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::node_reports::Reporter;
use super::notices::{self, Notifier};
use super::{alerts, cassandra, dns_findings, log_failure, survey, traffic_history};
use crate::server::Api;
use crate::{AdminServices, Monitoring};

/// The time between two exchanges with other nodes; an order to unblock takes that long.
const EXCHANGE_INTERVAL: Duration = Duration::from_secs(5);

/// The time between two writes of the traffic; a crash loses the counts of that time.
const TRAFFIC_INTERVAL: Duration = Duration::from_mins(1);

/// Maximum time that a shutdown waits for the last writes.
const FINISH_TIMEOUT: Duration = Duration::from_secs(2);

/// Counts accounts, checks the DNS, saves the traffic, exchanges reports with other nodes, and
/// sends notices.
pub struct StatusWorker {
    api: Api,
    reporter: tokio::sync::Mutex<Reporter>,
    notifier: tokio::sync::Mutex<Notifier>,
}

impl StatusWorker {
    /// The worker of a server that starts now.
    pub fn new(services: AdminServices, monitoring: Monitoring) -> Self {
        let api = Api::new(services, Arc::clone(&monitoring.store_control), monitoring);
        api.monitoring.status.started_at.get_or_init(|| api.now());
        Self {
            reporter: tokio::sync::Mutex::default(),
            notifier: tokio::sync::Mutex::new(Notifier::new(&*api.clock)),
            api,
        }
    }

    /// Works until shutdown.
    pub async fn run(self, mut stopped: watch::Receiver<bool>) {
        let clock = &self.api.clock;
        let exchange = async {
            loop {
                self.exchange().await;
                clock.sleep(EXCHANGE_INTERVAL).await;
            }
        };
        let traffic = async {
            loop {
                // Just before the end of each minute, so that the counts fall into its bar.
                let interval = TRAFFIC_INTERVAL.as_secs();
                let left = interval - (self.api.now() + 1) % interval;
                clock.sleep(Duration::from_secs(left)).await;
                alerts::sample(&self.api);
                self.save_traffic().await;
            }
        };
        let survey = async {
            // Of many nodes, only those have to count that are asked.
            if self.api.is_in_cluster() {
                self.wait_until_survey_is_wanted().await;
            }
            loop {
                let idle_time = self.survey().await;
                tokio::select! {
                    () = clock.sleep(idle_time) => {}
                    () = self.wait_until_survey_is_wanted() => {}
                }
            }
        };
        let cluster = async {
            if !self.api.is_in_cluster() {
                return;
            }
            // Before the first report, whose time must be right.
            let mut pause = self.measure_cassandra().await;
            let measure = async {
                loop {
                    clock.sleep(pause).await;
                    pause = self.measure_cassandra().await;
                }
            };
            tokio::join!(exchange, measure);
        };
        let dns = async {
            loop {
                clock.sleep(dns_findings::POLL_INTERVAL).await;
                self.check_dns().await;
            }
        };
        let notices = async {
            self.remember_notice_addresses().await;
            loop {
                clock.sleep(clock.period(notices::CHECK_INTERVAL)).await;
                self.check_notices().await;
            }
        };
        // All of this work can be dropped at any point: its next run does the rest.
        tokio::select! {
            biased;
            _ = stopped.wait_for(|stopped| *stopped) => {}
            _ = async { tokio::join!(cluster, traffic, survey, dns, notices) } => {}
        }
        tokio::select! {
            biased;
            () = self.finish() => {}
            () = clock.sleep(FINISH_TIMEOUT) => {}
        }
    }

    /// In a cluster: follows orders to unblock, and reports the state of this node.
    pub async fn exchange(&self) {
        if self.api.is_in_cluster() {
            let exchanged = self.reporter.lock().await.exchange(&self.api).await;
            log_failure("exchange reports with other nodes", exchanged);
        }
    }

    /// Saves the traffic of this process, if there was any.
    pub async fn save_traffic(&self) {
        log_failure("save the traffic", traffic_history::save(&self.api).await);
    }

    /// Asks the Cassandra nodes about themselves; returns the time until that is due again.
    pub async fn measure_cassandra(&self) -> Duration {
        cassandra::measure(&self.api).await
    }

    /// Waits until a call has found the last survey too old.
    pub async fn wait_until_survey_is_wanted(&self) {
        loop {
            self.api.monitoring.status.survey_wanted.notified().await;
            // A call during the last survey has left its wish, too.
            if survey::is_due(&self.api) {
                return;
            }
        }
    }

    /// Counts all accounts; returns the time until that is due again if nobody asks.
    pub async fn survey(&self) -> Duration {
        survey::run(&self.api).await
    }

    /// Checks the DNS records of all domains, unless any node has done that within a day.
    pub async fn check_dns(&self) {
        log_failure("check the DNS", dns_findings::check_if_due(&self.api).await);
    }

    /// Looks for problems, and sends a notice if one is due. Does nothing without addresses.
    pub async fn check_notices(&self) {
        if self.api.notices.is_on() {
            self.remember_notice_addresses().await;

            let checked = Box::pin(self.notifier.lock().await.check(&self.api)).await;
            log_failure("check whether a notice is due", checked);
        }
    }

    async fn remember_notice_addresses(&self) {
        let remembered = self.api.notices.remember_local_addresses().await;
        log_failure(
            "record the addresses for notices",
            remembered.map_err(Into::into),
        );
    }

    /// Saves the traffic, and tells other nodes that this one has stopped on purpose.
    pub async fn finish(&self) {
        self.save_traffic().await;
        if self.api.is_in_cluster() {
            log_failure("withdraw the report", Reporter::withdraw(&self.api).await);
        }
    }
}
