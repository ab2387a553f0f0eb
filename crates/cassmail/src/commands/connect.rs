//! Connects a command to the service or store that it means: over the socket of the running
//! service, else by opening the store in this process, or for root in a helper.

use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use cassmail_admin::{AdminServices, Client, Monitoring, Succession, Successor, administration};
use cassmail_config::{Settings, StoreKind};
use cassmail_net::ProcessClock;
use cassmail_service::Services;
use cassmail_store_embedded::OpenError;
use cassmail_telemetry::Metrics;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::net::UnixStream;
use tokio::runtime::Runtime;
use tokio::sync::OnceCell;
use tokio::time::sleep;

use super::helper::{self, Helper, HelperError};
use super::store_owner::{self, StoreOwner};
use crate::cli::Target;
use crate::exit::{Failure, Outcome};
use crate::print;
use crate::settings::{self, Source};
use crate::wiring::cluster::MissingSchema;
use crate::wiring::outbound::{self, Passwords};
use crate::wiring::{self, OpenStore};

/// Calls `work` with a client of the selected service or store. The store has to exist: a new one
/// in place of the right one would look healthy, and be empty.
pub(crate) fn with_client(
    runtime: &Runtime,
    target: &Target,
    work: impl AsyncFnOnce(&Client) -> Outcome,
) -> Outcome {
    with_client_and_settings(runtime, target, async |client, _| work(client).await)
}

/// Like [`with_client`], for commands that also need the settings.
pub(crate) fn with_client_and_settings(
    runtime: &Runtime,
    target: &Target,
    work: impl AsyncFnOnce(&Client, &Settings) -> Outcome,
) -> Outcome {
    with_client_of(MissingFolder::Refuse, runtime, target, work)
}

/// Like [`with_client`], but creates a missing data folder, for commands that add the first data.
pub(crate) fn with_client_of_new(
    runtime: &Runtime,
    target: &Target,
    work: impl AsyncFnOnce(&Client) -> Outcome,
) -> Outcome {
    with_client_of(MissingFolder::Create, runtime, target, async |client, _| {
        work(client).await
    })
}

/// What to do about a missing data folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum MissingFolder {
    Refuse,
    Create,
}

fn with_client_of(
    missing_folder: MissingFolder,
    runtime: &Runtime,
    target: &Target,
    work: impl AsyncFnOnce(&Client, &Settings) -> Outcome,
) -> Outcome {
    let source = Source::read(target)?;
    let connection = Arc::new(StoreConnection {
        settings: source.load()?.settings,
        source,
        missing_folder,
        opened: OnceCell::new(),
    });
    runtime.block_on(async {
        let client = match connection.client().await? {
            Client::Socket(socket) => {
                let successor = Box::new(StoreSuccessor(Arc::clone(&connection)));
                Client::SocketOrSuccessor(socket, successor)
            }
            client => client,
        };
        let done = work(&client, &connection.settings).await;
        let closed = connection.close().await;
        done?;
        closed
    })
}

/// If a store is in use but its service does not answer, the service is starting or stopping. The
/// store is then tried up to 250 times, every 100 ms: 25 seconds in all, a little longer than an
/// orderly shutdown takes after the socket is closed.
const TRIES: usize = 250;
const PAUSE: Duration = Duration::from_millis(100);

/// After this number of tries the command prints why it waits. A service that is starting has
/// locked its store by then.
const SILENT_TRIES: usize = 20;

/// The service or the store that is meant.
struct StoreConnection {
    settings: Settings,
    missing_folder: MissingFolder,
    source: Source,
    /// Set once the store is open for this command.
    opened: OnceCell<Opened>,
}

/// Where the store is open.
enum Opened {
    Here(Box<LocalStore>),
    /// With the socket of the helper, which is taken when the store is closed.
    InHelper(PathBuf, Mutex<Option<Helper>>),
}

/// The store, open in this process.
pub(crate) struct LocalStore {
    opened: OpenStore,
    services: Services,
    pub(crate) router: Router,
    /// Says that the store is new, if it is.
    pub(crate) remark: Option<String>,
}

