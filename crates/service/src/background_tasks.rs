//! Starts and stops the tasks that run besides the sessions, for the server and the simulation.
//!
//! The order of a start: [`Services::prepare`], [`Services::start_tasks`], then the listeners. The
//! order of a shutdown: [`BackgroundTasks::stop_sending`], the end of all connections,
//! [`BackgroundTasks::finish`], then the store is closed.

use std::collections::HashSet;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::DOMAIN_CHECK_INTERVAL;
use cassmail_mail::Clock;
use cassmail_outbound::Outbound;
use cassmail_store::queue::Queue;
use cassmail_telemetry::event;
use futures_util::future::OptionFuture;
use tokio::task::JoinHandle;

use crate::administration::Administration;
use crate::inbound::Inbound;
use crate::login::{Logins, open_logins};
use crate::old_server::OldMailboxes;
use crate::policy::quota::Quotas;
use crate::services::Services;
use crate::trace_recorder::TraceRecorder;

/// Maximum time that a shutdown waits until the results of the last transactions are recorded.
const RESULTS_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum time that a shutdown waits for quota usage, password upgrades and imports. It is short,
/// since usage is counted again, and the next login upgrades and imports again.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

/// The running tasks of [`Services`].
pub struct BackgroundTasks {
    clock: Arc<dyn Clock>,
    quotas: Arc<Quotas>,
    logins: Arc<Logins>,
    inbound: Option<Arc<Inbound>>,
    old_mailboxes: Arc<OldMailboxes>,
    outbound: Option<(Arc<Outbound>, JoinHandle<()>)>,
    recorder: Option<(Arc<TraceRecorder>, JoinHandle<()>)>,
    /// Tasks that can be aborted at any point: their next run does the rest.
    periodic: Vec<JoinHandle<()>>,
}

/// Keeps the domains in memory current. Errors of the store are reported by those who need it.
async fn check_domains(administration: &Administration) {
    if let Ok(Some(domains)) = administration.directory.check_domains().await {
        administration.old_servers.replace(&domains);
        let names: HashSet<_> = domains.iter().map(|domain| &domain.name).collect();
        administration.figures.retain(|name| names.contains(name));
    }
}

impl Services {
    /// Reads from the store what the first session needs, such as the time for message IDs. Errors
    /// of the store are reported later, by the tasks.
    pub async fn prepare(&self) {
        let _ = self.retention_worker.trusted_clock().check().await;
        let _ = self.administration.trash.read_days().await;
        check_domains(&self.administration).await;
    }

    /// Spawns all tasks on the current runtime. The caller opens the connections that
    /// [`Services::outbound`] requests.
    pub fn start_tasks(&self) -> BackgroundTasks {
        let administration = self.administration.clone();
        let retention_worker = Arc::clone(&self.retention_worker);
        let logins = Arc::clone(&self.live_status.logins);
        let clock = Arc::clone(&self.live_status.clock);
        let check_logins = async move {
            loop {
                clock.sleep(open_logins::CHECK_INTERVAL).await;
                logins.check_open_logins().await;
            }
        };
        let watch_domains = async move {
            loop {
                administration.clock.sleep(DOMAIN_CHECK_INTERVAL).await;
                check_domains(&administration).await;
            }
        };
        let mut periodic = vec![
            tokio::spawn(check_logins),
            tokio::spawn(watch_domains),
            tokio::spawn(Arc::clone(&self.administration.trash).run()),
            tokio::spawn(Arc::clone(&self.administration.last_logins).run()),
            tokio::spawn(async move { retention_worker.run().await }),
            tokio::spawn(Arc::clone(&self.quotas).run()),
        ];
        for directory in &self.administration.ldap.directories {
            periodic.push(tokio::spawn(
                Arc::clone(directory).watch(Arc::clone(&self.administration.clock)),
            ));
        }
        if let Some(expiry) = self.smtp.store.queue().and_then(Queue::expiry) {
            periodic.push(tokio::spawn(Arc::clone(&self.smtp).watch_downtime(expiry)));
        }
        if self.quotas.warns_users() {
            periodic.push(tokio::spawn(Arc::clone(&self.smtp).run_quota_warnings()));
        }
        if let Some(signer) = self.signer.clone() {
            periodic.push(tokio::spawn(async move { signer.run().await }));
        }
        if let Some(inbound) = self.smtp.inbound.clone() {
            periodic.push(tokio::spawn(async move { inbound.run().await }));
        }
        let outbound = self.outbound.clone().map(|outbound| {
            let (sender, local) = (Arc::clone(&outbound), Arc::clone(&self.smtp));
            let loopback = move |peer| local.loopback_handler(peer);
            let task = tokio::spawn(async move { sender.run(loopback).await });
            (outbound, task)
        });
        let recorder = self.recorder.clone().map(|recorder| {
            let running = Arc::clone(&recorder);
            (recorder, tokio::spawn(async move { running.run().await }))
        });
        BackgroundTasks {
            clock: Arc::clone(&self.live_status.clock),
            quotas: Arc::clone(&self.quotas),
            logins: Arc::clone(&self.live_status.logins),
            inbound: self.smtp.inbound.clone(),
            old_mailboxes: Arc::clone(&self.old_mailboxes),
            outbound,
            recorder,
            periodic,
        }
    }
}

impl BackgroundTasks {
    /// Begins no additional transaction with another server. Call it when the shutdown begins.
    pub fn stop_sending(&self) {
        if let Some((outbound, _)) = &self.outbound {
            outbound.stop();
        }
    }

    /// Ends all tasks and saves what they have in memory. Call it when all connections have ended.
    /// `stop_administration` is awaited before the message trace ends, since administrators add
    /// events to it.
    pub async fn finish(mut self, stop_administration: impl Future<Output = ()>) {
        self.finish_sending().await;
        for task in self.periodic.drain(..) {
            abort(task).await;
        }
        let counts = self.inbound.as_ref().map(|inbound| inbound.counts.save());
        let (is_flushed, ..) = tokio::join!(
            self.ends_within(FLUSH_TIMEOUT, self.quotas.flush()),
            self.ends_within(FLUSH_TIMEOUT, self.logins.finish_upgrades()),
            self.ends_within(FLUSH_TIMEOUT, self.logins.last_logins().save()),
            self.ends_within(FLUSH_TIMEOUT, self.old_mailboxes.finish()),
            self.ends_within(FLUSH_TIMEOUT, OptionFuture::from(counts)),
        );
        if !is_flushed {
            let text = "recent quota usage not saved, mailboxes will be counted again";
            tracing::warn!(event = event::SERVICE_STOPPING, "{text}");
        }
        stop_administration.await;
        if let Some((recorder, task)) = self.recorder {
            abort(task).await;
            recorder.finish().await;
        }
    }

    /// Waits until the last results are recorded. Mail without a recorded result is sent again.
    async fn finish_sending(&mut self) {
        let Some((_, mut task)) = self.outbound.take() else {
            return;
        };
        if !self.ends_within(RESULTS_TIMEOUT, &mut task).await {
            task.abort();
            let text = "last results not recorded, other servers may get some messages twice";
            tracing::warn!(event = event::SERVICE_STOPPING, "{text}");
        }
    }

    async fn ends_within(&self, timeout: Duration, work: impl Future) -> bool {
        tokio::select! {
            biased;
            _ = work => true,
            () = self.clock.sleep(timeout) => false,
        }
    }
}

/// Aborts a task and waits until it has ended.
async fn abort(task: JoinHandle<()>) {
    task.abort();
    let _ = task.await;
}
