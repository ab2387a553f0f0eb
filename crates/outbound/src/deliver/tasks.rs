//! Runs the background tasks of the queue: opens a connection, holds a sender, suppresses an
//! address.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Domain, EntryId, RecipientResult, RemoteReply};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::handler::OutboundHandler;
use super::loopback::{self, LocalServer};
use super::outcome::AttemptFacts;
use crate::Outbound;
use crate::events::queue_failed;
use crate::queue::batch::Batch;
use crate::queue::connections::ConnectionId;
use crate::queue::task::Task;
use crate::route::host::Host;
use crate::route::router::{NoRoute, RemoteRoute, Route};
use crate::route::servers::Servers;

/// Maximum number of tasks that run at the same time. Most wait for the DNS or the store.
const MAX_CONCURRENT_TASKS: usize = 64;

impl Outbound {
    /// Runs tasks until this process stops.
    pub(crate) async fn run_tasks(self: &Arc<Self>, local: &impl LocalServer) {
        let mut running = FuturesUnordered::new();
        loop {
            while running.len() < MAX_CONCURRENT_TASKS && !self.is_stopping() {
                let next = self.state().tasks.pop_front();
                let Some(task) = next else { break };
                running.push(self.run_task(task, local));
            }
            if running.is_empty() && self.is_stopping() {
                return;
            }
            tokio::select! {
                Some(()) = running.next() => {}
                () = self.has_tasks.notified() => {}
                () = self.stopped(), if !self.is_stopping() => {}
            }
        }
    }

    async fn run_task(self: &Arc<Self>, task: Task, local: &impl LocalServer) {
        match task {
            Task::Open(id, entries) => self.open(id, entries, local).await,
            Task::HoldSender(account, sender, suspicion) => {
                self.hold_sender(account, &sender, suspicion).await;
            }
            Task::Suppress(address, reply) => self.suppress(address, reply).await,
        }
    }

    async fn open(
        self: &Arc<Self>,
        id: ConnectionId,
        entries: Vec<EntryId>,
        local: &impl LocalServer,
    ) {
        let Some(batch) = self.read_batch(entries).await else {
            return self.close(id);
        };
        let Some(to) = batch.recipient().cloned() else {
            return self.close(id);
        };
        let random = self.random();
        let domain = to.domain().clone();
        let activity = format!("looking up the servers and the policy of {domain}");
        self.set_activity(id, &batch, activity);
        let found = self
            .router
            .find(&to, batch.tls_need(), &self.options, random);
        match found.await {
            Ok(Route::Local) => match self.keep_routed(batch, None, Some(domain)).await {
                Some(batch) => loopback::deliver(self, id, batch, local).await,
                None => self.close(id),
            },
            Ok(Route::Remote(route)) => self.connect(id, batch, domain, route).await,
            Err(NoRoute::Refused(reply)) => self.refuse(id, batch, &reply).await,
            Err(NoRoute::Distrusted {
                reply,
                host,
                distrust,
            }) => {
                self.count_distrust(&domain, &host, distrust);
                self.refuse(id, batch, &reply).await;
            }
            Err(NoRoute::Store(error)) => {
                queue_failed(&error);
                self.leave_in_store(&batch.ids());
                self.close(id);
            }
        }
    }

    /// Defers or bounces a batch for which there is no route.
    async fn refuse(&self, id: ConnectionId, batch: Batch, reply: &RemoteReply) {
        self.defer_for_destinations(&batch, reply);
        let results = batch.all(|| RecipientResult::refused(reply.clone()));
        self.finish_attempt(batch, results, &AttemptFacts::default())
            .await;
        self.close(id);
    }

    /// Requests a connection to the servers of a route, if their provider may have one more.
    async fn connect(
        self: &Arc<Self>,
        id: ConnectionId,
        batch: Batch,
        domain: Domain,
        route: RemoteRoute,
    ) {
        let servers = route.servers;
        if !self.may_connect(id, &batch, servers, &route.provider) {
            self.put_back(&batch.ids());
            return self.close(id);
        }
        let routed = self.keep_routed(batch, Some(servers), Some(domain));
        let Some(batch) = routed.await else {
            return self.close(id);
        };
        if let Some((pause, reply)) = self.pause_of_all(&route.hosts) {
            self.defer_for_servers(servers, pause, &reply);
            self.defer(batch, pause, &reply).await;
            return self.close(id);
        }
        let handler = OutboundHandler::new(self.clone(), id, route, batch);
        handler.connect_next().await;
    }

    /// The shortest remaining pause and its reason, if all of these hosts are paused.
    fn pause_of_all(&self, hosts: &[Host]) -> Option<(Duration, RemoteReply)> {
        let (now, state) = (self.now(), self.state());
        let failure = |host: &Host| {
            state
                .hosts
                .failure(host.address, host.required_tls_name().as_deref(), now)
        };
        let failures: Vec<_> = hosts.iter().map(failure).collect::<Option<_>>()?;
        let (pause, reply) = failures.into_iter().min_by_key(|(pause, _)| *pause)?;
        Some((pause, reply.clone()))
    }

    /// Gives the scheduler the route of a batch, and returns whether the connection may be opened.
    fn may_connect(
        &self,
        id: ConnectionId,
        batch: &Batch,
        servers: Servers,
        provider: &str,
    ) -> bool {
        let mut state = self.state();
        if let Some(first) = batch.entries.first() {
            state.scheduler.set_servers(first.hint.destination, servers);
        }
        state.scheduler.window(servers.provider).name = provider.into();
        state.scheduler.may_connect(id, servers, self.now())
    }
}
