//! Changes the current key, and retires keys.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use cassmail_mail::UnixTime;

use super::{CurrentKey, KeyId, KeyState, MailEncryption, NodeKeys, UsedKey};
use crate::sets::ItemSet;
use crate::{Feature, Items, ReadScope, Store, StoreError};

/// For how long a key stays required after it was current. A message keeps the key with which it
/// began, and a node that cannot read the state continues with its last key for some hours.
pub(super) const RETIREMENT_DELAY: Duration = Duration::from_hours(24);

/// Required keys that a key file does not have.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct MissingKeys(pub BTreeSet<KeyId>);

impl fmt::Display for MissingKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids: Vec<_> = self.0.iter().map(KeyId::to_string).collect();
        let noun = if ids.len() == 1 { "key" } else { "keys" };
        write!(f, "stored mail needs the {noun} {}", ids.join(", "))
    }
}

/// Why a key was not used or retired.
#[derive(Debug, thiserror::Error)]
pub enum RotationError {
    /// The store has no [`MailEncryption`].
    #[error("a store in memory cannot be encrypted")]
    Unsupported,
    /// A program may run that would take encrypted mail for damaged.
    #[error(
        "older versions cannot read encrypted mail; upgrade all nodes, then: cassmail store \
         migrate --finish"
    )]
    OlderNodes,
    /// This process does not have the key.
    #[error(
        "key {0} is not in store.mail_key_file; after a change of the file, run: cassmail config \
         reload"
    )]
    NotInFile(KeyId),
    /// These living nodes do not have the key.
    #[error(
        "key {0} is missing on {nodes}; add it to store.mail_key_file there, and run there: \
         cassmail config reload",
        nodes = list(.1)
    )]
    NotOnNodes(KeyId, Vec<NodeKeys>),
    /// The key was never current.
    #[error("key {0} was never used for this store; list all with: cassmail encryption status")]
    NeverUsed(KeyId),
    /// The key is current.
    #[error("key {0} encrypts new mail; first choose another one: cassmail encryption use ID")]
    Current(KeyId),
    /// The key may be retired only after this time.
    #[error(
        "key {0} was current within the last day, so mail may still be written with it; try again \
         in {hours} h",
        hours = .1.as_secs().div_ceil(3600).max(1)
    )]
    RecentlyCurrent(KeyId, Duration),
    /// The store failed, or a data center is away.
    #[error(transparent)]
    Store(#[from] StoreError),
}

fn list(nodes: &[NodeKeys]) -> String {
    let name = |node: &NodeKeys| format!("{} in {}", node.node, node.data_center);
    nodes.iter().map(name).collect::<Vec<_>>().join(", ")
}

/// Encrypts new mail with this key, or stores it in clear. The former key stays required.
///
/// Needs all data centers, and can be repeated. Of two calls at once either wins.
pub async fn use_key(
    store: &dyn Store,
    key: Option<KeyId>,
    now: UnixTime,
) -> Result<(), RotationError> {
    let encryption = store.encryption().ok_or(RotationError::Unsupported)?;
    let state = read_everywhere(store).await?;
    match key {
        Some(_) if !store.all_nodes_know(Feature::Encryption).await? => {
            return Err(RotationError::OlderNodes);
        }
        Some(id) => check_all_nodes_have(encryption, id).await?,
        // Without a write, the store keeps its format.
        None if state == KeyState::default() => return Ok(()),
        None => {}
    }

    let changed = UsedKey {
        changed_at: now.as_micros(),
        is_retired: false,
    };
    let mut changes = Items::from([key.map_or(CurrentKey::None, CurrentKey::Key).item()]);
    changes.extend(state.current.id().map(|former| changed.item(former)));
    changes.extend(key.map(|new| changed.item(new)));
    Ok(store.put_items(ItemSet::MailKeys, changes).await?)
}

async fn check_all_nodes_have(
    encryption: &dyn MailEncryption,
    id: KeyId,
) -> Result<(), RotationError> {
    if !encryption.keyring().contains(id) {
        return Err(RotationError::NotInFile(id));
    }

    // Nodes watch the current key only once some node has announced keys.
    encryption.announce_keys().await?;

    let mut nodes = encryption.other_nodes(ReadScope::Everywhere).await?;
    nodes.retain(|node| !node.keys.contains(&id));
    if !nodes.is_empty() {
        return Err(RotationError::NotOnNodes(id, nodes));
    }
    Ok(())
}

/// Lets the service run without a key. No mail is deleted, and the key still decrypts its mail
/// while it is in the file.
///
/// Needs all data centers, and can be repeated.
pub async fn retire_key(store: &dyn Store, id: KeyId, now: UnixTime) -> Result<(), RotationError> {
    let encryption = store.encryption().ok_or(RotationError::Unsupported)?;
    let state = read_everywhere(store).await?;
    let key = *state.used.get(&id).ok_or(RotationError::NeverUsed(id))?;
    if state.current == CurrentKey::Key(id) {
        return Err(RotationError::Current(id));
    }

    // A lost key encrypts nothing any more, and the service cannot start until it is retired.
    let nodes = encryption.other_nodes(ReadScope::Everywhere).await?;
    let is_lost =
        !encryption.keyring().contains(id) && !nodes.iter().any(|node| node.keys.contains(&id));
    let wait = UnixTime::from_micros(key.changed_at)
        .after(RETIREMENT_DELAY)
        .since(now);
    if !key.is_retired && !is_lost && !wait.is_zero() {
        return Err(RotationError::RecentlyCurrent(id, wait));
    }

    let retired = UsedKey {
        is_retired: true,
        ..key
    };
    let changes = Items::from([retired.item(id)]);
    Ok(store.put_items(ItemSet::MailKeys, changes).await?)
}

async fn read_everywhere(store: &dyn Store) -> Result<KeyState, StoreError> {
    store.check_data_centers("change the keys for mail").await?;
    KeyState::read(store, ReadScope::Everywhere).await
}
