//! Serves HTTP until shutdown: the admin API on its socket and its ports, the public port, and
//! health and metrics.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use cassmail_admin::{
    Monitoring, StatusWorker, administration, bind_socket, monitoring_routes, serve_monitoring,
    serve_socket,
};
use cassmail_telemetry::event;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::app_context::AppContext;
use super::http::{self, ServingTask, bind_tcp};
use super::optional_port::OptionalPort;
use super::public_ports;
use crate::exit::{Failure, Outcome};
use crate::settings;

/// Maximum time that a shutdown waits for running requests to the admin API.
const REQUEST_DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The open ports of the admin API, and the one for health and metrics if it is configured. Clients
/// can connect, but get no answer before [`AdminPorts::serve`].
pub(crate) struct AdminPorts {
    stop: watch::Sender<bool>,
    /// The tasks that serve the admin API and the public port. They have a runtime of their own, so
    /// that no flood of requests holds up mail.
    administration: Vec<ServingTask>,
    /// The tasks for health and metrics. They share the runtime of the sessions, so that monitoring
    /// notices if sessions hang.
    monitoring: Vec<ServingTask>,
    socket: PathBuf,
}

/// The ports for the admin API, health and metrics while they are served.
pub(crate) struct RunningAdminPorts {
    stop: watch::Sender<bool>,
    tasks: Vec<JoinHandle<()>>,
    socket: PathBuf,
}

impl AdminPorts {
    pub(crate) fn open(context: &AppContext<'_>) -> Outcome<Self> {
        let AppContext {
            settings,
            opened,
            metrics,
            ..
        } = *context;
        let (stop, stopped) = watch::channel(false);
        let monitoring = Monitoring {
            store: Arc::clone(&opened.store),
            metrics: Arc::clone(metrics),
            store_control: Arc::clone(&opened.maintenance) as _,
            drained: Arc::default(),
            traffic: Arc::default(),
            status: Arc::default(),
        };
        let maintenance = Arc::clone(&opened.maintenance);
        let router = administration(context.administered(), maintenance, monitoring.clone());
        let socket = settings::socket(settings);
        let listener = bind_socket(&socket).map_err(Failure::unavailable)?;
        let on_socket: ServingTask = Box::pin(serve_socket(listener, router, stopped.clone()));
        let mut administration = http::listen(context, &monitoring, &stopped)?;
        administration.push(on_socket);
        administration.extend(public_ports::listen(context, &monitoring, &stopped)?);
        let status = StatusWorker::new(context.administered(), monitoring.clone());
        administration.push(Box::pin(status.run(stopped.clone())));
        let traffic = Arc::clone(&monitoring.traffic);
        let clock = context.administered().clock;
        let traffic_task = traffic.run(Arc::clone(metrics), clock, stopped.clone());
        let mut monitored: Vec<ServingTask> = vec![Box::pin(traffic_task)];
        if let Some(address) = settings.admin.metrics_listen {
            let port = OptionalPort {
                name: "metrics",
                setting: "admin.metrics_listen",
                address,
                bind: bind_tcp,
            };
            let router: Router = monitoring_routes(monitoring);
            let serve = |listener, stopped| serve_monitoring(listener, router, stopped);
            monitored.push(port.serve(context, &stopped, serve)?);
        }
        Ok(Self {
            stop,
            administration,
            monitoring: monitored,
            socket,
        })
    }

    /// Starts to answer. From now on clients see that the server is ready.
    pub(crate) fn serve(self, admin_runtime: &Handle) -> RunningAdminPorts {
        let administration = self.administration.into_iter();
        let administration = administration.map(|task| admin_runtime.spawn(task));
        let monitoring = self.monitoring.into_iter().map(tokio::spawn);
        RunningAdminPorts {
            stop: self.stop,
            tasks: administration.chain(monitoring).collect(),
            socket: self.socket,
        }
    }
}

impl RunningAdminPorts {
    /// Lets running requests end, and aborts them after [`REQUEST_DRAIN_TIMEOUT`].
    pub(crate) async fn stop(self) {
        // First, so that no command connects to a server that is stopping.
        let _ = std::fs::remove_file(&self.socket);
        let _ = self.stop.send(true);
        let mut tasks = self.tasks;
        let ending = async {
            for task in &mut tasks {
                let _ = task.await;
            }
        };
        if timeout(REQUEST_DRAIN_TIMEOUT, ending).await.is_err() {
            let text = "admin API requests did not end in time, connections closed";
            tracing::warn!(event = event::SERVICE_STOPPING, "{text}");
            tasks.iter().for_each(JoinHandle::abort);
        }
    }
}