/// Finds the store again if the service ended between two calls.
struct StoreSuccessor(Arc<StoreConnection>);

impl Successor for StoreSuccessor {
    fn client(&self) -> Succession<'_> {
        Box::pin(async { self.0.client().await.map_err(|failure| failure.reason()) })
    }
}

impl StoreConnection {
    /// A client of the running service; if there is none, of the store itself.
    async fn client(&self) -> Outcome<Client> {
        let socket = settings::socket(&self.settings);
        for tries in 0..TRIES {
            if UnixStream::connect(&socket).await.is_ok() {
                return Ok(Client::Socket(socket));
            }
            let reason = if self.may_be_starting(tries) {
                format!("no server answers on {}", socket.display())
            } else {
                match self.client_of_store().await {
                    Err(failure) if is_in_use(&failure) => failure.reason(),
                    client => return client,
                }
            };
            if tries == SILENT_TRIES {
                print::remark(format!("waiting: {reason}"));
            }
            sleep(PAUSE).await;
        }
        self.client_of_store().await
    }

    /// Whether the service of another user may answer soon, for example right after the
    /// installation of a package. Its start would fail if root opened the store first.
    fn may_be_starting(&self, tries: usize) -> bool {
        let folder = &self.settings.identity.data_dir;
        !self.opened.initialized()
            && StoreOwner::to_become(folder).is_some()
            && (tries < SILENT_TRIES || cassmail_store_embedded::is_open(folder))
    }

    async fn client_of_store(&self) -> Outcome<Client> {
        Ok(match self.opened.get_or_try_init(|| self.open()).await? {
            Opened::Here(local) => Client::InProcess(local.router.clone()),
            Opened::InHelper(socket, _) => Client::Socket(socket.clone()),
        })
    }

    async fn open(&self) -> Outcome<Opened> {
        if let Some(owner) = StoreOwner::to_become(&self.settings.identity.data_dir) {
            // It blocks, but the command has nothing else to do.
            let helper = helper::open_store(&owner, &self.source, self.missing_folder)?;
            return Ok(Opened::InHelper(helper.socket(), Mutex::new(Some(helper))));
        }
        let local = LocalStore::open(&self.settings, self.missing_folder).await?;
        local.remark.iter().for_each(print::remark);
        Ok(Opened::Here(Box::new(local)))
    }

    /// Closes the store, if it was opened for this command.
    async fn close(&self) -> Outcome {
        match self.opened.get() {
            None => Ok(()),
            Some(Opened::Here(local)) => local.close().await,
            Some(Opened::InHelper(_, helper)) => {
                let helper = helper.lock().take();
                helper.map_or(Ok(()), Helper::close)
            }
        }
    }
}

impl LocalStore {
    /// Opens the store, which has to belong to the user of this process.
    pub(crate) async fn open(settings: &Settings, missing_folder: MissingFolder) -> Outcome<Self> {
        let folder = &settings.identity.data_dir;
        // The socket of another user refuses connections, whether the service runs or not.
        check_owner(folder)?;
        if settings.store.kind == StoreKind::Memory {
            return Err(Failure::unavailable(anyhow::anyhow!(
                "no server answers on {}, and a store in memory exists only there; start the \
                 server: cassmail serve",
                settings::socket(settings).display()
            )));
        }
        let is_in_folder = settings.store.kind == StoreKind::Embedded;
        if is_in_folder && folder.try_exists().is_err() {
            return Err(Failure::no_permission(format!(
                "this user cannot open {}; for an installed server, run the command as root: sudo \
                 cassmail ...",
                folder.display()
            )));
        }
        if is_in_folder && missing_folder == MissingFolder::Refuse && !folder.exists() {
            return Err(Failure::unavailable(anyhow::anyhow!(
                "no store found in {}; name the right one with --config or --data, or create a new \
                 one: cassmail domain add NAME",
                std::path::absolute(folder)
                    .as_deref()
                    .unwrap_or(folder)
                    .display()
            )));
        }
        let is_new = is_in_folder && !folder.exists();
        if is_in_folder {
            prepare(folder)?;
        }
        let opened = wiring::open_store(settings, MissingSchema::Refuse).await?;
        let remark = is_new.then(|| {
            let folder = std::path::absolute(folder).unwrap_or_else(|_| folder.clone());
            format!("created a new store in {}", folder.display())
        });
        match local_api(settings, &opened) {
            Ok((services, router)) => Ok(Self {
                opened,
                services,
                router,
                remark,
            }),
            Err(failure) => {
                // Report the first failure.
                let _ = opened.store.close().await;
                Err(failure)
            }
        }
    }

