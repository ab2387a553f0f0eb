//! Connects a command to the service or store that it means: over the socket of the running
//! service, else by opening the store in this process, or for root in a helper.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cassmail_admin::{Client, Succession, Successor};
use cassmail_config::Settings;
use parking_lot::Mutex;
use tokio::net::UnixStream;
use tokio::runtime::Runtime;
use tokio::sync::OnceCell;
use tokio::time::sleep;

use super::helper::{self, Helper, is_in_use};
use super::local_store::{LocalStore, MissingFolder};
use crate::exit::Outcome;
use crate::print;
use crate::settings::{self, Source, Target};
use crate::store_owner::StoreOwner;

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
