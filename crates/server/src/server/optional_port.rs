//! Opens an HTTP port on which mail does not depend. If the port is in use, the server starts
//! anyway, reports the problem, and retries until the port is free.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cassmail_telemetry::event;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::app_context::AppContext;
use super::http::ServingTask;
use crate::exit::Outcome;

/// The time between two attempts to open a port.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// A configured HTTP port.
#[derive(Clone, Copy)]
pub(super) struct OptionalPort {
    /// The name of its listener in the log.
    pub(super) name: &'static str,
    pub(super) setting: &'static str,
    pub(super) address: SocketAddr,
    pub(super) bind: fn(&Self) -> Outcome<TcpListener>,
}

impl OptionalPort {
    /// Returns the task that serves the port, and that first retries if the port cannot be opened
    /// now. Development mode fails instead, since it prints the addresses of its pages.
    pub(super) fn serve<F: Future<Output = ()> + Send + 'static>(
        self,
        context: &AppContext<'_>,
        stopped: &watch::Receiver<bool>,
        serve: impl FnOnce(TcpListener, watch::Receiver<bool>) -> F + Send + 'static,
    ) -> Outcome<ServingTask> {
        let mut stopped = stopped.clone();
        let failure = match self.open() {
            Ok(listener) => return Ok(Box::pin(serve(listener, stopped))),
            Err(failure) if context.first_steps.is_some() => return Err(failure),
            Err(failure) => failure.reason(),
        };

        tracing::error!(
            event = event::SERVICE_ADVICE,
            "mail is served, but not {}: {failure}",
            self.setting
        );
        let part = format!("Port {} of {}", self.address, self.setting);
        let metrics = Arc::clone(context.metrics);
        metrics.failing_parts.set(&part, Some(failure));

        Ok(Box::pin(async move {
            while tokio::time::timeout(RETRY_INTERVAL, stopped.changed())
                .await
                .is_err()
            {
                if let Ok(listener) = self.open() {
                    metrics.failing_parts.set(&part, None);
                    return serve(listener, stopped).await;
                }
            }
        }))
    }

    fn open(&self) -> Outcome<TcpListener> {
        let socket = (self.bind)(self)?;
        let address = socket.local_addr().unwrap_or(self.address);
        tracing::info!(
            event = event::LISTENER_READY, listener = self.name, server.address = %address
        );
        Ok(socket)
    }
}
