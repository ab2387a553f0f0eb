//! Upgrades outdated credentials after a login, while the password is known: hashes of other
//! servers or of another cost become argon2id with the configured one, as do passwords that only an
//! old server knew, and missing SCRAM keys are added.

use std::error::Error;
use std::sync::Arc;

use cassmail_mail::{AccountId, Address, Secret};
use cassmail_store::directory::{Change, Credentials};
use cassmail_store::{ErrorKind, Store};
use cassmail_telemetry::{chain, event};
use tokio::sync::Semaphore;

use super::password::Passwords;

/// Credentials for which a login was successful.
pub(super) struct OutdatedCredentials {
    pub(super) account: AccountId,
    /// The canonical address, which decides the salt of SCRAM.
    pub(super) name: Address,
    pub(super) credentials: Credentials,
    pub(super) password: Secret,
}

/// Upgrades credentials in the background, so that no login waits for it.
pub(super) struct CredentialUpgrades {
    store: Arc<dyn Store>,
    passwords: Arc<Passwords>,
    /// One permit for each upgrade that is running or waits.
    queue: Arc<Semaphore>,
    /// One upgrade at a time: its hashes are computed by the threads that logins need.
    turn: Arc<Semaphore>,
}

/// At most this many upgrades are running or waiting. Each takes a few kilobytes.
const MAX_PENDING_UPGRADES: u32 = 1000;

impl CredentialUpgrades {
    pub(super) fn new(store: Arc<dyn Store>, passwords: Arc<Passwords>) -> Self {
        Self {
            store,
            passwords,
            queue: Arc::new(Semaphore::new(MAX_PENDING_UPGRADES as usize)),
            turn: Arc::new(Semaphore::new(1)),
        }
    }

    /// Begins an upgrade. If too many wait, or after an error, credentials stay as they are until
    /// the next login.
    pub(super) fn begin(&self, outdated: OutdatedCredentials) {
        let Ok(queued) = Arc::clone(&self.queue).try_acquire_owned() else {
            return;
        };
        let turn = Arc::clone(&self.turn);
        let store = Arc::clone(&self.store);
        let passwords = Arc::clone(&self.passwords);
        tokio::spawn(async move {
            let _held = (queued, turn.acquire_owned().await);
            upgrade_or_warn(&*store, &passwords, outdated).await;
        });
    }

    /// Stores the first password of an account before its login ends: the user may send mail in the
    /// next moment.
    pub(super) async fn complete(&self, outdated: OutdatedCredentials) {
        upgrade_or_warn(&*self.store, &self.passwords, outdated).await;
    }

    /// Waits until no upgrade is running or waiting.
    pub(super) async fn finish(&self) {
        let _ = self.queue.acquire_many(MAX_PENDING_UPGRADES).await;
    }
}

async fn upgrade_or_warn(store: &dyn Store, passwords: &Passwords, outdated: OutdatedCredentials) {
    let user = outdated.name.clone();
    if let Err(error) = upgrade(store, passwords, outdated).await {
        tracing::warn!(
            event = event::STORE_OPERATION_FAILED, %user, error = %chain(&*error)
        );
    }
}

/// Nothing happens if the credentials were changed in the meantime.
async fn upgrade(
    store: &dyn Store,
    passwords: &Passwords,
    outdated: OutdatedCredentials,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let from = outdated.credentials;
    let name = outdated.name.to_string();
    let to = passwords.upgrade(outdated.password, &name, from.clone());
    let change = Change::upgrade_hash(from, to.await?);
    match store.change_credentials(outdated.account, change).await {
        Err(error) if error.kind() == ErrorKind::Conflict => Ok(()),
        other => Ok(other?),
    }
}