    /// Saves what is pending, and closes the store.
    pub(crate) async fn close(&self) -> Outcome {
        // Saves the usage counts for the service.
        self.services.quotas.flush().await;
        if let Some(recorder) = &self.services.recorder {
            recorder.finish().await;
        }
        let closed = self.opened.store.close().await;
        closed.map_err(Failure::unavailable)
    }
}

/// Whether another process has the store open.
pub(crate) fn is_in_use(failure: &Failure) -> bool {
    matches!(failure.cause(), Some(OpenError::InUse { .. }))
        || matches!(
            failure.cause(),
            Some(HelperError {
                is_in_use: true,
                ..
            })
        )
}

/// Builds the services and the router that answer commands in this process.
fn local_api(settings: &Settings, opened: &OpenStore) -> Outcome<(Services, Router)> {
    let metrics = Arc::new(Metrics::new());
    let outbound = outbound::setup(settings, Passwords::LeaveOut, None)?;
    let clock = ProcessClock::system();
    let services = wiring::services(settings, opened, &clock, &metrics, None, outbound)?;
    let monitoring = Monitoring {
        store: Arc::clone(&opened.store),
        metrics,
        store_control: Arc::clone(&opened.maintenance) as _,
        drained: Arc::default(),
        traffic: Arc::default(),
    };
    let maintenance = Arc::clone(&opened.maintenance);
    let administered = AdminServices::new(&services, None);
    let router = administration(administered, maintenance, monitoring);
    Ok((services, router))
}

/// Creates a missing folder, for this user alone. Refuses a folder that belongs to another user or
/// that this user cannot write in.
pub(crate) fn prepare(folder: &Path) -> Outcome {
    check_owner(folder)?;
    let mut builder = std::fs::DirBuilder::new();
    if let Err(error) = builder.recursive(true).mode(0o700).create(folder) {
        return Err(cannot("create", folder, error));
    }
    match tempfile::tempfile_in(folder) {
        // The store handles a full disk: removal has to work on it.
        Err(error) if is_refusal(&error) => Err(cannot("write to", folder, error)),
        _ => Ok(()),
    }
}

/// Whether missing permissions or a read-only file system are the reason.
pub(crate) fn is_refusal(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem
    )
}

fn cannot(what: &str, folder: &Path, error: io::Error) -> Failure {
    let path = folder.display();
    let failed = format!("failed to {what} the folder {path}");
    match error.kind() {
        io::ErrorKind::ReadOnlyFilesystem => Failure::no_permission(format!(
            "{failed}: {error}; remount it writable, add it to ReadWritePaths= in the systemd \
             unit, or choose another folder"
        )),
        io::ErrorKind::PermissionDenied => {
            let user = store_owner::own_name();
            Failure::no_permission(format!(
                "{failed}: {error}; create it for this user: install -d -m 700 -o {user} {path}, \
                 or choose another folder"
            ))
        }
        _ => Failure::unavailable(anyhow::Error::new(error).context(failed)),
    }
}

/// Refuses to open the store of another user: files that this user creates in it could not be used
/// by the service. A missing folder is accepted, since this user will own it.
pub(crate) fn check_owner(folder: &Path) -> Outcome {
    let Ok(found) = std::fs::metadata(folder) else {
        return Ok(());
    };
    let ours = rustix::process::geteuid().as_raw();
    if found.uid() == ours {
        return Ok(());
    }
    let owner = StoreOwner::of(&found).name();
    Err(Failure::no_permission(format!(
        "{} belongs to user {owner}; run the command as that user: sudo -u {owner} cassmail ...; \
         or change the owner with chown -R",
        folder.display()
    )))
}
